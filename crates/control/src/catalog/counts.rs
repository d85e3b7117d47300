//! What the catalog knows of exact counts: what is wanted, how far it is counted, and which blocks have the samples.
//!
//! Each object has an *arrival*, which grows with the time at which its newest rows entered the catalog. A count has
//! exactly the lines of the objects before its cursor. One command replaces its blocks and moves the cursor, and no
//! merge joins objects from both sides of it. So a line is counted once, whenever a process dies.
//!
//! In a [`TimeSet`], an interval has the Unix milliseconds after its start, up to the time of its sample.

mod time_set;

pub use time_set::TimeSet;

use crate::catalog::entry::BlockEntry;
use crate::catalog::usage::DAY_MS;
use crate::deletes::DeleteRequest;
use model::labels::METRIC_NAME;
use model::{Matcher, Signal, TenantId, TimeRange};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64;

/// The signal whose rows are counted once. Compactors wait for counts only in this one.
pub const COUNTED_SIGNAL: Signal = Signal::Logs;
/// How long expired and deleted lines are kept at most, hidden, for a count that still needs them.
pub const MAX_COMPACTOR_WAIT: Duration = Duration::from_hours(6);
/// Beyond this, two close ranges of a count become one.
pub const MAX_INCOMPLETE_RANGES: usize = 32;
/// Rewriting a sample takes under a microsecond, so a count spends about a fiftieth of its time on that.
const REST_PER_SAMPLE: Duration = Duration::from_micros(40);
const MAX_REST: Duration = Duration::from_mins(10);

/// The definitions of a tenant's counts, by name.
pub type CountDefinitions = BTreeMap<String, CountDefinition>;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct TenantCounts {
    /// The exact rules, as a ruler has last reported them.
    pub rules: CountDefinitions,
    /// Of these rules and of built-in counts, by name.
    pub progress: BTreeMap<String, CountProgress>,
    /// The last progress of some counts that have ended. One that starts again continues their samples.
    pub ended: BTreeMap<String, CountProgress>,
    /// The epoch of [`CountCommand::BeginWrite`], until its blocks are committed.
    pub write_epoch: Option<u64>,
    /// Whether the cluster knows [`CountCommand::BeginCountWrite`] and [`CountProgress::until_ms`]. The first step after an
    /// upgrade sets it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allows_several_writers: bool,
    /// The epochs of that command, by count.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub count_epochs: BTreeMap<String, u64>,
    /// The times of rows that have expired or were given up, in the unit of their signal. A recount would lack them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub destroyed: BTreeMap<Signal, TimeSet>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CountDefinition {
    /// Divides a day. The sample at a multiple of it has the lines after the previous multiple, up to its own time.
    pub interval_ms: i64,
    /// Whether a line at such a multiple belongs to the next interval instead, as in a calendar and unlike in LogQL.
    pub includes_start: bool,
    /// Empty if the samples do not come from lines.
    pub outputs: Vec<CountOutput>,
    /// Whether it leaves the finished intervals alone when it replaces another definition.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub applies_from_now: bool,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CountOutput {
    /// The name of the metric.
    pub record: String,
    /// Set on each series.
    pub labels: BTreeMap<String, String>,
    /// LogQL.
    pub expr: String,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CountProgress {
    pub definition: CountDefinition,
    /// The catalog version of its last change. The catalog sets it.
    pub revision: u64,
    /// When counting began, in Unix milliseconds.
    pub started_ms: i64,
    /// The catalog version of that moment.
    pub started_version: u64,
    /// Only later lines count. Earlier ones had expired, or are in the samples of a former definition.
    pub since_ms: i64,
    /// The end of its last interval, if a rule with other static labels has taken over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_ms: Option<i64>,
    /// Lines before this time may have expired, under any retention that the count has seen.
    pub first_kept_line: i64,
    /// Objects with a lower arrival are counted.
    pub cursor: i64,
    /// For open delete requests: the time of the first line that is not subtracted yet, or `i64::MAX`.
    pub subtracted: Vec<(u64, i64)>,
    /// Sorted by time.
    pub incomplete: Vec<IncompleteRange>,
    /// Why the last step failed.
    pub error: Option<String>,
    #[serde(default, skip_serializing_if = "RecountState::is_empty")]
    pub recount: RecountState,
}

/// What a count must know to count intervals again. It is empty below `FeatureVersion::RECOUNTS`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RecountState {
    /// The intervals after `since_ms` that may still have the samples of a former definition.
    pub former: TimeSet,
    /// A multiple of all intervals that the count has had. Former samples are replaced in units of it.
    pub former_interval_ms: i64,
    /// The blocks that cannot be read, each with its intervals that were not counted again. Steps write around them.
    pub damaged_blocks: BTreeMap<String, TimeSet>,
    /// Incomplete intervals whose samples can also be too high, for example by repeats of unreadable lines.
    pub maybe_too_high: TimeSet,
    /// The intervals that recounts have changed, until the count that builds on this one has followed.
    pub changed: TimeSet,
    /// Whether the count has taken a step at that version. See [`CountProgress::enable_recounts`].
    pub is_enabled: bool,
    /// The intervals that were unreadable before then. Their lines may have been given up without a record.
    pub maybe_given_up: TimeSet,
    /// Of the figures' count of lines: the end of the last hour that release 0.3.0 began. Its method stays for these hours.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub former_method_until_ms: Option<i64>,
}

