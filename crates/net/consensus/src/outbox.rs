//! Batches outgoing messages by peer.

use crate::message_batch::MessageBatch;
use crate::repair::message::RepairMessage;
use crate::state_machine::{NodeId, RaftTransport};
use crate::stats::JournalFill;
use model::GroupId;
use protobuf::Message as _;
use raft::eraftpb::Message;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The largest batch. A single message may be larger, if it carries one large entry.
const MAX_BATCH_BYTES: usize = 4 << 20;

pub(crate) struct Outbox {
    transport: Arc<dyn RaftTransport>,
    batches: BTreeMap<u64, PeerBatch>,
    pub messages: u64,
    pub sent_batches: u64,
}

#[derive(Default)]
struct PeerBatch {
    batch: MessageBatch,
    /// It has a message that must not wait.
    is_due: bool,
}

impl Outbox {
    pub(crate) fn new(transport: Arc<dyn RaftTransport>) -> Outbox {
        Outbox { transport, batches: BTreeMap::new(), messages: 0, sent_batches: 0 }
    }

    pub(crate) fn push(&mut self, group: GroupId, message: &Message) {
        self.add(group, message, true);
    }

    /// Adds a message that waits for another one to its peer, or for `release_deferred`.
    pub(crate) fn push_deferred(&mut self, group: GroupId, message: &Message) {
        self.add(group, message, false);
    }

    /// Makes the next flush send everything.
    pub(crate) fn release_deferred(&mut self) {
        for peer in self.batches.values_mut() {
            peer.is_due = true;
        }
    }

    fn add(&mut self, group: GroupId, message: &Message, is_due: bool) {
        let peer = self.batches.entry(message.to).or_default();
        peer.is_due |= is_due;
        let batch = &mut peer.batch;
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

    pub(crate) fn announce_fill(&self, fill: Option<JournalFill>) {
        self.transport.announce_fill(fill);
    }

    /// Sends the batches that are due.
    pub(crate) fn flush(&mut self) {
        for (to, peer) in &mut self.batches {
            if peer.is_due && peer.batch.messages > 0 {
                self.sent_batches += 1;
                self.transport.send(NodeId(*to), peer.batch.take());
            }
            peer.is_due = false;
        }
    }
}
