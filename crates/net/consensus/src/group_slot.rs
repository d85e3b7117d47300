//! State of one group that several threads share: its progress, and the work that waits to be applied.

use crate::byte_charge::{ByteCharge, ByteGauge};
use crate::error::ConsensusError;
use crate::group::AppliedProposal;
use crate::inbox::AnswerSender;
use crate::progress::{FollowerProgress, ObservedProgress};
use crate::repair::ReplicaDamage;
use crate::replica_state::LogBase;
use crate::settings::ConsensusSettings;
use crate::state_machine::{FollowerMode, NodeId, StateMachine};
use bytes::Bytes;
use model::{GroupId, lock};
use raft::eraftpb::ConfState;
use std::collections::VecDeque;
use std::sync::atomic::Ordering::{Acquire, Relaxed};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use tokio::sync::watch;

/// The state of a group, as this node knows it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GroupStatus {
    pub leader: Option<NodeId>,
    pub term: u64,
    /// The last entry that the state machine has applied. With `FollowerMode::KeepLog` it changes only while this node
    /// leads or is a standby, and starts again at the snapshot with each replay.
    pub applied: u64,
    /// The last entry that is known to be committed. It is low after a start, until a leader is heard from.
    pub committed: u64,
    /// The first index in the log. The snapshot covers everything before it.
    pub first: u64,
    /// The last index of the log, committed or not.
    pub last: u64,
    /// The term of that entry.
    pub last_term: u64,
    /// Ordered by id.
    pub voters: Arc<[NodeId]>,
    pub learners: Arc<[NodeId]>,
}

/// A waiting proposer.
pub(crate) struct ProposalWaiter {
    pub index: u64,
    pub term: u64,
    pub answer: AnswerSender<AppliedProposal>,
}

pub(crate) enum ApplyWork {
    Open(Box<dyn StateMachine>),
    Entry(QueuedEntry),
    /// Entries `next..=last`, to be read from the journal.
    Range {
        next: u64,
        last: u64,
    },
    /// This node has become leader or standby, and the machine has no state yet: restore the newest snapshot, then
    /// apply the entries after it up to `last`.
    Replay {
        last: u64,
    },
    Leadership(Option<u64>),
    Restore {
        index: u64,
        data: Bytes,
    },
    /// Answered when everything up to `index` is applied.
    Read {
        index: u64,
        answer: AnswerSender<u64>,
    },
    /// Drops the machine. The last item of a queue.
    Close(AnswerSender<()>),
}

/// A committed entry in memory.
pub(crate) struct QueuedEntry {
    pub index: u64,
    pub term: u64,
    /// Empty for Raft's own entries, which the machine does not see.
    pub data: Bytes,
    pub charge: Option<ByteCharge>,
}

/// Bounded: entries by `apply_queue`, because those above it are merged to one range; other work by the number of
/// elections, and of reads that the inbox accepts.
#[derive(Default)]
pub(crate) struct GroupQueue {
    pub work: VecDeque<ApplyWork>,
    /// Ordered by index.
    pub waiters: VecDeque<ProposalWaiter>,
    /// The group is in an apply thread's queue, or being applied.
    pub is_scheduled: bool,
    /// Incremented when the queued entries are discarded.
    pub epoch: u64,
    /// A replay has restored the machine in this epoch. Until then, `applied` is that of an earlier state.
    pub is_restored: bool,
}

pub(crate) struct GroupSlot {
    pub group: GroupId,
    pub follow: FollowerMode,
    /// The term for which the machine was told that it leads, or zero.
    pub leading_term: AtomicU64,
    /// See `RaftGroup::set_standby`.
    pub is_standby: AtomicBool,
    pub applied: AtomicU64,
    pub committed: AtomicU64,
    pub first: AtomicU64,
    pub last: AtomicU64,
    pub uncommitted: Arc<ByteGauge>,
    pub unapplied: Arc<ByteGauge>,
    pub status: watch::Sender<GroupStatus>,
    pub damage: Mutex<ReplicaDamage>,
    queue: Mutex<GroupQueue>,
    /// The membership from each index on. The first item is at or before the log's base.
    members: Mutex<VecDeque<(u64, ConfState)>>,
    /// The progress of the followers. Empty unless this node leads.
    heard: Mutex<Vec<ObservedProgress>>,
    end_error: OnceLock<ConsensusError>,
}

impl GroupSlot {
    pub(crate) fn new(group: GroupId, follow: FollowerMode, base: &LogBase, last: u64) -> GroupSlot {
        let slot = GroupSlot {
            group,
            follow,
            leading_term: AtomicU64::new(0),
            is_standby: AtomicBool::new(false),
            applied: AtomicU64::new(base.index),
            committed: AtomicU64::new(base.index),
            first: AtomicU64::new(base.index + 1),
            last: AtomicU64::new(last),
            uncommitted: Arc::default(),
            unapplied: Arc::default(),
            status: watch::Sender::new(GroupStatus::default()),
            damage: Mutex::default(),
            queue: Mutex::default(),
            members: Mutex::new(VecDeque::from([(base.index, base.members.clone())])),
            heard: Mutex::default(),
            end_error: OnceLock::new(),
        };
        slot.publish_members(&base.members);
        slot.publish(|_| {});
        slot
    }

