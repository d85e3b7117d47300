//! One apply thread: runs the state machines of its groups in turns.

use crate::apply::queue::ApplyQueue;
use crate::entry_mark::{entry_from_record, machine_data};
use crate::error::ConsensusError;
use crate::group::AppliedProposal;
use crate::group_slot::{ApplyWork, GroupSlot, ProposalWaiter, QueuedEntry};
use crate::inbox::AnswerSender;
use crate::snapshot::{SnapshotDirectory, StoredSnapshot};
use crate::state_machine::{CommittedEntry, FollowerMode, NodeId, StateMachine};
use bytes::Bytes;
use journal::{JournalError, JournalReader};
use model::GroupId;
use std::any::Any;
use std::collections::{BTreeMap, HashMap};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};

/// Entries applied for one group before the next group has its turn.
const MAX_ENTRIES_PER_TURN: usize = 256;
/// A turn also ends after this many bytes from the journal, so that a replay does not delay the other groups.
const MAX_READ_BYTES_PER_TURN: usize = 64 << 10;

/// Applies the work of one [`ApplyQueue`].
pub(crate) struct ApplyWorker {
    lane: Arc<ApplyQueue>,
    me: NodeId,
    reader: JournalReader,
    files: Arc<SnapshotDirectory>,
    runners: HashMap<GroupId, GroupRunner>,
}

impl ApplyWorker {
    pub(crate) fn new(
        lane: &Arc<ApplyQueue>,
        me: NodeId,
        reader: &JournalReader,
        files: &Arc<SnapshotDirectory>,
    ) -> ApplyWorker {
        let lane = Arc::clone(lane);
        let reader = reader.clone();
        let files = Arc::clone(files);
        ApplyWorker { lane, me, reader, files, runners: HashMap::new() }
    }

    /// Runs until the queue is stopped.
    pub(crate) fn run(mut self) {
        while let Some(slot) = self.lane.next() {
            self.run_turn(slot);
        }
    }

    /// Runs one group's turn without waiting. Returns false if no group was queued.
    pub(crate) fn step(&mut self) -> bool {
        let slot = self.lane.try_next();
        let found = slot.is_some();
        slot.into_iter().for_each(|slot| self.run_turn(slot));
        found
    }

    fn run_turn(&mut self, slot: Arc<GroupSlot>) {
        let new = || GroupRunner::new(&slot, self.me, &self.reader, &self.files);
        let runner = self.runners.entry(slot.group).or_insert_with(new);
        let more = runner.run_turn(self.lane.is_stopping());
        if let Some(closed) = runner.closed.take() {
            self.runners.remove(&slot.group);
            // From here on the group may be opened again.
            let _ = closed.send(Ok(()));
        } else if more {
            self.lane.push(slot);
        }
    }
}

struct GroupRunner {
    slot: Arc<GroupSlot>,
    me: NodeId,
    reader: JournalReader,
    files: Arc<SnapshotDirectory>,
    /// None until the machine arrives, and after it panicked.
    machine: Option<Box<dyn StateMachine>>,
    reads: BTreeMap<u64, Vec<AnswerSender<u64>>>,
    /// A machine of [`FollowerMode::KeepLog`] was restored and is being fed entries.
    has_state: bool,
    /// Set when the next entry is damaged: the epoch of the queue at that time.
    blocked_epoch: Option<u64>,
    /// Answered once the machine is dropped.
    closed: Option<AnswerSender<()>>,
}

impl GroupRunner {
    fn new(slot: &Arc<GroupSlot>, me: NodeId, reader: &JournalReader, files: &Arc<SnapshotDirectory>) -> GroupRunner {
        GroupRunner {
            slot: Arc::clone(slot),
            me,
            reader: reader.clone(),
            files: Arc::clone(files),
            machine: None,
            reads: BTreeMap::new(),
            has_state: false,
            blocked_epoch: None,
            closed: None,
        }
    }

