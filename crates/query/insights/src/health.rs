//! How an application is doing now, judged by its own habits.
//!
//! `messages` lists what it logged, and `wording` says how grave each message sounds.
//! `activity` counts what it did in each minute of its history, and `owners` finds its targets and containers.
//! `processes`, `restarts`, `repeated_start`, `complaints`,
//! `failures`, `failing_routes`, `silence`, `slowdown` and `missing_step` each look
//! for one kind of trouble. `evidence` says what a verdict rests on. ARCHITECTURE.md states the rules.

mod activity;
mod complaints;
mod episode;
mod evidence;
mod failing_routes;
mod failures;
mod hosts;
mod measured;
mod messages;
mod minute_counts;
mod missing_step;
mod owners;
mod processes;
mod recent_requests;
mod repeated_start;
mod request_groups;
mod restarts;
mod silence;
mod slowdown;
pub(crate) mod wording;
mod work_change;

pub use evidence::HealthEvidence;
pub use hosts::HostSignal;
pub use measured::{
    DurationSample, MeasuredApplication, MeasuredRequests, ProcessSeries, ProcessSignal, RequestFigures,
};
pub use recent_requests::{RecentRequests, RequestWindow};

use crate::application::{ApplicationKey, application_of, is_of_events};
use crate::steps::{DAY_SECONDS, to_seconds};
use crate::summary::{CountSeries, LogSummary, StreamTotals};
use crate::tally::MAX_APPLICATIONS;
use activity::ApplicationActivity;
use complaints::ComplaintJudge;
use line_reading::LinePattern;
use messages::MessageHistory;
use model::{Labels, Matcher, TimeRange};
use owners::ProcessOwners;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use wire::discover::SERVICE_NAME;

/// Long enough to include the whole previous weekend on a Monday.
pub const HABIT_SECONDS: i64 = 10 * 86_400;
/// Older routes, durations and messages are not used.
pub const DETAIL_SECONDS: i64 = DAY_SECONDS + 6 * 3600;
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
    /// Of a slowdown: Unix seconds, and the median seconds of its requests then. It begins before the slowdown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub latency: Vec<(i64, f32)>,
    /// Whether the text names the cause, so that earlier errors would mislead.
    #[serde(skip)]
    pub names_cause: bool,
    #[serde(skip)]
    pub quote: Option<QuotedLine>,
}

/// The message that a finding quotes, and where its newest line is.
#[derive(Debug, Clone, PartialEq)]
pub struct QuotedLine {
    /// As in the finding's text. Summaries lack the values that vary.
    pub headline: String,
    pub title: String,
    pub time_ns: i64,
    pub stream: Labels,
}

impl HealthFinding {
    fn new(kind: TroubleKind, since: i64, text: String) -> HealthFinding {
        HealthFinding { kind, since, text, route: None, latency: Vec::new(), names_cause: false, quote: None }
    }
}

#[derive(Debug, Clone)]
pub struct HealthVerdict {
    /// The label that names the application, and its value.
    pub label: String,
    pub name: String,
    /// If it runs in several, the first by name.
    pub namespace: Option<String>,
    pub health: ApplicationHealth,
    pub finding: Option<HealthFinding>,
    /// The verdict in a few words.
    pub badge: &'static str,
    /// What speaks against an application without a finding, apart from errors.
    pub doubt: Option<String>,
    pub evidence: BTreeSet<HealthEvidence>,
    /// The Unix second of its last line or sample.
    pub last_seen: i64,
    pub recent_requests: RecentRequests,
}

/// The history of one tenant. Whatever is later than `now` is ignored.
pub struct HealthInput<'a> {
    /// They should cover [`HABIT_SECONDS`].
    pub summaries: &'a [Arc<LogSummary>],
    pub matchers: &'a [Matcher],
    /// By the name of the application.
    pub measured: &'a BTreeMap<String, MeasuredApplication>,
    pub processes: &'a [ProcessSeries],
    /// Unix seconds.
    pub now: i64,
}

