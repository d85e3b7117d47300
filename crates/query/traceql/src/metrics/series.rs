//! The series of a metrics query, while it is evaluated and in its answer.

use super::MetricsOptions;
use super::steps::MetricsSteps;
use crate::TraceqlValue;
use eval::EvalError;
use eval::budget::EvalBudget;
use serde::{Deserialize, Serialize};
use spans::TraceId;

pub(super) type StepLabels = Vec<(String, TraceqlValue)>;

#[derive(Debug, Clone, Default, PartialEq)]
pub struct MetricsAnswer {
    /// In the order of their labels.
    pub series: Vec<MetricsSeries>,
    /// There are more series than [`MetricsOptions::max_series`].
    pub is_truncated: bool,
    /// The number of spans that were aggregated one by one.
    pub inspected_spans: u64,
}

#[derive(Debug, Clone, PartialEq)]
pub struct MetricsSeries {
    pub labels: Vec<(String, TraceqlValue)>,
    /// Finite values at Unix nanoseconds. Only the series in which `compare` reports too many values has none.
    pub samples: Vec<(i64, f64)>,
    pub exemplars: Vec<MetricsExemplar>,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct MetricsExemplar {
    pub trace_id: TraceId,
    /// The start of the span in Unix nanoseconds.
    pub time: i64,
    /// The span's own value. If that cannot be compared with the series, as for `rate`, the series' value.
    pub value: f64,
}

#[derive(Debug, Clone)]
pub(super) struct StepSeries {
    pub labels: StepLabels,
    /// One for each step. NaN is a gap.
    pub values: Vec<f64>,
    /// Those with the value NaN take that of their step.
    pub exemplars: Vec<MetricsExemplar>,
}

impl StepSeries {
    /// Charges its memory until the query ends.
    pub fn new(labels: StepLabels, values: Vec<f64>, budget: &EvalBudget<'_>) -> Result<StepSeries, EvalError> {
        budget.check_cancelled()?;
        budget.charge(size_of::<StepSeries>() + labels_bytes(&labels) + size_of_val(&values[..]))?;
        Ok(StepSeries { labels, values, exemplars: Vec::new() })
    }

    fn into_answer(self, steps: &MetricsSteps) -> MetricsSeries {
        let StepSeries { labels, values, mut exemplars } = self;
        exemplars.retain_mut(|exemplar| {
            let sample = values[steps.position_of(exemplar.time)];
            if exemplar.value.is_nan() {
                exemplar.value = sample;
            }
            sample.is_finite() && exemplar.value.is_finite()
        });
        exemplars.sort_by_key(|exemplar| exemplar.time);
        let finite = values.into_iter().enumerate().filter(|(_, value)| value.is_finite());
        let samples = finite.map(|(position, value)| (steps.window(position).max, value)).collect();
        MetricsSeries { labels, samples, exemplars }
    }
}

impl MetricsAnswer {
    pub(super) fn set_series(
        &mut self,
        mut all: Vec<StepSeries>,
        options: &MetricsOptions,
        budget: &EvalBudget<'_>,
    ) -> Result<(), EvalError> {
        all.retain(|series| series.values.is_empty() || series.values.iter().any(|value| value.is_finite()));
        self.is_truncated |= all.len() > options.max_series;
        let mut answer_bytes = 0;
        for series in all.into_iter().take(options.max_series) {
            budget.check_cancelled()?;
            // Samples take twice the memory of the values that they replace.
            budget.charge(size_of_val(&series.values[..]))?;
            answer_bytes += labels_bytes(&series.labels) + 2 * size_of_val(&series.values[..]);
            self.series.push(series.into_answer(&options.steps));
        }
        budget.hold_answer(answer_bytes)
    }
}

fn labels_bytes(labels: &StepLabels) -> usize {
    size_of_val(&labels[..]) + labels.iter().map(|(name, value)| name.len() + value.heap_bytes()).sum::<usize>()
}
