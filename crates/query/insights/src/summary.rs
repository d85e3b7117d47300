//! Counts of lines by stream, pattern and time. A summary does not depend on a request, so it can be stored.

mod encoding;
mod error_variants;
mod expiry;
mod fold;
mod folded_stream;
mod logged_copies;
mod muting;
mod open_trace;
mod request_durations;
mod step_fold;
mod stream_totals;

pub use encoding::SUMMARY_VERSION;
pub use fold::{SummaryDetail, SummaryFold};
pub use logged_copies::remove_logged_copies;
pub use step_fold::StepFold;
pub(crate) use stream_totals::{PatternRole, RequestsByOutcome, StreamTotals, find_role};

use crate::application::application_of;
use crate::by_values::SumsByValues;
use crate::endpoints::EndpointTree;
use crate::long_tail::{PatternCounts, PatternSums};
use crate::statistics::duration_bucket;
use crate::steps::to_seconds;
use crate::variants::move_values;
use error_variants::ErrorVariants;
use eval::source::{RowBatch, SourceError};
use folded_stream::FoldedStream;
use hashbrown::HashMap;
use line_reading::{LinePattern, LineReader, LineSeverity, LoggedDuration, MaskedValues, PatternKind};
use model::{Labels, LogPage, TimeRange};
use open_trace::{HeldException, OpenTrace};
use request_durations::{DurationsByTime, RequestDurations};
use std::collections::BTreeMap;
use stream_totals::PatternWeight;

/// Of each severity. See [`PatternCounts::has_room`].
const MAX_PATTERNS: usize = 5000;
/// Of each application, beyond that limit.
const MAX_LATE_ERRORS: usize = 256;
const MAX_RELEASES: usize = 100;
const MAX_RELEASE_BYTES: usize = 200;
/// Labels and structured metadata that name a release, the best first.
pub const RELEASE_LABELS: [&str; 5] = ["release", "service_version", "app_version", "version", "image"];

#[derive(Debug, PartialEq)]
pub struct LogSummary {
    pub(crate) resolution_seconds: i64,
    pub(crate) times: TimeRange,
    pub(crate) patterns: Vec<LinePattern>,
    pub(crate) streams: Vec<StreamSummary>,
    /// One for each stream.
    pub(crate) totals: Vec<StreamTotals>,
    /// One for each stream if series have the lines of several streams; see [`SummaryFold`]. Otherwise empty.
    pub(crate) folded: Vec<FoldedStream>,
    memory_bytes: usize,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct StreamSummary {
    pub labels: Labels,
    pub series: Vec<CountSeries>,
    /// The releases that structured metadata names, with the times of their lines.
    pub releases: Vec<(String, TimeRange)>,
    /// Those whose unit is known, without health checks. In a folded summary, one stream has all of its application.
    pub durations: Vec<RequestDurations>,
}

/// The requests of one time and one [`duration_bucket`].
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct DurationCount {
    pub time: u32,
    pub bucket: u8,
    pub count: u16,
}

/// The lines of a stream that have one pattern. Errors have a series for each combination of values; see [`SumsByValues`].
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct CountSeries {
    /// An index into [`LogSummary::patterns`].
    pub pattern: u32,
    pub times: TimeRange,
    /// Unix seconds, rounded down to the resolution, and a count. Neither sorted nor unique.
    pub counts: Vec<(u32, u32)>,
    /// Only requests have them. Neither sorted nor unique.
    pub durations: Vec<DurationCount>,
    /// Whether the unit of any of them is a guess.
    pub has_guessed_unit: bool,
    pub values: MaskedValues,
}

impl PatternSums for CountSeries {
    fn lines(&self) -> u64 {
        self.counts.iter().map(|(_, count)| u64::from(*count)).sum()
    }

    fn merge(&mut self, other: &CountSeries) {
        self.times = self.times.union(other.times);
        self.durations.extend(&other.durations);
        self.has_guessed_unit |= other.has_guessed_unit;
        self.counts.extend(&other.counts);
        self.counts.sort_unstable();
        self.counts.dedup_by(|later, earlier| {
            let is_same_time = later.0 == earlier.0;
            if is_same_time {
                earlier.1 += later.1;
            }
            is_same_time
        });
    }
}

impl LogSummary {
    fn new(resolution_seconds: i64, patterns: Vec<LinePattern>, streams: Vec<StreamSummary>) -> LogSummary {
        let weights: Vec<_> = patterns.iter().map(PatternWeight::new).collect();
        let totals: Vec<_> = streams.iter().map(|stream| StreamTotals::count(&stream.series, &weights)).collect();
        let times = totals.iter().fold(TimeRange::EMPTY, |all, stream| all.union(stream.times));
        let summary =
            LogSummary { resolution_seconds, times, patterns, streams, totals, folded: Vec::new(), memory_bytes: 0 };
        LogSummary { memory_bytes: summary.measure_memory(), ..summary }
    }

