//! One tenant's log lines for the LogQL engine.

use crate::backends::shard_heads::HeadQuery;
use crate::error::QueryError;
use crate::log_rows::duplicate_rows::{self, StoredStreams};
use crate::log_rows::head_pages::head_pages;
use crate::log_rows::line_counts::count_lines;
use crate::log_rows::log_pushdown::{self, LogHeadPartials};
use crate::log_rows::object_plan::{MetricSources, keep_candidates, list_objects};
use crate::log_rows::ordered_pages::{OrderedPages, PageSelection};
use crate::log_rows::rollups;
use crate::log_rows::row_group_view::{RowGroupView, split_into_producers};
use crate::log_rows::shared_search::{LaterObjects, SearchQuery, SearchScope, SharedSearch};
use crate::log_rows::tail_start::TailStart;
use crate::log_rows::time_slices::{TimeSlice, add_slices_to_runs};
use crate::rows::signal_reader::{LabelValues, SignalReader};
use crate::rows::tenant_rows::{RowSnapshot, TenantRows, TenantScope};
use delete_filter::HiddenRows;
use eval::source::{
    LogDirection, LogSelection, LogSource, PageIter, PageScans, PushdownPlan, RowProducer, SourceError,
    chain_producers, produce_pages,
};
use logs::{LineSelection, LogPartReader};
use model::{Labels, Matcher, Signal, TimeGrid, TimeRange};
use std::sync::Arc;
use stored_logs::row_batches::line_selection;
use transport::v1::{PartUse, SelectKind};

/// A search reads this many objects before it asks the period indexes of all others. One for a common word ends there.
const FIRST_LOOKUP_OBJECTS: usize = 64;

#[derive(Clone)]
pub struct LogReader {
    rows: TenantRows,
    /// Whether each line needs a detected level.
    add_levels: bool,
    /// Set by tails: records the log positions up to which this query reads.
    tail_start: Option<Arc<TailStart>>,
    search: Option<Arc<SearchQuery>>,
}

impl LogReader {
    /// Returns a reader that adds a detected level to lines without one.
    pub fn with_levels(self) -> LogReader {
        LogReader { add_levels: true, ..self }
    }

    /// Returns a reader that records where a tail must continue.
    pub fn with_tail_start(self, start: Arc<TailStart>) -> LogReader {
        LogReader { tail_start: Some(start), ..self }
    }

    /// Lets other queriers take part in a log query, which is then the only one that may use this reader.
    pub fn share_search(&mut self, query: SearchQuery) {
        self.search = Some(Arc::new(query));
    }

    /// Returns a query to the heads for all lines of a selection.
    fn line_query<'a>(&'a self, kind: SelectKind, selection: &'a LogSelection) -> HeadQuery<'a> {
        let range = self.rows.retention.clip(selection.range);
        HeadQuery {
            contains: &selection.contains,
            parts: PartUse::Encode,
            times_only: !selection.needs_lines,
            ..self.rows.head_query(kind, &selection.matchers, range)
        }
    }

    /// Returns the rows of heads, the objects that may have selected rows, and the selection and limit for these
    /// objects.
    fn log_snapshot(
        &self,
        selection: &LogSelection,
    ) -> Result<(RowSnapshot, LineSelection, Option<usize>), QueryError> {
        let LogSelection { matchers, direction, limit, cutoff, .. } = selection;
        let newest = *direction == LogDirection::Backward;
        // Without a limit, heads must still return rows in the query's order.
        let in_order = |limit: Option<usize>| limit.or(cutoff.as_ref().map(|_| usize::MAX));
        // These rows are streamed, not held, so they count as read bytes.
        let max_bytes = self.rows.budget.remaining_read();
        let parts = match (&self.tail_start, in_order(*limit)) {
            // A tail continues after the log index of the view, and parts may reach beyond it.
            (Some(_), _) => PartUse::Unspecified,
            (None, Some(_)) => PartUse::Existing,
            (None, None) => PartUse::Encode,
        };
        let query = HeadQuery {
            limit: in_order(*limit),
            newest,
            max_bytes,
            parts,
            ..self.line_query(SelectKind::Rows, selection)
        };
        let mut snapshot = self.rows.snapshot(&query)?;
        let mut limit = *limit;
        if limit.is_some() && snapshot.hidden.may_hide_selection(matchers) {
            // Lines that are hidden here would be missing from the limit.
            limit = None;
            snapshot = self.rows.snapshot(&HeadQuery { limit: in_order(limit), ..query })?;
        }
        if let Some(start) = &self.tail_start {
            start.set_positions(snapshot.log_positions());
        }
        let wanted = self.object_selection(selection, &snapshot.hidden);
        Ok((snapshot, wanted, limit))
    }

