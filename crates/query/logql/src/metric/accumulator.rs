//! Accumulates the samples of a series for each step of a range aggregation.

use super::sample_list::{SampleList, TimedBlock};
use super::value_blocks::ValueBlock;
use crate::ast::{RangeAggregation, RangeOp};
use eval::EvalError;
use eval::budget::EvalBudget;
use eval::column::{SeriesColumn, StepGrid};
use eval::number::{KahanSum, RunningMean, RunningVariance};
use serde::{Deserialize, Serialize};
use std::mem::discriminant;

/// Fewer values of an interval take less memory as samples than in a block.
const MIN_PACKED_VALUES: usize = 8;

/// The state of one series at all steps. A sample is added to each step whose window contains it.
#[derive(Serialize, Deserialize)]
pub(super) enum SampleAccumulator {
    /// Differences of row counts and sums between each step and the one before. Adding a sample therefore takes
    /// constant time, however many windows contain it. The result is exact, because counts and sizes are integers.
    Whole {
        counts: Vec<i64>,
        sums: Vec<i64>,
    },
    Sums(Vec<Option<KahanSum>>),
    Means(Vec<RunningMean>),
    Extremes {
        max: bool,
        best: Vec<Option<f64>>,
    },
    /// The first or last sample of each window.
    Edges {
        latest: bool,
        edge: Vec<Option<(i64, f64)>>,
    },
    Deviations(Vec<RunningVariance>),
    Samples(SampleList),
    /// Only in messages: see [`SampleAccumulator::split_off_blocks`].
    Blocks(Vec<TimedBlock>),
}

impl SampleAccumulator {
    pub(super) fn new(aggregation: &RangeAggregation, steps: usize) -> SampleAccumulator {
        SampleAccumulator::for_op(accumulated_op(aggregation), steps)
    }

    /// `op` is an [`accumulated_op`].
    pub(super) fn for_op(op: RangeOp, steps: usize) -> SampleAccumulator {
        match op {
            RangeOp::Count | RangeOp::Rate | RangeOp::Absent => {
                SampleAccumulator::Whole { counts: vec![0; steps + 1], sums: Vec::new() }
            }
            RangeOp::Bytes | RangeOp::BytesRate => {
                SampleAccumulator::Whole { counts: vec![0; steps + 1], sums: vec![0; steps + 1] }
            }
            RangeOp::Sum => SampleAccumulator::Sums(vec![None; steps]),
            RangeOp::Avg => SampleAccumulator::Means(vec![RunningMean::default(); steps]),
            RangeOp::Max | RangeOp::Min => {
                SampleAccumulator::Extremes { max: op == RangeOp::Max, best: vec![None; steps] }
            }
            RangeOp::First | RangeOp::Last => {
                SampleAccumulator::Edges { latest: op == RangeOp::Last, edge: vec![None; steps] }
            }
            RangeOp::Stddev | RangeOp::Stdvar => SampleAccumulator::Deviations(vec![RunningVariance::default(); steps]),
            RangeOp::Quantile | RangeOp::RateCounter => SampleAccumulator::Samples(SampleList::default()),
        }
    }

    /// Returns the approximate memory in bytes before the first sample.
    pub(super) fn size(&self) -> usize {
        match self {
            SampleAccumulator::Whole { counts, sums } => 8 * (counts.len() + sums.len()),
            SampleAccumulator::Sums(v) => size_of::<Option<KahanSum>>() * v.len(),
            SampleAccumulator::Means(v) => size_of::<RunningMean>() * v.len(),
            SampleAccumulator::Extremes { best, .. } => 16 * best.len(),
            SampleAccumulator::Edges { edge, .. } => 24 * edge.len(),
            SampleAccumulator::Deviations(v) => size_of::<RunningVariance>() * v.len(),
            SampleAccumulator::Samples(_) | SampleAccumulator::Blocks(_) => 0,
        }
    }

