//! Looks at the five tiles of a healthy community every few minutes, from its first minute on, and counts the days on
//! which one was failing, silent or slow at any look.

use crate::healthy_community::HealthyCommunity;
use crate::usual_day::DAY;
use crate::{judge, summarize};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;

/// Returns the first false alarm of each day that has one.
fn false_alarms(seed: u64, days: i64, look_seconds: usize) -> Vec<String> {
    let mut random = StdRng::seed_from_u64(seed);
    let community = HealthyCommunity::new(&mut random);
    let first_day = random.random_range(0..7);
    let mut summaries = Vec::new();
    let mut alarms = Vec::new();
    for day in first_day..first_day + days {
        let lines = community.day(&mut random, day);
        summaries.extend(lines.map(|(name, lines)| summarize(&[("service_name", name)], lines, 60)));
        let looks = (day * DAY + 59..(day + 1) * DAY).step_by(look_seconds);
        let mut verdicts = looks.flat_map(|now| judge(&summaries, &BTreeMap::new(), now));
        let alarm = verdicts.find_map(|verdict| Some((verdict.name, verdict.finding?.text)));
        alarms.extend(alarm.map(|(name, text)| format!("seed {seed}, day {}: {name}: {text}", day - first_day)));
    }
    alarms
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
