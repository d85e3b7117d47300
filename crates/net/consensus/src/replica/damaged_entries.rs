//! Gets good copies of entries whose bytes are damaged.
//!
//! The replica still knows their indexes and terms, so it votes and follows as before, and discards nothing. It only
//! cannot lead. Entries with equal index and term are equal, so any replica's copy will do.

use crate::entry_mark::{entry_from_record, record_kind};
use crate::error::ConsensusError;
use crate::group_slot::ApplyWork;
use crate::outbox::Outbox;
use crate::progress::best_successor;
use crate::repair::ReplicaDamage;
use crate::repair::message::RepairMessage;
use crate::replica::RaftReplica;
use crate::shared::{HostShared, lock};
use crate::snapshot::StoredSnapshot;
use crate::state_machine::{FollowerMode, NodeId};
use journal::{EntryDamage, JournalEntry};
use raft::StateRole;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::Acquire;

/// Entries of one group that are repaired at a time.
pub(crate) const MAX_CONCURRENT_REPAIRS: usize = 32;
/// An entry is not given up before so many election timeouts, because a copy may be on its way.
const MIN_TIMEOUTS_BEFORE_LOSS: u64 = 2;

/// The search for a copy of one entry.
pub(super) struct CopySearch {
    term: u64,
    since_tick: u64,
    without_copy: BTreeSet<u64>,
}

impl RaftReplica {
    /// Takes over the damaged entries that the journal lists. Returns true if one of them is new.
    pub(crate) fn update_damage(&mut self, entries: BTreeMap<u64, EntryDamage>) -> bool {
        let group = self.slot.group;
        let mut earlier = std::mem::take(&mut self.copy_searches);
        let mut has_new = false;
        for (index, _) in entries.iter().filter(|(_, damage)| !damage.is_lost) {
            let Some(term) = self.store().reader.term(group, *index) else { continue };
            let search = earlier.remove(index).filter(|search| search.term == term).unwrap_or_else(|| {
                tracing::error!(%group, index, "a journal entry is damaged");
                has_new = true;
                CopySearch { term, since_tick: self.current_tick, without_copy: BTreeSet::new() }
            });
            self.copy_searches.insert(*index, search);
        }
        *lock(&self.slot.damage) = ReplicaDamage { entries, is_rebuilding: self.store().state.is_rebuilding };
        has_new
    }

    pub(super) fn may_lead(&self) -> bool {
        !self.store().state.is_rebuilding && (self.copy_searches.is_empty() || self.is_only_voter())
    }

    /// Replaces Raft's tick while this replica may not campaign. It must still forget a silent leader, or it would
    /// refuse to vote for the next.
    pub(super) fn tick_without_campaign(&mut self, election_ticks: usize) -> bool {
        let raft = &mut self.node.raft;
        raft.election_elapsed += 1;
        let has_lost_leader = raft.leader_id != raft::INVALID_ID && raft.election_elapsed >= election_ticks;
        let changes = has_lost_leader || raft.state != StateRole::Follower;
        if changes {
            raft.become_follower(raft.term, raft::INVALID_ID);
        }
        changes
    }

    /// Hands leadership over at new damage, and resigns if that and the repair both fail. Returns true if the replica
    /// needs a round.
    pub(crate) fn step_down_if_damaged(&mut self, shared: &HostShared) -> bool {
        let since = self.copy_searches.values().map(|search| search.since_tick).min();
        let Some(since) = since.filter(|_| self.is_leader() && !self.may_lead()) else { return false };
        if self.current_tick >= since + shared.settings.election_ticks as u64 {
            self.node.raft.become_follower(self.node.raft.term, raft::INVALID_ID);
        } else if let Some(successor) = best_successor(&self.slot.progress(&shared.settings))
            && self.node.raft.lead_transferee.is_none()
        {
            self.node.transfer_leader(successor.0);
        }
        true
    }

    /// Asks the other voters, or the learners if there are none.
    pub(crate) fn request_copies(&self, outbox: &Outbox) {
        for (at, (index, search)) in self.copy_searches.iter().take(MAX_CONCURRENT_REPAIRS).enumerate() {
            let request = RepairMessage::EntryRequest { index: *index, term: search.term, accepts_snapshot: at == 0 };
            let status = self.slot.status();
            let peers = if self.is_only_voter() { status.learners } else { status.voters };
            for peer in peers.iter().filter(|peer| peer.0 != self.node.raft.id) {
                outbox.send_repair(*peer, self.slot.group, &request);
            }
        }
    }