/// What users are told of a count.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct CountStatus {
    /// How long flushed lines of a finished interval have been waiting.
    pub lag_ms: i64,
    /// The flushed lines of the tenant that it has not looked at, and the time of the oldest.
    pub uncounted_lines: u64,
    pub oldest_uncounted_ms: Option<i64>,
    /// Of its newest blocks.
    pub series: u64,
    pub incomplete: Vec<IncompleteRange>,
    pub error: Option<String>,
    /// The intervals that have the samples of a former definition.
    #[serde(default)]
    pub kept: TimeSet,
}

/// Intervals that could not be counted whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct IncompleteRange {
    /// The start of the first interval, in Unix milliseconds.
    pub start_ms: i64,
    /// The end of the last interval, which is the time of its sample.
    pub end_ms: i64,
    pub cause: IncompleteCause,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IncompleteCause {
    /// Lines may have expired before they were counted.
    Expired,
    /// Stored rows were damaged or missing.
    Unreadable,
    /// The pipeline failed on some lines, which are left out.
    PipelineError,
    /// Further series were left out.
    SeriesLimit,
    /// A delete request could not wait until its lines were subtracted.
    NotSubtracted,
    /// A delete request was cancelled by force after its lines were subtracted.
    DeleteCancelled,
    /// Some objects needed more memory or time than a query may take.
    TooCostly,
    /// The rule was changed or absent, and these lines could not be counted again.
    RuleChanged,
    /// Flushed rows have waited too long. Only answers have this cause: it is never stored or sent to a member.
    Lagging,
    /// Like `Lagging`, while the steps of the count fail.
    Failing,
}

/// The samples that belong into a block of counts. The cells of one count do not overlap, unless one is set aside.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CountCell {
    /// The name of the count.
    pub count: String,
    pub interval_ms: i64,
    /// The times of samples. All partitions of these times have the same.
    pub first_ms: i64,
    pub last_ms: i64,
    pub partition: SeriesPartition,
    /// The names of the block's metrics.
    pub metrics: Vec<String>,
    /// The names of its labels, unless there are many.
    pub labels: Option<Vec<String>>,
    /// An upper bound.
    pub series: u64,
    /// The [`day_bit`] of each day between its first and its last sample that has none. Older blocks name no such day.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub empty_days: u64,
}

/// The series in which the hash of one label has this remainder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeriesPartition {
    pub label: String,
    /// A power of two.
    pub count: u32,
    pub index: u32,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CountCommand {
    /// Replaces the tenant's exact rules.
    Define(CountDefinitions),
    /// Takes an epoch for the names of a count's new blocks. An earlier write of that count can no longer be committed.
    BeginCountWrite {
        name: String,
        /// As in [`CountChange`]. An outdated step thus cannot stop a current one.
        revision: Option<u64>,
    },
    /// Likewise, with one epoch for all counts of the tenant. Release 0.4.0 knows only this one.
    BeginWrite,
    Commit(Box<CountChange>),
    /// Ends the time in which a delete request can be cancelled, so that counts subtract its lines. An overdue one no
    /// longer waits for them.
    BeginDelete {
        request: u64,
        is_overdue: bool,
    },
    /// Says that an object cannot be read. A block of counts is set aside. Of other objects, counts need to hear only
    /// before their rows are given up.
    ReportDamage {
        object: String,
        is_given_up: bool,
    },
}

/// One step of a count. It is refused if anything that it was computed from has changed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CountChange {
    pub name: String,
    /// The revision of the progress before this step, if there was any.
    pub revision: Option<u64>,
    /// Of the catalog that it was computed from. After a fork, a revision or an arrival can mean something else.
    pub fork_count: u64,
    pub progress: CountProgress,
    /// Ends the count. Its samples stay.
    pub is_last: bool,
    /// The objects that the cursor passes.
    pub sources: Vec<String>,
    pub removed: Vec<String>,
    pub added: Vec<BlockEntry>,
    /// That of `added`.
    pub epoch: Option<u64>,
}

