//! Sends the bodies of a queue, each until it is stored or refused.

use crate::body::{BodyFormat, QueueKey, RequestEncoding};
use crate::destination::Destination;
use crate::disk_log::{BodyHeader, DiskLogError, QueuedBodyReader, SharedState};
use crate::queue_table::QueuedBodyId;
use crate::reply::{PushReply, ReplyOutcome};
use crate::split::split_body;
use bytes::Bytes;
use futures::future::join_all;
use job_config::describe_request_error;
use journal::JournalError;
use model::clock::unix_seconds;
use reqwest::header::{CONTENT_TYPE, RETRY_AFTER};
use source_status::StatusBoard;
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, watch};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

/// Requests in flight to one destination, for all its queues.
const MAX_DESTINATION_REQUESTS: usize = 16;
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
const MAX_REPLY_BYTES: usize = 16 << 10;
/// Refusals are logged at most this often. The agent's own log is usually among what it sends.
const REFUSAL_LOG_INTERVAL: Duration = Duration::from_secs(60);

/// What the delivery tasks of all queues share.
pub struct DeliveryContext {
    pub state: SharedState,
    pub status: StatusBoard,
    pub sent_lines: AtomicU64,
    pub sent_samples: AtomicU64,
    pub sent_spans: AtomicU64,
    reader: QueuedBodyReader,
    disk_reads: Semaphore,
    destinations: HashMap<Arc<str>, (Destination, Semaphore)>,
    runtime: Handle,
    closing: watch::Sender<bool>,
    last_refusal_log: Mutex<Option<Instant>>,
}

impl DeliveryContext {
    pub fn new(
        state: SharedState,
        reader: QueuedBodyReader,
        destinations: Vec<Destination>,
        status: StatusBoard,
    ) -> Self {
        let with_permits = |to: Destination| (Arc::clone(&to.name), (to, Semaphore::new(MAX_DESTINATION_REQUESTS)));
        DeliveryContext {
            state,
            status,
            sent_lines: AtomicU64::new(0),
            sent_samples: AtomicU64::new(0),
            sent_spans: AtomicU64::new(0),
            reader,
            disk_reads: Semaphore::new(MAX_DISK_READS),
            destinations: destinations.into_iter().map(with_permits).collect(),
            runtime: Handle::current(),
            closing: watch::Sender::new(false),
            last_refusal_log: Mutex::new(None),
        }
    }

    /// Starts the task that empties a queue.
    pub fn start_queue(self: &Arc<Self>, key: Arc<QueueKey>) {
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

    pub fn is_closing(&self) -> bool {
        *self.closing.borrow()
    }

    fn should_log_refusal(&self) -> bool {
        let mut last = self.last_refusal_log.lock().unwrap_or_else(PoisonError::into_inner);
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
struct BodyDelivery {
    id: QueuedBodyId,
    /// The parts that are left, the next one last.
    parts: Vec<BodyPart>,
    lost_rows: u64,
    split_budget_bytes: usize,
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
        loop {
            let ids = {
                let queues = &mut self.context.state.lock().queues;
                if queues.remove_if_empty(&self.key) {
                    return;
                }
                queues.oldest_ids(&self.key, width)
            };
            let mut bodies: Vec<_> = ids
                .into_iter()
                .map(|id| BodyDelivery { id, parts: Vec::new(), lost_rows: 0, split_budget_bytes: 0 })
                .collect();
            let attempts = join_all(bodies.iter_mut().map(|body| self.attempt(body))).await;
            for (mut body, attempt) in bodies.into_iter().zip(attempts) {
                if let Err(failure) = attempt {
                    self.retry(&mut body, failure).await;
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
        let mut backoff = MIN_BACKOFF;
        let mut is_logged = false;
        loop {
            // A single failure, such as a closed connection or a short rate limit, is not worth a line.
            if backoff > MIN_BACKOFF && !std::mem::replace(&mut is_logged, true) {
                tracing::warn!(destination, tenant, error = failure.why, "push failed; rows wait on disk");
            }
            self.context.state.lock().queues.set_error(&self.key, Some(failure.why));
            let pause = backoff.mul_f64(rand::random_range(0.5..1.0));
            sleep(pause.max(failure.retry_after.unwrap_or_default())).await;
            backoff = MAX_BACKOFF.min(2 * backoff);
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
        let Some((destination, permits)) = self.context.destinations.get(&self.key.destination) else {
            return self.expire_orphan(body.id);
        };
        let _permit = permits.acquire().await;
        if body.parts.is_empty() {
            let Some(whole) = self.read_body(body.id).await? else { return Ok(()) };
            body.split_budget_bytes = MAX_SPLIT_FACTOR * whole.bytes.len() + MIN_SPLIT_BUDGET_BYTES;
            body.parts.push(whole);
        }
        while let Some(part) = body.parts.pop() {
            match self.push(destination, &part).await {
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
        let _permit = self.context.disk_reads.acquire().await;
        let find = || self.context.state.lock().queues.find(&self.key, id);
        while let Some(queued) = find() {
            let reader = self.context.reader.clone();
            // Fails only while the runtime shuts down.
            let read = spawn_blocking(move || reader.read(queued.index)).await;
            match read.map_err(|error| FailedAttempt { why: error.to_string(), retry_after: None })? {
                Ok((BodyHeader { encoding, rows, .. }, bytes)) => {
                    return Ok(Some(BodyPart { bytes, encoding, rows: rows.into(), is_whole: true }));
                }
                // Cleaning has moved it meanwhile.
                Err(_) if find() != Some(queued) => {}
                Err(DiskLogError::Journal(error @ JournalError::Io { .. })) => {
                    return Err(FailedAttempt { why: error.to_string(), retry_after: None });
                }
                Err(error) => {
                    tracing::error!(%error, rows = queued.rows, "cannot read a queued body; its rows are lost");
                    self.discard(id, "queue_damaged");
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

    async fn push(&self, destination: &Destination, part: &BodyPart) -> ReplyOutcome {
        let retry = |why| ReplyOutcome::Retry { why, after: None };
        let request = match destination.begin_push(self.key.tenant.as_ref(), self.key.format, part.encoding) {
            Ok(request) => request.body(part.bytes.clone()),
            Err(error) => return retry(error.to_string()),
        };
        let mut response = match request.send().await {
            Ok(response) => response,
            Err(error) => return retry(format!("{}: {}", destination.url.redacted(), describe_request_error(&error))),
        };
        let mut body = Vec::new();
        while body.len() < MAX_REPLY_BYTES
            && let Ok(Some(chunk)) = response.chunk().await
        {
            body.extend_from_slice(&chunk);
        }
        let header = |name| response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or("");
        let status = response.status().as_u16();
        PushReply { status, content_type: header(CONTENT_TYPE), retry_after: header(RETRY_AFTER), body: &body }
            .outcome(self.key.format)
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
