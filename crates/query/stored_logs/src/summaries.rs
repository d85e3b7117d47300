//! Reads the summaries that are stored with row groups.
//!
//! A stored summary only saves time. Where it is missing, damaged or of another version, queriers compute it.

use insights::{LogSummary, SUMMARY_VERSION};
use logs::{LogPartReader, LogStoreError};

pub use logs::MAX_UNSUMMARIZED_ROWS;

/// Returns the stored summary of a row group, by the minute. `None` if it has none of this program's version.
///
/// # Errors
/// The summary cannot be read, or is damaged.
pub fn read_summary(reader: &LogPartReader, group: usize) -> Result<Option<LogSummary>, LogStoreError> {
    let Some(columns) = reader.summary_columns(group, SUMMARY_VERSION)? else { return Ok(None) };
    let summary = LogSummary::decode(&columns, reader.group_streams(group)?);
    summary.map(Some).ok_or(LogStoreError::Corrupt { why: "the summary of a row group is malformed" })
}

#[cfg(test)]
mod tests;
