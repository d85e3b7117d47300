//! Sends batches to the shards. Batches of concurrent pushes to a shard are combined into one entry of its log.

use crate::budget::InflightClaim;
use crate::counters::{DistributorCounters, add_to_counter};
use crate::linger::{LingerSchedule, ScheduledPush};
use crate::routed_batch::RoutedBatch;
use crate::settings::{CompressionSetting, DistributorSettings};
use control::tenant_route::TenantRoute;
use futures::future::BoxFuture;
use model::{Reason, ShardCounts, ShardId, Signal, TenantId, lock};
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until, timeout_at};
use tracing::{Instrument, Span};
use wire::batch::ShardBatch;
use wire::payload::PayloadCompression;

/// Stores batches in shards.
pub trait ShardAppender: Send + Sync + 'static {
    /// The number of shards of each signal that accept writes.
    fn shards(&self) -> ShardCounts;

    /// The number of shards that a tenant's load asks for.
    fn shards_by_load(&self, tenant: &TenantId, signal: Signal) -> u32;

    /// Whether entries travel to other processes.
    fn is_remote(&self) -> bool {
        false
    }

    /// Whether Zstandard saves traffic between zones.
    fn prefers_zstd(&self) -> bool {
        false
    }

    /// Whether to compress batches for the shard by Zstandard, as far as is known. `append` takes them in any case.
    fn accepts_zstd(&self, _shard: ShardId) -> bool {
        true
    }

    /// Stores the batches as one entry of the shard's log. Returns one outcome per batch, in order. `routes` has the
    /// id of each one's route. It may be empty if they need none.
    fn append(
        &self,
        shard: ShardId,
        batches: Vec<ShardBatch>,
        routes: Vec<u64>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Vec<AppendOutcome>, AppendError>>;

    /// Asks the shard to take a route, and returns the one in force. See [`AppendOutcome::needs_route`].
    fn take_route<'a>(
        &'a self,
        shard: ShardId,
        tenant: &'a TenantId,
        route: &'a TenantRoute,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<TenantRoute, AppendError>>;

    /// Waits until the tenant's queries ask the shard. See [`AppendOutcome::is_unlisted`].
    fn list_guest(
        &self,
        _shard: ShardId,
        _tenant: TenantId,
        _deadline: Instant,
    ) -> BoxFuture<'_, Result<(), AppendError>> {
        Box::pin(std::future::ready(Ok(())))
    }
}

/// The outcome of one batch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AppendOutcome {
    /// Empty if all rows are stored, now or by an earlier attempt.
    pub refused: Vec<RefusedRows>,
    /// Queries may miss the rows until [`ShardAppender::list_guest`] has succeeded.
    pub is_unlisted: bool,
    /// Set if nothing was stored, because the tenant must slow down. The text is for the client.
    pub overload: Option<String>,
    /// Nothing was stored, because the shard has another route for the tenant.
    pub needs_route: bool,
}

/// Rows that the shard's leader refused for one reason: too old for their series, a different value at the same time,
/// or too many series.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefusedRows {
    pub text: String,
    pub count: u32,
    /// The reason as the leader names it; see `DiscardReason::from_shard_reason`.
    pub reason: String,
}

/// An entry failed. Its batches may or may not be stored.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct AppendError {
    pub reason: Reason,
    pub text: String,
    /// How long to wait before a retry, if known.
    pub retry_after: Option<Duration>,
}

impl AppendError {
    pub(crate) fn new(reason: Reason, text: String) -> AppendError {
        AppendError { reason, text, retry_after: None }
    }
}

/// How long a batch may wait to share an entry.
#[derive(Debug, Clone, Copy)]
pub struct SendTiming {
    /// The end of its window, if its push lingers.
    pub send_at: Option<Instant>,
    /// When its push fails.
    pub deadline: Instant,
    /// Its push was divided among shards, and would cost an entry in each. So it also waits for an entry in flight.
    pub is_piece: bool,
}

