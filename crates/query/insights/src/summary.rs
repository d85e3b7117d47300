//! Counts of lines by stream, pattern and time. A summary does not depend on a request, so it can be stored.

mod encoding;
mod expiry;
mod fold;
mod folded_stream;
mod logged_copies;
mod muting;
mod open_trace;
mod step_fold;
mod stream_totals;

pub use encoding::SUMMARY_VERSION;
pub use fold::{SummaryDetail, SummaryFold};
pub use logged_copies::remove_logged_copies;
pub use step_fold::StepFold;
pub(crate) use stream_totals::{PatternRole, RequestsByOutcome, StreamTotals, find_role};

use crate::endpoints::EndpointTree;
use crate::statistics::duration_bucket;
use crate::steps::to_seconds;
use eval::source::{RowBatch, SourceError};
use folded_stream::FoldedStream;
use hashbrown::HashMap;
use line_reading::{LinePattern, LineReader, LineSeverity, MaskedValues, PatternKind};
use model::{Labels, LogPage, TimeRange};
use open_trace::{HeldException, OpenTrace};
use std::collections::BTreeMap;
use stream_totals::PatternWeight;

/// The limit for errors, warnings and other lines each, so that a flood of one cannot hide the others.
const MAX_PATTERNS: usize = 5000;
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
}

/// The requests of one time and one [`duration_bucket`].
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct DurationCount {
    pub time: u32,
    pub bucket: u8,
    pub count: u16,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct CountSeries {
    /// An index into [`LogSummary::patterns`].
    pub pattern: u32,
    pub times: TimeRange,
    /// Unix seconds, rounded down to the resolution, and a count. Neither sorted nor unique.
    pub counts: Vec<(u32, u32)>,
    /// Only requests have them. Neither sorted nor unique.
    pub durations: Vec<DurationCount>,
    pub values: MaskedValues,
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
    patterns_by_severity: [usize; LineSeverity::ALL.len()],
    endpoints: EndpointTree,
    /// A buffer for a pattern whose endpoint is cut.
    shortened: LinePattern,
    streams: Vec<StreamSummary>,
    stream_ids: HashMap<Labels, usize>,
    series_ids: HashMap<(usize, u32), usize>,
    /// The stream of the current rows.
    stream: usize,
    trace: Option<OpenTrace>,
    /// Those of the other streams, whose rows may go on later.
    paused_traces: BTreeMap<usize, OpenTrace>,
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
            self.stream = stream;
            self.trace = Some(trace);
            self.close_trace();
        }

        let SummaryBuilder { resolution_seconds, pattern_ids, mut streams, mut endpoints, .. } = std::mem::take(self);
        let mut numbered = Vec::from_iter(pattern_ids);
        numbered.sort_unstable_by_key(|(_, id)| *id);
        let mut patterns: Vec<_> = numbered.into_iter().map(|(pattern, _)| pattern).collect();
        patterns.iter_mut().for_each(|pattern| endpoints.shorten(pattern));

        for stream in &mut streams {
            stream.series.shrink_to_fit();
            for series in &mut stream.series {
                series.counts.shrink_to_fit();
                series.durations.shrink_to_fit();
            }
        }
        LogSummary::new(resolution_seconds.max(1).into(), patterns, streams)
    }

    /// Sets the stream of the next lines. `resolution_seconds` is as for [`SummaryBuilder::add_rows`].
    pub fn begin_stream(&mut self, labels: &Labels, resolution_seconds: i64) {
        self.resolution_seconds = resolution_seconds as u32;
        if let Some(trace) = self.trace.take() {
            self.paused_traces.insert(self.stream, trace);
        }
        self.stream = *self.stream_ids.entry(labels.clone()).or_insert_with(|| {
            self.streams.push(StreamSummary { labels: labels.clone(), series: Vec::new(), releases: Vec::new() });
            self.streams.len() - 1
        });
        self.trace = self.paused_traces.remove(&self.stream);
    }

    /// Counts a line that was read. Returns a small number for its pattern, unless there are too many to tell apart
    /// or later lines decide it.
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
        let pattern = self.pattern_id(&line.pattern);
        self.count_line(pattern, &line.values, line.seconds, time_ns);
        (self.patterns_by_severity[line.pattern.severity as usize] <= MAX_PATTERNS).then_some(pattern)
    }

    /// Returns whether the line is an exception that is counted when its trace ends.
    #[inline(never)]
    fn follow_trace(&mut self, line: &LineReader, time_ns: i64) -> bool {
        let is_held = line.pattern.is_exception() && !line.trace_part.is_empty();
        if is_held {
            let trace = OpenTrace::of_exception(line, time_ns, self.trace.as_ref());
            self.close_trace();
            self.trace = Some(trace);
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
            let pattern = self.pattern_id(&pattern);
            self.count_line(pattern, &values, None, time_ns);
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

    #[inline]
    fn pattern_id(&mut self, pattern: &LinePattern) -> u32 {
        if let Some(id) = self.pattern_ids.get(pattern) {
            return *id;
        }

        let endpoint = if pattern.is_exception() { pattern.frame() } else { self.endpoints.admit(&pattern.endpoint) };
        if endpoint.len() == pattern.endpoint.len() {
            return self.add_pattern(pattern);
        }

        let mut shortened = std::mem::take(&mut self.shortened);
        shortened.title.clone_from(&pattern.title);
        endpoint.clone_into(&mut shortened.endpoint);
        let shortened = LinePattern { title: shortened.title, endpoint: shortened.endpoint, ..*pattern };
        let id = self.pattern_ids.get(&shortened).copied().unwrap_or_else(|| self.add_pattern(&shortened));
        self.shortened = shortened;
        id
    }

    /// Returns the number of a new pattern, or of the one that stands for it if there are too many.
    fn add_pattern(&mut self, pattern: &LinePattern) -> u32 {
        let count = &mut self.patterns_by_severity[pattern.severity as usize];
        *count += 1;
        let pattern = if *count > MAX_PATTERNS { pattern.overflow() } else { pattern.clone() };
        let next_id = self.pattern_ids.len() as u32;
        *self.pattern_ids.entry(pattern).or_insert(next_id)
    }

    #[inline]
    fn count_line(&mut self, pattern: u32, values: &str, seconds: Option<f64>, time_ns: i64) {
        let Ok(second) = u32::try_from(to_seconds(time_ns)) else { return };
        let time = second - second % self.resolution_seconds;
        let series = &mut self.streams[self.stream].series;
        let id = *self.series_ids.entry((self.stream, pattern)).or_insert_with(|| {
            let values = MaskedValues(values.into());
            series.push(CountSeries {
                pattern,
                values,
                times: TimeRange::EMPTY,
                counts: Vec::new(),
                durations: Vec::new(),
            });
            series.len() - 1
        });

        series[id].values.merge(values);
        series[id].times.include(time_ns);
        match series[id].counts.last_mut() {
            Some((last, count)) if *last == time => *count += 1,
            _ => series[id].counts.push((time, 1)),
        }
        let Some(bucket) = seconds.map(duration_bucket) else { return };
        let durations = &mut series[id].durations;
        let mut same_time = durations.iter_mut().rev().take_while(|known| known.time == time);
        match same_time.find(|known| known.bucket == bucket && known.count < u16::MAX) {
            Some(known) => known.count += 1,
            None => durations.push(DurationCount { time, bucket, count: 1 }),
        }
    }
}
