//! Lists streams from rollups.

use super::source_runs::{SourceRun, read_stream_lists, remove_sources};
use crate::error::QueryError;
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use model::{Labels, Matcher, TimeRange};

/// Passes the matching streams of the objects that it removes from the snapshot, each at least once. Blocks.
pub fn visit_streams(
    rows: &TenantRows,
    snapshot: &mut RowSnapshot,
    matchers: &[Matcher],
    range: TimeRange,
    visit: &mut dyn FnMut(Labels) -> Result<(), QueryError>,
) -> Result<(), QueryError> {
    let runs = SourceRun::find(rows, &snapshot.catalog, &snapshot.objects)?;
    let mut answered = Vec::new();
    for frame in read_stream_lists(rows, &runs) {
        let (position, Some(mut list)) = frame? else { continue };
        list.streams.retain(|(labels, extent)| extent.times.overlaps(range) && Matcher::all_match(matchers, labels));

        // A stream with rows on both sides of the range may have none within it.
        if list.streams.iter().all(|(_, extent)| range.contains(extent.times.min) || range.contains(extent.times.max)) {
            list.streams.into_iter().try_for_each(|(labels, _)| visit(labels))?;
            answered.push(&runs[position]);
        }
    }
    remove_sources(&mut snapshot.objects, answered);
    Ok(())
}
