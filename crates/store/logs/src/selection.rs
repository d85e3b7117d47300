//! Which log lines a reader returns.

pub use log_columns::LineSelection;
use model::TimeRange;
use std::collections::BinaryHeap;

/// Tracks the newest (or oldest) `limit` rows seen so far, to tell when the remaining ones cannot matter.
pub(crate) struct RowQuota {
    limit: usize,
    newest_first: bool,
    /// Distances of the best rows so far, the largest on top.
    best_distances: BinaryHeap<i64>,
}

impl RowQuota {
    pub fn new(limit: usize, newest_first: bool) -> RowQuota {
        RowQuota { limit, newest_first, best_distances: BinaryHeap::new() }
    }

    pub fn is_newest_first(&self) -> bool {
        self.newest_first
    }

    /// Returns how far a time is from the wanted end of the range.
    fn distance(&self, time: i64) -> i64 {
        if self.newest_first { !time } else { time }
    }

    /// Returns the time in a span that is closest to the wanted end.
    pub fn best_time(&self, times: TimeRange) -> i64 {
        if self.newest_first { times.max } else { times.min }
    }

    /// Returns the sort key by which spans of rows should be read.
    pub fn rank(&self, times: TimeRange) -> i64 {
        self.distance(self.best_time(times))
    }

    pub fn add_row(&mut self, time: i64) {
        if self.limit == usize::MAX {
            return; // only the order matters
        }
        let distance = self.distance(time);
        if self.best_distances.len() < self.limit {
            self.best_distances.push(distance);
        } else if self.best_distances.peek().is_some_and(|farthest| distance < *farthest) {
            self.best_distances.pop();
            self.best_distances.push(distance);
        }
    }

    /// Returns whether rows of this span can still be among the wanted ones.
    pub fn may_need(&self, times: TimeRange) -> bool {
        self.best_distances.len() < self.limit
            || self.best_distances.peek().is_some_and(|farthest| self.rank(times) <= *farthest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_quota_excludes_rows_beyond_its_limit() {
        let mut newest = RowQuota::new(2, true);
        assert!(newest.may_need(TimeRange::new(0, 1)));
        [5, 9, 7].into_iter().for_each(|time| newest.add_row(time));
        assert!(newest.may_need(TimeRange::new(0, 7)));
        assert!(!newest.may_need(TimeRange::new(0, 6)));
        assert!(newest.rank(TimeRange::new(0, 9)) < newest.rank(TimeRange::new(0, 8)));
        let mut oldest = RowQuota::new(1, false);
        [i64::MAX, 3].into_iter().for_each(|time| oldest.add_row(time));
        assert!(oldest.may_need(TimeRange::new(3, 9)));
        assert!(!oldest.may_need(TimeRange::new(4, 9)));
    }
}
