//! Programs without an access log, with one hour of history. Each story has the lines of one piece of work, before and
//! after a change.

use crate::{TimedLines, input, judge, summarize};
use model::Labels;
use ouro_insights::{
    ApplicationHealth, HealthInput, InsightInput, LogSummary, ProcessSeries, ProcessSignal, SecondsInterval,
    build_overview, judge_applications,
};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::sync::Arc;

const CHANGE: i64 = 30 * 86_400 + 17;
const GOOD: &str = "accepted 7\nchose a route\nclosed 7";

/// Each phase has its last minute after the change, and its lines. Work comes at random, about thrice a minute.
fn write_log(phases: &[(i64, &str)], once: &str) -> [Arc<LogSummary>; 1] {
    let mut random = StdRng::seed_from_u64(1);
    let mut second = CHANGE - 3600;
    let mut lines: TimedLines = vec![(second - 1, "version 1".into())];
    lines.extend((CHANGE - 5..).zip(once.lines().map(String::from)));
    for (end, text) in phases {
        while second < CHANGE + 60 * end {
            let choices = Vec::from_iter(text.split('|'));
            let name: String = (0..5).map(|_| random.random_range('g'..='z')).collect();
            lines.push((second, choices[lines.len() % choices.len()].replace("NAME", &name)));
            second += random.random_range(1..40);
        }
    }
    lines.sort_by_key(|(second, _)| *second);
    [summarize(&[("service_name", "app")], lines, 60)]
}

fn is_failing(log: &[Arc<LogSummary>], minute: i64) -> bool {
    judge(log, &BTreeMap::new(), CHANGE + 60 * minute)[0].health == ApplicationHealth::Failing
}

