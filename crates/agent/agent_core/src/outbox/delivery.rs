//! Sends the bodies of a queue, each until it is stored or refused.

use crate::outbox::body::{BodyFormat, QueueKey, RequestEncoding};
use crate::outbox::destination::Destination;
use crate::outbox::log_entry::{BodyHeader, LOG, decode_body};
use crate::outbox::queue_table::QueuedBodyId;
use crate::outbox::reply::ReplyOutcome;
use crate::outbox::split::split_body;
use crate::outbox::state::SharedState;
use crate::outbox::store_client::StoreClient;
use crate::status::StatusBoard;
use bytes::Bytes;
use futures::future::join_all;
use journal::JournalError;
use model::clock::unix_seconds;
use model::lock;
use outbound::backoff::RetryBackoff;
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, watch};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout};

/// Requests in flight for a queue of lines or spans. Samples must arrive in order, so their queues send one at a time.
const MAX_UNORDERED_REQUESTS: usize = 4;
/// Each read takes a thread, which keeps its memory for a while. A commit wakes the queues of many tenants at once.
const MAX_DISK_READS: usize = 2;
const MIN_BACKOFF: Duration = Duration::from_millis(250);
const MAX_BACKOFF: Duration = Duration::from_secs(10);
/// Halves repeat what their rows share, so splitting could multiply a body. It ends when this many times the body's
/// size, and a megabyte, have been refused as too large.
const MAX_SPLIT_FACTOR: usize = 32;
const MIN_SPLIT_BUDGET_BYTES: usize = 1 << 20;
/// How long bodies wait for a destination that is missing from the configuration.
const MAX_ORPHAN_SECONDS: u64 = 7 * 86_400;
/// How long a destination that a reload has removed still gets the rows that wait for it.
const REMOVAL_DELAY: Duration = Duration::from_secs(5);
/// How long bodies that the disk cannot read are passed over.
const UNREADABLE_PAUSE: Duration = Duration::from_secs(30);
/// Refusals are logged at most this often. The agent's own log is usually among what it sends.
const REFUSAL_LOG_INTERVAL: Duration = Duration::from_secs(60);

/// What the delivery tasks of all queues share.
pub struct DeliveryContext {
    pub state: SharedState,
    pub status: StatusBoard,
    pub sent_lines: AtomicU64,
    pub sent_samples: AtomicU64,
    pub sent_spans: AtomicU64,
    disk_reads: Semaphore,
    destinations: watch::Sender<HashMap<Arc<str>, ListedDestination>>,
    runtime: Handle,
    closing: watch::Sender<bool>,
    last_refusal_log: Mutex<Option<Instant>>,
}

struct ListedDestination {
    client: Arc<StoreClient>,
    removed_at: Option<Instant>,
}

impl ListedDestination {
    fn is_usable(&self) -> bool {
        self.removed_at.is_none_or(|time| time.elapsed() < REMOVAL_DELAY)
    }
}

impl DeliveryContext {
    pub fn new(state: SharedState, status: StatusBoard) -> Self {
        DeliveryContext {
            state,
            status,
            sent_lines: AtomicU64::new(0),
            sent_samples: AtomicU64::new(0),
            sent_spans: AtomicU64::new(0),
            disk_reads: Semaphore::new(MAX_DISK_READS),
            destinations: watch::Sender::default(),
            runtime: Handle::current(),
            closing: watch::Sender::new(false),
            last_refusal_log: Mutex::new(None),
        }
    }

    pub fn set_destinations(&self, destinations: Vec<Destination>) {
        self.destinations.send_modify(|listed| {
            listed.retain(|_, known| {
                known.removed_at.get_or_insert_with(Instant::now);
                known.is_usable()
            });
            for destination in destinations {
                let name = Arc::clone(&destination.name);
                let mut client = listed.remove(&name).map(|known| known.client);
                if let Some(outdated) = client.take_if(|client| client.destination != destination) {
                    outdated.abandon_pushes();
                }
                let client = client.unwrap_or_else(|| Arc::new(StoreClient::new(destination)));
                listed.insert(name, ListedDestination { client, removed_at: None });
            }
        });
    }

    fn find_client(&self, destination: &str) -> Option<Arc<StoreClient>> {
        let listed = self.destinations.borrow();
        listed.get(destination).filter(|known| known.is_usable()).map(|known| Arc::clone(&known.client))
    }

    pub fn record_disk_failure(&self, why: &str) {
        let status = self.state.lock().begin_disk_failure(&self.status);
        status.record_error(format_args!("sending from memory: {why}"));
    }

    /// Starts a task for each queue that has none.
    pub fn start_idle_queues(self: &Arc<Self>) {
        let keys = self.state.lock().queues.claim_idle_queues();
        keys.into_iter().for_each(|key| self.start_queue(key));
    }

    fn start_queue(self: &Arc<Self>, key: Arc<QueueKey>) {
        let mut closing = self.closing.subscribe();
        let delivery = QueueDelivery { context: Arc::clone(self), key };
        self.runtime.spawn(async move {
            tokio::select! {
                () = delivery.run() => {}
                _ = closing.wait_for(|is_closing| *is_closing) => {}
            }
        });
    }

