//! Divides the memory for series among the tenants of all shards that an ingester leads.
//!
//! No flush frees a series, so they must leave room for rows. New series are admitted by how much all series take:
//!
//! | Up to | Who may add series |
//! |---|---|
//! | 80% of the limit | every tenant |
//! | 90% | all but the largest, each up to seven eighths of what the others leave of that |
//! | 100% | small tenants, each up to a ninth of what the others leave |
//!
//! A replay admits nothing, so a new leader can find more than that. The largest tenant then loses series.

use model::{ByteSize, TenantId, lock};
use std::collections::HashMap;
use std::sync::{Arc, Mutex};

/// From here on, idle series leave early, so that none is refused for their sake.
const SHORTAGE_PERCENT: u64 = 75;
const LARGEST_TENANT_PERCENT: u64 = 80;
const OTHER_TENANTS_PERCENT: u64 = 90;
/// Admission alone gets here only after about eight tenants have taken all that they may.
const EVICTION_PERCENT: u64 = 95;
/// A tenant with less than this fraction of the limit never loses active series.
const MIN_EVICTED_DIVISOR: u64 = 16;

pub struct SeriesMemory {
    /// That of all heads, including their rows.
    limit: ByteSize,
    usage: Mutex<SeriesMemoryUsage>,
}

#[derive(Default)]
struct SeriesMemoryUsage {
    tenants: HashMap<TenantId, u64>,
    /// Includes memory that belongs to no tenant.
    total: u64,
}

/// What a head, or a batch on its way there, counts in a [`SeriesMemory`] until it is dropped.
pub struct SeriesAccount {
    memory: Arc<SeriesMemory>,
    usage: SeriesMemoryUsage,
}

impl SeriesMemory {
    pub fn new(limit: ByteSize) -> Arc<SeriesMemory> {
        Arc::new(SeriesMemory { limit, usage: Mutex::default() })
    }

    pub fn limit(&self) -> ByteSize {
        self.limit
    }

    pub fn used(&self) -> ByteSize {
        ByteSize(lock(&self.usage).total)
    }

    /// The use from which the largest tenant gets no new series.
    pub fn series_limit(&self) -> ByteSize {
        ByteSize(self.percent(LARGEST_TENANT_PERCENT))
    }

    /// The memory that is left for rows. Series cannot take the last tenth.
    pub fn room_for_rows(&self) -> u64 {
        self.limit.0 - self.used().0.min(self.percent(OTHER_TENANTS_PERCENT))
    }

    pub fn is_short(&self) -> bool {
        self.used().0 > self.percent(SHORTAGE_PERCENT)
    }

    pub fn open_account(self: &Arc<Self>) -> SeriesAccount {
        SeriesAccount { memory: self.clone(), usage: SeriesMemoryUsage::default() }
    }

    /// Reserves as much of `bytes` as the tenant may add.
    pub fn reserve(self: &Arc<Self>, tenant: &TenantId, bytes: u64) -> SeriesAccount {
        let mut account = self.open_account();
        let mut usage = lock(&self.usage);
        let fits = usage.total + bytes <= self.series_limit().0;
        let granted = if fits { bytes } else { bytes.min(self.find_allowance(&usage, tenant)) };
        for usage in [&mut *usage, &mut account.usage] {
            usage.change_tenant(tenant, 0, granted);
            usage.total += granted;
        }
        drop(usage);
        account
    }

    fn find_allowance(&self, usage: &SeriesMemoryUsage, tenant: &TenantId) -> u64 {
        let own = usage.tenant_bytes(tenant);
        let largest = usage.tenants.values().copied().max().unwrap_or(0);
        // Others need not wait for the eviction of the largest tenant's series.
        let is_evicting = usage.total > self.percent(EVICTION_PERCENT);
        let used =
            if is_evicting { self.series_limit().0.max(usage.total.saturating_sub(largest)) } else { usage.total };

        let for_all = self.series_limit().0.saturating_sub(used);
        let free = self.percent(OTHER_TENANTS_PERCENT).saturating_sub(used);
        let for_others = if own < largest { free.saturating_mul(7).saturating_sub(own) / 8 } else { 0 };
        let for_small = self.limit.0.saturating_sub(used + 8 * own) / 9;
        for_all.max(for_others).max(for_small)
    }

    /// Returns the tenant that must lose series although they are active, and how many bytes of them.
    pub fn find_excess(&self) -> Option<(TenantId, u64)> {
        let usage = lock(&self.usage);
        if usage.total <= self.percent(EVICTION_PERCENT) {
            return None;
        }
        let (tenant, &own) = usage.tenants.iter().max_by_key(|(tenant, bytes)| (**bytes, *tenant))?;
        if own < self.limit.0 / MIN_EVICTED_DIVISOR {
            return None;
        }
        // After half of them, another tenant may be the largest.
        Some((tenant.clone(), (usage.total - self.series_limit().0).min(own / 2)))
    }

