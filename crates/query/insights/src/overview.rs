//! How each application is doing, and its errors.

use crate::report::{
    InsightInput, PatternReport, ReleaseReport, expand_url, largest_patterns, list_releases, patterns_of,
};
use crate::statistics::{duration_quantile, find_rise};
use crate::steps::{CountSteps, SecondsInterval, sum_of, to_seconds};
use crate::tally::ApplicationTally;
use model::{Labels, Matcher};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use wire::discover::SERVICE_NAME;

const MAX_STEPS: i64 = 60;
/// An application without errors for this long has recovered.
const RECENT_SECONDS: i64 = 300;
/// Without a rise, errors are a failure from this number and this fraction of lines or requests on.
const MIN_FAILING_ERRORS: u64 = 3;
const MIN_FAILING_FRACTION: f64 = 0.05;

#[derive(Debug, Serialize)]
pub struct OverviewReport {
    #[serde(flatten)]
    pub steps: CountSteps,
    pub applications: Vec<ApplicationReport>,
    pub warnings: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ApplicationHealth {
    Failing,
    Errors,
    Ok,
}

#[derive(Debug, Serialize)]
pub struct ApplicationReport {
    pub name: String,
    pub selector: String,
    pub health: ApplicationHealth,
    pub lines: u64,
    pub errors: u64,
    pub line_counts: Vec<u64>,
    pub error_counts: Vec<u64>,
    pub errors_since: Option<i64>,
    #[serde(flatten)]
    pub requests: RequestFigures,
    pub newest_error: Option<PatternReport>,
    pub release: Option<ReleaseReport>,
    pub settings_url: Option<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
pub struct RequestFigures {
    pub requests: Option<u64>,
    /// Those with a status of 500 or more.
    pub failed_requests: Option<u64>,
    pub p95_seconds: Option<f64>,
}

/// Describes each application, failing ones first. `measured` has what metrics say about applications, by name.
pub fn build_overview(
    input: &InsightInput<'_>,
    interval: SecondsInterval,
    measured: &BTreeMap<String, RequestFigures>,
) -> OverviewReport {
    let only_measured: Vec<Labels> = measured.keys().map(|name| Labels::from_pairs([(SERVICE_NAME, name)])).collect();
    let mut tally = input.tally(interval, MAX_STEPS);
    let steps = tally.steps;
    let warnings = tally.warnings();
    tally.applications.retain(|_, application| application.line_counts.iter().any(|count| *count > 0));
    for labels in only_measured.iter().filter(|labels| Matcher::all_match(input.matchers, *labels)) {
        let key = (SERVICE_NAME, labels.value(SERVICE_NAME));
        tally.applications.entry(key).or_insert_with(|| ApplicationTally::new(key, labels, steps));
    }
    let describe = |application| describe_application(input, application, steps, measured);
    let mut applications: Vec<_> = tally.applications.values().map(describe).collect();
    applications.sort_by_key(|application| (application.health, Reverse(application.errors)));
    OverviewReport { steps, applications, warnings }
}

fn describe_application(
    input: &InsightInput<'_>,
    application: &ApplicationTally<'_>,
    steps: CountSteps,
    measured: &BTreeMap<String, RequestFigures>,
) -> ApplicationReport {
    let ApplicationTally { line_counts, error_counts, .. } = application;
    let all = 0..steps.count();
    let recent = steps.index(steps.end - RECENT_SECONDS).unwrap_or(0)..steps.count();
    let errors = error_counts.iter().sum();
    let rise = find_rise(steps, error_counts, line_counts);
    let requests = request_figures(application, measured.get(application.name).copied().unwrap_or_default());
    let failed = requests.failed_requests.unwrap_or(0);
    // Frames of stack traces would outnumber their errors.
    let recent_events = application.titled_patterns().map(|(_, tally)| sum_of(&tally.counts, recent.clone())).sum();
    let is_failing = rise.as_ref().is_some_and(|rise| rise.end > recent.start)
        || is_frequent(sum_of(error_counts, recent), recent_events)
        || (errors == 0 && is_frequent(failed, requests.requests.unwrap_or(0)));
    // A failing request leaves several lines, of which the exception says most.
    let newest_error = patterns_of(application)
        .filter(|found| found.pattern.is_error() && sum_of(&found.tally.counts, all.clone()) > 0)
        .max_by_key(|found| {
            let lead_seconds = if found.pattern.is_exception() { RECENT_SECONDS } else { 0 };
            (to_seconds(found.tally.example.0) + lead_seconds, found.tally.example.0, found.pattern)
        });
    ApplicationReport {
        name: application.name.to_owned(),
        selector: input.selector(application),
        health: match errors + failed {
            0 => ApplicationHealth::Ok,
            _ if is_failing => ApplicationHealth::Failing,
            _ => ApplicationHealth::Errors,
        },
        lines: line_counts.iter().sum(),
        errors,
        line_counts: line_counts.clone(),
        error_counts: error_counts.clone(),
        errors_since: rise.map(|rise| application.start_of_errors(steps.interval_of(rise.start..rise.start + 1))),
        requests,
        newest_error: newest_error.map(|found| input.describe(found, steps, all)),
        release: list_releases(application).pop(),
        settings_url: expand_url(input.settings_url, application.newest_stream),
    }
}

fn is_frequent(errors: u64, all: u64) -> bool {
    errors >= MIN_FAILING_ERRORS && errors as f64 >= MIN_FAILING_FRACTION * all as f64
}

/// Access lines are exact, while `increase` misses the first sample of a series. But some servers log only failures.
fn request_figures(application: &ApplicationTally<'_>, measured: RequestFigures) -> RequestFigures {
    let count = |class: &str| -> u64 {
        let requests = application
            .patterns
            .iter()
            .filter(|(pattern, _)| pattern.request().is_some_and(|[.., status]| status.starts_with(class)));
        requests.flat_map(|(_, tally)| &tally.counts).sum()
    };
    let logged = count("");
    if 2 * logged <= measured.requests.unwrap_or(0) {
        return measured;
    }
    let p95_seconds = measured.p95_seconds.or_else(|| duration_quantile(&application.durations, 0.95));
    RequestFigures { requests: Some(logged), failed_requests: Some(count("5")), p95_seconds }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct ErrorReport {
    #[serde(flatten)]
    pub steps: CountSteps,
    pub errors: Vec<PatternReport>,
    /// The number of patterns beyond the limit.
    pub omitted: usize,
    pub warnings: Vec<String>,
}

/// Lists the most frequent patterns of errors.
pub fn list_errors(input: &InsightInput<'_>, interval: SecondsInterval, limit: usize) -> ErrorReport {
    let tally = input.tally(interval, MAX_STEPS);
    let steps = tally.steps;
    let all = 0..tally.steps.count();
    let mut found = largest_patterns(&tally, all.clone()).into_iter().filter(|found| found.pattern.is_error());
    let errors = found.by_ref().take(limit).map(|found| input.describe(found, steps, all.clone())).collect();
    ErrorReport { steps, errors, omitted: found.count(), warnings: tally.warnings() }
}
