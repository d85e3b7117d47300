//! Which histories of requests burn a budget.

use super::*;
use crate::status::StatusDetails;

/// A number of minutes, with the requests and failures of each.
type TrafficPhase = (usize, u16, u16);

const GOOD_DAY: TrafficPhase = (1000, 1000, 0);

/// The oldest phase comes first. The health has lasted ten minutes.
fn observe(health: ApplicationHealth, phases: &[TrafficPhase]) -> BurnEvidence {
    let mut minutes = Vec::new();
    for &(length, all, failed) in phases.iter().rev() {
        minutes.extend(std::iter::repeat_n((f32::from(all - failed), f32::from(failed)), length));
    }
    let recent_requests = RecentRequests::from_outcomes(minutes.into_iter());
    let details = Some(StatusDetails { since: Some(0), recent_requests, ..StatusDetails::default() });
    let status = ApplicationStatus { name: "shop".into(), namespace: None, health, badge: String::new(), details };
    BurnEvidence::new(&status, 600)
}

#[track_caller]
fn check_health(health: ApplicationHealth, percent: f64, phases: &[TrafficPhase], expected: &str) {
    let evidence = observe(health, phases);
    let verdict = match evidence.judge(&AvailabilityObjective { percent, days: 30 }) {
        Some(BurnVerdict::Burning { description }) => {
            assert!(evidence.needs_objective());
            description
        }
        Some(BurnVerdict::Undecided) => "undecided".into(),
        None => "calm".into(),
    };
    assert!(verdict.contains(expected), "{verdict}");
}

#[track_caller]
fn check(percent: f64, phases: &[TrafficPhase], expected: &str) {
    check_health(ApplicationHealth::Errors, percent, phases, expected);
}

#[test]
fn a_faster_burn_is_found_sooner() {
    check(99.9, &[GOOD_DAY, (1, 1000, 1000)], "1000 of 60000 requests failed in the last hour. That is 17 times");
    check(99.9, &[GOOD_DAY, (8, 1000, 100)], "undecided");
    check(99.9, &[GOOD_DAY, (9, 1000, 100)], "last hour");
    check(99.9, &[GOOD_DAY, (220, 1000, 10)], "last 6 hours");
    check(99.9, &[(1000, 1000, 2)], "calm");
    check(99.0, &[(1000, 1000, 20)], "calm");
    check(90.0, &[GOOD_DAY, (30, 1000, 1000)], "last hour");
}

#[test]
fn a_few_failures_begin_no_alert() {
    check(99.999, &[(1, 3, 1)], "undecided");
    check(99.9, &[(9, 1, 1)], "undecided");
    check(99.9, &[(10, 1, 1)], "10 of 10");
}

#[test]
fn only_successes_end_a_burn() {
    let outage = (10, 1000, 1000);
    check(99.9, &[GOOD_DAY, (1, 1000, 1000), (5, 1000, 0)], "calm");
    check(99.9, &[GOOD_DAY, outage, (5, 1000, 0)], "undecided");
    check(99.9, &[GOOD_DAY, outage, (30, 1000, 0)], "calm");

    check(99.9, &[GOOD_DAY, outage, (6, 0, 0)], "last hour");
    check(99.9, &[GOOD_DAY, outage, (600, 0, 0)], "undecided");
    check(99.9, &[GOOD_DAY, outage, (600, 0, 0), (1, 1, 0)], "undecided");
    check(99.9, &[GOOD_DAY, outage, (600, 0, 0), (1, 10, 0)], "calm");
}

#[test]
fn a_failure_without_requests_burns_but_missing_data_does_not() {
    check(99.9, &[], "calm");
    check_health(ApplicationHealth::Silent, 99.9, &[GOOD_DAY, (60, 0, 0)], "undecided");
    check_health(ApplicationHealth::Failing, 99.9, &[], "down for 10 minutes");
    check_health(ApplicationHealth::Failing, 95.0, &[], "undecided");
    check_health(ApplicationHealth::Failing, 99.9, &[GOOD_DAY], "calm");
}

#[test]
fn a_healthy_application_needs_no_objective() {
    for phases in [&[][..], &[GOOD_DAY], &[(1, 3, 1), (20, 0, 0)], &[(10, 1000, 1000), (30, 1000, 0)]] {
        assert!(!observe(ApplicationHealth::Ok, phases).needs_objective(), "{phases:?}");
    }
}
