//! Evaluates metrics queries: series over time, computed from spans.
//!
//! [`evaluate_metrics`] walks the expression. For each function of spans, it hands an [`AggregationEvaluator`] to its
//! caller, who feeds it with rows or with stored counts, on any number of threads.

mod aggregation;
mod buckets;
mod compare;
mod exemplars;
mod functions;
mod groups;
mod operators;
mod series;
mod step_durations;
mod step_values;
mod steps;
#[cfg(test)]
mod tests;

pub use aggregation::shares::evaluate_aggregation_task;
pub use aggregation::{AggregationEvaluator, CountedSpans, PartialAggregate};
pub use series::{MetricsAnswer, MetricsExemplar, MetricsSeries};
pub use steps::{MAX_STEPS, MetricsSteps, MetricsStepsError};

use crate::{MetricsExpr, TraceqlResult};
use eval::budget::EvalBudget;
use serde::{Deserialize, Serialize};
use series::StepSeries;

pub const DEFAULT_MAX_SERIES: usize = 10_000;

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct MetricsOptions {
    pub steps: MetricsSteps,
    /// For each function of spans. At most 1,000 are returned.
    pub max_exemplars: usize,
    /// Further series are left out. Those that are returned are complete.
    pub max_series: usize,
    /// Whether quantiles of `duration` are measured, rather than interpolated between powers of two as in Tempo. Other
    /// queriers get no share of such a function.
    #[serde(skip)]
    pub measures_quantiles: bool,
}

/// Passes the spans that an aggregation's pipeline selects to the evaluator, and returns the partial results.
pub type AggregationFeed<'f> = dyn FnMut(&AggregationEvaluator<'_>) -> TraceqlResult<Vec<PartialAggregate>> + 'f;

/// # Errors
/// The query is cancelled, needs more memory than the budget has, or `feed` fails.
pub fn evaluate_metrics(
    expr: &MetricsExpr,
    options: &MetricsOptions,
    budget: &EvalBudget<'_>,
    feed: &mut AggregationFeed<'_>,
) -> TraceqlResult<MetricsAnswer> {
    // Operators such as `topk` are right only if they see all series, so only memory bounds their input.
    let max_groups = if matches!(expr, MetricsExpr::Aggregation(_)) { options.max_series } else { usize::MAX };
    let mut walk = ExprWalk { options, max_groups, budget, feed, next_number: 0, answer: MetricsAnswer::default() };
    let series = walk.evaluate(expr)?;
    walk.answer.set_series(series, options, budget)?;
    Ok(walk.answer)
}

struct ExprWalk<'w, 'f> {
    options: &'w MetricsOptions,
    max_groups: usize,
    budget: &'w EvalBudget<'w>,
    feed: &'w mut AggregationFeed<'f>,
    /// Functions of spans are numbered from left to right.
    next_number: usize,
    answer: MetricsAnswer,
}

impl ExprWalk<'_, '_> {
    /// Returns series in the order of their labels.
    fn evaluate(&mut self, expr: &MetricsExpr) -> TraceqlResult<Vec<StepSeries>> {
        let budget = self.budget;
        let mut series = match expr {
            MetricsExpr::Aggregation(aggregation) => {
                let (others, entries) = aggregation.split_entries().unzip();
                let aggregation = others.as_ref().unwrap_or(aggregation);
                let ExprWalk { options, max_groups, next_number: number, .. } = *self;
                let evaluator =
                    AggregationEvaluator::new(aggregation, number, entries.as_ref(), options, max_groups, budget);
                self.next_number += 1;
                let partials = (self.feed)(&evaluator)?;
                evaluator.finish(partials, &mut self.answer)?
            }
            MetricsExpr::Number(value) => {
                vec![StepSeries::new(Vec::new(), vec![*value; self.options.steps.count()], budget)?]
            }
            MetricsExpr::Arithmetic { op, left, right } => {
                operators::combine(*op, &self.evaluate(left)?, &self.evaluate(right)?, budget)?
            }
            MetricsExpr::TopK { input, count } => {
                operators::keep_first(self.evaluate(input)?, *count, |a, b| b.total_cmp(a), budget)?
            }
            MetricsExpr::BottomK { input, count } => {
                operators::keep_first(self.evaluate(input)?, *count, f64::total_cmp, budget)?
            }
            MetricsExpr::Threshold { input, op, value } => operators::keep_if(self.evaluate(input)?, *op, *value),
        };
        budget.sort_by(&mut series, |a, b| a.labels.cmp(&b.labels))?;
        Ok(series)
    }
}
