//! Distributes queued commands, messages, proposals and reads to their groups.

use crate::entry_mark::EntryMark;
use crate::error::ConsensusError;
use crate::inbox::{AnswerSender, HostCommand, InboxContents, Proposal};
use crate::message_batch;
use crate::repair::message::RepairMessage;
use crate::replica::{JournalSpace, RaftReplica};
use crate::rounds::{RoundRunner, schedule};
use crate::state_machine::NodeId;
use bytes::Bytes;
use model::GroupId;
use raft::eraftpb::{Message, MessageType};

/// Bytes of proposals in one round. They fit in a journal file and, as a message, in memory.
const MAX_PROPOSAL_BYTES: u64 = 16 << 20;

impl RoundRunner {
    pub(crate) fn accept_contents(&mut self, mail: InboxContents) {
        self.stats.messages_dropped += mail.dropped;
        self.waiting_commands.extend(mail.commands);
        std::mem::take(&mut self.waiting_commands).into_iter().for_each(|command| self.run_command(command));
        let mut needs = self.reserved_space();
        for (from, batch) in mail.messages {
            self.receive_batch(from, batch, &mut needs);
        }
        self.proposals.extend(mail.proposals);
        self.propose(needs);
        for read in mail.reads {
            if let Some(replica) = self.schedule(read.group) {
                replica.push_read(read);
            }
        }
    }

    /// Rejects all work while the journal has no room, not even in its reserve: Raft must not do anything that has to
    /// be written. Truncations and removals are still done, because they free space.
    pub(crate) fn reject_contents(&mut self, mail: InboxContents, error: &ConsensusError) {
        self.waiting_commands.extend(mail.commands);
        for command in std::mem::take(&mut self.waiting_commands) {
            match command {
                HostCommand::Truncate(_) | HostCommand::TruncationFailed { .. } | HostCommand::Remove { .. } => {
                    self.run_command(command)
                }
                other => self.waiting_commands.push(other),
            }
        }
        self.stats.messages_dropped += mail.dropped + mail.messages.len() as u64;
        let proposals = self.proposals.drain(..).chain(mail.proposals);
        proposals.for_each(|proposal| send_answer(proposal.answer, Err(error.clone())));
        mail.reads.into_iter().for_each(|read| send_answer(read.answer, Err(error.clone())));
    }

    /// The space that a round may need whatever was queued: a hard state for each replica, and an entry for each new
    /// leader.
    pub(crate) fn reserved_space(&self) -> JournalSpace {
        JournalSpace { records: 3 * (self.replicas.len() + 1), ..JournalSpace::default() }
    }

    /// Returns an open group and adds it to the current round.
    pub(crate) fn schedule(&mut self, group: GroupId) -> Option<&mut RaftReplica> {
        let replica = self.replicas.get_mut(&group)?;
        schedule(&mut self.scheduled, group, replica);
        Some(replica)
    }

    fn run_command(&mut self, command: HostCommand) {
        match command {
            HostCommand::Open(replica) => self.add_replica(*replica),
            HostCommand::Truncate(cut) => self.truncate_log(cut),
            HostCommand::TruncationFailed { group } => {
                if let Some(replica) = self.replicas.get_mut(&group) {
                    replica.end_truncation(false);
                }
            }
            HostCommand::Remove { group, answer, closed } => self.remove_group(group, answer, closed),
            HostCommand::Fetched(fetched) => {
                if let Some(replica) = self.schedule(fetched.group) {
                    replica.resume_fetched(fetched);
                }
            }
            HostCommand::Campaign { group } => {
                if let Some(replica) = self.schedule(group) {
                    replica.campaign();
                }
            }
            HostCommand::Transfer { group, to, answer } => {
                if let Some(replica) = self.schedule(group) {
                    replica.transfer_leadership(to, answer);
                }
            }
            HostCommand::Change { group, change, answer } => {
                if let Some(replica) = self.schedule(group) {
                    replica.propose_member_change(change, answer);
                }
            }
            HostCommand::ForceLeader { group, forced, answer } => {
                let shared = self.shared.clone();
                if let Some(replica) = self.schedule(group) {
                    replica.force_leadership(&shared, &forced);
                    send_answer(answer, Ok(()));
                }
            }
            HostCommand::Unreachable { node } => {
                self.replicas.values_mut().for_each(|replica| replica.report_unreachable(node));
            }
        }
    }

    fn add_replica(&mut self, replica: RaftReplica) {
        let group = replica.slot.group;
        let base = replica.store().state.base.index;
        if !replica.is_new() {
            // A crash may have come between the snapshot and the truncation.
            self.journal.compact(group, base);
        }
        self.replicas.insert(group, replica);
        self.schedule(group);
    }