    /// Returns all selected lines without duplicates, in any order.
    fn all_lines(&self, selection: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        let (snapshot, wanted, _) = self.log_snapshot(selection)?;
        let objects = keep_candidates(&self.rows, &snapshot.catalog, list_objects(&self.rows, &snapshot), &wanted)?;
        let mut stored = StoredStreams::open_groups(self.rows.opener(), &objects, &wanted)?;
        let (group_ranges, repeated) = stored.split_duplicates()?;
        let view = self.row_group_view(wanted, snapshot.hidden, TimeGrid::ALL);
        let heads = duplicate_rows::remove_stored_from_pages(stored, head_pages(snapshot.heads, None));
        let objects = view.line_pages(group_ranges).chain(view.deduplicated_pages(repeated));
        Ok(Box::new(objects.chain(view.filter_pages(heads))))
    }

    /// Returns the selection for objects.
    fn object_selection(&self, selection: &LogSelection, hidden: &HiddenRows) -> LineSelection {
        let discover = &self.rows.limits.discover;
        LineSelection {
            range: self.rows.retention.clip(selection.range),
            needs_lines: selection.needs_lines || self.add_levels || hidden.needs_lines(),
            level_fields: (self.add_levels && discover.levels).then(|| discover.level_fields.as_slice().into()),
            ..line_selection(selection)
        }
    }

    pub(super) fn row_group_view(
        &self,
        selection: LineSelection,
        hidden: Arc<HiddenRows>,
        time_grid: TimeGrid,
    ) -> RowGroupView {
        RowGroupView {
            selection,
            hidden,
            time_grid,
            level_limits: self.add_levels.then(|| self.rows.limits.clone()),
            partials: None,
            rows_per_thread: self.rows.backends.splits.rows_per_thread,
        }
    }

    /// Returns the view for a metric query.
    fn metric_view(&self, selection: &LogSelection, hidden: Arc<HiddenRows>) -> RowGroupView {
        let view = self.row_group_view(self.object_selection(selection, &hidden), hidden, selection.time_grid);
        view.with_partial_cache(self.rows.backends.results.as_ref(), &self.rows.tenant, selection.partials.as_ref())
    }
}

impl SignalReader for LogReader {
    type Object = LogPartReader;

    fn new(scope: TenantScope) -> LogReader {
        LogReader { rows: TenantRows::new(scope, Signal::Logs), add_levels: false, tail_start: None, search: None }
    }

    fn rows(&self) -> &TenantRows {
        &self.rows
    }

    fn is_cached(&self, name: &str) -> bool {
        self.rows.backends.object_readers.has_logs(name, &self.rows.tenant)
    }

    fn open_object(&self, name: &str) -> Result<Option<LogPartReader>, QueryError> {
        self.rows.backends.object_readers.logs(name, &self.rows.tenant, &self.rows.budget)
    }

    fn object_series(
        object: &LogPartReader,
        matchers: &[Matcher],
        range: TimeRange,
    ) -> Result<Vec<Labels>, QueryError> {
        Ok(object.series(matchers, range))
    }

    fn add_object_values(
        _: &str,
        object: &LogPartReader,
        matchers: &[Matcher],
        range: TimeRange,
        values: &mut LabelValues<'_>,
    ) -> Result<(), QueryError> {
        object.iter_series(matchers, range).try_for_each(|labels| values.add_from_labels(labels))
    }

    fn visit_visible_series(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        visit: &mut dyn FnMut(&Labels),
    ) -> Result<(), QueryError> {
        Ok(count_lines(self, matchers, range, None, |labels, _| visit(labels))?)
    }

    fn take_derived_series(
        &self,
        snapshot: &mut RowSnapshot,
        matchers: &[Matcher],
        range: TimeRange,
        visit: &mut dyn FnMut(Labels) -> Result<(), QueryError>,
    ) -> Result<(), QueryError> {
        rollups::visit_streams(&self.rows, snapshot, matchers, range, visit)
    }
}

impl LogSource for LogReader {
    fn select(&self, selection: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        Ok(chain_scans(self.select_scans(selection)?))
    }

    fn select_scans(&self, selection: &LogSelection) -> Result<PageScans<'_>, SourceError> {
        if selection.limit.is_none() && selection.cutoff.is_none() {
            return Ok(single_scan(self.all_lines(selection)?));
        }
        // Log queries with a limit remove duplicates themselves. A tail must see every row that the query reads, so the
        // cutoff does not apply to it.
        let cutoff = selection.cutoff.clone().filter(|_| self.tail_start.is_none());
        let order = selection.direction;
        let (mut snapshot, wanted, limit) = self.log_snapshot(selection)?;
        let rows = &self.rows;
        let mut objects = list_objects(rows, &snapshot);
        if order == LogDirection::Backward {
            objects.reverse();
            // The heads come first. If they take long, a second thread should search the objects meanwhile, and the
            // engine starts one only between two scans.
            snapshot.heads.wait_for_replies(logql::PARALLEL_SEARCH_AFTER);
        }

        let head_version = snapshot.heads.common_catalog_version();
        let view = self.row_group_view(wanted.clone(), snapshot.hidden, TimeGrid::ALL);
        let heads = single_scan(head_pages(snapshot.heads, cutoff.clone()));