    /// Ends all tasks. Their bodies stay queued.
    pub fn close(&self) {
        self.closing.send_replace(true);
    }

    fn should_log_refusal(&self) -> bool {
        let mut last = lock(&self.last_refusal_log);
        last.take_if(|last| last.elapsed() >= REFUSAL_LOG_INTERVAL);
        let is_due = last.is_none();
        last.get_or_insert_with(Instant::now);
        is_due
    }
}

struct QueueDelivery {
    context: Arc<DeliveryContext>,
    key: Arc<QueueKey>,
}

/// A body that is being sent. It stays in memory between attempts only if it was split.
#[derive(Default)]
struct BodyDelivery {
    id: QueuedBodyId,
    /// The parts that are left, the next one last.
    parts: Vec<BodyPart>,
    lost_rows: u64,
    split_budget_bytes: usize,
    /// Whether the disk has failed to read it. It stays queued, and later bodies go first.
    is_unreadable: bool,
}

struct BodyPart {
    bytes: Bytes,
    encoding: RequestEncoding,
    /// An estimate after a split.
    rows: u64,
    is_whole: bool,
}

struct FailedAttempt {
    why: String,
    retry_after: Option<Duration>,
}

impl QueueDelivery {
    async fn run(&self) {
        let width = if self.has_samples() { 1 } else { MAX_UNORDERED_REQUESTS };
        let mut last_unreadable: Option<(QueuedBodyId, Instant)> = None;
        loop {
            if last_unreadable.take_if(|(_, time)| time.elapsed() >= UNREADABLE_PAUSE).is_some() {
                self.context.state.lock().queues.set_error(&self.key, None);
            }
            let ids = {
                let queues = &mut self.context.state.lock().queues;
                let ids = queues.oldest_ids(&self.key, last_unreadable.map_or(0, |(id, _)| id + 1), width);
                if ids.is_empty() && last_unreadable.is_none() {
                    return queues.end_task(&self.key);
                }
                ids
            };
            if ids.is_empty() {
                sleep(MIN_BACKOFF).await;
            }

            let mut bodies: Vec<_> = ids.into_iter().map(|id| BodyDelivery { id, ..BodyDelivery::default() }).collect();
            let attempts = join_all(bodies.iter_mut().map(|body| self.attempt(body))).await;
            for (mut body, attempt) in bodies.into_iter().zip(attempts) {
                if let Err(failure) = attempt {
                    self.retry(&mut body, failure).await;
                }
                if body.is_unreadable {
                    last_unreadable = Some((body.id, Instant::now()));
                }
            }
        }
    }

    fn has_samples(&self) -> bool {
        matches!(self.key.format, BodyFormat::RemoteWrite | BodyFormat::OtlpMetrics)
    }

    fn sent_rows(&self) -> &AtomicU64 {
        match self.key.format {
            BodyFormat::LokiPush | BodyFormat::OtlpLogs => &self.context.sent_lines,
            BodyFormat::RemoteWrite | BodyFormat::OtlpMetrics => &self.context.sent_samples,
            BodyFormat::OtlpTraces => &self.context.sent_spans,
        }
    }

    async fn retry(&self, body: &mut BodyDelivery, mut failure: FailedAttempt) {
        let destination = &*self.key.destination;
        let tenant = self.key.tenant.as_ref().map(ToString::to_string);
        let mut backoff = RetryBackoff::new(MIN_BACKOFF, MAX_BACKOFF).with_jitter();
        let mut is_logged = false;
        let mut destinations = self.context.destinations.subscribe();
        loop {
            // A single failure, such as a closed connection or a short rate limit, is not worth a line.
            if backoff.failures() > 0 && !std::mem::replace(&mut is_logged, true) {
                tracing::warn!(destination, tenant, error = failure.why, "push failed; rows wait in the queue");
            }
            self.context.state.lock().queues.set_error(&self.key, Some(failure.why));
            if body.is_unreadable {
                return;
            }

            // A reload ends the pause.
            let pause = backoff.next_pause().max(failure.retry_after.unwrap_or_default());
            let _ = timeout(pause, destinations.changed()).await;
            match self.attempt(body).await {
                Ok(()) => break,
                Err(next) => failure = next,
            }
        }
        self.context.state.lock().queues.set_error(&self.key, None);
        if is_logged {
            tracing::info!(destination, tenant, "push succeeded again");
        }
    }

