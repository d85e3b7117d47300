//! Starts a count, starts it again with another definition, and ends it.

use super::{NANOS_PER_MILLI, StepContext, StepResult};
use crate::blocks::SampleChange;
use crate::blocks::layout::{CountSlice, list_slices};
use crate::error::CountError;
use control::catalog::counts::{CountDefinition, CountProgress, IncompleteCause, IncompleteRange};
use control::catalog::usage::DAY_MS;
use model::TimeRange;

pub fn start_count(context: &StepContext, definition: CountDefinition) -> Result<StepResult, CountError> {
    let mut progress = CountProgress::new(definition, context.now_ms);
    progress.started_version = context.catalog.version();
    if !progress.definition.counts_lines() {
        return Ok(StepResult::new(progress, SampleChange::default()));
    }

    let before =
        context.progress().or_else(|| context.catalog.tenant_counts(&context.tenant)?.ended.get(&context.name));
    let kept_before = before.map_or(i64::MIN, |own| own.first_kept_line.min(context.now_ms * NANOS_PER_MILLI));
    let unexpired = context.first_unexpired_line(&progress.definition, context.now_ms)?.max(kept_before);
    progress.first_kept_line = unexpired;
    let oldest_line = context.sources().map(|source| source.times.min).min();
    let former = list_slices(&context.catalog, &context.tenant, &context.name);
    if !former.is_empty() {
        return Ok(take_over(context, progress, before, &former, oldest_line));
    }
    progress.since_ms = end_of_relabelled(context, &progress.definition);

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
    before: Option<&CountProgress>,
    former: &[CountSlice],
    oldest_line: Option<i64>,
) -> StepResult {
    let unexpired = progress.first_kept_line;
    let stored = former.iter().fold(TimeRange::EMPTY, |all, slice| all.union(slice.stored_times()));
    let intervals = former.iter().flat_map(|slice| &slice.blocks).map(|block| block.cell.interval_ms);
    let interval_ms = intervals.fold(progress.definition.interval_ms, common_interval);
    let both = CountDefinition { interval_ms, outputs: Vec::new(), ..progress.definition };

    // The oldest interval is whole only if nothing has ever expired.
    let first_line = oldest_line.unwrap_or(stored.max.saturating_mul(NANOS_PER_MILLI)).max(unexpired);
    let end_ms = both.sample_time(first_line);
    let is_all_stored = oldest_line.is_some()
        && both.sample_time(unexpired.saturating_sub(1)) < end_ms
        && end_ms - interval_ms < stored.min;
    if !is_all_stored {
        progress.since_ms = end_ms;
        let mut whole_until_ms = stored.max.min(context.now_ms);
        if let Some(before) = before {
            let kept = before.incomplete.iter().filter(|range| range.start_ms < end_ms);
            progress.incomplete = kept.map(|own| IncompleteRange { end_ms: own.end_ms.min(end_ms), ..*own }).collect();
        }
        if let Some(before) = context.progress() {
            let uncounted = context.sources().filter(|source| !before.has_counted(source));
            whole_until_ms = uncounted.map(|own| own.times.min / NANOS_PER_MILLI - 1).fold(context.now_ms, i64::min);
        }
        if whole_until_ms < end_ms {
            let first_ms = progress.definition.sample_time(whole_until_ms.saturating_mul(NANOS_PER_MILLI) + 1);
            progress.mark_incomplete(TimeRange::new(first_ms, end_ms), IncompleteCause::RuleChanged);
        }
    }

    progress.since_ms = progress.since_ms.max(end_of_relabelled(context, &progress.definition));
    let cleared = Some(TimeRange::new(progress.since_ms + 1, i64::MAX));
    StepResult::new(progress, SampleChange { cleared, ..SampleChange::default() })
}

/// Returns the last finished interval of former rules that differ only in their static labels. A sum over the metric
/// would otherwise have their lines twice.
fn end_of_relabelled(context: &StepContext, definition: &CountDefinition) -> i64 {
    let StepContext { catalog, tenant, now_ms, .. } = context;
    let Some(counts) = catalog.tenant_counts(tenant) else { return i64::MIN };
    let mut last_ms = i64::MIN;
    for (name, other) in counts.progress.iter().chain(&counts.ended) {
        let mut pairs = other.definition.outputs.iter().zip(&definition.outputs);
        let is_same = pairs.any(|(a, b)| a.record == b.record && a.expr == b.expr && a.labels != b.labels);
        if is_same && !counts.rules.contains_key(name) {
            last_ms =
                list_slices(catalog, tenant, name).iter().map(|own| own.stored_times().max).fold(last_ms, i64::max);
        }
    }
    last_ms.min(now_ms - now_ms.rem_euclid(definition.interval_ms.max(1)))
}

/// Removes the sample of the open interval, which would stay too low.
pub fn end_count(context: &StepContext, mut progress: CountProgress) -> StepResult {
    // A slow clock must not take finished intervals for open ones.
    let now_ms = context.sources().map(|source| source.created_ms).fold(context.now_ms, i64::max);
    for source in context.sources() {
        if progress.definition.counts_lines() && !progress.has_counted(&source) {
            progress.mark_lines_incomplete(source.times, IncompleteCause::RuleChanged);
        }
    }
    let change = SampleChange { cleared: Some(TimeRange::new(now_ms, i64::MAX)), ..SampleChange::default() };
    StepResult { is_last: true, ..StepResult::new(progress, change) }
}

/// Returns a multiple of both.
fn common_interval(one_ms: i64, other_ms: i64) -> i64 {
    let longer_ms = one_ms.max(other_ms);
    if longer_ms.checked_rem(one_ms.min(other_ms)) == Some(0) { longer_ms } else { DAY_MS }
}