    fn receive_batch(&mut self, from: NodeId, batch: Bytes, needs: &mut JournalSpace) {
        if let Some((group, message)) = RepairMessage::decode(&batch, self.shared.me) {
            return self.receive_repair(from, group, message);
        }
        for message in message_batch::decode_messages(batch) {
            self.stats.messages_received += 1;
            let taken = message.is_some_and(|(group, message)| self.receive_message(from, group, message, needs));
            self.stats.messages_dropped += u64::from(!taken);
        }
    }

    fn receive_message(&mut self, from: NodeId, group: GroupId, message: Message, needs: &mut JournalSpace) -> bool {
        if message.from != from.0 || message.to != self.shared.me.0 {
            return false;
        }
        let Some(replica) = self.replicas.get(&group) else {
            self.shared.note_foreign(group, from);
            return false;
        };
        let is_vote_request =
            matches!(message.get_msg_type(), MessageType::MsgRequestVote | MessageType::MsgRequestPreVote);
        if is_vote_request && !replica.is_member(from.0) {
            self.shared.note_foreign(group, from);
        }
        if !self.has_room(&message, needs) {
            return false;
        }
        self.schedule(group).is_some_and(|replica| replica.step_message(message))
    }

    /// The leader limits the size of a log, so followers accept entries beyond it. If the disk itself is full, only
    /// entries that free space are accepted; the leader sends the rest again.
    fn has_room(&mut self, message: &Message, needs: &mut JournalSpace) -> bool {
        if message.entries.is_empty() {
            return true;
        }
        let own = JournalSpace::for_message(message);
        let all = needs.plus(own);
        let room = self.journal.reserve_room(all.records, all.bytes);
        self.set_full(room.is_err());
        let taken = match room {
            Ok(()) => true,
            Err(journal::JournalError::Full { disk, .. }) => {
                (own.urgent || !disk) && self.journal.reserve_urgent_room(all.records, all.bytes).is_ok()
            }
            Err(_) => false,
        };
        if taken {
            *needs = all;
        }
        taken
    }

    /// The proposals of this round, up to `MAX_PROPOSAL_BYTES`. The others wait for the next round.
    fn next_proposals(&mut self) -> Vec<Proposal> {
        let mut left = MAX_PROPOSAL_BYTES;
        let fits = |proposal: &Proposal| {
            let first = left == MAX_PROPOSAL_BYTES;
            let rest = left.checked_sub(proposal.data.len() as u64 + 1);
            left = rest.unwrap_or(0);
            first || rest.is_some()
        };
        let count = self.proposals.iter().map(fits).take_while(|fits| *fits).count();
        self.proposals.drain(..count).collect()
    }

    fn propose(&mut self, needs: JournalSpace) {
        let proposals = self.next_proposals();
        if proposals.is_empty() {
            return;
        }
        // Checked before the proposals go to Raft, which cannot return them.
        let all = needs.plus(total_space(proposals.iter()));
        let room = self.journal.reserve_room(all.records, all.bytes).map_err(ConsensusError::from);
        self.set_full(room.is_err());
        let mut urgent_room = Ok(());
        if self.is_full {
            let urgent = needs.plus(total_space(proposals.iter().filter(|proposal| proposal.mark != EntryMark::Plain)));
            urgent_room = self.journal.reserve_urgent_room(urgent.records, urgent.bytes).map_err(ConsensusError::from);
            // Refused callers look up which group to flush.
            self.publish_pressure();
        }
        for proposal in proposals {
            let room = if proposal.mark != EntryMark::Plain { &urgent_room } else { &room };
            if let Err(error) = room {
                send_answer(proposal.answer, Err(error.clone()));
                continue;
            }
            let taken = self.schedule(proposal.group).is_some_and(|replica| replica.propose(proposal));
            self.stats.proposals += u64::from(taken);
        }
    }
}

fn total_space<'a>(proposals: impl Iterator<Item = &'a Proposal>) -> JournalSpace {
    proposals.fold(JournalSpace::default(), |sum, proposal| {
        sum.plus(JournalSpace {
            records: 1,
            bytes: proposal.data.len() as u64,
            urgent: proposal.mark != EntryMark::Plain,
        })
    })
}

/// Sends an answer. The caller may have given up.
pub(crate) fn send_answer<T>(answer: AnswerSender<T>, result: Result<T, ConsensusError>) {
    let _ = answer.send(result);
}
