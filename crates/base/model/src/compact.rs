//! Sorting that generates little machine code.
//!
//! The standard library compiles its whole sort again for each closure, about 8 kB of heavily inlined code. So does each
//! `collect` into a `BTreeMap` or `BTreeSet`, which sorts first. The methods here share one sort. They are a few times
//! slower, so code that sorts rows or series keeps the standard ones.

use std::cmp::Ordering;

/// Stable sorts with the results of `slice::sort` and its kin. They allocate one `usize` for each item.
pub trait CompactSort<T> {
    fn compact_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    fn compact_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.compact_sort_by(|a, b| key(a).cmp(&key(b)));
    }

    fn compact_sort(&mut self)
    where
        T: Ord,
    {
        self.compact_sort_by(T::cmp);
    }
}

impl<T> CompactSort<T> for [T] {
    fn compact_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let order = sorted_indexes(self.len(), &mut |a, b| compare(&self[a], &self[b]));
        apply_order(order, &mut |a, b| self.swap(a, b));
    }
}

pub trait CompactCollect: Iterator + Sized {
    /// Collects into a `BTreeMap` or `BTreeSet` by inserting each item. Of equal keys, the last value stays.
    fn compact_collect<C: Default + Extend<Self::Item>>(self) -> C {
        let mut collection = C::default();
        collection.extend(self);
        collection
    }
}

impl<I: Iterator> CompactCollect for I {}

#[inline(never)]
fn sorted_indexes(count: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut order: Vec<usize> = (0..count).collect();
    order.sort_by(|a, b| compare(*a, *b));
    order
}

/// Moves the item at `order[i]` to `i`, one cycle of the permutation at a time.
#[inline(never)]
fn apply_order(mut order: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..order.len() {
        let mut index = start;
        while order[index] != start {
            let source = std::mem::replace(&mut order[index], index);
            swap(index, source);
            index = source;
        }
        order[index] = index;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn results_are_those_of_the_standard_library(pairs in prop::collection::vec((0..20_u8, any::<u16>()), 0..100)) {
            let mut expected = pairs.clone();
            expected.sort_by_key(|pair| pair.0);
            let mut sorted = pairs.clone();
            sorted.compact_sort_by_key(|pair| pair.0);
            prop_assert_eq!(sorted, expected);

            let map: BTreeMap<_, _> = pairs.iter().copied().compact_collect();
            prop_assert_eq!(map, BTreeMap::from_iter(pairs));
        }
    }
}
