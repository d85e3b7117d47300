//! Removes duplicate rows while a head is read. Only rows in time ranges that several batches of a stream share are
//! checked, so streams whose batches do not overlap cost nothing.

use crate::head::stream_key;
use hashbrown::{HashMap, HashSet};
use model::{LogPage, TimeRange};

/// Old rows are removed from the set only once it has more rows than this.
const MIN_ROWS_TO_CLEAN: usize = 1 << 16;

#[derive(Default)]
pub struct DuplicateFilter {
    /// By [`stream_key`].
    streams: HashMap<u64, BatchTimes>,
    /// Time, and a hash of stream, line and metadata.
    seen: HashSet<(i64, u64)>,
    /// Rows left after the last cleanup.
    rows_after_cleanup: usize,
}

/// The times of a stream's batches.
struct BatchTimes {
    all: TimeRange,
    /// Smallest range that includes all overlaps.
    overlapping: TimeRange,
}

impl DuplicateFilter {
    /// Registers a batch that will be read, with the time range of one of its streams.
    pub fn add_batch(&mut self, stream: u64, times: TimeRange) {
        let all = TimeRange::EMPTY;
        let overlapping = TimeRange::EMPTY;
        let own = self.streams.entry(stream).or_insert(BatchTimes { all, overlapping });
        if own.all.overlaps(times) {
            own.overlapping = own.overlapping.union(own.all.intersect(times));
        }
        own.all = own.all.union(times);
    }

    pub fn has_overlaps(&self) -> bool {
        self.streams.values().any(|times| !times.overlapping.is_empty())
    }

    /// Removes rows that occur twice in the page or were in an earlier one.
    pub fn filter_page(&mut self, page: &mut LogPage) {
        let shared =
            self.streams.get(&stream_key(page.labels.as_packed())).map_or(TimeRange::ALL, |times| times.overlapping);
        let times = &page.times;
        if times.is_sorted_by(|a, b| a < b) && !times.iter().any(|time| shared.contains(*time)) {
            return;
        }
        let is_sorted = times.is_sorted();
        let may_repeat = |row: usize| {
            let is_beside = |other: Option<&i64>| other == Some(&times[row]);
            let in_batch = is_beside(times.get(row + 1)) || row > 0 && is_beside(times.get(row - 1));
            !is_sorted || in_batch || shared.contains(times[row])
        };
        let stream = page.labels.id().0;
        let kept: Vec<usize> = (0..page.len())
            .filter(|row| !may_repeat(*row) || self.seen.insert((times[*row], (stream ^ page.line_hash(*row)) as u64)))
            .collect();
        if kept.len() < page.len() {
            *page = page.select_rows(kept);
        }
    }

    /// Forgets rows before `time`. No later page may have rows before it.
    pub fn forget_before(&mut self, time: i64) {
        if self.seen.len() > MIN_ROWS_TO_CLEAN.max(2 * self.rows_after_cleanup) {
            self.seen.retain(|(own, _)| *own >= time);
            self.rows_after_cleanup = self.seen.len();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Labels;

    #[test]
    fn only_duplicates_are_dropped() {
        let labels = Labels::from_pairs([("app", "a")]);
        let batches: [&[(i64, &str)]; 4] = [
            &[(1, "a"), (2, "b"), (2, "b")],
            &[(2, "b"), (2, "B"), (3, "c")],
            &[(9, "x"), (8, "y"), (9, "x")],
            &[(10, "z")],
        ];
        let mut filter = DuplicateFilter::default();
        for rows in batches {
            let times = rows.iter().fold(TimeRange::EMPTY, |all, (time, _)| all.union(TimeRange::new(*time, *time)));
            filter.add_batch(stream_key(labels.as_packed()), times);
        }
        assert!(filter.has_overlaps());
        let mut left = Vec::new();
        for rows in batches {
            let mut page = LogPage::new(labels.clone());
            rows.iter().for_each(|(time, line)| page.push(*time, line, Labels::empty()));
            filter.filter_page(&mut page);
            left.extend((0..page.len()).map(|row| page.line(row).to_owned()));
        }
        assert_eq!(left, ["a", "b", "B", "c", "x", "y", "z"]);
        assert!(!filter.seen.iter().any(|(time, _)| [1, 3, 10].contains(time)), "what cannot repeat is not remembered");
    }

    #[test]
    fn old_rows_are_forgotten() {
        let labels = Labels::from_pairs([("app", "a")]);
        let count = MIN_ROWS_TO_CLEAN as i64 + 1000;
        let mut filter = DuplicateFilter::default();
        (0..2).for_each(|_| filter.add_batch(stream_key(labels.as_packed()), TimeRange::new(0, count)));
        for time in 0..count {
            let mut page = LogPage::new(labels.clone());
            page.push(time, "line", Labels::empty());
            filter.forget_before(time);
            filter.filter_page(&mut page);
            assert!(!page.is_empty());
        }
        assert!(filter.seen.len() <= 1000);
    }
}
