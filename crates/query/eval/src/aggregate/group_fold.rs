//! State of aggregations that need a few numbers per step: `sum`, `avg`, `min`, `max`, `count`, `group`, `stddev`,
//! `stdvar`.

use crate::{
    aggregate::AggregateOperator,
    annotation::{AnnotationSink, EvalAnnotation, annotate_adjustments},
    column::{ABSENT, ColumnCell, SeriesColumn, is_absent},
    histogram::NativeHistogram,
    number::{KahanSum, RunningMean, RunningVariance},
};
use model::{Labels, histogram::ResetHint};
use serde::{Deserialize, Serialize};
use std::{mem::discriminant, sync::Arc};

/// The state of one group for all steps.
#[derive(Serialize, Deserialize)]
pub struct GroupFold {
    op: AggregateOperator,
    numbers: FloatAccumulators,
    /// Empty until the first histogram is pushed, then one per step.
    histograms: Vec<HistogramAccumulator>,
    /// The name of a metric with histograms, for annotations.
    metric: String,
}

/// One element per step. Sums and extremes without any value are [`ABSENT`], which arithmetic never produces.
#[derive(Serialize, Deserialize)]
enum FloatAccumulators {
    Sums(Vec<KahanSum>),
    Means(Vec<RunningMean>),
    Extremes(Vec<f64>),
    Counts(Vec<f64>),
    Deviations(Vec<RunningVariance>),
}

/// The histograms of one step.
#[derive(Default, Clone, Serialize, Deserialize)]
struct HistogramAccumulator {
    total: Option<Box<NativeHistogram>>,
    /// The sum of observations of `total`, summed separately with compensation.
    sum: KahanSum,
    count: f64,
    /// Histograms with exponential and with custom buckets were pushed. They cannot be added.
    incompatible: bool,
    reset: bool,
    not_reset: bool,
}

impl HistogramAccumulator {
    fn add(&mut self, histogram: &NativeHistogram, metric: &str, annotate: AnnotationSink<'_>) {
        let Some(total) = &mut self.total else {
            self.total = Some(Box::new(histogram.clone()));
            return;
        };
        if self.incompatible {
            return;
        }
        match total.add(histogram) {
            Ok(adjustments) => {
                // Conflicting reset hints are reported once, by `finish`.
                let adjustments = crate::histogram::MergeAdjustments { hints_conflict: false, ..adjustments };
                annotate_adjustments(adjustments, "aggregation", annotate);
            }
            Err(_) => {
                self.incompatible = true;
                annotate(EvalAnnotation::MixedSchemas { metric: metric.to_owned() });
            }
        }
    }
}

impl GroupFold {
    pub fn new(op: AggregateOperator, steps: usize) -> GroupFold {
        let numbers = match op {
            AggregateOperator::Sum => FloatAccumulators::Sums(vec![KahanSum::new(ABSENT); steps]),
            AggregateOperator::Avg => FloatAccumulators::Means(vec![RunningMean::default(); steps]),
            AggregateOperator::Min | AggregateOperator::Max => FloatAccumulators::Extremes(vec![ABSENT; steps]),
            AggregateOperator::Stddev | AggregateOperator::Stdvar => {
                FloatAccumulators::Deviations(vec![RunningVariance::default(); steps])
            }
            _ => FloatAccumulators::Counts(vec![0.0; steps]),
        };
        GroupFold { op, numbers, histograms: Vec::new(), metric: String::new() }
    }

    /// Bytes per step, without histograms.
    pub fn bytes_per_step(op: AggregateOperator) -> usize {
        match op {
            AggregateOperator::Sum => size_of::<KahanSum>(),
            AggregateOperator::Avg => size_of::<RunningMean>(),
            AggregateOperator::Stddev | AggregateOperator::Stdvar => size_of::<RunningVariance>(),
            _ => size_of::<f64>(),
        }
    }

    pub fn push(&mut self, column: &SeriesColumn, annotate: AnnotationSink<'_>) {
        if !column.has_histograms() {
            return self.push_floats(column);
        }
        let metric = column.labels.metric_name();
        for step in 0..column.steps() {
            match column.get(step) {
                ColumnCell::Absent => {}
                ColumnCell::Float(value) => self.push_float(step, value),
                ColumnCell::Histogram(histogram) => self.push_histogram(step, histogram, metric, annotate),
            }
        }
    }

