//! The series that a head knows. Maps the hash of a series' labels as sent to its number, labels and newest time.
//!
//! All tenants share these maps. A series costs its entry, its packed symbol numbers and a few bytes in four tables.

use crate::health_series::is_verdict;
use crate::part::label_columns::series_identity;
use crate::symbols::SymbolTable;
use encoding::varint::{put_varint, take_varint};
use hashbrown::{HashMap, HashTable};
use model::labels::METRIC_NAME;
use model::{Labels, TenantId};
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The tenant of a free entry.
const NO_TENANT: u32 = u32::MAX;
/// Aliases beyond this many, plus one per series, are forgotten, so that a sender that shuffles labels cannot fill the
/// memory.
const MAX_SPARE_ALIASES: usize = 4096;

#[derive(Default)]
pub struct SeriesRegistry {
    tenant_numbers: HashMap<TenantId, u32>,
    tenant_names: Vec<TenantId>,
    /// Number of series, by tenant.
    series_counts: Vec<u64>,
    symbols: SymbolTable,
    entries: Vec<SeriesEntry>,
    /// For each series the [`label_bits`] of all its labels: a Bloom filter that selections scan before the labels.
    label_masks: Vec<u64>,
    free: Vec<u32>,
    /// Series by tenant and key.
    by_key: HashTable<u32>,
    /// Additional keys of series whose labels are sent in several ways.
    aliases: HashMap<(u32, u128), u32>,
    /// Series by tenant and labels.
    by_labels: HashTable<u32>,
    /// Symbols of the metric names, by tenant.
    metric_names: HashMap<u32, Vec<u32>>,
    /// Series by tenant and metric name.
    by_metric: HashMap<(u32, u32), Vec<u32>>,
    /// Those of `by_metric` that are a ruler's verdicts.
    verdicts: HashMap<(u32, u32), Vec<u32>>,
    epoch: RegistryEpoch,
    label_bytes: usize,
}

/// Changes whenever a series number may get a new meaning. Unique among all registries of the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct RegistryEpoch(u64);

impl Default for RegistryEpoch {
    fn default() -> RegistryEpoch {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        RegistryEpoch(NEXT.fetch_add(1, Ordering::Relaxed))
    }
}

struct SeriesEntry {
    key: [u64; 2],
    /// Symbol numbers of names and values in turn, as varints, sorted by name.
    labels: Box<[u8]>,
    /// The result of [`series_identity`], and the lower half of [`Labels::id`]. Queries that need few labels take them
    /// from here.
    identity: [u64; 2],
    short_id: u64,
    /// Time of the newest sample ever received.
    newest: AtomicI64,
    tenant: u32,
}

fn split_key(key: u128) -> [u64; 2] {
    [key as u64, (key >> 64) as u64]
}

