//! Chooses the next step of a count. This is a pure function of the catalog, the limits and the time.

use crate::blocks::layout::{BlockLayout, list_slices};
use crate::figures::pending::{is_awaited_by_measuring, is_measuring_due};
use crate::step_context::{StepContext, StepPacing};
use crate::steps::lines::MAX_STEP_ROWS;
use crate::steps::relabelling::{awaits_handover, counts_late_lines};
use control::catalog::counts::{CountDefinition, CountProgress, CountSource, TimeSet, changes_counts};
use control::deletes::{DeleteProgress, DeleteRequest};
use model::{Signal, TimeRange};
use std::sync::Arc;

#[derive(Debug, Clone, PartialEq)]
pub enum CountStep {
    Start(CountDefinition),
    End,
    SubtractLines(Arc<DeleteRequest>),
    AddLines,
    MeasureFigures,
    JoinSlices(TimeRange),
    Recount(TimeSet),
    TakeBackBlock(String),
}

impl CountStep {
    pub fn is_healing(&self) -> bool {
        matches!(self, CountStep::Recount(_) | CountStep::TakeBackBlock(_))
    }
}

/// `wanted` is `None` if the count's rule is gone.
pub fn plan_step(context: &StepContext, wanted: Option<&CountDefinition>, pacing: StepPacing) -> Option<CountStep> {
    let progress = match (context.progress(), wanted) {
        (Some(progress), Some(wanted)) if progress.follows(wanted) => progress,
        (_, Some(wanted)) if awaits_handover(context, wanted) => return None,
        (_, Some(wanted)) => return Some(CountStep::Start(wanted.clone())),
        (Some(progress), None) if counts_late_lines(context, progress) => progress,
        (Some(_), None) => return Some(CountStep::End),
        (None, None) => return None,
    };

    if progress.definition.counts_lines() {
        if let Some(request) = next_request(context, progress) {
            return Some(CountStep::SubtractLines(request.clone()));
        }
        if are_lines_due(context, progress, pacing) || is_awaited_by_measuring(context, pacing) {
            return Some(CountStep::AddLines);
        }
    }
    if is_measuring_due(context, pacing) {
        return Some(CountStep::MeasureFigures);
    }
    let slices = list_slices(&context.catalog, &context.tenant, &context.name);
    BlockLayout::new(&context.limits.retention).find_join(&slices, context.now_ms).map(CountStep::JoinSlices)
}

/// One that is partly subtracted comes before any other step, because steps hide requests wholly or not at all.
fn next_request<'c>(context: &'c StepContext, progress: &CountProgress) -> Option<&'c Arc<DeleteRequest>> {
    let all = context.catalog.deletes().tenant_requests(&context.tenant).iter();
    let begun = all.filter(|request| changes_counts(request) && request.progress == DeleteProgress::Begun);
    let waiting = begun.filter(|request| !progress.has_subtracted(request.version));
    waiting.min_by_key(|request| progress.subtracted_until(request.version).is_none())
}

fn are_lines_due(context: &StepContext, progress: &CountProgress, pacing: StepPacing) -> bool {
    let retention = &context.limits.retention;
    let soon_ms = context.now_ms + pacing.max_delay_ms;
    let shorter = delete_filter::expired_requests(retention, Signal::Logs, soon_ms);
    let expiring = shorter.iter().map(|own| own.end).fold(retention.oldest_time(Signal::Logs, soon_ms), i64::max);
    let is_due = |source: &CountSource<'_>| {
        progress.definition.sample_time(source.times.min) <= context.now_ms
            || context.now_ms.abs_diff(source.created_ms) >= pacing.max_delay_ms.unsigned_abs()
            || source.times.min <= expiring
            || source.arrival <= progress.started_version.cast_signed()
    };

    let new = Vec::from_iter(context.sources().filter(|source| !progress.has_counted(source)));
    let is_full = new.iter().map(|source| source.rows).sum::<u64>() >= MAX_STEP_ROWS >> context.halvings;
    is_full || (!pacing.is_resting && new.iter().any(is_due))
}