    fn with_folded(self, folded: Vec<FoldedStream>) -> LogSummary {
        let memory_bytes = self.memory_bytes + folded.iter().map(FoldedStream::memory_bytes).sum::<usize>();
        LogSummary { folded, memory_bytes, ..self }
    }

    /// From its first to its last line.
    pub fn times(&self) -> TimeRange {
        self.times
    }

    pub fn stream_labels(&self) -> impl Iterator<Item = &Labels> {
        self.streams.iter().map(|stream| &stream.labels)
    }

    pub fn memory_bytes(&self) -> usize {
        self.memory_bytes
    }

    /// `since` is a Unix second that begins a minute.
    pub fn count_lines_since(&self, since: i64) -> u64 {
        let series = self.streams.iter().flat_map(|stream| &stream.series);
        let counts = series.filter(|series| to_seconds(series.times.max) >= since).flat_map(|series| &series.counts);
        counts.filter(|(second, _)| i64::from(*second) >= since).map(|(_, count)| u64::from(*count)).sum()
    }

    /// False if it was folded with [`SummaryDetail::Habits`], and has lost titles of messages by that.
    pub(crate) fn has_titles(&self) -> bool {
        let messages = || self.patterns.iter().filter(|pattern| pattern.kind == PatternKind::Message);
        messages().any(|pattern| !pattern.title.is_empty() && find_role(pattern).is_none())
            || messages().all(|pattern| !pattern.title.is_empty())
    }

    fn measure_memory(&self) -> usize {
        let of_series = |series: &CountSeries| {
            size_of::<CountSeries>()
                + size_of_val(&*series.counts)
                + size_of_val(&*series.durations)
                + series.values.0.len()
        };
        let of_stream = |stream: &StreamSummary| {
            size_of::<StreamSummary>()
                + stream.labels.packed().len()
                + stream.releases.iter().map(|release| size_of_val(release) + release.0.len()).sum::<usize>()
                + stream.durations.iter().map(|one| size_of_val(one) + one.encoded.len()).sum::<usize>()
                + stream.series.iter().map(of_series).sum::<usize>()
        };
        let titles =
            self.patterns.iter().map(|pattern| size_of::<LinePattern>() + pattern.title.len() + pattern.endpoint.len());
        let totals = self.totals.iter().map(StreamTotals::memory_bytes);
        size_of::<LogSummary>() + self.streams.iter().map(of_stream).chain(titles).chain(totals).sum::<usize>()
    }
}

/// Builds summaries, one after the other.
#[derive(Default)]
pub struct SummaryBuilder {
    resolution_seconds: u32,
    pattern_ids: HashMap<LinePattern, u32>,
    pattern_counts: PatternCounts,
    applications: Vec<ApplicationPatterns>,
    application_ids: HashMap<Labels, usize>,
    /// That of the current stream.
    application: usize,
    endpoints: EndpointTree,
    /// A buffer for a pattern whose endpoint is cut, or whose title is more general.
    shortened: LinePattern,
    streams: Vec<StreamSummary>,
    /// For each stream.
    durations: Vec<DurationsByTime>,
    stream_ids: HashMap<Labels, usize>,
    /// Each has the position of its stream.
    series: Vec<(usize, SumsByValues<CountSeries>)>,
    series_ids: HashMap<(usize, u32), usize>,
    /// By the number of a pattern: the stream and the series of its last line, which spare most lines a lookup.
    last_series: Vec<Option<(usize, usize)>>,
    /// The stream of the current rows.
    stream: usize,
    trace: Option<OpenTrace>,
    /// Those of the other streams, whose rows may go on later.
    paused_traces: BTreeMap<usize, OpenTrace>,
}

/// The patterns that an application was the first to have.
#[derive(Default)]
struct ApplicationPatterns {
    counts: PatternCounts,
    errors: ErrorVariants,
    /// The hashes of the latest errors that found no room, each at the place that it selects.
    refused: Vec<u64>,
    late_errors: usize,
}

impl ApplicationPatterns {
    /// A flood of errors that occur once must not hide a later exception, or an error that recurs.
    fn admit_late(&mut self, pattern: &LinePattern) -> bool {
        if !pattern.is_error() || self.late_errors >= MAX_LATE_ERRORS {
            return false;
        }
        let hash = xxhash_rust::xxh3::xxh3_64(pattern.title.as_bytes());
        self.refused.resize(MAX_LATE_ERRORS, 0);
        let recurs = std::mem::replace(&mut self.refused[hash as usize % MAX_LATE_ERRORS], hash) == hash;
        let is_admitted = recurs || (pattern.is_exception() && self.late_errors < MAX_LATE_ERRORS / 2);
        self.late_errors += usize::from(is_admitted);
        is_admitted
    }
}

/// The pattern under which a line is counted.
enum PatternMatch {
    Own(u32),
    /// It masks more words, and so the line has other values.
    General(u32, MaskedValues),
    Overflow(u32),
}

impl SummaryBuilder {
    /// Counts rows by multiples of `resolution_seconds`, which must be positive and the same until `finish`.
    pub fn add_rows(&mut self, rows: RowBatch<'_>, resolution_seconds: i64) -> Result<(), SourceError> {
        match rows {
            RowBatch::Lines(page) => self.add_page(&page, resolution_seconds),
            RowBatch::Stored(rows) => {
                let all: Vec<u32> = (0..rows.times().len() as u32).collect();
                self.add_page(&rows.read_rows(&all)?, resolution_seconds);
            }
            RowBatch::Counted(_) | RowBatch::Summed(_) => {} // only for metric queries
        }
        Ok(())
    }

