//! Loads the span counts of parts.

use crate::error::QueryError;
use crate::object_cache::object_readers::VisibleSpanCounts;
use crate::read_control::parallel_reads::map_in_parallel;
use crate::read_control::read_budget::MemoryCharge;
use crate::rows::tenant_rows::TenantRows;
use model::TimeRange;
use span_metrics::{SpanCounts, SpanCountsBuilder};
use std::sync::Arc;
use stored_traces::{TracePart, column_error};

/// The counts of the visible spans of some parts, in their order. They are charged to the query until this is dropped.
pub struct LoadedSpanCounts {
    pub counts: Vec<Arc<SpanCounts>>,
    _charges: Vec<MemoryCharge>,
}

pub fn load_span_counts(rows: &TenantRows, parts: &[Arc<TracePart>]) -> Result<LoadedSpanCounts, QueryError> {
    let load = |part: &Arc<TracePart>| {
        rows.budget.check()?;
        let counts = cached_counts(rows, part).map_or_else(|| read_counts(rows, part), Ok)?;
        let mut charge = rows.budget.charge();
        charge.add(counts.memory_bytes())?;
        Ok((counts, charge))
    };
    let loaded = map_in_parallel(parts, |part| cached_counts(rows, part).is_none(), load)?;
    let (counts, charges) = loaded.into_iter().unzip();
    Ok(LoadedSpanCounts { counts, _charges: charges })
}

fn cached_counts(rows: &TenantRows, part: &TracePart) -> Option<Arc<SpanCounts>> {
    let cached = rows.backends.object_readers.span_counts.get(&(part.name()?.to_owned(), rows.tenant.clone()))?;
    let is_valid = match &cached.conditions {
        Some(conditions) => *conditions == counting_conditions(rows, part, cached.times),
        None => !part.hidden().may_hide(cached.times),
    };
    is_valid.then(|| cached.counts.clone())
}

/// Describes all that [`count_visible_spans`] depends on besides the part, whose spans start within `times`.
fn counting_conditions(rows: &TenantRows, part: &TracePart, times: TimeRange) -> String {
    let hidden = part.hidden().describe_within(times);
    format!("{hidden}{:?} {:?}", rows.retention.clip(times), rows.limits.traces.dimensions)
}

fn read_counts(rows: &TenantRows, part: &Arc<TracePart>) -> Result<Arc<SpanCounts>, QueryError> {
    let stored = read_section(part)?;
    let times = stored.as_ref().map_or(part.starts(), SpanCounts::time_range);
    let (counts, conditions) = match stored {
        Some(stored) if !part.hidden().may_hide(times) => (stored, None),
        stored => (count_visible_spans(rows, part, stored.as_ref())?, Some(counting_conditions(rows, part, times))),
    };
    let counts = Arc::new(counts);
    if let Some(name) = part.name() {
        let cached = VisibleSpanCounts { counts: counts.clone(), times, conditions };
        rows.backends.object_readers.span_counts.insert((name.to_owned(), rows.tenant.clone()), Arc::new(cached));
    }
    Ok(counts)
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
        let ranges = part.hidden().counted_ranges(TimeRange::ALL);
        ranges.into_iter().for_each(|range| builder.carry_sampled_out(stored, range));
    }
    Ok(builder.finish())
}
