//! A handle on one replicated log.

use crate::byte_charge::ByteCharge;
use crate::entry_mark::{EntryMark, entry_from_record, machine_data};
use crate::error::ConsensusError;
use crate::group_slot::{GroupSlot, GroupStatus};
use crate::inbox::{self, AnswerSender, HostCommand, MAX_QUEUED_READS, MemberChange, Proposal, ReadRequest};
use crate::progress::{FollowerProgress, best_successor};
use crate::repair::ReplicaDamage;
use crate::replica_state::LogBase;
use crate::shared::{HostShared, lock};
use crate::state_machine::NodeId;
use crate::stats::JournalFill;
use crate::truncation::TruncationEntry;
use bytes::Bytes;
use model::{ByteSize, GroupId};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed};
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, timeout, timeout_at};

/// Memory that an entry in flight takes beside its data.
const ENTRY_OVERHEAD_BYTES: u64 = 256;

/// Cheap to clone. A handle does not keep the host running: after the host has stopped, all calls return
/// [`ConsensusError::Stopping`].
#[derive(Clone)]
pub struct RaftGroup {
    shared: Arc<HostShared>,
    slot: Arc<GroupSlot>,
}

/// A proposal that was committed, and applied on this node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppliedProposal {
    pub index: u64,
    pub term: u64,
    /// The return value of [`StateMachine::apply`](crate::StateMachine::apply).
    pub reply: Bytes,
}

/// How a group continues after [`RaftGroup::force_leadership`].
#[derive(Debug, Clone, Default)]
pub struct ForcedLeadership {
    /// The highest term of any remaining replica.
    pub term: u64,
    /// The members among these nodes become learners. All other members are removed.
    pub survivors: Vec<NodeId>,
    /// Indexes up to this one are not used again. A shorter log is replaced by an empty one that begins after it.
    pub used_through: u64,
}

impl RaftGroup {
    pub(crate) fn new(shared: Arc<HostShared>, slot: Arc<GroupSlot>) -> RaftGroup {
        RaftGroup { shared, slot }
    }

    pub fn id(&self) -> GroupId {
        self.slot.group
    }

    /// Logs an entry. Returns once it is committed and applied on this node.
    ///
    /// After `NotLeader`, `Busy`, `TooLarge` and `JournalFull` nothing was logged. After `LeadershipLost`, `Stopping`
    /// and `Failed`, and when the caller drops the future, the entry may or may not be logged.
    pub async fn propose(&self, data: Bytes) -> Result<AppliedProposal, ConsensusError> {
        self.propose_marked(data, EntryMark::Plain).await
    }

    /// Like `propose`, for the few small entries by which a full node frees space: it may use the journal's reserve,
    /// and the limits on data in flight do not apply.
    pub async fn propose_urgent(&self, data: Bytes) -> Result<AppliedProposal, ConsensusError> {
        self.propose_marked(data, EntryMark::Urgent).await
    }

    /// Logs an entry that truncates the log of every member, as `truncate_log(through, snapshot)` does on one. Once the
    /// entry is committed, each member stores the snapshot and truncates its log in the background, also if its machine
    /// only runs on the leader. On this node that happens after the machine has applied the entry. If several
    /// truncations wait, only the last is done. The entry is urgent, see `propose_urgent`.
    ///
    /// The machine applies `data` as that of any entry. `snapshot` must already include the effect of `data`, and of
    /// the data of earlier truncations up to `through`: if only entries without data lie in between, the log is
    /// truncated after this entry, and a machine that restores the snapshot does not see it. If the log is
    /// truncated up to `through` already, the entry must have no further effect: it is dropped with its snapshot.
    ///
    /// Errors are those of `propose`, and `NotApplied` if the machine has not applied `through` yet.
    pub async fn propose_truncation(
        &self,
        data: Bytes,
        through: u64,
        snapshot: Bytes,
    ) -> Result<AppliedProposal, ConsensusError> {
        let applied = self.applied();
        if through > applied {
            return Err(ConsensusError::NotApplied { group: self.slot.group, through, applied });
        }
        let cut = TruncationEntry { through, snapshot, data };
        self.check_size(cut.encoded_len())?;
        self.propose_marked(cut.encode(), EntryMark::Truncation).await
    }