    pub fn finish(&mut self) -> LogSummary {
        self.close_trace();
        while let Some((stream, trace)) = self.paused_traces.pop_first() {
            self.select_stream(stream);
            self.trace = Some(trace);
            self.close_trace();
        }

        let SummaryBuilder { resolution_seconds, pattern_ids, mut streams, durations, series, mut endpoints, .. } =
            std::mem::take(self);
        let mut numbered = Vec::from_iter(pattern_ids);
        numbered.sort_unstable_by_key(|(_, id)| *id);
        let mut patterns: Vec<_> = numbered.into_iter().map(|(pattern, _)| pattern).collect();
        patterns.iter_mut().for_each(|pattern| endpoints.shorten(pattern));

        for (stream, by_values) in series {
            for (values, mut series) in by_values.into_sorted() {
                series.counts.shrink_to_fit();
                series.durations.shrink_to_fit();
                streams[stream].series.push(CountSeries { values, ..series });
            }
        }
        for (stream, durations) in streams.iter_mut().zip(durations) {
            stream.series.shrink_to_fit();
            stream.durations = durations.finish(resolution_seconds.max(1));
        }
        LogSummary::new(resolution_seconds.max(1).into(), patterns, streams)
    }

    /// Sets the stream of the next lines. `resolution_seconds` is as for [`SummaryBuilder::add_rows`].
    pub fn begin_stream(&mut self, labels: &Labels, resolution_seconds: i64) {
        self.resolution_seconds = resolution_seconds as u32;
        if let Some(trace) = self.trace.take() {
            self.paused_traces.insert(self.stream, trace);
        }
        let stream = *self.stream_ids.entry(labels.clone()).or_insert_with(|| {
            let labels = labels.clone();
            self.streams.push(StreamSummary {
                labels,
                series: Vec::new(),
                releases: Vec::new(),
                durations: Vec::new(),
            });
            self.durations.push(DurationsByTime::default());
            self.streams.len() - 1
        });
        self.select_stream(stream);
        self.trace = self.paused_traces.remove(&self.stream);
    }

    fn select_stream(&mut self, stream: usize) {
        if stream == self.stream && !self.applications.is_empty() {
            return;
        }
        self.stream = stream;
        let name = Labels::from_pairs(application_of(&self.streams[stream].labels));
        self.application = *self.application_ids.entry(name).or_insert_with(|| {
            self.applications.push(ApplicationPatterns::default());
            self.applications.len() - 1
        });
    }

