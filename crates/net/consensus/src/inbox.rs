//! The queue through which other threads pass work to the thread that runs rounds.

use crate::byte_charge::ByteCharge;
use crate::entry_mark::EntryMark;
use crate::error::ConsensusError;
use crate::fetch_worker::FetchedEntries;
use crate::group::{AppliedProposal, ForcedLeadership};
use crate::group_slot::GroupSlot;
use crate::replica::RaftReplica;
use crate::replica_state::LogBase;
use crate::state_machine::NodeId;
use bytes::Bytes;
use model::{GroupId, lock};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use tokio::sync::oneshot;
use tokio::time::Instant;

pub(crate) type AnswerSender<T> = oneshot::Sender<Result<T, ConsensusError>>;

/// Bytes of queued messages. More are dropped, and Raft sends them again. One larger snapshot is still queued.
const MAX_MESSAGE_BYTES: u64 = 128 << 20;
/// Queued reads.
pub(crate) const MAX_QUEUED_READS: usize = 64 << 10;

pub(crate) struct Proposal {
    pub group: GroupId,
    pub data: Bytes,
    pub mark: EntryMark,
    pub charge: ByteCharge,
    pub answer: AnswerSender<AppliedProposal>,
}

pub(crate) struct ReadRequest {
    pub group: GroupId,
    /// Receives the applied index once everything committed before the read is applied here.
    pub answer: AnswerSender<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MemberChange {
    AddLearner(NodeId),
    Promote(NodeId),
    Remove(NodeId),
}

pub(crate) struct LogTruncation {
    /// The group itself and not its id: the group may have been removed and opened again.
    pub slot: Arc<GroupSlot>,
    pub base: LogBase,
    /// The truncation waits until the machine has applied the log up to here.
    pub min_applied: u64,
    /// None for truncations that the host started.
    pub answer: Option<AnswerSender<()>>,
}

pub(crate) enum HostCommand {
    Open(Box<RaftReplica>),
    /// The snapshot of the base is on disk.
    Truncate(LogTruncation),
    /// A truncation that the host started has failed.
    TruncationFailed {
        group: GroupId,
    },
    /// `answer` is sent once the tombstone is durable and the files are deleted, `closed` once the machine is dropped.
    Remove {
        group: GroupId,
        answer: AnswerSender<()>,
        closed: AnswerSender<()>,
    },
    Fetched(FetchedEntries),
    Campaign {
        group: GroupId,
    },
    Transfer {
        group: GroupId,
        to: NodeId,
        answer: AnswerSender<()>,
    },
    Change {
        group: GroupId,
        change: MemberChange,
        answer: AnswerSender<()>,
    },
    ForceLeader {
        group: GroupId,
        forced: ForcedLeadership,
        answer: AnswerSender<()>,
    },
    Unreachable {
        node: NodeId,
    },
}

/// Everything that was queued since the last round.
#[derive(Default)]
pub(crate) struct InboxContents {
    pub commands: Vec<HostCommand>,
    pub messages: Vec<(NodeId, Bytes)>,
    pub proposals: Vec<Proposal>,
    pub reads: Vec<ReadRequest>,
    pub dropped: u64,
    pub stop: bool,
}

impl InboxContents {
    fn is_empty(&self) -> bool {
        self.commands.is_empty() && self.messages.is_empty() && self.proposals.is_empty() && self.reads.is_empty()
    }
}

#[derive(Default)]
struct InboxState {
    contents: InboxContents,
    message_bytes: u64,
    /// Bytes of messages and proposals.
    bytes: u64,
    closed: bool,
    /// The round thread sleeps until more bytes than this are queued.
    wake_at_bytes: Option<u64>,
}

#[derive(Default)]
pub(crate) struct Inbox {
    state: Mutex<InboxState>,
    wakeup: Condvar,
}

impl Inbox {
    pub(crate) fn push_command(&self, command: HostCommand) {
        self.push(0, |mail| mail.commands.push(command));
    }

    pub(crate) fn push_proposal(&self, proposal: Proposal) {
        self.push(proposal.data.len() as u64, |mail| mail.proposals.push(proposal));
    }

    /// Returns false if the queue is full.
    pub(crate) fn try_push_read(&self, read: ReadRequest) -> bool {
        let mut room = true;
        self.push(0, |mail| {
            room = mail.reads.len() < MAX_QUEUED_READS;
            if room {
                mail.reads.push(read);
            }
        });
        room
    }

    pub(crate) fn push_messages(&self, from: NodeId, messages: Bytes) {
        let bytes = messages.len() as u64;
        let mut state = self.lock();
        if state.message_bytes > MAX_MESSAGE_BYTES {
            state.contents.dropped += 1;
            return;
        }
        state.message_bytes += bytes;
        self.push_locked(state, bytes, |mail| mail.messages.push((from, messages)));
    }

    /// Tells the round thread to finish its round and end.
    pub(crate) fn stop(&self) {
        let mut state = self.lock();
        state.contents.stop = true;
        self.wakeup.notify_one();
    }

    /// Refuses new work, and drops what is queued, so that pending calls fail.
    pub(crate) fn close(&self) {
        let mut state = self.lock();
        state.closed = true;
        let dropped = std::mem::take(&mut state.contents);
        drop(state);
        drop(dropped);
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.lock().closed
    }

    /// Waits until something is queued, at most until `until`, and takes everything.
    pub(crate) fn take(&self, until: Instant) -> InboxContents {
        let state = self.wait_while(self.lock(), until, 0, |state| state.contents.is_empty());
        Self::take_contents(state)
    }

    /// Waits until `enough` bytes are queued, at most until `until`.
    pub(crate) fn wait_for_bytes(&self, until: Instant, enough: u64) {
        drop(self.wait_while(self.lock(), until, enough, |state| state.bytes < enough));
    }

    fn take_contents(mut state: MutexGuard<'_, InboxState>) -> InboxContents {
        (state.bytes, state.message_bytes) = (0, 0);
        std::mem::take(&mut state.contents)
    }

    fn wait_while<'a>(
        &self,
        mut state: MutexGuard<'a, InboxState>,
        until: Instant,
        enough: u64,
        wanting: impl Fn(&InboxState) -> bool,
    ) -> MutexGuard<'a, InboxState> {
        while wanting(&state) && !state.contents.stop {
            let left = until.saturating_duration_since(Instant::now());
            if left.is_zero() {
                break;
            }
            state.wake_at_bytes = Some(enough);
            state = self.wakeup.wait_timeout(state, left).unwrap_or_else(PoisonError::into_inner).0;
        }
        state.wake_at_bytes = None;
        state
    }

    fn push(&self, bytes: u64, put: impl FnOnce(&mut InboxContents)) {
        self.push_locked(self.lock(), bytes, put);
    }

    fn push_locked(&self, mut state: MutexGuard<'_, InboxState>, bytes: u64, put: impl FnOnce(&mut InboxContents)) {
        if state.closed {
            return;
        }
        put(&mut state.contents);
        state.bytes += bytes;
        let wake = state.wake_at_bytes.is_some_and(|enough| state.bytes >= enough);
        if wake {
            state.wake_at_bytes = None;
            drop(state);
            self.wakeup.notify_one();
        }
    }

    fn lock(&self) -> MutexGuard<'_, InboxState> {
        lock(&self.state)
    }
}