    /// Tells a tenant why it gets no new series.
    pub fn explain_refusal(&self, tenant: &TenantId) -> String {
        let own = ByteSize(lock(&self.usage).tenant_bytes(tenant));
        format!(
            "tenant {tenant} gets no new series: its series take {own}, and the limit for those of all tenants is {} \
             ({LARGEST_TENANT_PERCENT}% of ingester.memory.heads). Existing series are still stored. Drop labels with \
             many values (limits.relabel), add memory (memory.limit, ingester.memory.heads), or give it more \
             shards in a cluster (limits.shards)",
            self.series_limit()
        )
    }

    fn percent(&self, percent: u64) -> u64 {
        self.limit.0 / 100 * percent
    }
}

impl SeriesMemoryUsage {
    fn tenant_bytes(&self, tenant: &TenantId) -> u64 {
        self.tenants.get(tenant).copied().unwrap_or(0)
    }

    fn change_tenant(&mut self, tenant: &TenantId, removed: u64, added: u64) {
        match self.tenant_bytes(tenant) - removed + added {
            0 => self.tenants.remove(tenant),
            bytes => self.tenants.insert(tenant.clone(), bytes),
        };
    }
}

impl SeriesAccount {
    pub fn total_bytes(&self) -> u64 {
        self.usage.total
    }

    /// Sets the total, and the bytes of the given tenants. Those of the others stay.
    pub fn update(&mut self, total_bytes: u64, tenants: &[(TenantId, u64)]) {
        let mut shared = lock(&self.memory.usage);
        shared.total = shared.total - self.usage.total + total_bytes;
        self.usage.total = total_bytes;
        for (tenant, bytes) in tenants {
            let before = self.usage.tenant_bytes(tenant);
            shared.change_tenant(tenant, before, *bytes);
            self.usage.change_tenant(tenant, before, *bytes);
        }
    }
}

impl Drop for SeriesAccount {
    fn drop(&mut self) {
        let mut shared = lock(&self.memory.usage);
        shared.total -= self.usage.total;
        for (tenant, bytes) in &self.usage.tenants {
            shared.change_tenant(tenant, *bytes, 0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PERCENT: u64 = 10_000;

    fn tenant(name: &str) -> TenantId {
        TenantId::new(name).expect("a name")
    }

    /// One head for each tenant.
    fn fill(percents: &[(&str, u64)]) -> (Arc<SeriesMemory>, Vec<SeriesAccount>) {
        let memory = SeriesMemory::new(ByteSize(100 * PERCENT));
        let mut heads = Vec::new();
        for (name, percent) in percents {
            let mut head = memory.open_account();
            head.update(percent * PERCENT, &[(tenant(name), percent * PERCENT)]);
            heads.push(head);
        }
        (memory, heads)
    }

    #[test]
    fn the_largest_tenant_is_refused_first() {
        for (heads, want) in [
            (&[][..], 80),
            (&[("a", 40), ("a", 40)], 0),
            (&[("a", 50), ("b", 30)], 0),
            (&[("a", 30), ("b", 50)], 5),
            (&[("b", 80)], 8),
            (&[("b", 80), ("c", 10)], 1),
            (&[("b", 80), ("c", 80)], 8),
            (&[("a", 81), ("b", 80)], 0),
        ] {
            let (memory, _heads) = fill(heads);
            assert_eq!(memory.reserve(&tenant("a"), 100 * PERCENT).total_bytes() / PERCENT, want, "{heads:?}");
        }
    }

    #[test]
    fn floods_leave_room_for_a_small_tenant_and_for_rows() {
        for (floods, step) in [(8, 100 * PERCENT), (50, PERCENT / 10)] {
            let (memory, mut accounts) = fill(&[]);
            for turn in 0..2000 {
                accounts.push(memory.reserve(&tenant(&format!("flood-{}", turn % floods)), step));
                assert_eq!(memory.reserve(&tenant("small"), PERCENT / 2).total_bytes(), PERCENT / 2);
            }
            assert!(memory.is_short() && memory.find_excess().is_none(), "{floods} floods take {}", memory.used());
            assert!(memory.room_for_rows() >= 10 * PERCENT);

            drop(accounts);
            assert_eq!(memory.used(), ByteSize(0));
        }
    }

    #[test]
    fn only_a_large_tenant_loses_series_and_only_near_the_limit() {
        for (heads, want) in [
            (&[("a", 80), ("b", 15)][..], None),
            (&[("a", 80), ("b", 20)], Some(("a", 20))),
            (&[("a", 70), ("b", 80)], Some(("b", 40))),
        ] {
            let want = want.map(|(name, percent)| (tenant(name), percent * PERCENT));
            assert_eq!(fill(heads).0.find_excess(), want, "{heads:?}");
        }
    }
}
