//! Makes a replica the only voter of its group, without the consent of a majority.
//!
//! The replica acts as if a leader of a new term had sent it committed changes of members, or a snapshot. Both are
//! stored and replayed like any others, so the format of the log does not change.

use crate::group::ForcedLeadership;
use crate::raft_protobuf::decode_change;
use crate::replica::RaftReplica;
use crate::replica_state::INITIAL_INDEX;
use crate::shared::HostShared;
use crate::state_machine::NodeId;
use protobuf::Message as _;
use raft::eraftpb::{ConfChange, ConfChangeType, Entry, EntryType, Snapshot};
use std::collections::BTreeSet;

impl RaftReplica {
    pub(crate) fn force_leadership(&mut self, shared: &HostShared, forced: &ForcedLeadership) {
        if self.is_leader() {
            return;
        }

        // Up to `used_through`, this log may differ from the lost leader's. A machine learns in `restore` to skip that.
        self.stop_feeding(shared);
        self.inquiry = None;
        let term = self.node.raft.term.max(forced.term).max(self.store().state.removed_last.0) + 1;
        self.node.raft.become_follower(term, raft::INVALID_ID);
        let min_last_index = forced.used_through.max(INITIAL_INDEX);
        if self.node.raft.raft_log.last_index() < min_last_index {
            self.begin_empty_log(min_last_index, term);
        } else {
            self.commit_changes(self.changes_to_sole_voter(&forced.survivors), term);
        }
        self.campaigns_at_start = true;
    }

    fn begin_empty_log(&mut self, after: u64, term: u64) {
        let mut snapshot = Snapshot::default();
        let metadata = snapshot.mut_metadata();
        metadata.index = after;
        metadata.term = term;
        metadata.mut_conf_state().voters = vec![self.node.raft.id];
        self.node.raft.restore(snapshot);
    }

    /// Also covers the nodes that changes at the end of the log will add once they are committed.
    fn changes_to_sole_voter(&self, survivors: &[NodeId]) -> Vec<ConfChange> {
        let me = self.node.raft.id;
        let mut others: BTreeSet<u64> = self.node.raft.prs().iter().map(|(node, _)| *node).collect();
        let unapplied = self.store().member_changes().filter(|entry| entry.index > self.node.raft.raft_log.applied);
        for change in unapplied.filter_map(decode_change).flatten() {
            others.extend(change.changes.iter().map(|single| single.node_id));
        }
        others.remove(&me);
        let change = |change_type, node_id| ConfChange { change_type, node_id, ..ConfChange::default() };
        let demote_or_remove = |node| match survivors.contains(&NodeId(node)) {
            true => change(ConfChangeType::AddLearnerNode, node),
            false => change(ConfChangeType::RemoveNode, node),
        };
        std::iter::once(change(ConfChangeType::AddNode, me)).chain(others.into_iter().map(demote_or_remove)).collect()
    }

    fn commit_changes(&mut self, changes: Vec<ConfChange>, term: u64) {
        let log = &mut self.node.raft.raft_log;
        let entry = |(index, change): (u64, ConfChange)| {
            // Writing to a vector does not fail.
            let data = change.write_to_bytes().unwrap_or_default().into();
            Entry { entry_type: EntryType::EntryConfChange, term, index, data, ..Entry::default() }
        };
        let entries: Vec<Entry> = (log.last_index() + 1..).zip(changes).map(entry).collect();
        let last = log.append(&entries);
        log.commit_to(last);
    }
}
