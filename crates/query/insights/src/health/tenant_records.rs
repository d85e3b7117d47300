//! The records of a tenant's applications, and how new rows reach them.

use super::measured::{MeasuredApplication, ProcessSeries};
use super::minutes::{MAX_WINDOW_MINUTES, MINUTE_SECONDS, Minute, ObservedTime, to_minute};
use super::owners::ProcessOwners;
use super::record::{ApplicationNews, ApplicationRecord, FailureRecord};
use super::{HABIT_SECONDS, HealthInput, HealthVerdict, SummarizedStream, hash_text};
use crate::application::{ApplicationKey, application_of, is_of_events};
use crate::jobs::CheckIn;
use crate::marks::ErrorMark;
use crate::steps::{DAY_SECONDS, to_seconds};
use crate::tally::MAX_APPLICATIONS;
use line_reading::RequestOutcome;
use model::{Labels, Matcher, TimeRange};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use wire::discover::SERVICE_NAME;

/// Rows that arrive within this time are not late. Each round reads these minutes again.
const OPEN_MINUTES: i64 = 10;
/// An application without data is remembered for this long, so a monthly job has a rhythm.
const MEMORY_SECONDS: i64 = 90 * DAY_SECONDS;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct TenantRecords {
    /// The records have all rows before this minute.
    settled: Minute,
    /// By the label that names an application, and then by its value.
    applications: BTreeMap<String, BTreeMap<String, ApplicationRecord>>,
}

/// What people and jobs have said, beside the rows. All is by the name of the application.
#[derive(Default)]
pub struct HealthNotes<'a> {
    /// Those that the input has been muted by.
    pub marks: &'a [ErrorMark],
    /// The input before that.
    pub unmarked: Option<&'a HealthInput<'a>>,
    /// Unix seconds.
    pub dismissals: BTreeMap<String, i64>,
    /// Oldest first.
    pub check_ins: &'a [(String, CheckIn)],
    /// The applications of which failed requests have arrived late. The input must then be the whole history.
    pub late_failures: &'a [String],
}

#[derive(Default)]
struct ApplicationRows<'s> {
    streams: Vec<SummarizedStream<'s>>,
    processes: Vec<&'s ProcessSeries>,
}

type RowsByApplication<'s> = BTreeMap<ApplicationKey<'s>, ApplicationRows<'s>>;

impl TenantRecords {
    /// The Unix second before which all rows are in the records.
    pub fn settled_second(&self) -> i64 {
        self.settled * MINUTE_SECONDS
    }

    /// The next input must have the rows since this Unix second.
    pub fn input_start(&self) -> i64 {
        (self.settled - MAX_WINDOW_MINUTES) * MINUTE_SECONDS
    }

    /// The Unix second of the first row that a record has.
    pub fn first_second(&self) -> Option<i64> {
        let known = self.records().filter(|record| !record.minutes.is_empty());
        known.map(|record| record.minutes.start * MINUTE_SECONDS).min()
    }

    /// Removes and returns the records of sites.
    pub fn take_sites(&mut self) -> TenantRecords {
        let mut sites = TenantRecords::default();
        if let Some(all) = self.applications.get_mut(SERVICE_NAME) {
            let taken = all.extract_if(.., |_, record| record.proxy.is_some());
            sites.applications.insert(SERVICE_NAME.to_owned(), taken.collect());
        }
        sites
    }

    pub fn add_sites(&mut self, sites: TenantRecords) {
        for (label, records) in sites.applications {
            self.applications.entry(label).or_default().extend(records);
        }
    }

    pub fn memory_bytes(&self) -> usize {
        self.records().map(ApplicationRecord::memory_bytes).sum()
    }

    fn records(&self) -> impl Iterator<Item = &ApplicationRecord> {
        self.applications.values().flat_map(BTreeMap::values)
    }

    fn find(&self, (label, name): ApplicationKey<'_>) -> Option<&ApplicationRecord> {
        self.applications.get(label)?.get(name)
    }

