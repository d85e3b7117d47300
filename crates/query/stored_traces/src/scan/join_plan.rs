//! Divides traces into batches whose row groups fit into memory together.

use super::joined_fragments::{ChosenFragments, JoinedFragments, count_trace_spans, fragments_of};
use super::part_set::{PartSet, SpanGroupId};
use crate::error::{ReadResult, column_error};
use spans::{SpanTable, TraceId};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) struct LocatedTrace {
    pub id: TraceId,
    /// Sorted and not empty.
    pub groups: Vec<SpanGroupId>,
}

#[derive(Clone, Copy)]
enum JoinMethod {
    /// All traces are whole in one row group.
    InPlace,
    Gather,
    /// For traces that have few spans in each of very many row groups.
    Copy,
}

pub(crate) struct JoinBatch {
    method: JoinMethod,
    /// Sorted by row group. These may have other fragments of a very long trace, which belong to another batch.
    chosen: Vec<ChosenFragments>,
}

impl JoinBatch {
    fn new(method: JoinMethod, traces: &[LocatedTrace]) -> JoinBatch {
        let mut by_group: BTreeMap<SpanGroupId, Vec<TraceId>> = BTreeMap::new();
        for trace in traces {
            trace.groups.iter().for_each(|group| by_group.entry(*group).or_default().push(trace.id));
        }
        by_group.values_mut().for_each(|ids| ids.sort_unstable());
        JoinBatch { method, chosen: by_group.into_iter().map(|(group, ids)| ChosenFragments { group, ids }).collect() }
    }

    pub fn groups(&self) -> impl Iterator<Item = SpanGroupId> {
        self.chosen.iter().map(|fragments| fragments.group)
    }

    /// Passes a table in which the traces are whole, and the positions of their fragments.
    pub fn run(
        &self,
        parts: &PartSet<'_>,
        visit: impl Fn(&dyn SpanTable, Vec<u32>) -> ReadResult<()>,
    ) -> ReadResult<()> {
        let joined = match self.method {
            JoinMethod::InPlace => {
                let ChosenFragments { group, ids } = &self.chosen[0];
                let table = parts.open(*group)?;
                let positions = fragments_of(&*table, ids)?.map(|(position, _)| position).collect();
                return visit(&*table, positions);
            }
            JoinMethod::Gather => JoinedFragments::gather(parts, &self.chosen)?,
            JoinMethod::Copy => JoinedFragments::copy(parts, &self.chosen)?,
        };
        let count = joined.table.fragments().map_err(column_error)?.len();
        visit(&joined.table, (0..count as u32).collect())
    }
}

/// Returns batches that have each trace once.
pub(crate) fn plan_joins(parts: &PartSet<'_>, mut traces: Vec<LocatedTrace>) -> ReadResult<Vec<JoinBatch>> {
    traces.sort_unstable_by(|a, b| a.groups.cmp(&b.groups));
    let (whole, divided): (Vec<_>, Vec<_>) = traces.into_iter().partition(|trace| trace.groups.len() == 1);
    let (compact, scattered): (Vec<_>, Vec<_>) =
        divided.into_iter().partition(|trace| parts.count_spans(&trace.groups) <= parts.limits.open_spans);
    let by_group = whole.chunk_by(|a, b| a.groups == b.groups);
    let mut joins: Vec<_> = by_group.map(|traces| JoinBatch::new(JoinMethod::InPlace, traces)).collect();
    plan_compact(parts, &compact, &mut joins);
    plan_scattered(parts, scattered, &mut joins)?;
    Ok(joins)
}

fn plan_compact(parts: &PartSet<'_>, mut traces: &[LocatedTrace], joins: &mut Vec<JoinBatch>) {
    while !traces.is_empty() {
        let mut groups = BTreeSet::new();
        let mut spans = 0;
        let fitting = traces.iter().take_while(|trace| {
            let added = trace.groups.iter().filter(|group| groups.insert(**group));
            spans += added.map(|group| parts.meta(*group).spans as usize).sum::<usize>();
            spans <= parts.limits.open_spans
        });
        let (batch, rest) = traces.split_at(fitting.count());
        joins.push(JoinBatch::new(JoinMethod::Gather, batch));
        traces = rest;
    }
}

fn plan_scattered(parts: &PartSet<'_>, mut traces: Vec<LocatedTrace>, joins: &mut Vec<JoinBatch>) -> ReadResult<()> {
    traces.sort_unstable_by_key(|trace| trace.id);
    let groups: Vec<SpanGroupId> = JoinBatch::new(JoinMethod::Copy, &traces).groups().collect();
    let ids: Vec<TraceId> = traces.iter().map(|trace| trace.id).collect();
    let mut batch = Vec::new();
    let mut batch_spans = 0;
    for (trace, spans) in traces.into_iter().zip(count_trace_spans(parts, &groups, &ids)?) {
        if spans > parts.limits.copied_spans {
            joins.push(JoinBatch::new(JoinMethod::Gather, &[trace]));
            continue;
        }
        if batch_spans + spans > parts.limits.copied_spans {
            joins.push(JoinBatch::new(JoinMethod::Copy, &std::mem::take(&mut batch)));
            batch_spans = 0;
        }
        batch.push(trace);
        batch_spans += spans;
    }
    if !batch.is_empty() {
        joins.push(JoinBatch::new(JoinMethod::Copy, &batch));
    }
    Ok(())
}
