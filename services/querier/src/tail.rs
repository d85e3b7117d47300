//! Follows a tenant's log lines. Returns each new line once or counts it as dropped, even if rows are flushed or merged
//! or leaders change meanwhile.
//!
//! A poll asks the leaders for the rows after the tail's log positions (`head_answer`). Rows that were flushed before
//! the tail asked are read from objects (`flushed_gap`). New rows pass the query's stages (`line_feed`), and then wait
//! for the client (`pending_lines`). All of this is charged to the account of the tail's request.

mod cursor;
mod flushed_gap;
mod head_answer;
mod line_feed;
pub mod open_tails;
mod pending_lines;
mod seen_rows;

pub use pending_lines::TailBatch;

use crate::backends::shard_heads::HeadQuery;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use crate::execution::{QueryExecutor, QueryOptions};
use crate::read_control::partial_response::PartialResponse;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::tenant_rows::TenantRows;
use cursor::TailCursor;
use eval::source::LogDirection;
use head_answer::poll_heads;
use line_feed::TailQuery;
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
    reader: TailReader,
    query: Arc<TailQuery>,
    cursor: Arc<Mutex<TailCursor>>,
    /// Records the rows that the heads had at the start. The first lines do not wait for it, but the first poll does.
    head_scan: Option<JoinHandle<Result<(), QueryError>>>,
    lines: Arc<Mutex<PendingLines>>,
    /// Counts against the tenant's `limits.max_tails` while the tail is open.
    _permit: TailPermit,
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
    /// The query cannot be answered now, it is a metric query, or the tenant has too many open tails.
    pub async fn begin(
        executor: Arc<QueryExecutor>,
        open_tails: &Arc<OpenTails>,
        admitted: TenantAccess<ReadAccess>,
        wanted: TailRequest,
    ) -> Result<LogTail, QueryError> {
        let limits = admitted.limits().clone();
        let add_levels = (wanted.levels || wanted.expr.names_level()) && limits.discover.levels;
        let mut query = TailQuery::new(wanted.expr.clone(), if add_levels { Some(limits.clone()) } else { None })?;
        let permit = open_tails.acquire(admitted.tenant(), limits.max_tails)?;
        let account = executor.request_account(&limits);
        let reader = TailReader { executor, admitted, account, is_closed: Arc::default() };

        // The cursor comes first, so that no line falls between the first lines and the first poll.
        let (cursor, head_scan) = reader.open_cursor(&query).await?;
        let first_lines = reader.find_newest_lines(TailRequest { levels: add_levels, ..wanted }).await?;
        query.skip_repeats_of(&first_lines, &reader.account)?;

        let mut lines = PendingLines::new(&reader.account);
        lines.add(first_lines);
        let lines = Arc::new(Mutex::new(lines));
        Ok(LogTail { reader, query: Arc::new(query), cursor, head_scan: Some(head_scan), lines, _permit: permit })
    }

    /// Returns the next of the lines that wait for the client. They stay charged until the next call.
    pub fn take_batch(&mut self) -> Option<TailBatch> {
        lock(&self.lines).take_batch()
    }

    /// Reads the lines that have arrived since the last call. Rows that cannot be read now, because a leader cannot be
    /// reached or memory is short, are read by a later call.
    pub async fn poll(&mut self) -> Result<(), QueryError> {
        if let Some(head_scan) = self.head_scan.take() {
            head_scan.await.map_err(|_| QueryError::new(Reason::Internal, "the tail stopped unexpectedly"))??;
        }
        for _ in 0..MAX_POLL_ROUNDS {
            match self.poll_once().await {
                Ok(true) => {}
                Err(error) if !error.is_transient() => return Err(error),
                Ok(false) | Err(_) => break,
            }
        }
        Ok(())
    }

    /// Asks each of the tenant's shards once. Returns whether some have more rows.
    async fn poll_once(&self) -> Result<bool, QueryError> {
        let rows = self.reader.tenant_rows();
        let positions = lock(&self.cursor).positions().clone();
        let Some(poll) = poll_heads(&rows, &self.query.selection, &positions).await? else { return Ok(false) };
        let has_more = poll.has_more;
        if lock(&self.cursor).advance_if_empty(&poll) {
            return Ok(has_more);
        }

        let cursor = self.cursor.clone();
        let lines = self.lines.clone();
        let query = self.query.clone();
        let compute = &self.reader.executor.compute;
        let permit = compute.read_permits().acquire(self.reader.admitted.tenant().as_str()).await;
        compute.read(permit, move || lock(&cursor).advance(&rows, &query, poll, &mut lock(&lines))).await?;
        Ok(has_more)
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

    /// Runs an ordinary log query. Its lines are no longer charged.
    async fn find_newest_lines(&self, wanted: TailRequest) -> Result<Vec<StreamEntries>, QueryError> {
        let work = move |context: &QueryContext| {
            let TailRequest { ref expr, start, limit, levels } = wanted;
            let rows = context.logs.lines();
            let memory = context.memory.clone();
            let is_cancelled = context.cancelled.clone();
            let options = LogqlOptions {
                memory,
                is_cancelled,
                now: unix_nanos(),
                needs_levels: levels,
                ..LogqlOptions::default()
            };

            let found = logql::select_entries(&rows, expr, start, i64::MAX, limit, LogDirection::Backward, &options)?;
            context.memory.release(found.iter().map(StreamEntries::charged_bytes).sum::<usize>() as u64);
            Ok(found)
        };
        let options = QueryOptions { require_complete: true, allows_gaps: true, ..QueryOptions::default() };
        let (found, _) = self.executor.run_query(vec![self.admitted.clone()], options, Arc::new(work)).await?;
        Ok(found)
    }
}

impl Drop for TailReader {
    fn drop(&mut self) {
        self.is_closed.store(true, Relaxed);
    }
}
