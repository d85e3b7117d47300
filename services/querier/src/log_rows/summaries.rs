//! Summaries of a tenant's lines for the crate `insights`: one for each row group, and one of the lines that heads
//! have not encoded.
//!
//! Row groups never change, so their summaries are cached with all streams and times. Most summaries by the minute are
//! stored in the objects; the others are computed. A row group with rows that a delete request or the retention hides
//! is summarized anew for each request.

mod heads;

pub use crate::backends::summary_cache::{SummaryCache, new_summary_cache};

use crate::backends::summary_cache::SummaryKey;
use crate::error::QueryError;
use crate::log_rows::row_group_ranges::{RowGroupRange, RowGroupView};
use crate::rows::tenant_rows::TenantRows;
use delete_filter::HiddenRows;
use eval::source::RowProducer;
use eval::threads::{SpareThreads, run_parallel};
use insights::{COARSE_RESOLUTION_SECONDS, LogSummary, SecondsInterval, SummaryBuilder};
use logs::{LineSelection, LogStoreError};
use model::{Labels, Matcher, Signal, TimeGrid, TimeRange};
use std::cmp::Reverse;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use stored_logs::summaries::{MAX_UNSUMMARIZED_ROWS, read_summary};

/// Lines are counted by the second for requests up to this length, and in parts of objects with few rows.
const MAX_FINE_SECONDS: i64 = 20 * 60;
const MAX_FINE_ROWS: u64 = MAX_UNSUMMARIZED_ROWS;
/// A large tenant gets a shorter history.
const MAX_HISTORY_ROWS: u64 = 50_000_000;

#[derive(Clone)]
pub struct SummaryRequest {
    pub matchers: Vec<Matcher>,
    /// The time in which lines are counted.
    pub interval: SecondsInterval,
    /// Earlier lines since then, in Unix seconds, show which patterns are new.
    pub history_start: i64,
}

struct SummarizedGroup {
    rows: RowGroupRange,
    /// The times of the selected streams.
    times: TimeRange,
}

impl TenantRows {
    /// Returns summaries, and the second since which they have all selected lines. They may have other lines too.
    pub fn log_summaries(
        &self,
        request: &SummaryRequest,
        threads: &SpareThreads,
    ) -> Result<(Vec<Arc<LogSummary>>, i64), QueryError> {
        let whole = SecondsInterval { start: request.history_start, ..request.interval };
        let range = self.retention.clip(Signal::Logs, whole.aligned(COARSE_RESOLUTION_SECONDS).nanoseconds());
        let heads = self.summarize_heads(&request.matchers, range)?;
        let wanted = LineSelection { matchers: request.matchers.clone(), range, ..LineSelection::all() };
        let ranges = self.backends.select_row_groups(&self.tenant, &heads.objects, &wanted, &self.budget)?;
        let mut groups: Vec<_> = ranges.iter().flat_map(split_into_groups).collect();
        let complete_since = limit_history(&mut groups, request);
        let view = self.row_group_view(wanted, heads.hidden, true, TimeGrid::ALL);
        let next_group = AtomicUsize::new(0);
        let hold = |summary: Arc<LogSummary>| self.budget.hold(summary.memory_bytes()).map(|()| summary);
        let work = |()| {
            let mut builder = SummaryBuilder::default();
            let mut summaries = Vec::new();
            while let Some(group) = groups.get(next_group.fetch_add(1, Relaxed)) {
                self.budget.check()?;
                summaries.push(hold(self.summarize_group(group, request, &view, &mut builder)?)?);
            }
            Ok::<_, QueryError>(summaries)
        };
        let mut summaries = vec![hold(heads.summary)?];
        for part in run_parallel(threads, |ways| Ok::<_, QueryError>(vec![(); ways.min(groups.len())]), work)? {
            summaries.extend(part?);
        }
        Ok((summaries, complete_since))
    }

    fn summarize_group(
        &self,
        SummarizedGroup { rows, times }: &SummarizedGroup,
        request: &SummaryRequest,
        view: &RowGroupView,
        builder: &mut SummaryBuilder,
    ) -> Result<Arc<LogSummary>, QueryError> {
        let is_zoomed =
            request.interval.seconds() <= MAX_FINE_SECONDS && times.overlaps(request.interval.nanoseconds());
        let resolution = if is_zoomed || rows.reader.rows() <= MAX_FINE_ROWS { 1 } else { COARSE_RESOLUTION_SECONDS };
        let mut summarize =
            |view: &RowGroupView| self.summarize(view.row_producer(vec![rows.clone()]), resolution, builder);
        if self.may_hide(&view.hidden, *times, || rows.reader.series(&request.matchers, *times)) {
            return summarize(view);
        }
        let key =
            SummaryKey { tenant: self.tenant.clone(), object: rows.name.clone(), group: rows.first_group, resolution };
        self.backends.summaries.get_or_insert_with(&key, || {
            if resolution == COARSE_RESOLUTION_SECONDS
                && let Some(summary) = read_stored_summary(rows)
            {
                return Ok(Arc::new(summary));
            }
            summarize(&RowGroupView { selection: LineSelection::all(), hidden: Arc::default(), ..view.clone() })
        })
    }

    fn may_hide(&self, hidden: &HiddenRows, times: TimeRange, streams: impl FnOnce() -> Vec<Labels>) -> bool {
        self.retention.clip(Signal::Logs, times) != times
            || (!hidden.is_empty() && streams().iter().any(|labels| hidden.may_hide(labels, times)))
    }

    fn summarize(
        &self,
        rows: RowProducer<'_>,
        resolution: i64,
        builder: &mut SummaryBuilder,
    ) -> Result<Arc<LogSummary>, QueryError> {
        let mut added = Ok(());
        rows(&mut |batch| {
            added = self.budget.check().and_then(|()| Ok(builder.add_rows(batch, resolution)?));
            if added.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        added.map(|()| Arc::new(builder.finish()))
    }
}

/// Returns `None` after an error too: the rows may still be readable, and otherwise their error is reported.
fn read_stored_summary(rows: &RowGroupRange) -> Option<LogSummary> {
    read_summary(&rows.reader, rows.first_group).unwrap_or_else(|error| {
        if let LogStoreError::Corrupt { why } = error {
            tracing::warn!(object = %rows.name, group = rows.first_group, why, "damaged summary; reading the rows instead");
        }
        None
    })
}

fn split_into_groups(range: &RowGroupRange) -> impl Iterator<Item = SummarizedGroup> {
    range.groups().filter_map(|group| {
        let rows = range.intersect_groups(group..group + 1).filter(|rows| rows.row_count() > 0)?;
        let runs = rows.reader.runs(&rows.selected_streams, TimeRange::ALL, rows.groups());
        Some(SummarizedGroup { times: runs.map(|run| run.times).reduce(TimeRange::union)?, rows })
    })
}

/// Removes the oldest row groups of a history that is too large. Returns the second at which the rest begins.
fn limit_history(groups: &mut Vec<SummarizedGroup>, request: &SummaryRequest) -> i64 {
    groups.sort_by_key(|group| Reverse(group.times.max));
    let end_of = |group: &SummarizedGroup| SecondsInterval::covering(group.times).end;
    let mut rows = 0;
    let excess = groups.iter().position(|group| {
        rows += if end_of(group) <= request.interval.start { group.rows.row_count() } else { 0 };
        rows > MAX_HISTORY_ROWS
    });
    excess.map_or(request.history_start, |first| end_of(&groups.split_off(first)[0]))
}