    /// Counts a line that was read. Returns a small number that only lines of the same severity, kind and status have,
    /// unless there are too many patterns to tell apart or later lines decide it.
    ///
    /// # Panics
    /// No stream has begun.
    pub fn add_line<'m>(
        &mut self,
        time_ns: i64,
        line: &LineReader,
        metadata: impl Iterator<Item = (&'m str, &'m str)>,
    ) -> Option<u32> {
        // In metadata, `version` and `image` are more often about the request than about the application.
        let rank = |name: &str| RELEASE_LABELS[..3].iter().position(|label| *label == name);
        if let Some((_, release)) = metadata.filter_map(|(name, value)| Some((rank(name)?, value))).min() {
            self.add_release(release, time_ns);
        }

        if (self.trace.is_some() || !line.trace_part.is_empty()) && self.follow_trace(line, time_ns) {
            return None;
        }
        if line.pattern.is_error() && line.pattern.kind == PatternKind::Message {
            self.trace = Some(OpenTrace::below_error(time_ns));
        }
        if line.pattern.kind == PatternKind::Request
            && let Some(seconds) = line.duration.and_then(LoggedDuration::known_seconds)
            && let Some(time) = self.round_time(time_ns)
        {
            self.durations[self.stream].add(time, seconds);
        }
        self.count_pattern(&line.pattern, &line.values, line.duration, time_ns)
    }

    #[inline]
    fn round_time(&self, time_ns: i64) -> Option<u32> {
        let second = u32::try_from(to_seconds(time_ns)).ok()?;
        Some(second - second % self.resolution_seconds)
    }

    /// Returns whether the line is an exception that is counted here, or when its trace ends.
    #[inline(never)]
    fn follow_trace(&mut self, line: &LineReader, time_ns: i64) -> bool {
        let is_held = line.pattern.is_exception() && !line.trace_part.is_empty();
        if is_held {
            let trace = OpenTrace::of_exception(line, time_ns, self.trace.as_ref());
            self.close_trace();
            self.trace = Some(trace);
        } else if let Some(error) = self.trace.as_ref().and_then(|trace| trace.find_preceding(line, time_ns)) {
            self.close_trace();
            let pattern = LinePattern { preceded_by: Some(error), ..line.pattern.clone() };
            self.count_pattern(&pattern, &line.values, None, time_ns);
            return true;
        }

        match line.pattern.kind {
            _ if !line.trace_part.is_empty() => self.trace.get_or_insert_default().add_lines(&line.trace_part),
            // Traces have empty lines, and a server writes its requests to another output at the same time.
            PatternKind::Untitled | PatternKind::Request | PatternKind::Check => {}
            _ => self.close_trace(),
        }
        is_held
    }

    fn close_trace(&mut self) {
        if let Some(HeldException { pattern, values, time_ns }) = self.trace.take().and_then(OpenTrace::finish) {
            self.count_pattern(&pattern, &values, None, time_ns);
        }
    }

    fn add_page(&mut self, page: &LogPage, resolution_seconds: i64) {
        self.begin_stream(&page.labels, resolution_seconds);
        let level = LineSeverity::of_labels(&page.labels);
        let mut line = LineReader::default();
        for (row, time) in page.times.iter().enumerate() {
            line.read_line(page.line(row), page.metadata(row), level);
            self.add_line(*time, &line, page.metadata(row).into_iter().flat_map(Labels::iter));
        }
    }

    fn add_release(&mut self, name: &str, time_ns: i64) {
        let releases = &mut self.streams[self.stream].releases;
        match releases.iter().rposition(|(known, _)| known == name) {
            Some(at) => releases[at].1.include(time_ns),
            None if releases.len() < MAX_RELEASES && name.len() <= MAX_RELEASE_BYTES => {
                releases.push((name.to_owned(), TimeRange::new(time_ns, time_ns)))
            }
            None => {}
        }
    }

    /// Returns the number of the pattern under which the line was counted, unless that is the overflow.
    #[inline]
    fn count_pattern(
        &mut self,
        pattern: &LinePattern,
        values: &str,
        duration: Option<LoggedDuration>,
        time_ns: i64,
    ) -> Option<u32> {
        let found = match self.pattern_ids.get(pattern) {
            Some(id) => PatternMatch::Own(*id),
            None => self.match_new_pattern(pattern, values),
        };
        let (id, values) = match &found {
            PatternMatch::Own(id) => (*id, values),
            PatternMatch::General(id, moved) => (*id, &*moved.0),
            PatternMatch::Overflow(id) => (*id, ""),
        };
        self.count_line(id, values, duration, time_ns);
        if matches!(found, PatternMatch::Overflow(_)) { None } else { Some(id) }
    }

