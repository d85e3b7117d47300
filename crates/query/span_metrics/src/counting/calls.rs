//! Finds the calls in a table: a client or producer with a server or consumer as its child, or a consumer that links to it.

use super::peers::PeerColumns;
use super::{CountedColumns, resource_names};
use crate::call_counter::{CallCounter, CallSpan, span_hash};
use crate::durations::elapsed_nanos;
use crate::keys::{CallCountKey, GraphNode, UNKNOWN_SERVICE};
use crate::open_ends::{CalleeEnd, CalleeParent, CallerEnd, CallerState, OpenEnds};
use crate::series_collector::SeriesCollector;
use spans::{ColumnResult, NumberField, RowLevel, SpanId, SpanKind, SpanStatus, SpanTree, TraceId, row_starts};
use std::sync::Arc;

/// If this is a dimension, it also tells nodes apart.
const SERVICE_NAMESPACE: &str = "service.namespace";

impl CountedColumns<'_> {
    /// Counts the pairs, and adds all callers and the callees without a partner to the open ends.
    pub fn count_calls(
        &self,
        dimensions: &[Arc<str>],
        calls: &mut SeriesCollector<CallCountKey>,
        ends: &mut OpenEnds,
    ) -> ColumnResult<()> {
        let parents = &self.table.tree()?.parents;
        let nodes = self.nodes(dimensions)?;
        let mut peers = PeerColumns::read(self.table)?;
        let mut counter = CallCounter::new(calls);
        let link_starts = match self.table.row_count(RowLevel::Link)? {
            0 => Vec::new(),
            _ => row_starts(self.table.numbers(NumberField::LinkCount)?),
        };

        let is_caller = |row: &usize| matches!(self.kind(*row), SpanKind::Client | SpanKind::Producer);
        ends.callers.reserve((0..parents.len()).filter(is_caller).count());
        // For each row that is a caller, its position among the ends.
        let mut caller_ends: Vec<Option<usize>> = vec![None; parents.len()];
        for fragment in self.fragments {
            for row in fragment.rows.clone().map(|row| row as usize) {
                match self.kind(row) {
                    SpanKind::Client | SpanKind::Producer => {
                        caller_ends[row] = Some(ends.callers.len());
                        let span = self.call_span(row, fragment.id, &nodes);
                        ends.callers.push(CallerEnd { span, state: peers.unpaired_state(row) });
                    }
                    SpanKind::Server | SpanKind::Consumer => {
                        let span = self.call_span(row, fragment.id, &nodes);
                        let linked = self.linked_spans(row, fragment.id, &link_starts)?;
                        let link_end =
                            |hash: &u64| CalleeEnd { span: span.clone(), parent: CalleeParent::Missing(*hash) };
                        ends.callees.extend(linked.iter().map(link_end));

                        let caller = caller_ends.get(parents[row] as usize).copied().flatten();
                        match caller.filter(|at| ends.callers[*at].span.is_near(&span)) {
                            Some(at) => {
                                counter.count_pair(&ends.callers[at].span, &span);
                                ends.callers[at].state = CallerState::Paired;
                            }
                            None if self.parent_ids[row] == 0 && !linked.is_empty() => {}
                            None => {
                                let parent = self.callee_parent(row, fragment.id, parents[row]);
                                ends.callees.push(CalleeEnd { span, parent });
                            }
                        }
                    }
                    SpanKind::Unspecified | SpanKind::Internal => {}
                }
            }
        }
        Ok(())
    }

    /// Returns the distinct hashes of the spans that a consumer links to, except its parent.
    fn linked_spans(&self, row: usize, trace_id: TraceId, link_starts: &[u32]) -> ColumnResult<Vec<u64>> {
        if link_starts.is_empty() || self.kind(row) != SpanKind::Consumer {
            return Ok(Vec::new());
        }
        let highs = self.table.numbers(NumberField::LinkTraceHigh)?;
        let lows = self.table.numbers(NumberField::LinkTraceLow)?;
        let ids = self.table.numbers(NumberField::LinkSpanId)?;

        let mut hashes = Vec::new();
        for link in link_starts[row] as usize..link_starts[row + 1] as usize {
            let linked_trace = TraceId::from_halves(highs[link], lows[link]);
            if ids[link] != 0 && (linked_trace, ids[link]) != (trace_id, self.parent_ids[row]) {
                hashes.push(span_hash(linked_trace, SpanId(ids[link] as u64)));
            }
        }
        hashes.sort_unstable();
        hashes.dedup();
        Ok(hashes)
    }

    /// Returns the node of each resource.
    fn nodes(&self, dimensions: &[Arc<str>]) -> ColumnResult<Vec<GraphNode>> {
        let namespaces = match dimensions.iter().any(|name| &**name == SERVICE_NAMESPACE) {
            true => resource_names(self.table, SERVICE_NAMESPACE)?,
            false => vec![None; self.services.len()],
        };
        let names = self.services.iter().map(|service| service.clone().unwrap_or_else(|| UNKNOWN_SERVICE.into()));
        Ok(names.zip(namespaces).map(|(name, namespace)| GraphNode { name, namespace }).collect())
    }

    fn call_span(&self, row: usize, trace_id: TraceId, nodes: &[GraphNode]) -> CallSpan {
        CallSpan {
            start: self.starts[row],
            hash: span_hash(trace_id, SpanId(self.ids[row] as u64)),
            nanos: elapsed_nanos(self.durations[row]),
            extra_weight: self.extra_weight(row),
            node: nodes[self.resources[row] as usize].clone(),
            is_messaging: matches!(self.kind(row), SpanKind::Producer | SpanKind::Consumer),
            is_failed: self.status(row) == SpanStatus::Error,
        }
    }

    fn callee_parent(&self, row: usize, trace_id: TraceId, parent_row: u32) -> CalleeParent {
        match (self.parent_ids[row], parent_row) {
            (0, _) => CalleeParent::Root,
            (id, SpanTree::NO_PARENT) => CalleeParent::Missing(span_hash(trace_id, SpanId(id as u64))),
            _ => CalleeParent::NoCaller,
        }
    }
}
