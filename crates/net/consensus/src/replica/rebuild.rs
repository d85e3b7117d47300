//! Lets a replica return that has lost records, and so may have forgotten a vote or an acknowledgement.
//!
//! It takes no part in Raft until all other voters have reported their positions. Every candidate that it voted for
//! is among them, and so is a copy of every entry that it helped to commit. It then continues in a later term than any
//! of them, and votes as if it had the longest of their logs. The new term also makes the leader forget what this
//! replica had acknowledged.

use crate::outbox::Outbox;
use crate::raft_protobuf::decode_change;
use crate::repair::message::{PeerPosition, RepairMessage};
use crate::replica::RaftReplica;
use crate::state_machine::NodeId;
use raft::eraftpb::{Message, MessageType};
use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};

pub(super) struct PositionInquiry {
    nonce: u64,
    /// The nodes to ask, and their answers.
    peers: BTreeMap<u64, Option<PeerPosition>>,
}

impl PositionInquiry {
    pub(super) fn new(seed: Option<u64>) -> PositionInquiry {
        PositionInquiry { nonce: seed.unwrap_or_else(|| RandomState::new().hash_one(0)), peers: BTreeMap::new() }
    }

    fn add_peers(&mut self, nodes: impl IntoIterator<Item = u64>) {
        for node in nodes {
            self.peers.entry(node).or_default();
        }
    }

    /// Once enough peers have answered, returns the highest term and the end of the newest log.
    fn conclude(&self, me: u64, own: &PeerPosition) -> Option<(u64, (u64, u64))> {
        let answers = || self.peers.values().flatten();
        let newest = answers().max_by_key(|peer| (peer.last, peer.committed, peer.is_leader))?;
        let term = answers().map(|peer| peer.term).fold(own.term, u64::max);

        let has_answered = |node: &u64| *node == me || self.peers.get(node).is_some_and(Option::is_some);
        let have_answered = |voters: &[u64]| voters.iter().all(has_answered);
        let knows_all_voters = match own.last > newest.last {
            true => have_answered(&own.voters) && have_answered(&newest.voters),
            false => !newest.voters.is_empty() && have_answered(&newest.voters),
        };
        // A learner may be the replacement of a voter that will never answer.
        let is_learner = newest.is_leader && newest.term == term && !newest.voters.contains(&me);
        (knows_all_voters || is_learner).then_some((term, newest.last))
    }
}

impl RaftReplica {
    pub(crate) fn position(&self) -> PeerPosition {
        let log = &self.node.raft.raft_log;
        PeerPosition {
            term: self.node.raft.term,
            last: (log.last_term(), log.last_index()),
            committed: (log.term(log.committed).unwrap_or(0), log.committed),
            is_leader: self.is_leader(),
            voters: self.voters(),
        }
    }

    pub(crate) fn request_positions(&mut self, outbox: &Outbox) {
        let Some(mut inquiry) = self.inquiry.take() else { return };
        inquiry.add_peers(self.voters());
        for change in self.store().member_changes().filter_map(decode_change).flatten() {
            inquiry.add_peers(change.changes.iter().map(|single| single.node_id));
        }

        let request = RepairMessage::PositionRequest { nonce: inquiry.nonce };
        for peer in inquiry.peers.keys().filter(|peer| **peer != self.node.raft.id) {
            outbox.send_repair(NodeId(*peer), self.slot.group, &request);
        }
        self.inquiry = Some(inquiry);
    }

    /// A replica without a snapshot knows its peers only by their messages.
    pub(crate) fn note_peer(&mut self, node: u64) {
        if let Some(inquiry) = &mut self.inquiry {
            inquiry.add_peers([node]);
        }
    }

    pub(crate) fn record_position(&mut self, from: NodeId, nonce: u64, position: PeerPosition) {
        let own = self.position();
        let Some(inquiry) = self.inquiry.as_mut().filter(|inquiry| inquiry.nonce == nonce) else { return };
        let (commit_term, commit_index) = position.committed;
        inquiry.add_peers(position.voters.iter().copied());
        inquiry.peers.insert(from.0, Some(position));
        let conclusion = inquiry.conclude(self.node.raft.id, &own);
        self.commit_if_present(commit_index, commit_term);

        let Some((term, last)) = conclusion else { return };
        self.inquiry = None;
        let state = &mut self.store_mut().state;
        state.removed_last = state.removed_last.max(last);
        self.node.raft.become_follower(term + 1, raft::INVALID_ID);
    }

    /// Commits an entry that a peer knows to be committed, if this log has it.
    pub(super) fn commit_if_present(&mut self, index: u64, term: u64) {
        let log = &mut self.node.raft.raft_log;
        if index <= log.last_index() {
            log.maybe_commit(index, term);
        }
    }

    /// Whether damage forbids this replica to act on the message.
    pub(super) fn must_ignore(&self, message: &Message) -> bool {
        let state = &self.store().state;
        match message.get_msg_type() {
            _ if self.inquiry.is_some() => true,
            MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => {
                state.is_rebuilding && (message.log_term, message.index) < state.removed_last
            }
            MessageType::MsgTimeoutNow => !self.may_lead(),
            _ => false,
        }
    }

    /// Returns true if the rebuild has just ended, which changes the replica's state.
    pub(super) fn finish_rebuild(&mut self) -> bool {
        let has_ended = self.store().state.is_rebuilding && self.inquiry.is_none() && !self.lacks_former_entries();
        if has_ended {
            self.store_mut().state.is_rebuilding = false;
            tracing::info!(group = %self.slot.group, "rebuilt a replica from the others");
        }
        has_ended
    }
}
