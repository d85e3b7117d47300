//! Follows a tenant's log lines. Returns each new line of all shards once, even if rows are flushed or leaders change
//! meanwhile.
//!
//! A tail keeps a log position for each shard, up to which it has returned all rows, and polls the leader for later
//! ones. The positions come from the query with which the tail starts. Rows that were flushed before the tail polled
//! them are read from objects (`flushed_gap`); rows in these objects that were already returned are recognized by their
//! fingerprints (`seen_rows`). While the client is slow, nothing is read. It then gets the newest [`MAX_BATCH_LINES`]
//! lines, and the others are counted as dropped.

mod flushed_gap;
pub mod open_tails;

use crate::backends::shard_heads::{HeadQuery, HeadStream, decode_head_page};
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use crate::execution::{QueryExecutor, QueryOptions, answer_size};
use crate::log_reader::LogReader;
use crate::log_rows::seen_rows::SeenRows;
use crate::log_rows::tail_start::TailStart;
use crate::read_control::partial_response::PartialResponse;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::signal_reader::SignalReader;
use crate::rows::tenant_rows::TenantRows;
use crate::tail::flushed_gap::FlushedGap;
use crate::tail::open_tails::{OpenTails, TailPermit};
use eval::source::{LineSelection, LogDirection, PageIter, PageSource, SourceError};
use logql::{LogEntry, LogqlExpr, LogqlOptions, StreamEntries};
use model::clock::unix_nanos;
use model::{Labels, LogPage, Matcher, QueryMemory, ShardId, TimeRange};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use tenancy::{ReadAccess, TenantAccess};
use transport::v1::SelectKind;
use transport::v1::select_reply::Reply;

/// The maximum number of lines in a batch, and their bytes. Older lines are dropped.
pub const MAX_BATCH_LINES: usize = 10_000;
const MAX_BATCH_BYTES: usize = 16 << 20;
/// How many dropped lines are listed with labels and time.
const MAX_NAMED_DROPS: usize = 1000;
/// How often shards are polled in a row while they have more rows.
const MAX_POLL_ROUNDS: usize = 16;

/// What a client wants to follow.
pub struct TailRequest {
    pub expr: LogqlExpr,
    /// The first batch has the newest `limit` lines since this time, in nanoseconds.
    pub start: i64,
    pub limit: usize,
    /// Whether to add detected levels. A query that uses levels gets them anyway.
    pub levels: bool,
}

/// New lines, and the lines that were dropped before them.
#[derive(Debug, Default)]
pub struct TailBatch {
    /// Sorted by labels. The entries of a stream are ordered from oldest to newest.
    pub streams: Vec<StreamEntries>,
    /// The number of dropped lines.
    pub dropped: u64,
    /// Labels and times of some dropped lines.
    pub dropped_entries: Vec<(Labels, i64)>,
}

pub struct LogTail {
    executor: Arc<QueryExecutor>,
    admitted: TenantAccess<ReadAccess>,
    expr: Arc<LogqlExpr>,
    matchers: Vec<Matcher>,
    contains: Vec<String>,
    log_positions: BTreeMap<ShardId, u64>,
    seen_rows: SeenRows,
    levels: bool,
    is_closed: Arc<AtomicBool>,
    /// Counts against the tenant's `limits.max_tails` while the tail is open.
    _permit: TailPermit,
}

impl Drop for LogTail {
    fn drop(&mut self) {
        self.is_closed.store(true, Relaxed);
    }
}

/// Lines in memory.
struct MemoryPages(Vec<LogPage>);

impl PageSource for MemoryPages {
    fn pages(&self, _: &LineSelection) -> Result<PageIter<'_>, SourceError> {
        Ok(Box::new(self.0.iter().cloned().map(Ok)))
    }
}