        let later = objects.split_off(FIRST_LOOKUP_OBJECTS.min(objects.len()));
        let later = LaterObjects { rows, catalog: snapshot.catalog.clone(), objects: later };
        let first = keep_candidates(rows, &snapshot.catalog, objects, &wanted)?;
        let wanted = PageSelection { selection: wanted, order, limit, cutoff };
        let pages = OrderedPages::new(rows.opener(), wanted, first.into_iter());
        let scope =
            self.search.as_deref().map(|query| SearchScope { rows, query, catalog: snapshot.catalog, head_version });
        let stored = SharedSearch::new(pages, later, scope);

        let scans: PageScans<'_> = match order {
            LogDirection::Backward => Box::new(heads.chain(stored)),
            LogDirection::Forward => Box::new(stored.chain(heads)),
        };
        let scans = match &self.tail_start {
            Some(start) => single_scan(start.record_pages(chain_scans(scans), limit)),
            None => scans,
        };
        Ok(Box::new(scans.map(move |scan| Ok(view.filter_pages(scan?)))))
    }

    fn select_rows(&self, selection: &LogSelection, ways: usize) -> Result<Vec<RowProducer<'_>>, SourceError> {
        let all = LogSelection { limit: None, cutoff: None, ..selection.clone() };
        let (mut snapshot, ..) = self.log_snapshot(&all)?;
        let view = self.metric_view(selection, snapshot.hidden.clone());
        let MetricSources { sums, mut stored, stored_view, older } =
            MetricSources::open(&self.rows, &mut snapshot, &view)?;
        let (group_ranges, repeated) = stored.split_duplicates()?;
        let mut runs = split_into_producers(group_ranges, ways, &stored_view);
        let heads = duplicate_rows::remove_stored_from_pages(stored, head_pages(snapshot.heads, None));
        let rest = produce_pages(Box::new(stored_view.deduplicated_pages(repeated).chain(view.filter_pages(heads))));
        // Heads have few lines outside of row groups, so these share a thread if no other is idle.
        let last = if runs.len() < ways { None } else { runs.pop() };
        runs.push(chain_producers(last.into_iter().chain([sums, rest]).collect()));
        Ok(add_slices_to_runs(runs, older, self.rows.opener(), &view, ways)?)
    }

    fn push_down(
        &self,
        selection: &LogSelection,
        task: &[u8],
    ) -> Result<Option<PushdownPlan<'_, RowProducer<'_>>>, SourceError> {
        if self.add_levels || self.tail_start.is_some() {
            return Ok(None);
        }
        let query = HeadQuery { argument: task, ..self.line_query(SelectKind::Pushdown, selection) };
        let in_heads = self.rows.budget.run_until_cancelled(log_pushdown::evaluate_in_heads(&self.rows, query));
        let Some(LogHeadPartials { partials, lines, mut snapshot }) = self.rows.runtime.block_on(in_heads)? else {
            return Ok(None);
        };
        let view = self.metric_view(selection, snapshot.hidden.clone());
        let MetricSources { sums, mut stored, stored_view, older } =
            MetricSources::open(&self.rows, &mut snapshot, &view)?;
        let (group_ranges, repeated) = stored.split_duplicates()?;
        let lines = duplicate_rows::remove_stored_from_pages(stored, Box::new(lines.into_iter().map(Ok)));

        // A peer gets only one task, so the smaller part stays here.
        let stored_rows: u128 = group_ranges.iter().map(|range| u128::from(range.row_count())).sum();
        let (own, older, remote) = if older.iter().map(TimeSlice::weight).sum::<u128>() > stored_rows {
            let (older, remote) = log_pushdown::share_slices(&self.rows, older, task);
            (group_ranges, older, Some(remote))
        } else {
            let (own, remote) =
                log_pushdown::share_with_peers(&self.rows, group_ranges, stored_view.selection.range, task);
            (own, older, remote)
        };

        let divide = move |ways: usize| -> Result<_, SourceError> {
            let lines = view.filter_pages(lines);
            let rest = produce_pages(Box::new(stored_view.deduplicated_pages(repeated).chain(lines)));
            let mut all = split_into_producers(own, ways, &stored_view);
            // These are few, so they do not need a thread of their own.
            let last = all.pop().into_iter().chain([sums, rest]).collect();
            all.push(chain_producers(last));
            Ok(add_slices_to_runs(all, older, self.rows.opener(), &view, ways)?)
        };
        Ok(Some(PushdownPlan { local: Some(Box::new(divide)), finished: partials, remote }))
    }
}

fn single_scan(pages: PageIter<'_>) -> PageScans<'_> {
    Box::new(std::iter::once(Ok(pages)))
}

fn chain_scans<'a>(scans: PageScans<'a>) -> PageIter<'a> {
    Box::new(scans.flat_map(|scan| scan.unwrap_or_else(|error| Box::new(std::iter::once(Err(error))))))
}
