//! Spans whose partner in a call may be in another table.
//!
//! The client and the server of a call send their spans separately, so these are often stored apart. Counts therefore
//! keep such spans as open ends, which are paired when counts are joined. An end is closed when a query has seen all
//! counts, or when there are too many. Only then does it count as a call without a partner.

use crate::cells::interval_of;
use crate::durations::CALL_BOUNDS;
use crate::keys::{CallCountKey, CallSide, ConnectionType, GraphNode};
use crate::series_collector::{CountSlot, SeriesCollector};
use crate::weight::ExtraWeight;
use hashbrown::HashMap;
use model::TimeRange;
use spans::{SpanId, TraceId};
use std::sync::Arc;

/// Spans that start further apart are no pair. A query thus knows how far around its range partners can be.
pub const MAX_CALL_DELAY_NANOS: i64 = 6 * 3600 * 1_000_000_000;
/// How many callers, and how many callees, are kept that probably have a partner elsewhere.
const MAX_LIKELY_ENDS: usize = 32_768;
/// How many are kept of the others: calls of databases, roots, and clients that have a server already.
const MAX_UNLIKELY_ENDS: usize = 512;

/// Identifies a span. Stored counts depend on it, so it never changes.
pub fn span_hash(trace_id: TraceId, span_id: SpanId) -> u64 {
    xxhash_rust::xxh3::xxh3_64_with_seed(&trace_id.0.to_be_bytes(), span_id.0)
}

/// What the service graph needs of a span.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct CallSpan {
    pub start: i64,
    /// See [`span_hash`].
    pub hash: u64,
    pub nanos: u64,
    pub extra_weight: ExtraWeight,
    pub node: GraphNode,
    /// A producer or a consumer.
    pub is_messaging: bool,
    pub is_failed: bool,
}

impl CallSpan {
    pub fn is_near(&self, other: &CallSpan) -> bool {
        self.start.abs_diff(other.start) <= MAX_CALL_DELAY_NANOS as u64
    }
}

/// A client or a producer.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct CallerEnd {
    pub span: CallSpan,
    pub state: CallerState,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum CallerState {
    /// It can get more partners, as a message can have several consumers.
    Paired,
    UnknownPeer,
    Database(Arc<str>),
    VirtualNode(Arc<str>),
}