    /// Fast path for series without histograms, by far the most frequent case.
    fn push_floats(&mut self, column: &SeriesColumn) {
        let steps = column.occupied_steps();
        let values = &column.floats()[steps.clone()];
        let is_min = self.op == AggregateOperator::Min;
        fn each<T>(all: &mut [T], values: &[f64], mut add: impl FnMut(&mut T, f64)) {
            for (state, &value) in all.iter_mut().zip(values).filter(|(_, value)| !is_absent(**value)) {
                add(state, value);
            }
        }
        match &mut self.numbers {
            FloatAccumulators::Sums(sums) => each(&mut sums[steps], values, add_to_sum),
            FloatAccumulators::Means(means) => each(&mut means[steps], values, RunningMean::add),
            FloatAccumulators::Extremes(extremes) if is_min => {
                each(&mut extremes[steps], values, |best, value| update_extreme(best, value, true))
            }
            FloatAccumulators::Extremes(extremes) => {
                each(&mut extremes[steps], values, |best, value| update_extreme(best, value, false))
            }
            FloatAccumulators::Counts(counts) => each(&mut counts[steps], values, |count, _| *count += 1.0),
            FloatAccumulators::Deviations(deviations) => each(&mut deviations[steps], values, RunningVariance::add),
        }
    }

    fn push_float(&mut self, step: usize, value: f64) {
        match &mut self.numbers {
            FloatAccumulators::Sums(sums) => add_to_sum(&mut sums[step], value),
            FloatAccumulators::Means(means) => means[step].add(value),
            FloatAccumulators::Extremes(extremes) => {
                update_extreme(&mut extremes[step], value, self.op == AggregateOperator::Min)
            }
            FloatAccumulators::Counts(counts) => counts[step] += 1.0,
            FloatAccumulators::Deviations(deviations) => deviations[step].add(value),
        }
    }

    fn push_histogram(
        &mut self,
        step: usize,
        histogram: &Arc<NativeHistogram>,
        metric: &str,
        annotate: AnnotationSink<'_>,
    ) {
        match &mut self.numbers {
            FloatAccumulators::Counts(counts) => return counts[step] += 1.0,
            FloatAccumulators::Sums(_) | FloatAccumulators::Means(_) => {}
            _ => return annotate(EvalAnnotation::HistogramIgnored { aggregation: self.op.name() }),
        }
        if self.histograms.is_empty() {
            self.histograms = vec![HistogramAccumulator::default(); self.step_count()];
            metric.clone_into(&mut self.metric);
        }
        let state = &mut self.histograms[step];
        state.reset |= histogram.reset == ResetHint::Yes;
        state.not_reset |= histogram.reset == ResetHint::No;
        state.count += 1.0;
        state.sum.add(histogram.sum);
        state.add(histogram, metric, annotate);
    }

    /// Merges a state whose input series follow those of `self`. Both must have the same operator and number of steps.
    pub fn merge(&mut self, other: GroupFold, annotate: AnnotationSink<'_>) {
        fn each<T, U>(all: &mut [T], others: Vec<U>, mut add: impl FnMut(&mut T, U)) {
            all.iter_mut().zip(others).for_each(|(state, other)| add(state, other));
        }
        let is_min = self.op == AggregateOperator::Min;
        match (&mut self.numbers, other.numbers) {
            (FloatAccumulators::Sums(all), FloatAccumulators::Sums(others)) => {
                each(all, others, |sum, other: KahanSum| match is_absent(sum.sum) {
                    true => *sum = other,
                    false if is_absent(other.sum) => {}
                    false => sum.merge(other),
                })
            }
            (FloatAccumulators::Means(all), FloatAccumulators::Means(others)) => each(all, others, RunningMean::merge),
            (FloatAccumulators::Extremes(all), FloatAccumulators::Extremes(others)) => {
                each(all, others, |best, other| {
                    if !is_absent(other) {
                        update_extreme(best, other, is_min);
                    }
                })
            }
            (FloatAccumulators::Counts(all), FloatAccumulators::Counts(others)) => {
                each(all, others, |count, other| *count += other)
            }
            (FloatAccumulators::Deviations(all), FloatAccumulators::Deviations(others)) => {
                each(all, others, RunningVariance::merge)
            }
            _ => debug_assert!(false, "states of different operators"),
        }
        if self.histograms.is_empty() {
            (self.histograms, self.metric) = (other.histograms, other.metric);
            return;
        }
        for (state, other_state) in self.histograms.iter_mut().zip(other.histograms) {
            let HistogramAccumulator { total, sum, count, incompatible, reset, not_reset } = other_state;
            state.reset |= reset;
            state.not_reset |= not_reset;
            state.count += count;
            state.sum.merge(sum);
            state.incompatible |= incompatible;
            if let Some(total) = total {
                state.add(&total, &other.metric, annotate);
            }
        }
    }

