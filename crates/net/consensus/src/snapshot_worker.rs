//! A thread that writes the snapshots of truncations that the host starts by itself, and removes snapshot files, so
//! that rounds never wait for a sync. Jobs run one after the other, so a group's files are never changed by two jobs at
//! once.

use crate::entry_mark::{decode_truncation, entry_from_record};
use crate::error::ConsensusError;
use crate::group_slot::GroupSlot;
use crate::inbox::{self, AnswerSender, HostCommand};
use crate::repair::scrub::LogScrubber;
use crate::replica_state::LogBase;
use crate::shared::HostShared;
use bytes::Bytes;
use model::GroupId;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Weak};

/// More than a node has groups. Each has at most one truncation in progress and one removal queued.
const MAX_QUEUED_JOBS: usize = 4096;

pub(crate) enum SnapshotJob {
    Truncate(TruncationJob),
    /// One step of the [`LogScrubber`].
    Scrub,
    /// Removes the snapshots before an index.
    RemoveOlder {
        group: GroupId,
        before: u64,
    },
    /// Removes all snapshots of the group.
    RemoveAll {
        group: GroupId,
        answer: AnswerSender<()>,
    },
}

/// Makes the log begin after `base`, whose snapshot file is not written yet.
pub(crate) struct TruncationJob {
    pub slot: Arc<GroupSlot>,
    pub base: LogBase,
    pub source: SnapshotSource,
    /// See [`inbox::LogTruncation::min_applied`].
    pub min_applied: u64,
}

/// Where the snapshot comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SnapshotSource {
    /// The truncation entry at this index carries it.
    Entry(u64),
    /// The snapshot file of an earlier base. None if the group still begins with an empty state.
    Previous(Option<u64>),
}

pub(crate) struct SnapshotQueue {
    queue: SyncSender<SnapshotJob>,
}

impl SnapshotQueue {
    /// Also returns the worker that runs the jobs.
    pub(crate) fn new(shared: &Arc<HostShared>) -> (SnapshotQueue, SnapshotWorker) {
        let (queue, jobs) = sync_channel(MAX_QUEUED_JOBS);
        (SnapshotQueue { queue }, SnapshotWorker { jobs, shared: Arc::downgrade(shared), scrubber: LogScrubber::new() })
    }

    /// Returns false, and drops the job, if the queue is full.
    pub(crate) fn start_job(&self, job: SnapshotJob) -> bool {
        self.queue.try_send(job).is_ok()
    }
}

/// Runs the queued jobs.
pub(crate) struct SnapshotWorker {
    jobs: Receiver<SnapshotJob>,
    shared: Weak<HostShared>,
    scrubber: LogScrubber,
}

impl SnapshotWorker {
    /// Runs until the queue is dropped.
    pub(crate) fn run(mut self) {
        while let Ok(job) = self.jobs.recv() {
            self.run_job(job);
        }
    }

    /// Runs one job without waiting. Returns false if none was queued.
    pub(crate) fn step(&mut self) -> bool {
        self.jobs.try_recv().is_ok_and(|job| {
            self.run_job(job);
            true
        })
    }

    fn run_job(&mut self, job: SnapshotJob) {
        let Some(shared) = self.shared.upgrade() else { return };
        match job {
            SnapshotJob::Truncate(cut) => shared.inbox.push_command(write_snapshot(&shared, cut)),
            SnapshotJob::Scrub => self.scrubber.step(&shared),
            SnapshotJob::RemoveOlder { group, before } => shared.files.remove_before(group, before),
            SnapshotJob::RemoveAll { group, answer } => {
                // The caller retries after an error.
                let _ = answer.send(shared.files.remove_all(group));
            }
        }
    }
}

/// Writes the snapshot and returns the command that continues the truncation.
fn write_snapshot(shared: &HostShared, cut: TruncationJob) -> HostCommand {
    let TruncationJob { slot, base, source, min_applied } = cut;
    let group = slot.group;
    fail::fail_point!("consensus::cut_before_snapshot");
    match read_snapshot(shared, group, source).and_then(|data| shared.files.write(group, &base, &data)) {
        Ok(()) => {
            fail::fail_point!("consensus::cut_after_snapshot");
            HostCommand::Truncate(inbox::LogTruncation { slot, base, min_applied, answer: None })
        }
        Err(error) => {
            tracing::warn!(%group, through = base.index, %error, "log truncation failed; will retry");
            HostCommand::TruncationFailed { group }
        }
    }
}

fn read_snapshot(shared: &HostShared, group: GroupId, source: SnapshotSource) -> Result<Bytes, ConsensusError> {
    match source {
        SnapshotSource::Previous(None) => Ok(Bytes::new()),
        SnapshotSource::Previous(Some(index)) => Ok(shared.files.read(group, index)?.data),
        SnapshotSource::Entry(index) => {
            let entry = entry_from_record(shared.reader.read(group, index)?);
            let why = || format!("entry {index} is no truncation entry");
            decode_truncation(&entry)
                .map(|cut| cut.snapshot)
                .ok_or_else(|| ConsensusError::Corrupt { group, why: why() })
        }
    }
}