/// A tenant's rows in a segment or block.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CountSource<'a> {
    pub name: &'a str,
    pub tenant: &'a TenantId,
    pub signal: Signal,
    pub arrival: i64,
    /// See [`BlockEntry::created`].
    pub created_ms: i64,
    pub rows: u64,
    pub times: TimeRange,
}

/// `version` is the catalog version that added the rows. Objects that do not know it come first, in the order of time.
pub(crate) fn arrival(version: u64, created_ms: i64) -> i64 {
    if version == 0 { created_ms.saturating_add(i64::MIN / 2) } else { version.cast_signed() }
}

/// Whether counts must subtract the lines of a request. The deletion of a tenant takes the samples along.
pub fn changes_counts(request: &DeleteRequest) -> bool {
    request.signal == Signal::Logs && request.is_open() && !request.is_whole_tenant()
}

/// How long a count lets new lines wait after it has written some samples.
pub fn rest_after_writing(samples: u64) -> Duration {
    REST_PER_SAMPLE.mul_f64(samples as f64).min(MAX_REST)
}

impl RecountState {
    pub fn is_empty(&self) -> bool {
        *self == RecountState::default()
    }

    /// The intervals that lack the samples of a damaged block.
    pub fn damaged_times(&self) -> TimeSet {
        self.damaged_blocks.values().flat_map(TimeSet::ranges).collect()
    }

    /// Records that these intervals no longer need the samples of damaged blocks.
    pub fn supersede_damaged(&mut self, times: &TimeSet) {
        for missing in self.damaged_blocks.values_mut() {
            *missing = missing.without(times);
        }
    }
}

impl BlockEntry {
    /// The intervals from the first sample of a block of counts to its last.
    pub fn counted_times(&self) -> TimeRange {
        let interval_ms = self.counts.as_ref().map_or(1, |cell| cell.interval_ms);
        TimeRange::new(self.min.saturating_sub(interval_ms - 1), self.max)
    }

    /// From the first interval of a block of counts to the end of its last day, without the days that have no sample.
    pub fn counted_days(&self) -> TimeSet {
        let counted = self.counted_times();
        let whole = TimeRange::new(counted.min, counted.max + (-counted.max).rem_euclid(DAY_MS));
        match &self.counts {
            // A longer interval also covers the days before its sample.
            Some(cell) if cell.empty_days != 0 && cell.interval_ms <= DAY_MS => {
                let ends = list_day_ends(whole).filter(|end_ms| cell.empty_days & day_bit(*end_ms) == 0);
                ends.map(|end_ms| whole.intersect(TimeRange::new(end_ms - DAY_MS + 1, end_ms))).collect()
            }
            _ => whole.into(),
        }
    }
}

impl CountDefinition {
    pub fn new(interval_ms: i64, outputs: Vec<CountOutput>) -> CountDefinition {
        CountDefinition { interval_ms, includes_start: false, outputs, applies_from_now: false }
    }

    /// Whether both give the same samples.
    pub fn counts_like(&self, other: &CountDefinition) -> bool {
        self.interval_ms == other.interval_ms
            && self.includes_start == other.includes_start
            && self.outputs == other.outputs
    }

    /// Returns the intervals of the rows with these times, which are in the unit of their signal.
    pub fn intervals_of(&self, signal: Signal, rows: TimeRange) -> TimeRange {
        if rows.is_empty() {
            return TimeRange::EMPTY;
        }
        let unit_ns = Signal::Logs.units_per_milli() / signal.units_per_milli();
        let [first_ms, last_ms] = [rows.min, rows.max].map(|time| self.sample_time(time.saturating_mul(unit_ns)));
        TimeRange::new(first_ms - self.interval_ms + 1, last_ms)
    }

    /// Returns the times of the lines in some intervals.
    pub fn lines_of(&self, intervals: TimeRange) -> TimeRange {
        let first_after = |time_ms: i64| {
            time_ms.saturating_mul(Signal::Logs.units_per_milli()).saturating_add(self.first_line_offset())
        };
        TimeRange::new(first_after(intervals.min - 1), first_after(intervals.max).saturating_sub(1))
    }

    /// The nanoseconds from the start of an interval to its first line.
    fn first_line_offset(&self) -> i64 {
        i64::from(!self.includes_start)
    }

