//! Evaluates a partition of a PromQL aggregation for another querier.

use crate::backends::split_thresholds::SplitThresholds;
use crate::error::QueryError;
use crate::metric_rows::object_series::{MatchedObjects, find_matched_objects};
use crate::metric_rows::series_partitions;
use crate::pushdown::served_task::ServedTask;
use crate::read_control::read_counters::ReadCounters;
use builtin_signals::series_projection;
use eval::source::{LabelTask, PushdownPlan, SampleSelection, SeriesIter, SeriesSource, SourceError};
use metrics::IdentifiedSeries;
use model::{Matcher, TimeRange, lock};
use std::sync::Mutex;
use transport::rows;
use transport::v1::SeriesTaskRequest;

/// Sends the partial result and the costs to the caller. Blocks.
pub fn evaluate_series_task(task: &ServedTask<'_>, request: &SeriesTaskRequest) -> Result<(), QueryError> {
    let matchers = rows::decode_matchers(request.matchers.clone())?;
    let mut found = find_matched_objects(&task.backends, &task.tenant, &request.objects, &matchers, &task.budget)?;
    if let Some(start) = &request.start {
        series_partitions::split_off_before(&mut found, &rows::decode_labels(start)?)?;
    }
    if let Some(end) = &request.end {
        found = series_partitions::split_off_before(&mut found, &rows::decode_labels(end)?)?;
    }

    let mut heads = Vec::new();
    metrics::read_series_page(&request.head_series, &mut heads)?;
    let mut head_charge = task.budget.charge();
    head_charge.add(heads.iter().map(|head| head.series.memory_bytes()).sum())?;

    let range = TimeRange::new(request.min_time, request.max_time);
    let source = PeerSeriesSource { series: Mutex::new((found, heads)), range, splits: task.backends.splits };
    promql::evaluate_task(&source, &request.task, &task.promql_options(), &mut |message| task.send_partial(message))?;
    Ok(task.send_costs(&ReadCounters::default())?)
}

/// The partition that another querier wants to have evaluated. It can be read once, and is not passed on.
struct PeerSeriesSource {
    series: Mutex<(MatchedObjects, Vec<IdentifiedSeries>)>,
    range: TimeRange,
    splits: SplitThresholds,
}

impl SeriesSource for PeerSeriesSource {
    fn select_runs(&self, selection: &SampleSelection<'_>, ways: usize) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        let (found, heads) = std::mem::take(&mut *lock(&self.series));
        let range = selection.range.intersect(self.range);
        let projection = series_projection(&selection.hints);
        Ok(series_partitions::partition_series(found, heads, range, ways, self.splits, &projection)?)
    }

    fn push_down(&self, _: &SampleSelection<'_>, _: &[u8]) -> Result<Option<PushdownPlan<'_>>, SourceError> {
        Ok(None)
    }

    fn divide_by_label(&self, _: &LabelTask<'_>) -> Result<Option<Vec<Vec<u8>>>, SourceError> {
        Ok(None)
    }

    fn pushdown_start(&self, _: &[Matcher], _: TimeRange) -> Option<i64> {
        None
    }

    fn slice_end(&self, _: &[Matcher], _: TimeRange) -> Result<Option<i64>, SourceError> {
        Ok(None)
    }
}
