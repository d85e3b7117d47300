//! What Ouro would need to see in order to judge an application, or to name the cause of its failure.

use crate::health::{ApplicationHealth, HealthEvidence, HealthVerdict, MeasuredApplication, TroubleKind};
use crate::steps::{CountSteps, to_seconds};
use crate::tally::ApplicationTally;
use line_reading::LinePattern;
use serde::Serialize;

/// An exception can be logged this long before the first failure is counted.
const EXCEPTION_LEAD_SECONDS: i64 = 120;
/// Proxies answer with other statuses when a server is down or slow, and no exception explains those.
const EXCEPTION_STATUS: u16 = 500;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum BlindSpotKind {
    Exceptions,
    Requests,
}

#[derive(Debug, Clone, Copy, Serialize)]
pub struct BlindSpot {
    pub kind: BlindSpotKind,
    pub text: &'static str,
}

const NO_EXCEPTIONS: BlindSpot = BlindSpot {
    kind: BlindSpotKind::Exceptions,
    text: "Requests fail with status 500, but no exception arrives that says why. Make the application log its \
           exceptions; Django with DEBUG=False does not by default.",
};
const ONLY_START: BlindSpot = BlindSpot {
    kind: BlindSpotKind::Requests,
    text: "It has logged nothing since its start, so Ouro cannot know whether it works. Turn on its logs of requests \
           and exceptions.",
};

pub fn find_blind_spot(
    application: &ApplicationTally<'_>,
    steps: CountSteps,
    measured: Option<&MeasuredApplication>,
    verdict: &HealthVerdict,
) -> Option<BlindSpot> {
    if matches!(verdict.health, ApplicationHealth::Failing | ApplicationHealth::Errors) {
        let is_lacking = lacks_exceptions(application, steps, measured, verdict);
        return is_lacking.then_some(NO_EXCEPTIONS);
    }
    let sees_work =
        verdict.evidence.iter().any(|kind| !matches!(kind, HealthEvidence::LogLevels | HealthEvidence::Restarts));
    (verdict.is_mute_server && !sees_work).then_some(ONLY_START)
}

fn lacks_exceptions(
    application: &ApplicationTally<'_>,
    steps: CountSteps,
    measured: Option<&MeasuredApplication>,
    verdict: &HealthVerdict,
) -> bool {
    let finding = verdict.finding.as_ref();
    // Spans carry their own exceptions.
    if measured.is_some_and(|measured| measured.is_of_spans)
        || finding.is_some_and(|one| one.kind != TroubleKind::Errors)
    {
        return false;
    }
    let since = finding.map_or(steps.start, |finding| finding.since.max(steps.start)) - EXCEPTION_LEAD_SECONDS;
    let has_line = |is_wanted: &dyn Fn(&LinePattern) -> bool| find_last_second(application, is_wanted) >= Some(since);
    if has_line(&|pattern| pattern.is_error() && !pattern.is_failed_request()) {
        return false;
    }

    let status = EXCEPTION_STATUS.to_string();
    let reason = finding.map(|finding| &finding.text).or(verdict.doubt.as_ref());
    // The minutes of a site have no exact statuses.
    let mut requests = measured.iter().filter(|measured| measured.proxy.is_none()).flat_map(|one| &one.requests);
    has_line(&|pattern| pattern.request_or_check().is_some_and(|[.., logged]| logged == status))
        || requests.any(|one| one.status == EXCEPTION_STATUS && one.count > 0.0 && one.time >= since)
        // Only the verdict's sentence has the status that a probe got.
        || reason.is_some_and(|reason| reason.contains(&format!("fails: status {status}")))
}

fn find_last_second(application: &ApplicationTally<'_>, is_wanted: impl Fn(&LinePattern) -> bool) -> Option<i64> {
    let wanted = application.patterns.iter().filter(|(pattern, _)| is_wanted(pattern));
    wanted.map(|(_, tally)| to_seconds(tally.example.0)).max()
}
