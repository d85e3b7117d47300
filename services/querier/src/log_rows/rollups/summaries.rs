//! Replaces objects by their folded summaries, with less detail for older ones.

use super::source_runs::{SourceRun, keep_usable, read_frames, read_stream_lists, remove_sources};
use crate::backends::summary_cache::{CachedSummary, SummaryKey, SummaryPlace};
use crate::error::QueryError;
use crate::log_rows::hidden_times::HiddenRowCheck;
use crate::log_rows::summary_request::{MAX_HISTORY_ROWS, SummaryRequest, judged_second};
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use insights::{DETAIL_SECONDS, LogSummary, SecondsInterval, StepFold, SummaryDetail, selects_whole_applications};
use model::{Matcher, TimeRange};
use std::cmp::Reverse;
use std::sync::Arc;
use stored_logs::rollup::{RollupSection, decode_summary};

/// [`SummaryRequest::max_folded_bytes`] is limited to this part of the query's memory.
const MEMORY_DIVISOR: u64 = 4;
/// The history has all titles for this many rows. A nightly job needs those of its last runs.
const MAX_TITLED_ROWS: u64 = 5_000_000;
const FULL_SUMMARY: RollupSection = RollupSection::Summary(SummaryDetail::Full);

pub struct FoldedSummary {
    pub times: TimeRange,
    /// Of the selected streams.
    pub rows: u64,
    /// `None` if it does not fit into the history.
    pub summary: Option<Arc<LogSummary>>,
}

struct PlannedSummary {
    run: SourceRun,
    section: RollupSection,
    key: SummaryKey,
    folded: FoldedSummary,
    is_needed: bool,
}

/// Returns the summaries of the objects that it removes from the snapshot, and charges them. Blocks.
pub fn take_summaries(
    rows: &TenantRows,
    snapshot: &mut RowSnapshot,
    request: &SummaryRequest,
    check: &mut HiddenRowCheck<'_>,
) -> Result<Vec<FoldedSummary>, QueryError> {
    let patterns_start = request.minutes_since(request.patterns_start).min;
    let runs = keep_usable(SourceRun::find(rows, &snapshot.catalog, &snapshot.objects)?, |run| {
        // At both ends, the row groups decide which first and last lines a report names.
        let times = run.span.times;
        // At the start, a whole source only adds some history. That is not worth opening a large one.
        let is_large = run.names().len() == 1 && run.span.rows > request.max_cut_rows;
        let is_cut = (times.min < patterns_start && patterns_start <= times.max && !is_large)
            || times.max > request.interval.nanoseconds().max;
        let detail = if times.max < patterns_start { SummaryDetail::Habits } else { SummaryDetail::Full };
        let mut recorded = run.names().iter().filter_map(|name| snapshot.catalog.repeats(&rows.tenant, name));
        !is_cut
            && recorded.all(|repeats| repeats.rows() == 0)
            && !request.zooms_into(times)
            && rows.retention.clip(times) == times
            && run.has(RollupSection::Summary(detail))
    });

    let mut runs = count_selected_rows(rows, runs, &request.matchers, check)?;
    runs.sort_by_key(|(_, run)| Reverse(run.span.times.max));
    let max_bytes = request.max_folded_bytes.min(rows.budget.limit() / MEMORY_DIVISOR);
    let by_step = match request.steps {
        Some(steps) => {
            let excess = take_excess(&mut runs, request.interval, max_bytes);
            Some(fold_by_step(rows, &excess, StepFold::new(steps, &request.matchers), &mut snapshot.objects)?)
        }
        None => None,
    };

    let mut plan = plan_summaries(rows, runs, request, max_bytes)?;
    read_missing(rows, &mut plan)?;
    plan.retain(|planned| !planned.is_missing());
    remove_sources(&mut snapshot.objects, plan.iter().map(|planned| &planned.run));
    Ok(plan.into_iter().map(|planned| planned.folded).chain(by_step).filter(|folded| folded.rows > 0).collect())
}

/// Leaves out the runs whose summaries mix selected rows with hidden or other ones.
fn count_selected_rows(
    rows: &TenantRows,
    runs: Vec<SourceRun>,
    matchers: &[Matcher],
    check: &mut HiddenRowCheck<'_>,
) -> Result<Vec<(u64, SourceRun)>, QueryError> {
    let hidden = check.hidden;
    if matchers.is_empty() && hidden.is_empty() {
        return Ok(runs.into_iter().map(|run| (run.span.rows, run)).collect());
    }

    let mut counted = Vec::new();
    let mut single_sources = Vec::new();
    for frame in read_stream_lists(rows, &runs) {
        let (position, Some(mut list)) = frame? else { continue };
        let is_whole = selects_whole_applications(matchers, list.streams.iter().map(|(labels, _)| labels));
        list.streams.retain(|(labels, _)| Matcher::all_match(matchers, labels));
        if !is_whole {
            continue;
        }

        let run = &runs[position];
        let is_selected = list.streams.iter().any(|(labels, extent)| hidden.may_hide(labels, extent.times));
        if !is_selected || !run.names().iter().any(|name| check.may_hide(name, None, run.span.times)) {
            counted.push((list.streams.iter().map(|(_, extent)| extent.rows).sum(), run.clone()));
        } else if run.names().len() > 1 {
            single_sources.extend(run.split());
        }
    }
    if !single_sources.is_empty() {
        counted.extend(count_selected_rows(rows, single_sources, matchers, check)?);
    }
    Ok(counted)
}

