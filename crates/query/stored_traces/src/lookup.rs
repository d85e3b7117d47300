//! Finds a trace by its id: in the trace indexes of all parts at once, and then in its row groups at once.
//!
//! A small trace is copied out of its row groups and ordered. A large one stays in them, and is encoded piece by piece.

mod distinct_spans;

use crate::error::{ReadResult, column_error, traceql_error};
use crate::scan::joined_fragments::{ChosenFragments, JoinedFragments, count_trace_spans};
use crate::scan::part_set::{MAX_BATCH_GROUPS, PartSet, SpanGroupId};
use crate::source::TraceSource;
use distinct_spans::{distinct_rows, find_shared_ids};
use eval::source::SourceError;
use model::{MemoryReservation, TimeRange};
use spans::{OtlpWriter, SharedSpanIds, SpanTable, SpanTree, TraceId};
use traceql::SpansetPipeline;

/// A trace with more OTLP is large, even if it has few spans.
const MAX_COPIED_BYTES: u64 = 16 << 20;
/// Each piece of a large trace repeats its resources and scopes.
const MAX_PIECE_SPANS: usize = 4096;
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

/// The spans of a trace, equal ones once.
pub struct FoundTrace<'s> {
    /// The spans in its pieces.
    pub spans: usize,
    /// Includes those that the filter has left out. It is 0 for an unknown trace.
    pub total_spans: usize,
    /// The size of all its pieces.
    pub otlp_bytes: usize,
    id: TraceId,
    parts: PartSet<'s>,
    /// The only piece of a small trace.
    encoded: Vec<u8>,
    /// The rows of a large trace.
    stored: Vec<(SpanGroupId, Vec<u32>)>,
    shared_ids: SharedSpanIds,
    memory: MemoryReservation,
}

/// Reads all spans of the trace, so an unreadable object fails this call and not a half-written answer. `range` only
/// limits where the trace is looked for.
pub fn find_trace<'s>(
    source: &'s dyn TraceSource,
    id: TraceId,
    range: TimeRange,
    filter: Option<&TraceSpanFilter<'_>>,
) -> Result<FoundTrace<'s>, SourceError> {
    let parts = PartSet::for_trace(source, id, range)?;
    let groups = parts.locate(&[id], TimeRange::ALL)?.concat();
    groups.iter().take(MAX_BATCH_GROUPS).for_each(|group| parts.prefetch_all_columns(*group));
    let spans = count_trace_spans(&parts, &groups, &[id])?[0];
    let mut trace = FoundTrace::new(id, parts);
    trace.read(&groups, spans, filter).map_err(|error| {
        let text = format!("cannot read trace {id} with {spans} spans: {}", error.text);
        SourceError { text, ..error }
    })?;
    Ok(trace)
}

/// Estimates the size of a trace by the row group with the largest spans.
fn is_small(parts: &PartSet<'_>, groups: &[SpanGroupId], spans: usize) -> bool {
    let metas = groups.iter().map(|group| parts.meta(*group));
    let span_bytes = metas.map(|meta| meta.raw_bytes / u64::from(meta.spans.max(1))).max().unwrap_or(0);
    spans <= parts.limits.copied_spans && span_bytes.saturating_mul(spans as u64) <= MAX_COPIED_BYTES
}

