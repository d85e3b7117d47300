//! Follows the log lines of tenants. Returns each new line once or counts it as dropped, even if rows are flushed or merged
//! or leaders change meanwhile.
//!
//! A poll asks the leaders for the rows after the tail's log positions (`head_answer`). Rows that were flushed before
//! the tail asked are read from objects (`flushed_gap`). New rows pass the query's stages (`line_feed`), and then wait
//! for the client (`pending_lines`). Those of several shards also wait for earlier pushes (`push_order`). All of this is
//! charged to the account of the tail's request.

mod cursor;
mod flushed_gap;
mod head_answer;
mod line_feed;
pub mod open_tails;
mod pending_lines;
mod push_order;
mod seen_rows;

pub use pending_lines::TailBatch;

use crate::backends::shard_heads::HeadQuery;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use crate::execution::{QueryExecutor, QueryOptions};
use crate::federation::combined_limits::combine_limits;
use crate::read_control::partial_response::PartialResponse;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::tenant_rows::TenantRows;
use cursor::TailCursor;
use eval::source::LogDirection;
use head_answer::poll_heads;
use line_feed::{FirstLines, TailQuery};
use logql::{LogqlExpr, LogqlOptions, StreamEntries};
use model::clock::unix_nanos;
use model::{QueryMemory, Reason, Signal, TimeRange, lock};
use open_tails::{OpenTails, TailPermit};
use pending_lines::PendingLines;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use tenancy::{ReadAccess, TenantAccess};
use tokio::task::JoinHandle;
use transport::v1::SelectKind;

/// How often shards are polled in a row while they have more rows.
const MAX_POLL_ROUNDS: usize = 16;

/// What a client wants to follow.
pub struct TailRequest {
    pub expr: LogqlExpr,
    /// The tail begins with the newest `limit` lines since this time, in nanoseconds.
    pub start: i64,
    pub limit: usize,
    /// Whether to add detected levels. A query that uses levels gets them anyway.
    pub levels: bool,
}

pub struct LogTail {
    tenants: Vec<TenantTail>,
    lines: Arc<Mutex<PendingLines>>,
}

struct TenantTail {
    reader: TailReader,
    query: Arc<TailQuery>,
    cursor: Arc<Mutex<TailCursor>>,
    /// Records the rows that the heads had at the start. The first lines do not wait for it, but the first poll does.
    head_scan: Option<JoinHandle<Result<(), QueryError>>>,
    /// Counts against the tenant's `limits.max_tails` while the tail is open.
    _permit: TailPermit,
}

/// How much of the shards' new rows a round has read.
enum RoundResult {
    Complete,
    /// Some shards have more rows.
    HasMore,
    /// Some shards cannot be read now.
    Incomplete,
}

/// A tail's access to its tenant's rows. Dropping it cancels all reads.
struct TailReader {
    executor: Arc<QueryExecutor>,
    admitted: TenantAccess<ReadAccess>,
    account: Arc<QueryMemory>,
    is_closed: Arc<AtomicBool>,
}

impl LogTail {
    /// Starts a tail. Its first batches have the newest existing lines.
    ///
    /// # Errors
    /// The query cannot be answered now, it is a metric query, or a tenant has too many open tails.
    pub async fn begin(
        executor: Arc<QueryExecutor>,
        open_tails: &Arc<OpenTails>,
        admitted: Vec<TenantAccess<ReadAccess>>,
        wanted: TailRequest,
    ) -> Result<LogTail, QueryError> {
        let account = executor.request_account(&combine_limits(&admitted));
        let wants_levels = wanted.levels || wanted.expr.names_level();

        // The cursors come first, so that no line falls between the first lines and the first poll.
        let mut tenants = Vec::new();
        for own in &admitted {
            let limits = own.limits();
            let level_limits = if wants_levels && limits.discover.levels { Some(limits.clone()) } else { None };
            let mut query = TailQuery::new(wanted.expr.clone(), level_limits)?;
            if admitted.len() > 1 {
                let Some(of_tenant) = query.for_tenant(own.tenant()) else { continue };
                query = of_tenant;
            }

            let permit = open_tails.acquire(own.tenant(), limits.max_tails)?;
            let reader = TailReader {
                executor: executor.clone(),
                admitted: own.clone(),
                account: account.clone(),
                is_closed: Arc::default(),
            };
            let (cursor, head_scan) = reader.open_cursor(&query).await?;
            tenants.push(TenantTail {
                reader,
                query: query.into(),
                cursor,
                head_scan: Some(head_scan),
                _permit: permit,
            });
        }

        let levels = wants_levels && admitted.iter().any(|own| own.limits().discover.levels);
        let found = find_newest_lines(&executor, admitted, TailRequest { levels, ..wanted }).await?;
        let first_lines = Arc::new(FirstLines::new(&found, &account)?);
        for tenant in &mut tenants {
            Arc::make_mut(&mut tenant.query).skip_repeats_of(first_lines.clone());
        }

        let mut lines = PendingLines::new(&account);
        lines.add(found);
        Ok(LogTail { tenants, lines: Arc::new(Mutex::new(lines)) })
    }

    /// Returns the next of the lines that wait for the client. They stay charged until the next call.
    pub fn take_batch(&mut self) -> Option<TailBatch> {
        lock(&self.lines).take_batch()
    }

    /// Reads the lines that have arrived since the last call. Rows that cannot be read now, because a leader cannot be
    /// reached or memory is short, are read by a later call.
    pub async fn poll(&mut self) -> Result<(), QueryError> {
        for tenant in &mut self.tenants {
            tenant.poll(&self.lines).await?;
        }
        Ok(())
    }
}

