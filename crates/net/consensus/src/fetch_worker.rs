//! A thread that reads entries from the journal for followers that lag, so that rounds never wait for the disk.

use crate::entry_mark::entry_from_record;
use crate::inbox::HostCommand;
use crate::shared::HostShared;
use model::GroupId;
use raft::eraftpb::Entry;
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::sync::{Arc, Weak};

/// Bytes read at once: a few messages.
const MAX_FETCH_BYTES: u64 = 4 << 20;
/// More than a node's groups times their followers.
const MAX_QUEUED_FETCHES: usize = 4096;

/// Entries `low..high`, which a follower needs and memory does not hold.
#[derive(Debug)]
pub(crate) struct FetchRequest {
    pub group: GroupId,
    pub low: u64,
    pub high: u64,
}

/// The entries from `low` on. May be fewer than requested, and none if they cannot be read.
pub(crate) struct FetchedEntries {
    pub group: GroupId,
    pub low: u64,
    pub entries: Vec<Entry>,
}

pub(crate) struct FetchQueue {
    queue: SyncSender<FetchRequest>,
}

impl FetchQueue {
    /// Also returns the worker that reads the entries.
    pub(crate) fn new(shared: &Arc<HostShared>) -> (FetchQueue, FetchWorker) {
        let (queue, wanted) = sync_channel(MAX_QUEUED_FETCHES);
        (FetchQueue { queue }, FetchWorker { wanted, shared: Arc::downgrade(shared) })
    }

    /// Returns the request if the queue is full.
    pub(crate) fn fetch(&self, wanted: FetchRequest) -> Result<(), FetchRequest> {
        self.queue.try_send(wanted).map_err(|error| match error {
            TrySendError::Full(wanted) | TrySendError::Disconnected(wanted) => wanted,
        })
    }
}

/// Reads the requested entries.
pub(crate) struct FetchWorker {
    wanted: Receiver<FetchRequest>,
    shared: Weak<HostShared>,
}

impl FetchWorker {
    /// Runs until the queue is dropped.
    pub(crate) fn run(self) {
        while let Ok(wanted) = self.wanted.recv() {
            self.run_fetch(wanted);
        }
    }

    /// Handles one request without waiting. Returns false if none was queued.
    pub(crate) fn step(&self) -> bool {
        self.wanted.try_recv().is_ok_and(|wanted| {
            self.run_fetch(wanted);
            true
        })
    }

    fn run_fetch(&self, wanted: FetchRequest) {
        let Some(shared) = self.shared.upgrade() else { return };
        let fetched = read_entries(&shared, wanted);
        shared.inbox.push_command(HostCommand::Fetched(fetched));
    }
}

fn read_entries(shared: &HostShared, wanted: FetchRequest) -> FetchedEntries {
    let FetchRequest { group, low, high } = wanted;
    let mut entries = Vec::new();
    let mut size = 0;
    for index in low..high {
        match shared.reader.read_or_empty(group, index) {
            Ok(record) => {
                size += record.payload.len() as u64;
                entries.push(entry_from_record(record));
            }
            // The log was truncated meanwhile: the follower gets the snapshot instead.
            Err(journal::JournalError::NotFound { .. }) => break,
            Err(error) => {
                tracing::error!(%group, index, %error, "cannot read an entry for a follower");
                break;
            }
        }
        if size >= MAX_FETCH_BYTES {
            break;
        }
    }
    FetchedEntries { group, low, entries }
}
