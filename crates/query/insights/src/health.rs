//! How an application is doing now, judged by its own habits.
//!
//! `activity` counts what it did in each minute of its history. `restarts`, `failures`, `silence` and `slowdown` each
//! look for one kind of trouble in these counts. docs/health.md states their rules.

mod activity;
mod episode;
mod failures;
mod measured;
mod restarts;
mod silence;
mod slowdown;

pub use measured::{DurationSample, MeasuredApplication, MeasuredRequests, RequestFigures};
pub use slowdown::HISTORY_SECONDS as SLOWDOWN_HISTORY_SECONDS;

use crate::application::{ApplicationKey, application_of};
use crate::summary::{CountSeries, LogSummary, StreamTotals};
use crate::tally::MAX_APPLICATIONS;
use activity::ApplicationActivity;
use line_reading::LinePattern;
use model::{Labels, Matcher};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use wire::discover::SERVICE_NAME;

/// Long enough to include the whole previous weekend on a Monday.
pub const HABIT_SECONDS: i64 = 10 * 86_400;
/// Errors that are older say nothing about now.
const RECENT_ERROR_MINUTES: usize = 15;

/// The worst comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ApplicationHealth {
    Failing,
    Silent,
    Slow,
    Errors,
    Ok,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TroubleKind {
    Restarts,
    Errors,
    Refusals,
    Silence,
    Slowdown,
}

/// Why an application is failing, silent or slow.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct HealthFinding {
    pub kind: TroubleKind,
    /// Unix seconds.
    pub since: i64,
    pub text: String,
    /// The route that slowed down.
    pub route: Option<String>,
}

impl HealthFinding {
    fn new(kind: TroubleKind, since: i64, text: String) -> HealthFinding {
        HealthFinding { kind, since, text, route: None }
    }
}

#[derive(Debug, Clone)]
pub struct HealthVerdict {
    /// The label that names the application, and its value.
    pub label: String,
    pub name: String,
    pub health: ApplicationHealth,
    pub finding: Option<HealthFinding>,
    /// The Unix second of its last line or sample.
    pub last_seen: i64,
}

/// The history of one tenant. Whatever is later than `now` is ignored.
pub struct HealthInput<'a> {
    /// They should cover [`HABIT_SECONDS`].
    pub summaries: &'a [Arc<LogSummary>],
    pub matchers: &'a [Matcher],
    /// By the name of the application.
    pub measured: &'a BTreeMap<String, MeasuredApplication>,
    /// Unix seconds.
    pub now: i64,
}

/// A stream in one summary, with the patterns that its series refer to.
struct SummarizedStream<'s> {
    labels: &'s Labels,
    series: &'s [CountSeries],
    totals: &'s StreamTotals,
    patterns: &'s [LinePattern],
}

/// Judges each application that has lines or requests in the history.
pub fn judge_applications(input: &HealthInput<'_>) -> Vec<HealthVerdict> {
    let judge = |((label, name), streams): (ApplicationKey<'_>, Vec<SummarizedStream<'_>>)| {
        let measured = input.measured.get(name).filter(|_| label == SERVICE_NAME);
        let activity = ApplicationActivity::count(&streams, measured, input.now)?;
        let finding = restarts::find_restart_loop(&activity)
            .or_else(|| restarts::find_failed_start(&activity))
            .or_else(|| failures::find_failure(&activity))
            .or_else(|| silence::find_silence(&activity))
            .or_else(|| slowdown::find_slowdown(&streams, measured, input.now));
        let health = health_of(finding.as_ref(), &activity);
        Some(HealthVerdict { label: label.into(), name: name.into(), health, finding, last_seen: activity.last_seen })
    };
    group_by_application(input).into_iter().filter_map(judge).collect()
}

fn group_by_application<'s>(input: &HealthInput<'s>) -> BTreeMap<ApplicationKey<'s>, Vec<SummarizedStream<'s>>> {
    let mut applications: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let streams = input.summaries.iter().flat_map(|summary| {
        let patterns = &summary.patterns;
        let all = summary.streams.iter().zip(&summary.totals);
        let all =
            all.map(|(one, totals)| SummarizedStream { labels: &one.labels, series: &one.series, totals, patterns });
        let selected = all.filter(|stream| Matcher::all_match(input.matchers, stream.labels));
        selected.filter_map(|stream| Some((application_of(stream.labels)?, Some(stream))))
    });
    let is_selected = |name: &str| Matcher::all_match(input.matchers, &Labels::from_pairs([(SERVICE_NAME, name)]));
    let serving = input.measured.iter().filter(|(name, measured)| !measured.requests.is_empty() && is_selected(name));
    for (key, stream) in streams.chain(serving.map(|(name, _)| ((SERVICE_NAME, name.as_str()), None))) {
        if applications.len() < MAX_APPLICATIONS || applications.contains_key(&key) {
            applications.entry(key).or_default().extend(stream);
        }
    }
    applications
}

fn health_of(finding: Option<&HealthFinding>, activity: &ApplicationActivity<'_>) -> ApplicationHealth {
    let mut recent = activity.minutes.iter().rev().take(RECENT_ERROR_MINUTES);
    match finding.map(|finding| finding.kind) {
        Some(TroubleKind::Restarts | TroubleKind::Errors | TroubleKind::Refusals) => ApplicationHealth::Failing,
        Some(TroubleKind::Silence) => ApplicationHealth::Silent,
        Some(TroubleKind::Slowdown) => ApplicationHealth::Slow,
        None if recent.any(|minute| minute.errors + minute.requests.failed > 0.0) => ApplicationHealth::Errors,
        None => ApplicationHealth::Ok,
    }
}
