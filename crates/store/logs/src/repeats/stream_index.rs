//! Finds the earlier items of a stream whose times overlap some times.

use hashbrown::HashMap;
use model::TimeRange;

/// Items with a stream and a time range, in the order in which they were added. A lookup is quick if that is about the
/// order of their times.
pub struct StreamIndex<T> {
    entries: Vec<IndexEntry<T>>,
    /// The last entry of each stream, by its key.
    last_entries: HashMap<u64, usize>,
}

struct IndexEntry<T> {
    item: T,
    times: TimeRange,
    /// The previous entry of the same stream.
    previous: Option<usize>,
    /// The newest time of this and all previous entries of the stream.
    newest: i64,
}

impl<T> Default for StreamIndex<T> {
    fn default() -> StreamIndex<T> {
        StreamIndex { entries: Vec::new(), last_entries: HashMap::new() }
    }
}

impl<T> StreamIndex<T> {
    pub fn add(&mut self, stream: u64, times: TimeRange, item: T) {
        let previous = self.last_entries.insert(stream, self.entries.len());
        let newest = previous.map_or(times.max, |previous| self.entries[previous].newest.max(times.max));
        self.entries.push(IndexEntry { item, times, previous, newest });
    }

    /// Returns the items of a stream that overlap `times`, the last one first.
    pub fn overlapping(&self, stream: u64, times: TimeRange) -> impl Iterator<Item = &T> {
        let last = self.last_entries.get(&stream).map(|last| &self.entries[*last]);
        let earlier = std::iter::successors(last, |entry| Some(&self.entries[entry.previous?]));
        let candidates = earlier.take_while(move |entry| entry.newest >= times.min);
        candidates.filter(move |entry| entry.times.overlaps(times)).map(|entry| &entry.item)
    }

    pub fn memory_bytes(&self) -> usize {
        size_of::<IndexEntry<T>>() * self.entries.capacity() + self.last_entries.allocation_size()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_items_are_found_behind_late_ones() {
        let mut index = StreamIndex::default();
        for (item, (stream, min, max)) in
            [(1, 0, 10), (2, 0, 99), (1, 50, 60), (1, 5, 20), (1, 61, 70)].into_iter().enumerate()
        {
            index.add(stream, TimeRange::new(min, max), item);
        }
        for (stream, min, max, expected) in
            [(1, 10, 10, &[3, 0][..]), (1, 60, 61, &[4, 2]), (1, 21, 49, &[]), (1, 71, 99, &[]), (3, 0, 99, &[])]
        {
            assert_eq!(index.overlapping(stream, TimeRange::new(min, max)).copied().collect::<Vec<_>>(), expected);
        }
    }
}
