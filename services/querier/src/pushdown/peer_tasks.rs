//! Parts of a query that other queriers evaluate. If a querier is busy, fails or runs another version, the caller
//! evaluates the part itself.

use crate::error::QueryError;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::tenant_rows::TenantRows;
use eval::source::PartialResult;
use model::Reason;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;
use tonic::Streaming;
use tracing::Instrument;
use transport::v1::PeerTaskReply;

/// A peer that fails after this time gets no requests for a while. One that fails sooner is only busy or does not
/// support the task, and can still serve subranges.
const SLOW_PEER_THRESHOLD: Duration = Duration::from_secs(1);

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
        rows.backends.pushdown_counters.sent.fetch_add(1, Relaxed);
        let started = Instant::now();
        self.tasks
            .spawn_on(async move { (number, peer, answer.await, started.elapsed()) }.in_current_span(), &rows.runtime);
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
                Ok(result) => {
                    self.unfinished.remove(&number);
                    all.push(result);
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
        rows.backends.pushdown_counters.failed.fetch_add(self.unfinished.len() as u64, Relaxed);
        Ok((all, self.unfinished.into_values().collect()))
    }
}

/// Collects all replies of a peer into one partial result.
pub async fn collect_partial_result(
    mut replies: Streaming<PeerTaskReply>,
    budget: &ReadBudget,
) -> Result<PartialResult, QueryError> {
    let mut result = PartialResult::default();
    while let Some(reply) = replies.message().await? {
        let PeerTaskReply { partial: message, pages, lines, bytes, read, requests, fetched, cached } = reply;
        budget.hold(message.len())?;
        budget.count_read(read);
        budget.tally().add_remote(requests, fetched, cached);
        if !message.is_empty() {
            result.messages.push(message.into());
        }
        result.pages += pages;
        result.lines += lines;
        result.bytes += bytes;
    }
    Ok(result)
}