/// One queue of batches for each shard.
pub struct ShardQueues {
    appender: Arc<dyn ShardAppender>,
    /// Filled as shards are first written to.
    queues: RwLock<HashMap<ShardId, Arc<ShardQueue>>>,
    counters: Arc<DistributorCounters>,
    /// Limits the compressed batches of one entry, in bytes.
    max_entry_bytes: usize,
    /// Limits the entries that are in flight to one shard.
    max_in_flight: u32,
    timeout: Duration,
    /// `None` if pushes never wait for each other.
    linger: Option<LingerSchedule>,
    compression: CompressionSetting,
}

/// The batches that wait for one shard.
#[derive(Default)]
struct ShardQueue(Mutex<ShardQueueState>);

#[derive(Default)]
struct ShardQueueState {
    /// Batches that wait for the end of their window, and their bytes.
    lingering: Vec<QueuedBatch>,
    lingering_bytes: usize,
    /// Batches that wait for an entry in flight to be answered.
    pending: VecDeque<QueuedBatch>,
    /// Entries in flight.
    in_flight: u32,
}

struct QueuedBatch {
    batch: ShardBatch,
    route: u64,
    is_piece: bool,
    deadline: Instant,
    reply: oneshot::Sender<Result<AppendOutcome, AppendError>>,
    /// Held until the batch is sent and answered.
    _claim: Arc<InflightClaim>,
    span: Span,
}

impl ShardQueues {
    pub fn new(
        settings: &DistributorSettings,
        appender: Arc<dyn ShardAppender>,
        counters: Arc<DistributorCounters>,
    ) -> ShardQueues {
        ShardQueues {
            linger: LingerSchedule::aligned_with_wall_clock(settings.linger),
            compression: settings.compression,
            appender,
            queues: RwLock::default(),
            counters,
            max_entry_bytes: settings.gather.as_usize(),
            max_in_flight: settings.appends.max(1),
            timeout: settings.append_timeout,
        }
    }

    /// The number of shards of each signal that accept writes.
    pub fn shards(&self) -> ShardCounts {
        self.appender.shards()
    }

    pub fn shards_by_load(&self, tenant: &TenantId, signal: Signal) -> u32 {
        self.appender.shards_by_load(tenant, signal)
    }

    /// The compression that a batch may get. Its id depends on it, so it does not change while the process runs.
    /// `is_bulk`: it has many lines, which must be compressed anyway.
    pub fn compression(&self, is_bulk: bool) -> PayloadCompression {
        match self.compression {
            CompressionSetting::Zstd => PayloadCompression::Zstd,
            CompressionSetting::Auto if is_bulk || self.appender.is_remote() => PayloadCompression::Zstd,
            CompressionSetting::Auto | CompressionSetting::Snappy => PayloadCompression::Snappy,
        }
    }

    /// Whether the shard's next batch gets Zstandard, if `compression` allows that.
    pub fn accepts_zstd(&self, shard: ShardId, is_bulk: bool) -> bool {
        let is_wanted = is_bulk || self.compression == CompressionSetting::Zstd || self.appender.prefers_zstd();
        is_wanted && self.appender.accepts_zstd(shard)
    }

