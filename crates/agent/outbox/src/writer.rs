//! The thread that owns the log on disk. It stores all waiting commits with one sync.

use crate::body::{OutboxCommit, QueueKey};
use crate::delivery::DeliveryContext;
use crate::disk_log::DiskLog;
use journal::JournalError;
use model::clock::unix_seconds;
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// A round takes no further commit once it has this many bytes. With the largest commit, it still fits in a file.
const ROUND_BYTES: usize = 1 << 20;
/// Pause between attempts to write to a full disk.
const FULL_DISK_PAUSE: Duration = Duration::from_millis(500);

pub enum WriterMessage {
    /// The sender is told when the commit is on disk.
    Commit(OutboxCommit, Option<oneshot::Sender<()>>),
    /// Records finished bodies, and gives back space.
    Tick,
    Close,
}

pub struct OutboxWriter {
    pub log: DiskLog,
    pub delivery: Arc<DeliveryContext>,
}

/// The messages that one sync serves.
#[derive(Default)]
struct PendingRound {
    commit: OutboxCommit,
    bytes: usize,
    receipts: Vec<oneshot::Sender<()>>,
    has_tick: bool,
    is_last: bool,
}

impl PendingRound {
    fn add(&mut self, message: WriterMessage) {
        match message {
            WriterMessage::Commit(commit, receipt) => {
                self.bytes += commit.size_bytes();
                self.commit.bodies.extend(commit.bodies);
                self.commit.positions.extend(commit.positions);
                self.receipts.extend(receipt);
            }
            WriterMessage::Tick => self.has_tick = true,
            WriterMessage::Close => self.is_last = true,
        }
    }
}

impl OutboxWriter {
    /// Runs until it is closed. After an error, the state on disk is known only once the log is opened again.
    pub fn run(mut self, mut messages: mpsc::Receiver<WriterMessage>) -> Result<(), JournalError> {
        while let Some(first) = messages.blocking_recv() {
            let mut round = PendingRound::default();
            round.add(first);
            while round.bytes < ROUND_BYTES
                && let Ok(next) = messages.try_recv()
            {
                round.add(next);
            }
            let new_queues = self.append_when_possible(&round.commit)?;
            self.drop_overflow(&round.commit);
            new_queues.into_iter().for_each(|key| self.delivery.start_queue(key));
            for receipt in round.receipts {
                // The source may have stopped waiting.
                let _ = receipt.send(());
            }
            self.clean(false)?;
            if round.has_tick {
                self.log.shrink()?;
            }
            if round.is_last {
                break;
            }
        }
        Ok(())
    }

    /// While the disk is full, waits for deliveries to free space. Sources then wait too.
    fn append_when_possible(&mut self, commit: &OutboxCommit) -> Result<Vec<Arc<QueueKey>>, JournalError> {
        let mut status = None;
        loop {
            match self.log.append(commit, unix_seconds() as u32) {
                Err(JournalError::Full { disk, .. }) if !self.delivery.is_closing() => {
                    let status = status.get_or_insert_with(|| self.delivery.status.register("queue", "", "disk", None));
                    status.record_error(if disk {
                        "the disk of --data is full; the queue needs 40 MiB"
                    } else {
                        "queue.max_size is reached"
                    });
                    let first_index = self.log.first_index();
                    let has_bodies = self.delivery.state.lock().queues.charged_bytes() > 0;
                    self.clean(true)?;
                    if !has_bodies || self.log.first_index() == first_index {
                        std::thread::sleep(FULL_DISK_PAUSE);
                    }
                }
                result => return result,
            }
        }
    }

    fn drop_overflow(&self, commit: &OutboxCommit) {
        for key in commit.bodies.iter().map(|body| &body.queue).collect::<HashSet<_>>() {
            let rows = self.delivery.state.lock().queues.drop_overflow(key);
            if rows > 0 {
                self.delivery.status.count_lost_rows(key.tenant.as_ref(), "queue_full", rows);
            }
        }
    }

    fn clean(&mut self, is_urgent: bool) -> Result<(), JournalError> {
        match self.log.clean(is_urgent) {
            Ok(damaged) => {
                for (key, rows) in damaged {
                    self.delivery.status.count_lost_rows(key.tenant.as_ref(), "queue_damaged", rows);
                }
                Ok(())
            }
            Err(JournalError::Full { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }
}