impl TenantTail {
    async fn poll(&mut self, lines: &Arc<Mutex<PendingLines>>) -> Result<(), QueryError> {
        if let Some(head_scan) = self.head_scan.take() {
            head_scan.await.map_err(|_| QueryError::new(Reason::Internal, "the tail stopped unexpectedly"))??;
        }

        let mut has_completed = false;
        for _ in 0..MAX_POLL_ROUNDS {
            match self.poll_once(lines).await {
                Ok(RoundResult::HasMore) => {}
                Ok(RoundResult::Complete) => {
                    let order = &mut lock(&self.cursor).order;
                    order.complete_round();
                    // A second round releases the lines of the first. Its own arrived after the poll began.
                    if has_completed || !order.is_holding() {
                        return Ok(());
                    }
                    has_completed = true;
                }
                Err(error) if !error.is_transient() => return Err(error),
                Ok(RoundResult::Incomplete) | Err(_) => break,
            }
        }
        if !has_completed {
            lock(&self.cursor).order.end_incomplete_poll();
        }
        Ok(())
    }

    /// Asks each of the tenant's shards once.
    async fn poll_once(&self, lines: &Arc<Mutex<PendingLines>>) -> Result<RoundResult, QueryError> {
        let rows = self.reader.tenant_rows();
        let positions = lock(&self.cursor).positions().clone();
        lock(&self.cursor).order.begin_round();
        let Some(mut poll) = poll_heads(&rows, &self.query.selection, &positions).await? else {
            return Ok(RoundResult::Incomplete);
        };
        let is_spread = lock(&self.cursor).is_spread(&poll, &rows.tenant);
        // One shard's flushed lines precede the new ones of the others. The next round asks the heads again.
        if is_spread && lock(&self.cursor).has_unread_objects(&poll.catalog, &rows) {
            poll.answers.clear();
            poll.is_complete = false;
            poll.has_more = true;
        }
        let result = if poll.is_complete {
            RoundResult::Complete
        } else if poll.has_more {
            RoundResult::HasMore
        } else {
            RoundResult::Incomplete
        };

        lock(&self.cursor).order.set_spread(is_spread);
        if lock(&self.cursor).advance_if_empty(&poll) {
            return Ok(result);
        }

        let cursor = self.cursor.clone();
        let lines = lines.clone();
        let query = self.query.clone();
        let compute = &self.reader.executor.compute;
        let permit = compute.read_permits().acquire(self.reader.admitted.tenant().as_str()).await;
        compute.read(permit, move || lock(&cursor).advance(&rows, &query, poll, &mut lock(&lines))).await?;
        Ok(result)
    }
}

impl TailReader {
    /// Returns the rows with the retention as of now, and with a new limit for read bytes.
    fn tenant_rows(&self) -> TenantRows {
        let is_closed = self.is_closed.clone();
        let max_read = self.admitted.limits().query_bytes;
        let budget = ReadBudget::with_account(&self.account, max_read, Arc::new(move || is_closed.load(Relaxed)));
        let partial = Arc::new(PartialResponse::new(true).allow_gaps(true));
        TenantRows::new(self.executor.tenant_scope(&self.admitted, budget, partial), Signal::Logs)
    }

    /// Returns a cursor after all existing rows, and the task that records those of the heads in it.
    async fn open_cursor(
        &self,
        query: &TailQuery,
    ) -> Result<(Arc<Mutex<TailCursor>>, JoinHandle<Result<(), QueryError>>), QueryError> {
        let compute = self.executor.compute.clone();
        let permit = compute.read_permits().acquire(self.admitted.tenant().as_str()).await;

        let rows = self.tenant_rows();
        let range = rows.retention.clip(TimeRange::ALL);
        let all_rows = rows.head_query(SelectKind::Rows, &query.selection.matchers, range);
        // These rows are not held, and the size of heads bounds them.
        let all_rows = HeadQuery { contains: &query.selection.contains, max_bytes: u64::MAX, ..all_rows };
        let snapshot = rows.wait_for_snapshot(&all_rows).await?;

        let cursor = Arc::new(Mutex::new(TailCursor::after(&snapshot, &self.account)));
        let scanned = cursor.clone();
        let scan = async move { compute.read(permit, move || lock(&scanned).record_heads(snapshot)).await };
        Ok((cursor, tokio::spawn(scan)))
    }
}

/// Runs an ordinary log query. Its lines are no longer charged.
async fn find_newest_lines(
    executor: &Arc<QueryExecutor>,
    admitted: Vec<TenantAccess<ReadAccess>>,
    wanted: TailRequest,
) -> Result<Vec<StreamEntries>, QueryError> {
    let work = move |context: &QueryContext| {
        let TailRequest { ref expr, start, limit, levels } = wanted;
        let rows = context.logs.lines();
        let memory = context.memory.clone();
        let is_cancelled = context.cancelled.clone();
        let options =
            LogqlOptions { memory, is_cancelled, now: unix_nanos(), needs_levels: levels, ..LogqlOptions::default() };

        let found = logql::select_entries(&rows, expr, start, i64::MAX, limit, LogDirection::Backward, &options)?;
        context.memory.release(found.iter().map(StreamEntries::charged_bytes).sum::<usize>() as u64);
        Ok(found)
    };
    let options = QueryOptions { require_complete: true, allows_gaps: true, ..QueryOptions::default() };
    let (found, _) = executor.run_query(admitted, options, Arc::new(work)).await?;
    Ok(found)
}

impl Drop for TailReader {
    fn drop(&mut self) {
        self.is_closed.store(true, Relaxed);
    }
}