    /// Returns the applications whose namespaces are judged separately.
    pub fn list_split_applications(&self) -> impl Iterator<Item = &str> {
        self.records().filter_map(|record| record.whole.as_deref())
    }

    /// Whether an application has samples from before the settled minute that its record lacks. More may precede them.
    pub fn has_late_samples(&self, measured: &BTreeMap<String, MeasuredApplication>) -> bool {
        let is_full = self.records().count() >= MAX_APPLICATIONS;
        let settled = self.input_start()..self.settled_second() - MINUTE_SECONDS;
        measured.iter().any(|(name, application)| {
            let known = match self.find((SERVICE_NAME, name)) {
                Some(record) if !record.accepts(application) => return false,
                Some(record) => record.last_sample().unwrap_or(0) + MINUTE_SECONDS,
                None if is_full || !application.needs_record() => return false,
                None => 0,
            };
            application.heartbeats.iter().any(|second| *second > known && settled.contains(second))
        })
    }

    /// Counts the failed requests in the two minutes before the settled one, which the next input has too. Leaves out
    /// the applications without any, and those with an open outage.
    pub fn count_settled_failures(&self, measured: &BTreeMap<String, MeasuredApplication>) -> BTreeMap<String, u64> {
        let seconds = self.input_start() + MINUTE_SECONDS..self.settled_second();
        let mut all = BTreeMap::new();
        for (name, application) in measured {
            let failed = application.requests.iter().filter(|minute| {
                seconds.contains(&minute.time) && RequestOutcome::of_status(minute.status) == RequestOutcome::Failed
            });
            let count = failed.map(|minute| f64::from(minute.count)).sum::<f64>().round() as u64;
            let is_failing = self.find((SERVICE_NAME, name)).is_some_and(|one| one.failures.failing_since.is_some());
            if count > 0 && !is_failing {
                all.insert(name.clone(), count);
            }
        }
        all
    }

    /// Adds what is new in the input, and judges each application. The input has all rows since the Unix second `since`,
    /// and must not end before the settled minute.
    pub fn judge(&mut self, input: &HealthInput<'_>, since: i64, notes: &HealthNotes<'_>) -> Vec<HealthVerdict> {
        self.make_room(input.now);
        let known = Vec::from_iter(
            self.applications.iter().flat_map(|(label, all)| all.keys().map(|name| [label.clone(), name.clone()])),
        );
        let mut all = RowsByApplication::from_iter(
            known.iter().map(|[label, name]| ((&**label, &**name), ApplicationRows::default())),
        );
        add_rows(input, &mut all);
        for (&(label, name), rows) in &all {
            let record = self.applications.entry(label.to_owned()).or_default().entry(name.to_owned()).or_default();
            record.places.add(&rows.streams);
        }
        self.add_processes(input, &mut all);

        let mut unmarked = RowsByApplication::new();
        if !notes.marks.is_empty()
            && let Some(input) = notes.unmarked
        {
            add_rows(input, &mut unmarked);
        }

        self.settled = self.settled.max(to_minute(input.now) - OPEN_MINUTES);
        let time = ObservedTime { first: to_minute(since), now: input.now };
        let mut verdicts = Vec::new();
        for (key, rows) in &all {
            let unmarked = unmarked.get(key).map(|rows| &*rows.streams);
            verdicts.extend(self.judge_application(*key, rows, unmarked, input, time, notes));
        }
        self.cover_namespaces(&mut verdicts);
        verdicts
    }

    /// The trouble of a namespace is announced only if its application shows none, so that one outage has one message.
    fn cover_namespaces(&self, verdicts: &mut [HealthVerdict]) {
        let broken = verdicts.iter().filter(|verdict| verdict.health.is_broken());
        let broken = BTreeSet::from_iter(broken.map(|verdict| verdict.name.clone()));
        for verdict in verdicts {
            if let Some(whole) = self.find((&verdict.label, &verdict.name)).and_then(|record| record.whole.as_ref()) {
                verdict.outage.is_covered = broken.contains(whole);
                verdict.outage.related.insert(whole.clone());
            }
        }
    }

