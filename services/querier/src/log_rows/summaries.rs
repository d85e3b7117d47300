//! Summaries of a tenant's lines for the crate `insights`: one for each row group, and one of the lines that heads
//! have not encoded.
//!
//! Row groups never change, so their summaries are cached with all streams and times. Most summaries by the minute are
//! stored in the objects and head parts; the others are computed. A row group with rows that a delete request or the
//! retention hides is summarized again for each request.

use crate::backends::shard_heads::HeadQuery;
use crate::backends::summary_cache::SummaryKey;
use crate::error::QueryError;
use crate::log_rows::head_pages::head_pages;
use crate::log_rows::log_reader::LogReader;
use crate::log_rows::row_group_ranges::{RowGroupRange, select_row_groups};
use crate::log_rows::row_group_view::RowGroupView;
use crate::log_rows::visible_rows::filter_pages;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::retention_filter::RetentionFilter;
use crate::rows::signal_reader::SignalReader;
use crate::rows::tenant_rows::TenantRows;
use delete_filter::HiddenRows;
use eval::source::{RowProducer, produce_pages};
use eval::threads::{SpareThreads, run_parallel};
use insights::{COARSE_RESOLUTION_SECONDS, LogSummary, SecondsInterval, SummaryBuilder};
use logs::{LineSelection, LogPartReader, LogStoreError};
use model::{Labels, Matcher, TimeGrid, TimeRange};
use std::cmp::Reverse;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use stored_logs::summaries::{MAX_UNSUMMARIZED_ROWS, read_summary};
use transport::v1::{PartUse, SelectKind};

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

struct SummarizedHeads {
    summary: Arc<LogSummary>,
    /// The objects and head parts with all other rows.
    objects: Vec<String>,
    hidden: Arc<HiddenRows>,
}

/// Returns summaries, and the second since which they have all selected lines. They may have other lines too.
pub fn summarize_logs(
    reader: &LogReader,
    request: &SummaryRequest,
    threads: &SpareThreads,
) -> Result<(Vec<Arc<LogSummary>>, i64), QueryError> {
    let tenant_rows = reader.rows();
    let whole = SecondsInterval { start: request.history_start, ..request.interval };
    let range = tenant_rows.retention.clip(whole.aligned(COARSE_RESOLUTION_SECONDS).nanoseconds());
    let heads = summarize_heads(tenant_rows, &request.matchers, range)?;
    let wanted = LineSelection { matchers: request.matchers.clone(), range, ..LineSelection::all() };
    let ranges = select_row_groups(
        &tenant_rows.backends.object_readers,
        &tenant_rows.tenant,
        &heads.objects,
        &wanted,
        &tenant_rows.budget,
    )?;
    let mut groups: Vec<_> = ranges.iter().flat_map(split_into_groups).collect();
    let complete_since = limit_history(&mut groups, request);
    let view = reader.row_group_view(wanted, heads.hidden, TimeGrid::ALL);
    let next_group = AtomicUsize::new(0);
    let hold = |summary: Arc<LogSummary>| tenant_rows.budget.hold(summary.memory_bytes()).map(|()| summary);
    let work = |()| {
        let mut builder = SummaryBuilder::default();
        let mut summaries = Vec::new();
        while let Some(group) = groups.get(next_group.fetch_add(1, Relaxed)) {
            tenant_rows.budget.check()?;
            summaries.push(hold(summarize_group(tenant_rows, group, request, &view, &mut builder)?)?);
        }
        Ok::<_, QueryError>(summaries)
    };
    let mut summaries = vec![hold(heads.summary)?];
    for part in run_parallel(threads, |ways| Ok::<_, QueryError>(vec![(); ways.min(groups.len())]), work)? {
        summaries.extend(part?);
    }
    Ok((summaries, complete_since))
}

