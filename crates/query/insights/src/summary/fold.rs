//! Folds summaries into one that has a series for each application and pattern, however many streams these have.
//!
//! A series is listed under the stream of its last line. The starts of servers stay apart, because a restart loop is
//! that of one stream. The crate's `long_tail` bounds the patterns of each application.

use super::folded_stream::{FoldedStream, SeriesOrigin};
use super::request_durations::DurationsByTime;
use super::stream_totals::{PatternRole, find_role};
use super::{CountSeries, DurationCount, LogSummary, MAX_PATTERNS, StreamSummary};
use crate::application::fold_group_of;
use crate::by_values::SumsByValues;
use crate::long_tail::{PatternSums, TailLimit, without_title};
use crate::steps::to_seconds;
use hashbrown::HashMap;
use line_reading::{LinePattern, MaskedValues};
use model::{Labels, TimeRange};
use std::collections::BTreeMap;

/// Estimates for a stream or series without its texts, and for one of its counts.
const ITEM_BYTES: usize = 256;
const COUNT_BYTES: usize = 32;

/// What a folded summary keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SummaryDetail {
    /// All that any report uses.
    Full,
    /// No durations of requests, and no counts by stream. Enough for the history of "What changed?".
    Patterns,
    /// Titles only of exceptions, starts and refused hosts. Enough for all verdicts but slowdowns, and for no report.
    Habits,
}

#[derive(Clone)]
pub struct SummaryFold {
    detail: SummaryDetail,
    /// The coarsest of all inputs, in seconds.
    resolution: u32,
    stream_ids: HashMap<Labels, usize>,
    /// The first stream of each application, by the label that names it.
    applications: HashMap<Labels, usize>,
    /// By application: the first of its streams that had durations, which gets those of all.
    duration_owners: HashMap<usize, usize>,
    streams: Vec<StreamSums>,
    /// By a stream, which mostly stands for its application.
    series: BTreeMap<usize, SeriesByPattern>,
    memory_bytes: usize,
}

#[derive(Clone)]
struct StreamSums {
    labels: Labels,
    application: usize,
    times: TimeRange,
    lines: BTreeMap<u32, u32>,
    releases: BTreeMap<String, TimeRange>,
    durations: DurationsByTime,
}

#[derive(Clone, Default)]
struct SeriesByPattern {
    sums: HashMap<LinePattern, SumsByValues<SeriesSums>>,
    tail: TailLimit,
}

#[derive(Clone)]
struct SeriesSums {
    /// The time and the stream of a line.
    first: (i64, usize),
    last: (i64, usize),
    /// By time: the sum of the counts, and that of their squares.
    counts: BTreeMap<u32, (u32, u64)>,
    /// By time and bucket.
    durations: BTreeMap<(u32, u8), u64>,
    has_guessed_unit: bool,
}

impl SummaryFold {
    pub fn new(detail: SummaryDetail) -> SummaryFold {
        SummaryFold {
            detail,
            resolution: 1,
            stream_ids: HashMap::new(),
            applications: HashMap::new(),
            duration_owners: HashMap::new(),
            streams: Vec::new(),
            series: BTreeMap::new(),
            memory_bytes: 0,
        }
    }

    /// Turns a fold with [`SummaryDetail::Full`] into the one that [`SummaryDetail::Patterns`] gives for the same
    /// summaries. Both have the same patterns, and shortening their tail is most of the work.
    pub fn reduce_to_patterns(&mut self) {
        debug_assert_eq!(self.detail, SummaryDetail::Full);
        self.detail = SummaryDetail::Patterns;
        let mut removed_counts = 0;
        for stream in &mut self.streams {
            removed_counts += std::mem::take(&mut stream.lines).len();
            self.memory_bytes -= std::mem::take(&mut stream.durations).memory_bytes();
        }
        for sums in self.series.values_mut().flat_map(|owned| owned.sums.values_mut()).flat_map(SumsByValues::sums_mut)
        {
            removed_counts += std::mem::take(&mut sums.durations).len();
            sums.has_guessed_unit = false;
        }
        self.memory_bytes -= COUNT_BYTES * removed_counts;
    }

    pub fn detail(&self) -> SummaryDetail {
        self.detail
    }

    pub fn memory_bytes(&self) -> usize {
        self.memory_bytes + ITEM_BYTES * self.streams.len()
    }

