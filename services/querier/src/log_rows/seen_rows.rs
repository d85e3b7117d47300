//! Fingerprints of the newest rows that a tail has read, to recognize them again.

use model::LogPage;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

/// The number of fingerprints, which take about 40 bytes each.
const MAX_SEEN_ROWS: usize = 100_000;

#[derive(Debug)]
pub struct SeenRows {
    rows: BTreeSet<(i64, u64)>,
    /// Fingerprints recorded since the last `commit`.
    uncommitted: Vec<(i64, u64)>,
    /// All rows read with this time or later are remembered.
    floor: i64,
}

impl Default for SeenRows {
    fn default() -> SeenRows {
        SeenRows { rows: BTreeSet::new(), uncommitted: Vec::new(), floor: i64::MIN }
    }
}

fn fingerprint(page: &LogPage, row: usize) -> (i64, u64) {
    let mut hasher = DefaultHasher::new();
    page.labels.packed().hash(&mut hasher);
    page.line(row).hash(&mut hasher);
    page.metadata(row).map_or(&[][..], |metadata| metadata.packed()).hash(&mut hasher);
    (page.times[row], hasher.finish())
}

impl SeenRows {
    pub fn record(&mut self, page: &LogPage) {
        for row in 0..page.len() {
            if page.times[row] < self.floor {
                continue;
            }
            let own = fingerprint(page, row);
            if self.rows.insert(own) {
                self.uncommitted.push(own);
            }
            if self.rows.len() > MAX_SEEN_ROWS
                && let Some((time, _)) = self.rows.pop_first()
            {
                self.forget_before(time.saturating_add(1));
            }
        }
    }

    /// Confirms that the recorded rows were returned.
    pub fn commit(&mut self) {
        self.uncommitted.clear();
    }

    /// Forgets the rows recorded since the last `commit`. They were not returned and will be read again.
    pub fn rollback(&mut self) {
        for own in self.uncommitted.drain(..) {
            self.rows.remove(&own);
        }
    }

    /// Removes rows that are known to have been read.
    pub fn remove_seen(&self, page: LogPage) -> LogPage {
        let new: Vec<usize> = (0..page.len()).filter(|row| !self.rows.contains(&fingerprint(&page, *row))).collect();
        if new.len() == page.len() { page } else { page.select_rows(new) }
    }

    /// Whether a row has certainly not been read.
    pub fn is_new(&self, page: &LogPage, row: usize) -> bool {
        page.times[row] >= self.floor && !self.rows.contains(&fingerprint(page, row))
    }

    /// Forgets rows before `time`. They are no longer reported as new.
    pub fn forget_before(&mut self, time: i64) {
        if time > self.floor {
            self.floor = time;
            self.rows = self.rows.split_off(&(time, 0));
        }
    }

    /// Assumes that only the newest `count` rows are complete, and forgets those before them.
    pub fn keep_newest(&mut self, count: usize) {
        if let Some((time, _)) = self.rows.iter().rev().nth(count.saturating_sub(1)) {
            self.forget_before(time.saturating_add(1));
        }
    }

    /// Returns the time from which rows are remembered.
    pub fn floor(&self) -> i64 {
        self.floor
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Labels;

    fn page(rows: &[(i64, &str)]) -> LogPage {
        let mut page = LogPage::new(Labels::from_pairs([("a", "1")]));
        rows.iter().for_each(|(time, line)| page.push(*time, line, Labels::empty()));
        page
    }

    #[test]
    fn known_rows_are_recognized_and_forgotten_ones_are_not_new() {
        let mut seen = SeenRows::default();
        let rows = page(&[(1, "a"), (2, "b"), (2, "c"), (3, "d")]);
        seen.record(&rows);
        let others = page(&[(1, "A"), (2, "b"), (2, "C"), (3, "D")]);
        let new = |seen: &SeenRows| (0..4).map(|row| seen.is_new(&others, row)).collect::<Vec<_>>();
        assert_eq!(new(&seen), [true, false, true, true]);
        assert_eq!(seen.remove_seen(others.clone()), others.select_rows([0, 2, 3]));
        seen.commit();
        seen.record(&page(&[(2, "C"), (2, "b")]));
        seen.rollback();
        assert_eq!(new(&seen), [true, false, true, true]);
        seen.keep_newest(2);
        assert_eq!((new(&seen), seen.floor()), (vec![false, false, false, true], 3));
    }

    #[test]
    fn the_number_of_fingerprints_is_limited() {
        let mut seen = SeenRows::default();
        for time in 0..MAX_SEEN_ROWS as i64 + 10 {
            seen.record(&page(&[(time, "x")]));
        }
        assert!(seen.rows.len() <= MAX_SEEN_ROWS && seen.floor() == 10, "{} {}", seen.rows.len(), seen.floor());
        assert!(!seen.is_new(&page(&[(9, "y")]), 0) && seen.is_new(&page(&[(10, "y")]), 0));
    }
}
