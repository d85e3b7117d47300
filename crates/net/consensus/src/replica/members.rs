//! Membership changes, one at a time.

use crate::error::ConsensusError;
use crate::inbox::{AnswerSender, MemberChange};
use crate::raft_protobuf::decode_change;
use crate::replica::RaftReplica;
use raft::eraftpb::{ConfChange, ConfChangeType, Entry};

/// A change that is logged and not applied yet.
pub(crate) struct PendingChange {
    pub index: u64,
    pub term: u64,
    pub answer: AnswerSender<()>,
}

impl RaftReplica {
    /// Checks the change first: Raft would log an empty entry in place of an invalid one and report success.
    pub(crate) fn propose_member_change(&mut self, change: MemberChange, answer: AnswerSender<()>) {
        if let Err(error) = self.check_member_change(change) {
            let _ = answer.send(Err(error));
            return;
        }
        let (change_type, node) = match change {
            MemberChange::AddLearner(node) => (ConfChangeType::AddLearnerNode, node),
            MemberChange::Promote(node) => (ConfChangeType::AddNode, node),
            MemberChange::Remove(node) => (ConfChangeType::RemoveNode, node),
        };
        let change = ConfChange { change_type, node_id: node.0, ..ConfChange::default() };
        match self.node.propose_conf_change(Vec::new(), change) {
            Ok(()) => {
                let index = self.node.raft.raft_log.last_index();
                let term = self.node.raft.term;
                self.pending_changes.push(PendingChange { index, term, answer });
            }
            Err(error) => {
                let _ = answer.send(Err(self.member_change_error(error.to_string())));
            }
        }
    }

    fn member_change_error(&self, why: impl Into<String>) -> ConsensusError {
        ConsensusError::MemberChange { group: self.slot.group, why: why.into() }
    }

    fn check_member_change(&self, change: MemberChange) -> Result<(), ConsensusError> {
        let raft = &self.node.raft;
        if !self.is_leader() {
            return Err(self.not_leader_error());
        }
        if raft.has_pending_conf() {
            return Err(self.member_change_error("another change is in progress"));
        }
        if raft.lead_transferee.is_some() {
            return Err(self.member_change_error("leadership is being transferred"));
        }
        let members = raft.prs().conf().to_conf_state();
        match change {
            MemberChange::AddLearner(node) if node.0 == 0 => {
                Err(self.member_change_error("the node id must not be zero"))
            }
            MemberChange::AddLearner(node)
                if members.voters.contains(&node.0) || members.learners.contains(&node.0) =>
            {
                Err(self.member_change_error(format!("node {node} is already a member")))
            }
            MemberChange::Promote(node) if !members.learners.contains(&node.0) => {
                Err(self.member_change_error(format!("node {node} is not a learner")))
            }
            // It would remain a leader without followers.
            MemberChange::Remove(node) if node.0 == raft.id => {
                Err(self.member_change_error(format!("node {node} leads the group; transfer leadership first")))
            }
            MemberChange::Remove(node) if !members.voters.contains(&node.0) && !members.learners.contains(&node.0) => {
                Err(self.member_change_error(format!("node {node} is not a member")))
            }
            _ => Ok(()),
        }
    }

    /// Applies committed changes and answers their callers.
    pub(crate) fn apply_member_changes(&mut self, entries: Vec<Entry>) {
        for entry in entries {
            let Some(change) = decode_change(&entry) else { continue };
            let applied = change.map_err(|error| error.to_string());
            let applied = applied.and_then(|change| self.node.apply_conf_change(&change).map_err(|e| e.to_string()));
            match &applied {
                Ok(members) => {
                    tracing::debug!(group = %self.slot.group, index = entry.index, ?members, "group members changed");
                    self.slot.push_members(entry.index, members.clone());
                }
                // All replicas get the same error: the change has no effect.
                Err(error) => tracing::error!(
                    group = %self.slot.group,
                    index = entry.index,
                    error,
                    "membership change had no effect"
                ),
            }
            for pending in self.pending_changes.extract_if(.., |pending| pending.index == entry.index) {
                let result = match &applied {
                    _ if pending.term != entry.term => Err(ConsensusError::LeadershipLost {
                        group: self.slot.group,
                        me: crate::state_machine::NodeId(self.node.raft.id),
                    }),
                    Ok(_) => Ok(()),
                    Err(why) => Err(ConsensusError::MemberChange { group: self.slot.group, why: why.clone() }),
                };
                let _ = pending.answer.send(result);
            }
        }
    }
}
