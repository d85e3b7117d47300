//! What a verdict rests on, and the words that this allows on a badge.

use super::activity::{ApplicationActivity, MinuteActivity};
use super::measured::{MeasuredApplication, ProcessSeries, ProcessSignal};
use super::{ApplicationHealth, HealthVerdict, TroubleKind};
use serde::Serialize;
use std::collections::BTreeSet;

/// Lines are understood if this part of them is, in the last minutes that have any.
const MIN_UNDERSTOOD_FRACTION: f32 = 0.25;
const ACTIVE_MINUTES: usize = 15;
/// Without data for this long, nothing shows that an application is well.
const QUIET_SECONDS: i64 = 330;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum HealthEvidence {
    LogLevels,
    AccessLines,
    RequestMetrics,
    Spans,
    Probes,
    Scrapes,
    Restarts,
}

pub fn list_evidence(
    activity: &ApplicationActivity<'_>,
    measured: Option<&MeasuredApplication>,
    processes: &[&ProcessSeries],
) -> BTreeSet<HealthEvidence> {
    let sum = |count: fn(&MinuteActivity) -> f32| -> f32 {
        activity.minutes.iter().rev().filter(|minute| minute.events > 0.0).take(ACTIVE_MINUTES).map(count).sum()
    };
    let has_levels = sum(|minute| minute.leveled_lines) > MIN_UNDERSTOOD_FRACTION * sum(|minute| minute.events);
    let of_requests = |measured: &MeasuredApplication| match measured.is_of_spans {
        true => HealthEvidence::Spans,
        false => HealthEvidence::RequestMetrics,
    };
    let of_process = |series: &&ProcessSeries| match series.signal {
        ProcessSignal::Probe | ProcessSignal::CertificateLifetime => HealthEvidence::Probes,
        ProcessSignal::Scrape | ProcessSignal::Host(_) => HealthEvidence::Scrapes,
        _ => HealthEvidence::Restarts,
    };

    let mut evidence = BTreeSet::new();
    evidence.extend(has_levels.then_some(HealthEvidence::LogLevels));
    evidence.extend((sum(|minute| minute.logged_requests) > 0.0).then_some(HealthEvidence::AccessLines));
    evidence.extend(measured.filter(|measured| measured.has_statuses()).map(of_requests));
    evidence.extend(processes.iter().filter(|series| series.is_current(activity.now)).map(of_process));
    evidence
}

/// `has_errors` says whether there were errors or failed requests lately.
pub fn choose_badge(verdict: &HealthVerdict, has_errors: bool, now: i64) -> &'static str {
    use HealthEvidence::*;

    let has_any = |kinds: &[HealthEvidence]| kinds.iter().any(|kind| verdict.evidence.contains(kind));
    let is_restarting = verdict.finding.as_ref().is_some_and(|finding| finding.kind == TroubleKind::Restarts);
    let is_quiet = now - verdict.last_seen > QUIET_SECONDS;
    match verdict.health {
        ApplicationHealth::Failing if is_restarting => "restarting",
        ApplicationHealth::Failing => "failing",
        ApplicationHealth::Silent => "silent",
        ApplicationHealth::Slow => "slow",
        ApplicationHealth::Errors if has_errors => "some errors",
        ApplicationHealth::Errors => "needs a look",
        ApplicationHealth::Ok if !is_quiet && has_any(&[LogLevels, AccessLines, RequestMetrics, Spans]) => {
            "no errors now"
        }
        ApplicationHealth::Ok if has_any(&[Probes, Scrapes]) => "running",
        ApplicationHealth::Ok if is_quiet => "quiet",
        ApplicationHealth::Ok => "health unknown",
    }
}