    /// Adds a sample to the steps `first..=last`. Returns the number of bytes allocated, if any.
    pub(super) fn add(&mut self, time: i64, value: f64, (first, last): (usize, usize)) -> Option<usize> {
        match self {
            SampleAccumulator::Whole { counts, sums } => {
                counts[first] += 1;
                counts[last + 1] -= 1;
                if !sums.is_empty() {
                    sums[first] += value as i64;
                    sums[last + 1] -= value as i64;
                }
            }
            SampleAccumulator::Sums(sums) => {
                for sum in &mut sums[first..=last] {
                    match sum {
                        Some(sum) => sum.add(value),
                        None => *sum = Some(KahanSum::new(value)),
                    }
                }
            }
            SampleAccumulator::Means(means) => means[first..=last].iter_mut().for_each(|mean| mean.add(value)),
            SampleAccumulator::Extremes { max, best } => {
                best[first..=last].iter_mut().for_each(|best| *best = pick_extreme(*max, *best, Some(value)));
            }
            SampleAccumulator::Edges { latest, edge } => {
                edge[first..=last].iter_mut().for_each(|edge| *edge = pick_edge(*latest, *edge, Some((time, value))));
            }
            SampleAccumulator::Deviations(deviations) => deviations[first..=last].iter_mut().for_each(|d| d.add(value)),
            SampleAccumulator::Samples(list) => {
                return Some(list.add_samples([(time, value)])).filter(|bytes| *bytes > 0);
            }
            SampleAccumulator::Blocks(_) => debug_assert!(false, "samples are added to a message"),
        }
        None
    }

    /// Like `add`, for times and values. The most common states stay in registers.
    pub(super) fn add_all(
        &mut self,
        samples: impl Iterator<Item = (i64, f64)> + Clone,
        (first, last): (usize, usize),
    ) -> usize {
        let values = samples.clone().map(|(_, value)| value);
        match self {
            SampleAccumulator::Sums(sums) => {
                for sum in &mut sums[first..=last] {
                    let mut values = values.clone();
                    let Some(mut total) = sum.or_else(|| values.next().map(KahanSum::new)) else { continue };
                    for value in values {
                        total.add(value);
                    }
                    *sum = Some(total);
                }
            }
            SampleAccumulator::Extremes { max, best } => {
                let own = values.fold(None, |own, value| pick_extreme(*max, own, Some(value)));
                for best in &mut best[first..=last] {
                    *best = pick_extreme(*max, *best, own);
                }
            }
            _ => return samples.filter_map(|(time, value)| self.add(time, value, (first, last))).sum(),
        }
        0
    }

    /// Adds rows or bytes to the steps `first..=last`. Only for aggregations that count them.
    #[inline]
    pub(super) fn add_amount(&mut self, amount: i64, (first, last): (usize, usize)) {
        debug_assert!(matches!(self, SampleAccumulator::Whole { .. }));
        let SampleAccumulator::Whole { counts, sums } = self else { return };
        // Beside bytes, the count only tells whether a step has rows.
        let rows = if sums.is_empty() { amount } else { 1 };
        counts[first] += rows;
        counts[last + 1] -= rows;
        if !sums.is_empty() {
            sums[first] += amount;
            sums[last + 1] -= amount;
        }
    }

    /// Returns the steps that have rows, with their rows or bytes. Only for aggregations that count them.
    pub(super) fn amounts(&self) -> impl Iterator<Item = (usize, i64)> {
        let (counts, sums) = match self {
            SampleAccumulator::Whole { counts, sums } => (counts.as_slice(), sums.as_slice()),
            _ => Default::default(),
        };
        let mut count = 0_i64;
        let mut sum = 0_i64;
        (0..counts.len().saturating_sub(1)).filter_map(move |step| {
            count = count.wrapping_add(counts[step]);
            sum = sum.wrapping_add(sums.get(step).copied().unwrap_or(0));
            (count > 0).then_some((step, if sums.is_empty() { count } else { sum }))
        })
    }

