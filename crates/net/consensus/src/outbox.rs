//! Batches outgoing messages by peer.

use crate::message_batch::MessageBatch;
use crate::repair::message::RepairMessage;
use crate::state_machine::{NodeId, RaftTransport};
use model::GroupId;
use protobuf::Message as _;
use raft::eraftpb::Message;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The largest batch. A single message may be larger, if it carries one large entry.
const MAX_BATCH_BYTES: usize = 4 << 20;

pub(crate) struct Outbox {
    transport: Arc<dyn RaftTransport>,
    batches: BTreeMap<u64, MessageBatch>,
    pub messages: u64,
    pub sent_batches: u64,
}

impl Outbox {
    pub(crate) fn new(transport: Arc<dyn RaftTransport>) -> Outbox {
        Outbox { transport, batches: BTreeMap::new(), messages: 0, sent_batches: 0 }
    }

    pub(crate) fn push(&mut self, group: GroupId, message: &Message) {
        let batch = self.batches.entry(message.to).or_default();
        if batch.messages > 0 && batch.len() + message.compute_size() as usize > MAX_BATCH_BYTES {
            self.sent_batches += 1;
            self.transport.send(NodeId(message.to), batch.take());
        }
        batch.push(group, message);
        self.messages += 1;
    }

    pub(crate) fn send_repair(&self, to: NodeId, group: GroupId, message: &RepairMessage) {
        self.transport.send(to, message.encode(to, group));
    }

    /// Sends all pending batches.
    pub(crate) fn flush(&mut self) {
        for (to, batch) in self.batches.iter_mut().filter(|(_, batch)| batch.messages > 0) {
            self.sent_batches += 1;
            self.transport.send(NodeId(*to), batch.take());
        }
    }
}
