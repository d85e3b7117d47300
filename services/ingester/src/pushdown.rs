//! Pushdown: evaluates a part of a query on the rows of a head, so that only the partial result is sent.

use crate::error::IngesterError;
use crate::metric_shard_head::series_projection;
use crate::shard_head::{EmitReply, HeadReply, QueryResources, ShardQuery};
use eval::EvalError;
use eval::source::{LogSelection, LogSource, PageIter, SelectHints, SeriesIter, SeriesSource, SourceError};
use model::{LogPage, Matcher, TenantId, TimeRange};
use promql::PromqlOptions;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, PoisonError};
use transport::rows;
use transport::v1::PushdownEnd;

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
        self.ids.lock().unwrap_or_else(PoisonError::into_inner).extend(series.short_ids());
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
    question: &ShardQuery,
    means: &QueryResources,
    emit: EmitReply<'_>,
) -> Result<(), IngesterError> {
    let source = PushdownSeries { view, tenant: &question.tenant, range: question.range, ids: Mutex::default() };
    let max_memory = usize::try_from(question.max_bytes).unwrap_or(usize::MAX);
    let is_cancelled = means.is_cancelled.clone();
    let spare_threads = means.idle_threads.clone();
    let shared_memory = Some(means.memory.clone());
    let options = PromqlOptions { max_memory, shared_memory, is_cancelled, spare_threads, ..PromqlOptions::default() };
    promql::evaluate_task(&source, &question.argument, &options, &mut |message| {
        let size = message.len();
        if emit(HeadReply::Encoded(message.into()), size) { Ok(()) } else { Err(EvalError::Cancelled) }
    })?;
    let series = source.ids.into_inner().unwrap_or_else(PoisonError::into_inner);
    let size = size_of::<u64>() * series.len();
    emit(HeadReply::PushdownEnd(PushdownEnd { series, ..PushdownEnd::default() }), size);
    Ok(())
}

/// A tenant's lines in a head. Counts what was read.
struct PushdownLines<'v> {
    view: &'v logs::LogHeadView,
    tenant: &'v TenantId,
    /// Limited to the tenant's retention.
    range: TimeRange,
    /// Pages, lines and bytes.
    counts: [AtomicU64; 3],
}

impl PushdownLines<'_> {
    fn count_page(&self, page: &LogPage) {
        let metadata: usize = page.metadata.iter().map(|labels| labels.packed().len()).sum();
        let more = [1, page.len(), page.text.len() + metadata];
        for (count, more) in self.counts.iter().zip(more) {
            count.fetch_add(more as u64, Relaxed);
        }
    }
}

impl LogSource for PushdownLines<'_> {
    fn select(&self, selection: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        let LogSelection { matchers, range, contains, needs_lines, .. } = selection.clone();
        let selection = logs::LineSelection { matchers, range: range.intersect(self.range), contains, needs_lines };
        let pages = self.view.pages(self.tenant, &selection);
        let failed = |error: logs::LogStoreError| SourceError { reason: error.reason(), text: error.to_string() };
        Ok(Box::new(pages.map(move |page| page.inspect(|page| self.count_page(page)).map_err(failed))))
    }
}

/// Emits the partial results for the lines of a head, and then their number. Lines that objects may contain too are
/// sent as they are.
pub fn evaluate_logs(
    view: &logs::LogHeadView,
    question: &ShardQuery,
    resources: &QueryResources,
    emit: EmitReply<'_>,
) -> Result<(), IngesterError> {
    let ShardQuery { tenant, matchers, stored_until, .. } = question;
    let mut range = question.range;
    if let Some(after) = *stored_until {
        let matchers = matchers.clone();
        let contains = Vec::new();
        let stored = TimeRange::new(range.min, range.max.min(after));
        for page in view.pages(tenant, &logs::LineSelection { matchers, range: stored, contains, needs_lines: true }) {
            let page = page?;
            let size = page.memory_bytes();
            if !emit(HeadReply::Logs(rows::encode_log_page(page)), size) {
                return Ok(());
            }
        }
        range.min = range.min.max(after.saturating_add(1));
    }
    let source = PushdownLines { view, tenant, range, counts: Default::default() };
    let max_memory = usize::try_from(question.max_bytes).unwrap_or(usize::MAX);
    let is_cancelled = resources.is_cancelled.clone();
    let shared_memory = Some(resources.memory.clone());
    let options = logql::LogqlOptions { max_memory, shared_memory, is_cancelled, ..logql::LogqlOptions::default() };
    logql::evaluate_task(&source, &question.argument, &options, &mut |message| {
        let size = message.len();
        if emit(HeadReply::Encoded(message.into()), size) { Ok(()) } else { Err(EvalError::Cancelled) }
    })?;
    let [pages, lines, bytes] = source.counts.map(AtomicU64::into_inner);
    emit(HeadReply::PushdownEnd(PushdownEnd { series: Vec::new(), pages, lines, bytes }), 0);
    Ok(())
}