    /// Adds the samples of an interval to the steps `first..=last`, as if they came after all others. `time` is any
    /// time in the same windows. Returns the number of bytes allocated.
    pub(super) fn merge_interval(&mut self, time: i64, state: IntervalState, (first, last): (usize, usize)) -> usize {
        match (self, state) {
            (SampleAccumulator::Whole { counts, sums }, IntervalState::Whole { rows, sum }) => {
                counts[first] += rows;
                counts[last + 1] -= rows;
                if !sums.is_empty() {
                    sums[first] += sum;
                    sums[last + 1] -= sum;
                }
            }
            (SampleAccumulator::Sums(sums), IntervalState::Sum(other)) => {
                sums[first..=last].iter_mut().for_each(|sum| merge_sums(sum, other));
            }
            (SampleAccumulator::Means(means), IntervalState::Mean(other)) => {
                means[first..=last].iter_mut().for_each(|mean| mean.merge(other));
            }
            (SampleAccumulator::Extremes { max, best }, IntervalState::Extreme { best: other, .. }) => {
                best[first..=last].iter_mut().for_each(|best| *best = pick_extreme(*max, *best, other));
            }
            (SampleAccumulator::Edges { latest, edge }, IntervalState::Edge { edge: other, .. }) => {
                edge[first..=last].iter_mut().for_each(|edge| *edge = pick_edge(*latest, *edge, other));
            }
            (SampleAccumulator::Deviations(all), IntervalState::Deviation(other)) => {
                all[first..=last].iter_mut().for_each(|deviation| deviation.merge(other));
            }
            (SampleAccumulator::Samples(list), IntervalState::Values(values)) => {
                return list.add_samples(values.into_iter().map(|value| (time, value)));
            }
            (SampleAccumulator::Samples(list), IntervalState::Blocks(blocks)) => {
                return list.add_blocks(blocks.into_iter().map(|block| (time, block)));
            }
            _ => debug_assert!(false, "the state is of another aggregation"),
        }
        0
    }

    /// Removes the packed values, which are sent to another member separately. They come from partial results, and only
    /// members that can read them ask for these.
    pub(super) fn split_off_blocks(&mut self) -> Option<SampleAccumulator> {
        let SampleAccumulator::Samples(list) = self else { return None };
        Some(list.take_blocks()).filter(|blocks| !blocks.is_empty()).map(SampleAccumulator::Blocks)
    }

    /// Returns whether an accumulator from another process belongs to this aggregation and number of steps.
    pub(super) fn is_compatible(&self, aggregation: &RangeAggregation, steps: usize) -> bool {
        if let SampleAccumulator::Blocks(_) = self {
            return aggregation.op == RangeOp::Quantile;
        }
        let like = SampleAccumulator::new(aggregation, steps);
        let samples = matches!(self, SampleAccumulator::Samples(_));
        let extremes = |of: &SampleAccumulator| matches!(of, SampleAccumulator::Extremes { max: true, .. });
        let edges = |of: &SampleAccumulator| matches!(of, SampleAccumulator::Edges { latest: true, .. });
        let counts =
            |of: &SampleAccumulator| if let SampleAccumulator::Whole { counts, .. } = of { counts.len() } else { 0 };
        discriminant(self) == discriminant(&like)
            && (samples || self.size() == like.size())
            && extremes(self) == extremes(&like)
            && edges(self) == edges(&like)
            && counts(self) == counts(&like)
    }

