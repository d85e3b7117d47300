//! Runs a TraceQL metrics query. It reads span counts where they give the answer of the rows, and rows elsewhere.

use super::part_counts::{LoadedSpanCounts, drop_repeats, load_span_counts};
use crate::error::QueryError;
use crate::trace_rows::TraceRows;
use crate::trace_rows::shared_scans::row_visitor;
use crate::trace_rows::trace_reader::TraceReader;
use eval::EvalError;
use eval::source::SourceError;
use model::TimeRange;
use span_metrics::{CountedAggregation, SpanCounts};
use std::sync::Arc;
use stored_traces::{
    TracePart, TraceSource, share_part_matches, share_whole_matches, traceql_error, visit_part_matches,
    visit_rare_matches, visit_whole_matches,
};
use traceql::metrics::{AggregationEvaluator, MetricsAnswer, MetricsOptions, PartialAggregate, evaluate_metrics};
use traceql::{MetricsExpr, TraceqlError};

/// `query` is the text of `expr`. Blocks. The answer stays charged to the query.
pub fn run_metrics_query(
    rows: &TraceRows,
    query: &str,
    expr: &MetricsExpr,
    options: &MetricsOptions,
) -> Result<MetricsAnswer, QueryError> {
    let answer = evaluate_metrics(expr, options, &rows.eval_budget(), &mut |evaluator| {
        let reader = AggregationReader { rows, query, evaluator };
        reader.read_all().map_err(|error| TraceqlError::Eval(EvalError::Source(error)))
    });
    Ok(answer.map_err(traceql_error)?)
}

/// Passes the spans of one function to its evaluator.
struct AggregationReader<'a> {
    rows: &'a TraceRows,
    query: &'a str,
    evaluator: &'a AggregationEvaluator<'a>,
}

impl AggregationReader<'_> {
    fn read_all(&self) -> Result<Vec<PartialAggregate>, SourceError> {
        let aggregation = self.evaluator.aggregation();
        let starts = self.evaluator.steps().starts();
        if aggregation.needs_whole_traces() {
            return self.read_whole_traces(starts);
        }

        let open = |tenant| Ok((tenant, drop_repeats(&TraceReader::open_parts(tenant, starts)?)?));
        let mut counted = CountedAggregation::new(self.evaluator);
        let mut partials = Vec::new();
        let mut loaded = Vec::new();
        let mut has_uncounted_parts = false;
        for (tenant, parts) in self.rows.map_tenants(starts, open)? {
            match &mut counted {
                Some(counted) if counted.is_covered_by(&tenant.rows().limits.traces.dimensions) => {
                    loaded.push(self.read_counted(tenant, &parts, counted, &mut partials)?);
                }
                _ => {
                    has_uncounted_parts |= !parts.is_empty();
                    partials.extend(self.read_rows(&parts, starts, self.rows.check_sampling(&parts, starts)?)?);
                }
            }
        }

        let all_counts = || loaded.iter().flat_map(|own| &own.counts);
        let may_have_orphans =
            |starts| has_uncounted_parts || all_counts().any(|counts| counts.may_have_orphans(starts));
        partials.extend(self.read_entries(may_have_orphans)?);
        Ok(partials)
    }

    fn read_whole_traces(&self, starts: TimeRange) -> Result<Vec<PartialAggregate>, SourceError> {
        let AggregationReader { rows, query, evaluator } = *self;
        let pipeline = &evaluator.aggregation().pipeline;
        let is_sampled = rows.check_sampling(&rows.parts(starts)?, starts)?;
        let shared = rows.aggregate_with_peers(query, evaluator, is_sampled, |peers, task| {
            share_whole_matches(rows, pipeline, starts, peers, task)
        })?;
        if let Some(partial) = shared {
            return Ok(vec![partial]);
        }
        visit_whole_matches(
            rows,
            Some(pipeline),
            starts,
            || evaluator.new_partial(),
            row_visitor(evaluator, is_sampled),
        )
    }

    fn read_counted(
        &self,
        tenant: &TraceReader,
        parts: &[Arc<TracePart>],
        counted: &mut CountedAggregation<'_>,
        partials: &mut Vec<PartialAggregate>,
    ) -> Result<LoadedSpanCounts, SourceError> {
        let starts = tenant.rows().retention.clip(self.evaluator.steps().starts());
        let loaded = load_span_counts(tenant.rows(), parts)?;

        // Either counts or weights make up for dropped spans. A merge can put the two into different parts.
        let has_dropped = |counts: &Arc<SpanCounts>| counted.can_add_sampled_out(counts, starts);
        let uses_weights = !loaded.counts.iter().all(has_dropped) && self.rows.check_sampling(parts, starts)?;

        let exact = counted.exact_range(starts);
        let mut partial = self.evaluator.new_partial();
        let mut counted_parts = Vec::new();
        let mut other_parts = Vec::new();
        for (part, counts) in parts.iter().zip(&loaded.counts) {
            tenant.rows().budget.check()?;
            if uses_weights && part.is_sampled() {
                other_parts.push(part.clone());
                continue;
            }
            counted.add_sampled_out(&mut partial, counts, starts).map_err(traceql_error)?;
            match exact.filter(|exact| counted.can_replace_rows(counts, *exact)) {
                Some(exact) => {
                    counted.add_stored(&mut partial, counts, exact).map_err(traceql_error)?;
                    counted_parts.push(part.clone());
                }
                None => other_parts.push(part.clone()),
            }
        }

        partials.extend(self.read_rows(&other_parts, starts, uses_weights)?);
        for rest in exact.into_iter().flat_map(|exact| ranges_around(exact, starts)) {
            partials.extend(self.read_rows(&counted_parts, rest, false)?);
        }
        partials.push(partial);
        Ok(loaded)
    }

    /// Reads the spans that count as roots because their trace has none. `may_have_any` takes a range of starts.
    fn read_entries(&self, may_have_any: impl Fn(TimeRange) -> bool) -> Result<Vec<PartialAggregate>, SourceError> {
        let starts = self.evaluator.steps().starts();
        let Some(entries) = self.evaluator.entries().filter(|_| may_have_any(starts)) else { return Ok(Vec::new()) };
        let visitor = row_visitor(self.evaluator, self.rows.check_sampling(&self.rows.parts(starts)?, starts)?);
        visit_rare_matches(self.rows, entries, starts, may_have_any, || self.evaluator.new_partial(), visitor)
    }

    fn read_rows(
        &self,
        parts: &[Arc<TracePart>],
        starts: TimeRange,
        is_sampled: bool,
    ) -> Result<Vec<PartialAggregate>, SourceError> {
        let AggregationReader { rows, query, evaluator } = *self;
        let shared = rows.aggregate_with_peers(query, evaluator, is_sampled, |peers, task| {
            share_part_matches(rows, parts, starts, peers, task)
        })?;
        if let Some(partial) = shared {
            return Ok(vec![partial]);
        }
        let pipeline = Some(&evaluator.aggregation().pipeline);
        visit_part_matches(
            rows,
            parts,
            pipeline,
            starts,
            || evaluator.new_partial(),
            row_visitor(evaluator, is_sampled),
        )
    }
}

/// Returns what `outer` has before and after `inner`.
fn ranges_around(inner: TimeRange, outer: TimeRange) -> impl Iterator<Item = TimeRange> {
    let before = (outer.min < inner.min).then(|| TimeRange::new(outer.min, inner.min - 1));
    let after = (inner.max < outer.max).then(|| TimeRange::new(inner.max + 1, outer.max));
    before.into_iter().chain(after)
}
