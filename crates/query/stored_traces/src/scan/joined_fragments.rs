//! Makes one table of the fragments that some traces have in several row groups.

use super::part_set::{MAX_BATCH_GROUPS, PartSet, SpanGroupId};
use crate::error::{ReadResult, column_error};
use eval::source::SourceError;
use model::{MemoryReservation, Reason};
use spans::{GatheredSpans, OtlpWriter, SpanBatch, SpanColumns, SpanRun, SpanTable, TraceFragment, TraceId};
use std::sync::Arc;

/// The bytes that ordering a span takes, and later its copies in a few columns.
const GATHERED_SPAN_BYTES: usize = 128;
/// The bytes of a span in all columns of numbers, before and after it is ordered.
const COPIED_SPAN_BYTES: usize = 400;

/// Some fragments of one row group.
pub(crate) struct ChosenFragments {
    pub group: SpanGroupId,
    /// Sorted.
    pub ids: Vec<TraceId>,
}

pub(crate) struct JoinedFragments {
    pub table: GatheredSpans,
    _memory: MemoryReservation,
}

impl JoinedFragments {
    /// Reads only the columns that are requested later, but keeps all row groups open. They are the sources of the table,
    /// in their order.
    pub fn gather(parts: &PartSet<'_>, chosen: &[ChosenFragments]) -> ReadResult<JoinedFragments> {
        let memory = parts.new_charge();
        let mut sources: Vec<Arc<dyn SpanColumns>> = Vec::new();
        let mut runs = Vec::new();
        for (source, ChosenFragments { group, ids }) in (0..).zip(chosen) {
            let table = parts.open(*group)?;
            runs.extend(fragments_of(&*table, ids)?.map(|(_, fragment)| SpanRun::of_fragment(source, fragment)));
            sources.push(table);
        }
        memory.add(runs.iter().map(|run| run.rows.len() * GATHERED_SPAN_BYTES).sum())?;
        Ok(JoinedFragments { table: GatheredSpans::new(sources, runs).map_err(column_error)?, _memory: memory })
    }

    /// Reads all columns, but of one row group at a time.
    pub fn copy(parts: &PartSet<'_>, chosen: &[ChosenFragments]) -> ReadResult<JoinedFragments> {
        let memory = parts.new_charge();
        let mut batch = SpanBatch::default();
        let mut request = Vec::new();
        for chosen in chosen.chunks(MAX_BATCH_GROUPS) {
            chosen.iter().for_each(|fragments| parts.prefetch_all_columns(fragments.group));
            for ChosenFragments { group, ids } in chosen {
                request.clear();
                let spans = write_traces(&*parts.open(*group)?, ids, &mut request)?;
                memory.add(2 * request.len() + spans * COPIED_SPAN_BYTES)?;
                batch.add_request(&request).map_err(|error| {
                    SourceError::new(Reason::Internal, format!("cannot copy stored spans: {error}"))
                })?;
            }
        }
        Ok(JoinedFragments { table: batch.finish(), _memory: memory })
    }
}

/// Appends the spans of some traces as OTLP, and returns their number.
fn write_traces(table: &dyn SpanTable, ids: &[TraceId], out: &mut Vec<u8>) -> ReadResult<usize> {
    let mut spans = Vec::new();
    for (_, fragment) in fragments_of(table, ids)? {
        spans.extend(fragment.rows.clone().map(|row| (fragment.id, row)));
    }
    let count = spans.len();
    if count > 0 {
        OtlpWriter::new(table).map_err(column_error)?.write_request(out, spans);
    }
    Ok(count)
}

/// Returns the fragments of some traces with their positions. `ids` must be sorted.
pub(crate) fn fragments_of<'t>(
    table: &'t dyn SpanTable,
    ids: &'t [TraceId],
) -> ReadResult<impl Iterator<Item = (u32, &'t TraceFragment)>> {
    let all = (0..).zip(table.fragments().map_err(column_error)?);
    Ok(all.filter(|(_, fragment)| ids.binary_search(&fragment.id).is_ok()))
}

/// Returns how many spans each trace has in the row groups. `ids` must be sorted.
pub(crate) fn count_trace_spans(
    parts: &PartSet<'_>,
    groups: &[SpanGroupId],
    ids: &[TraceId],
) -> ReadResult<Vec<usize>> {
    let mut counts = vec![0; ids.len()];
    for groups in groups.chunks(MAX_BATCH_GROUPS) {
        parts.announce(groups.to_vec());
        for group in groups {
            for fragment in parts.open(*group)?.fragments().map_err(column_error)? {
                if let Ok(position) = ids.binary_search(&fragment.id) {
                    counts[position] += fragment.rows.len();
                }
            }
        }
    }
    Ok(counts)
}
