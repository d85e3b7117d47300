//! Keeps room for the series that other shards have had, and that this head gets from now on. New series could
//! otherwise take their places within a limit, by arriving before their next sample.

use super::{SeriesRegistry, join_key};
use hashbrown::{HashMap, HashSet};
use model::TenantId;
use model::health_series::HEALTH_METRICS;
use std::time::Duration;
use tenancy::SeriesShare;

/// Longer than any scrape interval.
const EXPECTED_TIME: Duration = Duration::from_secs(600);

/// The keys of series, with the metric name of each list.
pub type SeriesKeyLists = Vec<(String, Vec<u128>)>;

/// Those of one tenant that have not arrived yet.
pub struct ExpectedSeries {
    /// The number of the tenant's shards with which they come here.
    pub shards: usize,
    keys: HashSet<u128>,
    by_metric: HashMap<String, u64>,
    /// Since the Unix epoch.
    until: Duration,
}

impl ExpectedSeries {
    pub fn contains(&self, key: u128) -> bool {
        self.keys.contains(&key)
    }

    pub fn count(&self) -> u64 {
        self.keys.len() as u64
    }

    pub fn metric_count(&self, metric: &str) -> u64 {
        self.by_metric.get(metric).copied().unwrap_or(0)
    }
}

impl SeriesRegistry {
    /// Leaves out verdicts, which count against no limit.
    pub fn list_series_keys(&self, tenant: u32, share: SeriesShare) -> SeriesKeyLists {
        let mut lists = Vec::new();
        for (name, _) in self.series_lists(tenant, None) {
            let metric = self.symbols.text(name);
            let keys = self.series_list(tenant, name).iter().map(|series| join_key(self.entries[*series].key));
            let keys = Vec::from_iter(keys.filter(|key| share.includes(*key)));
            if !keys.is_empty() && !HEALTH_METRICS.contains(&metric) {
                lists.push((metric.to_owned(), keys));
            }
        }
        lists
    }

    /// Replaces what was expected of the tenant. `now` is the time since the Unix epoch.
    pub fn expect_series(&mut self, tenant: &TenantId, share: SeriesShare, lists: SeriesKeyLists, now: Duration) {
        let tenant = self.add_tenant(tenant);
        let mut keys = HashSet::new();
        let mut by_metric = HashMap::new();
        for (metric, listed) in lists {
            let count = by_metric.entry(metric).or_default();
            for key in listed {
                *count += u64::from(self.find(tenant, key).is_none() && keys.insert(key));
            }
        }
        self.expected
            .insert(tenant, ExpectedSeries { shards: share.shards, keys, by_metric, until: now + EXPECTED_TIME });
    }

    pub fn expected_series(&self, tenant: u32) -> Option<&ExpectedSeries> {
        self.expected.get(&tenant)
    }

    /// Stops waiting for series that are overdue. `now` is the time since the Unix epoch.
    pub fn forget_overdue_series(&mut self, now: Duration) {
        self.expected.retain(|_, expected| now < expected.until && !expected.keys.is_empty());
    }

    pub(super) fn record_arrival(&mut self, tenant: u32, key: u128, metric: &str) {
        if let Some(expected) = self.expected.get_mut(&tenant)
            && expected.keys.remove(&key)
            && let Some(count) = expected.by_metric.get_mut(metric)
        {
            *count = count.saturating_sub(1);
        }
    }
}
