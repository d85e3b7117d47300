//! Divides a long search for lines between all queriers.
//!
//! A search begins on one querier, and most end there. After a moment, the rest of its objects becomes a queue in the
//! query's order, of which each querier searches one batch at a time. The engine reads the best lines of a peer like
//! any other page, which moves the cutoff. Each task starts with the current cutoff, and is cancelled if that passes it.
//!
//! The engine drops duplicates, so a hedge may pass on some lines of a batch before its peer answers with all.

use crate::error::QueryError;
use crate::log_rows::object_plan::keep_candidates;
use crate::log_rows::ordered_pages::{OrderedPages, PageSelection, PendingObject, empty_scan};
use crate::log_rows::search_queue::{SearchBatch, SearchQueue};
use crate::log_rows::search_task::encode_object;
use crate::pushdown::peer_tasks::{PeerTasks, TaskAnswer, TaskHedge, task_client};
use crate::rows::tenant_rows::TenantRows;
use control::catalog::Catalog;
use control::deletes::DeleteRequest;
use eval::source::{LogDirection, PageIter, SourceError};
use logql::LogqlExpr;
use model::{TimeRange, lock};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use transport::v1::SearchTaskRequest;

/// Batches grow until they take about this long, so that the requests at their start cost little.
const BATCH_TIME: Duration = Duration::from_secs(1);
/// The ratio of the largest batch to the first.
const MAX_BATCH_GROWTH: u64 = 1024;
/// A task is hedged before this querier would have searched this many times its rows in the meantime.
const LATE_TASK_FACTOR: u64 = 3;

/// The fraction of a search's rows that is searched or ruled out, once it is known.
pub type SearchedFraction = Arc<Mutex<Option<f64>>>;

/// A log query that other queriers may take part in. The engine must run with the same values.
pub struct SearchQuery {
    pub expr: LogqlExpr,
    pub limit: usize,
    /// See [`logql::LogqlOptions::now`].
    pub now: i64,
    pub searched: Option<SearchedFraction>,
}

/// A search, and the snapshot that it reads.
pub(super) struct SearchScope<'r> {
    pub rows: &'r TenantRows,
    pub query: &'r SearchQuery,
    pub catalog: Arc<Catalog>,
    /// The catalog version that all heads knew.
    pub head_version: u64,
}

impl SearchScope<'_> {
    /// Returns what all tasks have in common, or `None` if the query cannot be sent.
    fn task_template(&self, wanted: &PageSelection) -> Option<SearchTaskRequest> {
        let SearchQuery { expr, limit, now, .. } = self.query;
        let hiding = self.rows.hiding_requests(&self.catalog, wanted.selection.range, self.head_version);
        let hiding: Vec<&DeleteRequest> = hiding.map(|request| &**request).collect();
        let level_fields = wanted.selection.level_fields.as_deref();
        Some(SearchTaskRequest {
            tenant: self.rows.tenant.to_string(),
            task: logql::encode_search_task(expr, *limit, wanted.order, *now)?.into(),
            max_bytes: self.rows.budget.limit(),
            hiding_requests: serde_json::to_vec(&hiding).ok()?.into(),
            adds_levels: level_fields.is_some(),
            level_fields: level_fields.unwrap_or_default().to_vec(),
            ..SearchTaskRequest::default()
        })
    }
}

/// The objects of a search whose period indexes are not asked yet.
pub(super) struct LaterObjects<'r> {
    pub rows: &'r TenantRows,
    pub catalog: Arc<Catalog>,
    pub objects: Vec<PendingObject>,
}

impl LaterObjects<'_> {
    /// Passes on those that neither the cutoff nor an index rules out. Blocks.
    fn move_to(&mut self, pages: &mut OrderedPages<'_>) -> Result<(), QueryError> {
        let mut objects = std::mem::take(&mut self.objects);
        objects.retain(|object| pages.selection().may_match(object.times));
        let objects = keep_candidates(self.rows, &self.catalog, objects, &pages.selection().selection)?;
        pages.append_objects(objects);
        Ok(())
    }
}

