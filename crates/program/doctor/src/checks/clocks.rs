//! Compares the clocks of the members and of the caller with the median of the members.

use crate::facts::{ClockOffset, InstallationFacts};
use crate::findings::{FindingKind, FindingList, FindingSeverity};
use printing::describe_seconds;

const WARNING_MS: u64 = 5_000;
/// The lookback of PromQL: a querier that is this far ahead finds no current sample.
const PROBLEM_MS: u64 = 300_000;
const CALLER: &str = "this machine";

const SKEW: FindingKind = FindingKind {
    name: "clock_skew",
    severity: FindingSeverity::Warning,
    message: "clocks of members differ; queries can miss new rows, and rows, tokens or certificates can be refused",
    advice: "Turn on time synchronization on their hosts, as with `timedatectl set-ntp true`.",
    docs: "docs/operating/doctor.md#clocks",
};
const CALLER_SKEW: FindingKind = FindingKind {
    name: "caller_clock_skew",
    severity: FindingSeverity::Warning,
    message: "the clock of this machine differs from the installation's",
    advice: "Turn on time synchronization where the time is wrong, as with `timedatectl set-ntp true`.",
    docs: "docs/operating/doctor.md#clocks",
};
const UNCERTAIN: FindingKind = FindingKind {
    name: "clock_uncertain",
    severity: FindingSeverity::Unchecked,
    message: "the round trip took too long to compare clocks",
    advice: "Run the doctor again, or from a machine closer to the server.",
    docs: "docs/operating/doctor.md#clocks",
};

pub fn check(facts: &InstallationFacts, findings: &mut FindingList) -> String {
    let reported = facts.processes.iter().filter(|process| process.report.is_ok());
    let mut clocks: Vec<(&str, ClockOffset)> = reported.map(|process| (process.name.as_str(), process.clock)).collect();
    // The server that was asked may itself have the wrong time.
    clocks.sort_by_key(|(_, clock)| clock.certain_ms());
    let median_ms = clocks.get(clocks.len() / 2).map_or(0, |(_, clock)| clock.certain_ms());
    let median = ClockOffset { min_ms: median_ms, max_ms: median_ms };
    for (name, clock) in clocks {
        let offset = clock.against(median);
        let is_large = offset.certain_ms().unsigned_abs() > PROBLEM_MS;
        let kind = if is_large { FindingKind { severity: FindingSeverity::Problem, ..SKEW } } else { SKEW };
        check_offset(kind, name, offset, findings);
    }
    check_offset(CALLER_SKEW, CALLER, facts.caller_clock.against(median), findings);
    format!("none is off by more than {} s, including that of {CALLER}", WARNING_MS / 1000)
}

fn check_offset(kind: FindingKind, name: &str, offset: ClockOffset, findings: &mut FindingList) {
    let certain_ms = offset.certain_ms();
    if certain_ms.unsigned_abs() > WARNING_MS {
        let direction = if certain_ms > 0 { "ahead" } else { "behind" };
        let seconds = (certain_ms.unsigned_abs() + 500) / 1000;
        findings.add(kind, name, format!("{} {direction}", describe_seconds(seconds)));
    } else if offset.uncertainty_ms() > WARNING_MS {
        findings.add(UNCERTAIN, name, describe_seconds(offset.uncertainty_ms() / 1000));
    }
}