    pub fn counts_lines(&self) -> bool {
        !self.outputs.is_empty()
    }

    /// Returns the time of the sample that has a line, in Unix milliseconds.
    pub fn sample_time(&self, line_ns: i64) -> i64 {
        let interval_ms = self.interval_ms.max(1);
        let before_ms = line_ns.saturating_sub(self.first_line_offset()).div_euclid(Signal::Logs.units_per_milli());
        (before_ms.div_euclid(interval_ms) + 1).saturating_mul(interval_ms)
    }
}

impl CountProgress {
    /// Has counted nothing.
    pub fn new(definition: CountDefinition, now_ms: i64) -> CountProgress {
        CountProgress {
            definition,
            revision: 0,
            started_ms: now_ms,
            started_version: 0,
            since_ms: i64::MIN,
            until_ms: None,
            first_kept_line: i64::MIN,
            cursor: i64::MIN,
            subtracted: Vec::new(),
            incomplete: Vec::new(),
            error: None,
            recount: RecountState::default(),
        }
    }

    /// Call this before each step once the cluster has `FeatureVersion::RECOUNTS`.
    pub fn enable_recounts(&mut self) {
        if !self.recount.is_enabled {
            self.recount.is_enabled = true;
            self.recount.maybe_given_up = self.marked_times(IncompleteCause::Unreadable);
        }
    }

    pub fn has_counted(&self, source: &CountSource<'_>) -> bool {
        source.arrival < self.cursor
    }

    /// The times of the lines that count.
    pub fn line_times(&self) -> TimeRange {
        TimeRange::new(
            self.since_ms.saturating_mul(Signal::Logs.units_per_milli()) + self.definition.first_line_offset(),
            self.until_ms.map_or(i64::MAX, |end_ms| self.definition.lines_of(TimeRange::new(end_ms, end_ms)).max),
        )
    }

    /// The intervals of these lines.
    pub fn intervals(&self) -> TimeRange {
        TimeRange::new(self.since_ms + 1, self.until_ms.unwrap_or(i64::MAX))
    }

    /// Whether it counts new lines as this rule says.
    pub fn follows(&self, rule: &CountDefinition) -> bool {
        self.until_ms.is_none() && self.definition.counts_like(rule)
    }

    /// Returns the time of a request's first line that is not subtracted, or `None` if that has not begun.
    pub fn subtracted_until(&self, request: u64) -> Option<i64> {
        self.subtracted.iter().find(|(own, _)| *own == request).map(|(_, time)| *time)
    }

    pub fn has_subtracted(&self, request: u64) -> bool {
        self.subtracted_until(request) == Some(i64::MAX)
    }

    pub fn set_subtracted(&mut self, request: u64, until: i64) {
        self.subtracted.retain(|(own, _)| *own != request);
        self.subtracted.push((request, until));
    }

    /// Reports the intervals of the lines with these times.
    pub fn mark_lines_incomplete(&mut self, lines: TimeRange, cause: IncompleteCause) {
        let lines = lines.intersect(self.line_times());
        if !lines.is_empty() {
            let [first_ms, last_ms] = [lines.min, lines.max].map(|time| self.definition.sample_time(time));
            self.mark_incomplete(TimeRange::new(first_ms, last_ms), cause);
        }
    }

    /// Reports the intervals of the samples with these times.
    pub fn mark_incomplete(&mut self, samples: TimeRange, cause: IncompleteCause) {
        self.add_mark(TimeRange::new(samples.min.saturating_sub(self.definition.interval_ms), samples.max), cause);
    }

    /// Replicas run this, so another outcome needs a feature version.
    fn add_mark(&mut self, mut times: TimeRange, cause: IncompleteCause) {
        let all = &mut self.incomplete;
        while let Some(at) = all.iter().position(|own| own.cause == cause && own.borders().overlaps(times)) {
            times = times.union(all.remove(at).borders());
        }
        all.push(IncompleteRange { start_ms: times.min, end_ms: times.max, cause });
        all.sort_by_key(|range| range.start_ms);

        if all.len() <= MAX_INCOMPLETE_RANGES {
            return;
        }

        // The cause decides how a range heals. Replicas without recounts join neighbours of any cause.
        let keeps_causes = self.recount.is_enabled;
        let find_partner = |at: usize| all[..at].iter().rposition(|own| !keeps_causes || own.cause == all[at].cause);
        let pairs = (1..all.len()).filter_map(|at| Some((find_partner(at)?, at)));
        let closest = pairs.min_by_key(|&(earlier, later)| all[later].start_ms.saturating_sub(all[earlier].end_ms));
        if let Some((earlier, later)) = closest {
            let end_ms = all.remove(later).end_ms;
            all[earlier].end_ms = all[earlier].end_ms.max(end_ms);
        }
    }

