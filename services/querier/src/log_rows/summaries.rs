//! Summaries of a tenant's lines for the crate `insights`: those of rollups, one for each other row group, and one of
//! the lines that heads have not encoded.
//!
//! Row groups never change, so their summaries are cached with all streams and times. Most summaries by the minute are
//! stored in the objects and head parts; the others are computed, and so are those of row groups with repeats. A
//! row group with rows that a delete request or the retention hides is summarized again for each request, unless the
//! retention ends among the lines that only show habits.

use crate::backends::shard_heads::HeadQuery;
use crate::backends::summary_cache::{CachedSummary, SummaryKey, SummaryPlace};
use crate::error::QueryError;
use crate::log_rows::duplicate_rows::StoredStreams;
use crate::log_rows::head_pages::head_pages;
use crate::log_rows::row_mask::RowMask;
use crate::log_rows::summary_history::{SummarizedGroup, SummaryInputs, find_inputs};
use crate::log_rows::summary_request::SummaryRequest;
use crate::object_cache::object_alias::stored_name;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::head_replies::HeadReplies;
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use delete_filter::HiddenRows;
use eval::source::{RowBatch, RowProducer, consume_rows};
use eval::threads::{SpareThreads, run_parallel};
use insights::{COARSE_RESOLUTION_SECONDS, LogSummary, SummaryBuilder, remove_logged_copies};
use logs::{LineSelection, LogPartReader, LogStoreError};
use model::{Reason, TimeGrid, TimeRange};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use stored_logs::summaries::{MAX_UNSUMMARIZED_ROWS, read_summary, usual_resolution};
use transport::v1::{PartUse, SelectKind};

const MINUTE_NS: i64 = 60 * 1_000_000_000;

/// Numbers of lines, by the Unix second that begins their minute.
type LinesByMinute = BTreeMap<i64, u64>;

/// Summaries, and the number of all lines in a longer time.
///
/// That number includes resent lines. Which of them are found depends on the summarized time and on where the copies
/// are, so a count without them would rise between two requests although no line has arrived.
pub struct CountedSummaries {
    pub summaries: Vec<Arc<LogSummary>>,
    /// Those of objects and head parts, with resent lines, and with the errors that were both logged and reported.
    as_stored: Vec<Arc<LogSummary>>,
    stored_lines: u64,
    pending_lines: LinesByMinute,
}

struct SnapshotSummaries {
    summaries: Vec<Arc<LogSummary>>,
    complete_since: i64,
    /// One for each row group and folded summary. They have their resent lines if these were asked for.
    as_stored: Vec<Arc<LogSummary>>,
    /// The lines that heads have not encoded, with the resent ones.
    pending_lines: LinesByMinute,
}

/// Whether a row group with resent lines is summarized with them too.
#[derive(Clone, Copy, PartialEq)]
enum ResentLines {
    Ignored,
    Counted,
}

impl CountedSummaries {
    /// `end` is a Unix second that begins one of the summarized minutes. Objects count whole, so the result is only good
    /// for comparing with an earlier one.
    pub fn count_lines_before(&self, end: i64) -> u64 {
        let later: u64 = self.as_stored.iter().map(|summary| summary.count_lines_since(end)).sum();
        let pending: u64 = self.pending_lines.range(..end).map(|(_, lines)| *lines).sum();
        self.stored_lines.saturating_sub(later) + pending
    }
}

/// Returns summaries, and the second since which they have all selected lines. They may have other lines too.
pub fn summarize_logs(
    tenant_rows: &TenantRows,
    request: &SummaryRequest,
    threads: &SpareThreads,
) -> Result<(Vec<Arc<LogSummary>>, i64), QueryError> {
    let snapshot = take_snapshot(tenant_rows, &select_lines(tenant_rows, request, request.history_start))?;
    let SnapshotSummaries { mut summaries, complete_since, .. } =
        summarize_snapshot(tenant_rows, snapshot, request, ResentLines::Ignored, threads)?;
    remove_logged_copies(&mut summaries, &request.matchers);
    Ok((summaries, complete_since))
}

