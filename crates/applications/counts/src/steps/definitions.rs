//! Starts a count, starts it again with another definition, and ends it.

use super::relabelling::{find_handover, find_start};
use crate::blocks::SampleChange;
use crate::blocks::layout::list_slices;
use crate::error::CountError;
use crate::figures::{is_of_former_method, leave_former_method};
use crate::keeper::CountKeeper;
use crate::step_context::{NANOS_PER_MILLI, StepContext, StepResult, interval_at, widen_to_intervals};
use control::catalog::counts::{CountDefinition, CountProgress, IncompleteCause, TimeSet};
use control::catalog::usage::DAY_MS;
use model::{Signal, TimeRange};

/// Larger slices are not read for an edit. They rarely have an empty interval.
const MAX_EXAMINED_SAMPLES: u64 = 1 << 20;
/// Lines of earlier intervals can still be in a head.
const RECENT_LINES_MS: i64 = 3_600_000;

pub async fn start_count(
    keeper: &CountKeeper,
    context: &StepContext,
    definition: CountDefinition,
) -> Result<StepResult, CountError> {
    if let Some(former) = context.progress().filter(|former| is_of_former_method(&context.name, &former.definition)) {
        return Ok(StepResult::new(leave_former_method(context, former, definition), SampleChange::default()));
    }

    let mut progress = CountProgress::new(definition, context.now_ms);
    progress.started_version = context.catalog.version();
    progress.enable_recounts();
    let before =
        context.progress().or_else(|| context.catalog.tenant_counts(&context.tenant)?.ended.get(&context.name));
    if let Some(before) = before {
        progress.recount.damaged_blocks = before.recount.damaged_blocks.clone();
        progress.recount.former_method_until_ms = before.recount.former_method_until_ms;
    }
    if !progress.definition.counts_lines() {
        return Ok(StepResult::new(progress, SampleChange::default()));
    }

    let kept_before = before.map_or(i64::MIN, |own| own.first_kept_line.min(context.now_ms * NANOS_PER_MILLI));
    let unexpired = context.first_unexpired_line(&progress.definition, context.now_ms)?.max(kept_before);
    progress.first_kept_line = unexpired;
    let oldest_line = context.sources().map(|source| source.times.min).min();
    progress.since_ms = find_start(context, &progress.definition, before);
    // Labels that return begin where the others end, or some lines would have no rule.
    if let Some(before) = before.filter(|own| progress.definition.applies_from_now && own.until_ms.is_none()) {
        // The open interval of the former definition can be the longer one.
        let mut interval_ms = progress.definition.interval_ms;
        if context.has_samples() {
            interval_ms = common_interval(before.definition.interval_ms, interval_ms);
        }
        progress.since_ms = progress.since_ms.max(interval_at(latest_time_ms(context), interval_ms).min - 1);
    }
    if context.has_samples() {
        return take_over(keeper, context, progress, before).await;
    }

    // Whole objects of the oldest interval may have expired.
    let expired = unexpired.saturating_sub(1);
    let sample_time = |line| progress.definition.sample_time(line);
    if oldest_line.is_some_and(|line| sample_time(line) <= sample_time(expired)) {
        progress.mark_lines_incomplete(TimeRange::new(expired, expired), IncompleteCause::Expired);
    }
    Ok(StepResult::new(progress, SampleChange::default()))
}

/// Keeps the former samples of all finished intervals. Those after `since_ms` are replaced once a step finds lines.
async fn take_over(
    keeper: &CountKeeper,
    context: &StepContext,
    mut progress: CountProgress,
    before: Option<&CountProgress>,
) -> Result<StepResult, CountError> {
    let mut stored = TimeRange::EMPTY;
    let mut interval_ms = progress.definition.interval_ms;
    for block in context.catalog.count_blocks(&context.tenant, &context.name) {
        stored = stored.union(TimeRange::new(block.min, block.max));
        interval_ms = block.counts.as_ref().map_or(interval_ms, |cell| common_interval(interval_ms, cell.interval_ms));
    }
    // A block states only the interval of the definition that wrote it last.
    if let Some(before) = before
        && before.recount.former_interval_ms > 0
        && (!before.recount.former.is_empty() || before.since_ms > progress.first_kept_line / NANOS_PER_MILLI)
    {
        interval_ms = common_interval(interval_ms, before.recount.former_interval_ms);
    }

    let now_ms = latest_time_ms(context);
    progress.since_ms = progress.since_ms.max(end_of_expired(context, &progress, stored, interval_ms));
    let finished = TimeRange::new(progress.since_ms + 1, now_ms - 1);
    let mut former = find_sample_times(keeper, context, finished).await?;
    former.extend(progress.recount.damaged_times().within(finished).ranges());
    let former = TimeSet::from_iter(former.ranges().map(|times| widen_to_intervals(times, interval_ms)));
    progress.recount.former = former.within(TimeRange::new(finished.min, i64::MAX));
    progress.recount.former_interval_ms = interval_ms;

    let mut kept = progress.recount.former.clone();
    if progress.since_ms > i64::MIN {
        kept.insert(TimeRange::new(i64::MIN, progress.since_ms));
    }
    for range in before.iter().flat_map(|before| &before.incomplete) {
        progress.mark_times(&kept.within(range.times()), range.cause);
    }
    let missed = find_missed_intervals(keeper, context, &progress.definition, stored).await?;
    progress.mark_times(&kept.intersect(&missed), IncompleteCause::RuleChanged);

    let cleared = TimeRange::new(now_ms.max(progress.since_ms + 1), i64::MAX).into();
    Ok(StepResult::new(progress, SampleChange { cleared, ..SampleChange::default() }))
}