    #[inline(never)]
    fn match_new_pattern(&mut self, pattern: &LinePattern, values: &str) -> PatternMatch {
        let endpoint = if pattern.is_exception() { &pattern.endpoint } else { self.endpoints.admit(&pattern.endpoint) };
        let errors = &self.applications[self.application].errors;
        let general = if has_variants(pattern) { errors.find_general_title(pattern) } else { None };
        if general.is_none() && endpoint.len() == pattern.endpoint.len() {
            return self.add_pattern(pattern);
        }

        let moved = general.map(|general| move_values(values, pattern, general));
        let mut shortened = std::mem::take(&mut self.shortened);
        general.unwrap_or(&pattern.title).clone_into(&mut shortened.title);
        endpoint.clone_into(&mut shortened.endpoint);
        let shortened = LinePattern { title: shortened.title, endpoint: shortened.endpoint, ..*pattern };
        let known = self.pattern_ids.get(&shortened).copied();
        let found = known.map_or_else(|| self.add_pattern(&shortened), PatternMatch::Own);
        self.shortened = shortened;

        match (found, moved) {
            (PatternMatch::Own(id), Some(moved)) => PatternMatch::General(id, moved),
            (found, _) => found,
        }
    }

    fn add_pattern(&mut self, pattern: &LinePattern) -> PatternMatch {
        let next_id = self.pattern_ids.len() as u32;
        let application = &mut self.applications[self.application];
        if !application.counts.has_room(pattern.severity, &self.pattern_counts, MAX_PATTERNS)
            && !application.admit_late(pattern)
        {
            return PatternMatch::Overflow(*self.pattern_ids.entry(pattern.overflow()).or_insert(next_id));
        }

        application.counts.0[pattern.severity as usize] += 1;
        self.pattern_counts.0[pattern.severity as usize] += 1;
        if has_variants(pattern) {
            application.errors.add(pattern);
        }
        self.pattern_ids.insert(pattern.clone(), next_id);
        PatternMatch::Own(next_id)
    }

    /// Returns the position of the current stream's series of a pattern.
    #[inline]
    fn find_series(&mut self, pattern: u32) -> usize {
        if let Some(&Some((stream, id))) = self.last_series.get(pattern as usize)
            && stream == self.stream
        {
            return id;
        }

        let id = *self.series_ids.entry((self.stream, pattern)).or_insert_with(|| {
            self.series.push((self.stream, SumsByValues::default()));
            self.series.len() - 1
        });
        self.last_series.resize(self.pattern_ids.len(), None);
        self.last_series[pattern as usize] = Some((self.stream, id));
        id
    }

    #[inline]
    fn count_line(&mut self, pattern: u32, values: &str, duration: Option<LoggedDuration>, time_ns: i64) {
        let Some(time) = self.round_time(time_ns) else { return };
        let id = self.find_series(pattern);
        let series = self.series[id].1.get_or_insert_with(values, || CountSeries {
            pattern,
            times: TimeRange::EMPTY,
            counts: Vec::new(),
            durations: Vec::new(),
            has_guessed_unit: false,
            values: MaskedValues::default(),
        });

        series.times.include(time_ns);
        match series.counts.last_mut() {
            Some((last, count)) if *last == time => *count += 1,
            _ => series.counts.push((time, 1)),
        }
        let Some(duration) = duration else { return };
        series.has_guessed_unit |= duration.is_unit_guessed;
        let bucket = duration_bucket(duration.seconds);
        let durations = &mut series.durations;
        let mut same_time = durations.iter_mut().rev().take_while(|known| known.time == time);
        match same_time.find(|known| known.bucket == bucket && known.count < u16::MAX) {
            Some(known) => known.count += 1,
            None => durations.push(DurationCount { time, bucket, count: 1 }),
        }
    }
}

/// Whether the variants of a pattern are merged while a summary is built. Requests keep their status in the overflow, and
/// other lines are not worth the time.
fn has_variants(pattern: &LinePattern) -> bool {
    pattern.is_error() && pattern.kind < PatternKind::Request
}
