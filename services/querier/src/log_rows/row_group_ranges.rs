//! Assigns row groups of log objects to threads and to other queriers. Lines are evaluated individually, so any of them
//! can read any row group.

use crate::error::{QueryError, in_object};
use crate::object_cache::object_readers::ObjectOpener;
use crate::read_control::parallel_reads::map_in_parallel;
use eval::source::PageIter;
use logs::{LineSelection, LogPartReader};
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
    pub fn pages(&self, selection: &LineSelection) -> logs::LogPageIter {
        self.reader.pages_of_streams(self.selected_streams.clone(), selection, self.groups())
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

    fn subrange(&self, groups: Range<usize>) -> RowGroupRange<R> {
        RowGroupRange {
            first_group: self.first_group + groups.start,
            group_rows: self.group_rows[groups].to_vec(),
            ..self.clone()
        }
    }
}

/// Assigns ranges to `ways` parts with up to `max_rows` rows and one row group each. A range goes to the part that
/// `prefers` returns while that has room, and otherwise to the smallest part. The rest of a range, and ranges without a
/// preference, go to the first part with room. Without preferences, the parts are therefore consecutive.
pub fn assign_row_groups<R: Clone>(
    group_ranges: Vec<RowGroupRange<R>>,
    ways: usize,
    max_rows: u64,
    prefers: impl Fn(&str) -> Option<usize>,
) -> Vec<Vec<RowGroupRange<R>>> {
    let mut parts: Vec<(u64, Vec<RowGroupRange<R>>)> = vec![(0, Vec::new()); ways.max(1)];
    for group_range in group_ranges {
        let mut way = prefers(&group_range.name).filter(|way| *way < ways);
        let mut from = 0;
        while from < group_range.group_rows.len() {
            let least = || (0..parts.len()).min_by_key(|way| parts[*way].0);
            // Most of a row group must fit. Otherwise one part could get two row groups and another none.
            let has_room =
                |weight: u64, group: usize| weight == 0 || weight + group_range.group_rows[group] / 2 < max_rows;
            let fits = |way: &usize| has_room(parts[*way].0, from);
            let target = match way.take() {
                Some(way) => Some(way).filter(fits).or_else(least),
                None => (0..parts.len()).find(fits).or_else(least),
            };
            let target = target.unwrap_or(0);
            let (weight, part) = &mut parts[target];
            let mut until = from;
            while until < group_range.group_rows.len() && (until == from || has_room(*weight, until)) {
                *weight += group_range.group_rows[until];
                until += 1;
            }
            part.push(group_range.subrange(from..until));
            from = until;
        }
    }
    parts.into_iter().map(|(_, part)| part).collect()
}

/// Returns `ways` lists of consecutive items with similar weights. Some may be empty.
pub fn divide_by_weight<T>(items: Vec<T>, ways: usize, weight: fn(&T) -> u128) -> Vec<Vec<T>> {
    let total: u128 = items.iter().map(weight).sum();
    let mut parts: Vec<Vec<T>> = (0..ways.max(1)).map(|_| Vec::new()).collect();
    let mut before = 0;
    for item in items {
        // An item goes to the list whose share has its middle.
        let way = (before + weight(&item) / 2) * ways as u128 / (total + 1);
        before += weight(&item);
        parts[way as usize].push(item);
    }
    parts
}

/// Returns pages with the object's name in their errors.
pub fn name_object_in_errors<'a>(name: &str, pages: logs::LogPageIter) -> PageIter<'a> {
    let name: Arc<str> = name.into();
    Box::new(pages.map(move |page| page.map_err(|error| in_object(&name)(error).into())))
}

