//! Plans the series of each tenant as if it were alone, and concatenates the plans.
//!
//! The tenant's label is added only where the result can depend on it. Elsewhere, leaders and peers get the same hints
//! and tasks as for one tenant. What bounds memory is decided for all tenants together, since they share one limit.

use crate::error::QueryError;
use crate::federation::tenant_selection::TenantSelection;
use crate::metric_rows::label_partitions::evaluate_by_label;
use crate::metric_rows::open_series::OpenSeries;
use crate::metric_rows::series_partitions::MinSizeIter;
use crate::metric_rows::series_pushdown::{PeerPartition, choose_pushdown_start};
use crate::metric_rows::series_reader::SeriesReader;
use crate::metric_rows::series_task::evaluate_series_task;
use crate::metric_rows::time_slices::{find_slice_end, is_short};
use crate::pushdown::peer_tasks::{PeerTasks, task_client};
use crate::rows::signal_reader::SignalReader;
use eval::source::{LabelTask, LocalRows, PushdownPlan, SampleSelection, SeriesIter};
use eval::tenant_label::{SplitMatchers, label_series, observes_tenant, stored_selection};
use model::{Matcher, TenantId, TimeRange};

/// The series of a tenant that this querier reads.
struct TenantSeries {
    series: OpenSeries,
    /// The value of the label that they get, if any.
    label: Option<TenantId>,
}

/// See [`eval::source::SeriesSource::select_runs`].
pub fn select_runs(
    readers: &[SeriesReader],
    selection: &SampleSelection<'_>,
    ways: usize,
) -> Result<Vec<SeriesIter<'static>>, QueryError> {
    let tenants = TenantSelection::new(readers, selection.matchers);
    let (stored, needs_label) = select_stored(&tenants, selection);
    let opened = tenants.map(selection.range, |reader| {
        Ok(TenantSeries { series: reader.open_series(&stored)?, label: tenant_if(needs_label, reader) })
    })?;
    divide_into_runs(opened, &tenants.split, ways)
}

/// See [`eval::source::SeriesSource::push_down`].
pub fn push_down<'r>(
    readers: &'r [SeriesReader],
    selection: &SampleSelection<'_>,
    task: &[u8],
) -> Result<PushdownPlan<'r>, QueryError> {
    let tenants = TenantSelection::new(readers, selection.matchers);
    let (stored, needs_label) = select_stored(&tenants, selection);
    let plans = tenants.map(selection.range, |reader| {
        let label = tenant_if(needs_label, reader);
        let plan = match &label {
            Some(tenant) => reader.plan_task(&stored, &promql::label_task(task, tenant)?)?,
            None => reader.plan_task(&stored, task)?,
        };
        Ok((reader.rows(), plan, label))
    })?;

    let mut whole = PushdownPlan::finished(Vec::new());
    let mut opened = Vec::new();
    let mut tasks = None;
    for (rows, plan, label) in plans {
        whole.finished.extend(plan.finished);
        opened.extend(plan.local.map(|series| TenantSeries { series, label }));
        for PeerPartition { peer, link, request } in plan.remote {
            let part = request.clone();
            let call = async move { task_client(link).fold(request).await };
            tasks.get_or_insert_with(|| PeerTasks::new(rows)).spawn(peer, rows.tenant.clone(), part, call);
        }
    }

    if !opened.is_empty() {
        let split = tenants.split;
        let divide: LocalRows<'r, SeriesIter<'r>> = Box::new(move |ways| Ok(divide_into_runs(opened, &split, ways)?));
        whole.local = Some(divide);
    }
    if let Some(tasks) = tasks {
        whole.remote = Some(Box::new(move |threads| Ok(tasks.join_all(&evaluate_series_task, &threads)?)));
    }
    Ok(whole)
}

/// See [`eval::source::SeriesSource::divide_by_label`].
pub fn divide_by_label(readers: &[SeriesReader], task: &LabelTask<'_>) -> Result<Option<Vec<Vec<u8>>>, QueryError> {
    match readers {
        [reader] => evaluate_by_label(reader, task),
        // Series of different tenants can meet in a join, but a peer's task has one tenant.
        _ => Ok(None),
    }
}

