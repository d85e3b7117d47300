//! The handle through which sources use the queue.

use crate::outbox::body::{OutboxCommit, QueueKey};
use crate::outbox::delivery::DeliveryContext;
use crate::outbox::destination::Destination;
use crate::outbox::disk_log::{DiskLogError, LogFolder};
use crate::outbox::intake::{CommitIntake, IntakeMessage};
use crate::outbox::queue_table::QueueReport;
use crate::outbox::state::{QueueDiskReport, SharedState};
use crate::outbox::writer::OutboxWriter;
use crate::status::StatusBoard;
use journal::JournalError;
use journal::faults::DiskFaults;
use model::ByteSize;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::sync_channel;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{sleep, timeout};

pub const DEFAULT_MAX_SIZE: ByteSize = ByteSize::mib(4096);
pub const MIN_MAX_SIZE: ByteSize = ByteSize::mib(40);
/// A round is atomic only if it fits in one file.
const FILE_BYTES: u64 = 8 << 20;
const MAX_WAITING_COMMITS: usize = 8;
/// A request that has timed out may still wait when the next one comes.
const MAX_WAITING_SAVES: usize = 2;
const MAX_WRITE_TIME: Duration = Duration::from_secs(10);
const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Debug, Clone, thiserror::Error)]
pub enum OutboxError {
    #[error("another agent uses {}; give each its own --data", folder.display())]
    Locked { folder: PathBuf },
    #[error("cannot open the queue: {0}; choose another folder with --data")]
    Disk(String),
    #[error("the queue is closed")]
    Closed,
}

/// Cheap to clone. Commits take effect in the order in which they are submitted.
#[derive(Clone)]
pub struct Outbox {
    messages: mpsc::Sender<IntakeMessage>,
    delivery: Arc<DeliveryContext>,
    /// Closes when the writer has ended.
    end: watch::Receiver<()>,
}

impl Outbox {
    /// Opens the queue, which takes up to `max_size` on disk, and begins to send what waits in it. Must be called
    /// within the runtime. A disk that is full, read-only or failing is no error; see [`Outbox::disk`].
    pub fn open(
        folder: &Path,
        max_size: ByteSize,
        destinations: Vec<Destination>,
        status: StatusBoard,
    ) -> Result<Outbox, OutboxError> {
        Outbox::open_with(folder, max_size, destinations, status, Arc::default())
    }

    /// Like `open`, with injected disk faults.
    #[doc(hidden)]
    pub fn open_with(
        folder: &Path,
        max_size: ByteSize,
        destinations: Vec<Destination>,
        status: StatusBoard,
        faults: Arc<DiskFaults>,
    ) -> Result<Outbox, OutboxError> {
        let delivery = Arc::new(DeliveryContext::new(SharedState::new(max_size), status));
        delivery.set_destinations(destinations);
        let log_folder = LogFolder { path: folder.into(), file_bytes: FILE_BYTES, faults };
        let writer = OutboxWriter::open(log_folder, Arc::clone(&delivery)).map_err(|error| match error {
            DiskLogError::Journal(JournalError::Locked { .. }) => OutboxError::Locked { folder: folder.into() },
            error => OutboxError::Disk(error.to_string()),
        })?;

        let (save_sender, save_requests) = sync_channel(MAX_WAITING_SAVES);
        let (end_sender, end) = watch::channel(());
        spawn_thread("outbox disk", move || {
            writer.run(&save_requests);
            drop(end_sender);
        })?;

        let (messages, receiver) = mpsc::channel(MAX_WAITING_COMMITS);
        let intake =
            CommitIntake { delivery: Arc::clone(&delivery), writer: save_sender, max_write_time: MAX_WRITE_TIME };
        spawn_thread("outbox", move || intake.run(receiver))?;
        Ok(Outbox { messages, delivery, end })
    }

    /// Applies a new configuration. Unchanged destinations keep their connections, and failed pushes are retried now.
    pub fn reconfigure(&self, max_size: ByteSize, destinations: Vec<Destination>) {
        self.delivery.state.lock().max_bytes = max_size.0;
        self.delivery.set_destinations(destinations);
    }

    pub fn disk(&self) -> QueueDiskReport {
        self.delivery.state.lock().disk_report()
    }

    /// Returns when the commit is on disk; while the disk fails, when it is queued in memory.
    pub async fn commit(&self, commit: OutboxCommit) -> Result<(), OutboxError> {
        let (receipt, stored) = oneshot::channel();
        self.messages.send(IntakeMessage::Commit(commit, Some(receipt))).await.map_err(|_| OutboxError::Closed)?;
        stored.await.map_err(|_| OutboxError::Closed)
    }

    /// For a thread outside the runtime. Returns before the commit is on disk, unless several are waiting.
    pub fn submit_blocking(&self, commit: OutboxCommit) -> Result<(), OutboxError> {
        self.messages.blocking_send(IntakeMessage::Commit(commit, None)).map_err(|_| OutboxError::Closed)
    }

    pub fn has_room(&self, queue: &QueueKey) -> bool {
        self.delivery.state.lock().queues.has_room(queue)
    }

    /// The committed positions whose keys begin with `prefix`.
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

    /// Waits until no more commits can be stored.
    pub async fn ended(&self) {
        // Nothing is ever sent.
        let _ = self.end.clone().changed().await;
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
        let _ = self.messages.send(IntakeMessage::Close).await;
        while timeout(MAX_WRITE_TIME, self.ended()).await.is_err() {
            if self.disk().error.is_some() {
                return tracing::error!("cannot save the queue: the disk does not answer");
            }
        }
    }
}

fn spawn_thread(name: &str, work: impl FnOnce() + Send + 'static) -> Result<(), OutboxError> {
    let thread = std::thread::Builder::new().name(name.into()).spawn(work);
    thread.map(drop).map_err(|error| OutboxError::Disk(error.to_string()))
}