fn key_hash(tenant: u32, key: [u64; 2]) -> u64 {
    key[0] ^ u64::from(tenant).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

fn labels_hash(tenant: u32, labels: &[u8]) -> u64 {
    xxh3_64_with_seed(labels, u64::from(tenant))
}

/// Returns up to three bits for the symbols of a label.
fn label_bits(name: u32, value: u32) -> u64 {
    let hash = xxh3_64_with_seed(&value.to_le_bytes(), u64::from(name));
    [0, 6, 12].into_iter().fold(0, |bits, shift| bits | (1 << ((hash >> shift) % 64)))
}

impl SeriesRegistry {
    pub fn tenant(&self, tenant: &TenantId) -> Option<u32> {
        self.tenant_numbers.get(tenant).copied()
    }

    pub fn active_tenants(&self) -> impl Iterator<Item = &TenantId> {
        self.tenant_names.iter().zip(&self.series_counts).filter(|(_, count)| **count > 0).map(|(name, _)| name)
    }

    pub fn tenant_name(&self, number: u32) -> &TenantId {
        &self.tenant_names[number as usize]
    }

    pub fn add_tenant(&mut self, tenant: &TenantId) -> u32 {
        if let Some(number) = self.tenant(tenant) {
            return number;
        }
        let number = self.tenant_names.len() as u32;
        self.tenant_names.push(tenant.clone());
        self.series_counts.push(0);
        self.tenant_numbers.insert(tenant.clone(), number);
        number
    }

    /// Returns the series with this key.
    pub fn find(&self, tenant: u32, key: u128) -> Option<u32> {
        let parts = split_key(key);
        let same = |&at: &u32| {
            let entry = &self.entries[at as usize];
            entry.key == parts && entry.tenant == tenant
        };
        let found = self.by_key.find(key_hash(tenant, parts), same).copied();
        if found.is_none() && !self.aliases.is_empty() {
            return self.aliases.get(&(tenant, key)).copied();
        }
        found
    }

    /// Returns the series with these labels, whatever its key.
    pub fn find_labels(&self, tenant: u32, labels: &Labels) -> Option<u32> {
        let mut packed = Vec::with_capacity(96);
        for text in labels.iter().flat_map(|(name, value)| [name, value]) {
            put_varint(&mut packed, u64::from(self.symbols.find(text)?));
        }
        let same = |&at: &u32| {
            let entry = &self.entries[at as usize];
            *entry.labels == *packed && entry.tenant == tenant
        };
        self.by_labels.find(labels_hash(tenant, &packed), same).copied()
    }

    /// Returns the series with these labels, and whether it is new. Creates the series, or adds the key to a known one.
    pub fn register(&mut self, tenant: u32, key: u128, labels: &Labels) -> (u32, bool) {
        let packed = self.acquire_symbols(labels);
        let hash = labels_hash(tenant, &packed);
        let same = |&at: &u32| {
            let entry = &self.entries[at as usize];
            *entry.labels == *packed && entry.tenant == tenant
        };
        if let Some(&known) = self.by_labels.find(hash, same) {
            self.release_symbols(&packed);
            if self.aliases.len() >= MAX_SPARE_ALIASES + self.entries.len() {
                self.aliases.clear();
            }
            self.aliases.insert((tenant, key), known);
            return (known, false);
        }
        self.label_bytes += packed.len();
        self.series_counts[tenant as usize] += 1;
        let entry = SeriesEntry {
            key: split_key(key),
            labels: packed,
            identity: split_key(series_identity(labels)),
            short_id: labels.id().0 as u64,
            newest: AtomicI64::new(i64::MIN),
            tenant,
        };
        let at = match self.free.pop() {
            Some(at) => {
                self.entries[at as usize] = entry;
                at
            }
            None => {
                self.entries.push(entry);
                (self.entries.len() - 1) as u32
            }
        };
        self.label_masks.resize(self.entries.len(), 0);
        self.label_masks[at as usize] =
            self.symbol_numbers(at).fold(0, |mask, (name, value)| mask | label_bits(name, value));

        let entries = &self.entries;
        let by_key = |&at: &u32| key_hash(entries[at as usize].tenant, entries[at as usize].key);
        self.by_key.insert_unique(key_hash(tenant, split_key(key)), at, by_key);
        let by_labels = |&at: &u32| labels_hash(entries[at as usize].tenant, &entries[at as usize].labels);
        self.by_labels.insert_unique(hash, at, by_labels);
        self.add_to_lists(tenant, at, labels);
        (at, true)
    }

    fn acquire_symbols(&mut self, labels: &Labels) -> Box<[u8]> {
        let mut packed = Vec::with_capacity(96);
        for (name, value) in labels {
            put_varint(&mut packed, u64::from(self.symbols.acquire(name)));
            put_varint(&mut packed, u64::from(self.symbols.acquire(value)));
        }
        packed.into()
    }

    fn release_symbols(&mut self, packed: &[u8]) {
        SymbolNumbers(packed).for_each(|(name, value)| {
            self.symbols.release(name);
            self.symbols.release(value);
        });
    }

    fn add_to_lists(&mut self, tenant: u32, at: u32, labels: &Labels) {
        // Each list holds a reference to its metric name, because series without a name hold none.
        let name = self.symbols.acquire(labels.metric_name());
        let list = self.by_metric.entry((tenant, name)).or_default();
        if list.is_empty() {
            self.metric_names.entry(tenant).or_default().push(name);
        } else {
            self.symbols.release(name);
        }
        list.push(at);
        if is_verdict(labels) {
            self.verdicts.entry((tenant, name)).or_default().push(at);
        }
    }

    /// Number of series of a tenant.
    pub fn series_count(&self, tenant: u32) -> u64 {
        self.series_counts.get(tenant as usize).copied().unwrap_or(0)
    }

    /// Number of series of a tenant with this metric name.
    pub fn metric_series_count(&self, tenant: u32, metric: &str) -> u64 {
        self.symbols.find(metric).map_or(0, |name| self.series_list(tenant, name).len() as u64)
    }

    /// Number of those that are a ruler's verdicts.
    pub fn verdict_count(&self, tenant: u32, metric: &str) -> u64 {
        let list = self.symbols.find(metric).and_then(|name| self.verdicts.get(&(tenant, name)));
        list.map_or(0, |list| list.len() as u64)
    }

    pub fn newest(&self, series: u32) -> i64 {
        self.entries[series as usize].newest.load(Ordering::Relaxed)
    }

    /// Raises the newest time of a series. Only one thread at a time may call this.
    pub fn raise_newest(&self, series: u32, time: i64) {
        let newest = &self.entries[series as usize].newest;
        if newest.load(Ordering::Relaxed) < time {
            newest.store(time, Ordering::Relaxed);
        }
    }

    pub fn tenant_of(&self, series: u32) -> u32 {
        self.entries[series as usize].tenant
    }

    /// Returns the symbol numbers of a series' label names and values.
    #[inline]
    pub fn symbol_numbers(&self, series: u32) -> SymbolNumbers<'_> {
        SymbolNumbers(&self.entries[series as usize].labels)
    }

    /// Loads the labels of series into the CPU's cache. In a loop this short, the waits for memory overlap.
    pub fn preload(&self, series: &[u32]) {
        for &series in series {
            std::hint::black_box(self.entries[series as usize].labels.first().copied());
        }
    }

    /// Returns the bits that the mask of each series has that meets all matchers, or `None` if no series does.
    pub fn required_mask(&self, matchers: &[&model::Matcher]) -> Option<u64> {
        let mut required =
            matchers.iter().filter(|matcher| matcher.op == model::MatchOp::Equal && !matcher.value.is_empty());
        required.try_fold(0, |mask, matcher| {
            Some(mask | label_bits(self.symbols.find(&matcher.name)?, self.symbols.find(&matcher.value)?))
        })
    }

    pub fn has_mask(&self, series: u32, mask: u64) -> bool {
        mask == 0 || self.label_masks[series as usize] & mask == mask
    }

    /// Returns the symbol of a series' value of a label.
    pub fn value_symbol(&self, series: u32, name: u32) -> Option<u32> {
        self.symbol_numbers(series).find(|(own, _)| *own == name).map(|(_, value)| value)
    }

    pub fn labels(&self, series: u32) -> Labels {
        self.labels_from(self.symbol_numbers(series))
    }

    /// Returns the labels with these symbols, which must be sorted by name.
    pub fn labels_from(&self, symbols: impl Iterator<Item = (u32, u32)>) -> Labels {
        let texts = symbols.map(|(name, value)| (self.symbols.text(name), self.symbols.text(value)));
        Labels::from_sorted(texts).unwrap_or_else(Labels::empty)
    }

    /// Returns the [`series_identity`] of a series.
    pub fn identity(&self, series: u32) -> u128 {
        let [low, high] = self.entries[series as usize].identity;
        u128::from(high) << 64 | u128::from(low)
    }

    /// Returns the lower half of the [`Labels::id`] of a series.
    pub fn short_id(&self, series: u32) -> u64 {
        self.entries[series as usize].short_id
    }

    pub fn symbols(&self) -> &SymbolTable {
        &self.symbols
    }

    /// Returns the symbol and the number of series of each metric name of a tenant, or of `metric` only.
    pub fn series_lists(&self, tenant: u32, metric: Option<&str>) -> Vec<(u32, usize)> {
        let names: Vec<u32> = match metric {
            Some(metric) => self.symbols.find(metric).into_iter().collect(),
            None => self.metric_names.get(&tenant).cloned().unwrap_or_default(),
        };
        let sized = |name: u32| Some((name, self.by_metric.get(&(tenant, name))?.len()));
        names.into_iter().filter_map(sized).collect()
    }

    /// Returns the series of a tenant with this metric name. Within an epoch, the list only grows at its end.
    pub fn series_list(&self, tenant: u32, name: u32) -> &[u32] {
        self.by_metric.get(&(tenant, name)).map_or(&[], |list| list.as_slice())
    }

    pub fn epoch(&self) -> RegistryEpoch {
        self.epoch
    }

    pub fn len(&self) -> usize {
        self.entries.len() - self.free.len()
    }

    /// Removes the series without samples since `idle_before`, unless `held` returns true. Returns how many were
    /// removed.
    pub fn remove_idle(&mut self, idle_before: i64, is_held: impl Fn(u32) -> bool) -> usize {
        let idle = |at: u32, entry: &SeriesEntry| {
            entry.tenant != NO_TENANT && entry.newest.load(Ordering::Relaxed) < idle_before && !is_held(at)
        };
        let removed: Vec<u32> =
            (0u32..).zip(&self.entries).filter(|(at, entry)| idle(*at, entry)).map(|(at, _)| at).collect();
        if removed.is_empty() {
            return 0;
        }
        self.epoch = RegistryEpoch::default();
        for &at in &removed {
            self.remove_series(at);
        }
        let entries = &self.entries;
        self.aliases.retain(|_, at| entries[*at as usize].tenant != NO_TENANT);
        self.aliases.shrink_to_fit();
        self.verdicts.retain(|_, list| {
            list.retain(|&at| entries[at as usize].tenant != NO_TENANT);
            !list.is_empty()
        });
        let mut empty = Vec::new();
        for (&(tenant, name), list) in &mut self.by_metric {
            list.retain(|&at| entries[at as usize].tenant != NO_TENANT);
            if list.is_empty() {
                empty.push((tenant, name));
            }
        }
        for (tenant, name) in empty {
            self.by_metric.remove(&(tenant, name));
            self.symbols.release(name);
            if let Some(names) = self.metric_names.get_mut(&tenant) {
                names.retain(|&n| n != name);
                if names.is_empty() {
                    self.metric_names.remove(&tenant);
                }
            }
        }
        // Numbers are reused only now that no list contains them.
        self.free.extend(removed.iter().rev());
        removed.len()
    }

    fn remove_series(&mut self, at: u32) {
        let entry = &mut self.entries[at as usize];
        let tenant = entry.tenant;
        let key = entry.key;
        let labels = std::mem::take(&mut entry.labels);
        entry.tenant = NO_TENANT;
        self.series_counts[tenant as usize] -= 1;
        self.label_bytes -= labels.len();
        if let Ok(found) = self.by_key.find_entry(key_hash(tenant, key), |&other| other == at) {
            found.remove();
        }
        if let Ok(found) = self.by_labels.find_entry(labels_hash(tenant, &labels), |&other| other == at) {
            found.remove();
        }
        self.release_symbols(&labels);
    }

    pub fn memory_bytes(&self) -> usize {
        let lists = self.by_metric.values().chain(self.verdicts.values());
        let lists: usize = lists.map(|list| list.capacity() * 4 + 48).sum();
        self.symbols.memory_bytes()
            + self.entries.capacity() * size_of::<SeriesEntry>()
            + self.label_masks.capacity() * size_of::<u64>()
            + self.label_bytes
            + self.len() * 12
            + (self.by_key.capacity() + self.by_labels.capacity()) * 6
            + self.aliases.capacity() * 40
            + lists
            + self.metric_names.len() * 64
            + self.tenant_names.len() * 128
    }
}

