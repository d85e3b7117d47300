//! Plants a new error of 3 to 10 lines in a tenant's usual day, and asks for its rank. Half of the cases select 5 to 60
//! minutes around it, as a person would on a chart. The others let Ouro find it within an hour.

use crate::usual_day::{DAY, fill_in, new_message, usual_day};
use crate::{input, summarize};
use ouro_insights::{ChangeReport, LogSummary, SecondsInterval, find_changes, find_error_rise};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::sync::Arc;

const APPLICATIONS: [&str; 2] = ["site", "worker"];
const CASES_PER_DAY: usize = 50;

fn ask(summaries: &[Arc<LogSummary>], interval: SecondsInterval, should_find: bool) -> ChangeReport {
    let rise = should_find.then(|| find_error_rise(&input(summaries), interval)).flatten();
    find_changes(&input(summaries), rise.unwrap_or(interval))
}

/// Returns the rank of the planted error, and the number of rows without it.
fn run_case(random: &mut StdRng, usual: &[Arc<LogSummary>], should_find: bool) -> (Option<usize>, usize) {
    let end = random.random_range(DAY * 3 / 4..DAY);
    let seconds = if should_find { 3600 } else { random.random_range(300..3600) };
    let interval = SecondsInterval { start: end - seconds, end };
    let message = new_message(random, "ERROR");
    let begin = random.random_range(interval.start..end);
    let lines = (0..random.random_range(3..=10))
        .map(|_| (random.random_range(begin..end), fill_in(random, &message)))
        .collect();
    let planted = summarize(&[("service_name", APPLICATIONS[0]), ("pod", "planted")], lines, 60);
    let without = ask(usual, interval, should_find);
    let with = ask(&[usual, &[planted]].concat(), interval, should_find);
    (
        with.patterns.iter().position(|change| change.pattern.example.stream.contains("planted")),
        without.patterns.len() + without.fields.len(),
    )
}

fn check_days(seeds: std::ops::Range<u64>) {
    let mut cases = Vec::new();
    for mut random in seeds.map(StdRng::seed_from_u64) {
        let usual = APPLICATIONS.map(|name| summarize(&[("service_name", name)], usual_day(&mut random), 60));
        cases.extend((0..CASES_PER_DAY).map(|case| run_case(&mut random, &usual, case % 2 == 0)));
    }
    let within = |places: usize| cases.iter().filter(|(rank, _)| rank.is_some_and(|rank| rank < places)).count();
    let with_false_rows = |least: usize| cases.iter().filter(|(_, rows)| *rows >= least).count();
    let all = cases.len();
    let first = within(1);
    let three = within(3);
    let several = with_false_rows(2);
    println!("{all} cases: {first} first, {three} among the first three");
    println!("without the fault: {} with a false row, {several} with more than one", with_false_rows(1));
    assert!(100 * first >= 95 * all && 100 * three >= 99 * all && several == 0);
}

#[test]
fn planted_errors_come_first() {
    check_days(0..2);
}

#[test]
#[ignore = "takes a minute"]
fn a_thousand_planted_errors_come_first() {
    check_days(100..120);
}