    /// Records a push that may wait for others. The caller keeps the result until the push is stored.
    pub(crate) fn schedule_push(&self) -> Option<ScheduledPush<'_>> {
        Some(self.linger.as_ref()?.schedule_push(Instant::now()))
    }

    pub fn count_waiting(&self) -> usize {
        let queues = self.queues.read().unwrap_or_else(PoisonError::into_inner);
        queues.values().map(|queue| lock(&queue.0)).map(|queue| queue.lingering.len() + queue.pending.len()).sum()
    }

    fn queue(&self, shard: ShardId) -> Arc<ShardQueue> {
        if let Some(lane) = self.queues.read().unwrap_or_else(PoisonError::into_inner).get(&shard) {
            return Arc::clone(lane);
        }
        let mut lanes = self.queues.write().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(lanes.entry(shard).or_default())
    }

    /// Waits until the shard has stored the batch. The batch is sent after its window, or earlier with a full entry or
    /// with a batch that does not linger. While `max_in_flight` entries are in flight, it waits and becomes part of the
    /// next one. If this future is dropped before that, the batch is not sent. Returns the batch with its outcome.
    pub async fn append(
        self: &Arc<Self>,
        routed: RoutedBatch,
        claim: Arc<InflightClaim>,
        SendTiming { send_at, deadline, is_piece }: SendTiming,
    ) -> Result<(AppendOutcome, RoutedBatch), AppendError> {
        let RoutedBatch { shard, batch, route } = routed.clone();
        let (reply, answer) = oneshot::channel();
        let span = telemetry::child_span!("append", %shard);
        self.enqueue(shard, QueuedBatch { batch, route, is_piece, deadline, reply, _claim: claim, span }, send_at);
        let dropped = |_| AppendError::new(Reason::Internal, format!("appending to shard {shard} failed"));
        let outcome = timeout_at(deadline, answer).await.map_err(|_| self.timeout_error(shard))?.map_err(dropped)??;

        // This needs the tenant's home shard, for which the other pushes of the entry must not wait.
        if outcome.is_unlisted {
            self.appender.list_guest(shard, routed.batch.header.tenant.clone(), deadline).await?;
        }
        Ok((outcome, routed))
    }

    /// The time at which a push fails that begins to send its batches now.
    pub fn new_deadline(&self) -> Instant {
        Instant::now() + self.timeout
    }

    pub async fn take_route(
        &self,
        shard: ShardId,
        tenant: &TenantId,
        route: &TenantRoute,
        deadline: Instant,
    ) -> Result<TenantRoute, AppendError> {
        if Instant::now() >= deadline {
            return Err(self.timeout_error(shard));
        }
        self.appender.take_route(shard, tenant, route, deadline).await
    }

    fn timeout_error(&self, shard: ShardId) -> AppendError {
        let seconds = self.timeout.as_secs_f64();
        let text = format!("shard {shard} did not answer within {seconds} s (distributor.append_timeout)");
        AppendError::new(Reason::Timeout, text)
    }

    fn enqueue(self: &Arc<Self>, shard: ShardId, queued: QueuedBatch, send_at: Option<Instant>) {
        let queue = self.queue(shard);
        let bytes = queued.batch.payload.len();
        if lock(&queue.0).lingering_bytes + bytes > self.max_entry_bytes {
            self.send_lingering(shard, &queue);
        }
        let is_first = {
            let mut state = lock(&queue.0);
            state.lingering.push(queued);
            state.lingering_bytes += bytes;
            state.lingering.len() == 1
        };
        // A batch of half an entry gains little from others.
        match send_at.filter(|_| bytes < self.max_entry_bytes / 2) {
            None => self.send_lingering(shard, &queue),
            Some(send_at) if is_first => {
                let queues = Arc::clone(self);
                tokio::spawn(async move {
                    sleep_until(send_at).await;
                    queues.send_lingering(shard, &queue);
                });
            }
            Some(_) => {}
        }
    }

    /// Ends the wait of the lingering batches, and starts an entry if the limit allows it.
    fn send_lingering(self: &Arc<Self>, shard: ShardId, queue: &Arc<ShardQueue>) {
        let mut state = lock(&queue.0);
        let ShardQueueState { lingering, lingering_bytes, pending, in_flight } = &mut *state;
        let may_begin = !lingering.is_empty() && *in_flight < self.max_in_flight;
        pending.extend(lingering.drain(..));
        let begins = may_begin && (*in_flight == 0 || !self.can_wait(pending));
        *lingering_bytes = 0;
        *in_flight += u32::from(begins);
        drop(state);
        if begins {
            // A task of its own: the entry may contain batches of other pushes, and a push's client may disconnect.
            tokio::spawn(Arc::clone(self).send_entries(shard, SendSlot { queue: Arc::clone(queue), is_held: true }));
        }
    }

    /// Whether these are only pieces, which leave room for more in an entry.
    fn can_wait(&self, pending: &VecDeque<QueuedBatch>) -> bool {
        pending.iter().all(|queued| queued.is_piece)
            && pending.iter().map(|queued| queued.batch.payload.len()).sum::<usize>() < self.max_entry_bytes
    }

    /// Sends entries until no batch waits.
    async fn send_entries(self: Arc<Self>, shard: ShardId, mut slot: SendSlot) {
        loop {
            let TakenBatches { batches, routes, replies, deadline } = slot.take_batches(self.max_entry_bytes);
            if batches.is_empty() {
                return;
            }
            add_to_counter(&self.counters.appends, 1);
            add_to_counter(&self.counters.batches, batches.len() as u64);
            // The call continues the trace of the first traced push in the entry.
            let span = replies.iter().map(|(.., span)| span).find(|span| !span.is_none());
            let append = self
                .appender
                .append(shard, batches, routes, deadline)
                .instrument(span.map_or_else(Span::none, Span::clone));
            let result = match timeout_at(deadline, append).await {
                Ok(Ok(appended)) if appended.len() != replies.len() => {
                    let text = format!("shard {shard} answered for {} of {} batches", appended.len(), replies.len());
                    Err(AppendError::new(Reason::Internal, text))
                }
                Ok(result) => result,
                // `append` reports the timeout to each client, with the setting.
                Err(_) => Err(AppendError::new(Reason::Timeout, format!("shard {shard} took too long"))),
            };
            let answers: Box<dyn Iterator<Item = _> + Send> = match result {
                Ok(appended) => Box::new(appended.into_iter().map(Ok)),
                Err(error) => Box::new(std::iter::repeat(Err(error))),
            };
            for ((reply, ..), answer) in replies.into_iter().zip(answers) {
                let _ = reply.send(answer); // the push may have been cancelled
            }
        }
    }
}

