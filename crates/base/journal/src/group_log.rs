//! The index of one group's log in memory: the location and term of each entry.

use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

/// The location of an entry's record. It takes twelve bytes per entry. Terms are stored as runs, because they rarely
/// change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RecordLocation {
    pub segment: u32,
    pub offset: u32,
    /// Length of the payload.
    pub len: u32,
}

/// The number of live entries in each file, and the files whose number dropped to zero.
#[derive(Debug, Default)]
pub(crate) struct EntryCounts {
    entries: BTreeMap<u32, u64>,
    pub unused: Vec<u32>,
}

impl EntryCounts {
    pub(crate) fn count(&self, segment: u32) -> u64 {
        self.entries.get(&segment).copied().unwrap_or(0)
    }

    pub(crate) fn total(&self) -> u64 {
        self.entries.values().sum()
    }

    /// The oldest file with a live entry.
    pub(crate) fn oldest(&self) -> Option<u32> {
        self.entries.first_key_value().map(|(segment, _)| *segment)
    }

    fn add(&mut self, place: RecordLocation) {
        *self.entries.entry(place.segment).or_insert(0) += 1;
    }

    fn remove(&mut self, place: RecordLocation) {
        if let Some(count) = self.entries.get_mut(&place.segment) {
            *count -= 1;
            if *count == 0 {
                self.entries.remove(&place.segment);
                self.unused.push(place.segment);
            }
        }
    }
}

/// Holds the entries `first..=last`. While a journal is being opened, `places` may be incomplete or have gaps, because
/// files were removed whose entries a later record released.
#[derive(Debug)]
pub(crate) struct GroupIndex {
    pub hard_state: Option<Bytes>,
    pub first: u64,
    pub last: u64,
    /// The index of `places[0]`.
    base: u64,
    places: VecDeque<RecordLocation>,
    /// First index and term of each run of entries with one term.
    terms: VecDeque<(u64, u64)>,
}

impl Default for GroupIndex {
    fn default() -> GroupIndex {
        GroupIndex { hard_state: None, first: 1, last: 0, base: 1, places: VecDeque::new(), terms: VecDeque::new() }
    }
}

/// The location of an entry whose file was removed. Files are numbered from 1.
const REMOVED_FILE: RecordLocation = RecordLocation { segment: 0, offset: 0, len: 0 };

impl GroupIndex {
    /// Whether the log never had an entry. The first entry may then have any index.
    pub(crate) fn is_new(&self) -> bool {
        self.first == 1 && self.last == 0
    }

    pub(crate) fn place(&self, index: u64) -> Option<RecordLocation> {
        let held = (self.first..=self.last).contains(&index);
        let at = index.checked_sub(self.base).filter(|_| held)?;
        self.places.get(usize::try_from(at).ok()?).copied()
    }

    /// The entry whose record is at this position. Later entries of a log are always at later positions.
    pub(crate) fn index_at(&self, segment: u32, offset: u32) -> Option<u64> {
        let at = self.places.binary_search_by_key(&(segment, offset), |place| (place.segment, place.offset)).ok()?;
        Some(self.base + at as u64)
    }

    /// The locations of all entries, in log order.
    pub(crate) fn places(&self) -> impl Iterator<Item = RecordLocation> {
        self.places.iter().copied()
    }

    pub(crate) fn term(&self, index: u64) -> Option<u64> {
        self.place(index)?;
        let after = self.terms.partition_point(|(start, _)| *start <= index);
        self.terms.get(after.checked_sub(1)?).map(|(_, term)| *term)
    }

    /// Whether the location of every entry is known.
    pub(crate) fn is_complete(&self) -> bool {
        let known = self.base <= self.first && self.end() > self.last && !self.places.contains(&REMOVED_FILE);
        self.last < self.first || known
    }

    /// One past the last index with a location.
    fn end(&self) -> u64 {
        self.base + self.places.len() as u64
    }

    /// Removes the entries from `index` on.
    pub(crate) fn truncate(&mut self, index: u64, holds: &mut EntryCounts) {
        while self.end() > index
            && let Some(place) = self.places.pop_back()
        {
            holds.remove(place);
        }
        while self.terms.back().is_some_and(|(start, _)| *start >= index) {
            self.terms.pop_back();
        }
        self.last = self.last.min(index.saturating_sub(1));
    }

    /// Adds the entry `index` and removes all entries from there on.
    pub(crate) fn push(&mut self, index: u64, place: RecordLocation, term: u64, holds: &mut EntryCounts) {
        if self.is_new() {
            self.first = index;
        }
        self.truncate(index, holds);
        if self.places.is_empty() {
            self.clear(index, holds);
        }
        while self.end() < index {
            self.places.push_back(REMOVED_FILE);
        }
        self.places.push_back(place);
        holds.add(place);
        if self.terms.back().is_none_or(|(_, last)| *last != term) {
            self.terms.push_back((index, term));
        }
        self.last = index;
    }

