//! Reads the times and the fingerprints of the rows that a stream has in a row group.

use crate::error::LogStoreError;
use crate::reader::{GroupTimes, RowGroupRange, StreamRun, VisitedRows};
use model::{LogPage, TimeRange};
use std::collections::VecDeque;
use std::ops::ControlFlow;

/// The streams of a row group are read one after the other, also those of its neighbours.
const MAX_OPEN_GROUPS: usize = 4;

#[derive(Debug, thiserror::Error)]
#[error("cannot compare the lines of {object}: {source}")]
pub struct RunReadError {
    pub object: String,
    pub source: LogStoreError,
}

impl RunReadError {
    pub(super) fn in_object(name: &str) -> impl Fn(LogStoreError) -> RunReadError {
        move |source| RunReadError { object: name.to_owned(), source }
    }
}

/// A run in one of the ranges of a [`RunReader`].
pub struct StoredRun {
    pub range_index: usize,
    pub run: StreamRun,
}

/// Reads the runs of some row groups.
pub struct RunReader {
    pub row_groups: Vec<RowGroupRange>,
    /// The times of the row groups that were opened last, by range and row group.
    open_groups: VecDeque<((usize, usize), GroupTimes)>,
}

/// Returns a hash of stream, time, line and metadata.
pub fn row_fingerprint(stream: u128, page: &LogPage, row: usize) -> u128 {
    stream ^ page.line_hash(row) ^ page.times[row] as u128
}

impl RunReader {
    pub fn new(row_groups: Vec<RowGroupRange>) -> RunReader {
        RunReader { row_groups, open_groups: VecDeque::new() }
    }

    /// Returns the sorted times of a run within a range.
    pub fn read_times(&mut self, stored: &StoredRun, range: TimeRange) -> Result<Vec<i64>, RunReadError> {
        Ok(self.locate_times(stored, range)?.1)
    }

    /// Returns the number of a run's first row at a time, within its row group.
    pub(super) fn find_row(&mut self, stored: &StoredRun, time: i64) -> Result<u32, RunReadError> {
        Ok(self.locate_times(stored, TimeRange::new(time, time))?.0)
    }

    fn locate_times(&mut self, stored: &StoredRun, range: TimeRange) -> Result<(u32, Vec<i64>), RunReadError> {
        let StoredRun { range_index, run } = stored;
        let RowGroupRange { name, reader, .. } = &self.row_groups[*range_index];
        let failed = RunReadError::in_object(name);
        let group = (*range_index, run.group);
        let position = match self.open_groups.iter().position(|(open, _)| *open == group) {
            Some(position) => position,
            None => {
                self.open_groups.truncate(MAX_OPEN_GROUPS - 1);
                self.open_groups.push_front((group, reader.open_times(run.group).map_err(&failed)?));
                0
            }
        };
        self.open_groups[position].1.rows_within(run, range).map_err(failed)
    }

    /// Returns the fingerprints of a run's rows at some sorted times, each after its distance from the first of these
    /// rows. No other line is built.
    pub fn read_rows(&self, stored: &StoredRun, times: &[i64]) -> Result<Vec<(u32, u128)>, RunReadError> {
        let StoredRun { range_index, run } = stored;
        let RowGroupRange { name, reader, .. } = &self.row_groups[*range_index];
        let mut found = Vec::new();
        let Some((first, last)) = times.first().zip(times.last()) else { return Ok(found) };

        let mut rows_before = 0;
        let visited = reader.run_pages(run, TimeRange::new(*first, *last)).visit(|visited| {
            let VisitedRows::Stored(batch) = visited else { return ControlFlow::Continue(()) };
            let numbered = (0..).zip(batch.times()).filter(|(_, time)| times.binary_search(time).is_ok());
            let rows: Vec<u32> = numbered.map(|(row, _)| row).collect();
            if !rows.is_empty() {
                // The reader keeps the cause of a failure, and returns it.
                let Ok(page) = batch.read_rows(&rows) else { return ControlFlow::Break(()) };
                let stream = page.labels.id().0;
                for (position, row) in rows.iter().enumerate() {
                    found.push((rows_before + row, row_fingerprint(stream, &page, position)));
                }
            }
            rows_before += batch.times().len() as u32;
            ControlFlow::Continue(())
        });
        visited.map_err(RunReadError::in_object(name))?;
        Ok(found)
    }
}