/// The scans of this querier, and the lines that others have found. It returns empty scans while it waits for them, so
/// that the engine can show its lines and notice a cancellation.
pub(super) struct SharedSearch<'r> {
    pages: OrderedPages<'r>,
    later: LaterObjects<'r>,
    /// `None` once it is decided whether the search is divided.
    scope: Option<SearchScope<'r>>,
    started: Option<Instant>,
    scheduler: Option<BatchScheduler<'r>>,
}

impl<'r> SharedSearch<'r> {
    pub fn new(pages: OrderedPages<'r>, later: LaterObjects<'r>, scope: Option<SearchScope<'r>>) -> SharedSearch<'r> {
        SharedSearch { pages, later, scope, started: None, scheduler: None }
    }

    fn next_scan(&mut self) -> Result<Option<PageIter<'r>>, SourceError> {
        // Not before the first scan, whose lines may set the cutoff.
        if let Some(started) = self.started
            && let Some(scope) =
                self.scope.take_if(|scope| started.elapsed() >= scope.rows.backends.splits.share_search_after)
            && (scope.query.searched.is_some() || !scope.rows.backends.peers.available().is_empty())
        {
            self.later.move_to(&mut self.pages)?;
            self.scheduler = Some(BatchScheduler::new(&scope, &mut self.pages));
        }
        if let Some(scheduler) = &mut self.scheduler {
            return Ok(scheduler.next_scan(&mut self.pages)?);
        }

        self.started.get_or_insert_with(Instant::now);
        let scan = self.pages.next().transpose()?;
        if scan.is_some() || self.later.objects.is_empty() {
            return Ok(scan);
        }
        self.later.move_to(&mut self.pages)?;
        Ok(Some(empty_scan()))
    }
}

impl<'r> Iterator for SharedSearch<'r> {
    type Item = Result<PageIter<'r>, SourceError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_scan().transpose()
    }
}

struct SentBatch {
    batch: SearchBatch,
    /// [`BatchScheduler::own_rows`] when it was sent.
    own_rows_before: u64,
}

/// The batch that this querier searches.
struct OwnBatch {
    row_count: u64,
    started: Instant,
    hedge: Option<TaskHedge>,
}

struct BatchScheduler<'r> {
    rows: &'r TenantRows,
    template: Option<SearchTaskRequest>,
    queue: SearchQueue,
    tasks: PeerTasks<'r, SentBatch>,
    own: Option<OwnBatch>,
    /// What the cutoff has left of the query's range.
    range: TimeRange,
    batch_rows: u64,
    querier_count: u64,
    /// The rows of the batches that this querier has finished.
    own_rows: u64,
    total_rows: u64,
    searched: Option<SearchedFraction>,
}

