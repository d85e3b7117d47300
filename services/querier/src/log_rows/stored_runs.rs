//! Reads the times and the fingerprints of the rows that a stream has in a row group.

use crate::error::{QueryError, in_object};
use crate::log_rows::row_group_ranges::RowGroupRange;
use logs::{GroupTimes, StreamRun};
use model::{LogPage, TimeRange};
use std::collections::{HashSet, VecDeque};

/// The maximum number of ranges that cover a list of times.
const MAX_TIME_RANGES: i64 = 8;
/// The streams of a row group are read one after the other, also those of its neighbours.
const MAX_OPEN_GROUPS: usize = 4;

/// The time, and a hash of stream, line and metadata.
pub type RowFingerprint = (i64, u128);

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

pub fn row_fingerprint(stream: u128, page: &LogPage, row: usize) -> RowFingerprint {
    (page.times[row], stream ^ page.line_hash(row))
}

impl RunReader {
    pub fn new(row_groups: Vec<RowGroupRange>) -> RunReader {
        RunReader { row_groups, open_groups: VecDeque::new() }
    }

    /// Returns the sorted times of a run within a range.
    pub fn read_times(&mut self, stored: &StoredRun, range: TimeRange) -> Result<Vec<i64>, QueryError> {
        let StoredRun { range_index, run } = stored;
        let RowGroupRange { name, reader, .. } = &self.row_groups[*range_index];
        let group = (*range_index, run.group);
        let position = match self.open_groups.iter().position(|(open, _)| *open == group) {
            Some(position) => position,
            None => {
                self.open_groups.truncate(MAX_OPEN_GROUPS - 1);
                self.open_groups.push_front((group, reader.open_times(run.group).map_err(in_object(name))?));
                0
            }
        };
        self.open_groups[position].1.times_within(run, range).map_err(in_object(name))
    }

    /// Returns the rows of a run at some sorted times.
    pub fn read_rows(&self, stored: &StoredRun, times: &[i64]) -> Result<HashSet<RowFingerprint>, QueryError> {
        let StoredRun { range_index, run } = stored;
        let RowGroupRange { name, reader, .. } = &self.row_groups[*range_index];
        let mut rows = HashSet::new();
        for page in cover_times(times).flat_map(|range| reader.run_pages(run, range)) {
            let page = page.map_err(in_object(name))?;
            let stream = page.labels.id().0;
            let wanted = (0..page.len()).filter(|row| times.binary_search(&page.times[*row]).is_ok());
            rows.extend(wanted.map(|row| row_fingerprint(stream, &page, row)));
        }
        Ok(rows)
    }
}

/// Returns a few ranges that cover sorted times without the widest gaps, because a late row may be far from all others.
fn cover_times(times: &[i64]) -> impl Iterator<Item = TimeRange> {
    let all = times.first().zip(times.last()).map_or(0, |(first, last)| last.saturating_sub(*first));
    let near = times.chunk_by(move |a, b| b.saturating_sub(*a) <= all / MAX_TIME_RANGES);
    near.map(|near| TimeRange::new(near[0], near[near.len() - 1]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_distant_time_gets_its_own_range() {
        let check = |times: &[i64], want: &[(i64, i64)]| {
            let found: Vec<(i64, i64)> = cover_times(times).map(|range| (range.min, range.max)).collect();
            assert_eq!(found, want);
        };
        check(&[], &[]);
        check(&[5], &[(5, 5)]);
        check(&[1, 1000, 1001, 1005, 1010], &[(1, 1), (1000, 1010)]);
        check(&[i64::MIN, i64::MAX], &[(i64::MIN, i64::MIN), (i64::MAX, i64::MAX)]);
    }
}