    /// Merges an accumulator of the same kind that has later rows. Returns the number of bytes allocated.
    pub(super) fn merge(&mut self, other: SampleAccumulator) -> usize {
        fn each<T>(all: &mut [T], others: Vec<T>, mut merge: impl FnMut(&mut T, T)) {
            all.iter_mut().zip(others).for_each(|(one, other)| merge(one, other));
        }
        match (self, other) {
            (
                SampleAccumulator::Whole { counts, sums },
                SampleAccumulator::Whole { counts: others, sums: other_sums },
            ) => {
                each(counts, others, |count, more| *count = count.wrapping_add(more));
                each(sums, other_sums, |sum, more| *sum = sum.wrapping_add(more));
            }
            (SampleAccumulator::Sums(sums), SampleAccumulator::Sums(others)) => each(sums, others, merge_sums),
            (SampleAccumulator::Means(means), SampleAccumulator::Means(others)) => {
                each(means, others, RunningMean::merge)
            }
            (SampleAccumulator::Extremes { max, best }, SampleAccumulator::Extremes { best: others, .. }) => {
                each(best, others, |best, other| *best = pick_extreme(*max, *best, other));
            }
            (SampleAccumulator::Edges { latest, edge }, SampleAccumulator::Edges { edge: others, .. }) => {
                each(edge, others, |edge, other| *edge = pick_edge(*latest, *edge, other));
            }
            (SampleAccumulator::Deviations(all), SampleAccumulator::Deviations(others)) => {
                each(all, others, RunningVariance::merge)
            }
            (SampleAccumulator::Samples(list), SampleAccumulator::Samples(other)) => return list.merge(other),
            (SampleAccumulator::Samples(list), SampleAccumulator::Blocks(blocks)) => return list.add_blocks(blocks),
            _ => debug_assert!(false, "accumulators of two kinds"),
        }
        0
    }

    /// Writes the value of each step that has samples into `column`.
    ///
    /// # Errors
    /// Fails if the query was cancelled.
    pub(super) fn finish(
        self,
        aggregation: &RangeAggregation,
        grid: StepGrid,
        column: &mut SeriesColumn,
        budget: &EvalBudget<'_>,
    ) -> Result<(), EvalError> {
        let divisor = unit_divisor(aggregation);
        match self {
            SampleAccumulator::Whole { .. } => {
                for (step, amount) in self.amounts() {
                    column.set(step, amount as f64 / divisor);
                }
            }
            SampleAccumulator::Sums(sums) => {
                set_steps(column, sums.into_iter().map(|sum| sum.map(|sum| sum.value() / divisor)))
            }
            SampleAccumulator::Means(means) => {
                set_steps(column, means.into_iter().map(|m| (m.count() > 0.0).then(|| m.value())))
            }
            SampleAccumulator::Extremes { best, .. } => set_steps(column, best),
            SampleAccumulator::Edges { edge, .. } => {
                set_steps(column, edge.into_iter().map(|edge| edge.map(|(_, value)| value)))
            }
            SampleAccumulator::Deviations(deviations) => {
                let root = aggregation.op == RangeOp::Stddev;
                let number = |d: &RunningVariance| if root { d.variance().sqrt() } else { d.variance() };
                set_steps(column, deviations.iter().map(|d| (d.count() > 0.0).then(|| number(d))));
            }
            SampleAccumulator::Samples(list) => list.finish(aggregation, grid, column, budget)?,
            SampleAccumulator::Blocks(_) => debug_assert!(false, "a message is finished"),
        }
        budget.check_cancelled()
    }
}

/// Returns the simplest operation that needs the same state as the aggregation.
pub(super) fn accumulated_op(aggregation: &RangeAggregation) -> RangeOp {
    match aggregation.op {
        RangeOp::Rate if aggregation.unwrap.is_some() => RangeOp::Sum,
        RangeOp::Rate | RangeOp::Absent => RangeOp::Count,
        RangeOp::BytesRate => RangeOp::Bytes,
        op => op,
    }
}

/// Returns what counts and sums are divided by: the seconds of the window for rates, else 1.
pub(super) fn unit_divisor(aggregation: &RangeAggregation) -> f64 {
    if matches!(aggregation.op, RangeOp::Rate | RangeOp::BytesRate) { aggregation.range as f64 / 1e9 } else { 1.0 }
}

/// The samples of one series within one interval of a partial result.
#[derive(Clone, Serialize, Deserialize)]
pub(super) enum IntervalState {
    Whole {
        rows: i64,
        sum: i64,
    },
    Sum(Option<KahanSum>),
    Mean(RunningMean),
    Extreme {
        max: bool,
        best: Option<f64>,
    },
    Edge {
        latest: bool,
        edge: Option<(i64, f64)>,
    },
    Deviation(RunningVariance),
    Values(Vec<f64>),
    /// Values after [`IntervalState::pack`].
    Blocks(Vec<ValueBlock>),
}