    pub fn mark_times(&mut self, times: &TimeSet, cause: IncompleteCause) {
        for own in times.ranges() {
            self.add_mark(TimeRange::new(own.min.saturating_sub(1), own.max), cause);
        }
    }

    pub fn mark_complete(&mut self, times: &TimeSet) {
        for range in std::mem::take(&mut self.incomplete) {
            self.mark_times(&TimeSet::from(range.times()).without(times), range.cause);
        }
        self.recount.maybe_too_high = self.recount.maybe_too_high.without(times);
        self.recount.maybe_given_up = self.recount.maybe_given_up.without(times);
    }

    pub fn marked_times(&self, cause: IncompleteCause) -> TimeSet {
        self.incomplete.iter().filter(|range| range.cause == cause).map(IncompleteRange::times).collect()
    }
}

impl IncompleteCause {
    pub fn description(self) -> &'static str {
        match self {
            IncompleteCause::Expired => "some lines may have expired before they were counted",
            IncompleteCause::Unreadable => "some stored data is damaged or missing",
            IncompleteCause::PipelineError => "the query failed on some lines, which are left out",
            IncompleteCause::SeriesLimit => "some series are left out (limits.rules.max_exact_series)",
            IncompleteCause::NotSubtracted => "some deleted lines still count",
            IncompleteCause::DeleteCancelled => "the lines of a cancelled deletion may no longer count",
            IncompleteCause::TooCostly => "some rows exceeded limits.query_memory or limits.query_timeout",
            IncompleteCause::RuleChanged => "the rule was changed or absent, and the lines could not be counted again",
            IncompleteCause::Lagging => "counting lags, so some stored rows are not counted yet",
            IncompleteCause::Failing => "counting fails; the status of the rule or the querier's log has the error",
        }
    }
}

impl IncompleteRange {
    fn borders(&self) -> TimeRange {
        TimeRange::new(self.start_ms, self.end_ms)
    }

    /// Its intervals, as in a [`TimeSet`].
    pub fn times(&self) -> TimeRange {
        TimeRange::new(self.start_ms.saturating_add(1), self.end_ms)
    }
}

/// Returns one bit for the day that a sample counts. Days that are 64 apart share it.
pub fn day_bit(sample_ms: i64) -> u64 {
    1 << (sample_ms - 1).div_euclid(DAY_MS).rem_euclid(64)
}

/// Returns the end of each day that these samples can count.
fn list_day_ends(samples: TimeRange) -> impl Iterator<Item = i64> {
    ((samples.min - 1).div_euclid(DAY_MS)..=(samples.max - 1).div_euclid(DAY_MS)).map(|day| (day + 1) * DAY_MS)
}

/// Returns [`CountCell::empty_days`], from the times of a block's samples and all their bits.
pub fn find_empty_days(samples: TimeRange, day_bits: u64) -> u64 {
    list_day_ends(samples).take(64).fold(0, |all, end_ms| all | day_bit(end_ms)) & !day_bits
}

fn is_zero(bits: &u64) -> bool {
    *bits == 0
}

impl CountCell {
    pub fn times(&self) -> TimeRange {
        TimeRange::new(self.first_ms, self.last_ms)
    }

    /// False if no series of the block matches.
    pub fn may_match(&self, matchers: &[Matcher]) -> bool {
        matchers.iter().all(|matcher| {
            if matcher.name == METRIC_NAME {
                return self.metrics.iter().any(|name| matcher.matches(name));
            }
            if self.labels.as_ref().is_some_and(|names| !names.contains(&matcher.name)) {
                return matcher.matches_absent();
            }
            if matcher.name != self.partition.label {
                return true;
            }
            matcher.values().is_none_or(|values| values.iter().any(|value| self.partition.contains(value)))
        })
    }
}

impl SeriesPartition {
    /// Returns the partition of the series with this value of the label.
    pub fn index_of(value: &str, count: u32) -> u32 {
        xxh3_64(value.as_bytes()) as u32 % count.max(1)
    }

    pub fn contains(&self, value: &str) -> bool {
        SeriesPartition::index_of(value, self.count) == self.index
    }

    /// Whether a series can be in both.
    pub fn overlaps(&self, other: &SeriesPartition) -> bool {
        let count = self.count.min(other.count).max(1);
        self.label != other.label || self.index % count == other.index % count
    }
}