impl<'r> BatchScheduler<'r> {
    /// `pages` keeps only what it has prefetched.
    fn new(scope: &SearchScope<'r>, pages: &mut OrderedPages<'r>) -> BatchScheduler<'r> {
        let rows = scope.rows;
        let wants_newest = pages.selection().order == LogDirection::Backward;
        let queue = SearchQueue::new(pages.take_unplanned(), wants_newest, rows, &scope.catalog);
        BatchScheduler {
            rows,
            template: scope.task_template(pages.selection()),
            total_rows: queue.row_count(),
            queue,
            tasks: PeerTasks::new(rows),
            own: None,
            range: pages.selection().selection.range,
            batch_rows: rows.backends.splits.rows_per_peer,
            querier_count: 1,
            own_rows: 0,
            searched: scope.query.searched.clone(),
        }
    }

    fn next_scan(&mut self, pages: &mut OrderedPages<'r>) -> Result<Option<PageIter<'r>>, QueryError> {
        self.rows.budget.check()?;
        self.apply_cutoff(pages.selection().useful_range());
        self.report_progress();
        if self.tasks.has_answer() {
            return self.receive_lines(pages.selection()).map(Some);
        }

        if self.own.take_if(|own| own.hedge.as_ref().is_some_and(TaskHedge::is_obsolete)).is_some() {
            pages.replace_objects(Vec::new());
        }
        self.send_batches();
        if let Some(scan) = pages.next() {
            return Ok(Some(scan?));
        }

        self.finish_own_batch();
        if let Some((batch, hedge)) = self.choose_own_batch() {
            self.own = Some(OwnBatch { row_count: batch.row_count, started: Instant::now(), hedge });
            pages.replace_objects(batch.objects);
            return Ok(Some(empty_scan()));
        }
        if self.tasks.is_empty() { Ok(None) } else { self.receive_lines(pages.selection()).map(Some) }
    }

    fn apply_cutoff(&mut self, range: TimeRange) {
        if range != self.range {
            self.range = range;
            self.queue.retain_within(range);
            self.tasks.cancel_unless(|sent| sent.batch.times.overlaps(range));
        }
    }

    fn report_progress(&self) {
        let Some(searched) = self.searched.as_ref().filter(|_| self.total_rows > 0) else { return };
        let sent: u64 = self.tasks.parts().map(|(_, sent)| sent.batch.row_count).sum();
        let own = self.own.as_ref().filter(|own| own.hedge.is_none()).map_or(0, |own| own.row_count);
        *lock(searched) = Some(1.0 - (self.queue.row_count() + sent + own) as f64 / self.total_rows as f64);
    }

    fn receive_lines(&mut self, wanted: &PageSelection) -> Result<PageIter<'r>, QueryError> {
        let Some(TaskAnswer { result, charge, .. }) = self.tasks.next_answer()? else { return Ok(empty_scan()) };
        wanted.selection.hints.stats.record(|counts| counts.rows_read += result.lines);
        let pages = logql::decode_found_lines(&result.messages)?;
        Ok(Box::new(Arc::new(charge).hold_during(pages.into_iter().map(Ok))))
    }

    /// The last batches are smaller, so that all queriers finish together.
    fn next_batch_rows(&self) -> u64 {
        let even_share = self.queue.row_count() / self.querier_count;
        even_share.clamp(self.batch_rows / 8, self.batch_rows).max(self.rows.backends.splits.rows_per_peer)
    }

    /// Gives a batch to each peer that has none.
    fn send_batches(&mut self) {
        let Some(template) = &self.template else { return };
        let peers = self.rows.backends.peers.available();
        self.querier_count = 1 + peers.len() as u64;

        for (name, link) in peers {
            let is_busy = self.tasks.parts().any(|(peer, _)| peer == name);
            if is_busy || self.queue.row_count() < self.rows.backends.splits.rows_per_peer {
                continue;
            }
            let Some(batch) = self.queue.take_batch(self.next_batch_rows(), true) else { return };

            let request = SearchTaskRequest {
                objects: batch.objects.iter().map(encode_object).collect(),
                min_time: self.range.min,
                max_time: self.range.max,
                max_read: self.rows.budget.remaining_read(),
                ..template.clone()
            };
            let sent = SentBatch { batch, own_rows_before: self.own_rows };
            self.tasks.spawn(name, sent, async move { task_client(link).search_lines(request).await });
        }
    }

    fn finish_own_batch(&mut self) {
        let Some(OwnBatch { row_count, started, hedge }) = self.own.take() else { return };
        if let Some(hedge) = hedge {
            // The engine has its lines already.
            hedge.finish(Ok(TaskAnswer::empty(self.rows)));
        }
        self.own_rows += row_count;

        let min_rows = self.rows.backends.splits.rows_per_peer;
        let batch_rows = match started.elapsed() {
            elapsed if elapsed < BATCH_TIME / 4 => self.batch_rows.max(4 * row_count),
            elapsed if elapsed < BATCH_TIME => self.batch_rows.max(2 * row_count),
            elapsed if elapsed < 2 * BATCH_TIME => row_count,
            _ => row_count / 2,
        };
        self.batch_rows = batch_rows.clamp(min_rows, MAX_BATCH_GROWTH * min_rows);
    }

    /// A late task precedes the queue, because its lines may end the search.
    fn choose_own_batch(&mut self) -> Option<(SearchBatch, Option<TaskHedge>)> {
        let next_rows = self.next_batch_rows();
        let own_rows_after = self.own_rows + next_rows;
        let is_idle = self.queue.row_count() == 0;
        let is_late = |sent: &SentBatch| {
            is_idle || own_rows_after - sent.own_rows_before >= LATE_TASK_FACTOR * sent.batch.row_count
        };

        if !self.queue.is_next_local()
            && let Some((sent, hedge)) = self.tasks.start_hedge(is_late)
        {
            return Some((sent.batch.clone(), Some(hedge)));
        }
        Some((self.queue.take_batch(next_rows, false)?, None))
    }
}
