//! Looks at the five tiles of a healthy community every few minutes, from its first minute on, and counts the days on
//! which one was failing, silent or slow at any look.

use crate::TimedLines;
use crate::healthy_community::HealthyCommunity;
use crate::rounds::JudgedLog;
use crate::usual_day::DAY;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;

/// Returns the first false alarm of each day that has one.
fn false_alarms(seed: u64, days: i64, look_seconds: usize) -> Vec<String> {
    let mut random = StdRng::seed_from_u64(seed);
    let community = HealthyCommunity::new(&mut random);
    let first_day = random.random_range(14..21);
    let mut all_lines: BTreeMap<_, TimedLines> = BTreeMap::new();
    for day in first_day..first_day + days {
        for (name, lines) in community.day(&mut random, day) {
            all_lines.entry(name).or_default().extend(lines);
        }
    }

    let mut alarms = BTreeMap::new();
    let start = first_day * DAY;
    for (name, lines) in all_lines {
        let mut log = JudgedLog::new(lines);
        for now in (start + 59..start + days * DAY).step_by(look_seconds) {
            if let Some(finding) = log.judge(now).and_then(|verdict| verdict.finding) {
                let day = (now - start) / DAY;
                alarms.entry(day).or_insert(format!("seed {seed}, day {day} at {now}: {name}: {}", finding.text));
            }
        }
    }
    alarms.into_values().collect()
}

#[test]
fn healthy_days_raise_no_alarm() {
    assert_eq!(false_alarms(0, 2, 1800), [""; 0]);
}

#[test]
#[ignore = "takes minutes; docs/internals/benchmarks.md has its figures"]
fn a_thousand_healthy_days_raise_few_alarms() {
    let alarms = (2000..2100).flat_map(|seed| false_alarms(seed, 10, 300));
    let count = alarms.inspect(|alarm| println!("{alarm}")).count();
    println!("{count} of 1000 days had a false alarm");
    assert!(count < 10);
}