    /// Applies at most `MAX_ENTRIES_PER_TURN` entries. Returns true if work is left.
    fn run_turn(&mut self, stopping: bool) -> bool {
        let mut left = MAX_ENTRIES_PER_TURN;
        let more = loop {
            let mut queue = self.slot.queue();
            if self.blocked_epoch.take() == Some(queue.epoch) {
                queue.is_scheduled = false;
                break false;
            }
            if left == 0 {
                break true;
            }
            let epoch = queue.epoch;
            match queue.work.pop_front() {
                None => {
                    queue.is_scheduled = false;
                    break false;
                }
                // These entries are in the journal; the next start reads them from there.
                Some(ApplyWork::Range { .. } | ApplyWork::Replay { .. }) if stopping => {
                    queue.work.clear();
                    queue.waiters.clear();
                }
                Some(work) => {
                    drop(queue);
                    left = left.saturating_sub(self.execute_guarded(work, epoch, left));
                }
            }
        };
        self.answer_reads();
        self.slot.publish(|_| {});
        more
    }

    /// A panic of a state machine fails its own group only, not the other groups of this thread.
    fn execute_guarded(&mut self, work: ApplyWork, epoch: u64, left: usize) -> usize {
        match catch_unwind(AssertUnwindSafe(|| self.execute(work, epoch, left))) {
            Ok(count) => count,
            Err(panic) => {
                let group = self.slot.group.0;
                self.fail(format!("the state machine of group {group} panicked: {}", panic_text(&*panic)));
                1
            }
        }
    }

    fn fail(&mut self, why: String) {
        self.machine = None;
        self.slot.fail(why);
        self.drop_waiters();
    }

    /// Answers all waiting proposals and reads with the group's error.
    fn drop_waiters(&mut self) {
        let Err(error) = self.slot.check() else { return };
        let waiters = std::mem::take(&mut self.slot.queue().waiters);
        waiters.into_iter().for_each(|waiter| drop(waiter.answer.send(Err(error.clone()))));
        self.answer_all_reads(&error);
    }

    fn answer_all_reads(&mut self, error: &ConsensusError) {
        let reads = std::mem::take(&mut self.reads).into_values().flatten();
        reads.for_each(|answer| drop(answer.send(Err(error.clone()))));
    }

    /// Returns the number of entries that were applied.
    fn execute(&mut self, work: ApplyWork, epoch: u64, left: usize) -> usize {
        match work {
            ApplyWork::Open(machine) => self.machine = Some(machine),
            ApplyWork::Entry(item) => {
                self.apply(item);
                return 1;
            }
            ApplyWork::Range { next, last } => return self.apply_range(next, last, epoch, left),
            ApplyWork::Replay { last } => self.replay(last, epoch),
            ApplyWork::Leadership(term) => self.change_leadership(term),
            ApplyWork::Restore { index, data } => self.restore(index, data),
            ApplyWork::Read { index, answer } => {
                self.reads.entry(index).or_default().push(answer);
                if self.machine.is_none() {
                    self.drop_waiters();
                }
            }
            ApplyWork::Close(closed) => {
                self.machine = None;
                self.drop_waiters();
                self.closed = Some(closed);
            }
        }
        0
    }

    fn change_leadership(&mut self, term: Option<u64>) {
        let keeps = self.slot.follow == FollowerMode::KeepLog;
        if let Some(machine) = &mut self.machine
            && (!keeps || self.has_state)
        {
            machine.on_leadership(term);
        }
        self.slot.leading_term.store(term.unwrap_or(0), Release);
        if keeps && term.is_none() {
            self.has_state = false;
            let lost = ConsensusError::NotLeader { group: self.slot.group, me: self.me, leader: None };
            self.answer_all_reads(&lost);
        }
    }

    /// Restores the machine from the newest snapshot and queues the log after it. Truncation waits until the replay is
    /// done, so these entries stay readable.
    fn replay(&mut self, last: u64, epoch: u64) {
        match self.newest_snapshot() {
            Ok((index, data)) => {
                self.has_state = true;
                self.restore(index, data);
                self.requeue_range(index + 1, last, epoch);
                let mut queue = self.slot.queue();
                queue.is_restored = queue.epoch == epoch;
            }
            // The node lost leadership meanwhile, or a snapshot replaced the log.
            Err(_) if self.slot.queue().epoch != epoch => {}
            Err(error) => self.fail(error.to_string()),
        }
    }

