//! Collects the series of spans or of calls.

use crate::cardinality::{MAX_SERIES, TOLERATED_SERIES_PER_SERVICE, fold_rarest};
use crate::cells::{CellList, CountCell, interval_of, put_class, put_durations};
use crate::keys::CountKey;
use crate::weight::ExtraWeight;
use eval::duration_histogram::DurationHistogram;
use hashbrown::HashMap;
use spans::{SpanId, TraceId};
use std::cmp::Reverse;

/// A series keeps the slowest span of this many intervals as an exemplar.
const INTERVALS_PER_EXEMPLAR: i64 = 20;
/// Counts are moved from the hash table to their series when it has this many.
const MAX_PENDING_COUNTS: usize = 16_384;

/// The slowest of some spans. The order of the fields makes it the greatest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SlowestSpan {
    pub nanos: u64,
    pub start: i64,
    pub trace_id: TraceId,
    pub span_id: SpanId,
}

impl SlowestSpan {
    pub fn end(&self) -> i64 {
        self.start.saturating_add_unsigned(self.nanos)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CountedSeries<K> {
    pub key: K,
    pub cells: CellList,
    pub exemplars: Vec<SlowestSpan>,
}

impl<K: CountKey> CountedSeries<K> {
    fn compact(&mut self) {
        self.cells.compact(K::KEEPS_DURATIONS);
        keep_slowest_of_each_window(&mut self.exemplars);
    }
}

fn keep_slowest_of_each_window(exemplars: &mut Vec<SlowestSpan>) {
    let window = |span: &SlowestSpan| (interval_of(span.start) - 1).div_euclid(INTERVALS_PER_EXEMPLAR);
    exemplars.sort_by_key(|span| (window(span), Reverse(*span)));
    exemplars.dedup_by_key(|span| window(span));
}

/// Where a span or a call is counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct CountSlot {
    /// See [`SeriesCollector::position_of`].
    pub series: u32,
    /// See [`CountCell`].
    pub interval: i64,
    pub lag: u32,
    pub class: u8,
}

#[derive(Default)]
struct PendingCount {
    count: u64,
    nanos: u64,
    slowest: Option<SlowestSpan>,
    durations: DurationHistogram,
}

impl PendingCount {
    fn add(&mut self, count: u64, nanos: u64) {
        self.count = self.count.saturating_add(count);
        self.nanos = self.nanos.saturating_add(nanos);
    }
}

pub struct SeriesCollector<K> {
    positions: HashMap<K, u32>,
    series: Vec<CountedSeries<K>>,
    /// For each series, the size of its cells when they were last compacted.
    compacted_bytes: Vec<usize>,
    /// By slot, and by whether they are estimates.
    pending: HashMap<(CountSlot, bool), PendingCount>,
    /// The number of series after they were last folded.
    folded_len: usize,
}

impl<K> Default for SeriesCollector<K> {
    fn default() -> SeriesCollector<K> {
        SeriesCollector {
            positions: HashMap::new(),
            series: Vec::new(),
            compacted_bytes: Vec::new(),
            pending: HashMap::new(),
            folded_len: 0,
        }
    }
}

impl<K: CountKey> SeriesCollector<K> {
    /// Returns the position of a series, which is valid until [`Self::bound_memory`]. Something must be counted in it.
    pub fn position_of(&mut self, key: &K) -> u32 {
        if let Some(position) = self.positions.get(key) {
            return *position;
        }
        let position = self.series.len() as u32;
        self.positions.insert(key.clone(), position);
        self.series.push(CountedSeries { key: key.clone(), cells: CellList::default(), exemplars: Vec::new() });
        self.compacted_bytes.push(0);
        position
    }

