//! Divides traces into batches whose row groups fit into memory together.

use super::joined_fragments::{JoinedFragments, count_trace_spans, fragments_of};
use super::part_set::{PartSet, SpanGroupId};
use crate::error::ReadResult;
use spans::{SpanTable, TraceId};
use std::collections::BTreeSet;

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
    /// Sorted.
    pub groups: Vec<SpanGroupId>,
    /// Sorted.
    ids: Vec<TraceId>,
}

impl JoinBatch {
    fn new(method: JoinMethod, traces: &[LocatedTrace]) -> JoinBatch {
        let groups: BTreeSet<SpanGroupId> = traces.iter().flat_map(|trace| &trace.groups).copied().collect();
        let mut ids: Vec<TraceId> = traces.iter().map(|trace| trace.id).collect();
        ids.sort_unstable();
        JoinBatch { method, groups: groups.into_iter().collect(), ids }
    }

    /// Passes a table in which the traces are whole, and the positions of their fragments.
    pub fn run(
        &self,
        parts: &PartSet<'_>,
        visit: impl Fn(&dyn SpanTable, Vec<u32>) -> ReadResult<()>,
    ) -> ReadResult<()> {
        let visit_table = |table: &dyn SpanTable| {
            visit(table, fragments_of(table, &self.ids)?.map(|(position, _)| position).collect())
        };
        match self.method {
            JoinMethod::InPlace => visit_table(&*parts.open(self.groups[0])?),
            JoinMethod::Gather => visit_table(&JoinedFragments::gather(parts, &self.groups, &self.ids)?.table),
            JoinMethod::Copy => visit_table(&JoinedFragments::copy(parts, &self.groups, &self.ids)?.table),
        }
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
    let all = JoinBatch::new(JoinMethod::Copy, &traces);
    let mut batch = Vec::new();
    let mut batch_spans = 0;
    for (trace, spans) in traces.into_iter().zip(count_trace_spans(parts, &all.groups, &all.ids)?) {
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