    /// Updates the watched status from the counters, and with `change`.
    pub(crate) fn publish(&self, change: impl FnOnce(&mut GroupStatus)) {
        self.status.send_if_modified(|status| {
            let before = status.clone();
            self.fill(status);
            change(status);
            *status != before
        });
    }

    fn fill(&self, status: &mut GroupStatus) {
        status.applied = self.applied.load(Relaxed);
        status.committed = self.committed.load(Relaxed);
        status.first = self.first.load(Relaxed);
        status.last = self.last.load(Relaxed);
    }

    pub(crate) fn status(&self) -> GroupStatus {
        let mut status = self.status.borrow().clone();
        self.fill(&mut status);
        status
    }

    /// Returns the applied index if this node leads as the only voter, and has applied all that is committed. No other
    /// node can have committed more: it would first need a vote, and that change is published before it takes effect.
    pub(crate) fn applied_if_sole_voter(&self) -> Option<u64> {
        let status = self.status.borrow();
        let leads = status.term > 0 && self.leading_term.load(Acquire) == status.term;
        let is_sole_voter = status.leader.is_some_and(|leader| *status.voters == [leader]);
        let committed = self.committed.load(Acquire);
        let applied = self.applied.load(Acquire);
        (leads && is_sole_voter && applied >= committed).then_some(applied)
    }

    /// Whether a machine of `KeepLog` has a state that includes `index`.
    pub(crate) fn has_replayed(&self, index: u64) -> bool {
        let queue = self.queue();
        queue.is_restored && self.applied.load(Acquire) >= index
    }

    pub(crate) fn queue(&self) -> MutexGuard<'_, GroupQueue> {
        lock(&self.queue)
    }

    /// The membership as of `index`. None if that is before all that is known.
    pub(crate) fn members_at(&self, index: u64) -> Option<ConfState> {
        let members = self.members();
        let after = members.partition_point(|(from, _)| *from <= index);
        members.get(after.checked_sub(1)?).map(|(_, members)| members.clone())
    }

    pub(crate) fn push_members(&self, index: u64, now: ConfState) {
        self.publish_members(&now);
        self.members().push_back((index, now));
    }

    /// The log begins after `index`: drops older memberships.
    pub(crate) fn drop_members_before(&self, index: u64) {
        let mut members = self.members();
        while members.get(1).is_some_and(|(from, _)| *from <= index) {
            members.pop_front();
        }
    }

    /// Takes the membership of a snapshot.
    pub(crate) fn reset_members(&self, base: &LogBase) {
        self.publish_members(&base.members);
        *self.members() = VecDeque::from([(base.index, base.members.clone())]);
    }

    fn publish_members(&self, members: &ConfState) {
        let nodes = |ids: &[u64]| {
            let mut nodes: Vec<NodeId> = ids.iter().map(|id| NodeId(*id)).collect();
            nodes.sort();
            nodes.into()
        };
        self.publish(|status| {
            status.voters = nodes(&members.voters);
            status.learners = nodes(&members.learners);
        });
    }

    /// The progress of the other members, ordered by id.
    pub(crate) fn progress(&self, settings: &ConsensusSettings) -> Vec<FollowerProgress> {
        let election_timeout = settings.tick * settings.election_ticks as u32;
        let mut all: Vec<FollowerProgress> =
            self.follower_progress().iter().map(|heard| heard.to_progress(election_timeout)).collect();
        all.sort_by_key(|progress| progress.node);
        all
    }

    pub(crate) fn follower_progress(&self) -> MutexGuard<'_, Vec<ObservedProgress>> {
        lock(&self.heard)
    }

    fn members(&self) -> MutexGuard<'_, VecDeque<(u64, ConfState)>> {
        lock(&self.members)
    }

    /// Marks the group as failed on this node.
    pub(crate) fn fail(&self, why: String) {
        tracing::error!(group = %self.group, "{why}");
        let _ = self.end_error.set(ConsensusError::Failed(why));
    }

    /// Marks the group as removed from this node.
    pub(crate) fn remove(&self) {
        self.publish(|status| status.leader = None);
        self.follower_progress().clear();
        let _ = self.end_error.set(ConsensusError::Removed { group: self.group });
    }

    pub(crate) fn check(&self) -> Result<(), ConsensusError> {
        self.end_error.get().map_or(Ok(()), |error| Err(error.clone()))
    }
}