/// See [`eval::source::SeriesSource::pushdown_start`].
pub fn pushdown_start(readers: &[SeriesReader], matchers: &[Matcher], range: TimeRange) -> Option<i64> {
    let tenants = TenantSelection::new(readers, matchers);
    // The read that follows reports the error.
    let periods = tenants.map(range, |reader| reader.head_period(tenants.stored_matchers(), range)).ok()?;
    let periods: Vec<_> = periods.into_iter().flatten().collect();
    choose_pushdown_start(&periods, readers.first()?.rows().budget.limit())
}

/// See [`eval::source::SeriesSource::slice_end`].
pub fn slice_end(readers: &[SeriesReader], matchers: &[Matcher], range: TimeRange) -> Result<Option<i64>, QueryError> {
    if is_short(range) {
        return Ok(Some(range.max));
    }
    let tenants = TenantSelection::new(readers, matchers);
    let sliced: Vec<_> = tenants
        .map(range, |reader| reader.prepare_slices(tenants.stored_matchers(), range))?
        .into_iter()
        .flatten()
        .collect();
    let end = find_slice_end(&sliced, range)?;

    // Series of spans leave out repeated samples, which the folds of sliced windows would miss.
    if end < range.max && may_have_span_series(readers, matchers, range)? {
        return Ok(None);
    }
    Ok(Some(end))
}

/// Whether a selector may match series that are computed from spans.
pub fn may_have_span_series(
    readers: &[SeriesReader],
    matchers: &[Matcher],
    range: TimeRange,
) -> Result<bool, QueryError> {
    let tenants = TenantSelection::new(readers, matchers);
    let found = tenants.map(range, |reader| reader.may_have_span_series(tenants.stored_matchers(), range))?;
    Ok(found.contains(&true))
}

/// Returns what to read of each tenant, and whether those series need the tenant's label.
fn select_stored<'s>(
    tenants: &'s TenantSelection<'_, SeriesReader>,
    selection: &SampleSelection<'s>,
) -> (SampleSelection<'s>, bool) {
    if tenants.adds_label && observes_tenant(selection) {
        (stored_selection(selection, &tenants.split), true)
    } else {
        (selection.clone(), false)
    }
}

fn tenant_if(needs_label: bool, reader: &SeriesReader) -> Option<TenantId> {
    if needs_label { Some(reader.rows().tenant.clone()) } else { None }
}

/// Returns between one and `ways` runs of about equal work. Large tenants are divided, and small ones share a run.
fn divide_into_runs<'a>(
    tenants: Vec<TenantSeries>,
    split: &SplitMatchers,
    ways: usize,
) -> Result<Vec<SeriesIter<'a>>, QueryError> {
    let all_work: f64 = tenants.iter().map(|tenant| tenant.series.worthwhile_threads()).sum();
    let mut runs: Vec<SharedRun<'a>> = Vec::new();
    runs.resize_with(ways.min(all_work as usize).max(1), SharedRun::default);

    for TenantSeries { series, label } in tenants {
        let work = series.worthwhile_threads();
        let partitions = series.into_runs(runs.len())?;
        let partition_work = work / partitions.len() as f64;
        for mut partition in partitions {
            if let Some(tenant) = &label {
                partition = label_series(partition, tenant.clone(), split);
            }
            // Of equal runs this is the first, so the partitions of one tenant keep their order.
            let least_busy = runs.iter_mut().min_by(|a, b| a.work.total_cmp(&b.work)).expect("there is a run");
            least_busy.work += partition_work;
            least_busy.partitions.push(partition);
        }
    }
    Ok(runs.into_iter().map(SharedRun::into_series).collect())
}

/// The partitions that one thread reads.
#[derive(Default)]
struct SharedRun<'a> {
    partitions: Vec<SeriesIter<'a>>,
    work: f64,
}

impl<'a> SharedRun<'a> {
    fn into_series(self) -> SeriesIter<'a> {
        let min_size = self.partitions.iter().map(|partition| partition.size_hint().0).sum();
        Box::new(MinSizeIter::new(min_size, self.partitions.into_iter().flatten()))
    }
}
