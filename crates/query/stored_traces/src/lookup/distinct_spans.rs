//! Finds the spans of a trace that are equal or share an id, with one row group open at a time.

use crate::error::{ReadResult, column_error};
use crate::scan::part_set::{PartSet, SpanGroupId};
use model::MemoryReservation;
use spans::{NumberField, OtlpWriter, SharedSpanIds, SpanTable, TraceId};
use std::collections::HashSet;
use std::hash::{BuildHasher, RandomState};
use std::ops::Range;

/// The bytes of a span's id, and of its hash in a set if the id is repeated.
const COMPARED_SPAN_BYTES: usize = 32;

/// Returns for each row group the rows of the trace that equal no earlier span. `spans` includes those that do.
pub(super) fn distinct_rows(
    parts: &PartSet<'_>,
    groups: &[SpanGroupId],
    id: TraceId,
    spans: usize,
) -> ReadResult<Vec<Vec<u32>>> {
    let memory = parts.new_charge();
    memory.add(spans * COMPARED_SPAN_BYTES)?;
    let repeated_ids = find_repeated_ids(parts, groups, id, spans)?;
    // Senders cannot make spans collide, because they do not know the key.
    let hasher = RandomState::new();
    let mut seen = HashSet::new();
    let mut encoded = Vec::new();
    let mut group_rows = Vec::with_capacity(groups.len());
    for group in groups {
        let table = parts.open(*group)?;
        let span_ids = table.numbers(NumberField::SpanId).map_err(column_error)?;
        let has_own_id = |row: &u32| repeated_ids.binary_search(&span_ids[*row as usize]).is_err();
        let (mut rows, compared): (Vec<u32>, Vec<u32>) = trace_rows(&*table, id)?.partition(has_own_id);
        if !compared.is_empty() {
            let writer = OtlpWriter::new(&*table).map_err(column_error)?;
            for row in compared {
                parts.budget.check()?;
                encoded.clear();
                writer.write_request(&mut encoded, [(id, row)]);
                if seen.insert(hasher.hash_one(encoded.as_slice())) {
                    rows.push(row);
                }
            }
            rows.sort_unstable();
        }
        group_rows.push(rows);
    }
    Ok(group_rows)
}

/// The result is charged to `memory`.
pub(super) fn find_shared_ids(
    parts: &PartSet<'_>,
    groups: &[SpanGroupId],
    id: TraceId,
    spans: usize,
    memory: &MemoryReservation,
) -> ReadResult<SharedSpanIds> {
    let all_ids = parts.new_charge();
    all_ids.add(spans * size_of::<i64>())?;
    let repeated_ids = find_repeated_ids(parts, groups, id, spans)?;
    memory.add(repeated_ids.len() * COMPARED_SPAN_BYTES)?;

    let mut shared = SharedSpanIds::default();
    for group in groups.iter().filter(|_| !repeated_ids.is_empty()) {
        let table = parts.open(*group)?;
        shared.add_rows(&*table, trace_rows(&*table, id)?, &repeated_ids).map_err(column_error)?;
    }
    Ok(shared)
}

/// Returns the ids that several spans have, sorted.
fn find_repeated_ids(parts: &PartSet<'_>, groups: &[SpanGroupId], id: TraceId, spans: usize) -> ReadResult<Vec<i64>> {
    let mut all: Vec<i64> = Vec::with_capacity(spans);
    for group in groups {
        let table = parts.open(*group)?;
        let span_ids = table.numbers(NumberField::SpanId).map_err(column_error)?;
        all.extend(trace_rows(&*table, id)?.map(|row| span_ids[row as usize]));
    }
    all.sort_unstable();
    Ok(all.chunk_by(|a, b| a == b).filter(|equal| equal.len() > 1).map(|equal| equal[0]).collect())
}

fn trace_rows(table: &dyn SpanTable, id: TraceId) -> ReadResult<Range<u32>> {
    let fragment = table.fragments().map_err(column_error)?.iter().find(|fragment| fragment.id == id);
    Ok(fragment.map_or(0..0, |fragment| fragment.rows.clone()))
}