    /// Sends what is left of a body, and removes it from the queue unless it must be tried again.
    async fn attempt(&self, body: &mut BodyDelivery) -> Result<(), FailedAttempt> {
        let Some(client) = self.context.find_client(&self.key.destination) else {
            return self.expire_orphan(body.id);
        };
        let _permit = client.permits.acquire().await;
        if body.parts.is_empty() {
            let whole = self.read_body(body.id).await.inspect_err(|_| body.is_unreadable = true)?;
            let Some(whole) = whole else { return Ok(()) };
            body.split_budget_bytes = MAX_SPLIT_FACTOR * whole.bytes.len() + MIN_SPLIT_BUDGET_BYTES;
            body.parts.push(whole);
        }
        while let Some(part) = body.parts.pop() {
            match client.push(&self.key, part.encoding, part.bytes.clone()).await {
                ReplyOutcome::Stored => {}
                ReplyOutcome::Refused { rows, why } => self.give_up(body, "refused", rows.unwrap_or(part.rows), &why),
                ReplyOutcome::TooLarge { why } => match self.split(&part, &mut body.split_budget_bytes).await {
                    Some(halves) => body.parts.extend(halves.into_iter().rev()),
                    None => self.give_up(body, "too_large", part.rows.max(1), &why),
                },
                ReplyOutcome::Retry { why, after } => {
                    body.parts.extend((!part.is_whole).then_some(part));
                    return Err(FailedAttempt { why, retry_after: after });
                }
            }
        }
        if let Some(finished) = self.context.state.lock().queues.finish(&self.key, body.id) {
            self.sent_rows().fetch_add(u64::from(finished.rows).saturating_sub(body.lost_rows), Ordering::Relaxed);
        }
        Ok(())
    }

    fn expire_orphan(&self, id: QueuedBodyId) -> Result<(), FailedAttempt> {
        let queued = self.context.state.lock().queues.find(&self.key, id);
        if queued.is_some_and(|queued| unix_seconds() < u64::from(queued.queued_at) + MAX_ORPHAN_SECONDS) {
            let why = "this destination is no longer configured; its rows are kept for seven days".into();
            return Err(FailedAttempt { why, retry_after: None });
        }
        self.discard(id, "destination_removed");
        Ok(())
    }

    fn discard(&self, id: QueuedBodyId, reason: &'static str) {
        let discarded = self.context.state.lock().queues.finish(&self.key, id);
        if let Some(body) = discarded {
            self.context.status.count_lost_rows(self.key.tenant.as_ref(), reason, body.rows.into());
        }
    }

    /// Returns `None` if the body has left the queue.
    async fn read_body(&self, id: QueuedBodyId) -> Result<Option<BodyPart>, FailedAttempt> {
        let in_memory = self.context.state.lock().queues.payload(&self.key, id).cloned();
        let payload = if in_memory.is_some() { in_memory } else { self.read_from_disk(id).await? };
        let Some((BodyHeader { encoding, rows, .. }, bytes)) = payload.as_ref().and_then(decode_body) else {
            self.discard(id, "queue_damaged");
            return Ok(None);
        };
        Ok(Some(BodyPart { bytes, encoding, rows: rows.into(), is_whole: true }))
    }

    /// Returns `None` if the body is damaged, or has left the queue.
    async fn read_from_disk(&self, id: QueuedBodyId) -> Result<Option<Bytes>, FailedAttempt> {
        let _permit = self.context.disk_reads.acquire().await;
        let locate = || {
            let state = self.context.state.lock();
            Some((state.reader.clone()?, state.queues.find(&self.key, id)?.location?.index))
        };
        while let Some((reader, index)) = locate() {
            // Fails only while the runtime shuts down.
            let read = spawn_blocking(move || reader.read(LOG, index)).await;
            match read.map_err(|error| FailedAttempt { why: error.to_string(), retry_after: None })? {
                Ok(entry) => return Ok(Some(entry.payload)),
                // Cleaning has moved it meanwhile.
                Err(_) if locate().is_none_or(|(_, current)| current != index) => {}
                Err(error @ JournalError::Io { .. }) => {
                    return Err(FailedAttempt { why: error.to_string(), retry_after: None });
                }
                Err(error) => {
                    tracing::error!(%error, "cannot read a queued body; its rows are lost");
                    break;
                }
            }
        }
        Ok(None)
    }

    async fn split(&self, part: &BodyPart, budget_bytes: &mut usize) -> Option<[BodyPart; 2]> {
        *budget_bytes = budget_bytes.checked_sub(part.bytes.len())?;
        let BodyPart { encoding, rows, .. } = *part;
        let bytes = part.bytes.clone();
        let format = self.key.format;
        let [first, second] = spawn_blocking(move || split_body(&bytes, format, encoding)).await.ok()??;
        let half = |bytes, rows| BodyPart { bytes, encoding, rows, is_whole: false };
        Some([half(first, rows / 2), half(second, rows - rows / 2)])
    }

    fn give_up(&self, body: &mut BodyDelivery, reason: &'static str, rows: u64, why: &str) {
        body.lost_rows += rows;
        self.context.status.count_lost_rows(self.key.tenant.as_ref(), reason, rows);
        if self.context.should_log_refusal() {
            let tenant = self.key.tenant.as_ref().map(ToString::to_string);
            tracing::warn!(destination = &*self.key.destination, tenant, rows, why, "rows were refused");
        }
    }
}