    /// Removes the entries up to `through`, but keeps the end of the log.
    pub(crate) fn compact(&mut self, through: u64, holds: &mut EntryCounts) {
        let through = through.min(self.last);
        if through < self.first {
            return;
        }
        self.first = through + 1;
        while self.base <= through
            && let Some(place) = self.places.pop_front()
        {
            holds.remove(place);
            self.base += 1;
        }
        while self.terms.get(1).is_some_and(|(start, _)| *start <= self.first) {
            self.terms.pop_front();
        }
        if self.places.is_empty() {
            self.clear(self.first, holds);
        }
        if self.places.capacity() > 1024 + 4 * self.places.len() {
            self.places.shrink_to(2 * self.places.len());
        }
    }

    /// Empties the log; the next entry has the index `next`.
    pub(crate) fn reset(&mut self, next: u64, holds: &mut EntryCounts) {
        self.clear(next, holds);
        self.first = next;
        self.last = next - 1;
    }

    /// Sets the bounds that a file recorded, whatever entries are known.
    pub(crate) fn set_bounds(&mut self, first: u64, last: u64, holds: &mut EntryCounts) {
        self.truncate(last.saturating_add(1), holds);
        self.compact(first.saturating_sub(1), holds);
        self.first = first;
        self.last = last;
    }

    fn clear(&mut self, base: u64, holds: &mut EntryCounts) {
        for place in self.places.drain(..) {
            holds.remove(place);
        }
        self.terms.clear();
        self.base = base;
    }

    /// The indexes of the log's last entries that are in the newest file.
    pub(crate) fn indexes_in_newest(&self, segment: u32) -> Range<u64> {
        let count = self.places.iter().rev().take_while(|place| place.segment == segment).count() as u64;
        self.end() - count..self.end()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(segment: u32) -> RecordLocation {
        RecordLocation { segment, offset: 0, len: 0 }
    }

    /// (index, term, segment) pushed one by one.
    fn check(pushed: &[(u64, u64, u32)], bounds: (u64, u64), terms: &[(u64, Option<u64>)], idle: &[u32]) {
        let mut log = GroupIndex::default();
        let mut holds = EntryCounts::default();
        for (index, term, segment) in pushed {
            log.push(*index, place(*segment), *term, &mut holds);
        }
        assert_eq!((log.first, log.last), bounds);
        assert!(log.is_complete());
        for (index, term) in terms {
            assert_eq!(log.term(*index), *term, "term of {index}");
        }
        assert_eq!(holds.unused, idle);
        assert_eq!(holds.total(), log.last + 1 - log.first);
    }

    #[test]
    fn entries_replace_what_was_there_and_after() {
        check(&[(1, 1, 1), (2, 1, 1), (3, 2, 1)], (1, 3), &[(0, None), (2, Some(1)), (3, Some(2)), (4, None)], &[]);
        check(&[(5, 1, 1), (6, 1, 1)], (5, 6), &[(4, None), (5, Some(1))], &[]);
        check(&[(1, 1, 1), (2, 1, 2), (3, 1, 2), (2, 2, 3)], (1, 2), &[(1, Some(1)), (2, Some(2)), (3, None)], &[2]);
        check(&[(1, 1, 1), (1, 2, 2)], (1, 1), &[(1, Some(2))], &[1]);
    }

    #[test]
    fn compaction_keeps_the_end_and_the_terms() {
        let mut log = GroupIndex::default();
        let mut holds = EntryCounts::default();
        for index in 1..=10 {
            log.push(index, place(index as u32 / 4 + 1), index / 3, &mut holds);
        }
        log.compact(5, &mut holds);
        assert_eq!((log.first, log.last, log.term(5), log.term(6), log.term(8)), (6, 10, None, Some(2), Some(2)));
        assert_eq!(holds.unused, [1]);
        log.compact(99, &mut holds);
        assert_eq!((log.first, log.last, holds.total()), (11, 10, 0));
        log.push(11, place(9), 4, &mut holds);
        assert_eq!((log.first, log.last, log.term(11)), (11, 11, Some(4)));
        log.reset(100, &mut holds);
        assert_eq!((log.first, log.last, log.is_complete()), (100, 99, true));
        assert_eq!(log.indexes_in_newest(9), 100..100);
    }

    #[test]
    fn bounds_without_places_are_incomplete() {
        let mut log = GroupIndex::default();
        let mut holds = EntryCounts::default();
        log.set_bounds(3, 9, &mut holds);
        assert!(!log.is_complete());
        log.push(6, place(2), 1, &mut holds);
        log.set_bounds(3, 6, &mut holds);
        assert!(!log.is_complete());
        log.compact(5, &mut holds);
        assert!(log.is_complete());
        assert_eq!(log.place(6), Some(place(2)));

        // The file with 7 to 9 was removed, because 7 was replaced later.
        log.set_bounds(6, 9, &mut holds);
        log.push(10, place(3), 1, &mut holds);
        assert!(!log.is_complete());
        log.push(7, place(4), 2, &mut holds);
        assert!(log.is_complete());
        assert_eq!((log.place(6), log.place(7), log.last), (Some(place(2)), Some(place(4)), 7));
    }
}
