//! Parts of a query that other queriers evaluate. If a querier is busy, fails or runs another version, the caller
//! evaluates the part itself.

use crate::error::QueryError;
use crate::querier::Querier;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::tenant_rows::TenantRows;
use eval::EvalError;
use eval::source::PartialResult;
use model::Reason;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use telemetry::Exposition;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Response, Status, Streaming};
use tracing::Instrument;
use transport::status;
use transport::v1::PeerTaskReply;

/// A peer that fails after this time gets no requests for a while. One that fails sooner is only busy or does not
/// support the task, and can still serve subranges.
const SLOW_PEER_THRESHOLD: Duration = Duration::from_secs(1);
/// The number of replies that wait for the caller.
const MAX_PENDING_REPLIES: usize = 8;

/// Counters since the start of the process.
#[derive(Debug, Default)]
pub struct PeerTaskCounters {
    pub sent: AtomicU64,
    pub failed: AtomicU64,
    answered: AtomicU64,
    pub folded_in_heads: AtomicU64,
}

impl PeerTaskCounters {
    pub fn write_metrics(&self, out: &mut Exposition) {
        for (name, help, count) in [
            ("ouro_querier_peer_tasks_sent_total", "Parts of queries that were sent to other queriers.", &self.sent),
            (
                "ouro_querier_peer_tasks_failed_total",
                "Parts of queries that other queriers did not evaluate.",
                &self.failed,
            ),
            (
                "ouro_querier_peer_tasks_served_total",
                "Parts of queries that were evaluated for other queriers.",
                &self.answered,
            ),
            (
                "ouro_querier_head_pushdowns_total",
                "Parts of queries that shard leaders evaluated.",
                &self.folded_in_heads,
            ),
        ] {
            out.counter(name, help, &[], count.load(Relaxed));
        }
    }
}

/// The tasks of one query, with the input of each, so that failed ones can be evaluated locally.
pub struct PeerTasks<P> {
    unfinished: BTreeMap<usize, P>,
    tasks: JoinSet<(usize, String, Result<PartialResult, QueryError>, Duration)>,
}

impl<P> PeerTasks<P> {
    pub fn new() -> PeerTasks<P> {
        PeerTasks { unfinished: BTreeMap::new(), tasks: JoinSet::new() }
    }

    /// Starts a task. `answer` is the request to the peer.
    pub fn spawn(
        &mut self,
        rows: &TenantRows,
        peer: String,
        part: P,
        answer: impl Future<Output = Result<PartialResult, QueryError>> + Send + 'static,
    ) {
        let number = self.unfinished.len();
        self.unfinished.insert(number, part);
        rows.backends.peer_task_counters.sent.fetch_add(1, Relaxed);
        let begun = Instant::now();
        self.tasks
            .spawn_on(async move { (number, peer, answer.await, begun.elapsed()) }.in_current_span(), &rows.runtime);
    }

    /// Waits for all tasks. Returns the partial results, and the inputs of tasks that failed. Blocks.
    ///
    /// # Errors
    /// A peer reports that the query exceeds a limit, or the query was cancelled.
    pub fn join_all(mut self, rows: &TenantRows) -> Result<(Vec<PartialResult>, Vec<P>), QueryError> {
        let mut all = Vec::new();
        let mut next =
            || rows.runtime.block_on(rows.budget.run_until_cancelled(async { Ok(self.tasks.join_next().await) }));
        while let Some(answer) = next()? {
            let Ok((number, peer, answer, elapsed)) = answer else { continue };
            match answer {
                Ok(said) => {
                    self.unfinished.remove(&number);
                    all.push(said);
                }
                Err(error) if matches!(error.reason, Reason::Unprocessable | Reason::OverLimit) => return Err(error),
                Err(error) => {
                    tracing::debug!(peer, %error, "peer task failed, evaluating it locally");
                    if elapsed > SLOW_PEER_THRESHOLD {
                        rows.backends.peers.avoid(peer);
                    }
                }
            }
        }
        rows.backends.peer_task_counters.failed.fetch_add(self.unfinished.len() as u64, Relaxed);
        Ok((all, self.unfinished.into_values().collect()))
    }
}

/// Collects all replies of a peer into one partial result.
pub async fn collect_partial_result(
    mut replies: Streaming<PeerTaskReply>,
    reading: &ReadBudget,
) -> Result<PartialResult, QueryError> {
    let mut said = PartialResult::default();
    while let Some(reply) = replies.message().await? {
        let PeerTaskReply { partial: message, pages, lines, bytes, read, requests, fetched, cached } = reply;
        reading.hold(message.len())?;
        reading.count_read(read);
        reading.tally().add_remote(requests, fetched, cached);
        if !message.is_empty() {
            said.messages.push(message.into());
        }
        (said.pages, said.lines, said.bytes) = (said.pages + pages, said.lines + lines, said.bytes + bytes);
    }
    Ok(said)
}

/// Returns the last reply of a task, with the bytes that it read and its requests to the object store.
pub fn read_cost(reading: &ReadBudget) -> PeerTaskReply {
    let tally = reading.tally();
    let requests = tally.requests();
    let fetched = tally.bytes();
    let cached = tally.cached_bytes();
    PeerTaskReply { read: reading.read(), requests, fetched, cached, ..PeerTaskReply::default() }
}

/// Sends replies to the querier that started the task.
#[derive(Clone)]
pub struct ReplySender(mpsc::Sender<Result<PeerTaskReply, Status>>);

impl ReplySender {
    /// Whether the other querier has stopped listening.
    pub fn is_closed(&self) -> bool {
        self.0.is_closed()
    }

    pub fn send_partial(&self, message: Vec<u8>) -> Result<(), EvalError> {
        self.send(PeerTaskReply { partial: message.into(), ..PeerTaskReply::default() })
    }

    pub fn send(&self, reply: PeerTaskReply) -> Result<(), EvalError> {
        self.0.blocking_send(Ok(reply)).map_err(|_| EvalError::Cancelled)
    }
}

impl Querier {
    /// Runs a task for another querier. Fails at once if no permit is free: two queriers that waited for each other
    /// would block forever. Stops when the other querier disconnects, which it does at the query's deadline.
    #[allow(clippy::result_large_err)] // required by tonic
    pub(crate) fn run_peer_task(
        &self,
        tenant: &str,
        work: impl FnOnce(&Querier, &ReplySender) -> Result<(), QueryError> + Send + 'static,
    ) -> Result<Response<ReceiverStream<Result<PeerTaskReply, Status>>>, Status> {
        let Some(permit) = self.state.compute.read_permits().try_acquire(tenant) else {
            return Err(status::grpc_status(Reason::Unavailable, "this querier has no free read permit".to_owned()));
        };
        let querier = self.clone();
        let (sender, receiver) = mpsc::channel(MAX_PENDING_REPLIES);
        tokio::task::spawn_blocking(move || {
            let _permit = permit;
            if let Err(error) = work(&querier, &ReplySender(sender.clone())) {
                // Sending fails if the caller has disconnected.
                let _ = sender.blocking_send(Err(status::grpc_status(error.reason, error.text)));
                return;
            }
            querier.state.backends.peer_task_counters.answered.fetch_add(1, Relaxed);
        });
        Ok(Response::new(ReceiverStream::new(receiver)))
    }
}