    /// Previews and jobs with an id in their name must not keep new applications out.
    fn make_room(&mut self, now: i64) {
        if self.records().count() < MAX_APPLICATIONS {
            return;
        }
        let is_needless = |record: &ApplicationRecord| {
            now - record.last_seen > DAY_SECONDS && record.failures.failing_since.is_none() && !record.has_schedule()
        };
        let mut times = Vec::from_iter(self.records().filter(|one| is_needless(one)).map(|record| record.last_seen));
        times.sort_unstable();
        let Some(&newest) = times.iter().take(MAX_APPLICATIONS / 10).next_back() else { return };
        for of_label in self.applications.values_mut() {
            of_label.retain(|_, record| record.last_seen > newest || !is_needless(record));
        }
    }

    fn judge_application(
        &mut self,
        key @ (label, name): ApplicationKey<'_>,
        ApplicationRows { streams, processes }: &ApplicationRows<'_>,
        unmarked: Option<&[SummarizedStream<'_>]>,
        input: &HealthInput<'_>,
        time: ObservedTime,
        notes: &HealthNotes<'_>,
    ) -> Option<HealthVerdict> {
        let now = time.now;
        let of_label = self.applications.entry(label.to_owned()).or_default();
        let mut record = of_label.remove(name).unwrap_or_default();
        let mut measured = input.measured_of(key).filter(|measured| record.accepts(measured));
        record.has_own_data |= !streams.is_empty() || measured.is_some_and(|one| !one.requests.is_empty());

        if let Some(measured) = measured {
            record.note_proxies(measured, now);
        }
        if let Some(whole) = measured.and_then(|one| one.whole.as_ref()) {
            record.whole = Some(whole.clone());
        }

        let heartbeats = processes.iter().flat_map(|series| &series.points).map(|(second, _)| *second);
        let of_processes;
        if !record.has_own_data {
            of_processes = MeasuredApplication { heartbeats: heartbeats.collect(), ..MeasuredApplication::default() };
            measured = Some(&of_processes);
        }

        let marks = hash_marks(notes.marks, name);
        let first_minute = find_first_minute(streams, measured).map(|minute| minute.max(time.first));
        // Rows that reach back to the beginning of a record replace it, since they may include late ones.
        if first_minute.is_some_and(|first| first <= record.minutes.start) {
            record.forget_history();
        }
        apply_marks(&mut record.failures, marks, first_minute, streams, unmarked.unwrap_or(streams));

        let unseen = ObservedTime { first: record.find_next_minute(streams).max(time.first), now };
        let mut news = ApplicationNews::read(streams, measured, processes, unseen);
        news.dismissed = notes.dismissals.get(name).copied();
        news.check_ins = notes.check_ins.iter().filter(|(own, _)| own == name).map(|(_, check_in)| check_in).collect();

        record.advance(&news, self.settled);
        if notes.late_failures.iter().any(|late| late == name) {
            let mut history = ApplicationNews::read(streams, measured, processes, time);
            history.dismissed = news.dismissed;
            record.add_late_failures(&history, self.settled);
        }
        let verdict = record.judge(key, &news)?;
        let is_shown = now - verdict.last_seen <= HABIT_SECONDS || verdict.health.is_broken() || record.has_schedule();
        // A container is only known while it is in trouble.
        let is_lasting =
            record.has_own_data || processes.is_empty() || processes.iter().any(|series| series.signal.is_check());
        if is_lasting && now - verdict.last_seen <= MEMORY_SECONDS {
            of_label.insert(name.to_owned(), record);
        }
        is_shown.then_some(verdict)
    }

    fn add_processes<'s>(&self, input: &HealthInput<'s>, all: &mut RowsByApplication<'s>) {
        if input.processes.is_empty() {
            return;
        }
        let mut owners = ProcessOwners::default();
        for &key @ (label, name) in all.keys() {
            if label == SERVICE_NAME
                && let Some(record) = self.find(key)
            {
                owners.add_application(name, &record.places);
            }
        }
        owners.add_unstarted_pods(input.processes);

        let owned =
            Vec::from_iter(input.processes.iter().filter_map(|series| Some((owners.owner_of(series)?, series))));
        for &(name, series) in &owned {
            if (series.signal.is_check() || series.trouble_since(input.now).is_some()) && input.selects(name) {
                admit(all, (SERVICE_NAME, name));
            }
        }
        for (name, series) in owned {
            all.entry((SERVICE_NAME, name)).and_modify(|rows| rows.processes.push(series));
        }
    }
}