/// Iterates over the symbol numbers of a series' labels.
#[derive(Clone)]
pub struct SymbolNumbers<'a>(&'a [u8]);

impl Iterator for SymbolNumbers<'_> {
    type Item = (u32, u32);

    #[inline]
    fn next(&mut self) -> Option<(u32, u32)> {
        Some((take_varint(&mut self.0).ok()? as u32, take_varint(&mut self.0).ok()? as u32))
    }
}

/// Returns the metric name that the matchers require, if any.
pub fn selected_metric(matchers: &[model::Matcher]) -> Option<&str> {
    let equal = |m: &&model::Matcher| m.op == model::MatchOp::Equal && m.name == METRIC_NAME;
    matchers.iter().find(equal).map(|m| m.value.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(pairs: &[(&str, &str)]) -> Labels {
        Labels::from_pairs(pairs.iter().copied())
    }

    #[test]
    fn a_series_may_have_several_keys() {
        let mut registry = SeriesRegistry::default();
        let tenant = registry.add_tenant(&TenantId::anonymous());
        let labels = labels(&[(METRIC_NAME, "up"), ("job", "a")]);
        assert_eq!(registry.register(tenant, 1, &labels), (0, true));
        assert_eq!(registry.register(tenant, 2, &labels), (0, false));
        assert_eq!(
            (registry.find(tenant, 1), registry.find(tenant, 2), registry.find(tenant, 3)),
            (Some(0), Some(0), None)
        );
        assert_eq!(registry.labels(0), labels);
        assert_eq!(
            (registry.find_labels(tenant, &labels), registry.find_labels(tenant, &labels.with("x", "y"))),
            (Some(0), None)
        );
    }

    #[test]
    fn tenants_are_separate() {
        let mut registry = SeriesRegistry::default();
        let a = registry.add_tenant(&TenantId::new("a").expect("a name"));
        let b = registry.add_tenant(&TenantId::new("b").expect("a name"));
        let labels = labels(&[(METRIC_NAME, "up")]);
        registry.register(a, 1, &labels);
        assert_eq!(registry.find(b, 1), None);
        assert_eq!(registry.register(b, 1, &labels), (1, true));
        registry.register(b, 2, &labels.with("job", "x"));
        registry.register(b, 3, &labels);
        assert_eq!(
            (registry.series_count(a), registry.series_count(b), registry.metric_series_count(b, "up")),
            (1, 2, 2)
        );
        assert_eq!((registry.metric_series_count(b, "down"), registry.series_count(9)), (0, 0));
        assert_eq!(registry.series_lists(a, Some("up")).len(), 1);
        let name = registry.series_lists(a, None)[0].0;
        assert_eq!((registry.series_list(a, name), registry.series_list(b, name)), (&[0][..], &[1, 2][..]));
    }

    #[test]
    fn idle_series_are_removed_completely() {
        let mut registry = SeriesRegistry::default();
        let tenant = registry.add_tenant(&TenantId::anonymous());
        for at in 0..1000u32 {
            let labels = labels(&[(METRIC_NAME, &format!("m{}", at % 10)), ("n", &at.to_string())]);
            let (series, _) = registry.register(tenant, u128::from(at), &labels);
            registry.register(tenant, u128::from(at) + 5000, &labels);
            registry.raise_newest(series, i64::from(at));
        }
        assert_eq!(registry.remove_idle(500, |series| series == 7), 499);
        assert_eq!(registry.len(), 501);
        assert_eq!(
            (registry.find(tenant, 7), registry.find(tenant, 8), registry.find(tenant, 5008)),
            (Some(7), None, None)
        );
        assert_eq!(registry.remove_idle(i64::MAX, |_| false), 501);
        assert_eq!((registry.len(), registry.symbols().len(), registry.series_lists(tenant, None).len()), (0, 0, 0));
        assert_eq!((registry.series_count(tenant), registry.metric_series_count(tenant, "m1")), (0, 0));
        registry.register(tenant, 1, &labels(&[(METRIC_NAME, "again")]));
        assert_eq!(registry.len(), 1);
    }
}