    /// Adds the summary of a row group, or one that was folded with the same detail.
    pub fn add(&mut self, summary: &LogSummary) {
        self.resolution = self.resolution.max(summary.resolution_seconds as u32);
        let patterns: Vec<_> = summary.patterns.iter().map(|pattern| self.reduce_pattern(pattern)).collect();
        let ids: Vec<_> = summary.streams.iter().map(|stream| self.add_stream(&stream.labels)).collect();

        for (number, stream) in summary.streams.iter().enumerate() {
            let id = ids[number];
            self.memory_bytes += self.streams[id].add(summary, number, self.detail);
            if self.detail == SummaryDetail::Full && !stream.durations.is_empty() {
                let owner = *self.duration_owners.entry(self.streams[id].application).or_insert(id);
                let durations = &mut self.streams[owner].durations;
                self.memory_bytes -= durations.memory_bytes();
                durations.add_encoded(&stream.durations);
                self.memory_bytes += durations.memory_bytes();
            }

            for (position, series) in stream.series.iter().enumerate() {
                let origin = summary.folded.get(number).map(|folded| &folded.series[position]);
                let first = (series.times.min, origin.map_or(id, |origin| ids[origin.first_stream]));
                let last = (series.times.max, id);
                let (pattern, role) = &patterns[series.pattern as usize];
                let owner = if *role == Some(PatternRole::Start) { id } else { self.streams[id].application };

                let owned = self.series.entry(owner).or_default();
                let by_values = owned.sums.entry(pattern.clone()).or_insert_with(|| {
                    self.memory_bytes += pattern.endpoint.len() + pattern.title.len();
                    SumsByValues::default()
                });
                self.memory_bytes -= count_bytes(by_values);
                let has_title = pattern.title.len() == summary.patterns[series.pattern as usize].title.len();
                let sums = by_values.get_or_insert_with(if has_title { &series.values.0 } else { "" }, || SeriesSums {
                    first,
                    last,
                    counts: BTreeMap::new(),
                    durations: BTreeMap::new(),
                    has_guessed_unit: false,
                });
                sums.first = sums.first.min(first);
                sums.last = sums.last.max(last);
                sums.add_counts(series, origin, self.detail);
                self.memory_bytes += count_bytes(by_values);

                if owned.tail.is_reached(owned.sums.len()) {
                    self.memory_bytes -= owned.memory_bytes();
                    owned.tail.shorten(&mut owned.sums, MAX_PATTERNS);
                    self.memory_bytes += owned.memory_bytes();
                }
            }
        }
    }

    pub fn finish(self) -> LogSummary {
        let SummaryFold { detail, resolution, .. } = self;
        let (mut streams, mut folded): (Vec<_>, Vec<_>) =
            self.streams.into_iter().map(|sums| sums.finish(resolution)).unzip();

        let mut all = Vec::new();
        for (owner, owned) in self.series {
            all.extend(owned.sums.into_iter().map(|(pattern, sums)| ((pattern, owner), sums)));
        }
        all.sort_unstable_by(|a, b| a.0.cmp(&b.0));

        let mut patterns = Vec::new();
        for ((pattern, owner), by_values) in all {
            if patterns.last() != Some(&pattern) {
                patterns.push(pattern);
            }
            for (values, sums) in by_values.into_sorted() {
                let stream = if detail == SummaryDetail::Habits { owner } else { sums.last.1 };
                let squares = sums.counts.values().map(|(_, squares)| *squares).collect();
                folded[stream].series.push(SeriesOrigin { first_stream: sums.first.1, squares });
                streams[stream].series.push(sums.finish(patterns.len() as u32 - 1, values, resolution));
            }
        }

        if detail == SummaryDetail::Habits {
            streams.retain(|stream| !stream.series.is_empty());
            folded.clear();
        }
        LogSummary::new(resolution.into(), patterns, streams).with_folded(folded)
    }

    fn reduce_pattern(&self, pattern: &LinePattern) -> (LinePattern, Option<PatternRole>) {
        let role = find_role(pattern);
        let keeps_title = self.detail != SummaryDetail::Habits || role.is_some();
        (if keeps_title { pattern.clone() } else { without_title(pattern) }, role)
    }

    fn add_stream(&mut self, labels: &Labels) -> usize {
        *self.stream_ids.entry(labels.clone()).or_insert_with(|| {
            let id = self.streams.len();
            self.memory_bytes += labels.packed().len();
            self.streams.push(StreamSums {
                labels: labels.clone(),
                application: *self.applications.entry(fold_group_of(labels)).or_insert(id),
                times: TimeRange::EMPTY,
                lines: BTreeMap::new(),
                releases: BTreeMap::new(),
                durations: DurationsByTime::default(),
            });
            id
        })
    }
}