    async fn propose_marked(&self, data: Bytes, mark: EntryMark) -> Result<AppliedProposal, ConsensusError> {
        self.check_open()?;
        let charge = self.charge_proposal(data.len() as u64, mark != EntryMark::Plain)?;
        let (answer, answered) = oneshot::channel();
        self.shared.inbox.push_proposal(Proposal { group: self.slot.group, data, mark, charge, answer });
        self.await_answer(answered).await
    }

    fn check_size(&self, bytes: u64) -> Result<(), ConsensusError> {
        let limit = self.shared.settings.max_entry();
        if bytes > limit.0 { Err(ConsensusError::TooLarge { bytes: ByteSize(bytes), limit }) } else { Ok(()) }
    }

    fn charge_proposal(&self, bytes: u64, urgent: bool) -> Result<ByteCharge, ConsensusError> {
        let settings = &self.shared.settings;
        let slot = &self.slot;
        self.check_size(bytes)?;
        if urgent {
            return Ok(ByteCharge::new(&slot.uncommitted, bytes + ENTRY_OVERHEAD_BYTES));
        }
        let busy = |what, used, limit, setting| {
            Err(ConsensusError::Busy { group: slot.group, what, used: ByteSize(used), limit, setting })
        };
        let waits = slot.unapplied.used();
        if waits > settings.apply_queue.0 {
            return busy("entries to apply", waits, settings.apply_queue, "ingester.consensus.apply_queue");
        }
        let limit = settings.max_uncommitted;
        ByteCharge::try_new(&slot.uncommitted, bytes + ENTRY_OVERHEAD_BYTES, limit.0)
            .or_else(|used| busy("uncommitted entries", used, limit, "ingester.consensus.max_uncommitted"))
    }

    /// Returns the index up to which this node has applied the log, once it includes everything that was committed
    /// anywhere before the call. Works on followers too while they have a leader; otherwise it fails with `Timeout`.
    /// With `FollowerMode::KeepLog` only the leader answers, once it has replayed the log; followers return `NotLeader`
    /// at once.
    pub async fn read_index(&self, deadline: Instant) -> Result<u64, ConsensusError> {
        self.check_open()?;
        if let Some(applied) = self.slot.applied_if_sole_voter().filter(|_| !self.shared.inbox.is_closed()) {
            return Ok(applied);
        }
        let begun = Instant::now();
        let (answer, answered) = oneshot::channel();
        if !self.shared.inbox.try_push_read(ReadRequest { group: self.slot.group, answer }) {
            return Err(ConsensusError::TooManyReads { group: self.slot.group, limit: MAX_QUEUED_READS });
        }
        match timeout_at(deadline, self.await_answer(answered)).await {
            Ok(result) => result,
            Err(_) => Err(ConsensusError::Timeout { group: self.slot.group, waited: begun.elapsed() }),
        }
    }

    /// The index up to which the state machine has applied the log. See [`GroupStatus::applied`].
    pub fn applied(&self) -> u64 {
        self.slot.applied.load(Acquire)
    }

    pub fn status(&self) -> GroupStatus {
        self.slot.status()
    }

    /// Notified when the leader, the term or the log changes.
    pub fn watch(&self) -> watch::Receiver<GroupStatus> {
        self.slot.status.subscribe()
    }

