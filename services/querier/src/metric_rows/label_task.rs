//! Evaluates a PromQL join or quantile for the series that have some values of a label.

use crate::error::{QueryError, in_object};
use crate::metric_rows::object_series::find_matched_objects;
use crate::metric_rows::open_series::OpenSeries;
use crate::pushdown::peer_tasks::task_client;
use crate::pushdown::served_task::ServedTask;
use crate::pushdown::sharing_attempt::TaskKind;
use crate::read_control::read_counters::ReadCounters;
use crate::rows::tenant_rows::TenantRows;
use eval::source::{LabelTask, PushdownPlan, SampleSelection, SeriesIter, SeriesSource, SourceError};
use model::{Matcher, Reason, Signal, TimeRange};
use transport::rows::encode_matchers;
use transport::v1::{LabelTaskRequest, SelectedSeries};

pub const LABEL_TASK: TaskKind<LabelTaskRequest> = TaskKind {
    send: |link, request| Box::pin(async move { task_client(link).fold_by_label(request).await }),
    evaluate: evaluate_label_task,
};

/// Sends the partial result and the costs to the caller. Blocks.
pub fn evaluate_label_task(task: &ServedTask<'_>, request: &LabelTaskRequest) -> Result<(), QueryError> {
    let source = LabelPartition { rows: task.tenant_rows(Signal::Metrics), request };
    let mut emit = |message| task.send_partial(message);
    promql::evaluate_label_task(&source, &request.task, &task.promql_options(), &mut emit)?;
    Ok(task.send_costs(&ReadCounters::default())?)
}

/// The series of a request. Each selection can be read several times, and is not passed on.
struct LabelPartition<'r> {
    rows: TenantRows,
    request: &'r LabelTaskRequest,
}

impl LabelPartition<'_> {
    /// The range must be the same, because the samples of heads are not cut again.
    fn find_selected(&self, selection: &SampleSelection<'_>) -> Result<&SelectedSeries, QueryError> {
        let matchers = encode_matchers(selection.matchers);
        let found = self.request.selections.iter().find(|selected| {
            selected.matchers == matchers && TimeRange::new(selected.min_time, selected.max_time) == selection.range
        });
        found.ok_or_else(|| QueryError::new(Reason::Internal, "a task reads other series than its request has"))
    }

    fn open_series(&self, selection: &SampleSelection<'_>) -> Result<OpenSeries, QueryError> {
        let TenantRows { backends, tenant, budget, .. } = &self.rows;
        let LabelTaskRequest { label, start, end, oldest_time, .. } = self.request;
        let selected = self.find_selected(selection)?;

        let is_within = |value: &str| start.as_str() <= value && end.as_deref().is_none_or(|end| value < end);
        let mut objects = find_matched_objects(backends, tenant, &selected.objects, selection.matchers, budget)?;
        for object in &mut objects {
            object.found.retain_by_label(label, &is_within).map_err(in_object(&object.name))?;
        }
        objects.retain(|object| !object.found.is_empty());

        let range = selection.range.intersect(TimeRange::new(*oldest_time, i64::MAX));
        let mut series = OpenSeries::of_objects(&self.rows, objects, range, &selection.hints);
        metrics::read_series_page(&selected.head_series, &mut series.heads)?;
        series.head_charge.add(series.heads.iter().map(|head| head.series.memory_bytes()).sum())?;
        Ok(series)
    }
}

impl SeriesSource for LabelPartition<'_> {
    fn select_runs(&self, selection: &SampleSelection<'_>, ways: usize) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        let mut runs: Vec<SeriesIter<'_>> = Vec::new();
        for run in self.open_series(selection)?.into_runs(ways)? {
            runs.push(Box::new(self.rows.budget.check_each(run)));
        }
        Ok(runs)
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
