//! Starts a count, starts it again with another definition, and ends it.

use super::{NANOS_PER_MILLI, StepContext, StepResult};
use crate::blocks::SampleChange;
use crate::blocks::layout::{TimeSlice, list_slices};
use crate::error::CountError;
use control::catalog::counts::{CountDefinition, CountProgress, IncompleteCause, IncompleteRange};
use control::catalog::usage::DAY_MS;
use model::TimeRange;

pub fn start_count(context: &StepContext, definition: CountDefinition) -> Result<StepResult, CountError> {
    let mut progress = CountProgress::new(definition, context.now_ms);
    if !progress.definition.counts_lines() {
        return Ok(StepResult::new(progress, SampleChange::default()));
    }

    let unexpired = context.first_unexpired_line(&progress.definition, context.now_ms)?;
    let oldest_line = context.sources().map(|source| source.times.min).min();
    let former = list_slices(&context.catalog, &context.tenant, &context.name);
    if !former.is_empty() {
        return Ok(take_over(context, progress, &former, unexpired, oldest_line));
    }

    // Whole objects of the oldest interval may have expired.
    let expired = unexpired.saturating_sub(1);
    let sample_time = |line| progress.definition.sample_time(line);
    if oldest_line.is_some_and(|line| sample_time(line) <= sample_time(expired)) {
        progress.mark_lines_incomplete(TimeRange::new(expired, expired), IncompleteCause::Expired);
    }
    Ok(StepResult::new(progress, SampleChange::default()))
}

/// Replaces the former samples of the intervals that still have all their lines, and keeps the older ones.
fn take_over(
    context: &StepContext,
    mut progress: CountProgress,
    former: &[TimeSlice],
    unexpired: i64,
    oldest_line: Option<i64>,
) -> StepResult {
    let stored = former.iter().fold(TimeRange::EMPTY, |all, slice| all.union(slice.stored_times()));
    let intervals = former.iter().flat_map(|slice| &slice.blocks).map(|block| block.cell.interval_ms);
    let interval_ms = intervals.fold(progress.definition.interval_ms, common_interval);
    let both = CountDefinition { interval_ms, outputs: Vec::new() };

    // The oldest interval is whole only if nothing has ever expired.
    let first_line = oldest_line.unwrap_or(stored.max.saturating_mul(NANOS_PER_MILLI)).max(unexpired);
    let end_ms = both.sample_time(first_line);
    let is_all_stored = oldest_line.is_some()
        && both.sample_time(unexpired.saturating_sub(1)) < end_ms
        && end_ms - interval_ms < stored.min;
    if !is_all_stored {
        progress.since_ms = end_ms;
        let mut whole_until_ms = stored.max.min(context.now_ms);
        if let Some(before) = context.progress() {
            let kept = before.incomplete.iter().filter(|range| range.start_ms < end_ms);
            progress.incomplete = kept.map(|own| IncompleteRange { end_ms: own.end_ms.min(end_ms), ..*own }).collect();
            let uncounted = context.sources().filter(|source| !before.has_counted(source));
            whole_until_ms = uncounted.map(|own| own.times.min / NANOS_PER_MILLI - 1).fold(context.now_ms, i64::min);
        }
        if whole_until_ms < end_ms {
            let first_ms = progress.definition.sample_time(whole_until_ms.saturating_mul(NANOS_PER_MILLI) + 1);
            progress.mark_incomplete(TimeRange::new(first_ms, end_ms), IncompleteCause::RuleChanged);
        }
    }

    let cleared = Some(TimeRange::new(progress.since_ms + 1, i64::MAX));
    StepResult::new(progress, SampleChange { cleared, ..SampleChange::default() })
}

/// Removes the sample of the open interval, which would stay too low.
pub fn end_count(context: &StepContext, progress: CountProgress) -> StepResult {
    let change = SampleChange { cleared: Some(TimeRange::new(context.now_ms, i64::MAX)), ..SampleChange::default() };
    StepResult { is_last: true, ..StepResult::new(progress, change) }
}

/// Returns a multiple of both.
fn common_interval(one_ms: i64, other_ms: i64) -> i64 {
    let longer_ms = one_ms.max(other_ms);
    if longer_ms.checked_rem(one_ms.min(other_ms)) == Some(0) { longer_ms } else { DAY_MS }
}
