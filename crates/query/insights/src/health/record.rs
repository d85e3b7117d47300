//! What is remembered of one application. A record outlives the lines, and has none of their text.

use super::evidence::{self, LineEvidence};
use super::measured::{MeasuredApplication, ProcessSeries, ProcessSignal};
use super::messages::{MessageRecord, ObservedMessages, ReviewInput};
use super::minutes::{
    ActivityByMinute, MINUTE_SECONDS, Minute, MinuteActivity, ObservedTime, count_minutes, to_minute,
};
use super::owners::ApplicationPlaces;
use super::requests::{LastHourRequests, ObservedRoutes, RequestRecord};
use super::silence::SilenceRecord;
use super::{
    ApplicationHealth, HealthFinding, HealthVerdict, RECENT_ERROR_MINUTES, SummarizedStream, TroubleKind, processes,
};
use crate::application::ApplicationKey;
use crate::jobs::{CheckIn, JobRecords};
use crate::outages::OutageEvidence;
use crate::steps::to_seconds;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Range;

/// Rates of metrics lag behind.
const RATE_LAG_MINUTES: i64 = 2;

/// Proxies can have an id in their names.
const MAX_REMEMBERED_PROXIES: usize = 32;
/// A proxy that has logged no request of a site for so long no longer serves it.
const PROXY_MEMORY_SECONDS: i64 = 3600;

/// Times are Unix seconds.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ApplicationRecord {
    /// From the first minute with data to the one after the last. Empty for a new record.
    pub minutes: Range<Minute>,
    pub last_seen: i64,
    /// Otherwise only its checks show that it exists.
    pub has_own_data: bool,
    pub places: ApplicationPlaces,
    /// If it is a site: the application whose lines have last named it.
    pub proxy: Option<String>,
    /// When each further one has last named it. A quiet one is missing in some rounds.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    other_proxies: BTreeMap<String, i64>,
    /// As in [`MeasuredApplication::whole`]. The record goes on when its namesake has gone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub whole: Option<String>,
    evidence: LineEvidence,
    silence: SilenceRecord,
    jobs: JobRecords,
    pub failures: FailureRecord,
}

/// The part of a record that marks change. It can be built again without the rest.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct FailureRecord {
    /// A hash of the application's marks.
    pub marks: u32,
    next_minute: Minute,
    /// The last one with a line or a request.
    last_work: Minute,
    /// Of the open outage.
    pub failing_since: Option<Minute>,
    requests: RequestRecord,
    last_hour: LastHourRequests,
    messages: MessageRecord,
    last_error: Option<Minute>,
    last_success: Option<Minute>,
    /// The dismissal that has been applied.
    dismissed: Option<i64>,
    /// Whether an outage has had a failure since `recovered`.
    awaits_recovery: bool,
    /// The first minute with work after the last failure of an outage.
    recovered: Option<Minute>,
}

/// What is new about an application.
pub struct ApplicationNews<'s> {
    pub minutes: ActivityByMinute,
    routes: ObservedRoutes<'s>,
    messages: ObservedMessages<'s>,
    pub measured: Option<&'s MeasuredApplication>,
    pub processes: &'s [&'s ProcessSeries],
    pub check_ins: Vec<&'s CheckIn>,
    /// When a person last dismissed its tile.
    pub dismissed: Option<i64>,
    now: i64,
}

impl<'s> ApplicationNews<'s> {
    pub fn read(
        streams: &[SummarizedStream<'s>],
        measured: Option<&'s MeasuredApplication>,
        processes: &'s [&'s ProcessSeries],
        time: ObservedTime,
    ) -> ApplicationNews<'s> {
        ApplicationNews {
            minutes: count_minutes(streams, measured, time),
            routes: ObservedRoutes::read(streams, time),
            messages: ObservedMessages::read(streams, time),
            measured,
            processes,
            check_ins: Vec::new(),
            dismissed: None,
            now: time.now,
        }
    }
}

impl ApplicationRecord {
    pub fn forget_history(&mut self) {
        let places = std::mem::take(&mut self.places);
        let proxy = self.proxy.take();
        let other_proxies = std::mem::take(&mut self.other_proxies);
        let whole = self.whole.take();
        let has_own_data = self.has_own_data;
        *self = ApplicationRecord { has_own_data, places, proxy, other_proxies, whole, ..ApplicationRecord::default() };
    }

