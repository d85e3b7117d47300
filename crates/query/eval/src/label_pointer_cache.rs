//! A cache by label set that compares addresses and not contents. It works well because sources return the same label
//! set for series that differ only in labels which the query ignores.

use model::Labels;

/// The number of cached label sets. The buckets of a histogram take turns, so a grouping by `le` needs many.
const CACHE_SLOTS: usize = 512;
/// Longer label sets are not cached, because the cache is not charged to the query.
const MAX_LABELS_BYTES: usize = 1 << 10;

/// Maps recently used label sets to values derived from them.
pub struct LabelPointerCache<T>(Vec<Option<(Labels, T)>>);

impl<T> Default for LabelPointerCache<T> {
    fn default() -> LabelPointerCache<T> {
        LabelPointerCache(Vec::new())
    }
}

impl<T: Clone> LabelPointerCache<T> {
    /// Returns the cached value of this label set.
    pub fn get(&self, labels: &Labels) -> Option<T> {
        let (cached, value) = self.0.get(slot_index(labels))?.as_ref()?;
        cached.ptr_eq(labels).then(|| value.clone())
    }

    pub fn insert(&mut self, labels: Labels, value: T) {
        if labels.packed().len() > MAX_LABELS_BYTES {
            return;
        }
        self.0.resize_with(CACHE_SLOTS, || None);
        let place = slot_index(&labels);
        self.0[place] = Some((labels, value));
    }
}

fn slot_index(labels: &Labels) -> usize {
    // Allocations of one size are evenly spaced, so their low bits alone would use few slots.
    let mixed = (labels.packed().as_ptr().addr() as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (mixed >> (u64::BITS - CACHE_SLOTS.ilog2())) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_allocation_is_found() {
        let set = |at: u32| Labels::from_pairs([("at", at.to_string())]);
        let all = (0..1000).map(set).collect::<Vec<_>>();
        let mut recent = LabelPointerCache::default();
        for (at, labels) in (0u32..).zip(&all) {
            assert_eq!(recent.get(labels), None);
            recent.insert(labels.clone(), at);
            assert_eq!((recent.get(labels), recent.get(&set(at))), (Some(at), None));
        }
        assert!(all.iter().zip(0u32..).all(|(labels, at)| recent.get(labels).is_none_or(|cached| cached == at)));
    }
}
