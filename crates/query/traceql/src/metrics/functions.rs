//! What each function keeps of the spans of a group, and the series that it makes of that.

use super::buckets::{self, BUCKET_COUNT};
use super::operators::named;
use super::series::{MetricsExemplar, StepLabels, StepSeries};
use super::step_values::{StepFold, StepValues};
use super::steps::MetricsSteps;
use crate::{Intrinsic, MetricsFunction, SpanAggregation, SpanField, TraceqlValue};
use eval::EvalError;
use eval::budget::EvalBudget;
use eval::duration_histogram::DurationHistogram;

pub(super) const DURATION: SpanField = SpanField::Intrinsic(Intrinsic::Duration);
pub(super) const VALUE_LINE: usize = 0;
/// An average has this beside the line of its sum.
pub(super) const COUNT_LINE: usize = 1;

/// The lines of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LineLayout {
    Count,
    Value(StepFold),
    Average,
    Buckets,
    /// No lines, but a [`DurationHistogram`] for each step.
    Durations,
}

impl LineLayout {
    pub fn of(function: &MetricsFunction, measures_quantiles: bool) -> LineLayout {
        match function {
            MetricsFunction::QuantileOverTime { .. } if measures_quantiles && function.operand() == Some(&DURATION) => {
                LineLayout::Durations
            }
            MetricsFunction::Rate | MetricsFunction::CountOverTime | MetricsFunction::Compare { .. } => {
                LineLayout::Count
            }
            MetricsFunction::MinOverTime(_) => LineLayout::Value(StepFold::Min),
            MetricsFunction::MaxOverTime(_) => LineLayout::Value(StepFold::Max),
            MetricsFunction::SumOverTime(_) => LineLayout::Value(StepFold::Sum),
            MetricsFunction::AvgOverTime(_) => LineLayout::Average,
            MetricsFunction::HistogramOverTime(_) | MetricsFunction::QuantileOverTime { .. } => LineLayout::Buckets,
        }
    }

    pub fn new_values(self, step_count: usize) -> StepValues {
        match self {
            LineLayout::Count | LineLayout::Durations => StepValues::new(StepFold::Sum, step_count, 1),
            LineLayout::Value(fold) => StepValues::new(fold, step_count, 1),
            LineLayout::Average => StepValues::new(StepFold::Sum, step_count, 2),
            LineLayout::Buckets => StepValues::new(StepFold::Sum, step_count, BUCKET_COUNT),
        }
    }
}

/// Makes the series of one group after the other.
pub(super) struct GroupSeriesBuilder<'b> {
    pub aggregation: &'b SpanAggregation,
    pub steps: MetricsSteps,
    pub budget: &'b EvalBudget<'b>,
}

