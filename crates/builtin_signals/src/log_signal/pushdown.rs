//! Evaluates a part of a LogQL query on the lines of a head, so that only the partial result is sent.

use crate::error::BuiltinSignalError;
use eval::EvalError;
use eval::source::{PageIter, PageSource, SourceError};
use logs::LineSelection;
use model::{LogPage, TenantId, TimeRange};
use signals::{EmitReply, HeadReply, QueryResources, ShardQuery};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use stored_logs::added_labels::{AddedLabels, RowLabeler};
use stored_logs::task_envelope::TaskEnvelope;
use transport::rows;
use transport::v1::PushdownEnd;

/// A tenant's lines in a head. Counts what was read.
struct PushdownLines<'v> {
    view: &'v logs::LogHeadView,
    tenant: &'v TenantId,
    added: AddedLabels,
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

impl PageSource for PushdownLines<'_> {
    fn pages(&self, selection: &LineSelection) -> Result<PageIter<'_>, SourceError> {
        let (labeler, mut stored) = RowLabeler::new(self.tenant.clone(), self.added.clone(), selection);
        stored.range = stored.range.intersect(self.range);

        let pages = self.view.pages(self.tenant, &stored);
        let failed = |error: logs::LogStoreError| SourceError::new(error.reason(), error.to_string());
        let counted = pages.map(move |page| page.inspect(|page| self.count_page(page)).map_err(failed));
        Ok(Box::new(counted.filter_map(move |page| page.map(|page| labeler.label_page(page)).transpose())))
    }
}

/// Emits the partial results for the lines of a head, and then their number. Lines that objects may contain too are
/// sent as they are.
pub fn evaluate_logs(
    view: &logs::LogHeadView,
    query: &ShardQuery,
    resources: &QueryResources,
    emit: EmitReply<'_>,
) -> Result<(), BuiltinSignalError> {
    let ShardQuery { tenant, matchers, stored_until, .. } = query;
    let mut range = query.range;
    if let Some(after) = *stored_until {
        let matchers = matchers.clone();
        let stored = TimeRange::new(range.min, range.max.min(after));
        for page in view.pages(tenant, &LineSelection { matchers, range: stored, ..LineSelection::all() }) {
            let page = page?;
            let size = page.memory_bytes();
            if !emit(HeadReply::Logs(rows::encode_log_page(page)), size) {
                return Ok(());
            }
        }
        range.min = range.min.max(after.saturating_add(1));
    }

    // Queriers hide rows themselves: `stored_until` includes all that a request may select.
    let (TaskEnvelope { added, .. }, task) = TaskEnvelope::open(&query.argument).map_err(logql::LogqlError::from)?;
    let source = PushdownLines { view, tenant, added, range, counts: Default::default() };
    let is_cancelled = resources.is_cancelled.clone();
    let memory = resources.memory.clone();
    let options = logql::LogqlOptions { memory, is_cancelled, ..logql::LogqlOptions::default() };
    logql::evaluate_task(&source, task, &options, &mut |message| {
        let size = message.len();
        if emit(HeadReply::Encoded(message.into()), size) { Ok(()) } else { Err(EvalError::Cancelled) }
    })?;
    let [pages, lines, bytes] = source.counts.map(AtomicU64::into_inner);
    let series = view.stream_keys(tenant, matchers);
    let size = size_of_val(&series[..]);
    emit(HeadReply::PushdownEnd(PushdownEnd { series, pages, lines, bytes }), size);
    Ok(())
}
