//! Reads the summaries that are stored with row groups.
//!
//! A stored summary only saves time. Where it is missing, damaged or of another version, queriers compute it.

use crate::row_batches::produce_rows;
use insights::{COARSE_RESOLUTION_SECONDS, LogSummary, SUMMARY_VERSION, SummaryBuilder};
use logs::{LineSelection, LogPartReader, LogStoreError};
use std::ops::ControlFlow;

pub use logs::MAX_UNSUMMARIZED_ROWS;

/// Returns the stored summary of a row group, by the minute. `None` if it has none of this version.
///
/// # Errors
/// The summary cannot be read, or is damaged.
pub fn read_summary(reader: &LogPartReader, group: usize) -> Result<Option<LogSummary>, LogStoreError> {
    let Some(columns) = reader.summary_columns(group, SUMMARY_VERSION)? else { return Ok(None) };
    let summary = LogSummary::decode(&columns, reader.group_streams(group)?);
    summary.map(Some).ok_or(LogStoreError::Corrupt { why: "the summary of a row group is malformed" })
}

/// Returns the seconds by which the lines of a part are counted, unless a request zooms in.
pub fn usual_resolution(reader: &LogPartReader) -> i64 {
    if reader.rows() <= MAX_UNSUMMARIZED_ROWS { 1 } else { COARSE_RESOLUTION_SECONDS }
}

/// Returns the summary of a row group in the [`usual_resolution`]: the stored one if it is of this version.
pub(crate) fn read_or_compute_summary(reader: &LogPartReader, group: usize) -> Result<LogSummary, LogStoreError> {
    let resolution = usual_resolution(reader);
    if resolution == COARSE_RESOLUTION_SECONDS
        && let Ok(Some(summary)) = read_summary(reader, group)
    {
        return Ok(summary);
    }

    let mut builder = SummaryBuilder::default();
    // If rows cannot be read, the scan fails with the cause.
    let _ = produce_rows(reader.pages_in_groups(&LineSelection::all(), group..group + 1), &mut |rows| {
        builder.add_rows(rows, resolution).map_or(ControlFlow::Break(()), ControlFlow::Continue)
    })?;
    Ok(builder.finish())
}

#[cfg(test)]
mod tests;
