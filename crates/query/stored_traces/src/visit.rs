//! Passes all matching spans, or all traces, of a range to a visitor on several threads.
//!
//! Each function returns the states that its threads have used, at least one. A pipeline of `None` selects everything.

pub(crate) mod shared;

use crate::error::{ReadResult, column_error, traceql_error};
use crate::part::TracePart;
use crate::scan::part_set::{PartSet, SpanGroupId};
use crate::scan::whole_traces::WholeTraceScan;
use crate::source::TraceSource;
use eval::source::SourceError;
use model::{TimeRange, lock};
use spans::{NumberField, RowLevel, SpanTable};
use std::sync::{Arc, Mutex, PoisonError};
use traceql::SpansetPipeline;

/// Takes a table and ascending rows of it, at least one.
pub(crate) type SpanVisitor<'v> = dyn Fn(&dyn SpanTable, &[u32]) -> ReadResult<()> + Sync + 'v;

/// Passes each matching span that starts in the range, as ascending rows of a table.
///
/// A span that is stored twice is passed twice, unless the pipeline needs whole traces.
pub fn visit_matches<S: Send>(
    source: &dyn TraceSource,
    pipeline: Option<&SpansetPipeline>,
    range: TimeRange,
    new_state: impl Fn() -> S + Sync,
    visit: impl Fn(&mut S, &dyn SpanTable, &[u32]) -> Result<(), SourceError> + Sync,
) -> Result<Vec<S>, SourceError> {
    match pipeline.is_some_and(SpansetPipeline::needs_whole_traces) {
        true => visit_whole_matches(source, pipeline, range, new_state, visit),
        false => visit_part_matches(source, &source.parts(range)?, pipeline, range, new_state, visit),
    }
}

/// Like [`visit_matches`], for some of the source's parts. The pipeline must not need whole traces.
pub fn visit_part_matches<S: Send>(
    source: &dyn TraceSource,
    parts: &[Arc<TracePart>],
    pipeline: Option<&SpansetPipeline>,
    range: TimeRange,
    new_state: impl Fn() -> S + Sync,
    visit: impl Fn(&mut S, &dyn SpanTable, &[u32]) -> Result<(), SourceError> + Sync,
) -> Result<Vec<S>, SourceError> {
    let parts = PartSet::new(source, parts.to_vec());
    with_states(new_state, visit, |visit| scan_spans(&parts, pipeline, range, visit))
}

/// Like [`visit_matches`], but each span is passed in a table that has its whole trace.
pub fn visit_whole_matches<S: Send>(
    source: &dyn TraceSource,
    pipeline: Option<&SpansetPipeline>,
    range: TimeRange,
    new_state: impl Fn() -> S + Sync,
    visit: impl Fn(&mut S, &dyn SpanTable, &[u32]) -> Result<(), SourceError> + Sync,
) -> Result<Vec<S>, SourceError> {
    let parts = PartSet::for_traces(source, range)?;
    with_states(new_state, visit, |visit| scan_spans_of_traces(&parts, pipeline, range, visit))
}

/// Like [`visit_whole_matches`], for a pipeline whose matches are among its own candidate rows. `may_match` takes the starts
/// of a row group.
pub fn visit_rare_matches<S: Send>(
    source: &dyn TraceSource,
    pipeline: &SpansetPipeline,
    range: TimeRange,
    may_match: impl Fn(TimeRange) -> bool,
    new_state: impl Fn() -> S + Sync,
    visit: impl Fn(&mut S, &dyn SpanTable, &[u32]) -> Result<(), SourceError> + Sync,
) -> Result<Vec<S>, SourceError> {
    let parts = PartSet::for_traces(source, range)?;
    with_states(new_state, visit, |visit| {
        let visit_traces = match_visitor(&parts, pipeline, range, visit);
        let scan = WholeTraceScan::new(&parts, Some(pipeline), range, &visit_traces);
        scan.run_on(&|meta| meta.starts.overlaps(range) && may_match(meta.starts))
    })
}