impl LogTail {
    /// Starts a tail and returns the newest existing lines.
    ///
    /// # Errors
    /// The query cannot be answered now, it is a metric query, or the tenant has too many open tails.
    pub async fn begin(
        executor: Arc<QueryExecutor>,
        open_tails: &Arc<OpenTails>,
        admitted: TenantAccess<ReadAccess>,
        wanted: TailRequest,
    ) -> Result<(LogTail, TailBatch), QueryError> {
        let TailRequest { expr, start, limit, levels } = wanted;
        let LogqlExpr::Log(log) = &expr else { return Err(QueryError::bad_input("only log selector is supported")) };
        let matchers = log.matchers.clone();
        let contains = logql::entries::required_texts(&expr)?;
        let permit = open_tails.acquire(admitted.tenant(), admitted.limits().max_tails)?;
        let add_levels = (levels || expr.names_level()) && admitted.limits().discover.levels;
        let expr = Arc::new(expr);
        let tail_start = Arc::new(TailStart::default());
        let query = expr.clone();
        let recorder = tail_start.clone();
        let work = move |context: &QueryContext| {
            let mut found = Vec::new();
            for reader in context.logs.tenants() {
                let mut reader = reader.lines();
                reader.observers.tail_start = Some(recorder.clone());
                let mut options = query_options(
                    context.limits.query_memory.as_usize(),
                    context.memory.clone(),
                    context.cancelled.clone(),
                );
                options.needs_levels = add_levels;
                found.extend(logql::select_entries(
                    &reader,
                    &query,
                    start,
                    i64::MAX,
                    limit,
                    LogDirection::Backward,
                    &options,
                )?);
            }
            // Tails return the oldest lines first.
            found.iter_mut().for_each(|stream| stream.entries.reverse());
            Ok(found)
        };
        let options = QueryOptions { require_complete: true, allows_gaps: true, ..QueryOptions::default() };
        let (found, _) = executor.run_query(vec![admitted.clone()], options, Arc::new(work)).await?;
        let is_closed = Arc::default();
        let reader = new_reader(&executor, &admitted, &is_closed);
        let (log_positions, seen_rows) = tail_start.finish(start, &reader.rows().retention);
        let tail = LogTail {
            executor,
            admitted,
            expr,
            matchers,
            contains,
            log_positions,
            seen_rows,
            levels: add_levels,
            is_closed,
            _permit: permit,
        };
        let mut batch = BatchBuilder::default();
        batch.add(found);
        Ok((tail, batch.finish()))
    }

    /// Returns the lines since the last call, which may be none. Rows of a shard whose leader cannot be reached are
    /// returned later. The future must not be dropped before it completes: rows that it has read are not read again.
    pub async fn next_batch(&mut self) -> Result<TailBatch, QueryError> {
        let mut batch = BatchBuilder::default();
        for _ in 0..MAX_POLL_ROUNDS {
            let PollRound { mut pages, dropped, has_more } = self.poll_shards().await?;
            batch.add_dropped(dropped);
            if !pages.is_empty() {
                let expr = self.expr.clone();
                let is_closed = self.is_closed.clone();
                let limits = self.admitted.limits().clone();
                let levels = self.levels;
                let memory = limits.query_memory.as_usize();
                let shared = self.executor.compute.memory().new_query();
                let work = move || {
                    if levels {
                        pages
                            .iter_mut()
                            .for_each(|page| logs::add_detected_levels(page, &limits.discover.level_fields));
                    }
                    let options = query_options(memory, shared, Arc::new(move || is_closed.load(Relaxed)));
                    logql::select_entries(
                        &MemoryPages(pages),
                        &expr,
                        i64::MIN,
                        i64::MAX,
                        usize::MAX,
                        LogDirection::Forward,
                        &options,
                    )
                };
                let compute = &self.executor.compute;
                let permit = compute.read_permits().acquire(self.admitted.tenant().as_str()).await;
                batch.add(compute.read(permit, work).await?);
            }
            if !has_more {
                break;
            }
        }
        Ok(batch.finish())
    }

    /// Polls each of the tenant's shards once.
    async fn poll_shards(&mut self) -> Result<PollRound, QueryError> {
        let reader = new_reader(&self.executor, &self.admitted, &self.is_closed);
        let rows = reader.rows();
        let range = rows.retention.clip(TimeRange::ALL);
        let query = rows.head_query(SelectKind::NewRows, &self.matchers, range);
        let query = HeadQuery { contains: &self.contains, ..query };
        let heads = rows.backends.heads.query_arrived(&query, &self.log_positions).await?;
        let mut round = PollRound::default();
        for gap in FlushedGap::find_without_heads(rows, &heads, &self.log_positions).await {
            let result = self.take_rows(rows, gap, Vec::new(), &mut round).await;
            self.finish_shard(result)?;
        }
        for head in heads {
            let result = self.take_shard_answer(rows, head, &mut round).await;
            self.finish_shard(result)?;
        }
        Ok(round)
    }

    fn finish_shard(&mut self, result: Result<(), QueryError>) -> Result<(), QueryError> {
        match result {
            Ok(()) => self.seen_rows.commit(),
            Err(error) if !error.is_transient() => return Err(error),
            // The shard is polled again from the same position, so its rows are still new.
            Err(_) => self.seen_rows.rollback(),
        }
        Ok(())
    }

    /// Adds a shard's flushed rows and then those of its head, completely or not at all.
    async fn take_rows(
        &mut self,
        rows: &TenantRows,
        gap: FlushedGap,
        head_pages: Vec<LogPage>,
        round: &mut PollRound,
    ) -> Result<(), QueryError> {
        // Hide deleted rows like a query. The version includes the last delete request that the head knows.
        let catalog = rows.backends.catalog.at_least(gap.version).await?;
        let hidden = rows.hidden_rows(&catalog, TimeRange::ALL, gap.version)?;

        if gap.after < gap.through {
            let compute = &self.executor.compute;
            let found = gap.read_new_rows(rows, &self.matchers, &self.contains, &mut self.seen_rows, compute).await?;
            round.dropped.extend(found.dropped);
            round.pages.extend(found.pages);
            self.log_positions.insert(gap.shard, gap.through);
        }
        round.pages.extend(head_pages);

        // The shards before this one may not have known of a request.
        if !hidden.is_empty() {
            round.pages = std::mem::take(&mut round.pages).into_iter().map(|page| hidden.remove_hidden(page)).collect();
        }
        Ok(())
    }

