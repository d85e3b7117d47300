//! Finds the calls in a table: a client or producer with a server or consumer as its child.

use super::peers::PeerColumns;
use super::{CountedColumns, resource_names};
use crate::durations::elapsed_nanos;
use crate::keys::{CallCountKey, GraphNode, UNKNOWN_SERVICE};
use crate::open_ends::{CallSpan, CalleeEnd, CalleeParent, CallerEnd, CallerState, OpenEnds, count_pair, span_hash};
use crate::series_collector::SeriesCollector;
use spans::{ColumnResult, SpanId, SpanKind, SpanStatus, SpanTree, TraceId};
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
                        let caller = caller_ends.get(parents[row] as usize).copied().flatten();
                        match caller.filter(|at| ends.callers[*at].span.is_near(&span)) {
                            Some(at) => {
                                count_pair(calls, &ends.callers[at].span, &span);
                                ends.callers[at].state = CallerState::Paired;
                            }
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
