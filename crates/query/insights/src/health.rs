//! How an application is doing now, judged by its own habits.
//!
//! `tenant_records` has a `record` for each application, and adds the `minutes` that are new to it. A record has a part
//! for each kind of trouble: `requests` that fail or are slow, `messages` that complain, and `silence`, which is judged
//! by a `rhythm`. `processes` are judged by their latest samples, once `owners` has found their application.
//! `sites` relates the verdict of a proxy to those of its sites, and `namespaces` finds the names that several share.
//! `evidence` says what a verdict rests on. ARCHITECTURE.md states the rules.

mod evidence;
mod hosts;
mod measured;
mod messages;
mod minutes;
mod namespaces;
mod owners;
mod processes;
mod record;
mod requests;
mod rhythm;
mod silence;
mod sites;
mod tenant_records;

pub use evidence::HealthEvidence;
pub use hosts::HostSignal;
pub use measured::{
    DurationSample, MeasuredApplication, MeasuredRequests, ProcessSeries, ProcessSignal, RequestFigures,
};
pub(crate) use messages::wording;
pub use namespaces::{NAMESPACE_LABELS, list_namesakes, namespace_of};
pub(crate) use requests::{find_refusing_applications, is_refusal, names_refused_host};
pub(crate) use sites::name_site;
pub use sites::{cover_proxies, fold_site_logs, list_proxies};
pub use tenant_records::{HealthNotes, TenantRecords};

use crate::outages::OutageEvidence;
use crate::steps::{DAY_SECONDS, to_seconds};
use crate::summary::{CountSeries, LogSummary, StreamTotals};
use line_reading::LinePattern;
use model::{Labels, Matcher, TimeRange};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// A new record begins this far back. That includes the whole previous weekend on a Monday.
pub const HABIT_SECONDS: i64 = 10 * 86_400;
/// A new record needs the durations of this time, and its messages unless they are very many.
pub const DETAIL_SECONDS: i64 = DAY_SECONDS + 6 * 3600;
/// Errors that are older say nothing about now.
const RECENT_ERROR_MINUTES: i64 = 15;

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
    /// Whether failed or refused requests have shown it.
    #[serde(skip)]
    pub is_of_requests: bool,
    #[serde(skip)]
    pub quote: Option<QuotedLine>,
}

/// The message that a finding quotes, and where its newest line is.
#[derive(Debug, Clone, PartialEq)]
pub struct QuotedLine {
    /// As in the finding's text. Summaries lack the values that vary.
    pub headline: String,
    pub title: String,
    pub bad_outcome: Option<String>,
    pub time_ns: i64,
    pub stream: Labels,
}

impl HealthFinding {
    pub fn new(kind: TroubleKind, since: i64, text: String) -> HealthFinding {
        HealthFinding {
            kind,
            since,
            text,
            route: None,
            latency: Vec::new(),
            names_cause: false,
            is_of_requests: false,
            quote: None,
        }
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
    /// Whether it is a server that has sent nothing since its start.
    pub is_mute_server: bool,
    /// Whether enough requests or probes have failed lately that a public page may show it.
    pub is_suspect: bool,
    /// If its requests make it suspect: the successes and failures of each minute of the last hour, the oldest first.
    /// Marked failures count as successes, and the minutes before a dismissal are empty.
    pub unmuted_requests: Vec<(f32, f32)>,
    /// For a site: the application whose lines name it.
    pub proxy: Option<String>,
    pub other_proxies: BTreeSet<String>,
    /// The Unix second at which the last minute with an error or a failed request began.
    pub last_error: Option<i64>,
    /// For a proxy: the worst failing route of each site.
    pub site_failures: Vec<(String, HealthFinding)>,
    /// Whether someone has declared it.
    pub is_service: bool,
    /// The declared service that takes on its trouble.
    pub part_of: Option<String>,
    /// For a declared service: the application whose lines may have the cause of its trouble.
    pub cause_in: Option<String>,
    pub outage: OutageEvidence,
}

impl HealthVerdict {
    /// Returns a verdict that nothing speaks for or against.
    pub fn unknown(label: &str, name: &str) -> HealthVerdict {
        HealthVerdict {
            label: label.to_owned(),
            name: name.to_owned(),
            namespace: None,
            health: ApplicationHealth::Ok,
            finding: None,
            badge: "health unknown",
            doubt: None,
            evidence: BTreeSet::new(),
            last_seen: 0,
            is_mute_server: false,
            is_suspect: false,
            unmuted_requests: Vec::new(),
            proxy: None,
            other_proxies: BTreeSet::new(),
            last_error: None,
            site_failures: Vec::new(),
            is_service: false,
            part_of: None,
            cause_in: None,
            outage: OutageEvidence::default(),
        }
    }

    /// Makes it fail, unless it does already.
    pub fn fail_with(&mut self, finding: HealthFinding) {
        if self.health != ApplicationHealth::Failing {
            self.health = ApplicationHealth::Failing;
            self.badge = "failing";
            self.finding = Some(finding);
            self.doubt = None;
        }
    }

    /// Whether a dismissal at this Unix second hides its tile. That returns with new data.
    pub fn is_hidden_by(&self, dismissed: Option<i64>) -> bool {
        dismissed.is_some_and(|second| self.last_seen <= second)
    }
}

/// The rows of one tenant. Whatever is later than `now` is ignored.
pub struct HealthInput<'a> {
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

/// Judges each application by new records. The input should cover [`HABIT_SECONDS`].
pub fn judge_applications(input: &HealthInput<'_>) -> Vec<HealthVerdict> {
    TenantRecords::default().judge(input, input.now - HABIT_SECONDS, &HealthNotes::default())
}

/// Records store these hashes, so the function never changes.
fn hash_text(parts: &[&str]) -> u32 {
    parts.iter().fold(0, |seed, part| xxh3_64_with_seed(part.as_bytes(), seed)) as u32
}
