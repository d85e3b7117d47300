//! Evaluates row groups or time slices of a LogQL metric query for another querier.

use crate::backends::QueryBackends;
use crate::error::QueryError;
use crate::log_rows::row_group_ranges::select_row_groups;
use crate::log_rows::row_group_view::{RowGroupView, split_into_producers};
use crate::log_rows::search_task::decode_object;
use crate::log_rows::time_slices::{TimeSlice, add_slices_to_runs};
use crate::object_cache::object_readers::ObjectOpener;
use crate::pushdown::served_task::ServedTask;
use crate::read_control::read_counters::ReadCounters;
use eval::source::{LogSelection, LogSource, PageIter, RowProducer, SourceError};
use logs::LineSelection;
use model::TimeRange;
use std::sync::Arc;
use transport::v1::{LogTaskRequest, RowGroupSpan, SearchTaskRequest, SearchedObject};

/// Sends the partial result and the costs to the caller. Blocks.
pub fn evaluate_log_task(
    backends: &QueryBackends,
    task: &ServedTask<'_>,
    request: &LogTaskRequest,
) -> Result<(), QueryError> {
    let range = TimeRange::new(request.min_time, request.max_time);
    let counters = ReadCounters::default();
    PeerLogSource { backends, task, row_groups: &request.row_groups, objects: &[], range, counters }
        .evaluate(&request.task)
}

/// Like [`evaluate_log_task`], for a time slice. Released queriers would not remove its duplicates, so it comes in the
/// request of a search, which they refuse.
pub fn evaluate_slice_task(
    backends: &QueryBackends,
    task: &ServedTask<'_>,
    request: &SearchTaskRequest,
) -> Result<(), QueryError> {
    let range = TimeRange::new(request.min_time, request.max_time);
    let counters = ReadCounters::default();
    PeerLogSource { backends, task, row_groups: &[], objects: &request.objects, range, counters }
        .evaluate(&request.task)
}

/// Rows that another querier wants to have evaluated.
struct PeerLogSource<'q> {
    backends: &'q QueryBackends,
    task: &'q ServedTask<'q>,
    /// These have no duplicates.
    row_groups: &'q [RowGroupSpan],
    objects: &'q [SearchedObject],
    range: TimeRange,
    counters: ReadCounters,
}

impl PeerLogSource<'_> {
    fn evaluate(&self, encoded: &[u8]) -> Result<(), QueryError> {
        let task = self.task;
        logql::evaluate_task(self, encoded, &task.logql_options(), &mut |message| task.send_partial(message))?;
        Ok(task.send_costs(&self.counters)?)
    }

    fn time_slices(&self) -> Vec<TimeSlice> {
        let mut newest = TimeSlice { range: self.range, objects: self.objects.iter().map(decode_object).collect() };
        let older = newest.split_off_older(self.backends.splits.objects_per_slice);
        [newest].into_iter().chain(older).filter(|slice| !slice.objects.is_empty()).collect()
    }
}

impl LogSource for PeerLogSource<'_> {
    fn select(&self, _: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        Err(QueryError::bad_input("peer tasks support only metric queries").into())
    }

    fn select_rows(&self, selection: &LogSelection, ways: usize) -> Result<Vec<RowProducer<'_>>, SourceError> {
        let ServedTask { tenant, budget, .. } = self.task;
        let opener = ObjectOpener { readers: &self.backends.object_readers, tenant, budget };
        let wanted = LineSelection {
            range: selection.range.intersect(self.range),
            ..stored_logs::row_batches::line_selection(selection)
        };
        let mut group_ranges = Vec::with_capacity(self.row_groups.len());
        for RowGroupSpan { object, start, end } in self.row_groups {
            let found = select_row_groups(opener, std::slice::from_ref(object), &wanted)?;
            group_ranges.extend(found.iter().filter_map(|all| all.intersect_groups(*start as usize..*end as usize)));
        }
        let view = RowGroupView {
            selection: wanted,
            hidden: Arc::default(),
            time_grid: selection.time_grid,
            level_limits: None,
            partials: None,
            rows_per_thread: self.backends.splits.rows_per_thread,
        };
        let view = view.with_partial_cache(self.backends.results.as_ref(), tenant, selection.partials.as_ref());

        let runs = split_into_producers(group_ranges, ways, &view);
        let runs = add_slices_to_runs(runs, self.time_slices(), opener, &view, ways)?.into_iter();
        Ok(runs.map(|run| self.counters.wrap_producer(run, budget)).collect())
    }
}
