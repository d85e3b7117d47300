//! Rows as the store passes them to the query engines, in batches of one series or stream.

use crate::{Histogram, Labels, SharedTimes};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_128;

/// The NaN payload with which Prometheus marks the end of a series.
pub const STALE_NAN_BITS: u64 = 0x7ff0_0000_0000_0002;

/// Lines of one stream. Each vector has one element per row, or is empty where stated.
#[derive(Debug, Clone, PartialEq)]
pub struct LogPage {
    pub labels: Labels,
    /// Unix nanoseconds, in the order in which the rows were stored; not necessarily sorted.
    pub times: Vec<i64>,
    /// All lines, concatenated.
    pub text: String,
    /// The end of each line in `text`.
    pub ends: Vec<u32>,
    /// Structured metadata of each row; empty if no row has any.
    pub metadata: Vec<Labels>,
    /// Orders rows of one stream with equal times. Pages with a lower value were received earlier; within a page, rows
    /// are in the order received.
    pub receive_order: (u64, u64),
}

impl LogPage {
    pub fn new(labels: Labels) -> LogPage {
        LogPage {
            labels,
            times: Vec::new(),
            text: String::new(),
            ends: Vec::new(),
            metadata: Vec::new(),
            receive_order: (0, 0),
        }
    }

    /// Creates an empty page with the same labels and order, for some of these rows.
    pub fn empty_copy(&self) -> LogPage {
        LogPage { receive_order: self.receive_order, ..LogPage::new(self.labels.clone()) }
    }

    pub fn len(&self) -> usize {
        self.times.len()
    }

    pub fn is_empty(&self) -> bool {
        self.times.is_empty()
    }

    pub fn line(&self, row: usize) -> &str {
        let start = if row == 0 { 0 } else { self.ends[row - 1] as usize };
        &self.text[start..self.ends[row] as usize]
    }

    /// Appends a row. `metadata` may be empty.
    pub fn push(&mut self, time: i64, line: &str, metadata: Labels) {
        if !metadata.is_empty() && self.metadata.is_empty() {
            self.metadata = vec![Labels::empty(); self.times.len()];
        }
        if !metadata.is_empty() || !self.metadata.is_empty() {
            self.metadata.push(metadata);
        }
        self.times.push(time);
        self.text.push_str(line);
        self.ends.push(self.text.len() as u32);
    }

    pub fn metadata(&self, row: usize) -> Option<&Labels> {
        self.metadata.get(row)
    }

    /// Hashes a row's line and metadata. Two rows of one stream with the same time and hash are duplicates.
    pub fn line_hash(&self, row: usize) -> u128 {
        let line = xxh3_128(self.line(row).as_bytes());
        match self.metadata(row).filter(|metadata| !metadata.is_empty()) {
            Some(metadata) => line ^ metadata.id().0.rotate_left(1),
            None => line,
        }
    }

    /// Copies the rows at these positions, in the given order.
    pub fn select_rows(&self, keep: impl IntoIterator<Item = usize>) -> LogPage {
        let mut kept = self.empty_copy();
        for row in keep {
            let metadata = self.metadata(row).cloned().unwrap_or_else(Labels::empty);
            kept.push(self.times[row], self.line(row), metadata);
        }
        kept
    }

    /// Approximate size in memory in bytes, for budgets.
    pub fn memory_bytes(&self) -> usize {
        self.text.len()
            + self.times.len() * 12
            + self.metadata.iter().map(|m| m.packed().len() + 16).sum::<usize>()
            + 128
    }
}

/// Evenly spaced times in nanoseconds: `phase` plus each multiple of `step`. Row counts need to be exact only at these
/// times.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimeGrid {
    pub step: i64,
    pub phase: i64,
}

impl TimeGrid {
    /// Every nanosecond.
    pub const ALL: TimeGrid = TimeGrid { step: 1, phase: 0 };

