//! Evaluates vector aggregations, sorting and `label_replace`.

use super::MetricEvaluation;
use crate::ast::{GroupingClause, LabelReplace, MetricExpr, RangeOp, VectorAggregation, VectorOp};
use crate::error::{LogqlError, LogqlParseError};
use eval::aggregate::{self, AggregateParam, SeriesAggregator};
use eval::column::SeriesColumn;
use eval::merged_columns::{MAX_LABEL_VALUE_BYTES, MergedColumns};
use model::GoRegex;

impl MetricEvaluation<'_> {
    pub(super) fn eval_aggregation(&self, aggregation: &VectorAggregation) -> Result<Vec<SeriesColumn>, LogqlError> {
        if let Some(columns) = self.eval_pushed_sum(aggregation)? {
            return Ok(columns);
        }
        let columns = self.eval_columns(&aggregation.inner)?;
        let op = match aggregation.op {
            VectorOp::Sum => aggregate::AggregateOperator::Sum,
            VectorOp::Avg => aggregate::AggregateOperator::Avg,
            VectorOp::Max => aggregate::AggregateOperator::Max,
            VectorOp::Min => aggregate::AggregateOperator::Min,
            VectorOp::Count => aggregate::AggregateOperator::Count,
            VectorOp::Stddev => aggregate::AggregateOperator::Stddev,
            VectorOp::Stdvar => aggregate::AggregateOperator::Stdvar,
            // `approx_topk` may return the exact result.
            VectorOp::Topk | VectorOp::ApproxTopk => aggregate::AggregateOperator::TopK,
            VectorOp::Bottomk => aggregate::AggregateOperator::BottomK,
            VectorOp::Sort | VectorOp::SortDesc => {
                return self.sort_columns(columns, aggregation.op == VectorOp::SortDesc);
            }
        };
        let grouping = aggregation.grouping.as_ref();
        let grouping = aggregate::SeriesGrouping {
            without: grouping.is_some_and(|g| g.without),
            labels: grouping.map(|g| g.labels.clone()).unwrap_or_default(),
        };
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

    /// Evaluates `sum by (…)` over counts and sizes by grouping the rows directly, without one series for each label
    /// set. Returns `None` for other aggregations.
    fn eval_pushed_sum(&self, aggregation: &VectorAggregation) -> Result<Option<Vec<SeriesColumn>>, LogqlError> {
        let by = match &aggregation.grouping {
            None => GroupingClause { without: false, labels: Vec::new() },
            Some(grouping) if !grouping.without => grouping.clone(),
            Some(_) => return Ok(None),
        };
        match &aggregation.inner {
            MetricExpr::Range(range)
                if aggregation.op == VectorOp::Sum
                    && range.grouping.is_none()
                    && match range.unwrap {
                        None => {
                            matches!(range.op, RangeOp::Count | RangeOp::Rate | RangeOp::Bytes | RangeOp::BytesRate)
                        }
                        Some(_) => matches!(range.op, RangeOp::Sum | RangeOp::Rate),
                    } =>
            {
                self.eval_range(range, Some(&by)).map(Some)
            }
            _ => Ok(None),
        }
    }

    /// Sorts by value. Range queries have no single value to sort by and keep their order.
    fn sort_columns(&self, mut columns: Vec<SeriesColumn>, descending: bool) -> Result<Vec<SeriesColumn>, LogqlError> {
        if self.grid.steps == 1 {
            columns.retain(|column| column.has_value(0));
            self.budget.sort_by(&mut columns, |a, b| {
                let a = a.float(0).unwrap_or(f64::NAN);
                let b = b.float(0).unwrap_or(f64::NAN);
                // NaN comes last in both directions.
                a.is_nan().cmp(&b.is_nan()).then(if descending { b.total_cmp(&a) } else { a.total_cmp(&b) })
            })?;
        }
        Ok(columns)
    }

    pub(super) fn eval_label_replace(&self, replace: &LabelReplace) -> Result<Vec<SeriesColumn>, LogqlError> {
        let regex = GoRegex::new(&format!("^(?:{})$", replace.regex))
            .map_err(|error| LogqlParseError::without_position(error.to_string()))?;
        let columns = self.eval_columns(&replace.inner)?;
        // Series with equal labels are merged if they have no values at the same step.
        let mut merged = MergedColumns::new(self.budget);
        for mut column in columns {
            if let Some(captures) = regex.captures(column.labels.value(&replace.source)) {
                let replaced = captures.expand(&replace.replacement, MAX_LABEL_VALUE_BYTES).map_err(|error| {
                    eval::EvalError::execution(format!("cannot set the label {}: {error}", replace.destination))
                })?;
                column.labels = column.labels.with(&replace.destination, &replaced);
            }
            merged.push(column)?;
        }
        Ok(merged.into_columns())
    }
}