/// Also counts the lines since the Unix second `counted_since`, in the same snapshot. That opens no further object.
pub fn summarize_and_count_logs(
    tenant_rows: &TenantRows,
    request: &SummaryRequest,
    counted_since: i64,
    threads: &SpareThreads,
) -> Result<CountedSummaries, QueryError> {
    if request.history_start <= counted_since {
        tenant_rows.backends.missed_shortcuts.history_reads.fetch_add(1, Relaxed);
    }
    let counted_since = counted_since.min(request.history_start);
    let mut snapshot = take_snapshot(tenant_rows, &select_lines(tenant_rows, request, counted_since))?;
    let wanted = request.minutes_since(request.history_start);
    let mut stored_lines = 0;
    for name in std::mem::take(&mut snapshot.objects) {
        stored_lines += match count_stored_rows(tenant_rows, &snapshot, &name) {
            Some(rows) => rows,
            // The part of a head.
            None => {
                let reader =
                    tenant_rows.backends.object_readers.logs(&name, &tenant_rows.tenant, &tenant_rows.budget)?;
                reader.map_or(0, |reader| reader.rows())
            }
        };
        if snapshot.object_times(&name, &tenant_rows.tenant).overlaps(wanted) {
            snapshot.objects.push(name);
        }
    }

    let SnapshotSummaries { mut summaries, as_stored, pending_lines, .. } =
        summarize_snapshot(tenant_rows, snapshot, request, ResentLines::Counted, threads)?;
    remove_logged_copies(&mut summaries, &request.matchers);
    Ok(CountedSummaries { summaries, as_stored, stored_lines, pending_lines })
}

fn select_lines(tenant_rows: &TenantRows, request: &SummaryRequest, since: i64) -> LineSelection {
    let range = tenant_rows.retention.clip(request.minutes_since(since));
    LineSelection { matchers: request.matchers.clone(), range, ..LineSelection::all() }
}

fn summarize_snapshot(
    tenant_rows: &TenantRows,
    mut snapshot: RowSnapshot,
    request: &SummaryRequest,
    resent: ResentLines,
    threads: &SpareThreads,
) -> Result<SnapshotSummaries, QueryError> {
    let wanted = select_lines(tenant_rows, request, request.history_start);
    let is_zoomed = request.is_zoomed
        && estimate_rows(tenant_rows, &snapshot, request.interval.nanoseconds()) <= request.max_zoomed_rows as f64;
    let request = &SummaryRequest { is_zoomed, ..request.clone() };
    let SummaryInputs { folded, groups, complete_since, stored } =
        find_inputs(tenant_rows, &mut snapshot, request, &wanted)?;

    let hidden = snapshot.hidden;
    let (of_heads, pending_lines) = summarize_heads(&tenant_rows.budget, snapshot.heads, &hidden, stored)?;

    let next_group = AtomicUsize::new(0);
    let hold = |summary: Arc<LogSummary>| tenant_rows.budget.hold(summary.memory_bytes()).map(|()| summary);
    let work = |()| {
        let mut builder = SummaryBuilder::default();
        let mut summaries = Vec::new();
        while let Some(group) = groups.get(next_group.fetch_add(1, Relaxed)) {
            tenant_rows.budget.check()?;
            let summary = hold(summarize_group(tenant_rows, group, request, &wanted, &hidden, &mut builder)?)?;
            let with_repeats = if resent == ResentLines::Counted && group.rows.has_repeats() {
                hold(summarize_group(tenant_rows, &group.with_repeats(), request, &wanted, &hidden, &mut builder)?)?
            } else {
                summary.clone()
            };
            summaries.push((summary, with_repeats));
        }
        Ok::<_, QueryError>(summaries)
    };

    let mut summaries = vec![hold(of_heads)?];
    let mut as_stored = folded.clone();
    for part in run_parallel(threads, |ways| Ok::<_, QueryError>(vec![(); ways.min(groups.len())]), work)? {
        for (summary, with_repeats) in part? {
            summaries.push(summary);
            as_stored.push(with_repeats);
        }
    }
    summaries.extend(folded);
    Ok(SnapshotSummaries { summaries, complete_since, as_stored, pending_lines })
}

/// Summarizes the lines that heads have not encoded and no object has. They are few, so their summary is not cached.
/// The counts include those that an object has.
fn summarize_heads(
    budget: &ReadBudget,
    heads: HeadReplies,
    hidden: &HiddenRows,
    mut stored: StoredStreams,
) -> Result<(Arc<LogSummary>, LinesByMinute), QueryError> {
    let mut builder = SummaryBuilder::default();
    let mut lines = LinesByMinute::new();
    for page in head_pages(heads, None) {
        budget.check()?;
        let page = hidden.remove_hidden(page?);
        for times in page.times.chunk_by(|one, next| one.div_euclid(MINUTE_NS) == next.div_euclid(MINUTE_NS)) {
            *lines.entry(times[0].div_euclid(MINUTE_NS) * 60).or_default() += times.len() as u64;
        }

        let page = stored.remove_stored(page)?;
        if !page.is_empty() {
            builder.add_rows(RowBatch::Lines(page), 1)?;
        }
    }
    Ok((Arc::new(builder.finish()), lines))
}

fn take_snapshot(rows: &TenantRows, wanted: &LineSelection) -> Result<RowSnapshot, QueryError> {
    let query = rows.head_query(SelectKind::Rows, &wanted.matchers, wanted.range);
    let mut snapshot =
        rows.snapshot(&HeadQuery { max_bytes: rows.budget.remaining_read(), parts: PartUse::Encode, ..query })?;
    // The summaries of row groups also count lines outside of the range.
    snapshot.hidden = rows.hidden_rows(&snapshot.catalog, TimeRange::ALL, snapshot.heads.common_catalog_version())?;
    Ok(snapshot)
}

