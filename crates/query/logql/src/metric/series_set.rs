//! The series of a range aggregation: adds and merges them, and keeps them within their limit.
//!
//! Under [`SeriesLimit::Sketch`], a set is a Misra-Gries summary. The counter of a series is its weight minus its
//! discount. Pruning `m` series drops the half with the lowest counters, and lowers the other counters by the highest
//! dropped one, `t`. That costs any series at most `t`, and all together at least `t * m / 2`. So no series ever loses
//! more than `2 / m` of the total weight, also after merging. Values get no discount, and are exact for a series that
//! was never dropped. Discounts are not sent to other members, which at most doubles the bound.

use super::accumulator::SampleAccumulator;
use super::partials::PartialRecorder;
use super::pending_amounts::PendingAmounts;
use super::sample_collector::SampleCollector;
use super::series_keys::{KEYS_PER_LOOKUP, MAX_KEYS, SeriesKeys};
use super::series_states::SeriesStates;
use crate::ast::RangeAggregation;
use crate::error::LogqlError;
use eval::threads::MAX_EXTRA_THREADS;
use model::Labels;

/// A set below this fraction of the memory limit is not pruned, which bounds the error. Such sets of all threads take
/// at most a quarter of the limit.
const MIN_SKETCH_FRACTION: usize = 4 * (MAX_EXTRA_THREADS + 1);
/// New series are charged in portions of this size, and at the end of each batch.
const MAX_UNCHARGED_BYTES: usize = 16 << 10;

/// What bounds the series of a range aggregation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SeriesLimit {
    /// More series than this are an error, as is a lack of memory.
    Count(usize),
    /// Only a lack of memory is an error.
    Memory,
    /// Light series are dropped while the query has more than half of its memory. Only for counts and sums.
    Sketch,
}

impl SeriesLimit {
    pub(super) fn max_series(self) -> usize {
        match self {
            SeriesLimit::Count(limit) => limit.min(MAX_KEYS),
            SeriesLimit::Memory | SeriesLimit::Sketch => MAX_KEYS,
        }
    }

    pub(super) fn check(self, series: usize) -> Result<(), LogqlError> {
        let limit = self.max_series();
        if series > limit { Err(LogqlError::TooManySeries { limit }) } else { Ok(()) }
    }
}

/// The series found so far. Their numbers are valid until [`SampleCollector::finish_batch`].
pub(super) struct SeriesSet {
    pub keys: SeriesKeys,
    pub states: SeriesStates,
    /// Rows that neither `states` nor `recorder` has yet. See [`SampleCollector::settle_amounts`].
    pub pending: PendingAmounts,
    /// By series: the position of the recorded cell that was used last. It outlives recorders, which check it.
    last_cells: Vec<u32>,
    /// By series. Missing ones are 0.
    discounts: Vec<f64>,
    /// Bytes charged to the memory budget.
    pub charged: usize,
    /// The part of `charged` that is for the tables above.
    table_bytes: usize,
    /// While this is set, it gets all samples, and their steps are its intervals.
    pub recorder: Option<PartialRecorder>,
}

impl SeriesSet {
    pub(super) fn new(aggregation: &RangeAggregation, steps: usize) -> SeriesSet {
        SeriesSet {
            keys: SeriesKeys::default(),
            states: SeriesStates::new(aggregation, steps),
            pending: PendingAmounts::default(),
            last_cells: Vec::new(),
            discounts: Vec::new(),
            charged: 0,
            table_bytes: 0,
            recorder: None,
        }
    }

    /// Adds a sample to a series. Returns the number of bytes that the caller must charge, if any.
    #[inline]
    pub(super) fn add_sample(&mut self, series: usize, time: i64, value: f64, steps: (usize, usize)) -> Option<usize> {
        let Some(recorder) = &mut self.recorder else { return self.states.add_sample(series, time, value, steps) };
        recorder.add_samples(series, steps.0, [(time, value)], &mut self.last_cells);
        None
    }

    /// Like `add_sample`, for at least one time and value.
    #[inline]
    pub(super) fn add_samples(
        &mut self,
        series: usize,
        samples: impl Iterator<Item = (i64, f64)> + Clone,
        steps: (usize, usize),
    ) -> usize {
        let Some(recorder) = &mut self.recorder else { return self.states.add_samples(series, samples, steps) };
        recorder.add_samples(series, steps.0, samples, &mut self.last_cells);
        0
    }

    /// Adds rows to a series. Only for aggregations that count rows.
    #[inline]
    pub(super) fn add_rows(&mut self, series: usize, rows: usize, steps: (usize, usize)) {
        match &mut self.recorder {
            _ if rows == 0 => {}
            Some(recorder) => recorder.add_rows(series, steps.0, rows, &mut self.last_cells),
            None => self.states.add_amount(series, rows as i64, steps),
        }
    }

    #[inline]
    fn needed_table_bytes(&self) -> usize {
        let lists = size_of_val(self.last_cells.as_slice()) + size_of_val(self.discounts.as_slice());
        self.keys.memory_bytes() + self.states.memory_bytes() + self.pending.memory_bytes() + lists
    }

    fn discount(&self, series: usize) -> f64 {
        self.discounts.get(series).copied().unwrap_or(0.0)
    }

    fn add_discount(&mut self, series: usize, discount: f64) {
        if discount > 0.0 {
            self.discounts.resize(self.keys.len(), 0.0);
            self.discounts[series] += discount;
        }
    }
}

