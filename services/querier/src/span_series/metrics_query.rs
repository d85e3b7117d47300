//! Runs a TraceQL metrics query. It reads span counts where they give the answer of the rows, and rows elsewhere.

use super::part_counts::{drop_repeats, load_span_counts};
use crate::error::QueryError;
use crate::trace_rows::TraceRows;
use crate::trace_rows::trace_reader::TraceReader;
use eval::EvalError;
use eval::source::SourceError;
use model::TimeRange;
use span_metrics::CountedAggregation;
use spans::SpanTable;
use std::sync::Arc;
use stored_traces::{TracePart, TraceSource, traceql_error, visit_part_matches, visit_whole_matches};
use traceql::metrics::{AggregationEvaluator, MetricsAnswer, MetricsOptions, PartialAggregate, evaluate_metrics};
use traceql::{MetricsExpr, TraceqlError};

/// Blocks. The answer stays charged to the query.
pub fn run_metrics_query(
    rows: &TraceRows,
    expr: &MetricsExpr,
    options: &MetricsOptions,
) -> Result<MetricsAnswer, QueryError> {
    let answer = evaluate_metrics(expr, options, &rows.eval_budget(), &mut |evaluator| {
        let reader = AggregationReader { rows, evaluator };
        reader.read_all().map_err(|error| TraceqlError::Eval(EvalError::Source(error)))
    });
    Ok(answer.map_err(traceql_error)?)
}

/// Passes the spans of one function to its evaluator.
struct AggregationReader<'a> {
    rows: &'a TraceRows,
    evaluator: &'a AggregationEvaluator<'a>,
}

impl AggregationReader<'_> {
    fn read_all(&self) -> Result<Vec<PartialAggregate>, SourceError> {
        let aggregation = self.evaluator.aggregation();
        let starts = self.evaluator.steps().starts();
        let pipeline = Some(&aggregation.pipeline);
        let new_partial = || self.evaluator.new_partial();
        if aggregation.needs_whole_traces() {
            return visit_whole_matches(self.rows, pipeline, starts, new_partial, self.row_visitor());
        }

        let mut counted = CountedAggregation::new(self.evaluator);
        let mut partials = Vec::new();
        for tenant in self.rows.tenants() {
            partials.extend(self.read_tenant(tenant, counted.as_mut())?);
        }
        Ok(partials)
    }

    fn read_tenant(
        &self,
        tenant: &TraceReader,
        counted: Option<&mut CountedAggregation<'_>>,
    ) -> Result<Vec<PartialAggregate>, SourceError> {
        let starts = tenant.rows().retention.clip(self.evaluator.steps().starts());
        let parts = drop_repeats(&tenant.open_parts(starts)?)?;
        let Some(counted) = counted.filter(|own| own.is_covered_by(&tenant.rows().limits.traces.dimensions)) else {
            return self.read_rows(&parts, starts);
        };

        let exact = counted.exact_range(starts);
        let mut partial = self.evaluator.new_partial();
        let mut counted_parts = Vec::new();
        let mut other_parts = Vec::new();
        for (part, counts) in parts.iter().zip(&load_span_counts(tenant.rows(), &parts)?.counts) {
            tenant.rows().budget.check()?;
            counted.add_sampled_out(&mut partial, counts, starts).map_err(traceql_error)?;
            match exact.filter(|exact| counted.can_replace_rows(counts, *exact)) {
                Some(exact) => {
                    counted.add_stored(&mut partial, counts, exact).map_err(traceql_error)?;
                    counted_parts.push(part.clone());
                }
                None => other_parts.push(part.clone()),
            }
        }
        let mut partials = self.read_rows(&other_parts, starts)?;
        for rest in exact.into_iter().flat_map(|exact| ranges_around(exact, starts)) {
            partials.extend(self.read_rows(&counted_parts, rest)?);
        }
        partials.push(partial);
        Ok(partials)
    }

    fn read_rows(&self, parts: &[Arc<TracePart>], starts: TimeRange) -> Result<Vec<PartialAggregate>, SourceError> {
        let pipeline = Some(&self.evaluator.aggregation().pipeline);
        visit_part_matches(self.rows, parts, pipeline, starts, || self.evaluator.new_partial(), self.row_visitor())
    }

    fn row_visitor(&self) -> impl Fn(&mut PartialAggregate, &dyn SpanTable, &[u32]) -> Result<(), SourceError> + Sync {
        move |partial, table, rows| self.evaluator.add_rows(partial, table, rows).map_err(traceql_error)
    }
}

/// Returns what `outer` has before and after `inner`.
fn ranges_around(inner: TimeRange, outer: TimeRange) -> impl Iterator<Item = TimeRange> {
    let before = (outer.min < inner.min).then(|| TimeRange::new(outer.min, inner.min - 1));
    let after = (inner.max < outer.max).then(|| TimeRange::new(inner.max + 1, outer.max));
    before.into_iter().chain(after)
}
