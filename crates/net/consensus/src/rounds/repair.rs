//! Repairs damaged replicas, and answers the requests of damaged peers. Damage is rare, so this waits for the disk on
//! the thread that runs rounds.

use crate::repair::message::RepairMessage;
use crate::replica::MAX_CONCURRENT_REPAIRS;
use crate::rounds::{RoundRunner, schedule};
use crate::snapshot::StoredSnapshot;
use crate::snapshot_worker::SnapshotJob;
use crate::state_machine::NodeId;
use journal::JournalEntry;
use model::GroupId;

/// Ticks before an unanswered request is repeated.
const REQUEST_INTERVAL_TICKS: u64 = 5;
const SCRUB_INTERVAL_TICKS: u64 = 20;

impl RoundRunner {
    /// Called once for each tick, between two rounds.
    pub(super) fn repair_damage(&mut self) {
        if self.ticks.is_multiple_of(SCRUB_INTERVAL_TICKS) {
            self.snapshots.start_job(SnapshotJob::Scrub);
        }
        if let Err(error) = self.journal.seal_damaged_file() {
            tracing::debug!(%error, "cannot seal a damaged journal file; will retry");
        }
        self.restore_from_own_copies();

        let mut damaged = self.shared.reader.damaged_entries();
        for (group, replica) in &mut self.replicas {
            let has_new_damage = replica.update_damage(damaged.remove(group).unwrap_or_default());
            if has_new_damage || self.ticks.is_multiple_of(REQUEST_INTERVAL_TICKS) {
                replica.request_copies(&self.outbox);
                replica.request_positions(&self.outbox);
            }
            replica.update_standby(&self.shared);
            replica.give_up_entries(&self.shared);
            if replica.step_down_if_damaged(&self.shared) {
                schedule(&mut self.scheduled, *group, replica);
            }
            self.shared.appliers.resume(&replica.slot);
        }
    }

    fn restore_from_own_copies(&mut self) {
        for (group, entries) in self.shared.reader.damaged_entries() {
            let pending = entries.into_iter().filter(|(_, damage)| !damage.is_lost).take(MAX_CONCURRENT_REPAIRS);
            let pending: Vec<u64> = pending.map(|(index, _)| index).collect();
            let Some(last) = pending.last().copied() else { continue };
            for index in pending {
                let term = self.journal.term(group, index).unwrap_or(0);
                let copy = self.replicas.get(&group).and_then(|replica| replica.find_copy(&self.shared, index, term));
                if let Some(copy) = copy {
                    self.restore_entry(group, copy);
                }
            }

            // A replay stops at the first damaged entry. These reads mark its damaged neighbours.
            for index in (last + 1..).take(MAX_CONCURRENT_REPAIRS) {
                if self.journal.read(group, index).is_ok() {
                    break;
                }
            }
        }
    }

    pub(super) fn receive_repair(&mut self, from: NodeId, group: GroupId, message: RepairMessage) {
        let Some(replica) = self.replicas.get_mut(&group) else { return };
        schedule(&mut self.scheduled, group, replica);
        replica.note_peer(from.0);
        match message {
            RepairMessage::EntryRequest { index, term, accepts_snapshot } => {
                if let Some(answer) = replica.answer_entry_request(&self.shared, index, term, accepts_snapshot) {
                    self.outbox.send_repair(from, group, &answer);
                }
            }
            RepairMessage::EntryCopy(copy) => self.restore_entry(group, copy),
            RepairMessage::NoCopy { index, term, voters } => replica.record_no_copy(from, index, term, &voters),
            RepairMessage::SnapshotCopy(snapshot) => self.adopt_snapshot(group, snapshot),
            RepairMessage::PositionRequest { nonce } => {
                self.outbox.send_repair(from, group, &RepairMessage::Position { nonce, position: replica.position() });
            }
            RepairMessage::Position { nonce, position } => replica.record_position(from, nonce, position),
        }
    }

    fn restore_entry(&mut self, group: GroupId, copy: JournalEntry) {
        let Some(replica) = self.replicas.get_mut(&group) else { return };
        let index = copy.index;
        match self.journal.restore_entry(group, copy.clone()) {
            Ok(true) => {
                tracing::warn!(%group, index, "repaired a damaged journal entry");
                self.journal_repairs += 1;
                replica.note_restored(copy);
            }
            Ok(false) if copy.payload.is_empty() && self.journal.term(group, index) == Some(copy.term) => {
                self.shared.reader.give_up(group, index);
            }
            Ok(false) => {}
            Err(error) => tracing::warn!(%group, index, %error, "cannot repair a journal entry; will retry"),
        }
    }

    fn adopt_snapshot(&mut self, group: GroupId, snapshot: StoredSnapshot) {
        let Some(replica) = self.replicas.get_mut(&group) else { return };
        let through = snapshot.base.index;
        match replica.adopt_snapshot(&self.shared, snapshot) {
            Ok(true) => {
                tracing::warn!(%group, through, "replaced damaged journal entries by the snapshot of another replica");
                self.journal_repairs += 1;
                self.journal.compact(group, through);
                self.snapshots.start_job(SnapshotJob::RemoveOlder { group, before: through });
            }
            Ok(false) => {}
            Err(error) => tracing::warn!(%group, %error, "cannot store the snapshot of another replica; will retry"),
        }
    }
}
