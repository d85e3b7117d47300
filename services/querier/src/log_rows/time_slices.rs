//! Divides the objects of a long metric query by time, without opening them.
//!
//! The copies of a line have the same time. So each slice finds its duplicates alone, on any thread of any querier,
//! and its objects are open only while it is read.

use crate::error::QueryError;
use crate::log_rows::duplicate_rows::StoredStreams;
use crate::log_rows::ordered_pages::PendingObject;
use crate::log_rows::row_group_ranges::divide_by_weight;
use crate::log_rows::row_group_view::{RowGroupView, split_into_producers};
use crate::object_cache::object_readers::ObjectOpener;
use crate::read_control::parallel_reads::map_in_parallel;
use eval::source::{RowProducer, chain_producers, produce_pages};
use model::{CompactSort, TimeRange};
use std::cmp::Reverse;

/// Both slices open an object that a cut crosses. A slice has at least this many objects for each of those.
const OBJECTS_PER_CROSSED: usize = 4;

/// A range, and all objects with rows in it. The width of an object's share is its weight; all of it is read.
pub struct TimeSlice {
    pub range: TimeRange,
    pub objects: Vec<PendingObject>,
}

impl TimeSlice {
    /// Removes and returns all but the newest slice, newest first. Slices have `min_objects` objects, or more where
    /// these overlap.
    pub fn split_off_older(&mut self, min_objects: usize) -> Vec<TimeSlice> {
        let mut objects = std::mem::take(&mut self.objects);
        objects.retain(|object| !object.times.intersect(self.range).is_empty());
        objects.compact_sort_by_key(|object| Reverse(object.times.max));

        let mut slices = Vec::new();
        let mut current = TimeSlice { range: self.range, objects: Vec::new() };
        for next in objects.chunks(min_objects) {
            let cut = next[0].times.max;
            let crossed = || current.objects.iter().filter(|object| object.times.min <= cut);
            if !current.objects.is_empty() && OBJECTS_PER_CROSSED * crossed().count() <= current.objects.len() {
                let range = TimeRange::new(self.range.min, cut);
                let older = TimeSlice { range, objects: crossed().cloned().collect() };
                current.range.min = cut + 1;
                slices.push(std::mem::replace(&mut current, older));
            }
            current.objects.extend_from_slice(next);
        }
        slices.push(current);

        slices.iter_mut().for_each(|slice| slice.objects.compact_sort_by_key(|object| object.ordinal));
        *self = slices.remove(0);
        slices
    }

    /// `slices` must be consecutive.
    pub fn join(slices: &[TimeSlice]) -> TimeSlice {
        let range = slices.iter().fold(TimeRange::EMPTY, |all, slice| all.union(slice.range));
        let mut objects: Vec<PendingObject> = slices.iter().flat_map(|slice| &slice.objects).cloned().collect();
        objects.compact_sort_by_key(|object| object.ordinal);
        objects.dedup_by_key(|object| object.ordinal);
        TimeSlice { range, objects }
    }

    pub fn weight(&self) -> u128 {
        self.objects.iter().map(|object| u128::from(object.share.width())).sum()
    }

    /// Opens the objects, and divides their rows between up to `ways` threads. Blocks.
    fn open<'r>(
        &self,
        opener: ObjectOpener<'r>,
        view: &RowGroupView,
        ways: usize,
    ) -> Result<Vec<RowProducer<'r>>, QueryError> {
        let view = view.within(self.range);
        let mut stored = StoredStreams::open_groups(opener, &self.objects, &view.selection)?;
        let (group_ranges, repeated) = stored.split_duplicates()?;
        let mut runs = split_into_producers(group_ranges, ways, &view);

        let rest: RowProducer<'r> = Box::new(move |take| {
            let _charged = stored;
            produce_pages(view.deduplicated_pages(repeated))(take)
        });
        let last = runs.pop().into_iter().chain([rest]).collect();
        runs.push(chain_producers(last));
        Ok(runs)
    }
}

/// Adds the rows of slices, which are newest first, to the runs of up to `ways` threads. Blocks.
pub fn add_slices_to_runs<'r>(
    runs: Vec<RowProducer<'r>>,
    mut slices: Vec<TimeSlice>,
    opener: ObjectOpener<'r>,
    view: &RowGroupView,
    ways: usize,
) -> Result<Vec<RowProducer<'r>>, QueryError> {
    if slices.is_empty() {
        return Ok(runs);
    }
    slices.reverse();

    let open_later = |slice: TimeSlice| -> RowProducer<'r> {
        let view = view.clone();
        Box::new(move |take| chain_producers(slice.open(opener, &view, 1)?)(take))
    };
    let rounds: Vec<Vec<RowProducer<'r>>> = if slices.len() < 2 * ways {
        // Whole slices would not keep all threads busy.
        map_in_parallel(&slices, |_| true, |slice| slice.open(opener, view, ways))?
    } else {
        let parts = divide_by_weight(slices, ways, TimeSlice::weight).into_iter();
        vec![parts.map(|part| chain_producers(part.into_iter().map(open_later).collect())).collect()]
    };

    let ways = ways.max(1);
    let mut threads: Vec<Vec<RowProducer<'r>>> = (0..ways).map(|_| Vec::new()).collect();
    for (at, run) in rounds.into_iter().flatten().chain(runs).enumerate() {
        threads[at % ways].push(run);
    }
    Ok(threads.into_iter().filter(|runs| !runs.is_empty()).map(chain_producers).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log_rows::group_share::GroupShare;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn each_time_is_in_one_slice_with_all_its_objects(
            spans in prop::collection::vec((0..200i64, prop_oneof![9 => 0..4i64, 1 => 0..200i64]), 0..80),
            min_objects in 1..6usize,
        ) {
            let object = |(ordinal, (min, len)): (u64, (i64, i64))| {
                let times = TimeRange::new(min, min + len);
                PendingObject { name: String::new(), times, ordinal, groups: None, share: GroupShare::ALL }
            };
            let all: Vec<PendingObject> = (0..).zip(spans).map(object).collect();
            let range = TimeRange::new(20, 180);
            let mut newest = TimeSlice { range, objects: all.clone() };
            let mut slices = newest.split_off_older(min_objects);
            slices.insert(0, newest);

            prop_assert!(slices.iter().map(|slice| slice.objects.len()).sum::<usize>() <= all.len() * 4 / 3);
            for time in 0..200 {
                let count = |objects: &[PendingObject]| objects.iter().filter(|own| own.times.contains(time)).count();
                let found = slices.iter().filter(|slice| slice.range.contains(time)).map(|slice| count(&slice.objects));
                prop_assert_eq!(Vec::from_iter(found), Vec::from_iter(range.contains(time).then(|| count(&all))));
            }
        }
    }
}
