//! Evaluates a part of a PromQL query on the series of a head, so that only the partial result is sent.

use crate::error::BuiltinSignalError;
use eval::EvalError;
use eval::source::{LabelTask, PushdownPlan, SampleSelection, SelectHints, SeriesIter, SeriesSource, SourceError};
use metrics::{LabelFilter, SeriesProjection};
use model::{Matcher, TenantId, TimeRange, lock};
use promql::PromqlOptions;
use signals::{EmitReply, HeadReply, QueryResources, ShardQuery};
use std::sync::{Arc, Mutex, PoisonError};
use transport::v1::PushdownEnd;

/// Translates what a query needs into what a head must decode.
pub fn series_projection(hints: &SelectHints) -> SeriesProjection {
    let labels = hints.label_filter().map(|keep| Arc::new(keep) as LabelFilter);
    SeriesProjection {
        labels,
        newest_only: hints.newest_only,
        presence_only: hints.presence_only,
        totals_only: hints.totals_only,
    }
}

/// A tenant's series in a head. Records which of them were read. A task is not divided further.
struct PushdownSeries<'v> {
    view: &'v metrics::MetricHeadView,
    tenant: &'v TenantId,
    /// Limited to the tenant's retention.
    range: TimeRange,
    ids: Mutex<Vec<u64>>,
}

impl SeriesSource for PushdownSeries<'_> {
    fn select_runs(&self, selection: &SampleSelection<'_>, ways: usize) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        let range = selection.range.intersect(self.range);
        let projection = series_projection(&selection.hints);
        let series = self.view.select_projected(self.tenant, selection.matchers, range, &projection);
        lock(&self.ids).extend(series.short_ids());
        Ok(series.split(ways).into_iter().map(|run| Box::new(run.map(Ok)) as SeriesIter<'_>).collect())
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

/// Emits the partial results for the series of a head, and then the ids of the series that were read.
pub fn evaluate_metrics(
    view: &metrics::MetricHeadView,
    query: &ShardQuery,
    resources: &QueryResources,
    emit: EmitReply<'_>,
) -> Result<(), BuiltinSignalError> {
    let source = PushdownSeries { view, tenant: &query.tenant, range: query.range, ids: Mutex::default() };
    let is_cancelled = resources.is_cancelled.clone();
    let spare_threads = resources.idle_threads.clone();
    let memory = resources.memory.clone();
    let options = PromqlOptions { memory, is_cancelled, spare_threads, ..PromqlOptions::default() };
    promql::evaluate_task(&source, &query.argument, &options, &mut |message| {
        let size = message.len();
        if emit(HeadReply::Encoded(message.into()), size) { Ok(()) } else { Err(EvalError::Cancelled) }
    })?;
    let series = source.ids.into_inner().unwrap_or_else(PoisonError::into_inner);
    let size = size_of::<u64>() * series.len();
    emit(HeadReply::PushdownEnd(PushdownEnd { series, ..PushdownEnd::default() }), size);
    Ok(())
}