    /// The first tick at or after `time`.
    pub fn next_tick(self, time: i64) -> i64 {
        let before = time.saturating_sub(self.phase).saturating_sub(1).div_euclid(self.step.max(1));
        before.saturating_add(1).saturating_mul(self.step.max(1)).saturating_add(self.phase)
    }

    /// Whether all ticks are multiples of `unit` nanoseconds.
    pub fn is_multiple_of(self, unit: i64) -> bool {
        self.step % unit == 0 && self.phase % unit == 0
    }
}

/// The number of rows of a stream between ticks of a [`TimeGrid`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamRowCounts {
    pub labels: Labels,
    /// A tick, and the number of rows after the previous tick up to and including this one.
    pub counts: Vec<(i64, u32)>,
}

/// The start timestamp that marks a sample as a delta: its value is an increase, whatever other samples the series has.
/// Real start times cannot say that if they overlap or are missing.
pub const DELTA_START: i64 = -(1 << 40);

/// Samples of one series. Float and histogram samples are stored separately, each sorted by time. No time occurs twice
/// across both.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SeriesSamples {
    pub labels: Option<Labels>,
    /// Unix milliseconds of the float samples, ascending.
    pub times: SharedTimes,
    /// One value for each of `times`, including stale markers, bit for bit.
    pub values: Vec<f64>,
    /// Start timestamps (Unix ms, 0 = none), one for each of `times`; empty if no sample has one.
    pub starts: Vec<i64>,
    /// Histogram samples, ascending by time.
    pub histograms: Vec<HistogramSample>,
    /// 0, except for counters that a querier computes from all events. They are never stored or sent.
    ///
    /// Such a counter has a float at each multiple of these milliseconds, in runs with one start timestamp. Only the
    /// first and the last of a run and those that change are listed; the others repeat the one before. A selection
    /// includes the last float before its range.
    pub repeat_ms: i64,
}

#[derive(Debug, Clone, PartialEq)]
pub struct HistogramSample {
    /// Unix milliseconds.
    pub time: i64,
    /// Start timestamp in Unix milliseconds, 0 = none.
    pub start: i64,
    pub value: Arc<Histogram>,
}

impl SeriesSamples {
    pub fn new(labels: Labels) -> SeriesSamples {
        SeriesSamples { labels: Some(labels), ..SeriesSamples::default() }
    }

    pub fn labels(&self) -> Labels {
        self.labels.clone().unwrap_or_else(Labels::empty)
    }

    pub fn is_empty(&self) -> bool {
        self.times.is_empty() && self.histograms.is_empty()
    }

    /// Approximate size in memory in bytes, for budgets.
    pub fn memory_bytes(&self) -> usize {
        let labels = self.labels.as_ref().map_or(0, |l| l.packed().len());
        let histograms: usize = self.histograms.iter().map(|h| 32 + h.value.memory_bytes()).sum();
        labels + 16 * self.times.len() + 8 * self.starts.len() + histograms + 128
    }

    /// Adds the samples of `other`, which may overlap. If both have a sample at one time, of whatever kind, the
    /// existing one stays.
    pub fn merge(&mut self, mut other: SeriesSamples) {
        if !self.starts.is_empty() || !other.starts.is_empty() {
            self.starts.resize(self.times.len(), 0);
            other.starts.resize(other.times.len(), 0);
        }
        let appends = self.last_time() < other.first_time();
        if !appends {
            other.remove_times_of(self);
        }
        self.times.to_mut().extend_from_slice(&other.times);
        self.values.extend(other.values);
        self.starts.extend(other.starts);
        self.histograms.extend(other.histograms);
        if !appends {
            self.restore_order();
        }
    }

    /// Removes the samples at times for which `known` has a sample.
    fn remove_times_of(&mut self, known: &SeriesSamples) {
        let is_new = |time: i64| {
            known.times.binary_search(&time).is_err()
                && known.histograms.binary_search_by_key(&time, |h| h.time).is_err()
        };
        let keep: Vec<bool> = self.times.iter().map(|time| is_new(*time)).collect();
        retain_flagged(self.times.to_mut(), &keep);
        retain_flagged(&mut self.values, &keep);
        retain_flagged(&mut self.starts, &keep);
        self.histograms.retain(|h| is_new(h.time));
    }

