//! Decides how far back a request's history reaches, and opens no objects beyond that.

use crate::error::QueryError;
use crate::log_rows::duplicate_rows::StoredStreams;
use crate::log_rows::hidden_times::HiddenRowCheck;
use crate::log_rows::pending_object::PendingObject;
use crate::log_rows::rollups::{FoldedSummary, take_summaries};
use crate::log_rows::row_group_ranges::select_row_groups;
use crate::log_rows::summary_repeats::SummaryComparison;
use crate::log_rows::summary_request::{MAX_HISTORY_ROWS, SummaryRequest};
use crate::read_control::parallel_reads::MAX_PARALLEL_ITEMS;
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use insights::{LogSummary, SecondsInterval};
use logs::{LineSelection, RowGroupRange};
use model::TimeRange;
use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::Arc;

/// Together, these have all selected rows of objects since `complete_since`, in Unix seconds.
pub struct SummaryInputs {
    pub folded: Vec<Arc<LogSummary>>,
    pub groups: Vec<SummarizedGroup>,
    pub complete_since: i64,
    /// Finds the lines of heads that these have too.
    pub stored: StoredStreams,
}

pub struct SummarizedGroup {
    pub rows: RowGroupRange,
    /// The times of the selected streams.
    pub times: TimeRange,
    pub may_hide_rows: bool,
}

impl SummarizedGroup {
    /// Returns it with the resent lines that its reader leaves out.
    pub fn with_repeats(&self) -> SummarizedGroup {
        let rows = RowGroupRange { reader: self.rows.reader.without_repeats(Arc::default()), ..self.rows.clone() };
        SummarizedGroup { rows, times: self.times, may_hide_rows: self.may_hide_rows }
    }
}

/// What the summary of some rows costs.
#[derive(Clone, Copy, PartialEq)]
enum SummaryCost {
    Folded,
    RowGroup,
    /// The lines are read for each request.
    HiddenRows,
    TooLarge,
}

struct HistoryItem {
    times: TimeRange,
    rows: u64,
    cost: SummaryCost,
}

/// Blocks.
pub fn find_inputs(
    rows: &TenantRows,
    snapshot: &mut RowSnapshot,
    request: &SummaryRequest,
    wanted: &LineSelection,
) -> Result<SummaryInputs, QueryError> {
    let all_objects = PendingObject::list(rows, snapshot);
    let hidden = snapshot.hidden.clone();
    let mut check = HiddenRowCheck::new(rows, &hidden);
    let folded = take_summaries(rows, snapshot, request, &mut check)?;
    let comparison = SummaryComparison::new(rows, snapshot, &all_objects, wanted.range);
    let mut history: Vec<_> = folded.iter().map(HistoryItem::of_folded).collect();
    let mut excess = find_excess(&mut history, request);
    let is_kept = |times: TimeRange, excess: Option<TimeRange>| excess.is_none_or(|excess| times.max > excess.max);

    let mut objects = std::mem::take(&mut snapshot.objects);
    let times_of = |name: &String| snapshot.object_times(name, &rows.tenant);
    objects.sort_by_cached_key(|name| Reverse(times_of(name).max));
    let mut opened = Vec::new();
    let mut groups = Vec::new();
    for round in objects.chunks(MAX_PARALLEL_ITEMS) {
        let round = &round[..round.partition_point(|name| is_kept(times_of(name), excess))];
        if round.is_empty() {
            break;
        }
        for range in select_row_groups(rows.opener(), round, wanted)? {
            for group in range.groups().filter_map(|group| select_group(rows, &range, group, &mut check, request)) {
                history.push(HistoryItem::of_group(&group));
                groups.push(group);
            }
            opened.push(range);
        }
        excess = find_excess(&mut history, request);
    }

    groups.retain(|group| is_kept(group.times, excess));
    let kept_times = excess.map_or(TimeRange::ALL, |times| TimeRange::new(times.max.saturating_add(1), i64::MAX));
    let compared = LineSelection { range: wanted.range.intersect(kept_times), ..wanted.clone() };
    let (settled, stored) = comparison.leave_out_repeats(rows, opened, &compared)?;
    use_settled_readers(&mut groups, &settled);

    let folded = folded.into_iter().filter(|folded| is_kept(folded.times, excess)).filter_map(|folded| folded.summary);
    let complete_since = excess.map_or(request.history_start, |times| SecondsInterval::covering(times).end);
    Ok(SummaryInputs { folded: folded.collect(), groups, complete_since, stored })
}