    pub fn note_proxies(&mut self, measured: &MeasuredApplication, now: i64) {
        let Some(proxy) = &measured.proxy else { return };
        if self.other_proxies.len() > MAX_REMEMBERED_PROXIES {
            self.other_proxies.clear();
        }
        let names = self.proxy.replace(proxy.clone()).into_iter().chain(measured.other_proxies.iter().cloned());
        self.other_proxies.extend(names.map(|name| (name, now)));
        self.other_proxies.retain(|name, seen| name != proxy && now - *seen < PROXY_MEMORY_SECONDS);
    }

    /// A service can have lines under a name such as `shop/web`. It takes no counters from `web` unless they collide.
    pub fn accepts(&self, measured: &MeasuredApplication) -> bool {
        measured.whole.is_none() || measured.has_namesake || self.whole.is_some()
    }

    /// Returns the first minute to add. Samples may have moved past that of lines which an agent has held back.
    pub fn find_next_minute(&mut self, streams: &[SummarizedStream<'_>]) -> Minute {
        let failures = &mut self.failures;
        for counts in streams.iter().map(|stream| &stream.totals.counts) {
            let unseen = counts.partition_point(|(second, _)| to_minute((*second).into()) <= failures.last_work);
            if let Some((second, _)) = counts.get(unseen) {
                failures.next_minute = failures.next_minute.min(to_minute((*second).into()));
            }
        }
        failures.next_minute
    }

    pub fn last_sample(&self) -> Option<i64> {
        self.silence.last_sample()
    }

    pub fn has_schedule(&self) -> bool {
        self.jobs.has_schedule()
    }

    /// Adds the new minutes before `end`.
    pub fn advance(&mut self, news: &ApplicationNews<'_>, end: Minute) {
        let is_probed = news.processes.iter().any(|series| series.metric == "probe_success");
        if is_probed {
            self.failures.messages.note_probes();
        }
        self.silence.excuse_former_checks(self.minutes.end, is_probed);
        for check_in in &news.check_ins {
            if (self.minutes.end..end).contains(&to_minute(to_seconds(check_in.time_ns))) {
                self.jobs.add(check_in);
            }
        }

        let mut calm_review = None;
        for (&minute, activity) in news.minutes.range(self.failures.next_minute.min(end)..end) {
            self.add_minute(minute, activity, news, &mut calm_review);
        }
        self.failures.requests.name_routes(&news.routes);
        self.failures.messages.note_replicas(&news.messages, end);
    }

    /// Judges the requests before `end` again. Only an outage among them changes the record, because it may know more
    /// than `history`, which has all rows that are left.
    pub fn add_late_failures(&mut self, history: &ApplicationNews<'_>, end: Minute) {
        let mut replayed = ApplicationRecord { failures: FailureRecord::new(self.failures.marks), ..self.clone() };
        replayed.advance(history, end);
        if replayed.failures.requests.find_failure(history.measured, false, end).is_some() {
            let messages = std::mem::take(&mut self.failures.messages);
            let dismissed = self.failures.dismissed.max(replayed.failures.dismissed);
            self.failures = FailureRecord { messages, dismissed, ..replayed.failures };
        }
    }

    fn add_minute(
        &mut self,
        minute: Minute,
        activity: &MinuteActivity,
        news: &ApplicationNews<'_>,
        calm_review: &mut Option<ReviewInput>,
    ) {
        if self.minutes.is_empty() {
            self.minutes = minute..minute;
        }
        let failures = &mut self.failures;
        let earlier_dismissal = failures.dismissed;
        failures.apply_dismissal(news.dismissed, minute * MINUTE_SECONDS);
        if failures.dismissed != earlier_dismissal {
            *calm_review = None;
        }

        let age_minutes = minute - self.minutes.start;
        let last_start = if activity.requests.refused > 0.0 { failures.messages.last_server_start() } else { None };
        failures.requests.add(minute, activity, &news.routes, self.silence.served_requests(), age_minutes, last_start);
        let deploy = failures.messages.add(minute, activity, &news.messages, calm_review);
        failures.note_outcomes(minute, activity);
        if minute < self.minutes.end {
            return;
        }

        self.minutes.end = minute + 1;
        self.last_seen = activity.last_line.max(activity.last_sample).unwrap_or(0).max(self.last_seen);
        self.evidence.add(activity);
        if deploy.has_rare_start {
            self.silence.note_start(minute);
        }
        if let Some(since) = deploy.new_messages {
            self.silence.note_new_messages(since);
        }
        self.silence.add(minute, activity, deploy.has_server_start);
    }

    /// Judges a copy that also has the latest minutes. Lines of these may still arrive.
    pub fn judge(&mut self, (label, name): ApplicationKey<'_>, news: &ApplicationNews<'_>) -> Option<HealthVerdict> {
        let now = news.now;
        let minute = to_minute(now);
        let mut present = self.clone();
        present.advance(news, minute + 1);
        if present.last_seen == 0 {
            return None;
        }
        present.failures.messages.review(minute);
        present.failures.apply_dismissal(news.dismissed, now);
        present.failures.messages.find_quotes(&news.messages, minute);
        self.failures.messages.keep_quotes_of(&present.failures.messages);

        let finding = present.find_trouble(news);
        let doubt = if finding.is_none() { present.find_doubt(news) } else { None };
        let has_errors = present.failures.last_error.is_some_and(|last| minute - last < RECENT_ERROR_MINUTES);
        let health = match finding.as_ref().map(|finding| finding.kind) {
            Some(TroubleKind::Restarts | TroubleKind::Errors | TroubleKind::Refusals) => ApplicationHealth::Failing,
            Some(TroubleKind::Silence) => ApplicationHealth::Silent,
            Some(TroubleKind::Slowdown) => ApplicationHealth::Slow,
            None if has_errors || doubt.is_some() => ApplicationHealth::Errors,
            None => ApplicationHealth::Ok,
        };

        self.failures.failing_since = match (&finding, health) {
            (Some(finding), ApplicationHealth::Failing) => Some(to_minute(finding.since)),
            _ => None,
        };

        let unmuted_requests = present.failures.last_hour.list_if_suspect(minute);
        let verdict = HealthVerdict {
            namespace: present.places.find_namespace(news.processes),
            health,
            doubt,
            finding,
            evidence: evidence::list_evidence(&present.evidence, news.measured, news.processes, now),
            last_seen: present.last_seen,
            is_mute_server: present.failures.messages.last_server_start() >= Some(to_minute(present.last_seen) - 1),
            // Pages know only whole applications.
            is_suspect: self.whole.is_none() && (!unmuted_requests.is_empty() || has_failed_probe(news.processes)),
            unmuted_requests,
            proxy: self.proxy.clone(),
            other_proxies: self.other_proxies.keys().cloned().collect(),
            last_error: present.failures.last_error.map(|minute| minute * MINUTE_SECONDS),
            site_failures: present.failures.requests.list_site_failures(minute),
            outage: OutageEvidence { recovered: present.find_recovery(news), ..OutageEvidence::default() },
            ..HealthVerdict::unknown(label, name)
        };
        Some(HealthVerdict { badge: evidence::choose_badge(&verdict, has_errors, now), ..verdict })
    }

    /// The finding that explains most comes first.
    fn find_trouble(&self, news: &ApplicationNews<'_>) -> Option<HealthFinding> {
        let ApplicationNews { processes, measured, now, .. } = *news;
        let FailureRecord { requests, messages, last_success, .. } = &self.failures;
        let minute = to_minute(now);
        let has_served_since = |second: i64| {
            last_success
                .is_some_and(|last| last >= (to_minute(second) + RATE_LAG_MINUTES).max(minute - RECENT_ERROR_MINUTES))
        };
        let has_only_tasks = measured.is_some_and(|one| one.has_only_tasks) && !self.evidence.has_access_lines();

        processes::find_restart_loop(processes, now)
            .or_else(|| messages.find_restarts(minute))
            .or_else(|| processes::find_outage(processes, now, has_served_since))
            .or_else(|| {
                let finding = requests.find_failure(measured, has_only_tasks, minute)?;
                Some(HealthFinding { is_of_requests: true, ..finding })
            })
            .or_else(|| self.find_failed_job(news))
            .or_else(|| messages.find_failure(minute))
            .or_else(|| {
                // A job's own threshold says how many of its first runs may fail.
                let is_unserved = last_success.is_none() && requests.has_failures();
                messages.find_bad_beginning(minute, is_unserved).filter(|_| self.jobs.is_empty())
            })
            .or_else(|| self.find_silence(now))
            .or_else(|| processes::find_last_outage(processes, self.last_seen, now, has_served_since))
            .or_else(|| requests.find_slowdown(&news.routes, measured, minute))
    }

    /// Returns the second at which the last of its requests, messages and checks worked again.
    fn find_recovery(&self, news: &ApplicationNews<'_>) -> Option<i64> {
        let of_checks = news.processes.iter().filter_map(|series| series.find_recovery());
        of_checks.chain(self.failures.recovered.map(|minute| minute * MINUTE_SECONDS)).max()
    }

    fn find_failed_job(&self, news: &ApplicationNews<'_>) -> Option<HealthFinding> {
        let trouble = self.jobs.find_trouble(news.now, news.dismissed)?;
        Some(HealthFinding::new(TroubleKind::Errors, trouble.since, trouble.text))
    }

    /// A schedule says better when the next line is due, if the application is only its jobs.
    fn find_silence(&self, now: i64) -> Option<HealthFinding> {
        let is_between_runs =
            self.jobs.has_schedule() && self.jobs.last_accepted_run() >= Some(self.last_seen - MINUTE_SECONDS);
        if is_between_runs { None } else { self.silence.find_silence(self.last_seen, now) }
    }

    fn find_doubt(&self, news: &ApplicationNews<'_>) -> Option<String> {
        processes::find_incident(news.processes, news.now)
            .or_else(|| self.failures.messages.find_doubt(to_minute(news.now)))
            .or_else(|| self.silence.find_doubt(self.last_seen, news.now))
    }

    /// An estimate.
    pub fn memory_bytes(&self) -> usize {
        let FailureRecord { requests, messages, .. } = &self.failures;
        let of_rhythms = 4096;
        size_of::<Self>()
            + of_rhythms
            + self.places.memory_bytes()
            + self.jobs.memory_bytes()
            + self.failures.last_hour.memory_bytes()
            + requests.memory_bytes()
            + messages.memory_bytes()
    }
}

fn has_failed_probe(processes: &[&ProcessSeries]) -> bool {
    processes.iter().any(|series| series.signal == ProcessSignal::Probe && series.recent_failures() > 0)
}

impl FailureRecord {
    pub fn new(marks: u32) -> FailureRecord {
        FailureRecord { marks, ..FailureRecord::default() }
    }

    fn note_outcomes(&mut self, minute: Minute, activity: &MinuteActivity) {
        self.next_minute = minute + 1;
        self.last_hour.add(minute, activity.requests);
        if activity.last_line.is_some() || activity.requests.all + activity.tasks.all > 0.0 {
            self.last_work = minute;
        }
        if activity.errors + activity.requests.failed > 0.0 {
            self.last_error = Some(minute);
        }
        if activity.successes() >= 1.0 {
            self.last_success = Some(minute);
        }

        if self.requests.fails_in(minute) || self.messages.fails_in(minute) {
            self.awaits_recovery = true;
        } else if self.awaits_recovery && activity.successes() + activity.routine_lines > 0.0 {
            self.awaits_recovery = false;
            self.recovered = Some(minute);
        }
    }

    /// A dismissal up to the Unix second `now` ends the open outages.
    fn apply_dismissal(&mut self, dismissed: Option<i64>, now: i64) {
        if let Some(second) = dismissed.filter(|second| *second <= now && Some(*second) > self.dismissed) {
            self.dismissed = dismissed;
            self.messages.review(to_minute(second));
            self.messages.end_outages(to_minute(second));
            self.requests.end_outages();
            self.last_hour = LastHourRequests::default();
        }
    }
}