/// A stream in one summary, with the patterns that its series refer to.
struct SummarizedStream<'s> {
    labels: &'s Labels,
    series: &'s [CountSeries],
    totals: &'s StreamTotals,
    patterns: &'s [LinePattern],
    /// Those of its own lines. The series of a folded summary also have the lines of other streams.
    own_times: TimeRange,
    has_titles: bool,
}

impl<'s> SummarizedStream<'s> {
    fn list(summary: &'s LogSummary) -> impl Iterator<Item = SummarizedStream<'s>> {
        let has_titles = summary.has_titles();
        summary.streams.iter().zip(&summary.totals).enumerate().map(move |(number, (stream, totals))| {
            SummarizedStream {
                labels: &stream.labels,
                series: &stream.series,
                totals,
                patterns: &summary.patterns,
                own_times: summary.folded.get(number).map_or(totals.times, |folded| folded.times),
                has_titles,
            }
        })
    }

    /// The series with lines since a Unix second.
    fn series_since(&self, since: i64) -> impl Iterator<Item = (&'s LinePattern, &'s CountSeries)> + use<'s> {
        let patterns = self.patterns;
        let all = if to_seconds(self.totals.times.max) >= since { self.series } else { &[] };
        let recent = all.iter().filter(move |series| to_seconds(series.times.max) >= since);
        recent.map(move |series| (&patterns[series.pattern as usize], series))
    }
}

#[derive(Default)]
struct ApplicationData<'s> {
    streams: Vec<SummarizedStream<'s>>,
    processes: Vec<&'s ProcessSeries>,
}

type ApplicationMap<'s> = BTreeMap<ApplicationKey<'s>, ApplicationData<'s>>;

/// Judges each application that has lines, requests, checks or troubled containers in the history.
pub fn judge_applications(input: &HealthInput<'_>) -> Vec<HealthVerdict> {
    group_by_application(input).iter().filter_map(|(key, data)| judge_application(input, *key, data)).collect()
}

fn judge_application(
    input: &HealthInput<'_>,
    (label, name): ApplicationKey<'_>,
    ApplicationData { streams, processes }: &ApplicationData<'_>,
) -> Option<HealthVerdict> {
    let now = input.now;
    let measured = input.measured.get(name).filter(|_| label == SERVICE_NAME);
    let activity = ApplicationActivity::count(streams, measured, now).or_else(|| {
        let heartbeats = processes.iter().flat_map(|series| &series.points).map(|(time, _)| *time).collect();
        ApplicationActivity::count(&[], Some(&MeasuredApplication { heartbeats, ..Default::default() }), now)
    })?;
    let history = MessageHistory::read(&activity, streams);
    let is_probed = processes.iter().any(|series| series.metric == "probe_success");
    let complaints = ComplaintJudge { activity: &activity, history: &history, is_probed };

    let finding = processes::find_restart_loop(processes, now)
        .or_else(|| restarts::find_restart_loop(&activity))
        .or_else(|| repeated_start::find_repeated_start(&activity, streams, &history))
        .or_else(|| restarts::find_failed_start(&activity))
        .or_else(|| processes::find_outage(processes, now, |since| activity.has_served_since(since)))
        .or_else(|| failing_routes::find_failing_route(&activity, streams, measured))
        .or_else(|| failures::find_failure(&activity))
        .or_else(|| complaints.find_failure())
        .or_else(|| failures::find_new_exception(&activity, &history))
        .or_else(|| failures::find_many_errors(&activity).filter(|found| !complaints.blames_clients(found.since)))
        .or_else(|| silence::find_silence(&activity))
        .or_else(|| processes::find_last_outage(processes, &activity))
        .or_else(|| slowdown::find_slowdown(streams, measured, now));
    let doubt = processes::find_incident(processes, now)
        .or_else(|| complaints.find_doubt())
        .or_else(|| missing_step::find_missing_step(&history));

    let mut recent = activity.minutes.iter().rev().take(RECENT_ERROR_MINUTES);
    let has_errors = recent.any(|minute| minute.errors + minute.requests.failed > 0.0);
    let health = match finding.as_ref().map(|finding| finding.kind) {
        Some(TroubleKind::Restarts | TroubleKind::Errors | TroubleKind::Refusals) => ApplicationHealth::Failing,
        Some(TroubleKind::Silence) => ApplicationHealth::Silent,
        Some(TroubleKind::Slowdown) => ApplicationHealth::Slow,
        None if has_errors || doubt.is_some() => ApplicationHealth::Errors,
        None => ApplicationHealth::Ok,
    };

    let verdict = HealthVerdict {
        label: label.into(),
        name: name.into(),
        namespace: find_namespace(streams, processes),
        health,
        badge: "",
        doubt: doubt.filter(|_| finding.is_none()),
        finding,
        evidence: evidence::list_evidence(&activity, measured, processes),
        last_seen: activity.last_seen,
        recent_requests: RecentRequests::count(activity.minutes.iter().rev().map(|minute| minute.requests)),
    };
    Some(HealthVerdict { badge: evidence::choose_badge(&verdict, has_errors, now), ..verdict })
}