type ReplySlot = (oneshot::Sender<Result<AppendOutcome, AppendError>>, Arc<InflightClaim>, Span);

/// The batches of one entry.
struct TakenBatches {
    batches: Vec<ShardBatch>,
    routes: Vec<u64>,
    replies: Vec<ReplySlot>,
    /// The latest one.
    deadline: Instant,
}

/// One of the allowed entries in flight. Dropping it releases the slot, also if the sending task panics.
struct SendSlot {
    queue: Arc<ShardQueue>,
    is_held: bool,
}

impl SendSlot {
    /// Takes the batches for the next entry: at least one, then more up to `bytes` in total. Skips cancelled pushes.
    /// If no batch waits, releases the slot under the same lock, so that the next push starts a new task.
    fn take_batches(&mut self, bytes: usize) -> TakenBatches {
        let mut batches = Vec::new();
        let mut routes = Vec::new();
        let mut replies = Vec::new();
        let mut deadline = Instant::now();
        let mut queue = lock(&self.queue.0);
        let mut size = 0;
        while let Some(next) = queue.pending.front() {
            if !batches.is_empty() && size + next.batch.payload.len() > bytes {
                break;
            }
            let Some(next) = queue.pending.pop_front() else { break };
            if next.reply.is_closed() {
                continue;
            }
            size += next.batch.payload.len();
            deadline = deadline.max(next.deadline);
            batches.push(next.batch);
            routes.push(next.route);
            replies.push((next.reply, next._claim, next.span));
        }
        if batches.is_empty() {
            queue.in_flight -= 1;
            self.is_held = false;
        }
        TakenBatches { batches, routes, replies, deadline }
    }
}

impl Drop for SendSlot {
    fn drop(&mut self) {
        if self.is_held {
            lock(&self.queue.0).in_flight -= 1;
        }
    }
}
