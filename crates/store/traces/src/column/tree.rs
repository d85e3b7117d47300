//! The structure of traces: which rows form a fragment, which row is the parent of which, and the ids that follow from that.

use super::{ColumnOutput, numbers, sum_lengths};
use crate::error::{TraceStoreError, require};
use block::EncodingForm;
use encoding::cursor::ByteCursor;
use spans::{SpanTree, TraceFragment, TraceId};
use std::ops::Range;

/// The parent id is the id of the parent row, or zero if there is none.
const PARENT_IMPLIED: i64 = 0;
/// It is the next one in a list.
const PARENT_LISTED: i64 = 1;
/// It is the last one that was taken from that list, as for the children of a span in another row group.
const PARENT_REPEATED: i64 = 2;

pub struct FragmentRows {
    pub rows: Range<u32>,
    pub rooted_rows: u32,
}

pub fn put_trace_ids(out: &mut ColumnOutput, fragments: &[TraceFragment]) -> Result<(), TraceStoreError> {
    for half in 0..2 {
        numbers::put(out, &fragments.iter().map(|fragment| fragment.id.halves()[half]).collect::<Vec<_>>())?;
    }
    Ok(())
}

pub fn read_trace_ids(cursor: &mut ByteCursor<'_>, traces: usize) -> Result<Vec<TraceId>, TraceStoreError> {
    let highs = numbers::read(cursor, traces)?;
    let lows = numbers::read(cursor, traces)?;
    Ok(highs.into_iter().zip(lows).map(|(high, low)| TraceId::from_halves(high, low)).collect())
}

/// Writes the sizes of the fragments, and for each span how many levels its parent is above the row before.
pub fn put_tree(out: &mut ColumnOutput, fragments: &[TraceFragment], tree: &SpanTree) -> Result<(), TraceStoreError> {
    let sizes = fragments.iter().map(|fragment| fragment.rows.len() as i64);
    let unrooted = sizes.clone().zip(fragments).map(|(size, fragment)| size - i64::from(fragment.rooted_rows));
    numbers::put(out, &sizes.collect::<Vec<_>>())?;
    numbers::put(out, &unrooted.collect::<Vec<_>>())?;
    let mut ascents = Vec::with_capacity(tree.parents.len());
    let mut path = Vec::new();
    for fragment in fragments {
        path.clear();
        for row in fragment.rows.clone() {
            let parent = tree.parents[row as usize];
            let depth = path.iter().rposition(|above| *above == parent).map_or(0, |position| position + 1);
            ascents.push((path.len() - depth) as i64);
            path.truncate(depth);
            path.push(row);
        }
    }
    numbers::put(out, &ascents)
}

/// Reads the beginning of what [`put_tree`] wrote.
pub fn read_fragment_rows(
    cursor: &mut ByteCursor<'_>,
    traces: usize,
    spans: usize,
) -> Result<Vec<FragmentRows>, TraceStoreError> {
    let sizes = numbers::read(cursor, traces)?;
    let unrooted = numbers::read(cursor, traces)?;
    require(sum_lengths(&sizes, spans) == Some(spans), "the traces of a row group do not cover its spans")?;
    let mut fragments = Vec::with_capacity(traces);
    let mut start = 0;
    for (size, unrooted) in sizes.into_iter().zip(unrooted) {
        require(size > 0 && (0..=size).contains(&unrooted), "a trace has an impossible number of spans")?;
        fragments.push(FragmentRows { rows: start..start + size as u32, rooted_rows: (size - unrooted) as u32 });
        start += size as u32;
    }
    Ok(fragments)
}

pub fn read_tree(cursor: &mut ByteCursor<'_>, traces: usize, spans: usize) -> Result<SpanTree, TraceStoreError> {
    let fragments = read_fragment_rows(cursor, traces, spans)?;
    let ascents = numbers::read(cursor, spans)?;
    let mut parents = Vec::with_capacity(spans);
    let mut path = Vec::new();
    for fragment in fragments {
        path.clear();
        for row in fragment.rows {
            let ascent = ascents[row as usize] as usize;
            require(ascent <= path.len(), "the parent of a span is outside of its trace")?;
            path.truncate(path.len() - ascent);
            parents.push(path.last().copied().unwrap_or(SpanTree::NO_PARENT));
            path.push(row);
        }
    }
    Ok(SpanTree::from_parents(parents))
}

fn implied_parent_ids<'c>(tree: &'c SpanTree, span_ids: &'c [i64]) -> impl Iterator<Item = i64> + 'c {
    tree.parents.iter().map(|parent| span_ids.get(*parent as usize).copied().unwrap_or(0))
}

pub fn put_parent_ids(
    out: &mut ColumnOutput,
    parent_ids: &[i64],
    tree: &SpanTree,
    span_ids: &[i64],
) -> Result<(), TraceStoreError> {
    if out.form == EncodingForm::Plain {
        numbers::put(out, &vec![PARENT_LISTED; parent_ids.len()])?;
        return numbers::put(out, parent_ids);
    }

    let mut listed = Vec::new();
    let source_of = |(id, implied): (&i64, i64)| {
        if *id == implied {
            PARENT_IMPLIED
        } else if listed.last() == Some(id) {
            PARENT_REPEATED
        } else {
            listed.push(*id);
            PARENT_LISTED
        }
    };
    let sources: Vec<i64> = parent_ids.iter().zip(implied_parent_ids(tree, span_ids)).map(source_of).collect();
    numbers::put(out, &sources)?;
    numbers::put(out, &listed)
}

pub fn read_parent_ids(
    cursor: &mut ByteCursor<'_>,
    tree: &SpanTree,
    span_ids: &[i64],
) -> Result<Vec<i64>, TraceStoreError> {
    let mut ids = numbers::read(cursor, span_ids.len())?;
    let listed_count = ids.iter().filter(|source| **source == PARENT_LISTED).count();
    let mut listed = numbers::read(cursor, listed_count)?.into_iter();
    let mut last_listed = 0;
    for (id, implied) in ids.iter_mut().zip(implied_parent_ids(tree, span_ids)) {
        if *id == PARENT_LISTED {
            last_listed = listed.next().unwrap_or_default();
        }
        *id = if *id == PARENT_IMPLIED { implied } else { last_listed };
    }
    Ok(ids)
}
