//! Metrics by tenant. Clients choose the names of tenants, so the number of label values is bounded.

use model::lock;
use std::collections::HashMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

const MAX_TENANTS: usize = 1000;
/// The label value for tenants above the limit. No tenant can have this name.
const OTHER_TENANTS: &str = "other tenants";
/// While there are too many tenants, the least active ones lose their series, so that a new busy tenant gets its own.
const EVICTION_INTERVAL: Duration = Duration::from_secs(600);
const EVICTED_TENANTS: usize = 50;

/// One `T` for each tenant.
#[derive(Debug, Default)]
pub struct TenantMetrics<T>(Mutex<TenantMetricsState<T>>);

#[derive(Debug, Default)]
struct TenantMetricsState<T> {
    /// With the number of updates since the last eviction.
    named: HashMap<String, (u64, T)>,
    others: Option<T>,
    evicted_at: Option<Instant>,
}

impl<T: Default + Clone> TenantMetrics<T> {
    /// `change` runs under a lock.
    pub fn update(&self, tenant: &str, change: impl FnOnce(&mut T)) {
        let mut state = lock(&self.0);
        match state.named.get_mut(tenant) {
            Some((updates, values)) => {
                *updates += 1;
                change(values);
            }
            None => change(state.add_tenant(tenant, Instant::now())),
        }
    }

    /// Returns the values of the label `tenant` in order, each with its metrics.
    pub fn snapshot(&self) -> Vec<(String, T)> {
        let state = lock(&self.0);
        let mut all: Vec<_> = state.named.iter().map(|(name, (_, values))| (name.clone(), values.clone())).collect();
        all.extend(state.others.clone().map(|values| (OTHER_TENANTS.to_owned(), values)));
        drop(state);
        all.sort_by(|a, b| a.0.cmp(&b.0));
        all
    }
}

impl<T: Default> TenantMetricsState<T> {
    fn add_tenant(&mut self, tenant: &str, now: Instant) -> &mut T {
        if self.named.len() >= MAX_TENANTS {
            if now - *self.evicted_at.get_or_insert(now) < EVICTION_INTERVAL {
                return self.others.get_or_insert_default();
            }
            self.evicted_at = Some(now);
            self.evict_least_active();
        }
        &mut self.named.entry(tenant.to_owned()).or_default().1
    }

    fn evict_least_active(&mut self) {
        let mut all: Vec<_> = self.named.drain().collect();
        all.sort_by_key(|(_, (updates, _))| *updates);
        self.named.extend(all.into_iter().skip(EVICTED_TENANTS).map(|(name, (_, values))| (name, (0, values))));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tenants_above_the_limit_are_summed_until_idle_ones_make_room() {
        let metrics = TenantMetrics::<u64>::default();
        for n in (0..MAX_TENANTS + 7).chain(EVICTED_TENANTS..MAX_TENANTS) {
            metrics.update(&n.to_string(), |count| *count += 1);
        }
        assert_eq!(metrics.snapshot()[MAX_TENANTS..], [(OTHER_TENANTS.to_owned(), 7)]);
        *metrics.0.lock().expect("not poisoned").add_tenant("late", Instant::now() + EVICTION_INTERVAL) += 3;
        let all: HashMap<_, _> = metrics.snapshot().into_iter().collect();
        assert_eq!([all.get("late"), all.get("0"), all.get("999")], [Some(&3), None, Some(&2)]);
    }
}