/// A server or a consumer without a partner. Its caller is its parent or, as in Zipkin, a client with the same id.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct CalleeEnd {
    pub span: CallSpan,
    pub parent: CalleeParent,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CalleeParent {
    Root,
    NoCaller,
    /// Has the parent's [`span_hash`].
    Missing(u64),
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OpenEnds {
    pub callers: Vec<CallerEnd>,
    pub callees: Vec<CalleeEnd>,
}

impl OpenEnds {
    pub fn extend_from(&mut self, other: &OpenEnds, times: TimeRange) {
        self.callers.extend(other.callers.iter().filter(|end| times.contains(end.span.start)).cloned());
        self.callees.extend(other.callees.iter().filter(|end| times.contains(end.span.start)).cloned());
    }

    pub fn count(&self) -> usize {
        self.callers.len() + self.callees.len()
    }

    /// Counts all pairs, and closes the ends beyond the limits.
    pub fn settle(&mut self, calls: &mut SeriesCollector<CallCountKey>) {
        self.pair(calls);
        let surplus = remove_surplus(&mut self.callers, |end| &end.span, CallerEnd::is_likely_to_pair);
        surplus.into_iter().for_each(|end| end.close(calls));
        let surplus = remove_surplus(&mut self.callees, |end| &end.span, |end| end.parent != CalleeParent::Root);
        surplus.into_iter().for_each(|end| end.close(calls));
    }

    /// Counts all pairs, and closes the other ends.
    pub fn close_all(mut self, calls: &mut SeriesCollector<CallCountKey>) {
        self.pair(calls);
        self.callers.into_iter().for_each(|end| end.close(calls));
        self.callees.into_iter().for_each(|end| end.close(calls));
    }

    fn pair(&mut self, calls: &mut SeriesCollector<CallCountKey>) {
        let OpenEnds { callers, callees } = self;
        if callees.is_empty() {
            return;
        }
        let by_hash: HashMap<u64, usize> = callers.iter().enumerate().map(|(at, end)| (end.span.hash, at)).collect();
        callees.retain(|callee| {
            let find = |hash: u64| by_hash.get(&hash).copied().filter(|at| callers[*at].span.is_near(&callee.span));
            let shared =
                find(callee.span.hash).filter(|at| !callers[*at].span.is_messaging && !callee.span.is_messaging);
            let parent = if let CalleeParent::Missing(hash) = callee.parent { find(hash) } else { None };
            let Some(at) = shared.or(parent) else { return true };
            count_pair(calls, &callers[at].span, &callee.span);
            callers[at].state = CallerState::Paired;
            false
        });
    }
}

impl CallerEnd {
    fn is_likely_to_pair(&self) -> bool {
        self.span.is_messaging || matches!(self.state, CallerState::UnknownPeer | CallerState::VirtualNode(_))
    }

    fn close(self, calls: &mut SeriesCollector<CallCountKey>) {
        let (peer, connection) = match self.state {
            CallerState::Paired | CallerState::UnknownPeer => return,
            CallerState::Database(name) => (name, ConnectionType::Database),
            CallerState::VirtualNode(name) => (name, ConnectionType::VirtualNode),
        };
        count_call(calls, [self.span.node.clone(), GraphNode::named(peer)], connection, &self.span, &self.span);
    }
}

impl CalleeEnd {
    fn close(self, calls: &mut SeriesCollector<CallCountKey>) {
        if self.parent == CalleeParent::Root {
            let nodes = [GraphNode::named("user".into()), self.span.node.clone()];
            count_call(calls, nodes, ConnectionType::VirtualNode, &self.span, &self.span);
        }
    }
}

pub fn count_pair(calls: &mut SeriesCollector<CallCountKey>, caller: &CallSpan, callee: &CallSpan) {
    let is_messaging = caller.is_messaging || callee.is_messaging;
    let connection = if is_messaging { ConnectionType::MessagingSystem } else { ConnectionType::Direct };
    count_call(calls, [caller.node.clone(), callee.node.clone()], connection, caller, callee);
}

/// Counts a call at the start of its callee. A span without a partner stands for both sides.
fn count_call(
    calls: &mut SeriesCollector<CallCountKey>,
    [client, server]: [GraphNode; 2],
    connection: ConnectionType,
    caller: &CallSpan,
    callee: &CallSpan,
) {
    let is_failed = caller.is_failed || callee.is_failed;
    let mut key = CallCountKey { client, server, connection, is_failed, side: CallSide::Client };
    // Both senders kept the call only if it passed the higher threshold.
    let extra_weight = caller.extra_weight.max(callee.extra_weight);
    let interval = interval_of(callee.start);
    for (side, nanos) in [(CallSide::Client, caller.nanos), (CallSide::Server, callee.nanos)] {
        key.side = side;
        let series = calls.position_of(&key);
        calls.count(CountSlot { series, interval, class: CALL_BOUNDS.bucket_of(nanos) }, nanos, extra_weight, None);
    }
}

/// Removes the ends beyond the limits. The oldest and the newest stay, because the neighbouring parts have their partners.
fn remove_surplus<E>(ends: &mut Vec<E>, span: impl Fn(&E) -> &CallSpan, is_likely: impl Fn(&E) -> bool) -> Vec<E> {
    let (likely, unlikely): (Vec<E>, Vec<E>) = ends.drain(..).partition(is_likely);
    let order = |end: &E| (span(end).start, span(end).hash);
    let mut surplus = Vec::new();
    for (mut group, limit) in [(likely, MAX_LIKELY_ENDS), (unlikely, MAX_UNLIKELY_ENDS)] {
        if group.len() > limit {
            let middle = limit / 2..group.len() - limit / 2;
            group.select_nth_unstable_by_key(middle.end, order);
            group[..middle.end].select_nth_unstable_by_key(middle.start, order);
            surplus.extend(group.drain(middle));
        }
        ends.append(&mut group);
    }
    surplus
}