    /// Adds the answer of one shard, completely or not at all.
    async fn take_shard_answer(
        &mut self,
        rows: &TenantRows,
        mut head: HeadStream,
        round: &mut PollRound,
    ) -> Result<(), QueryError> {
        let mut through = head.applied;
        let mut has_more = false;
        let mut pages = Vec::new();
        while let Some(reply) = head.next_reply().await? {
            match reply {
                // An agent may send rows again in other batches.
                Reply::Logs(message) => pages.push(self.seen_rows.remove_seen(decode_head_page(head.shard, message)?)),
                Reply::Through(index) => (through, has_more) = (index, true),
                _ => {}
            }
        }

        let position = self.log_positions.get(&head.shard).copied().unwrap_or(0);
        pages.iter().for_each(|page| self.seen_rows.record(page));
        let gap =
            FlushedGap { shard: head.shard, after: position, through: head.flushed, version: head.catalog_version };
        self.take_rows(rows, gap, pages, round).await?;
        round.has_more |= has_more;
        self.log_positions.insert(head.shard, through.max(position));
        Ok(())
    }
}

/// Returns a reader with a new budget, and with the retention as of now.
fn new_reader(executor: &QueryExecutor, admitted: &TenantAccess<ReadAccess>, is_closed: &Arc<AtomicBool>) -> LogReader {
    let limits = admitted.limits();
    let is_closed = is_closed.clone();
    let budget = ReadBudget::new(limits.query_memory, limits.query_bytes, Arc::new(move || is_closed.load(Relaxed)));
    LogReader::new(executor.tenant_scope(admitted, budget, Arc::new(PartialResponse::new(true).allow_gaps(true))))
}

fn query_options(
    max_memory: usize,
    shared: Arc<QueryMemory>,
    is_cancelled: Arc<dyn Fn() -> bool + Send + Sync>,
) -> LogqlOptions {
    let now = unix_nanos();
    LogqlOptions { max_memory, shared_memory: Some(shared), is_cancelled, now, ..LogqlOptions::default() }
}

/// The rows of one poll of all shards.
#[derive(Default)]
struct PollRound {
    pages: Vec<LogPage>,
    /// Labels and times of rows that exceeded the size limit.
    dropped: Vec<(Labels, i64)>,
    has_more: bool,
}

/// Collects the newest lines of several polls.
#[derive(Default)]
struct BatchBuilder {
    lines: Vec<(Labels, LogEntry)>,
    bytes: usize,
    /// The number of lines so far, including dropped ones.
    added: usize,
    batch: TailBatch,
}

fn entry_bytes(labels: &Labels, entry: &LogEntry) -> usize {
    answer_size::entry_bytes(entry) + answer_size::labels_bytes(labels) + size_of::<(Labels, LogEntry)>()
}

impl BatchBuilder {
    fn add(&mut self, found: Vec<StreamEntries>) {
        let earlier = self.added;
        for StreamEntries { labels, mut entries } in found {
            entries.iter_mut().for_each(|entry| entry.position += earlier);
            self.added += entries.len();
            self.bytes += entries.iter().map(|entry| entry_bytes(&labels, entry)).sum::<usize>();
            self.lines.extend(entries.into_iter().map(|entry| (labels.clone(), entry)));
        }
        self.lines.sort_by_key(|(_, entry)| (entry.time_ns, entry.position));
        let mut kept = self.lines.len();
        let mut bytes = self.bytes;
        for (labels, entry) in &self.lines {
            if kept <= MAX_BATCH_LINES && bytes <= MAX_BATCH_BYTES {
                break;
            }
            (kept, bytes) = (kept - 1, bytes - entry_bytes(labels, entry));
        }
        self.bytes = bytes;
        let dropped = self.lines.drain(..self.lines.len() - kept);
        let dropped: Vec<_> = dropped.map(|(labels, entry)| (labels, entry.time_ns)).collect();
        self.add_dropped(dropped);
    }

    fn add_dropped(&mut self, rows: Vec<(Labels, i64)>) {
        self.batch.dropped += rows.len() as u64;
        let room = MAX_NAMED_DROPS.saturating_sub(self.batch.dropped_entries.len());
        self.batch.dropped_entries.extend(rows.into_iter().take(room));
    }

    fn finish(self) -> TailBatch {
        let mut streams: BTreeMap<Labels, Vec<LogEntry>> = BTreeMap::new();
        for (labels, entry) in self.lines {
            streams.entry(labels).or_default().push(entry);
        }
        let streams = streams.into_iter().map(|(labels, entries)| StreamEntries { labels, entries }).collect();
        TailBatch { streams, ..self.batch }
    }
}

#[cfg(test)]
mod tests;