/// Passes each trace with a span that overlaps the range once and whole, as positions in the fragments of a table.
/// `candidates` is not evaluated, but traces that it cannot match may be left out.
pub fn visit_traces<S: Send>(
    source: &dyn TraceSource,
    candidates: Option<&SpansetPipeline>,
    range: TimeRange,
    new_state: impl Fn() -> S + Sync,
    visit: impl Fn(&mut S, &dyn SpanTable, &[usize]) -> Result<(), SourceError> + Sync,
) -> Result<Vec<S>, SourceError> {
    let parts = PartSet::for_traces(source, range)?;
    let visit = |state: &mut S, table: &dyn SpanTable, positions: &[u32]| {
        visit(state, table, &Vec::from_iter(positions.iter().map(|position| *position as usize)))
    };
    with_states(new_state, visit, |visit| WholeTraceScan::new(&parts, candidates, range, visit).run())
}

/// Runs a scan whose visitor borrows a state that no other thread is using.
fn with_states<S: Send>(
    new_state: impl Fn() -> S + Sync,
    visit: impl Fn(&mut S, &dyn SpanTable, &[u32]) -> ReadResult<()> + Sync,
    scan: impl FnOnce(&SpanVisitor<'_>) -> ReadResult<()>,
) -> ReadResult<Vec<S>> {
    let states = Mutex::new(vec![new_state()]);
    scan(&|table, rows| {
        let idle = lock(&states).pop();
        let mut state = idle.unwrap_or_else(&new_state);
        visit(&mut state, table, rows)?;
        lock(&states).push(state);
        Ok(())
    })?;
    Ok(states.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// Filters each row group by itself.
pub(crate) fn scan_spans(
    parts: &PartSet<'_>,
    pipeline: Option<&SpansetPipeline>,
    range: TimeRange,
    visit: &SpanVisitor<'_>,
) -> ReadResult<()> {
    scan_groups(parts, &starting_groups(parts, range), pipeline, range, visit)
}

fn starting_groups(parts: &PartSet<'_>, range: TimeRange) -> Vec<SpanGroupId> {
    parts.newest_groups(&|meta| meta.starts.overlaps(range))
}

fn scan_groups(
    parts: &PartSet<'_>,
    groups: &[SpanGroupId],
    pipeline: Option<&SpansetPipeline>,
    range: TimeRange,
    visit: &SpanVisitor<'_>,
) -> ReadResult<()> {
    let pipeline = pipeline.filter(|pipeline| !pipeline.matches_all());
    for groups in parts.batches(groups) {
        parts.run_tasks(groups.len(), &|task| {
            let starts = parts.meta(groups[task]).starts;
            if !parts.cutoff.admits(starts.max) {
                return Ok(());
            }
            let table = parts.open(groups[task])?;
            let mut rows = match pipeline {
                Some(pipeline) => pipeline.matching_rows(&*table, &parts.eval_budget).map_err(traceql_error)?.to_vec(),
                None => (0..table.row_count(RowLevel::Span).map_err(column_error)? as u32).collect(),
            };
            if starts.intersect(range) != starts {
                retain_starts(&*table, &mut rows, range)?;
            }
            if rows.is_empty() { Ok(()) } else { visit(&*table, &rows) }
        })?;
    }
    Ok(())
}

/// Evaluates whole traces. `parts` must come from [`PartSet::for_traces`].
pub(crate) fn scan_spans_of_traces(
    parts: &PartSet<'_>,
    pipeline: Option<&SpansetPipeline>,
    range: TimeRange,
    visit: &SpanVisitor<'_>,
) -> ReadResult<()> {
    let all = SpansetPipeline::default();
    let pipeline = pipeline.unwrap_or(&all);
    let visit_traces = match_visitor(parts, pipeline, range, visit);
    WholeTraceScan::new(parts, Some(pipeline), range, &visit_traces).run()
}

/// Returns a visitor of whole traces that passes on their matches which start in the range.
fn match_visitor(
    parts: &PartSet<'_>,
    pipeline: &SpansetPipeline,
    range: TimeRange,
    visit: &SpanVisitor<'_>,
) -> impl Fn(&dyn SpanTable, &[u32]) -> ReadResult<()> + Sync {
    move |table, positions| {
        let mut rows = pipeline.matching_rows_in(table, positions, &parts.eval_budget).map_err(traceql_error)?.to_vec();
        retain_starts(table, &mut rows, range)?;
        if rows.is_empty() { Ok(()) } else { visit(table, &rows) }
    }
}

fn retain_starts(table: &dyn SpanTable, rows: &mut Vec<u32>, range: TimeRange) -> ReadResult<()> {
    if !rows.is_empty() {
        let starts = table.numbers(NumberField::Start).map_err(column_error)?;
        rows.retain(|row| range.contains(starts[*row as usize]));
    }
    Ok(())
}