impl StreamSums {
    /// Adds a stream of a summary without its patterns. Returns about the bytes by which the sums have grown.
    fn add(&mut self, summary: &LogSummary, number: usize, detail: SummaryDetail) -> usize {
        let bytes_before = self.memory_bytes();
        let stream = &summary.streams[number];
        let folded = summary.folded.get(number);
        self.times = self.times.union(folded.map_or(summary.totals[number].times, |folded| folded.times));

        if detail != SummaryDetail::Habits {
            for (name, times) in &stream.releases {
                self.releases.entry(name.clone()).and_modify(|known| *known = known.union(*times)).or_insert(*times);
            }
        }
        match folded {
            _ if detail != SummaryDetail::Full => {}
            Some(folded) => self.add_lines(&folded.lines),
            None => stream.series.iter().for_each(|series| self.add_lines(&series.counts)),
        }
        self.memory_bytes() - bytes_before
    }

    fn add_lines(&mut self, counts: &[(u32, u32)]) {
        for &(time, count) in counts {
            let sum = self.lines.entry(time).or_default();
            *sum = sum.saturating_add(count);
        }
    }

    fn memory_bytes(&self) -> usize {
        COUNT_BYTES * self.lines.len() + ITEM_BYTES * self.releases.len()
    }

    fn finish(self, resolution: u32) -> (StreamSummary, FoldedStream) {
        let lines = self.lines.into_iter().map(|(time, count)| (time - time % resolution, count)).collect();
        let stream = StreamSummary {
            labels: self.labels,
            series: Vec::new(),
            releases: Vec::from_iter(self.releases),
            durations: self.durations.finish(resolution),
        };
        (stream, FoldedStream { times: self.times, lines, series: Vec::new() })
    }
}

impl SeriesByPattern {
    fn memory_bytes(&self) -> usize {
        self.sums.iter().map(|(pattern, sums)| pattern.endpoint.len() + pattern.title.len() + count_bytes(sums)).sum()
    }
}

fn count_bytes(by_values: &SumsByValues<SeriesSums>) -> usize {
    let all = by_values.iter();
    all.map(|(values, sums)| ITEM_BYTES + values.0.len() + COUNT_BYTES * (sums.counts.len() + sums.durations.len()))
        .sum()
}

impl PatternSums for SeriesSums {
    fn lines(&self) -> u64 {
        self.counts.values().map(|(count, _)| u64::from(*count)).sum()
    }

    fn merge(&mut self, other: &SeriesSums) {
        self.first = self.first.min(other.first);
        self.last = self.last.max(other.last);
        self.has_guessed_unit |= other.has_guessed_unit;
        for (&time, &(count, squares)) in &other.counts {
            self.add_count(time, count, squares);
        }
        for (key, count) in &other.durations {
            *self.durations.entry(*key).or_default() += count;
        }
    }
}

impl SeriesSums {
    fn add_count(&mut self, time: u32, count: u32, squares: u64) {
        let sums = self.counts.entry(time).or_default();
        *sums = (sums.0.saturating_add(count), sums.1.saturating_add(squares));
    }

    fn add_counts(&mut self, series: &CountSeries, origin: Option<&SeriesOrigin>, detail: SummaryDetail) {
        for (position, &(time, count)) in series.counts.iter().enumerate() {
            self.add_count(time, count, origin.map_or(u64::from(count).pow(2), |origin| origin.squares[position]));
        }

        if detail == SummaryDetail::Full {
            self.has_guessed_unit |= series.has_guessed_unit;
            for duration in &series.durations {
                *self.durations.entry((duration.time, duration.bucket)).or_default() += u64::from(duration.count);
            }
        }
    }

    fn finish(self, pattern: u32, values: MaskedValues, resolution: u32) -> CountSeries {
        let times = TimeRange::new(self.first.0, self.last.0);
        // Times before the first line could not be encoded.
        let first_second = to_seconds(times.min) as u32;
        let round = |time: u32| time.max(first_second) / resolution * resolution;

        let mut durations = Vec::with_capacity(self.durations.len());
        for ((time, bucket), mut left) in self.durations {
            while left > 0 {
                let count = u16::try_from(left).unwrap_or(u16::MAX);
                durations.push(DurationCount { time: round(time), bucket, count });
                left -= u64::from(count);
            }
        }
        let counts = self.counts.into_iter().map(|(time, (count, _))| (round(time), count)).collect();
        CountSeries { pattern, times, counts, durations, has_guessed_unit: self.has_guessed_unit, values }
    }
}