    #[inline]
    pub fn count(&mut self, slot: CountSlot, nanos: u64, extra: ExtraWeight, exemplar: Option<SlowestSpan>) {
        let pending = self.pending.entry((slot, false)).or_default();
        pending.add(1, nanos);
        pending.slowest = pending.slowest.max(exemplar);
        if K::KEEPS_DURATIONS {
            pending.durations.add(nanos, 1.0);
        }
        if extra.0 > 0 {
            let estimate = self.pending.entry((slot, true)).or_default();
            estimate.add(extra.0, extra.scale(nanos));
            if K::KEEPS_DURATIONS {
                estimate.durations.add(nanos, extra.0 as f64);
            }
        }
        if self.pending.len() >= MAX_PENDING_COUNTS {
            self.write_pending();
        }
    }

    /// Adds a finished series to the one with `key`.
    pub fn add_series(&mut self, key: &K, series: &CountedSeries<K>) {
        let position = self.position_of(key) as usize;
        let own = &mut self.series[position];
        series.cells.iter().for_each(|cell| own.cells.push(cell));
        own.exemplars.extend(&series.exemplars);
        self.compact_if_doubled(position);
    }

    /// Folds series if there are far too many.
    pub fn bound_memory(&mut self) {
        if self.series.len() > 2 * self.folded_len.max(MAX_SERIES) {
            std::mem::take(self).finish().iter().for_each(|series| self.add_series(&series.key, series));
            self.folded_len = self.series.len();
        }
    }

    /// Returns the series within the limits, sorted by their keys.
    pub fn finish(self) -> Vec<CountedSeries<K>> {
        let all = self.into_series();
        let totals = all.iter().map(|series| (&series.key, series.cells.total_count())).collect();
        let folded_keys = fold_rarest(totals, TOLERATED_SERIES_PER_SERVICE);
        if folded_keys.is_empty() {
            drop(folded_keys);
            return all;
        }

        let mut folded = SeriesCollector::default();
        all.iter().for_each(|series| folded.add_series(folded_keys.get(&series.key).unwrap_or(&series.key), series));
        folded.into_series()
    }

    /// Returns all series, sorted by their keys.
    pub fn into_series(mut self) -> Vec<CountedSeries<K>> {
        self.write_pending();
        self.series.iter_mut().for_each(CountedSeries::compact);
        self.series.sort_unstable_by(|a, b| a.key.cmp(&b.key));
        self.series
    }

    fn write_pending(&mut self) {
        let mut pending: Vec<_> = self.pending.drain().collect();
        let cell_of = |(slot, is_estimate): &(CountSlot, bool)| (slot.series, slot.interval, slot.lag, *is_estimate);
        pending.sort_unstable_by_key(|(key, _)| (cell_of(key), key.0.class));
        let mut encoded = Vec::new();
        for classes in pending.chunk_by(|a, b| cell_of(&a.0) == cell_of(&b.0)) {
            let (series, interval, lag, is_estimate) = cell_of(&classes[0].0);
            encoded.clear();
            classes.iter().for_each(|((slot, _), pending)| put_class(&mut encoded, slot.class, pending.count));
            let count = classes.iter().map(|(_, pending)| pending.count).fold(0, u64::saturating_add);
            let nanos = classes.iter().map(|(_, pending)| pending.nanos).fold(0, u64::saturating_add);
            if K::KEEPS_DURATIONS && (count > 1 || is_estimate) {
                let mut durations = DurationHistogram::default();
                for (_, pending) in classes {
                    durations.merge(&pending.durations);
                }
                put_durations(&mut encoded, &durations);
            }

            let own = &mut self.series[series as usize];
            own.cells.push(CountCell { interval, lag, is_estimate, count, nanos, encoded_classes: &encoded });
            own.exemplars.extend(classes.iter().filter_map(|(_, pending)| pending.slowest).max());
            self.compact_if_doubled(series as usize);
        }
    }

    fn compact_if_doubled(&mut self, position: usize) {
        let series = &mut self.series[position];
        if series.cells.as_bytes().len() > 2 * self.compacted_bytes[position] + 256 {
            series.compact();
            self.compacted_bytes[position] = series.cells.as_bytes().len();
        }
    }
}