impl<'s> FoundTrace<'s> {
    fn new(id: TraceId, parts: PartSet<'s>) -> FoundTrace<'s> {
        let memory = parts.new_charge();
        FoundTrace {
            spans: 0,
            total_spans: 0,
            otlp_bytes: 0,
            id,
            parts,
            encoded: Vec::new(),
            stored: Vec::new(),
            shared_ids: SharedSpanIds::default(),
            memory,
        }
    }

    /// Passes the trace as `ExportTraceServiceRequest`s, which can be concatenated. Each is charged during its call.
    pub fn for_each_piece<E: From<SourceError>>(
        self,
        mut visit: impl FnMut(Vec<u8>) -> Result<(), E>,
    ) -> Result<(), E> {
        if self.encoded.is_empty() { self.encode_stored(visit) } else { visit(self.encoded) }
    }

    fn encode_stored<E: From<SourceError>>(&self, mut visit: impl FnMut(Vec<u8>) -> Result<(), E>) -> Result<(), E> {
        for batch in self.stored.chunks(MAX_BATCH_GROUPS) {
            batch.iter().for_each(|(group, _)| self.parts.prefetch_all_columns(*group));
            for (group, rows) in batch {
                let table = self.parts.open(*group)?;
                let writer = OtlpWriter::new(&*table).map_err(column_error)?.separating(&self.shared_ids);
                for rows in rows.chunks(MAX_PIECE_SPANS) {
                    let piece = self.encode_rows(&writer, rows);
                    let memory = self.parts.new_charge();
                    memory.add(piece.len()).map_err(SourceError::from)?;
                    visit(piece)?;
                }
            }
        }
        Ok(())
    }

    fn encode_rows(&self, writer: &OtlpWriter<'_>, rows: &[u32]) -> Vec<u8> {
        let mut piece = Vec::new();
        writer.write_request(&mut piece, rows.iter().map(|row| (self.id, *row)));
        piece
    }

    fn read(&mut self, groups: &[SpanGroupId], spans: usize, filter: Option<&TraceSpanFilter<'_>>) -> ReadResult<()> {
        self.shared_ids = find_shared_ids(&self.parts, groups, self.id, spans, &self.memory)?;
        match spans {
            0 => Ok(()),
            _ if is_small(&self.parts, groups, spans) => self.read_small(groups, filter),
            _ => self.read_large(groups, spans, filter),
        }
    }

    fn read_small(&mut self, groups: &[SpanGroupId], filter: Option<&TraceSpanFilter<'_>>) -> ReadResult<()> {
        let joined = JoinedFragments::copy(&self.parts, &choose_fragments(groups, self.id))?;
        let rows = self.select_spans(&joined.table, filter)?;
        let writer = OtlpWriter::new(&joined.table).map_err(column_error)?.separating(&self.shared_ids);
        self.encoded = self.encode_rows(&writer, &rows);
        self.otlp_bytes = self.encoded.len();
        Ok(self.memory.add(self.otlp_bytes)?)
    }

    fn read_large(
        &mut self,
        groups: &[SpanGroupId],
        spans: usize,
        filter: Option<&TraceSpanFilter<'_>>,
    ) -> ReadResult<()> {
        self.memory.add(2 * spans * size_of::<u32>())?;
        let group_rows = match filter {
            Some(filter) => self.filter_rows(groups, filter)?,
            None => self.all_rows(groups, spans)?,
        };
        self.stored = groups.iter().copied().zip(group_rows).filter(|(_, rows)| !rows.is_empty()).collect();
        let mut otlp_bytes = 0;
        self.encode_stored(|piece| -> ReadResult<()> {
            otlp_bytes += piece.len();
            Ok(())
        })?;
        self.otlp_bytes = otlp_bytes;
        Ok(())
    }

    /// Returns and counts the distinct rows of each row group.
    fn all_rows(&mut self, groups: &[SpanGroupId], spans: usize) -> ReadResult<Vec<Vec<u32>>> {
        let group_rows = distinct_rows(&self.parts, groups, self.id, spans)?;
        self.spans = group_rows.iter().map(Vec::len).sum();
        self.total_spans = self.spans;
        Ok(group_rows)
    }

    /// Like [`Self::all_rows`]. A filter needs the tree of the whole trace, so all row groups are open together.
    fn filter_rows(&mut self, groups: &[SpanGroupId], filter: &TraceSpanFilter<'_>) -> ReadResult<Vec<Vec<u32>>> {
        let joined = JoinedFragments::gather(&self.parts, &choose_fragments(groups, self.id))?;
        let mut group_rows = vec![Vec::new(); groups.len()];
        for row in self.select_spans(&joined.table, Some(filter))? {
            let (source, source_row) = joined.table.source_of(row);
            group_rows[source as usize].push(source_row);
        }
        Ok(group_rows)
    }

    /// Returns and counts the rows that a filter keeps of a table with the whole trace.
    fn select_spans(&mut self, table: &dyn SpanTable, filter: Option<&TraceSpanFilter<'_>>) -> ReadResult<Vec<u32>> {
        let tree = table.tree().map_err(column_error)?;
        let rows: Vec<u32> = match filter {
            Some(filter) => {
                let matches = filter.pipeline.matching_rows(table, &self.parts.eval_budget).map_err(traceql_error)?;
                surrounding_rows(tree, matches.iter(), filter)
            }
            None => (0..tree.parents.len() as u32).collect(),
        };
        self.spans = rows.len();
        self.total_spans = tree.parents.len();
        Ok(rows)
    }
}

fn choose_fragments(groups: &[SpanGroupId], id: TraceId) -> Vec<ChosenFragments> {
    groups.iter().map(|group| ChosenFragments { group: *group, ids: vec![id] }).collect()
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