/// Returns the tenant's rows in a segment or block.
fn count_stored_rows(rows: &TenantRows, snapshot: &RowSnapshot, name: &str) -> Option<u64> {
    let name = stored_name(name);
    let in_segment = snapshot.catalog.segment(name).and_then(|segment| segment.tenant(&rows.tenant));
    in_segment.map(|part| part.rows).or_else(|| snapshot.catalog.block(name).map(|block| block.rows))
}

/// Estimates from the catalog how many rows segments and blocks have within a range.
fn estimate_rows(rows: &TenantRows, snapshot: &RowSnapshot, range: TimeRange) -> f64 {
    let length = |times: TimeRange| if times.is_empty() { 0.0 } else { times.max.abs_diff(times.min) as f64 + 1.0 };
    let of_object = |name: &String| {
        let count = count_stored_rows(rows, snapshot, name)?;
        let times = snapshot.object_times(name, &rows.tenant);
        Some(count as f64 * length(times.intersect(range)) / length(times).max(1.0))
    };
    snapshot.objects.iter().filter_map(of_object).sum()
}

fn summarize_group(
    tenant_rows: &TenantRows,
    SummarizedGroup { rows, times, may_hide_rows }: &SummarizedGroup,
    request: &SummaryRequest,
    wanted: &LineSelection,
    hidden: &Arc<HiddenRows>,
    builder: &mut SummaryBuilder,
) -> Result<Arc<LogSummary>, QueryError> {
    let resolution = if request.zooms_into(*times) { 1 } else { usual_resolution(&rows.reader) };
    if *may_hide_rows {
        tenant_rows.backends.missed_shortcuts.filtered_groups.fetch_add(1, Relaxed);
        let visible = RowMask::new(Some(hidden.clone())).read(rows.name.clone(), rows.pages(wanted), TimeGrid::ALL);
        return summarize_rows(&tenant_rows.budget, visible, resolution, builder);
    }
    let repeats = rows.reader.repeats_of(rows.first_group).to_vec();
    let key = SummaryKey {
        tenant: tenant_rows.tenant.clone(),
        object: rows.name.clone(),
        place: SummaryPlace::RowGroup { group: rows.first_group, resolution, repeats },
    };
    let summarize =
        || summarize_whole_group(&tenant_rows.budget, &rows.reader, &rows.name, rows.first_group, resolution, builder);
    let cached = tenant_rows.backends.summaries.get_or_insert_with(&key, summarize)?;
    let summary = cached.decode().ok_or_else(|| QueryError::new(Reason::Internal, "a cached summary is malformed"))?;

    let oldest_ns = tenant_rows.retention.clip(*times).min;
    Ok(if oldest_ns > times.min { Arc::new(summary.without_lines_before(oldest_ns)) } else { summary })
}

/// Computes the cached value of a key. It takes nothing of a request, so that it cannot depend on one.
fn summarize_whole_group(
    budget: &ReadBudget,
    reader: &LogPartReader,
    object: &str,
    group: usize,
    resolution: i64,
    builder: &mut SummaryBuilder,
) -> Result<CachedSummary, QueryError> {
    if resolution == COARSE_RESOLUTION_SECONDS
        && !reader.has_repeats(group)
        && let Some(summary) = read_stored_summary(reader, object, group)
    {
        return Ok(CachedSummary::Decoded(Arc::new(summary)));
    }

    let all_streams = reader.match_streams(&[]).into();
    let pages = reader.pages_of_streams(all_streams, &LineSelection::all(), group..group + 1);
    let summary =
        summarize_rows(budget, RowMask::default().read(object.into(), pages, TimeGrid::ALL), resolution, builder)?;
    let is_small = reader.rows() <= MAX_UNSUMMARIZED_ROWS;
    Ok(if is_small { CachedSummary::encode(&summary) } else { CachedSummary::Decoded(summary) })
}

fn summarize_rows(
    budget: &ReadBudget,
    rows: RowProducer<'_>,
    resolution: i64,
    builder: &mut SummaryBuilder,
) -> Result<Arc<LogSummary>, QueryError> {
    consume_rows(rows, |batch| {
        budget.check()?;
        Ok::<(), QueryError>(builder.add_rows(batch, resolution)?)
    })?;
    Ok(Arc::new(builder.finish()))
}

/// Returns `None` after an error too: the rows may still be readable, and otherwise their error is reported.
fn read_stored_summary(reader: &LogPartReader, object: &str, group: usize) -> Option<LogSummary> {
    read_summary(reader, group).unwrap_or_else(|error| {
        if let LogStoreError::Corrupt { why } = error {
            tracing::warn!(object, group, why, "damaged summary; reading the rows instead");
        }
        None
    })
}
