//! Programs without an access log, at rates from one attempt in ten seconds to one in an hour. Each has a daily rhythm,
//! everyday failures, clients that retry, and deploys.

use crate::TimedLines;
use crate::rounds::JudgedLog;
use crate::usual_day::DAY;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::ops::Range;

const START: i64 = 20_003 * DAY;
const BANNER: &str = "got signal 15, shutting down\nserver version 3 starting\nlistening on port 7";
/// The lines of a good attempt, of a client's mistake, of an everyday failure, and of an attempt during the outage.
const PROGRAMS: [[&str; 4]; 5] = [
    [
        "connect from NAME\nmail for NAME has status=sent\nremoved",
        "connect from NAME\nwarning: authentication failed",
        "connect from NAME\nmail for NAME has status=deferred (mailbox is busy)",
        "connect from NAME\nmail for NAME has status=deferred (connect to relay: Connection refused)",
    ],
    [
        "INFO task received\nINFO task succeeded",
        "WARN invalid request from client",
        "INFO task received\nERROR task raised\nTimeoutError: timed out",
        "INFO task received\nERROR task raised\nKeyError: 'BUCKET'",
    ],
    [
        "new connection\nclient NAME joined the room\nclosed",
        "new connection\nbad password from client",
        "new connection\nWARN lost a packet\nclosed",
        "new connection\nWARN storage is not ready",
    ],
    ["", "ERROR duplicate key in table", "ERROR deadlock detected", "ERROR could not extend the table"],
    ["synced a file", "unknown command from peer", "WARN slow disk", "failed to copy a file: Permission denied"],
];

struct QuietProgram {
    random: StdRng,
    texts: [&'static str; 4],
    /// The mean pause between attempts by day. At night it is five times as long.
    pause_seconds: f64,
    lines: TimedLines,
}

impl QuietProgram {
    fn new(seed: u64) -> QuietProgram {
        let mut random = StdRng::seed_from_u64(seed);
        let pause_seconds = *[10.0, 60.0, 60.0, 300.0, 900.0, 3600.0].choose(&mut random).expect("not empty");
        QuietProgram {
            random,
            texts: PROGRAMS[seed as usize % PROGRAMS.len()],
            pause_seconds,
            lines: vec![(START, BANNER.into())],
        }
    }

    /// Returns the times of the attempts.
    fn work(&mut self, seconds: Range<i64>, is_down: bool) -> Vec<i64> {
        let [good, mistake, everyday, outage] = self.texts;
        let mut attempts = Vec::new();
        let mut second = seconds.start;
        loop {
            let factor = if second % DAY < 7 * 3600 { 5.0 } else { 1.0 };
            second += 1 + (-factor * self.pause_seconds * (1.0 - self.random.random::<f64>()).ln()) as i64;
            if second >= seconds.end {
                return attempts;
            }
            let text = match self.random.random_range(0..100) {
                0..4 => mistake,
                _ if is_down => outage,
                4..6 => everyday,
                _ => good,
            };
            let name = String::from_iter((0..5).map(|_| self.random.random_range('g'..='z')));
            self.lines.push((second, text.replace("NAME", &name)));
            attempts.push(second);
        }
    }

    /// Adds a deploy, and a client that retries for up to a quarter of an hour.
    fn disturb(&mut self, day: i64) {
        let [deploy, first] = [(); 2].map(|()| START + day * DAY + self.random.random_range(0..DAY));
        self.lines.push((deploy, BANNER.into()));
        let retries = (first..first + self.random.random_range(60..900)).step_by(self.random.random_range(5..90));
        self.lines.extend(retries.map(|second| (second, self.texts[1].to_owned())));
    }
}

/// Returns the false alarms of some healthy days, and the attempts after which the outage on the next day was red.
fn run_program(seed: u64, days: i64) -> (Vec<String>, Option<usize>) {
    let mut program = QuietProgram::new(seed);
    let fault = START + days * DAY + 10 * 3600;
    program.work(START..fault, false);
    for day in 0..days {
        program.disturb(day);
    }
    let end = fault + (30.0 * program.pause_seconds.max(60.0)) as i64;
    let attempts = program.work(fault..end, true);

    let mut log = JudgedLog::new(program.lines);
    let mut alarms = Vec::new();
    let mut was_red = false;
    for now in (START + 60..fault).step_by(300) {
        let finding = log.judge(now).and_then(|verdict| verdict.finding);
        if let Some(finding) = finding.as_ref().filter(|_| !was_red) {
            alarms.push(format!(
                "seed {seed}, pause {}, minute {}: {}",
                program.pause_seconds,
                (now - START) / 60,
                finding.text
            ));
        }
        was_red = finding.is_some();
    }

    let is_red = |now: &i64| log.judge(*now).is_some_and(|verdict| verdict.health.is_broken());
    let red = (fault..end).step_by(60).find(is_red);
    // The minutes that any outage must last do not count.
    (alarms, red.map(|now| attempts.iter().filter(|second| (fault + 240..now).contains(second)).count()))
}

/// Returns the number of false alarms, and that of the outages which were not red after ten attempts.
fn score(seeds: Range<u64>, days: i64) -> [usize; 2] {
    let mut wrong = [0; 2];
    for seed in seeds {
        let (alarms, attempts) = run_program(seed, days);
        for alarm in &alarms {
            println!("{alarm}");
        }
        wrong[0] += alarms.len();
        if attempts.is_none_or(|attempts| attempts > 10) {
            println!("seed {seed}, pause {}: red after {attempts:?} attempts", QuietProgram::new(seed).pause_seconds);
            wrong[1] += 1;
        }
    }
    wrong
}

#[test]
fn a_few_attempts_show_an_outage_at_any_rate() {
    assert_eq!(score(0..5, 1), [0, 0]);
}

#[test]
#[ignore = "takes minutes; docs/internals/benchmarks.md has its figures"]
fn a_thousand_quiet_days_raise_few_alarms() {
    let [alarms, missed] = score(100..300, 5);
    println!("{alarms} false alarms in 1000 days; {missed} of 200 outages were not red after ten attempts");
    assert!(alarms < 10 && missed < 20);
}