impl SampleCollector<'_> {
    pub(super) fn new_set(&self) -> SeriesSet {
        SeriesSet::new(self.sampler.aggregation, self.grid.steps)
    }

    /// Returns the series with these labels, which must be sorted.
    #[inline]
    pub(super) fn find_or_add_series(&self, labels: &[(&str, &str)], set: &mut SeriesSet) -> Result<usize, LogqlError> {
        let series = set.keys.intern_pairs(labels.iter().copied());
        self.admit_series(series, set)
    }

    /// Gives a key that was just interned its state, if it is new. Returns `series`.
    #[inline]
    pub(super) fn admit_series(&self, series: usize, set: &mut SeriesSet) -> Result<usize, LogqlError> {
        if series == set.states.len() {
            self.limit.check(set.keys.len())?;
            set.states.push_series();
            if set.needed_table_bytes() > set.table_bytes + MAX_UNCHARGED_BYTES {
                self.charge_growth(set)?;
            }
        }
        Ok(series)
    }

    #[inline]
    pub(super) fn charge(&self, bytes: usize, set: &mut SeriesSet) -> Result<(), LogqlError> {
        if bytes > 0 {
            self.budget.charge(bytes)?;
            set.charged += bytes;
        }
        Ok(())
    }

    fn charge_growth(&self, set: &mut SeriesSet) -> Result<(), LogqlError> {
        let bytes = set.needed_table_bytes();
        self.charge(bytes - set.table_bytes, set)?;
        set.table_bytes = bytes;
        Ok(())
    }

    /// Moves the pending amounts to their series. That must be done before a set is read, and before its recorder
    /// begins or ends.
    pub(super) fn settle_amounts(&self, set: &mut SeriesSet) -> Result<(), LogqlError> {
        let steps = set.pending.steps;
        for some in set.pending.take_series().chunks(KEYS_PER_LOOKUP) {
            for series in some.iter().map(|series| *series as usize) {
                let amount = set.pending.take_amount(series);
                if set.states.counts_rows() {
                    set.add_rows(series, amount as usize, steps);
                } else {
                    // Sums ignore the time, and keep no samples.
                    set.add_sample(series, 0, amount as f64, steps);
                }
            }
            self.budget.check_cancelled()?;
            self.charge_growth(set)?;
        }
        Ok(())
    }

    /// Charges the memory that a batch has taken, and prunes a sketch, which renumbers the series.
    pub(super) fn finish_batch(&self, set: &mut SeriesSet) -> Result<(), LogqlError> {
        self.charge_recorded(set)?;
        self.charge_growth(set)?;
        while self.needs_pruning(set) {
            self.settle_amounts(set)?;
            self.abandon_recorded(set)?;
            self.prune(set)?;
        }
        Ok(())
    }

    /// Merges the series of later rows.
    pub(super) fn merge_set(&self, mut other: SeriesSet, set: &mut SeriesSet) -> Result<(), LogqlError> {
        if set.keys.len() == 0 {
            self.budget.release(set.charged);
            *set = other;
            return Ok(());
        }

        self.budget.release(other.charged);
        for start in (0..other.keys.len()).step_by(KEYS_PER_LOOKUP) {
            let end = other.keys.len().min(start + KEYS_PER_LOOKUP);
            self.budget.check_cancelled()?;
            let (mut series, missing) = set.keys.find_most(&other.keys.ids()[start..end]);
            for at in missing {
                series[at] = self.admit_series(set.keys.intern_from(&other.keys, start + at), set)?;
            }
            for (from, series) in (start..end).zip(series) {
                self.move_samples(&mut other, from, series, set)?;
            }
        }
        self.finish_batch(set)
    }

    /// Merges later rows of one series.
    pub(super) fn merge_series(
        &self,
        labels: &Labels,
        other: SampleAccumulator,
        set: &mut SeriesSet,
    ) -> Result<(), LogqlError> {
        self.budget.check_cancelled()?;
        let series = self.admit_series(set.keys.intern_pairs(labels.iter()), set)?;
        let bytes = set.states.merge_accumulator(series, other);
        self.charge(bytes, set)?;
        self.finish_batch(set)
    }

    /// Merges the series `from` of `other` into a series of `set`.
    #[inline]
    fn move_samples(
        &self,
        other: &mut SeriesSet,
        from: usize,
        series: usize,
        set: &mut SeriesSet,
    ) -> Result<(), LogqlError> {
        set.add_discount(series, other.discount(from));
        let bytes = set.states.merge_from(series, &mut other.states, from);
        self.charge(bytes, set)
    }

    /// The other half of the memory is for the next batches, and for the copy that pruning makes.
    fn needs_pruning(&self, set: &SeriesSet) -> bool {
        self.limit == SeriesLimit::Sketch
            && set.keys.len() > 1
            && set.table_bytes > self.budget.limit() / MIN_SKETCH_FRACTION
            && self.budget.account().held() > self.budget.account().limit() / 2
    }

    /// Drops the lighter half of at least two series.
    fn prune(&self, set: &mut SeriesSet) -> Result<(), LogqlError> {
        let mut full = std::mem::replace(set, self.new_set());
        self.budget.release(full.table_bytes);
        set.charged = full.charged - full.table_bytes;
        set.recorder = full.recorder.take();

        let counter = |series: usize| (full.states.weight(series) - full.discount(series), series);
        let mut counters: Vec<(f64, usize)> = (0..full.keys.len()).map(counter).collect();
        let half = counters.len() / 2;
        let (kept, highest_dropped, _) = counters.select_nth_unstable_by(half, |a, b| b.0.total_cmp(&a.0));
        for &(_, from) in kept.iter() {
            self.budget.check_cancelled()?;
            let series = self.admit_series(set.keys.intern_from(&full.keys, from), set)?;
            self.move_samples(&mut full, from, series, set)?;
            set.add_discount(series, highest_dropped.0);
        }
        self.charge_growth(set)
    }
}
