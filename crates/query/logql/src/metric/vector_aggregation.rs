//! Evaluates vector aggregations, sorting and `label_replace`.

use super::MetricEvaluation;
use super::series_stream::StreamPlan;
use crate::ast::{LabelReplace, MetricExpr, RangeAggregation, RangeOp, VectorAggregation, VectorOp};
use crate::error::{LogqlError, LogqlParseError};
use eval::aggregate::{self, AggregateParam, SeriesAggregator, SeriesGrouping};
use eval::column::SeriesColumn;
use eval::merged_columns::MAX_LABEL_VALUE_BYTES;
use model::GoRegex;

impl MetricEvaluation<'_> {
    pub(super) fn eval_aggregation(&self, aggregation: &VectorAggregation) -> Result<Vec<SeriesColumn>, LogqlError> {
        if let Some((range, grouping)) = as_pushed_sum(aggregation) {
            return self.eval_range(range, Some(&grouping));
        }
        let columns = match (StreamPlan::new(&aggregation.inner), folding_op(aggregation.op)) {
            (Some(plan), Some(op)) => return self.fold_stream(&plan, aggregation, op),
            // The aggregator below only puts these in order.
            (Some(plan), None) if aggregation.op.needs_param() => self.select_from_stream(&plan, aggregation)?,
            _ => self.eval_columns(&aggregation.inner)?,
        };

        let op = match aggregation.op {
            VectorOp::Sum => aggregate::AggregateOperator::Sum,
            VectorOp::Avg => aggregate::AggregateOperator::Avg,
            VectorOp::Max => aggregate::AggregateOperator::Max,
            VectorOp::Min => aggregate::AggregateOperator::Min,
            VectorOp::Count => aggregate::AggregateOperator::Count,
            VectorOp::Stddev => aggregate::AggregateOperator::Stddev,
            VectorOp::Stdvar => aggregate::AggregateOperator::Stdvar,
            VectorOp::Topk | VectorOp::ApproxTopk => aggregate::AggregateOperator::TopK,
            VectorOp::Bottomk => aggregate::AggregateOperator::BottomK,
            VectorOp::Sort | VectorOp::SortDesc => {
                return self.sort_columns(columns, aggregation.op == VectorOp::SortDesc);
            }
        };
        let grouping = aggregation.grouping.clone().unwrap_or_default();
        let param = aggregation
            .param
            .map_or(AggregateParam::None, |k| AggregateParam::Numbers(vec![k as f64; self.grid.steps]));
        // Annotations concern native histograms, which log queries do not have.
        let mut folded = SeriesAggregator::new(op, grouping, param, self.grid.steps, self.budget, &mut |_| {})?;
        for column in columns {
            folded.push(column, &mut |_| {})?;
        }
        Ok(folded.finish(&mut |_| {}))
    }

    /// Sorts by value. Range queries have no single value to sort by and keep their order.
    fn sort_columns(&self, mut columns: Vec<SeriesColumn>, descending: bool) -> Result<Vec<SeriesColumn>, LogqlError> {
        if self.grid.steps == 1 {
            columns.retain(|column| column.has_value(0));
            self.budget.sort_columns(&mut columns, &|a, b| {
                let a = a.float(0).unwrap_or(f64::NAN);
                let b = b.float(0).unwrap_or(f64::NAN);
                // NaN comes last in both directions.
                a.is_nan().cmp(&b.is_nan()).then(if descending { b.total_cmp(&a) } else { a.total_cmp(&b) })
            })?;
        }
        Ok(columns)
    }

    /// Series that get equal labels stay apart, so an outer aggregation sees each of them. PromQL refuses this.
    pub(super) fn eval_label_replace(&self, replace: &LabelReplace) -> Result<Vec<SeriesColumn>, LogqlError> {
        let regex = GoRegex::new(&format!("^(?:{})$", replace.regex))
            .map_err(|error| LogqlParseError::without_position(error.to_string()))?
            .with_cancellation(Some(self.options.search_cancellation()));

        let mut columns = self.eval_columns(&replace.inner)?;
        for column in &mut columns {
            self.budget.check_cancelled()?;
            let Some(captures) = regex.captures(column.labels.value(&replace.source)) else { continue };
            let replaced = captures.expand(&replace.replacement, MAX_LABEL_VALUE_BYTES).map_err(|error| {
                eval::EvalError::execution(format!("cannot set the label {}: {error}", replace.destination))
            })?;
            self.budget.charge(replace.destination.len() + replaced.len())?;
            column.labels = column.labels.with(&replace.destination, &replaced);
        }
        Ok(columns)
    }
}

/// Returns the operand and the grouping of a `sum by (…)` that can group rows directly, without one series for each
/// label set.
pub(crate) fn as_pushed_sum(aggregation: &VectorAggregation) -> Option<(&RangeAggregation, SeriesGrouping)> {
    let MetricExpr::Range(range) = &aggregation.inner else { return None };
    let grouping = aggregation.grouping.clone().unwrap_or_default();
    let is_additive = match range.unwrap {
        None => matches!(range.op, RangeOp::Count | RangeOp::Rate | RangeOp::Bytes | RangeOp::BytesRate),
        Some(_) => matches!(range.op, RangeOp::Sum | RangeOp::Rate),
    };
    let is_pushed = aggregation.op == VectorOp::Sum && !grouping.without && range.grouping.is_none() && is_additive;
    is_pushed.then_some((&**range, grouping))
}

/// Returns the operation that computes over samples what `op` computes over series.
fn folding_op(op: VectorOp) -> Option<RangeOp> {
    match op {
        VectorOp::Sum => Some(RangeOp::Sum),
        VectorOp::Avg => Some(RangeOp::Avg),
        VectorOp::Max => Some(RangeOp::Max),
        VectorOp::Min => Some(RangeOp::Min),
        VectorOp::Count => Some(RangeOp::Count),
        VectorOp::Stddev => Some(RangeOp::Stddev),
        VectorOp::Stdvar => Some(RangeOp::Stdvar),
        VectorOp::Topk | VectorOp::Bottomk | VectorOp::ApproxTopk | VectorOp::Sort | VectorOp::SortDesc => None,
    }
}