/// Returns the end of the last interval that may have lost lines, or `i64::MIN`. `stored` has the times of all samples.
fn end_of_expired(context: &StepContext, progress: &CountProgress, stored: TimeRange, interval_ms: i64) -> i64 {
    let unexpired = progress.first_kept_line;
    let both = CountDefinition { interval_ms, outputs: Vec::new(), ..progress.definition };
    let oldest_line = context.sources().map(|source| source.times.min).min();

    // The oldest interval is whole only if nothing has ever expired.
    let first_line = oldest_line.unwrap_or(stored.max.saturating_mul(NANOS_PER_MILLI)).max(unexpired);
    let end_ms = both.sample_time(first_line);
    let is_all_stored = oldest_line.is_some()
        && both.sample_time(unexpired.saturating_sub(1)) < end_ms
        && end_ms - interval_ms < stored.min;
    if is_all_stored { i64::MIN } else { end_ms }
}

/// Returns the times within a range at which the count may have samples.
async fn find_sample_times(
    keeper: &CountKeeper,
    context: &StepContext,
    range: TimeRange,
) -> Result<TimeSet, CountError> {
    let mut found = TimeSet::default();
    for slice in list_slices(&context.catalog, &context.tenant, &context.name) {
        let times = slice.stored_times().intersect(range);
        if times.is_empty() || slice.samples() > MAX_EXAMINED_SAMPLES {
            found.insert(times);
            continue;
        }
        for block in &slice.blocks {
            let all = keeper.read_or_report(&block.entry, times).await?;
            let each = all.iter().flat_map(|series| series.times.iter());
            node::run_blocking(|| found.extend(each.map(|time_ms| TimeRange::new(*time_ms, *time_ms))));
        }
    }
    Ok(found.within(range))
}

/// Returns the intervals with lines that the former definition will never count.
async fn find_missed_intervals(
    keeper: &CountKeeper,
    context: &StepContext,
    wanted: &CountDefinition,
    stored: TimeRange,
) -> Result<TimeSet, CountError> {
    let Some(before) = context.progress() else {
        let first_ms = interval_at(stored.max.min(context.now_ms) + 1, wanted.interval_ms).min;
        return Ok(TimeRange::new(first_ms, i64::MAX).into());
    };

    let definition = &before.definition;
    let open = interval_at(context.now_ms, definition.interval_ms);
    let mut missed = TimeSet::from(TimeRange::new(open.min, i64::MAX));
    for source in context.sources().filter(|source| !before.has_counted(source)) {
        missed.insert(definition.intervals_of(Signal::Logs, source.times.intersect(before.line_times())));
    }

    let recent =
        widen_to_intervals(TimeRange::new(context.now_ms - RECENT_LINES_MS, open.min - 1), definition.interval_ms);
    if !recent.is_empty()
        && keeper.querier.has_unflushed_rows(&context.tenant, Signal::Logs, definition.lines_of(recent)).await?
    {
        missed.insert(recent);
    }
    // These have the samples of a still earlier definition.
    Ok(missed.without(&before.recount.former))
}

/// A slow clock must not take finished intervals for open ones.
fn latest_time_ms(context: &StepContext) -> i64 {
    context.sources().map(|source| source.created_ms).fold(context.now_ms, i64::max)
}

/// Removes the sample of the open interval, which would stay too low. A count that hands over goes on before that.
pub fn end_count(context: &StepContext, mut progress: CountProgress) -> StepResult {
    if let Some(until_ms) = find_handover(context, &progress) {
        let later = TimeSet::from(TimeRange::new(until_ms + 1, i64::MAX));
        progress.until_ms = Some(until_ms);
        progress.mark_complete(&later);
        progress.recount.former = progress.recount.former.without(&later);
        return StepResult::new(progress, SampleChange { cleared: later, ..SampleChange::default() });
    }

    let now_ms = latest_time_ms(context);
    for source in context.sources() {
        if progress.definition.counts_lines() && !progress.has_counted(&source) {
            progress.mark_lines_incomplete(source.times, IncompleteCause::RuleChanged);
        }
    }
    let change = SampleChange { cleared: TimeRange::new(now_ms, i64::MAX).into(), ..SampleChange::default() };
    StepResult { is_last: true, ..StepResult::new(progress, change) }
}

/// Returns a multiple of both.
fn common_interval(one_ms: i64, other_ms: i64) -> i64 {
    let longer_ms = one_ms.max(other_ms);
    if longer_ms.checked_rem(one_ms.min(other_ms)) == Some(0) { longer_ms } else { DAY_MS }
}
