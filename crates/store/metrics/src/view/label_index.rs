//! Answers requests for all values of a label, or for all label names, without visiting every series.
//!
//! The first request for a label groups the tenant's series by their value. Later ones add only the series that are new
//! since, and then look for one series of each group that has samples in their time range. Writes pay nothing for it.

use super::SERIES_PER_LOCK;
use super::selector::SeriesSelector;
use crate::registry::{RegistryEpoch, SeriesRegistry};
use hashbrown::{HashMap, HashSet};
use model::{TenantId, lock};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

/// The index is cleared when it takes more than this for each series of the head, plus [`MAX_SPARE_BYTES`].
const MAX_BYTES_PER_SERIES: usize = 128;
const MAX_SPARE_BYTES: usize = 1 << 20;
/// Estimated memory use of a group without its series, and of a series in a list that grows by doubling.
const GROUP_BYTES: usize = 96;
const SERIES_BYTES: usize = 6;

/// What a request wants to know about the labels of series.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum LabelQuery {
    Names,
    /// The values of the label with this name symbol.
    Values(u32),
}

impl LabelQuery {
    /// An empty `name` asks for names. Returns `None` if no series has the label.
    pub fn resolve(registry: &SeriesRegistry, name: &str) -> Option<LabelQuery> {
        if name.is_empty() { Some(LabelQuery::Names) } else { registry.symbols().find(name).map(LabelQuery::Values) }
    }

    /// Adds the symbols that a series contributes to the answer.
    pub fn add_symbols(self, registry: &SeriesRegistry, series: u32, out: &mut impl Extend<u32>) {
        match self {
            LabelQuery::Names => out.extend(registry.symbol_numbers(series).map(|(name, _)| name)),
            LabelQuery::Values(name) => out.extend(registry.value_symbol(series, name)),
        }
    }
}

/// The groups that requests have needed since the last flush.
#[derive(Default)]
pub struct LabelIndex {
    groups: Mutex<HashMap<GroupsKey, Arc<Mutex<SeriesGroups>>>>,
    bytes: AtomicUsize,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct GroupsKey {
    epoch: RegistryEpoch,
    tenant: u32,
    query: LabelQuery,
}

/// The series of a tenant, grouped by what they contribute to the answer of a [`LabelQuery`].
#[derive(Default)]
struct SeriesGroups {
    by_symbols: HashMap<Box<[u32]>, Vec<u32>>,
    /// How many series were added: by metric name, and in total.
    added: HashMap<u32, usize>,
    added_total: u64,
}

impl LabelIndex {
    pub fn memory_bytes(&self) -> usize {
        self.bytes.load(Relaxed)
    }

    pub fn clear(&self) {
        lock(&self.groups).clear();
        self.bytes.store(0, Relaxed);
    }

    /// Returns the symbols of a label's values, or of all names, in the tenant's series that the selector accepts.
    pub(super) fn symbols(&self, selector: &SeriesSelector<'_>, tenant: &TenantId, name: &str) -> HashSet<u32> {
        if selector.is_empty() {
            return HashSet::new();
        }
        loop {
            if let Some(symbols) = self.try_symbols(selector, tenant, name) {
                return symbols;
            }
        }
    }

    /// Returns `None` if series were removed meanwhile.
    fn try_symbols(&self, selector: &SeriesSelector<'_>, tenant: &TenantId, name: &str) -> Option<HashSet<u32>> {
        let registry = selector.shared.registry();
        let (Some(tenant), Some(query)) = (registry.tenant(tenant), LabelQuery::resolve(&registry, name)) else {
            return Some(HashSet::new());
        };
        let key = GroupsKey { epoch: registry.epoch(), tenant, query };
        let max_bytes = MAX_SPARE_BYTES + MAX_BYTES_PER_SERIES * registry.len();
        drop(registry);
        let groups = lock(&self.groups).entry(key).or_default().clone();
        let mut groups = lock(&groups);
        let added_bytes = groups.add_new_series(selector, key)?;
        if self.bytes.fetch_add(added_bytes, Relaxed) + added_bytes > max_bytes {
            self.clear();
        }
        let mut found = HashSet::with_capacity(groups.by_symbols.len());
        for (symbols, series) in &groups.by_symbols {
            // The newest series is the most likely to have recent samples.
            if series.iter().rev().any(|&series| selector.is_present(series)) {
                found.extend(symbols.iter().copied());
            }
        }
        selector.registry_at(key.epoch).map(|_| found)
    }
}

impl SeriesGroups {
    /// Returns the memory that was added in bytes, or `None` if the epoch has ended.
    fn add_new_series(&mut self, selector: &SeriesSelector<'_>, key: GroupsKey) -> Option<usize> {
        let registry = selector.registry_at(key.epoch)?;
        let total = registry.series_count(key.tenant);
        if total == self.added_total {
            return Some(0);
        }
        let lists = registry.series_lists(key.tenant, None);
        drop(registry);
        let mut bytes = 0;
        let mut symbols = Vec::new();
        for (metric, len) in lists {
            let added = self.added.insert(metric, len).unwrap_or_else(|| {
                bytes += GROUP_BYTES;
                0
            });
            for from in (added..len).step_by(SERIES_PER_LOCK) {
                let registry = selector.registry_at(key.epoch)?;
                for &series in &registry.series_list(key.tenant, metric)[from..len.min(from + SERIES_PER_LOCK)] {
                    symbols.clear();
                    key.query.add_symbols(&registry, series, &mut symbols);
                    bytes += self.add_series(&symbols, series);
                }
            }
        }
        self.added_total = total;
        Some(bytes)
    }

    /// Returns the memory that was added in bytes.
    fn add_series(&mut self, symbols: &[u32], series: u32) -> usize {
        if symbols.is_empty() {
            return 0;
        }
        if let Some(group) = self.by_symbols.get_mut(symbols) {
            group.push(series);
            return SERIES_BYTES;
        }
        self.by_symbols.insert(symbols.into(), vec![series]);
        GROUP_BYTES + size_of_val(symbols)
    }
}