fn use_settled_readers(groups: &mut [SummarizedGroup], settled: &[RowGroupRange]) {
    let with_repeats = settled.iter().filter(|range| range.has_repeats());
    let by_name: HashMap<&str, &RowGroupRange> = with_repeats.map(|range| (&*range.name, range)).collect();
    for group in groups {
        if let Some(range) = by_name.get(&*group.rows.name) {
            group.rows.reader = range.reader.clone();
        }
    }
}

fn select_group(
    tenant_rows: &TenantRows,
    range: &RowGroupRange,
    group: usize,
    check: &mut HiddenRowCheck<'_>,
    request: &SummaryRequest,
) -> Option<SummarizedGroup> {
    let rows = range.intersect_groups(group..group + 1).filter(|rows| rows.row_count() > 0)?;
    let reader = &range.reader;
    let times = reader.stream_times(&range.selected_streams, group);
    let hidden = check.hidden;
    let has_selected_run = !hidden.is_empty()
        && reader.runs(&range.selected_streams, TimeRange::ALL, rows.groups()).any(|run| {
            reader
                .streams()
                .get(run.stream as usize)
                .is_some_and(|labels| hidden.may_hide(&labels.to_labels(), run.times))
        });
    let has_hidden_rows = has_selected_run && check.may_hide(&range.name, Some(group), times);

    // Earlier lines only show habits, for which it is exact enough to cut the cached summary.
    let oldest_ns = tenant_rows.retention.clip(times).min;
    let needs_exact_cut = oldest_ns > times.min.max(request.minutes_since(request.patterns_start).min);
    Some(SummarizedGroup { rows, times, may_hide_rows: has_hidden_rows || needs_exact_cut })
}

impl HistoryItem {
    fn of_folded(folded: &FoldedSummary) -> HistoryItem {
        let cost = if folded.summary.is_some() { SummaryCost::Folded } else { SummaryCost::TooLarge };
        HistoryItem { times: folded.times, rows: folded.rows, cost }
    }

    fn of_group(group: &SummarizedGroup) -> HistoryItem {
        let cost = if group.may_hide_rows { SummaryCost::HiddenRows } else { SummaryCost::RowGroup };
        HistoryItem { times: group.times, rows: group.rows.row_count(), cost }
    }
}

/// Returns the times of the newest item that makes the history too expensive.
fn find_excess(items: &mut Vec<HistoryItem>, request: &SummaryRequest) -> Option<TimeRange> {
    items.retain(|item| request.is_history(item.times));
    items.sort_by_key(|item| Reverse(item.times.max));
    let mut all_rows = 0;
    let mut unfolded_rows = 0;

    let excess = items.iter().find(|item| {
        all_rows += item.rows;
        unfolded_rows += if item.cost == SummaryCost::Folded { 0 } else { item.rows };
        match item.cost {
            SummaryCost::Folded => false,
            SummaryCost::RowGroup => unfolded_rows > MAX_HISTORY_ROWS,
            SummaryCost::HiddenRows => all_rows > MAX_HISTORY_ROWS,
            SummaryCost::TooLarge => true,
        }
    });
    excess.map(|item| item.times)
}

#[cfg(test)]
mod tests {
    use super::SummaryCost::{Folded, HiddenRows, RowGroup, TooLarge};
    use super::*;

    #[test]
    fn only_rollups_extend_the_history() {
        let interval = SecondsInterval { start: 0, end: 3600 };
        let request = SummaryRequest::new(&[], interval, 0, -60);
        // The first item is within the interval, and each other has half of the rows of a history.
        for (costs, first_excess) in [
            (&[RowGroup, RowGroup, HiddenRows][..], None),
            (&[RowGroup, RowGroup, RowGroup, RowGroup, Folded], Some(3)),
            (&[HiddenRows, Folded, RowGroup, Folded, Folded, RowGroup], None),
            (&[Folded, Folded, Folded, HiddenRows, Folded], Some(3)),
            (&[Folded, TooLarge, RowGroup], Some(1)),
        ] {
            let item = |(age, cost): (i64, &SummaryCost)| HistoryItem {
                times: TimeRange::new(-age, -age),
                rows: MAX_HISTORY_ROWS / 2,
                cost: *cost,
            };
            let mut items: Vec<_> = (0..).zip(costs).map(item).collect();
            items.reverse();
            assert_eq!(find_excess(&mut items, &request).map(|times| -times.max), first_excess);
        }
    }
}