impl GroupSeriesBuilder<'_> {
    /// Takes the values of `by`, and the lines, durations and exemplars of the group.
    pub fn build(
        &self,
        key: Vec<TraceqlValue>,
        lines: Vec<(usize, Vec<f64>)>,
        durations: &[DurationHistogram],
        exemplars: &[MetricsExemplar],
    ) -> Result<Vec<StepSeries>, EvalError> {
        let present = self.aggregation.by.iter().zip(key).filter(|(_, value)| *value != TraceqlValue::Nil);
        let labels: StepLabels = present.map(|(field, value)| (field.to_string(), value)).collect();
        match &self.aggregation.function {
            MetricsFunction::HistogramOverTime(_) => self.histogram(&labels, lines, exemplars),
            MetricsFunction::QuantileOverTime { quantiles, .. } => {
                self.quantiles(&labels, quantiles, &lines, durations, exemplars)
            }
            function => {
                let mut series = StepSeries::new(self.or_placeholder(labels), self.single_values(lines), self.budget)?;
                let unit = function.operand().map_or(f64::NAN, |_| self.unit());
                series.exemplars.extend(exemplars.iter().map(|exemplar| in_unit(exemplar, unit)));
                Ok(vec![series])
            }
        }
    }

    /// Every series needs a label.
    fn or_placeholder(&self, labels: StepLabels) -> StepLabels {
        match self.aggregation.by.first() {
            _ if !labels.is_empty() => labels,
            Some(field) => vec![(field.to_string(), TraceqlValue::Nil)],
            None => named(self.aggregation.function.name().to_owned()),
        }
    }

    /// Durations are aggregated as nanoseconds, and returned as seconds.
    fn unit(&self) -> f64 {
        self.aggregation.function.operand().map_or(1.0, |field| if is_duration(field) { 1e9 } else { 1.0 })
    }

    fn single_values(&self, lines: Vec<(usize, Vec<f64>)>) -> Vec<f64> {
        let mut lines = lines.into_iter().map(|(_, values)| values);
        let mut values = lines.next().unwrap_or_else(|| vec![f64::NAN; self.steps.count()]);
        if let Some(counts) = lines.next() {
            values.iter_mut().zip(counts).for_each(|(sum, count)| *sum /= count);
        }
        let function = &self.aggregation.function;
        if function.operand().is_none() {
            fill_gaps(&mut values);
        }
        let divisor = if *function == MetricsFunction::Rate { self.steps.seconds() } else { self.unit() };
        values.iter_mut().for_each(|value| *value /= divisor);
        values
    }

    fn histogram(
        &self,
        labels: &StepLabels,
        lines: Vec<(usize, Vec<f64>)>,
        exemplars: &[MetricsExemplar],
    ) -> Result<Vec<StepSeries>, EvalError> {
        let mut all = Vec::new();
        for (bucket, mut counts) in lines {
            fill_gaps(&mut counts);
            let labels = with_number(labels, "__bucket", buckets::upper_bound(bucket) / self.unit());
            let mut series = StepSeries::new(labels, counts, self.budget)?;
            let within = exemplars.iter().filter(|exemplar| buckets::bucket_of(exemplar.value) == bucket);
            series.exemplars.extend(within.map(|exemplar| in_unit(exemplar, self.unit())));
            all.push(series);
        }
        Ok(all)
    }

    fn quantiles(
        &self,
        labels: &StepLabels,
        fractions: &[f64],
        lines: &[(usize, Vec<f64>)],
        durations: &[DurationHistogram],
        exemplars: &[MetricsExemplar],
    ) -> Result<Vec<StepSeries>, EvalError> {
        let mut fractions = if lines.is_empty() && durations.is_empty() { Vec::new() } else { fractions.to_vec() };
        fractions.sort_by(f64::total_cmp);
        fractions.dedup();
        let unit = self.unit();
        let mut all = Vec::new();
        let mut counts = Vec::new();
        for fraction in fractions {
            let values = (0..self.steps.count()).map(|step| {
                if let Some(measured) = durations.get(step) {
                    return measured.quantile(fraction).unwrap_or(f64::NAN);
                }
                counts.clear();
                counts.extend(lines.iter().map(|(bucket, line)| (*bucket, line[step])).filter(|(_, n)| !n.is_nan()));
                buckets::quantile(fraction, &counts) / unit
            });
            all.push(StepSeries::new(with_number(labels, "p", fraction), values.collect(), self.budget)?);
        }
        for exemplar in exemplars.iter().map(|exemplar| in_unit(exemplar, unit)) {
            let distance =
                |series: &StepSeries| (series.values[self.steps.position_of(exemplar.time)] - exemplar.value).abs();
            if let Some(nearest) = all.iter_mut().min_by(|a, b| distance(a).total_cmp(&distance(b))) {
                nearest.exemplars.push(exemplar);
            }
        }
        Ok(all)
    }
}

fn is_duration(field: &SpanField) -> bool {
    match field {
        SpanField::Intrinsic(name) => {
            matches!(name, Intrinsic::Duration | Intrinsic::TraceDuration | Intrinsic::EventTimeSinceStart)
        }
        SpanField::Parent(field) => is_duration(field),
        SpanField::Attribute { .. } => false,
    }
}

fn in_unit(exemplar: &MetricsExemplar, unit: f64) -> MetricsExemplar {
    MetricsExemplar { value: exemplar.value / unit, ..*exemplar }
}

fn with_number(labels: &StepLabels, name: &str, number: f64) -> StepLabels {
    labels.iter().cloned().chain([(name.to_owned(), TraceqlValue::Double(number))]).collect()
}

fn fill_gaps(counts: &mut [f64]) {
    counts.iter_mut().filter(|count| count.is_nan()).for_each(|count| *count = 0.0);
}
