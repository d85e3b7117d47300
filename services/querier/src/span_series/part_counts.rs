//! Loads the span counts of parts.

use crate::error::QueryError;
use crate::object_cache::object_readers::VisibleSpanCounts;
use crate::read_control::parallel_reads::{map_in_parallel, map_on_threads};
use crate::read_control::read_budget::MemoryCharge;
use crate::rows::tenant_rows::TenantRows;
use crate::trace_rows::trace_reader::TraceReader;
use model::TimeRange;
use span_metrics::{SpanCounts, SpanCountsBuilder};
use std::sync::Arc;
use stored_traces::{TracePart, column_error, traceql_error};

/// A query pairs all open ends of backlogs if it has this much memory for each, about twice what they take.
const QUERY_BYTES_PER_END: usize = 768;
/// How many parts are searched for repeated spans at a time.
const MAX_PARALLEL_SEARCHES: usize = 8;

/// The counts of the visible spans of some parts, in their order. They are charged to the query until this is dropped.
pub struct LoadedSpanCounts {
    pub counts: Vec<Arc<SpanCounts>>,
    /// For each part; see [`VisibleSpanCounts`].
    thinned_ends: Vec<usize>,
    charges: Vec<MemoryCharge>,
}

/// Returns parts of one tenant that have each span once, however often it was sent.
pub fn drop_repeats(parts: &[Arc<TracePart>]) -> Result<Vec<Arc<TracePart>>, QueryError> {
    let needs_reads = |part: &Arc<TracePart>| !part.has_cached_repeats(parts);
    let found = map_on_threads(MAX_PARALLEL_SEARCHES, parts, needs_reads, |part| Ok(part.find_repeats(parts)?))?;
    Ok(stored_traces::hide_repeats(parts, &found)?)
}

/// Loads counts that have all spans which end within `times`, and with `reads_calls` also their partners.
pub fn load_ending_counts(
    traces: &TraceReader,
    times: TimeRange,
    reads_calls: bool,
) -> Result<LoadedSpanCounts, QueryError> {
    let rows = traces.rows();
    let mut parts = drop_repeats(&traces.open_parts(times)?)?;
    let mut loaded = load_span_counts(rows, &parts)?;
    if !reads_calls {
        return Ok(loaded);
    }

    let wider = loaded.counts.iter().map(|counts| counts.widen_for_partners(times)).fold(times, TimeRange::union);
    if wider != times {
        drop(loaded);
        parts = drop_repeats(&traces.open_parts(wider)?)?;
        loaded = load_span_counts(rows, &parts)?;
    }

    if (loaded.thinned_ends.iter().sum::<usize>() * QUERY_BYTES_PER_END) as u64 <= rows.budget.limit() {
        for (position, part) in parts.iter().enumerate().filter(|(position, _)| loaded.thinned_ends[*position] > 0) {
            rows.budget.check()?;
            loaded.counts[position] = read_counts(rows, part)?.counts;
            loaded.charges[position].resize(loaded.counts[position].memory_bytes())?;
        }
    }
    Ok(loaded)
}

pub fn load_span_counts(rows: &TenantRows, parts: &[Arc<TracePart>]) -> Result<LoadedSpanCounts, QueryError> {
    let load = |part: &Arc<TracePart>| {
        rows.budget.check()?;
        let visible = cached_counts(rows, part).map_or_else(|| read_into_cache(rows, part), Ok)?;
        let mut charge = rows.budget.charge();
        charge.add(visible.counts.memory_bytes())?;
        Ok((visible.counts.clone(), visible.thinned_ends, charge))
    };
    let loaded = map_in_parallel(parts, |part| cached_counts(rows, part).is_none(), load)?;
    let (counts, thinned_ends, charges) = loaded.into_iter().collect();
    Ok(LoadedSpanCounts { counts, thinned_ends, charges })
}

fn cached_counts(rows: &TenantRows, part: &TracePart) -> Option<Arc<VisibleSpanCounts>> {
    let cached = rows.backends.object_readers.span_counts.get(part.name()?, &rows.tenant)?;
    let is_valid = match &cached.conditions {
        Some(conditions) => *conditions == counting_conditions(rows, part, cached.times),
        None => shows_all_spans(part, cached.times),
    };
    is_valid.then_some(cached)
}

fn shows_all_spans(part: &TracePart, times: TimeRange) -> bool {
    !part.hidden().may_hide(times) && part.repeats_hash().is_none()
}

/// Describes all that [`count_visible_spans`] depends on besides the part, whose spans start within `times`.
fn counting_conditions(rows: &TenantRows, part: &TracePart, times: TimeRange) -> String {
    let hidden = part.hidden().describe_within(times);
    format!("{hidden}{:?} {:?} {:?}", part.repeats_hash(), rows.retention.clip(times), rows.limits.traces.dimensions)
}

fn read_into_cache(rows: &TenantRows, part: &Arc<TracePart>) -> Result<Arc<VisibleSpanCounts>, QueryError> {
    let mut visible = read_counts(rows, part)?;
    visible.thinned_ends = Arc::make_mut(&mut visible.counts).thin_backlog();
    let visible = Arc::new(visible);
    if let Some(name) = part.name() {
        rows.backends.object_readers.span_counts.insert(name, &rows.tenant, visible.clone());
    }
    Ok(visible)
}

fn read_counts(rows: &TenantRows, part: &Arc<TracePart>) -> Result<VisibleSpanCounts, QueryError> {
    let stored = read_section(part)?;
    let times = stored.as_ref().map_or(part.starts(), SpanCounts::time_range);
    let (counts, conditions) = match stored {
        Some(stored) if shows_all_spans(part, times) => (stored, None),
        stored => (count_visible_spans(rows, part, stored.as_ref())?, Some(counting_conditions(rows, part, times))),
    };
    Ok(VisibleSpanCounts { counts: Arc::new(counts), thinned_ends: 0, times, conditions })
}

/// Returns `None` if the section is missing or of another version. Damage is an error, so that the part is salvaged:
/// only this section counts the spans that were sampled out.
fn read_section(part: &TracePart) -> Result<Option<SpanCounts>, QueryError> {
    let why = match part.reader().span_counts_section() {
        Ok(None) => return Ok(None),
        Ok(Some(bytes)) => match SpanCounts::decode(&bytes) {
            Ok(counts) => return Ok(Some(counts)),
            Err(error) => error.to_string(),
        },
        Err(error) => return Err(part.read_error(error).into()),
    };
    tracing::warn!(object = part.name(), why, "unreadable span counts; counting the rows instead");
    Ok(None)
}

fn count_visible_spans(
    rows: &TenantRows,
    part: &Arc<TracePart>,
    stored: Option<&SpanCounts>,
) -> Result<SpanCounts, QueryError> {
    let mut builder = SpanCountsBuilder::new(&rows.limits.traces.dimensions);
    for group in 0..part.row_groups().len() {
        builder.add_table(&*part.row_group(group)?).map_err(column_error)?;
    }
    if let Some(stored) = stored {
        let visible = stored.visible_sampled_out(part.hidden().selections(), TimeRange::ALL);
        builder.add_counts(&visible.map_err(traceql_error)?);
    }
    Ok(builder.finish())
}
