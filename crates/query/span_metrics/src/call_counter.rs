//! Counts calls between services.

use crate::cells::interval_of;
use crate::durations::CALL_BOUNDS;
use crate::keys::{CallCountKey, CallSide, ConnectionType, GraphNode};
use crate::series_collector::{CountSlot, SeriesCollector};
use crate::weight::ExtraWeight;
use hashbrown::HashMap;
use spans::{SpanId, TraceId};

/// Spans that start further apart are no pair. A query thus knows how far around its range partners can be.
pub const MAX_CALL_DELAY_NANOS: i64 = 6 * 3600 * 1_000_000_000;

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
    pub fn end(&self) -> i64 {
        self.start.saturating_add_unsigned(self.nanos)
    }

    pub fn is_near(&self, other: &CallSpan) -> bool {
        self.start.abs_diff(other.start) <= MAX_CALL_DELAY_NANOS as u64
    }
}

/// The addresses of the name and the namespace of both nodes, the connection, and whether the call has failed.
type CallIdentity = ([[usize; 2]; 2], ConnectionType, bool);

/// Most calls share their names with many others, so it finds their series by the addresses of these.
pub struct CallCounter<'c> {
    calls: &'c mut SeriesCollector<CallCountKey>,
    /// The series of both sides. The nodes keep their addresses from being used again.
    positions: HashMap<CallIdentity, ([u32; 2], [GraphNode; 2])>,
    user: GraphNode,
}

impl<'c> CallCounter<'c> {
    pub fn new(calls: &'c mut SeriesCollector<CallCountKey>) -> CallCounter<'c> {
        CallCounter { calls, positions: HashMap::new(), user: GraphNode::named("user".into()) }
    }

    pub fn count_pair(&mut self, caller: &CallSpan, callee: &CallSpan) {
        let is_messaging = caller.is_messaging || callee.is_messaging;
        let connection = if is_messaging { ConnectionType::MessagingSystem } else { ConnectionType::Direct };
        self.count([&caller.node, &callee.node], connection, [caller, callee]);
    }

    pub fn count_root(&mut self, root: &CallSpan) {
        let user = self.user.clone();
        self.count([&user, &root.node], ConnectionType::VirtualNode, [root, root]);
    }

    /// Counts a call when both its spans have ended. A span without a partner stands for both sides.
    pub fn count(&mut self, nodes: [&GraphNode; 2], connection: ConnectionType, [caller, callee]: [&CallSpan; 2]) {
        let is_failed = caller.is_failed || callee.is_failed;
        let (sides, _) = self.positions.entry((nodes.map(addresses_of), connection, is_failed)).or_insert_with(|| {
            let sides = [CallSide::Client, CallSide::Server].map(|side| {
                let [client, server] = nodes.map(GraphNode::clone);
                self.calls.position_of(&CallCountKey { client, server, connection, is_failed, side })
            });
            (sides, nodes.map(GraphNode::clone))
        });

        // Both spans were kept only if the call passed the higher threshold.
        let extra_weight = caller.extra_weight.max(callee.extra_weight);
        let interval = interval_of(caller.end().max(callee.end()));
        for (series, nanos) in [(sides[0], caller.nanos), (sides[1], callee.nanos)] {
            let slot = CountSlot { series, interval, lag: 0, class: CALL_BOUNDS.bucket_of(nanos) };
            self.calls.count(slot, nanos, extra_weight, None);
        }
    }
}

fn addresses_of(node: &GraphNode) -> [usize; 2] {
    [Some(&node.name), node.namespace.as_ref()].map(|name| name.map_or(0, |name| name.as_ptr().addr()))
}
