//! The row groups of an open object that a query selects.

use super::{LogPageIter, LogPartReader, StreamRun, StreamSpan};
use crate::selection::LineSelection;
use model::TimeRange;
use std::ops::Range;
use std::sync::Arc;

/// Consecutive row groups of an object.
#[derive(Clone)]
pub struct RowGroupRange<R = LogPartReader> {
    pub name: Arc<str>,
    pub reader: R,
    /// The index of the first row group, and how many rows the query may select in each.
    pub first_group: usize,
    pub group_rows: Vec<u64>,
    /// For each stream of the object, whether the query selects it.
    pub selected_streams: Arc<[bool]>,
}

impl RowGroupRange {
    /// Returns the row groups of an object that may have selected rows, or `None` if there are none.
    pub fn select(name: &str, reader: LogPartReader, selection: &LineSelection) -> Option<RowGroupRange> {
        let selected_streams: Arc<[bool]> = reader.match_streams(&selection.matchers).into();
        let rows = reader.estimate_rows(&selected_streams, selection.range);
        let first_group = rows.iter().position(|rows| *rows > 0)?;
        let end = rows.iter().rposition(|rows| *rows > 0)? + 1;
        Some(RowGroupRange {
            name: name.into(),
            reader,
            first_group,
            group_rows: rows[first_group..end].to_vec(),
            selected_streams,
        })
    }

    /// Returns the pages of the selected streams. Ignores `selection.matchers`.
    pub fn pages(&self, selection: &LineSelection) -> LogPageIter {
        self.reader.pages_of_streams(self.selected_streams.clone(), selection, self.groups())
    }

    pub fn runs(&self, times: TimeRange) -> impl Iterator<Item = StreamRun> {
        self.reader.runs(&self.selected_streams, times, self.groups())
    }

    pub fn stream_spans(&self, times: TimeRange) -> Vec<(u32, StreamSpan)> {
        self.reader.stream_spans(&self.selected_streams, times, self.groups())
    }

    /// Whether its reader leaves out some of its rows.
    pub fn has_repeats(&self) -> bool {
        self.groups().any(|group| self.reader.has_repeats(group))
    }
}

impl<R: Clone> RowGroupRange<R> {
    pub fn groups(&self) -> Range<usize> {
        self.first_group..self.first_group + self.group_rows.len()
    }

    pub fn row_count(&self) -> u64 {
        self.group_rows.iter().sum()
    }

    /// Returns the part of it within some row groups.
    pub fn intersect_groups(&self, groups: Range<usize>) -> Option<RowGroupRange<R>> {
        let from = groups.start.max(self.groups().start);
        let until = groups.end.min(self.groups().end);
        (from < until).then(|| self.subrange(from - self.first_group..until - self.first_group))
    }

    /// Returns the parts of it within some ascending row groups. `None` stands for all.
    pub fn keep_groups(self, groups: Option<&[u32]>) -> Vec<RowGroupRange<R>> {
        let Some(groups) = groups else { return vec![self] };
        let runs = groups.chunk_by(|before, next| before.checked_add(1) == Some(*next));
        runs.filter_map(|run| self.intersect_groups(run[0] as usize..run[0] as usize + run.len())).collect()
    }

    /// Takes a key for each row group, and returns the longest parts with equal keys.
    pub fn split_by<K: Clone + PartialEq>(&self, keys: &[K]) -> Vec<(K, RowGroupRange<R>)> {
        let mut parts = Vec::new();
        let mut start = 0;
        for same in keys.chunk_by(K::eq) {
            parts.push((same[0].clone(), self.subrange(start..start + same.len())));
            start += same.len();
        }
        parts
    }

    fn subrange(&self, groups: Range<usize>) -> RowGroupRange<R> {
        RowGroupRange {
            first_group: self.first_group + groups.start,
            group_rows: self.group_rows[groups].to_vec(),
            ..self.clone()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn test_range() -> RowGroupRange<()> {
        let group_rows = vec![1, 2, 3];
        RowGroupRange { name: "".into(), reader: (), first_group: 2, group_rows, selected_streams: Arc::default() }
    }

    #[test]
    fn a_range_is_intersected_with_row_groups() {
        let within = |groups| test_range().intersect_groups(groups).map(|range| (range.groups(), range.row_count()));
        assert_eq!(within(0..100), Some((2..5, 6)));
        assert_eq!(within(3..4), Some((3..4, 2)));
        assert_eq!(within(0..2), None);
        assert_eq!(within(Range { start: 4, end: 3 }), None);
    }

    #[test]
    fn a_range_is_split_where_a_key_changes() {
        let parts = test_range().split_by(&['a', 'a', 'b']);
        assert_eq!(Vec::from_iter(parts.iter().map(|(key, range)| (*key, range.groups()))), [('a', 2..4), ('b', 4..5)]);
    }
}