    /// Gives up the entries of which no voter has a copy, so that the group continues with the others.
    pub(crate) fn give_up_entries(&self, shared: &HostShared) {
        if self.copy_searches.is_empty() || self.store().state.is_rebuilding || self.lacks_former_entries() {
            return;
        }
        let raft = &self.node.raft;
        let voters = self.voters();
        let is_alone = raft.prs().iter().all(|(node, _)| *node == raft.id);
        let patience = if is_alone { 0 } else { MIN_TIMEOUTS_BEFORE_LOSS * shared.settings.election_ticks as u64 };
        for (index, search) in self.copy_searches.iter().take(MAX_CONCURRENT_REPAIRS) {
            let has_asked_all = voters.iter().all(|node| *node == raft.id || search.without_copy.contains(node));
            let has_waited = self.current_tick >= search.since_tick + patience;
            if has_asked_all && has_waited && self.find_copy(shared, *index, search.term).is_none() {
                shared.reader.give_up(self.slot.group, *index);
            }
        }
    }

    /// A good copy of an entry from this node's memory or disk.
    pub(crate) fn find_copy(&self, shared: &HostShared, index: u64, term: u64) -> Option<JournalEntry> {
        let group = self.slot.group;
        let store = self.store();
        let in_memory = store.cached(index).or_else(|| store.member_changes().find(|entry| entry.index == index));
        if let Some(entry) = in_memory.filter(|entry| entry.term == term) {
            return Some(JournalEntry { index, term, kind: record_kind(entry), payload: entry.data.clone() });
        }
        let journals = std::iter::once(&shared.reader).chain(&shared.original);
        journals.filter_map(|journal| journal.read_or_empty(group, index).ok()).find(|entry| entry.term == term)
    }

    /// Returns `None` if the peer should ask again later.
    pub(crate) fn answer_entry_request(
        &self,
        shared: &HostShared,
        index: u64,
        term: u64,
        accepts_snapshot: bool,
    ) -> Option<RepairMessage> {
        if let Some(copy) = self.find_copy(shared, index, term) {
            return Some(RepairMessage::EntryCopy(copy));
        }
        let base = self.store().state.base.index;
        if index <= base {
            let snapshot = accepts_snapshot.then(|| shared.files.read(self.slot.group, base))?;
            return snapshot.ok().map(RepairMessage::SnapshotCopy);
        }
        // The next snapshot of a machine that has applied the entry will cover it.
        let is_applied = self.slot.follow == FollowerMode::Apply && self.has_applied(index);
        (self.leader().is_none() && !is_applied).then(|| RepairMessage::NoCopy { index, term, voters: self.voters() })
    }

    /// A peer that knows other voters does not count: one of those may have the entry.
    pub(crate) fn record_no_copy(&mut self, from: NodeId, index: u64, term: u64, voters: &[u64]) {
        if voters == self.voters()
            && let Some(search) = self.copy_searches.get_mut(&index).filter(|search| search.term == term)
        {
            search.without_copy.insert(from.0);
        }
    }

    /// A truncation entry that was damaged when the group was opened has not been tracked.
    pub(crate) fn note_restored(&mut self, copy: JournalEntry) {
        let index = copy.index;
        self.copy_searches.remove(&index);
        self.store_mut().track(&entry_from_record(copy));
        if index <= self.slot.committed.load(Acquire) {
            self.note_truncation(index);
        }
    }

    /// Truncates the log at a peer's snapshot that covers a damaged entry. Returns false if it is too early for that.
    pub(crate) fn adopt_snapshot(
        &mut self,
        shared: &HostShared,
        snapshot: StoredSnapshot,
    ) -> Result<bool, ConsensusError> {
        let StoredSnapshot { base, data } = snapshot;
        let covered =
            self.copy_searches.keys().copied().rfind(|index| (self.store().first()..=base.index).contains(index));
        let Some(damaged) = covered.filter(|_| !self.is_leader() && self.announced_term.is_none()) else {
            return Ok(false);
        };
        self.commit_if_present(base.index, base.term);
        let committed = self.slot.committed.load(Acquire);
        let is_blocked = !self.has_applied(damaged);
        if base.index > committed || !(is_blocked || self.has_applied(base.index)) {
            return Ok(false);
        }

        shared.files.write(self.slot.group, &base, &data)?;
        if is_blocked {
            self.discard_queued(&self.leadership_lost_error());
            shared.appliers.push(&self.slot, ApplyWork::Restore { index: base.index, data });
            if base.index < committed {
                shared.appliers.push(&self.slot, ApplyWork::Range { next: base.index + 1, last: committed });
            }
        }
        self.truncate_log(base);
        Ok(true)
    }
}
