//! The handle through which sources use the queue.

use crate::body::{OutboxCommit, QueueKey};
use crate::delivery::DeliveryContext;
use crate::destination::Destination;
use crate::disk_log::{DiskLog, DiskLogError};
use crate::queue_table::QueueReport;
use crate::writer::{OutboxWriter, WriterMessage};
use journal::JournalError;
use model::ByteSize;
use source_status::StatusBoard;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{sleep, timeout};

pub const DEFAULT_MAX_SIZE: ByteSize = ByteSize::mib(4096);
pub const MIN_MAX_SIZE: ByteSize = ByteSize::mib(40);
/// A round is atomic only if it fits in one file.
const FILE_BYTES: u64 = 8 << 20;
const MAX_WAITING_COMMITS: usize = 8;
const TICK_INTERVAL: Duration = Duration::from_secs(5);
const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Debug, Clone, thiserror::Error)]
pub enum OutboxError {
    #[error("another agent uses {}; give each its own --data", folder.display())]
    Locked { folder: PathBuf },
    #[error("the queue on disk failed: {0}")]
    Disk(String),
    #[error("the queue is closed")]
    Closed,
}

/// Cheap to clone. Commits take effect in the order in which they are submitted.
#[derive(Clone)]
pub struct Outbox {
    messages: mpsc::Sender<WriterMessage>,
    delivery: Arc<DeliveryContext>,
    /// Why the writer has ended.
    end: watch::Receiver<Option<OutboxError>>,
}

impl Outbox {
    /// Opens the queue, which takes up to `max_size` on disk, and begins to send what waits in it. Must be called
    /// within the runtime.
    pub fn open(
        folder: &Path,
        max_size: ByteSize,
        destinations: Vec<Destination>,
        status: StatusBoard,
    ) -> Result<Outbox, OutboxError> {
        let log = open_or_replace(folder, max_size, &status).map_err(|error| match error {
            DiskLogError::Journal(JournalError::Locked { .. }) => OutboxError::Locked { folder: folder.into() },
            error => OutboxError::Disk(error.to_string()),
        })?;
        let delivery = Arc::new(DeliveryContext::new(log.state(), log.reader(), destinations, status));
        let waiting = delivery.state.lock().queues.keys();
        waiting.into_iter().for_each(|key| delivery.start_queue(key));
        let (messages, receiver) = mpsc::channel(MAX_WAITING_COMMITS);
        let (end_sender, end) = watch::channel(None);
        let writer = OutboxWriter { log, delivery: Arc::clone(&delivery) };
        let thread = std::thread::Builder::new().name("outbox".into()).spawn(move || {
            let failure = writer.run(receiver).err().map(|error| OutboxError::Disk(error.to_string()));
            end_sender.send_replace(Some(failure.unwrap_or(OutboxError::Closed)));
        });
        thread.map_err(|error| OutboxError::Disk(error.to_string()))?;
        tokio::spawn(send_ticks(messages.downgrade()));
        Ok(Outbox { messages, delivery, end })
    }

    /// Returns when the commit is on disk.
    pub async fn commit(&self, commit: OutboxCommit) -> Result<(), OutboxError> {
        let (receipt, stored) = oneshot::channel();
        self.messages.send(WriterMessage::Commit(commit, Some(receipt))).await.map_err(|_| OutboxError::Closed)?;
        stored.await.map_err(|_| OutboxError::Closed)
    }

    /// For a thread outside the runtime. Returns before the commit is on disk, unless several are waiting.
    pub fn submit_blocking(&self, commit: OutboxCommit) -> Result<(), OutboxError> {
        self.messages.blocking_send(WriterMessage::Commit(commit, None)).map_err(|_| OutboxError::Closed)
    }

    pub fn has_room(&self, queue: &QueueKey) -> bool {
        self.delivery.state.lock().queues.has_room(queue)
    }

    /// The positions on disk whose keys begin with `prefix`.
    pub fn positions(&self, prefix: &str) -> Vec<(String, Vec<u8>)> {
        let positions = &self.delivery.state.lock().positions;
        let found = positions.range(prefix.to_owned()..).take_while(|(key, _)| key.starts_with(prefix));
        found.map(|(key, value)| (key.clone(), value.clone())).collect()
    }

    pub fn position(&self, key: &str) -> Option<Vec<u8>> {
        self.delivery.state.lock().positions.get(key).cloned()
    }

    pub fn queues(&self) -> Vec<QueueReport> {
        self.delivery.state.lock().queues.reports()
    }

    /// The lines that servers have stored since the start.
    pub fn sent_lines(&self) -> u64 {
        self.delivery.sent_lines.load(Ordering::Relaxed)
    }

    pub fn sent_samples(&self) -> u64 {
        self.delivery.sent_samples.load(Ordering::Relaxed)
    }

    pub fn sent_spans(&self) -> u64 {
        self.delivery.sent_spans.load(Ordering::Relaxed)
    }

    /// Waits until no more commits can be stored, and returns why.
    pub async fn ended(&self) -> OutboxError {
        let mut end = self.end.clone();
        let reason = end.wait_for(Option::is_some).await.ok().and_then(|reason| reason.clone());
        reason.unwrap_or(OutboxError::Closed)
    }

    /// Stores the waiting commits, gives queues without an error up to `drain_time` to empty, and unlocks the folder.
    pub async fn close(&self, drain_time: Duration) {
        let drain = async {
            if self.commit(OutboxCommit::default()).await.is_ok() {
                while self.delivery.state.lock().queues.is_delivering() {
                    sleep(DRAIN_POLL_INTERVAL).await;
                }
            }
        };
        // What is left is sent after the next start.
        let _ = timeout(drain_time, drain).await;
        self.delivery.close();
        let _ = self.messages.send(WriterMessage::Close).await;
        self.ended().await;
    }
}

/// An agent that cannot start needs a person on its node. So a damaged queue is set aside, and files are read again.
fn open_or_replace(folder: &Path, max_size: ByteSize, status: &StatusBoard) -> Result<DiskLog, DiskLogError> {
    let damage = match DiskLog::open(folder, max_size, FILE_BYTES) {
        Err(DiskLogError::Journal(damage @ JournalError::Corrupt { .. })) => damage,
        result => return result,
    };
    let aside = folder.with_extension("damaged");
    // Usually there is no earlier one.
    let _ = std::fs::remove_dir_all(&aside);
    std::fs::rename(folder, &aside).map_err(|source| JournalError::Io {
        action: "move",
        path: folder.into(),
        source,
    })?;
    tracing::error!(error = %damage, moved_to = %aside.display(), "queue is damaged; starting without rows and positions");
    status.count_lost_bytes(None, "queue_damaged", 0);
    DiskLog::open(folder, max_size, FILE_BYTES)
}

async fn send_ticks(messages: mpsc::WeakSender<WriterMessage>) {
    loop {
        sleep(TICK_INTERVAL).await;
        let Some(messages) = messages.upgrade() else { return };
        if messages.send(WriterMessage::Tick).await.is_err() {
            return;
        }
    }
}
