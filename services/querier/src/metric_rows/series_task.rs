//! Evaluates a partition of a PromQL aggregation for another querier.

use crate::backends::QueryBackends;
use crate::backends::split_thresholds::SplitThresholds;
use crate::error::QueryError;
use crate::metric_rows::object_series::{MatchedObjects, find_matched_objects};
use crate::metric_rows::series_partitions;
use crate::pushdown::served_task::ServedTask;
use crate::read_control::read_counters::ReadCounters;
use builtin_signals::series_projection;
use eval::source::{SelectHints, SeriesIter, SeriesSource, SourceError};
use model::{Matcher, TimeRange, lock};
use std::sync::Mutex;
use transport::rows;
use transport::v1::SeriesTaskRequest;

/// Sends the partial result and the costs to the caller. Blocks.
pub fn evaluate_series_task(
    backends: &QueryBackends,
    task: &ServedTask<'_>,
    request: &SeriesTaskRequest,
) -> Result<(), QueryError> {
    let matchers = rows::decode_matchers(request.matchers.clone())?;
    let mut found = find_matched_objects(backends, &task.tenant, &request.objects, &matchers, &task.budget)?;
    if let Some(start) = &request.start {
        series_partitions::split_off_before(&mut found, &rows::decode_labels(start)?)?;
    }
    if let Some(end) = &request.end {
        found = series_partitions::split_off_before(&mut found, &rows::decode_labels(end)?)?;
    }

    let range = TimeRange::new(request.min_time, request.max_time);
    let source = PeerSeriesSource { found: Mutex::new(found), range, splits: backends.splits };
    promql::evaluate_task(&source, &request.task, &task.promql_options(), &mut |message| task.send_partial(message))?;
    Ok(task.send_costs(&ReadCounters::default())?)
}

/// The partition that another querier wants to have evaluated. It can be read once.
struct PeerSeriesSource {
    found: Mutex<MatchedObjects>,
    range: TimeRange,
    splits: SplitThresholds,
}

impl SeriesSource for PeerSeriesSource {
    fn select(&self, matchers: &[Matcher], range: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        Ok(self.select_runs(matchers, range, 1)?.pop().unwrap_or_else(|| Box::new(std::iter::empty())))
    }

    fn select_runs(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        ways: usize,
    ) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        self.select_runs_with_hints(matchers, range, ways, &SelectHints::default())
    }

    fn select_runs_with_hints(
        &self,
        _: &[Matcher],
        range: TimeRange,
        ways: usize,
        hints: &SelectHints,
    ) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        let found = std::mem::take(&mut *lock(&self.found));
        Ok(series_partitions::partition_series(
            found,
            Vec::new(),
            range.intersect(self.range),
            ways,
            self.splits,
            &series_projection(hints),
        )?)
    }
}
