//! Divides the objects of a long scan by time, without opening them.
//!
//! The copies of a line have the same time. So each slice finds its duplicates alone, on any thread of any querier,
//! and its objects are open only while it is read.

use crate::log_plan::scan_plan::{ObjectSet, ScanPlan, ScanUnit, UnitSource};
use crate::log_rows::pending_object::PendingObject;
use model::TimeRange;
use std::cmp::Reverse;
use std::collections::HashSet;

/// A plan with objects for fewer slices opens all of them at once, which divides its work more evenly.
const MIN_SLICES: usize = 16;
/// Both slices open an object that a cut crosses. A slice has at least this many objects for each of those.
const OBJECTS_PER_CROSSED: usize = 4;

pub fn has_many_objects(plan: &ScanPlan) -> bool {
    let count: usize = plan.object_sets().map(|set| set.objects.len()).sum();
    count >= max_open_objects(plan)
}

fn max_open_objects(plan: &ScanPlan) -> usize {
    plan.any_rows().map_or(usize::MAX, |rows| MIN_SLICES * rows.backends.splits.objects_per_slice)
}

/// Returns the positions of the slices that must be opened to be shared: the large ones, and those with rows of heads,
/// which no other querier can read. The largest come first, until they have as many objects as a plan opens at once.
pub fn find_indivisible_slices(plan: &ScanPlan) -> HashSet<usize> {
    let mut slices = Vec::new();
    for (position, unit) in plan.units.iter().enumerate() {
        slices.extend(unit.object_set().map(|set| (unit.scope.estimate_set_rows(set), position, set)));
    }
    let large_rows = 2 * slices.iter().map(|(rows, ..)| rows).sum::<u64>() / MIN_SLICES as u64;
    slices.retain(|(rows, _, set)| *rows > large_rows || !set.is_stored());
    slices.sort_by_key(|(rows, position, _)| (Reverse(*rows), *position));

    let mut positions = HashSet::new();
    let mut open_objects = 0;
    for (_, position, set) in slices {
        if open_objects >= max_open_objects(plan) {
            break;
        }
        positions.insert(position);
        open_objects += set.objects.len();
    }
    positions
}

/// Returns the slices of unopened objects, oldest first. The lines of heads go with the newest.
pub fn cut_into_slices(unit: ScanUnit) -> Vec<ScanUnit> {
    let ScanUnit { scope, source: UnitSource::Objects(mut set) } = unit else { return vec![unit] };
    let mut newest = TimeSlice { range: scope.range, objects: std::mem::take(&mut set.objects) };
    let older = newest.split_off_older(scope.tenant.rows.backends.splits.objects_per_slice);

    if set.head_lines.is_some() {
        set.moved.older = join_objects(older.iter().flat_map(|slice| &slice.objects));
    }
    let mut units = Vec::new();
    for TimeSlice { range, objects } in older.into_iter().rev() {
        units.extend(scope.with_range(range).object_units(ObjectSet::new(objects)));
    }
    units.extend(scope.with_range(newest.range).object_units(ObjectSet { objects: newest.objects, ..set }));
    units
}

/// Returns the objects of some slices of a tenant, each once.
pub fn join_objects<'o>(objects: impl Iterator<Item = &'o PendingObject>) -> Vec<PendingObject> {
    let mut objects: Vec<PendingObject> = objects.cloned().collect();
    objects.sort_by_key(|object| object.ordinal);
    objects.dedup_by_key(|object| object.ordinal);
    objects
}

/// A range, and all objects with rows in it.
struct TimeSlice {
    range: TimeRange,
    objects: Vec<PendingObject>,
}

impl TimeSlice {
    /// Removes and returns all but the newest slice, newest first. Slices have `min_objects` objects, or more where
    /// these overlap.
    fn split_off_older(&mut self, min_objects: usize) -> Vec<TimeSlice> {
        let mut objects = std::mem::take(&mut self.objects);
        objects.retain(|object| !object.times.intersect(self.range).is_empty());
        objects.sort_by_key(|object| Reverse(object.times.max));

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

        for slice in &mut slices {
            slice.objects.sort_by_key(|object| object.ordinal);
        }
        *self = slices.remove(0);
        slices
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn each_time_is_in_one_slice_with_all_its_objects(
            spans in prop::collection::vec((0..200i64, prop_oneof![9 => 0..4i64, 1 => 0..200i64]), 0..80),
            min_objects in 1..6usize,
        ) {
            let object = |(ordinal, (min, len)): (u64, (i64, i64))| {
                PendingObject::new(String::new(), TimeRange::new(min, min + len), ordinal)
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
                let want = if range.contains(time) { vec![count(&all)] } else { Vec::new() };
                prop_assert_eq!(Vec::from_iter(found), want);
            }
        }
    }
}