impl IntervalState {
    /// Returns the state without samples, or `None` if the aggregation needs the time of each sample.
    pub(super) fn new(aggregation: &RangeAggregation) -> Option<IntervalState> {
        Some(match SampleAccumulator::new(aggregation, 0) {
            SampleAccumulator::Whole { .. } => IntervalState::Whole { rows: 0, sum: 0 },
            SampleAccumulator::Sums(_) => IntervalState::Sum(None),
            SampleAccumulator::Means(_) => IntervalState::Mean(RunningMean::default()),
            SampleAccumulator::Extremes { max, .. } => IntervalState::Extreme { max, best: None },
            SampleAccumulator::Edges { latest, .. } => IntervalState::Edge { latest, edge: None },
            SampleAccumulator::Deviations(_) => IntervalState::Deviation(RunningVariance::default()),
            SampleAccumulator::Samples(_) if aggregation.op == RangeOp::Quantile => IntervalState::Values(Vec::new()),
            SampleAccumulator::Samples(_) | SampleAccumulator::Blocks(_) => return None,
        })
    }

    /// Adds a sample. Returns the number of bytes allocated.
    #[inline]
    pub(super) fn add(&mut self, time: i64, value: f64) -> usize {
        match self {
            IntervalState::Whole { rows, sum } => {
                *rows += 1;
                *sum += value as i64;
            }
            IntervalState::Sum(Some(sum)) => sum.add(value),
            IntervalState::Sum(none) => *none = Some(KahanSum::new(value)),
            IntervalState::Mean(mean) => mean.add(value),
            IntervalState::Extreme { max, best } => *best = pick_extreme(*max, *best, Some(value)),
            IntervalState::Edge { latest, edge } => *edge = pick_edge(*latest, *edge, Some((time, value))),
            IntervalState::Deviation(deviation) => deviation.add(value),
            IntervalState::Values(values) => {
                let before = values.capacity();
                values.push(value);
                return 8 * (values.capacity() - before);
            }
            IntervalState::Blocks(_) => debug_assert!(false, "a sample is added to packed values"),
        }
        0
    }

    /// Makes the state smaller and quicker to merge. No sample may be added afterwards.
    pub(super) fn pack(&mut self) {
        if let IntervalState::Values(values) = self
            && values.len() >= MIN_PACKED_VALUES
        {
            *self = IntervalState::Blocks(ValueBlock::pack_all(values));
        }
    }

    /// Adds rows. Only for aggregations that count rows.
    pub(super) fn add_rows(&mut self, more: usize) {
        debug_assert!(matches!(self, IntervalState::Whole { .. }));
        if let IntervalState::Whole { rows, .. } = self {
            *rows += more as i64;
        }
    }
}

fn merge_sums(sum: &mut Option<KahanSum>, other: Option<KahanSum>) {
    match (sum, other) {
        (Some(sum), Some(other)) => sum.merge(other),
        (sum @ None, other) => *sum = other,
        (Some(_), None) => {}
    }
}

/// Returns the greater or lesser of two numbers, and NaN only if there is no other number.
fn pick_extreme(max: bool, known: Option<f64>, other: Option<f64>) -> Option<f64> {
    let is_better = |known: f64, other: f64| known.is_nan() || if max { other > known } else { other < known };
    match (known, other) {
        (Some(a), Some(b)) if !is_better(a, b) => known,
        (_, None) => known,
        _ => other,
    }
}

/// Returns the later or earlier of two samples. At equal times, `other` counts as the later one.
fn pick_edge(latest: bool, known: Option<(i64, f64)>, other: Option<(i64, f64)>) -> Option<(i64, f64)> {
    match (known, other) {
        (Some((a, _)), Some((b, _))) if if latest { b < a } else { b >= a } => known,
        (_, None) => known,
        _ => other,
    }
}

fn set_steps(column: &mut SeriesColumn, numbers: impl IntoIterator<Item = Option<f64>>) {
    for (step, number) in numbers.into_iter().enumerate() {
        if let Some(number) = number {
            column.set(step, number);
        }
    }
}