/// Summarizes the lines that heads have not encoded. These are few, so the summary is not cached.
fn summarize_heads(rows: &TenantRows, matchers: &[Matcher], range: TimeRange) -> Result<SummarizedHeads, QueryError> {
    let query = rows.head_query(SelectKind::Rows, matchers, range);
    let snapshot =
        rows.snapshot(&HeadQuery { max_bytes: rows.budget.remaining_read(), parts: PartUse::Encode, ..query })?;
    // The summaries of row groups also count lines outside of the range.
    let hidden = rows.hidden_rows(&snapshot.catalog, TimeRange::ALL, snapshot.heads.common_catalog_version())?;
    let lines = produce_pages(filter_pages(hidden.clone(), head_pages(snapshot.heads, None)));
    let summary = summarize_rows(&rows.budget, lines, 1, &mut SummaryBuilder::default())?;
    Ok(SummarizedHeads { summary, objects: snapshot.objects, hidden })
}

fn summarize_group(
    tenant_rows: &TenantRows,
    SummarizedGroup { rows, times }: &SummarizedGroup,
    request: &SummaryRequest,
    view: &RowGroupView,
    builder: &mut SummaryBuilder,
) -> Result<Arc<LogSummary>, QueryError> {
    let is_zoomed = request.interval.seconds() <= MAX_FINE_SECONDS && times.overlaps(request.interval.nanoseconds());
    let resolution = if is_zoomed || rows.reader.rows() <= MAX_FINE_ROWS { 1 } else { COARSE_RESOLUTION_SECONDS };
    if may_hide(&tenant_rows.retention, &view.hidden, *times, || rows.reader.series(&request.matchers, *times)) {
        return summarize_rows(&tenant_rows.budget, view.row_producer(vec![rows.clone()]), resolution, builder);
    }
    let key = SummaryKey {
        tenant: tenant_rows.tenant.clone(),
        object: rows.name.clone(),
        group: rows.first_group,
        resolution,
    };
    let summarize = || summarize_whole_group(&tenant_rows.budget, &rows.reader, &key, builder);
    tenant_rows.backends.summaries.get_or_insert_with(&key, summarize)
}

/// Computes the cached value of a key. It takes nothing of a request, so that it cannot depend on one.
fn summarize_whole_group(
    budget: &ReadBudget,
    reader: &LogPartReader,
    key: &SummaryKey,
    builder: &mut SummaryBuilder,
) -> Result<Arc<LogSummary>, QueryError> {
    if key.resolution == COARSE_RESOLUTION_SECONDS
        && let Some(summary) = read_stored_summary(reader, key)
    {
        return Ok(Arc::new(summary));
    }

    let view = RowGroupView {
        selection: LineSelection::all(),
        hidden: Arc::default(),
        time_grid: TimeGrid::ALL,
        level_limits: None,
        partials: None,
        rows_per_thread: u64::MAX,
    };
    let all_groups = RowGroupRange::select(&key.object, reader.clone(), &view.selection);
    let group = all_groups.and_then(|all| all.intersect_groups(key.group..key.group + 1));
    summarize_rows(budget, view.row_producer(Vec::from_iter(group)), key.resolution, builder)
}

fn may_hide(
    retention: &RetentionFilter,
    hidden: &HiddenRows,
    times: TimeRange,
    streams: impl FnOnce() -> Vec<Labels>,
) -> bool {
    retention.clip(times) != times
        || (!hidden.is_empty() && streams().iter().any(|labels| hidden.may_hide(labels, times)))
}

fn summarize_rows(
    budget: &ReadBudget,
    rows: RowProducer<'_>,
    resolution: i64,
    builder: &mut SummaryBuilder,
) -> Result<Arc<LogSummary>, QueryError> {
    let mut added = Ok(());
    rows(&mut |batch| {
        added = budget.check().and_then(|()| Ok(builder.add_rows(batch, resolution)?));
        if added.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    added.map(|()| Arc::new(builder.finish()))
}

/// Returns `None` after an error too: the rows may still be readable, and otherwise their error is reported.
fn read_stored_summary(reader: &LogPartReader, key: &SummaryKey) -> Option<LogSummary> {
    read_summary(reader, key.group).unwrap_or_else(|error| {
        if let LogStoreError::Corrupt { why } = error {
            tracing::warn!(object = %key.object, group = key.group, why, "damaged summary; reading the rows instead");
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
