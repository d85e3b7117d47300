//! Evaluates a part of a PromQL query on the series of a head, so that only the partial result is sent.

use crate::error::BuiltinSignalError;
use eval::EvalError;
use eval::source::{SelectHints, SeriesIter, SeriesSource, SourceError};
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

/// A tenant's series in a head. Records which of them were read.
struct PushdownSeries<'v> {
    view: &'v metrics::MetricHeadView,
    tenant: &'v TenantId,
    /// Limited to the tenant's retention.
    range: TimeRange,
    ids: Mutex<Vec<u64>>,
}

impl PushdownSeries<'_> {
    fn select_and_record(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        hints: &SelectHints,
    ) -> metrics::HeadSeriesIter<'_> {
        let series =
            self.view.select_projected(self.tenant, matchers, range.intersect(self.range), &series_projection(hints));
        lock(&self.ids).extend(series.short_ids());
        series
    }
}

impl SeriesSource for PushdownSeries<'_> {
    fn select(&self, matchers: &[Matcher], range: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        Ok(Box::new(self.select_and_record(matchers, range, &SelectHints::default()).map(Ok)))
    }

    fn select_runs_with_hints(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        ways: usize,
        hints: &SelectHints,
    ) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        let runs = self.select_and_record(matchers, range, hints).split(ways);
        Ok(runs.into_iter().map(|run| Box::new(run.map(Ok)) as SeriesIter<'_>).collect())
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
    let max_memory = usize::try_from(query.max_bytes).unwrap_or(usize::MAX);
    let is_cancelled = resources.is_cancelled.clone();
    let spare_threads = resources.idle_threads.clone();
    let shared_memory = Some(resources.memory.clone());
    let options = PromqlOptions { max_memory, shared_memory, is_cancelled, spare_threads, ..PromqlOptions::default() };
    promql::evaluate_task(&source, &query.argument, &options, &mut |message| {
        let size = message.len();
        if emit(HeadReply::Encoded(message.into()), size) { Ok(()) } else { Err(EvalError::Cancelled) }
    })?;
    let series = source.ids.into_inner().unwrap_or_else(PoisonError::into_inner);
    let size = size_of::<u64>() * series.len();
    emit(HeadReply::PushdownEnd(PushdownEnd { series, ..PushdownEnd::default() }), size);
    Ok(())
}