    /// The newest snapshot. Retries if another snapshot replaces it between listing and reading.
    fn newest_snapshot(&self) -> Result<(u64, Bytes), ConsensusError> {
        loop {
            let first = self.slot.first.load(Acquire);
            match self.files.newest(self.slot.group) {
                Ok(Some(StoredSnapshot { base, data })) => return Ok((base.index, data)),
                Ok(None) => return Ok((first - 1, Bytes::new())),
                Err(error) if self.slot.first.load(Acquire) == first => return Err(error),
                Err(_) => {}
            }
        }
    }

    fn apply(&mut self, item: QueuedEntry) {
        let QueuedEntry { index, term, data, charge } = item;
        let Some(machine) = &mut self.machine else { return self.drop_waiters() };
        fail::fail_point!("consensus::before_apply");
        let reply = match data.is_empty() {
            true => Bytes::new(),
            false => {
                // For a truncation entry the data is only a part of the journal record.
                let slice = self.reader.locate(self.slot.group, index).filter(|slice| slice.len() == data.len());
                machine.apply(CommittedEntry { index, term, data, handle: slice })
            }
        };
        drop(charge);
        self.slot.applied.store(index, Release);
        self.answer_proposers(index, term, reply);
    }

    fn answer_proposers(&mut self, index: u64, term: u64, reply: Bytes) {
        loop {
            let mut queue = self.slot.queue();
            let Some(waiter) = queue.waiters.pop_front_if(|waiter| waiter.index <= index) else { return };
            drop(queue);
            let ProposalWaiter { answer, .. } = waiter;
            let result = match (waiter.index, waiter.term) == (index, term) {
                true => Ok(AppliedProposal { index, term, reply: reply.clone() }),
                false => Err(ConsensusError::LeadershipLost { group: self.slot.group, me: self.me }),
            };
            // The proposer may have given up.
            let _ = answer.send(result);
        }
    }

    fn apply_range(&mut self, next: u64, last: u64, epoch: u64, left: usize) -> usize {
        let end = last.min(next.saturating_add(left as u64 - 1));
        let mut read_bytes = 0;
        for index in next..=end {
            if read_bytes >= MAX_READ_BYTES_PER_TURN {
                self.requeue_range(index, last, epoch);
                return left;
            }
            if self.machine.is_none() {
                self.drop_waiters();
                return left;
            }
            match self.reader.read_or_empty(self.slot.group, index) {
                Ok(record) => {
                    read_bytes += record.payload.len();
                    let entry = entry_from_record(record);
                    self.apply(QueuedEntry { index, term: entry.term, data: machine_data(&entry), charge: None });
                }
                // A snapshot has replaced these entries, or the work was discarded.
                Err(_) if self.slot.queue().epoch != epoch => return left,
                Err(JournalError::Corrupt { .. } | JournalError::Io { .. }) => {
                    // The host repairs the entry or gives it up, and resumes this group.
                    self.requeue_range(index, last, epoch);
                    self.blocked_epoch = Some(epoch);
                    return left;
                }
                Err(error) => {
                    self.fail(format!("entry {index} of group {} cannot be applied: {error}", self.slot.group.0));
                    return left;
                }
            }
        }
        self.requeue_range(end + 1, last, epoch);
        (end + 1 - next) as usize
    }

    /// Makes these entries the next work, unless the queue was discarded since `epoch`.
    fn requeue_range(&self, next: u64, last: u64, epoch: u64) {
        let mut queue = self.slot.queue();
        if next <= last && queue.epoch == epoch {
            queue.work.push_front(ApplyWork::Range { next, last });
        }
    }

    fn restore(&mut self, index: u64, data: Bytes) {
        let Some(machine) = &mut self.machine else { return };
        machine.restore(index, data);
        self.slot.applied.store(index, Release);
    }

    fn answer_reads(&mut self) {
        if self.slot.follow == FollowerMode::KeepLog && self.slot.leading_term.load(Relaxed) == 0 {
            // `applied` may still be that of an earlier term of leadership.
            return;
        }
        let applied = self.slot.applied.load(Relaxed);
        while let Some(first) = self.reads.first_entry() {
            if *first.key() > applied {
                return;
            }
            first.remove().into_iter().for_each(|answer| drop(answer.send(Ok(applied))));
        }
    }
}

fn panic_text(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<&str>().copied();
    text.or_else(|| panic.downcast_ref::<String>().map(String::as_str)).unwrap_or("without a message")
}
