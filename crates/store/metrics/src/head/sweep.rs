//! Removes series from a head, a few at a time, so that pushes and queries go on meanwhile.
//!
//! A series stays while a generation or a view has samples of it. A removed one loses its newest time, so its next
//! sample is never too old.

use super::MetricHead;
use crate::generation::MetricGeneration;
use crate::registry::SeriesRegistry;
use model::TenantId;
use std::ops::Range;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Removing this many series takes some tens of milliseconds.
const NUMBERS_PER_LOCK: u32 = 1 << 16;
/// Finding owners for symbols visits every label, so it waits until they have this fraction of the memory.
const UNOWNED_SYMBOLS_DIVISOR: usize = 64;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SweepOutcome {
    pub removed: usize,
    /// Series that would have been removed, if their samples were flushed.
    pub held: usize,
}

impl MetricHead {
    /// Removes the series whose newest sample is before `idle_before` (Unix milliseconds).
    pub fn remove_idle_series(&self, idle_before: i64) -> SweepOutcome {
        self.remove_series(usize::MAX, |registry, series| registry.newest(series) < idle_before)
    }

    /// Removes the series that nobody has pushed for longer than `max_pause`, whatever times their samples have. A pause
    /// counts from the first call after the push. `now` is the time since the Unix epoch.
    pub fn remove_unpushed_series(&self, now: Duration, max_pause: Duration) -> SweepOutcome {
        self.shared.registry_mut().forget_overdue_series(now);
        self.remove_series(usize::MAX, |registry, series| registry.time_since_push(series, now) > max_pause)
    }

    /// Removes series of a tenant that take about `bytes`, idle or not.
    pub fn evict_series(&self, tenant: &TenantId, bytes: u64) -> SweepOutcome {
        let registry = self.shared.registry();
        let Some(tenant) = registry.tenant(tenant) else { return SweepOutcome::default() };
        let average_bytes = registry.tenant_bytes(tenant) / registry.series_count(tenant).max(1);
        drop(registry);
        let count = bytes.div_ceil(average_bytes.max(1));
        self.remove_series(count as usize, |registry, series| registry.tenant_of(series) == tenant)
    }

    /// Frees what only saves time: the groups for label requests, and further keys of series.
    pub fn drop_caches(&self) {
        self.shared.label_index.clear();
        self.shared.registry_mut().clear_aliases();
    }

    fn remove_series(&self, max_count: usize, is_due: impl Fn(&SeriesRegistry, u32) -> bool) -> SweepOutcome {
        let mut outcome = SweepOutcome::default();
        // The highest numbers go first, which lets the tables shrink.
        for numbers in self.split_numbers().into_iter().rev() {
            let due = self.filter_series(numbers, &is_due);
            let mut unheld = self.filter_unheld(&due);
            outcome.held += due.len() - unheld.len();
            unheld.truncate(max_count - outcome.removed);
            if unheld.is_empty() {
                continue;
            }

            // A batch may have been applied meanwhile.
            let _writer = self.writer();
            let removed = self.filter_unheld(&self.filter_series(unheld.into_iter(), &is_due));
            self.shared.registry_mut().remove(&removed);
            outcome.removed += removed.len();
        }
        outcome.held = outcome.held.min(max_count - outcome.removed);

        if outcome.removed > 0 {
            self.shared.registry_mut().shrink();
            self.adopt_symbols();
        }
        if self.shared.has_flushed.swap(false, Ordering::Relaxed) || outcome.removed > 0 {
            self.shared.label_index.clear();
        }
        outcome
    }

    fn split_numbers(&self) -> Vec<Range<u32>> {
        let end = self.shared.registry().end();
        (0..end).step_by(NUMBERS_PER_LOCK as usize).map(|start| start..end.min(start + NUMBERS_PER_LOCK)).collect()
    }

    fn filter_series(
        &self,
        numbers: impl Iterator<Item = u32>,
        is_due: &impl Fn(&SeriesRegistry, u32) -> bool,
    ) -> Vec<u32> {
        let registry = self.shared.registry();
        numbers.filter(|&series| registry.contains(series) && is_due(&registry, series)).collect()
    }

    fn filter_unheld(&self, series: &[u32]) -> Vec<u32> {
        let holders: Vec<Arc<MetricGeneration>> = {
            let generations = self.shared.generations();
            let dropped = generations.dropped.iter().filter_map(Weak::upgrade);
            generations.all().into_iter().chain(dropped).collect()
        };
        series.iter().copied().filter(|&series| !holders.iter().any(|holder| holder.has_series(series))).collect()
    }

    /// Passes the symbols of removed series to tenants that still use them.
    fn adopt_symbols(&self) {
        for numbers in self.split_numbers() {
            let mut registry = self.shared.registry_mut();
            if registry.symbols().unowned_bytes() <= registry.memory_bytes() / UNOWNED_SYMBOLS_DIVISOR {
                return;
            }
            registry.adopt_symbols(numbers);
        }
    }
}
