//! Passes the rows of log objects to the LogQL engine.

use eval::source::{RowBatch, RowSink};
use logs::{LogPageIter, LogStoreError, VisitedRows};
use std::ops::ControlFlow;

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