    /// Stores a snapshot of everything up to `through` durably, then removes these entries from the journal. `snapshot`
    /// is the state machine's state after exactly `through`, which may be long ago. Does nothing if the log is already
    /// truncated there.
    pub async fn truncate_log(&self, through: u64, snapshot: Bytes) -> Result<(), ConsensusError> {
        self.check_open()?;
        let slot = &self.slot;
        let applied = self.applied();
        let first = slot.first.load(Relaxed);
        if through < first {
            return Ok(());
        }
        let not_applied = ConsensusError::NotApplied { group: slot.group, through, applied };
        if through > applied {
            return Err(not_applied);
        }
        // Another truncation may have removed the entry: then there is nothing to do.
        let Some(term) = self.shared.reader.term(slot.group, through) else { return Ok(()) };
        let members = slot.members_at(through).ok_or(not_applied)?;
        let base = LogBase { index: through, term, members };
        let files = Arc::clone(&self.shared.files);
        let group = slot.group;
        let written = base.clone();
        self.run_blocking(Box::new(move || files.write(group, &written, &snapshot))).await?;
        fail::fail_point!("consensus::compact_after_snapshot");
        let slot = Arc::clone(slot);
        let cut = |answer| {
            HostCommand::Truncate(inbox::LogTruncation { slot, base, min_applied: through, answer: Some(answer) })
        };
        let done = self.send_command(cut).await;
        let files = Arc::clone(&self.shared.files);
        if let Err(error @ ConsensusError::Removed { .. }) = done {
            // The group's other files were removed before.
            self.run_blocking(Box::new(move || files.remove(group, through))).await?;
            return Err(error);
        }
        done?;
        self.run_blocking(Box::new(move || {
            files.remove_before(group, through);
            Ok(())
        }))
        .await
    }

    /// The location of a committed entry's data in the journal. None if the log does not hold it. For a truncation
    /// entry it is the whole payload.
    pub fn locate_entry(&self, index: u64) -> Option<journal::EntryHandle> {
        let held = index >= self.slot.first.load(Relaxed) && index <= self.slot.committed.load(Acquire);
        self.shared.reader.locate(self.slot.group, index).filter(|_| held)
    }

    /// Reads a committed entry's data from the journal. Blocks on disk I/O.
    pub fn read_entry(&self, index: u64) -> Result<Bytes, ConsensusError> {
        let first = self.slot.first.load(Relaxed);
        let committed = self.slot.committed.load(Acquire);
        let missing = ConsensusError::NoEntry { group: self.slot.group, index, first, committed };
        if index < first || index > committed {
            return Err(missing);
        }
        match self.shared.reader.read(self.slot.group, index) {
            Ok(record) => Ok(machine_data(&entry_from_record(record))),
            Err(journal::JournalError::NotFound { .. }) => Err(missing),
            Err(error) => Err(error.into()),
        }
    }

    /// Starts an election with this node as candidate. Watch the status for its result.
    pub fn campaign(&self) {
        self.shared.inbox.push_command(HostCommand::Campaign { group: self.slot.group });
    }

    /// The progress of the other members, ordered by id. Empty unless this node leads. At most a few ticks old.
    pub fn progress(&self) -> Vec<FollowerProgress> {
        self.slot.progress(&self.shared.settings)
    }

    /// The journals that a new entry would go to: this node's, and those of its live followers as far as they are known.
    pub fn journal_fills(&self) -> Vec<(NodeId, JournalFill)> {
        let own = self.shared.journal_fill(lock(&self.shared.stats).journal_bytes);
        let followers = self.progress().into_iter().filter(|follower| follower.is_active);
        let peer_fills = lock(&self.shared.peer_fills);
        let others = followers.filter_map(|follower| Some((follower.node, *peer_fills.get(&follower.node)?)));
        std::iter::once((self.shared.me, own)).chain(others).collect()
    }

    /// The known damage of this replica. At most a tick old.
    pub fn damage(&self) -> ReplicaDamage {
        lock(&self.slot.damage).clone()
    }

    /// The unverified bytes of a damaged entry, to describe its loss. Blocks on disk I/O.
    pub fn read_remains(&self, index: u64) -> Bytes {
        self.shared.reader.read_remains(self.slot.group, index).payload
    }

    /// The live voter with the longest log, for `transfer_leadership`. None unless this node leads.
    pub fn best_follower(&self) -> Option<NodeId> {
        best_successor(&self.progress())
    }

    /// Makes this follower a standby from the next tick on, or ends that. The machine of a standby is fed like that of
    /// a leader, so it needs no replay when it is elected. That election ends the role. Only for
    /// `FollowerMode::KeepLog`.
    pub fn set_standby(&self, is_standby: bool) {
        self.slot.is_standby.store(is_standby, Relaxed);
    }