/// Removes the runs within the interval whose summaries exceed `max_bytes` together with those before them.
fn take_excess(runs: &mut Vec<(u64, SourceRun)>, interval: SecondsInterval, max_bytes: u64) -> Vec<(u64, SourceRun)> {
    let past = SecondsInterval { end: judged_second(interval), ..interval }.nanoseconds();
    let mut bytes = 0;
    let excess = runs.extract_if(.., |(selected_rows, run)| {
        let is_counted = *selected_rows > 0 && past.contains(run.span.times.min) && past.contains(run.span.times.max);
        let Some(frame) = run.span.frame(FULL_SUMMARY).filter(|_| is_counted) else { return false };
        bytes += frame.memory_bytes as u64;
        bytes > max_bytes
    });
    excess.collect()
}

/// Decodes one frame at a time, and removes the sources of the readable ones from `objects`.
fn fold_by_step(
    rows: &TenantRows,
    runs: &[(u64, SourceRun)],
    mut fold: StepFold<'_>,
    objects: &mut Vec<String>,
) -> Result<FoldedSummary, QueryError> {
    let wanted = runs.iter().map(|(_, run)| (run, FULL_SUMMARY)).collect();
    let mut charge = rows.budget.charge();
    let mut added = Vec::new();
    for frame in read_frames(rows, wanted, |_, frame| decode_summary(frame)) {
        let (position, Some(summary)) = frame? else { continue };
        charge.resize(fold.memory_bytes() + summary.memory_bytes())?;
        fold.add(summary);
        added.push(&runs[position]);
    }
    remove_sources(objects, added.iter().map(|(_, run)| run));

    let summary = Arc::new(fold.finish());
    drop(charge);
    rows.budget.hold(summary.memory_bytes())?;
    let selected_rows = added.iter().map(|(selected_rows, _)| *selected_rows).sum();
    Ok(FoldedSummary { times: summary.times(), rows: selected_rows, summary: Some(summary) })
}

/// `history_rows` are those between these times and the interval.
fn choose_detail(request: &SummaryRequest, times: TimeRange, history_rows: u64) -> SummaryDetail {
    let durations = request.minutes_since(judged_second(request.interval) - DETAIL_SECONDS);
    let needs_durations = history_rows <= MAX_HISTORY_ROWS && times.overlaps(durations);
    match request.is_history(times) && !needs_durations {
        false => SummaryDetail::Full,
        true if times.overlaps(request.minutes_since(request.patterns_start)) => SummaryDetail::Patterns,
        true if history_rows <= MAX_TITLED_ROWS => SummaryDetail::Patterns,
        true => SummaryDetail::Habits,
    }
}

/// Chooses the frame of each run, charges it, and looks for it in the cache. The newest run comes first.
fn plan_summaries(
    rows: &TenantRows,
    runs: Vec<(u64, SourceRun)>,
    request: &SummaryRequest,
    max_history_bytes: u64,
) -> Result<Vec<PlannedSummary>, QueryError> {
    let mut history_rows = 0;
    let mut history_bytes = 0;
    let mut plan = Vec::new();

    for (selected_rows, run) in runs {
        let times = run.span.times;
        let section = RollupSection::Summary(choose_detail(request, times, history_rows));
        let is_history = request.is_history(times) && selected_rows > 0;
        history_rows += if is_history { selected_rows } else { 0 };
        let Some(frame) = run.span.frame(section) else { continue };
        history_bytes += if is_history { frame.memory_bytes as u64 } else { 0 };

        let is_needed = selected_rows > 0 && history_bytes <= max_history_bytes;
        let place = SummaryPlace::RollupFrame { offset: frame.range.start };
        let key = SummaryKey { tenant: rows.tenant.clone(), object: run.rollup.name.as_str().into(), place };
        let mut folded = FoldedSummary { times, rows: selected_rows, summary: None };
        if is_needed {
            rows.budget.hold(frame.memory_bytes)?;
            folded.summary = rows.backends.summaries.get(&key).and_then(CachedSummary::decode);
        }
        plan.push(PlannedSummary { run, section, key, folded, is_needed });
    }
    Ok(plan)
}

fn read_missing(rows: &TenantRows, plan: &mut [PlannedSummary]) -> Result<(), QueryError> {
    let mut missing: Vec<_> = plan.iter_mut().filter(|planned| planned.is_missing()).collect();
    let wanted = missing.iter().map(|planned| (&planned.run, planned.section)).collect();
    let frames: Result<Vec<_>, _> = read_frames(rows, wanted, |_, frame| decode_summary(frame).map(Arc::new)).collect();

    for (position, summary) in frames? {
        let Some(summary) = summary else { continue };
        rows.backends.summaries.insert(missing[position].key.clone(), CachedSummary::Decoded(summary.clone()));
        missing[position].folded.summary = Some(summary);
    }
    Ok(())
}

impl PlannedSummary {
    fn is_missing(&self) -> bool {
        self.is_needed && self.folded.summary.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_lines_get_less_detail() {
        let hour = |number: i64| SecondsInterval { start: 3600 * number, end: 3600 * (number + 1) };
        let request = SummaryRequest::new(&[], hour(100), hour(76).start, 0);
        for (number, history_rows, expected) in [
            (100, u64::MAX, SummaryDetail::Full),
            (71, MAX_HISTORY_ROWS, SummaryDetail::Full),
            (76, MAX_HISTORY_ROWS + 1, SummaryDetail::Patterns),
            (75, MAX_HISTORY_ROWS + 1, SummaryDetail::Habits),
            (69, MAX_TITLED_ROWS, SummaryDetail::Patterns),
            (69, MAX_TITLED_ROWS + 1, SummaryDetail::Habits),
        ] {
            assert_eq!(choose_detail(&request, hour(number).nanoseconds(), history_rows), expected, "hour {number}");
        }
    }
}
