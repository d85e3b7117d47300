//! Stores the summaries of row groups in their part, and reads them back.
//!
//! A stored summary only saves time. Where it is missing, damaged or of another version, queriers compute it.

use crate::templated_rows::{produce_rows, source_error};
use block::{MemorySections, TenantPart};
use eval::source::SourceError;
use insights::{COARSE_RESOLUTION_SECONDS, LogSummary, SUMMARY_VERSION, SummaryBuilder};
use logs::{LineSelection, LogPartReader, LogStoreError, SummarySectionBuilder};
use std::ops::ControlFlow;
use std::sync::Arc;

/// Parts with up to this many rows have no stored summaries. Queriers count their lines by the second, in a few
/// milliseconds.
pub const MAX_UNSUMMARIZED_ROWS: u64 = 10_000;
/// Summarizing fewer rows takes no longer than a request to the object store.
const MIN_GROUP_ROWS: u64 = 256;
/// A summary is left out if its rows take less than this many times its bytes.
const MIN_SIZE_RATIO: u64 = 8;

/// Adds summaries by the minute to a part of logs that was just encoded. Takes CPU time for each row.
///
/// If that fails, the error is logged and the part stays as it is: its rows must be stored regardless.
pub fn add_summaries(mut part: TenantPart) -> TenantPart {
    if part.rows > MAX_UNSUMMARIZED_ROWS {
        match summarize_groups(&part) {
            Ok(section) => section.finish(&mut part),
            Err(error) => tracing::warn!(tenant = %part.tenant, error = error.text, "cannot summarize row groups"),
        }
    }
    part
}

/// Returns the stored summary of a row group, by the minute. `None` if it has none of this program's version.
///
/// # Errors
/// The summary cannot be read, or is damaged.
pub fn read_summary(reader: &LogPartReader, group: usize) -> Result<Option<LogSummary>, LogStoreError> {
    let Some(columns) = reader.summary_columns(group, SUMMARY_VERSION)? else { return Ok(None) };
    let summary = LogSummary::decode(&columns, reader.group_streams(group)?);
    summary.map(Some).ok_or(LogStoreError::Corrupt { why: "the summary of a row group is malformed" })
}

fn summarize_groups(part: &TenantPart) -> Result<SummarySectionBuilder, SourceError> {
    let reader = LogPartReader::open(Arc::new(MemorySections(part.sections.clone()))).map_err(source_error)?;
    let part_bytes: u64 = part.sections.iter().map(|(_, bytes)| bytes.len() as u64).sum();
    let mut section = SummarySectionBuilder::new(SUMMARY_VERSION).map_err(source_error)?;
    let mut builder = SummaryBuilder::default();
    for (group, rows) in reader.group_row_counts().enumerate() {
        if rows < MIN_GROUP_ROWS {
            section.skip_group();
            continue;
        }
        let summary = summarize_group(&reader, group, &mut builder)?;
        let max_bytes = part_bytes * rows / part.rows / MIN_SIZE_RATIO;
        section.add_group(&summary.encode(), max_bytes).map_err(source_error)?;
    }
    Ok(section)
}

/// The streams of the summary are those of [`LogPartReader::group_streams`], because rows are read in stored order.
fn summarize_group(
    reader: &LogPartReader,
    group: usize,
    builder: &mut SummaryBuilder,
) -> Result<LogSummary, SourceError> {
    let pages = reader.pages_in_groups(&LineSelection::all(), group..group + 1);
    let mut added = Ok(());
    let read = produce_rows(pages, 0, &mut |rows| {
        added = builder.add_rows(rows, COARSE_RESOLUTION_SECONDS);
        if added.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    read.map_err(source_error).and(added)?;
    Ok(builder.finish())
}

#[cfg(test)]
mod tests;
