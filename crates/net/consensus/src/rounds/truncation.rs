//! Truncates logs and removes groups.

use crate::error::ConsensusError;
use crate::group_slot::ApplyWork;
use crate::inbox::{self, AnswerSender, HostCommand};
use crate::replica_state::ReplicaState;
use crate::rounds::RoundRunner;
use crate::rounds::intake::send_answer;
use crate::shared::lock;
use crate::snapshot_worker::{SnapshotJob, TruncationJob};
use journal::{GroupLog, JournalRound};
use model::GroupId;
use std::sync::Arc;

impl RoundRunner {
    /// Starts the truncations that are due. Called at every tick.
    pub(crate) fn start_truncations(&mut self) {
        let pressed = self.is_pressed();
        let due: Vec<TruncationJob> =
            self.replicas.values_mut().filter_map(|replica| replica.next_truncation(pressed)).collect();
        for cut in due {
            let group = cut.slot.group;
            if !self.snapshots.start_job(SnapshotJob::Truncate(cut))
                && let Some(replica) = self.replicas.get_mut(&group)
            {
                replica.end_truncation(false);
            }
        }
    }

    /// Truncates the log at a base whose snapshot is on disk.
    pub(crate) fn truncate_log(&mut self, cut: inbox::LogTruncation) {
        let group = cut.slot.group;
        let through = cut.base.index;
        let Some(replica) = self.replicas.get_mut(&group).filter(|replica| Arc::ptr_eq(&replica.slot, &cut.slot))
        else {
            // The group was removed. Dropping `cut.answer` tells the caller.
            return;
        };
        if !replica.has_applied(cut.min_applied) {
            // The machine is still replaying the log from an earlier snapshot.
            self.waiting_commands.push(HostCommand::Truncate(cut));
            return;
        }
        if through > replica.store().state.base.index {
            replica.truncate_log(cut.base);
            self.journal.compact(group, through);
            self.is_full = false;
        }
        match cut.answer {
            Some(answer) => send_answer(answer, Ok(())),
            None => {
                replica.end_truncation(true);
                // If the queue is full, the next truncation removes the old files.
                self.snapshots.start_job(SnapshotJob::RemoveOlder { group, before: through });
            }
        }
        self.schedule(group);
    }

    /// Writes the tombstone and removes the group, which need not be open.
    pub(crate) fn remove_group(&mut self, group: GroupId, answer: AnswerSender<()>, closed: AnswerSender<()>) {
        if let Err(error) = self.write_tombstone(group) {
            send_answer(closed, Ok(()));
            return send_answer(answer, Err(error));
        }
        match self.replicas.remove(&group) {
            None => send_answer(closed, Ok(())),
            Some(replica) => {
                // Before the waiting calls are dropped, because they then look up the reason.
                replica.slot.remove();
                // Stops a replay that would delay the removal.
                replica.discard_queued(&ConsensusError::Removed { group });
                self.shared.appliers.push(&replica.slot, ApplyWork::Close(closed));
            }
        }
        // If the queue is full, dropping `answer` tells the caller.
        self.snapshots.start_job(SnapshotJob::RemoveAll { group, answer });
    }

    fn write_tombstone(&mut self, group: GroupId) -> Result<(), ConsensusError> {
        let known = lock(&self.shared.known_logs).get(&group).cloned();
        let tombstone = match (self.replicas.get(&group), known) {
            (Some(replica), _) => replica.tombstone(),
            (None, None) => return Ok(()),
            (None, Some(log)) => {
                let state = log.hard_state.as_ref().and_then(|bytes| ReplicaState::decode(bytes)).unwrap_or_default();
                if state.removed {
                    return Ok(());
                }
                let term = self.journal.term(group, log.last).unwrap_or(state.base.term);
                state.tombstone((term, log.last))
            }
        };
        let data = tombstone.encode();
        let mut round = JournalRound::new();
        round.urgent();
        round.reset_log(group, 1);
        round.set_hard_state(group, data.clone());
        self.journal.append(round)?;
        self.is_full = false;
        lock(&self.shared.known_logs).insert(group, GroupLog { hard_state: Some(data), first: 1, last: 0 });
        Ok(())
    }
}