fn find_first_minute(streams: &[SummarizedStream<'_>], measured: Option<&MeasuredApplication>) -> Option<Minute> {
    let first_lines =
        streams.iter().filter_map(|stream| stream.totals.counts.first()).map(|(second, _)| i64::from(*second));
    let first_samples = measured.into_iter().flat_map(|measured| &measured.heartbeats).copied();
    first_lines.chain(first_samples).min().map(to_minute)
}

/// Other marks need the failures to be judged again. The rows that are left cannot show an outage that is older than they
/// are, so it stays unless the marks are about most of their errors.
fn apply_marks(
    failures: &mut FailureRecord,
    marks: u32,
    first_minute: Option<Minute>,
    streams: &[SummarizedStream<'_>],
    unmarked: &[SummarizedStream<'_>],
) {
    if failures.marks == marks {
        return;
    }
    let count_errors = |streams: &[SummarizedStream<'_>]| -> f32 {
        let totals = streams.iter().flat_map(|stream| &stream.totals.counts);
        totals.map(|(_, totals)| totals.errors + totals.requests.failed).sum()
    };
    let has_older_outage = failures.failing_since.is_some_and(|since| Some(since) < first_minute);
    if first_minute.is_none() || (has_older_outage && 2.0 * count_errors(streams) >= count_errors(unmarked)) {
        failures.marks = marks;
    } else {
        *failures = FailureRecord::new(marks);
    }
}

/// Returns 0 for none.
fn hash_marks(marks: &[ErrorMark], application: &str) -> u32 {
    let own = marks.iter().filter(|mark| mark.application == application);
    let mut hash = 0;
    for mark in own {
        let mut texts = mark.list_texts();
        texts.extend(mark.combinations.iter().flatten().map(usize::to_string));
        hash ^= hash_text(&[&texts.concat(), &mark.until.unwrap_or(0).to_string()]);
    }
    hash
}

fn add_rows<'s>(input: &HealthInput<'s>, all: &mut RowsByApplication<'s>) {
    let streams = input.summaries.iter().flat_map(|summary| SummarizedStream::list(summary));
    // A summary can also have streams that begin later. They must not pass for lines of an application that has none yet.
    let has_begun = |times: TimeRange| times.is_empty() || to_seconds(times.min) <= input.now;
    let streams = streams.filter(|stream| has_begun(stream.totals.times) && !is_of_events(stream.labels));
    for stream in streams.filter(|stream| Matcher::all_match(input.matchers, stream.labels)) {
        if let Some(rows) = application_of(stream.labels).and_then(|key| admit(all, key)) {
            rows.streams.push(stream);
        }
    }

    for (name, measured) in input.measured {
        if measured.needs_record() && input.selects(name) {
            admit(all, (SERVICE_NAME, name));
        }
    }
}

fn admit<'a, 's>(all: &'a mut RowsByApplication<'s>, key: ApplicationKey<'s>) -> Option<&'a mut ApplicationRows<'s>> {
    (all.len() < MAX_APPLICATIONS || all.contains_key(&key)).then(|| all.entry(key).or_default())
}

impl<'s> HealthInput<'s> {
    fn selects(&self, name: &str) -> bool {
        Matcher::all_match(self.matchers, &Labels::from_pairs([(SERVICE_NAME, name)]))
    }

    fn measured_of(&self, (label, name): ApplicationKey<'_>) -> Option<&'s MeasuredApplication> {
        if label == SERVICE_NAME { self.measured.get(name) } else { None }
    }
}