#[test]
fn an_outage_is_red_from_its_first_minutes_until_it_ends() {
    let sometimes = format!("{}accepted 7\nWARN lost 7", format!("{GOOD}|").repeat(9));
    for (before, after, once) in [
        (GOOD, "accepted 7\nchose a route\nverify failed\nclosed early", ""),
        (GOOD, "accepted 7\nchose a route\nWARN pool is away", ""),
        (GOOD, "accepted 7\nwrong password, denied", ""),
        (GOOD, "accepted 7\nchose a route\ncannot open the spool\nclosed 7", ""),
        (&sometimes, "accepted 7\nWARN lost 7", ""),
        ("mail for NAME has status=sent", "mail for NAME has status=deferred", ""),
        ("INFO began\nINFO ended (exit status 0)", "INFO began\nINFO ended (exit status 3)", ""),
        (r#"{"msg":"ended","result":"ok"}"#, r#"{"msg":"ended","result":"timeout"}"#, ""),
        (GOOD, "accepted 7\nTLS handshake failed: certificate expired\nclosed early|accepted 7\nleft early", ""),
        ("", "WARN could not renew the lease", ""),
        (&"GET /a 200\n".repeat(25), &("GET /a 200\n".repeat(25) + "KeyError: 'a'"), ""),
        ("passed to a", "passed to nobody", "WARN a: connection refused"),
        (GOOD, "", "ERROR the journal is damaged"),
    ] {
        let mended = if before.is_empty() { "renewed the lease" } else { before };
        let log = write_log(&[(0, before), (150, after), (170, mended)], once);
        for minute in [-1, 7, 10, 30, 59, 62, 65, 100, 149, 160] {
            assert_eq!(is_failing(&log, minute), (0..150).contains(&minute), "minute {minute}: {after}{once}");
        }
    }
}

#[test]
fn harmless_changes_are_never_red() {
    let beside_work = |line: &str| format!("{GOOD}\naccepted 7\n{line}");
    for (before, after, once) in [
        (GOOD, "accepted 7\nchose a route\nended 7 without error=0, retry=0", ""),
        (GOOD, "took 7\nrouted\nended 7\nWARN this option is deprecated", ""),
        (GOOD, "took 7\nrouted\nended 7", "ERROR accept: socket was closed\nversion 2"),
        ("closed 7\nWARN lookup failed", "ended 7\nWARN could not look up", ""),
        ("closed with code 11", "ended with code 11", ""),
        (GOOD, GOOD, "WARN cache: No space left on device"),
        (GOOD, GOOD, "ERROR signal, exiting\nversion 1"),
        (GOOD, GOOD, &("CancelledError: stopped\n".repeat(4) + "version 1")),
        (&("closed 7\n".repeat(6) + "grew the pool"), &"closed 7\nWARN client error\n".repeat(6), ""),
        ("", &("took a task\n".repeat(40) + "task timed out"), ""),
        ("", "failed to read the socket", ""),
        (GOOD, "waiting for work", ""),
        (GOOD, &beside_work("ERROR handshake failed"), ""),
        (GOOD, &beside_work("could not split a line"), ""),
        (GOOD, &beside_work("BrokenPipeError: [Errno 32] Broken pipe"), ""),
        ("", "ERROR wrong password", ""),
        ("job done", "job done\nWARN failed to send statistics", ""),
    ] {
        let log = write_log(&[(0, before), (80, after)], once);
        for minute in (0..13).chain([30, 79]) {
            assert!(!is_failing(&log, minute), "minute {minute}: {after}{once}");
        }
    }
}

#[test]
fn a_quiet_program_that_waits_for_its_disk_is_red() {
    let mut lines: TimedLines = vec![(CHANGE - 3600, "version 1".into())];
    lines.extend([0, 600, 1200].map(|second| (CHANGE + second, "WARN No space left on device, waiting".into())));
    lines.push((CHANGE + 3600, "wrote a file".into()));
    let log = [summarize(&[("service_name", "app")], lines, 60)];
    for minute in [1, 7, 10, 11, 21, 30, 59, 61] {
        assert_eq!(is_failing(&log, minute), (7..60).contains(&minute), "minute {minute}");
    }
}

#[test]
fn a_complaint_about_each_probe_is_not_red() {
    let [work] = write_log(&[(40, GOOD)], "");
    let complaints = (0..80).map(|probe| (CHANGE + 30 * probe, "ERROR ended before headers".into())).collect();
    let log = [work, summarize(&[("service_name", "app")], complaints, 60)];
    let now = CHANGE + 1800;
    let probe = ProcessSeries {
        metric: "probe_success",
        signal: ProcessSignal::Probe,
        is_of_container: false,
        labels: Labels::from_pairs([("service_name", "app")]),
        points: vec![(now, 1.0)],
        cause: None,
    };

    let input = HealthInput { summaries: &log, matchers: &[], measured: &BTreeMap::new(), processes: &[probe], now };
    assert_eq!(judge_applications(&input)[0].finding, None);
    assert!(is_failing(&log, 30));
}

#[test]
fn lines_after_the_judged_time_change_no_verdict() {
    let now = CHANGE - 7200;
    let processes = &[ProcessSeries {
        metric: "probe_success",
        signal: ProcessSignal::Probe,
        is_of_container: false,
        labels: Labels::from_pairs([("service_name", "app")]),
        points: (-20..=0).map(|minute| (now + 60 * minute, f64::from(minute < -10))).collect(),
        cause: None,
    }];

    for summaries in [&[][..], &write_log(&[(0, GOOD)], "")] {
        let input = HealthInput { summaries, matchers: &[], measured: &BTreeMap::new(), processes, now };
        assert!(judge_applications(&input).first().is_some_and(|verdict| verdict.health.is_broken()));
    }
}

#[test]
fn an_outage_can_change_its_words_and_return() {
    let [first, second] = ["accepted 7\nWARN pool is away", "accepted 7\nWARN pool is not ready"];
    let log = write_log(&[(0, GOOD), (20, first), (40, second), (70, GOOD), (90, first)], "");
    for minute in (6..40).chain(77..90) {
        assert!(is_failing(&log, minute), "minute {minute}");
    }
    assert!(!is_failing(&log, 47));
}

#[test]
fn a_tile_quotes_a_real_line_of_the_main_error() {
    let refused = |port: u16| format!("10:00:00 [7] ERROR dial db:{port}: connection refused");
    let failures = format!("{}|{}|", refused(1), refused(2)).repeat(3) + "panic: nil map";
    let log = write_log(&[(0, GOOD), (20, &failures)], "");
    let input = InsightInput { read_event: &|_, _, _| Some(refused(2)), ..input(&log) };
    let hour = SecondsInterval { start: CHANGE - 2400, end: CHANGE + 1200 };

    let measured = BTreeMap::new();
    let tile = build_overview(&input, hour, &measured, judge(&log, &measured, hour.end)).applications.remove(0);
    assert_eq!(tile.finding.expect("a finding").text, "it keeps logging \"dial db:2: connection refused\"");
    assert_eq!(tile.newest_error.expect("an error").headline, "dial db:2: connection refused");
}
