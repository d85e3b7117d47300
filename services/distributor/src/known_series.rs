//! A cache of series whose labels passed the checks, so that they are not checked with every push.

use std::sync::atomic::{AtomicU64, Ordering};
use tenancy::TenantLimits;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Slots of a bucket.
const SLOTS_PER_BUCKET: usize = 8;

/// One cache line, so that a lookup has at most one cache miss.
#[derive(Debug, Default)]
#[repr(align(64))]
struct SlotBucket([AtomicU64; SLOTS_PER_BUCKET]);

/// A lossy set of series keys, of fixed size and without locks. Series that drop out of it are checked again.
#[derive(Debug)]
pub struct KnownSeries {
    buckets: Box<[SlotBucket]>,
}

/// A hash of a tenant and of all limits and rules that its labels are checked with. When one of them changes, the
/// cached series no longer match.
#[derive(Debug, Clone, Copy)]
pub struct CheckScope(u64);

impl CheckScope {
    pub fn new(tenant: &model::TenantId, limits: &TenantLimits) -> CheckScope {
        let TenantLimits { max_label_names, max_label_name_length, max_label_value_length, relabel, .. } = limits;
        let mut seed = u64::from(*max_label_names);
        for limit in [u64::from(*max_label_name_length), u64::from(*max_label_value_length), relabel.fingerprint()] {
            seed = (seed ^ limit).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29);
        }
        CheckScope(xxh3_64_with_seed(tenant.as_str().as_bytes(), seed))
    }

    /// The scope for series that relabeling rules drop.
    pub fn for_dropped(self) -> CheckScope {
        CheckScope(self.0.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(31))
    }
}

impl KnownSeries {
    pub fn new(series: u32) -> KnownSeries {
        let buckets = (series as usize).div_ceil(SLOTS_PER_BUCKET).max(1).next_power_of_two();
        KnownSeries { buckets: (0..buckets).map(|_| SlotBucket::default()).collect() }
    }

    /// Whether the series passed the checks in this scope. A false positive requires two 128-bit keys that agree in the
    /// 64 stored bits and in the bucket.
    #[inline]
    pub fn contains(&self, scope: CheckScope, key: u128) -> bool {
        let (bucket, mark) = self.locate(scope, key);
        // Compare all slots without branches: a branch on the matching slot would be mispredicted often.
        bucket.iter().fold(false, |found, slot| found | (slot.load(Ordering::Relaxed) == mark))
    }

    pub fn insert(&self, scope: CheckScope, key: u128) {
        let (bucket, mark) = self.locate(scope, key);
        let free = bucket.iter().position(|slot| slot.load(Ordering::Relaxed) == 0);
        // In a full bucket, replace a slot chosen by the hash.
        let at = free.unwrap_or((mark >> 32) as usize % SLOTS_PER_BUCKET);
        bucket[at].store(mark, Ordering::Relaxed);
    }

    #[inline]
    fn locate(&self, scope: CheckScope, key: u128) -> (&[AtomicU64; SLOTS_PER_BUCKET], u64) {
        let mark = ((key >> 64) as u64 ^ scope.0).max(1);
        let bucket = (key as u64 ^ scope.0.rotate_left(17)) as usize & (self.buckets.len() - 1);
        (&self.buckets[bucket].0, mark)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::TenantId;
    use xxhash_rust::xxh3::xxh3_128;

    fn key(n: u32) -> u128 {
        xxh3_128(&n.to_le_bytes())
    }

    #[test]
    fn series_are_found_only_in_their_scope() {
        let known = KnownSeries::new(1 << 14);
        let limits = TenantLimits::default();
        let scope =
            |tenant: &str, limits: &TenantLimits| CheckScope::new(&TenantId::new(tenant).expect("a name"), limits);
        let a = scope("a", &limits);
        let b = scope("b", &limits);
        let stricter = scope("a", &TenantLimits { max_label_names: 3, ..limits.clone() });
        let relabel = serde_json::from_str(r#"[{"action": "drop", "source_labels": ["a"]}]"#).expect("rules");
        let ruled = scope("a", &TenantLimits { relabel, ..limits });
        (0..4096).for_each(|n| known.insert(a, key(n)));
        let kept = (0..4096).filter(|n| known.contains(a, key(*n))).count();
        assert!(kept > 4000, "{kept} of 4096 in a table of 16384");
        for other in [b, stricter, ruled, a.for_dropped()] {
            assert!((0..4096).all(|n| !known.contains(other, key(n))));
        }
        assert!((4096..9000).all(|n| !known.contains(a, key(n))));
    }

    #[test]
    fn a_full_table_has_no_false_positives() {
        let known = KnownSeries::new(0);
        let scope = CheckScope(7);
        (0..100).for_each(|n| known.insert(scope, key(n)));
        assert!((0..100).filter(|n| known.contains(scope, key(*n))).count() <= SLOTS_PER_BUCKET);
        assert!(known.contains(scope, key(99)));
    }
}