    /// Whether a decoded state belongs to operator `op` and has `steps` steps.
    pub fn is_compatible(&self, op: AggregateOperator, steps: usize) -> bool {
        let like = discriminant(&GroupFold::new(op, 0).numbers);
        let histograms = self.histograms.len();
        self.op == op
            && like == discriminant(&self.numbers)
            && self.step_count() == steps
            && (histograms == 0 || histograms == steps)
    }

    /// The approximate size of the histograms in bytes, for budgets.
    pub fn histogram_bytes(&self) -> usize {
        let size = |state: &HistogramAccumulator| {
            size_of::<HistogramAccumulator>() + state.total.as_ref().map_or(0, |total| total.size())
        };
        self.histograms.iter().map(size).sum()
    }

    fn step_count(&self) -> usize {
        match &self.numbers {
            FloatAccumulators::Sums(v) => v.len(),
            FloatAccumulators::Means(v) => v.len(),
            FloatAccumulators::Extremes(v) => v.len(),
            FloatAccumulators::Counts(v) => v.len(),
            FloatAccumulators::Deviations(v) => v.len(),
        }
    }

    pub fn finish(self, labels: Labels, annotate: AnnotationSink<'_>) -> SeriesColumn {
        let steps = self.step_count();
        let mut column = SeriesColumn::new(labels, steps);
        for step in 0..steps {
            let number = match &self.numbers {
                FloatAccumulators::Sums(sums) => (!is_absent(sums[step].sum)).then(|| sums[step].value()),
                FloatAccumulators::Means(means) => (means[step].count() > 0.0).then(|| means[step].value()),
                FloatAccumulators::Extremes(extremes) => (!is_absent(extremes[step])).then_some(extremes[step]),
                FloatAccumulators::Counts(counts) => {
                    (counts[step] > 0.0).then(|| if self.op == AggregateOperator::Group { 1.0 } else { counts[step] })
                }
                FloatAccumulators::Deviations(deviations) => (deviations[step].count() > 0.0).then(|| match self.op {
                    AggregateOperator::Stddev => deviations[step].variance().sqrt(),
                    _ => deviations[step].variance(),
                }),
            };
            let histograms = self.histograms.get(step);
            let total = histograms.and_then(|h| h.total.as_ref());
            match (number, histograms.zip(total)) {
                (Some(_), Some(_)) => annotate(EvalAnnotation::MixedInAggregation),
                (Some(number), None) => column.set(step, number),
                (None, Some((state, total))) if !state.incompatible => {
                    if state.reset && state.not_reset {
                        annotate(EvalAnnotation::ResetCollision { during: "aggregation" });
                    }
                    let mut total = NativeHistogram::clone(total);
                    total.sum = state.sum.value();
                    if self.op == AggregateOperator::Avg {
                        total.divide(state.count);
                    }
                    column.set_histogram(step, Arc::new(total));
                }
                _ => {}
            }
        }
        column
    }
}

#[inline]
fn add_to_sum(sum: &mut KahanSum, value: f64) {
    match is_absent(sum.sum) {
        true => *sum = KahanSum::new(value),
        false => sum.add(value),
    }
}

/// Replaces `best` if `value` is better. NaN loses against every number; [`ABSENT`] is a NaN too.
fn update_extreme(best: &mut f64, value: f64, is_min: bool) {
    let better = if is_min { value < *best } else { value > *best };
    if better || best.is_nan() {
        *best = value;
    }
}
