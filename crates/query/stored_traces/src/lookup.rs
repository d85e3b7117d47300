//! Finds a trace by its id: in the trace indexes of all parts at once, and then in its row groups at once.

use crate::budget::HeldBytes;
use crate::error::{ReadResult, column_error, traceql_error};
use crate::scan::joined_fragments::{ChosenFragments, JoinedFragments, count_trace_spans};
use crate::scan::part_set::{MAX_BATCH_GROUPS, PartSet};
use crate::source::TraceSource;
use eval::source::SourceError;
use model::TimeRange;
use spans::{OtlpWriter, SpanColumns, SpanTable, SpanTree, TraceId};
use traceql::SpansetPipeline;

/// The distance of a span that has no match above or below it.
const UNRELATED: u32 = u32::MAX;

/// Selects some spans of a trace and their surroundings. A depth of `None` is unlimited.
#[derive(Debug, Clone, Copy)]
pub struct TraceSpanFilter<'p> {
    pub pipeline: &'p SpansetPipeline,
    /// How many levels of descendants are kept.
    pub match_depth: Option<u32>,
    /// How many levels of ancestors are kept.
    pub ancestor_depth: Option<u32>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EncodedTrace {
    /// An `ExportTraceServiceRequest`. It stays charged to the query.
    pub otlp: Vec<u8>,
    /// The spans in `otlp`.
    pub spans: usize,
    /// Includes those that the filter has left out. It is 0 for an unknown trace.
    pub total_spans: usize,
}

/// Returns the spans of a trace, equal ones once. `range` only limits where it is looked for.
pub fn find_trace(
    source: &dyn TraceSource,
    id: TraceId,
    range: TimeRange,
    filter: Option<&TraceSpanFilter<'_>>,
) -> Result<EncodedTrace, SourceError> {
    let parts = PartSet::for_traces(source, range)?;
    let groups = parts.locate(&[id], TimeRange::ALL)?.concat();
    groups.iter().take(MAX_BATCH_GROUPS).for_each(|group| parts.prefetch_all_columns(*group));
    let chosen: Vec<_> = groups.iter().map(|group| ChosenFragments { group: *group, ids: vec![id] }).collect();
    let memory = parts.new_charge();
    let trace = match count_trace_spans(&parts, &groups, &[id])?[0] {
        0 => EncodedTrace::default(),
        spans if spans <= parts.limits.copied_spans => encode_small(&parts, &chosen, id, filter, &memory)?,
        spans => encode_large(&parts, &chosen, id, filter, &memory).map_err(|error| {
            let text = format!("cannot read trace {id} with {spans} spans: {}", error.text);
            SourceError { text, ..error }
        })?,
    };
    memory.keep_for_answer();
    Ok(trace)
}

fn encode_small(
    parts: &PartSet<'_>,
    chosen: &[ChosenFragments],
    id: TraceId,
    filter: Option<&TraceSpanFilter<'_>>,
    memory: &HeldBytes,
) -> ReadResult<EncodedTrace> {
    let joined = JoinedFragments::copy(parts, chosen)?;
    let (rows, mut trace) = select_spans(parts, &joined.table, filter)?;
    write_spans(&joined.table, id, &rows, &mut trace.otlp, memory)?;
    Ok(trace)
}

/// Orders and filters the trace by a few columns, and then writes the spans of one row group after the other.
fn encode_large(
    parts: &PartSet<'_>,
    chosen: &[ChosenFragments],
    id: TraceId,
    filter: Option<&TraceSpanFilter<'_>>,
    memory: &HeldBytes,
) -> ReadResult<EncodedTrace> {
    let joined = JoinedFragments::gather(parts, chosen)?;
    let (rows, mut trace) = select_spans(parts, &joined.table, filter)?;
    let mut group_rows = vec![Vec::new(); chosen.len()];
    for (source, row) in rows.into_iter().map(|row| joined.table.source_of(row)) {
        group_rows[source as usize].push(row);
    }
    drop(joined);
    for (fragments, rows) in chosen.iter().zip(group_rows).filter(|(_, rows)| !rows.is_empty()) {
        write_spans(&*parts.open(fragments.group)?, id, &rows, &mut trace.otlp, memory)?;
    }
    Ok(trace)
}

fn write_spans(
    table: &dyn SpanColumns,
    id: TraceId,
    rows: &[u32],
    out: &mut Vec<u8>,
    memory: &HeldBytes,
) -> ReadResult<()> {
    OtlpWriter::new(table).map_err(column_error)?.write_request(out, rows.iter().map(|row| (id, *row)));
    memory.add(out.len() - memory.bytes())
}

/// Returns the rows that a filter keeps of a table with one trace, and an answer with their number.
fn select_spans(
    parts: &PartSet<'_>,
    table: &dyn SpanTable,
    filter: Option<&TraceSpanFilter<'_>>,
) -> ReadResult<(Vec<u32>, EncodedTrace)> {
    let tree = table.tree().map_err(column_error)?;
    let rows = match filter {
        Some(filter) => {
            let matches = filter.pipeline.matching_rows(table, &parts.eval_budget).map_err(traceql_error)?;
            surrounding_rows(tree, matches.iter(), filter)
        }
        None => (0..tree.parents.len() as u32).collect(),
    };
    let trace = EncodedTrace { otlp: Vec::new(), spans: rows.len(), total_spans: tree.parents.len() };
    Ok((rows, trace))
}

/// Returns the matches and the rows within the filter's depths above and below them.
fn surrounding_rows(tree: &SpanTree, matches: impl Iterator<Item = u32>, filter: &TraceSpanFilter<'_>) -> Vec<u32> {
    let mut levels_below = vec![UNRELATED; tree.parents.len()];
    matches.for_each(|row| levels_below[row as usize] = 0);
    let mut levels_above = levels_below.clone();
    let children = tree.parents.iter().enumerate().filter(|(_, parent)| **parent != SpanTree::NO_PARENT);
    for (row, &parent) in children.clone() {
        levels_below[row] = levels_below[row].min(levels_below[parent as usize].saturating_add(1));
    }
    for (row, &parent) in children.rev() {
        levels_above[parent as usize] = levels_above[parent as usize].min(levels_above[row].saturating_add(1));
    }
    let is_within = |levels: u32, depth: Option<u32>| levels != UNRELATED && depth.is_none_or(|depth| levels <= depth);
    let is_kept = |row: &u32| {
        is_within(levels_below[*row as usize], filter.match_depth)
            || is_within(levels_above[*row as usize], filter.ancestor_depth)
    };
    (0..tree.parents.len() as u32).filter(is_kept).collect()
}