/// Returns the row groups of some objects that may have rows of a selection. Blocks.
pub fn select_row_groups(
    ObjectOpener { readers, tenant, budget }: ObjectOpener<'_>,
    objects: &[String],
    selection: &LineSelection,
) -> Result<Vec<RowGroupRange>, QueryError> {
    let needs_io = |name: &String| !readers.has_logs(name, tenant);
    let opened = map_in_parallel(objects, needs_io, |name| {
        budget.check()?;
        let reader = readers.logs(name, tenant, budget)?;
        Ok(reader.and_then(|reader| RowGroupRange::select(name, reader, selection)))
    })?;
    Ok(opened.into_iter().flatten().collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn test_ranges(all: &[&[u64]]) -> Vec<RowGroupRange<()>> {
        let group_range = |(name, rows): (usize, &&[u64])| RowGroupRange {
            name: name.to_string().into(),
            reader: (),
            first_group: 2,
            group_rows: rows.to_vec(),
            selected_streams: Arc::default(),
        };
        all.iter().enumerate().map(group_range).collect()
    }

    /// Returns the names and row groups of ranges.
    fn range_names(parts: &[Vec<RowGroupRange<()>>]) -> Vec<Vec<(&str, Range<usize>)>> {
        parts
            .iter()
            .map(|part| part.iter().map(|group_range| (&*group_range.name, group_range.groups())).collect())
            .collect()
    }

    #[test]
    fn without_preferences_parts_are_consecutive() {
        let parts = assign_row_groups(test_ranges(&[&[5, 5], &[5], &[5, 0, 5]]), 2, 13, |_| None);
        assert_eq!(range_names(&parts), [vec![("0", 2..4), ("1", 2..3)], vec![("2", 2..5)]]);
        let parts = assign_row_groups(test_ranges(&[&[1; 6]]), 3, 2, |_| None);
        assert_eq!(range_names(&parts), [vec![("0", 2..4)], vec![("0", 4..6)], vec![("0", 6..8)]]);
    }

    #[test]
    fn a_range_goes_to_the_preferred_part_while_it_has_room() {
        let owner = |name: &str| Some(usize::from(name != "0"));
        let parts = assign_row_groups(test_ranges(&[&[5], &[5], &[5, 5, 5]]), 2, 13, owner);
        assert_eq!(range_names(&parts), [vec![("0", 2..3), ("2", 4..5)], vec![("1", 2..3), ("2", 2..4)]]);
        // A part that is preferred for all ranges does not get all of them.
        let parts = assign_row_groups(test_ranges(&[&[36], &[28]]), 2, 40, |_| Some(0));
        assert_eq!(range_names(&parts), [vec![("0", 2..3)], vec![("1", 2..3)]]);
        let parts = assign_row_groups(test_ranges(&[&[38, 26]]), 2, 40, |_| Some(0));
        assert_eq!(range_names(&parts), [vec![("0", 2..3)], vec![("0", 3..4)]]);
        // The preferred part does not exist.
        assert_eq!(
            range_names(&assign_row_groups(test_ranges(&[&[5]]), 2, 13, |_| Some(7))),
            [vec![("0", 2..3)], vec![]]
        );
    }

    #[test]
    fn a_range_is_intersected_with_row_groups() {
        let [group_range] = &test_ranges(&[&[1, 2, 3]])[..] else { panic!("one") };
        let within = |groups| {
            group_range.intersect_groups(groups).map(|group_range| (group_range.groups(), group_range.row_count()))
        };
        assert_eq!(within(0..100), Some((2..5, 6)));
        assert_eq!(within(3..4), Some((3..4, 2)));
        assert_eq!(within(0..2), None);
        assert_eq!(within(Range { start: 4, end: 3 }), None);
    }

    proptest! {
        #[test]
        fn each_row_group_is_assigned_once(
            all in prop::collection::vec(prop::collection::vec(0..100u64, 1..8), 0..12),
            ways in 1..6usize,
            most in 0..400u64,
            owner in 0..9usize,
        ) {
            let rows: Vec<&[u64]> = all.iter().map(Vec::as_slice).collect();
            let parts = assign_row_groups(test_ranges(&rows), ways, most, |name| (owner < 8).then(|| name.len() + owner));
            prop_assert_eq!(parts.len(), ways);
            let mut dealt: Vec<(usize, usize)> = Vec::new();
            for group_range in parts.iter().flatten() {
                let name: usize = group_range.name.parse().expect("a number");
                prop_assert_eq!(&group_range.group_rows[..], &all[name][group_range.first_group - 2..][..group_range.group_rows.len()]);
                dealt.extend(group_range.groups().map(|group| (name, group - 2)));
            }
            dealt.sort_unstable();
            let every: Vec<_> = all.iter().enumerate().flat_map(|(name, rows)| (0..rows.len()).map(move |at| (name, at))).collect();
            prop_assert_eq!(dealt, every);
            let total: u64 = all.iter().flatten().sum();
            if most * ways as u64 >= total {
                let weights = parts.iter().map(|part| part.iter().map(RowGroupRange::row_count).sum::<u64>());
                prop_assert!(weights.max() <= Some(most + 99), "{:?}", parts.len());
            }
        }
    }
}