    /// The time of the newest sample, or `i64::MIN` if there is none.
    pub fn last_time(&self) -> i64 {
        let float = self.times.last().copied().unwrap_or(i64::MIN);
        float.max(self.histograms.last().map_or(i64::MIN, |h| h.time))
    }

    fn first_time(&self) -> i64 {
        let float = self.times.first().copied().unwrap_or(i64::MAX);
        float.min(self.histograms.first().map_or(i64::MAX, |h| h.time))
    }

    fn restore_order(&mut self) {
        let mut order: Vec<usize> = (0..self.times.len()).collect();
        order.sort_by_key(|&i| self.times[i]);
        let times = order.iter().map(|&i| self.times[i]).collect();
        self.values = order.iter().map(|&i| self.values[i]).collect();
        if !self.starts.is_empty() {
            self.starts = order.iter().map(|&i| self.starts[i]).collect();
        }
        self.times = times;
        self.histograms.sort_by_key(|h| h.time);
    }
}

/// Keeps the elements whose flag is set; an empty vector stays empty.
pub fn retain_flagged<T>(all: &mut Vec<T>, keep: &[bool]) {
    let mut places = keep.iter();
    all.retain(|_| places.next().copied().unwrap_or(false));
}

/// Metadata of a metric family, as agents send it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct MetricMetadata {
    pub family: String,
    /// `counter`, `gauge`, `histogram`, `gaugehistogram`, `summary`, `info`, `stateset` or `unknown`.
    pub kind: String,
    pub help: String,
    pub unit: String,
}

/// A sample that references a trace.
#[derive(Debug, Clone, PartialEq)]
pub struct Exemplar {
    /// The exemplar's own labels, for instance `trace_id`.
    pub labels: Labels,
    pub value: f64,
    /// Unix milliseconds.
    pub time: i64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_return_their_rows() {
        let mut page = LogPage::new(Labels::empty());
        page.push(1, "one", Labels::empty());
        page.push(2, "", Labels::from_pairs([("trace", "x")]));
        page.push(3, "three", Labels::empty());
        assert_eq!((0..3).map(|row| page.line(row)).collect::<Vec<_>>(), ["one", "", "three"]);
        assert_eq!(page.metadata(0), Some(&Labels::empty()));
        assert_eq!(page.metadata(1).map(|m| m.value("trace")), Some("x"));
    }

    fn series(times: &[i64], value: f64) -> SeriesSamples {
        SeriesSamples { times: times.to_vec().into(), values: vec![value; times.len()], ..SeriesSamples::default() }
    }

    #[test]
    fn merge_sorts_and_keeps_the_existing_sample() {
        let mut merged = series(&[10, 30], 1.0);
        merged.merge(series(&[20, 30, 40], 2.0));
        assert_eq!(merged.times, [10, 20, 30, 40]);
        assert_eq!(merged.values, [1.0, 2.0, 1.0, 2.0]);
    }

    #[test]
    fn merge_keeps_the_existing_sample_across_kinds() {
        let histogram = |time| HistogramSample { time, start: 0, value: Arc::new(Histogram::default()) };
        let mut first = SeriesSamples { histograms: vec![histogram(10), histogram(20)], ..SeriesSamples::default() };
        let floats = SeriesSamples {
            times: vec![10, 15].into(),
            values: vec![1.0, 2.0],
            starts: vec![7, 8],
            ..SeriesSamples::default()
        };
        first.merge(floats);
        assert_eq!((first.times, first.starts), (vec![15].into(), vec![8]));
        assert_eq!(first.histograms.iter().map(|h| h.time).collect::<Vec<_>>(), [10, 20]);
        let mut second = series(&[10], 1.0);
        second.merge(SeriesSamples { histograms: vec![histogram(10), histogram(30)], ..SeriesSamples::default() });
        assert_eq!((second.times.len(), second.histograms.len()), (1, 1));
    }
}
