//! Lets other queriers aggregate some of the spans. Each numbers its groups itself, so results name them by their values.

use super::{AggregationEvaluator, PartialAggregate};
use crate::metrics::{MetricsExemplar, MetricsOptions};
use crate::{MetricsExpr, MetricsFunction, SpanAggregation, TraceqlResult, TraceqlValue};
use eval::EvalError;
use eval::budget::EvalBudget;
use eval::source::SourceError;
use model::Reason;
use serde::{Deserialize, Serialize};

/// Like [`crate::metrics::AggregationFeed`]. It is also told whether the spans have weights of sampling.
type ShareFeed<'f> = dyn FnMut(&AggregationEvaluator<'_>, bool) -> TraceqlResult<Vec<PartialAggregate>> + 'f;

#[derive(Serialize, Deserialize)]
struct AggregationTask {
    number: usize,
    options: MetricsOptions,
    max_groups: usize,
    is_sampled: bool,
}

#[derive(Serialize, Deserialize)]
struct AggregatedShare {
    /// In the order of their numbers.
    groups: Vec<AggregatedGroup>,
    is_truncated: bool,
    exemplars: Vec<(u32, MetricsExemplar)>,
    inspected_spans: u64,
}

#[derive(Serialize, Deserialize)]
struct AggregatedGroup {
    key: Vec<TraceqlValue>,
    lines: Vec<(usize, Vec<f64>)>,
}

impl AggregationEvaluator<'_> {
    /// Returns a task for [`evaluate_aggregation_task`], or `None` for `compare` and for measured quantiles. Which values
    /// `compare` keeps depends on the order of all spans, and results have no place for durations.
    pub fn encode_task(&self, is_sampled: bool) -> Option<Vec<u8>> {
        if matches!(self.aggregation.function, MetricsFunction::Compare { .. }) || self.measures_quantiles() {
            return None;
        }
        let max_groups = self.groups.max_groups();
        postcard::to_vec(&AggregationTask { number: self.number, options: self.options, max_groups, is_sampled }).ok()
    }

    /// Merges the results of tasks. Returns `None`, and changes nothing, if they have more groups than the limit. The
    /// caller must then add their spans itself, because the shares may have left out different groups.
    pub fn merge_shares(&self, results: &[Vec<u8>]) -> TraceqlResult<Option<PartialAggregate>> {
        let mut shares: Vec<AggregatedShare> = Vec::new();
        for result in results {
            shares.push(postcard::from_bytes(result).map_err(invalid_message)?);
        }
        if shares.iter().any(|share| share.is_truncated) {
            return Ok(None);
        }
        let keys: Vec<&[TraceqlValue]> =
            shares.iter().flat_map(|share| &share.groups).map(|own| &own.key[..]).collect();
        let numbers = if self.aggregation.by.is_empty() {
            Some(vec![0; keys.len()])
        } else {
            self.groups.add_all(&keys, self.budget)?
        };
        let Some(numbers) = numbers else { return Ok(None) };

        let mut partial = self.new_partial();
        let mut rest = &numbers[..];
        for share in shares {
            let (own, later) = rest.split_at(share.groups.len());
            self.add_share(&mut partial, share, own)?;
            rest = later;
        }
        Ok(Some(partial))
    }

    /// `numbers` has the number that each group of the share has here.
    fn add_share(
        &self,
        partial: &mut PartialAggregate,
        share: AggregatedShare,
        numbers: &[u32],
    ) -> Result<(), EvalError> {
        for (group, number) in share.groups.into_iter().zip(numbers) {
            self.budget.check_cancelled()?;
            for (line, values) in group.lines {
                if !partial.values.has_line(line, values.len()) {
                    return Err(invalid_message("a result has other steps or another function"));
                }
                for (step, value) in values.into_iter().enumerate().filter(|(_, value)| !value.is_nan()) {
                    partial.values.add(*number, line, step, value, self.budget)?;
                }
            }
        }
        for (group, exemplar) in share.exemplars {
            let number = numbers.get(group as usize).ok_or_else(|| invalid_message("an exemplar has no group"))?;
            self.add_counted_exemplar(partial, *number, exemplar);
        }
        partial.inspected_spans += share.inspected_spans;
        Ok(())
    }

    fn into_share(self, partials: Vec<PartialAggregate>) -> Result<AggregatedShare, EvalError> {
        let PartialAggregate { mut values, exemplars, inspected_spans, .. } = self.merge(partials)?;
        let (numbers, is_truncated) = self.groups.finish();
        let mut keys: Vec<(Vec<TraceqlValue>, u32)> = numbers.into_iter().collect();
        if self.aggregation.by.is_empty() {
            keys.push((Vec::new(), 0));
        }
        keys.sort_unstable_by_key(|(_, number)| *number);

        let mut groups = Vec::new();
        for (key, number) in keys {
            groups.push(AggregatedGroup { key, lines: values.take_lines(number, self.budget) });
        }
        Ok(AggregatedShare { groups, is_truncated, exemplars: exemplars.into_candidates(), inspected_spans })
    }
}

/// Evaluates one function of `expr` with the spans that `feed` adds. Returns a result for
/// [`AggregationEvaluator::merge_shares`].
pub fn evaluate_aggregation_task(
    expr: &MetricsExpr,
    task: &[u8],
    budget: &EvalBudget<'_>,
    feed: &mut ShareFeed<'_>,
) -> TraceqlResult<Vec<u8>> {
    let AggregationTask { number, options, max_groups, is_sampled } =
        postcard::from_bytes(task).map_err(invalid_message)?;
    let mut all = Vec::new();
    list_aggregations(expr, &mut all);
    let aggregation = *all.get(number).ok_or_else(|| invalid_message("the query lacks the function"))?;

    // The sender adds the entries of traces without a root.
    let others = aggregation.split_entries().map(|(others, _)| others);
    let aggregation = others.as_ref().unwrap_or(aggregation);
    let evaluator = AggregationEvaluator::new(aggregation, number, None, &options, max_groups, budget);
    let partials = feed(&evaluator, is_sampled)?;
    Ok(postcard::to_vec(&evaluator.into_share(partials)?).map_err(invalid_message)?)
}

fn list_aggregations<'e>(expr: &'e MetricsExpr, all: &mut Vec<&'e SpanAggregation>) {
    match expr {
        MetricsExpr::Aggregation(aggregation) => all.push(aggregation),
        MetricsExpr::Number(_) => {}
        MetricsExpr::Arithmetic { left, right, .. } => {
            list_aggregations(left, all);
            list_aggregations(right, all);
        }
        MetricsExpr::TopK { input, .. } | MetricsExpr::BottomK { input, .. } | MetricsExpr::Threshold { input, .. } => {
            list_aggregations(input, all);
        }
    }
}

/// Tasks and results come from members of the same cluster, so an invalid one is not the user's mistake.
fn invalid_message(why: impl std::fmt::Display) -> EvalError {
    SourceError::new(Reason::Internal, format!("invalid task or result of a metrics query: {why}")).into()
}
