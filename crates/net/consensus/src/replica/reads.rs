//! Linearizable reads of one group.

use crate::group_slot::ApplyWork;
use crate::inbox::{AnswerSender, ReadRequest};
use crate::replica::RaftReplica;
use crate::shared::HostShared;
use crate::state_machine::FollowerMode;

impl RaftReplica {
    pub(crate) fn push_read(&mut self, read: ReadRequest) {
        self.reads.push(read.answer);
    }

    /// Requests a confirmation for the waiting reads, if there is a leader.
    pub(crate) fn confirm_reads(&mut self, shared: &HostShared) {
        if self.slot.follow == FollowerMode::KeepLog && !self.is_leader() {
            // Followers apply nothing in this mode.
            self.refuse_reads();
        }
        if self.reads.is_idle() {
            return;
        }
        let raft = &self.node.raft;
        let leads = self.is_leader();
        let current = raft.commit_to_current_term() && self.can_serve_reads();
        if leads && current && self.is_only_voter() {
            let index = raft.raft_log.committed;
            let answers = self.reads.take_all();
            self.queue_reads(shared, index, answers);
        } else if (leads && current) || (!leads && self.leader().is_some()) {
            let id = raft.id;
            if let Some(context) = self.reads.start_request(id, self.current_tick) {
                self.node.read_index(context);
            }
        }
    }

    /// Whether reads can wait for the machine. With `KeepLog` they can only after it was told that it leads.
    fn can_serve_reads(&self) -> bool {
        self.slot.follow == FollowerMode::Apply || self.announced_term == Some(self.node.raft.term)
    }

    fn refuse_reads(&mut self) {
        let error = self.not_leader_error();
        self.reads.take_all().into_iter().for_each(|answer| drop(answer.send(Err(error.clone()))));
    }

    pub(crate) fn queue_reads(&self, shared: &HostShared, index: u64, answers: Vec<AnswerSender<u64>>) {
        for answer in answers {
            match self.can_serve_reads() {
                true => shared.appliers.push(&self.slot, ApplyWork::Read { index, answer }),
                false => drop(answer.send(Err(self.not_leader_error()))),
            }
        }
    }
}