fn find_namespace(streams: &[SummarizedStream<'_>], processes: &[&ProcessSeries]) -> Option<String> {
    let all = streams.iter().map(|stream| stream.labels).chain(processes.iter().map(|series| &series.labels));
    let namespaces = all.filter_map(|labels| owners::NAMESPACE_LABELS.iter().find_map(|name| labels.get(name)));
    namespaces.min().map(str::to_owned)
}

fn group_by_application<'s>(input: &HealthInput<'s>) -> ApplicationMap<'s> {
    let mut applications = ApplicationMap::new();
    let streams = input.summaries.iter().flat_map(|summary| SummarizedStream::list(summary));
    let streams = streams.filter(|stream| !is_of_events(stream.labels));
    for stream in streams.filter(|stream| Matcher::all_match(input.matchers, stream.labels)) {
        if let Some(data) = application_of(stream.labels).and_then(|key| admit(&mut applications, key)) {
            data.streams.push(stream);
        }
    }

    for (name, measured) in input.measured {
        if !measured.requests.is_empty() && input.selects(name) {
            admit(&mut applications, (SERVICE_NAME, name));
        }
    }

    if !input.processes.is_empty() {
        add_processes(input, &mut applications);
    }
    applications
}

fn add_processes<'s>(input: &HealthInput<'s>, applications: &mut ApplicationMap<'s>) {
    let mut owners = ProcessOwners::default();
    for ((_, name), data) in applications.iter().filter(|((label, _), _)| *label == SERVICE_NAME) {
        let streams: hashbrown::HashSet<_> = data.streams.iter().map(|stream| stream.labels).collect();
        owners.add_application(name, streams.into_iter());
    }
    owners.add_unstarted_pods(input.processes);

    let owned: Vec<_> = input.processes.iter().filter_map(|series| Some((owners.owner_of(series)?, series))).collect();
    for &(name, series) in &owned {
        if (series.signal.is_check() || series.trouble_since(input.now).is_some()) && input.selects(name) {
            admit(applications, (SERVICE_NAME, name));
        }
    }
    for (name, series) in owned {
        applications.entry((SERVICE_NAME, name)).and_modify(|data| data.processes.push(series));
    }
}

fn admit<'a, 's>(all: &'a mut ApplicationMap<'s>, key: ApplicationKey<'s>) -> Option<&'a mut ApplicationData<'s>> {
    (all.len() < MAX_APPLICATIONS || all.contains_key(&key)).then(|| all.entry(key).or_default())
}

impl HealthInput<'_> {
    fn selects(&self, name: &str) -> bool {
        Matcher::all_match(self.matchers, &Labels::from_pairs([(SERVICE_NAME, name)]))
    }
}
