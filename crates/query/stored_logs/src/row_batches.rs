//! Passes the rows of log objects to the LogQL engine.

use eval::source::{LogSelection, RowBatch, RowSink};
use logs::{LineSelection, LogPageIter, LogStoreError, VisitedRows};
use std::ops::ControlFlow;

/// Returns what the store needs to know of an engine's selection.
pub fn line_selection(selection: &LogSelection) -> LineSelection {
    let LogSelection { matchers, range, contains, needs_lines, hints, .. } = selection.clone();
    LineSelection { matchers, range, contains, needs_lines, hints, level_fields: None }
}

/// Sends the selected rows of one object to `take`. Returns whether more rows are wanted.
pub fn produce_rows(pages: LogPageIter, take: RowSink<'_>) -> Result<ControlFlow<()>, LogStoreError> {
    let mut flow = ControlFlow::Continue(());
    pages.visit(|rows| {
        flow = take(match rows {
            VisitedRows::Counts(counted) => RowBatch::Counted(counted),
            VisitedRows::Stored(batch) => RowBatch::Stored(batch),
        });
        flow
    })?;
    Ok(flow)
}

#[cfg(test)]
mod generator;
#[cfg(test)]
mod tests;