    pub fn is_standby(&self) -> bool {
        self.slot.is_standby.load(Relaxed)
    }

    /// Whether the machine of this standby or leader has applied the log up to `index`.
    pub fn has_replayed(&self, index: u64) -> bool {
        self.slot.has_replayed(index)
    }

    /// Transfers leadership. Proposals are refused meanwhile, for at most one election timeout.
    pub async fn transfer_leadership(&self, to: NodeId) -> Result<(), ConsensusError> {
        self.check_open()?;
        let mut status = self.watch();
        let group = self.slot.group;
        self.send_command(|answer| HostCommand::Transfer { group, to, answer }).await?;
        let settings = &self.shared.settings;
        let time_limit = settings.tick * (2 * settings.election_ticks) as u32;
        match timeout(time_limit, status.wait_for(|status| status.leader == Some(to))).await {
            Ok(_) => Ok(()),
            Err(_) => Err(ConsensusError::Timeout { group, waited: time_limit }),
        }
    }

    /// Adds a member without a vote, which then receives the snapshot and the log. Open the group on that node without
    /// voters.
    pub async fn add_learner(&self, node: NodeId) -> Result<(), ConsensusError> {
        self.change_members(MemberChange::AddLearner(node)).await
    }

    /// Gives a learner a vote. Wait until it has nearly all of the log.
    pub async fn promote_learner(&self, node: NodeId) -> Result<(), ConsensusError> {
        self.change_members(MemberChange::Promote(node)).await
    }

    /// Removes a member. The leader cannot be removed; transfer leadership first.
    pub async fn remove_member(&self, node: NodeId) -> Result<(), ConsensusError> {
        self.change_members(MemberChange::Remove(node)).await
    }

    /// Makes this node the only voter of a group that has lost its majority for good, and commits its whole log. Watch
    /// the status for its election. Does nothing if this node leads already.
    ///
    /// This breaks Raft's guarantees: committed entries that this node lacks are lost. The caller must choose the
    /// remaining replica with the newest log, and must never again deliver a message of a removed member.
    pub async fn force_leadership(&self, forced: ForcedLeadership) -> Result<(), ConsensusError> {
        self.check_open()?;
        let group = self.slot.group;
        self.send_command(|answer| HostCommand::ForceLeader { group, forced, answer }).await
    }

    async fn change_members(&self, change: MemberChange) -> Result<(), ConsensusError> {
        self.check_open()?;
        let group = self.slot.group;
        self.send_command(|answer| HostCommand::Change { group, change, answer }).await
    }

    async fn send_command(&self, command: impl FnOnce(AnswerSender<()>) -> HostCommand) -> Result<(), ConsensusError> {
        let (answer, answered) = oneshot::channel();
        self.shared.inbox.push_command(command(answer));
        self.await_answer(answered).await
    }

    async fn await_answer<T>(
        &self,
        answered: oneshot::Receiver<Result<T, ConsensusError>>,
    ) -> Result<T, ConsensusError> {
        match answered.await {
            Ok(result) => result,
            // The sender was dropped: the group was removed, or the host stopped.
            Err(_) => self.check_open().and_then(|()| Err(self.shared.stop_error())),
        }
    }

    /// Runs work that syncs files, which takes milliseconds, outside the async threads.
    async fn run_blocking(
        &self,
        work: Box<dyn FnOnce() -> Result<(), ConsensusError> + Send>,
    ) -> Result<(), ConsensusError> {
        if self.shared.simulation_seed.is_some() {
            return work();
        }
        match tokio::task::spawn_blocking(work).await {
            Ok(result) => result,
            Err(_) => Err(ConsensusError::Stopping),
        }
    }

    fn check_open(&self) -> Result<(), ConsensusError> {
        self.slot.check()?;
        self.shared.check()
    }
}

impl fmt::Debug for RaftGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Group").field("id", &self.slot.group).field("status", &self.status()).finish()
    }
}
