//! Limits how many values the content of lines can give a label, since each value makes new streams.

use model::{TenantId, lock};
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::Mutex;
use std::time::{Duration, Instant};

pub const DEFAULT_MAX_LABEL_VALUES: usize = 1000;
/// A value that no line has had for this long makes room for another.
const VALUE_EXPIRY: Duration = Duration::from_secs(3600);
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);
/// Bounds the memory of a job: all its tenants and labels together have this many times the limit of one label.
const TOTAL_LIMIT_FACTOR: usize = 100;
/// Each label of each tenant gets this many values even then, so that other tenants cannot take them all.
const GUARANTEED_VALUES: usize = 32;

/// Shared by all runs of a job.
#[derive(Debug)]
pub(crate) struct LabelValueCap {
    /// 0 for no limit.
    limit: usize,
    hasher: RandomState,
    admitted: Mutex<AdmittedValues>,
}

#[derive(Debug, Default)]
struct AdmittedValues {
    /// By the hash of tenant and label, then by the hash of the value: when it was last used.
    labels: HashMap<u64, HashMap<u64, Instant>>,
    total: usize,
    next_sweep: Option<Instant>,
}

impl LabelValueCap {
    pub fn new(limit: usize) -> LabelValueCap {
        LabelValueCap { limit, hasher: RandomState::new(), admitted: Mutex::default() }
    }

    /// Returns whether the label may have this value, and records the use.
    pub fn admit(&self, tenant: Option<&TenantId>, name: &str, value: &str, now: Instant) -> bool {
        if self.limit == 0 {
            return true;
        }
        let label_hash = self.hasher.hash_one((tenant, name));
        let value_hash = self.hasher.hash_one(value);
        let admitted = &mut *lock(&self.admitted);
        admitted.sweep_if_due(now);
        let is_job_full = admitted.total >= self.limit.saturating_mul(TOTAL_LIMIT_FACTOR);
        let limit = if is_job_full { self.limit.min(GUARANTEED_VALUES) } else { self.limit };
        let values = admitted.labels.entry(label_hash).or_default();
        if values.len() >= limit && !values.contains_key(&value_hash) {
            return false;
        }
        admitted.total += usize::from(values.insert(value_hash, now).is_none());
        true
    }
}

impl AdmittedValues {
    fn sweep_if_due(&mut self, now: Instant) {
        if self.next_sweep.is_some_and(|due| now < due) {
            return;
        }
        self.next_sweep = Some(now + SWEEP_INTERVAL);
        self.labels.retain(|_, values| {
            values.retain(|_, used| now.duration_since(*used) < VALUE_EXPIRY);
            values.shrink_to(2 * values.len());
            !values.is_empty()
        });
        self.total = self.labels.values().map(HashMap::len).sum();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unused_values_expire_and_used_ones_stay() {
        let cap = LabelValueCap::new(2);
        let start = Instant::now();
        let admit = |value, minutes: u64| cap.admit(None, "host", value, start + Duration::from_secs(60 * minutes));
        assert!(admit("real", 0) && admit("flood", 0) && !admit("new", 0));
        assert!(admit("real", 50) && !admit("new", 50));
        assert!(admit("new", 61) && !admit("flood", 61) && admit("real", 61));
    }

    #[test]
    fn many_tenants_fill_neither_the_memory_nor_the_share_of_another() {
        let limit = 2 * GUARANTEED_VALUES;
        let cap = LabelValueCap::new(limit);
        let now = Instant::now();
        let flood = |tenant: usize| {
            let tenant = TenantId::new(&tenant.to_string()).unwrap();
            (0..100).filter(|value| cap.admit(Some(&tenant), "host", &value.to_string(), now)).count()
        };
        assert!((0..TOTAL_LIMIT_FACTOR).all(|tenant| flood(tenant) == limit));
        assert_eq!(flood(TOTAL_LIMIT_FACTOR), GUARANTEED_VALUES);
    }
}
