//! Answers a sum from the subtotals in a block of counts: its samples added up by the label of its partition.
//!
//! The top packages then take one series for each package, however many versions it has.

use crate::error::QueryError;
use crate::rows::tenant_rows::TenantRows;
use block::SegmentReader;
use control::catalog::counts::CountCell;
use integrity::LoadedObject;
use metrics::{MetricPartReader, SeriesProjection};
use model::labels::METRIC_NAME;
use model::{Matcher, SeriesSamples, TimeRange};

/// Whether a selection uses none of the labels that subtotals lack.
pub fn do_subtotals_suffice(cell: &CountCell, matchers: &[Matcher], projection: &SeriesProjection) -> bool {
    let (Some(names), Some(is_used)) = (&cell.labels, &projection.labels) else { return false };
    let mut lacking = names.iter().filter(|name| *name != METRIC_NAME && **name != cell.partition.label);
    lacking.all(|name| !is_used(name) && matchers.iter().all(|matcher| matcher.name != *name))
}

/// Whether the block's series have labels that subtotals lack.
pub fn has_further_labels(cell: &CountCell) -> bool {
    cell.labels.iter().flatten().any(|name| name != METRIC_NAME && *name != cell.partition.label)
}

/// Returns `None` if the block has none, or they are damaged. Its series then give the same sums. Blocks.
pub fn read_subtotals(
    rows: &TenantRows,
    name: &str,
    matchers: &[Matcher],
    range: TimeRange,
) -> Result<Option<Vec<SeriesSamples>>, QueryError> {
    let Some(reader) = rows.backends.object_readers.metrics(name, &rows.tenant, &rows.budget)? else { return Ok(None) };
    let Ok(Some(data)) = reader.subtotals() else { return Ok(None) };
    rows.budget.count_read(data.len() as u64);
    Ok(decode_subtotals(rows, LoadedObject { name: name.to_owned(), data }, matchers, range))
}

fn decode_subtotals(
    rows: &TenantRows,
    object: LoadedObject,
    matchers: &[Matcher],
    range: TimeRange,
) -> Option<Vec<SeriesSamples>> {
    let sections = SegmentReader::open(object).ok()?.tenant_sections(&rows.tenant)?;
    MetricPartReader::open(sections).ok()?.select(matchers, range).ok()?.map(Result::ok).collect()
}
