//! Evaluates row groups of a LogQL metric query for another querier.

use crate::backends::QueryBackends;
use crate::error::QueryError;
use crate::log_rows::row_group_ranges::select_row_groups;
use crate::log_rows::row_group_view::{RowGroupView, split_into_producers};
use crate::pushdown::served_task::ServedTask;
use crate::read_control::read_counters::ReadCounters;
use eval::source::{LogSelection, LogSource, PageIter, RowProducer, SourceError};
use logs::LineSelection;
use model::TimeRange;
use std::sync::Arc;
use transport::v1::{LogTaskRequest, RowGroupSpan};

/// Sends the partial result and the costs to the caller. Blocks.
pub fn evaluate_log_task(
    backends: &QueryBackends,
    task: &ServedTask<'_>,
    request: &LogTaskRequest,
) -> Result<(), QueryError> {
    let source = PeerLogSource {
        backends,
        task,
        row_groups: &request.row_groups,
        range: TimeRange::new(request.min_time, request.max_time),
        counters: ReadCounters::default(),
    };
    logql::evaluate_task(&source, &request.task, &task.logql_options(), &mut |message| task.send_partial(message))?;
    Ok(task.send_costs(&source.counters)?)
}

/// Row groups that another querier wants to have evaluated.
struct PeerLogSource<'q> {
    backends: &'q QueryBackends,
    task: &'q ServedTask<'q>,
    row_groups: &'q [RowGroupSpan],
    range: TimeRange,
    counters: ReadCounters,
}

impl LogSource for PeerLogSource<'_> {
    fn select(&self, _: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        Err(QueryError::bad_input("peer tasks support only metric queries").into())
    }

    fn select_rows(&self, selection: &LogSelection, ways: usize) -> Result<Vec<RowProducer<'_>>, SourceError> {
        let ServedTask { tenant, budget, .. } = self.task;
        let wanted = LineSelection {
            range: selection.range.intersect(self.range),
            ..stored_logs::row_batches::line_selection(selection)
        };
        let mut group_ranges = Vec::with_capacity(self.row_groups.len());
        for RowGroupSpan { object, start, end } in self.row_groups {
            let found = select_row_groups(
                &self.backends.object_readers,
                tenant,
                std::slice::from_ref(object),
                &wanted,
                budget,
            )?;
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
        let runs = split_into_producers(group_ranges, ways, &view).into_iter();
        Ok(runs.map(|run| self.counters.wrap_producer(run, budget)).collect())
    }
}
