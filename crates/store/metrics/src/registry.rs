//! The series that a head knows. Maps the hash of a series' labels as sent to its number, labels and newest time.
//!
//! All tenants share these maps. A series costs its entry, its packed symbol numbers and a few bytes in four tables.

mod expected_series;
mod moved_series;

pub use expected_series::SeriesKeyLists;

use crate::health_series::is_verdict;
use crate::part::label_columns::series_identity;
use crate::slot_table::SlotTable;
use crate::symbols::SymbolTable;
use encoding::varint::{put_varint, take_varint};
use expected_series::ExpectedSeries;
use hashbrown::{HashMap, HashSet, HashTable};
use model::labels::METRIC_NAME;
use model::{Labels, TenantId};
use moved_series::MovedSeries;
use std::ops::Range;
use std::sync::atomic::{AtomicI64, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;
use tenancy::SeriesShare;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Estimated memory of a series without its labels: its entry, its mask, the rounding of the allocator, and its places
/// in two hash tables and a list, which are partly empty.
pub const SERIES_BYTES: usize = size_of::<SeriesEntry>() + 8 + 12 + 2 * 8 + 6;
/// The same for the list of a tenant's series with one metric name.
pub const METRIC_BYTES: usize = 80;
/// Aliases beyond this many, plus one per series, are forgotten, so that a sender that shuffles labels cannot fill the
/// memory.
const MAX_SPARE_ALIASES: usize = 4096;

#[derive(Default)]
pub struct SeriesRegistry {
    tenant_numbers: HashMap<TenantId, u32>,
    tenant_names: Vec<TenantId>,
    /// Number of series, by tenant.
    series_counts: Vec<u64>,
    /// Memory of series without their symbols, by tenant.
    series_bytes: Vec<usize>,
    total_series_bytes: usize,
    symbols: SymbolTable,
    entries: SlotTable<SeriesEntry>,
    /// For each series the [`label_bits`] of all its labels: a Bloom filter that selections scan before the labels.
    label_masks: Vec<u64>,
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
    /// By tenant. Only for those with a limit of series whose share is not whole.
    moved: HashMap<u32, MovedSeries>,
    /// By tenant. Only for those with a limit of series whose shards have just changed.
    expected: HashMap<u32, ExpectedSeries>,
    /// The last share in which this head was one of the tenant's shards. Usage counts only its series.
    counted_shares: HashMap<u32, SeriesShare>,
    epoch: RegistryEpoch,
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

#[derive(Default)]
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
    /// When a sweep first found its last push, in Unix seconds. Pushes reset it to 0, and so need no clock.
    pushed_secs: AtomicU32,
    tenant: u32,
}

fn split_key(key: u128) -> [u64; 2] {
    [key as u64, (key >> 64) as u64]
}

fn join_key([low, high]: [u64; 2]) -> u128 {
    u128::from(high) << 64 | u128::from(low)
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

    /// In the order of their numbers.
    pub fn all_tenants(&self) -> &[TenantId] {
        &self.tenant_names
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
        self.series_bytes.push(0);
        self.tenant_numbers.insert(tenant.clone(), number);
        number
    }

    /// Returns the series with this key.
    pub fn find(&self, tenant: u32, key: u128) -> Option<u32> {
        let parts = split_key(key);
        let same = |&at: &u32| {
            let entry = &self.entries[at];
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
            let entry = &self.entries[at];
            *entry.labels == *packed && entry.tenant == tenant
        };
        self.by_labels.find(labels_hash(tenant, &packed), same).copied()
    }

    /// Returns the series with these labels, and whether it is new. Creates the series, or adds the key to a known one.
    pub fn register(&mut self, tenant: u32, key: u128, labels: &Labels) -> (u32, bool) {
        self.record_arrival(tenant, key, labels.metric_name());
        if let Some(known) = self.find_labels(tenant, labels) {
            if self.aliases.len() >= MAX_SPARE_ALIASES + self.entries.len() {
                self.aliases.clear();
            }
            self.aliases.insert((tenant, key), known);
            return (known, false);
        }

        let packed = self.acquire_symbols(tenant, labels);
        let hash = labels_hash(tenant, &packed);
        self.add_bytes(tenant, SERIES_BYTES + packed.len());
        self.series_counts[tenant as usize] += 1;
        let entry = SeriesEntry {
            key: split_key(key),
            labels: packed,
            identity: split_key(series_identity(labels)),
            short_id: labels.id().0 as u64,
            newest: AtomicI64::new(i64::MIN),
            pushed_secs: AtomicU32::new(0),
            tenant,
        };
        let at = self.entries.insert(entry);
        self.label_masks.resize(self.entries.end() as usize, 0);
        self.label_masks[at as usize] =
            self.symbol_numbers(at).fold(0, |mask, (name, value)| mask | label_bits(name, value));

        let entries = &self.entries;
        let by_key = |&at: &u32| key_hash(entries[at].tenant, entries[at].key);
        self.by_key.insert_unique(key_hash(tenant, split_key(key)), at, by_key);
        let by_labels = |&at: &u32| labels_hash(entries[at].tenant, &entries[at].labels);
        self.by_labels.insert_unique(hash, at, by_labels);
        self.add_to_lists(tenant, at, labels);
        self.count_if_moved(at, 1);
        (at, true)
    }

    fn acquire_symbols(&mut self, tenant: u32, labels: &Labels) -> Box<[u8]> {
        let mut packed = Vec::with_capacity(96);
        for (name, value) in labels {
            put_varint(&mut packed, u64::from(self.symbols.acquire(name, tenant)));
            put_varint(&mut packed, u64::from(self.symbols.acquire(value, tenant)));
        }
        packed.into()
    }

    fn add_bytes(&mut self, tenant: u32, bytes: usize) {
        self.series_bytes[tenant as usize] += bytes;
        self.total_series_bytes += bytes;
    }

    fn subtract_bytes(&mut self, tenant: u32, bytes: usize) {
        self.series_bytes[tenant as usize] -= bytes;
        self.total_series_bytes -= bytes;
    }

    fn add_to_lists(&mut self, tenant: u32, at: u32, labels: &Labels) {
        let known = self.symbols.find(labels.metric_name());
        let name = match known.filter(|name| self.by_metric.contains_key(&(tenant, *name))) {
            Some(name) => name,
            None => {
                // Each list holds a reference to its metric name, because series without a name hold none.
                let name = self.symbols.acquire(labels.metric_name(), tenant);
                self.metric_names.entry(tenant).or_default().push(name);
                self.add_bytes(tenant, METRIC_BYTES);
                name
            }
        };
        self.by_metric.entry((tenant, name)).or_default().push(at);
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
        self.entries[series].newest.load(Ordering::Relaxed)
    }

    /// Records a push of a series, whose newest sample has this time. Only one thread at a time may call this.
    pub fn record_push(&self, series: u32, time: i64) {
        let SeriesEntry { newest, pushed_secs, .. } = &self.entries[series];
        pushed_secs.store(0, Ordering::Relaxed);
        if newest.load(Ordering::Relaxed) < time {
            newest.store(time, Ordering::Relaxed);
        }
    }

    /// Returns how long ago a call first saw the last push of a series. `now` is the time since the Unix epoch.
    pub fn time_since_push(&self, series: u32, now: Duration) -> Duration {
        let now_secs = now.as_secs() as u32;
        match self.entries[series].pushed_secs.compare_exchange(0, now_secs, Ordering::Relaxed, Ordering::Relaxed) {
            Ok(_) => Duration::ZERO,
            Err(pushed_secs) => Duration::from_secs(now_secs.saturating_sub(pushed_secs).into()),
        }
    }

    pub fn tenant_of(&self, series: u32) -> u32 {
        self.entries[series].tenant
    }

    /// Returns the symbol numbers of a series' label names and values.
    #[inline]
    pub fn symbol_numbers(&self, series: u32) -> SymbolNumbers<'_> {
        SymbolNumbers(&self.entries[series].labels)
    }

    /// Loads the labels of series into the CPU's cache. In a loop this short, the waits for memory overlap.
    pub fn preload(&self, series: &[u32]) {
        for &series in series {
            std::hint::black_box(self.entries[series].labels.first().copied());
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

    /// Returns the symbol by which a series is listed. That is the empty text if it has no name.
    fn metric_symbol(&self, series: u32) -> Option<u32> {
        let name = self.symbols.find(METRIC_NAME).and_then(|label| self.value_symbol(series, label));
        name.or_else(|| self.symbols.find(""))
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
        join_key(self.entries[series].identity)
    }

    /// Returns the lower half of the [`Labels::id`] of a series.
    pub fn short_id(&self, series: u32) -> u64 {
        self.entries[series].short_id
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
        self.entries.len()
    }

    pub fn contains(&self, series: u32) -> bool {
        self.entries.get(series).is_some()
    }

    /// All series have lower numbers.
    pub fn end(&self) -> u32 {
        self.entries.end()
    }

    /// Removes series that the registry contains.
    pub fn remove(&mut self, series: &[u32]) {
        self.epoch = RegistryEpoch::default();
        let mut lists = HashSet::new();
        for &at in series {
            if let Some(name) = self.metric_symbol(at) {
                lists.insert((self.tenant_of(at), name));
            }
            self.count_if_moved(at, -1);
            self.remove_series(at);
        }
        self.aliases.retain(|_, at| self.entries.get(*at).is_some());

        let mut tenants = HashSet::new();
        for (tenant, name) in lists {
            prune_list(&mut self.verdicts, (tenant, name), &self.entries);
            if prune_list(&mut self.by_metric, (tenant, name), &self.entries) {
                self.symbols.release(name, tenant);
                self.subtract_bytes(tenant, METRIC_BYTES);
                tenants.insert(tenant);
            }
        }
        for tenant in tenants {
            if let Some(names) = self.metric_names.get_mut(&tenant) {
                names.retain(|name| self.by_metric.contains_key(&(tenant, *name)));
                names.shrink_to(2 * names.len());
            }
        }
    }

    fn remove_series(&mut self, at: u32) {
        let SeriesEntry { key, labels, tenant, .. } = self.entries.remove(at);
        self.series_counts[tenant as usize] -= 1;
        self.subtract_bytes(tenant, SERIES_BYTES + labels.len());
        if let Ok(found) = self.by_key.find_entry(key_hash(tenant, key), |&other| other == at) {
            found.remove();
        }
        if let Ok(found) = self.by_labels.find_entry(labels_hash(tenant, &labels), |&other| other == at) {
            found.remove();
        }
        for (name, value) in SymbolNumbers(&labels) {
            self.symbols.release(name, tenant);
            self.symbols.release(value, tenant);
        }
    }

    /// Frees the room of removed series. A table that is not much too large is left as it is.
    pub fn shrink(&mut self) {
        self.symbols.shrink();
        self.entries.shrink();
        self.label_masks.truncate(self.entries.end() as usize);
        self.label_masks.shrink_to_fit();
        let entries = &self.entries;
        self.by_key.shrink_to(2 * entries.len(), |&at| key_hash(entries[at].tenant, entries[at].key));
        self.by_labels.shrink_to(2 * entries.len(), |&at| labels_hash(entries[at].tenant, &entries[at].labels));
        self.by_metric.shrink_to(2 * self.by_metric.len());
        self.aliases.shrink_to_fit();
    }

    /// Gives the symbols without an owner to the tenants of these series.
    pub fn adopt_symbols(&mut self, numbers: Range<u32>) {
        for entry in numbers.filter_map(|at| self.entries.get(at)) {
            for (name, value) in SymbolNumbers(&entry.labels) {
                self.symbols.adopt(name, entry.tenant);
                self.symbols.adopt(value, entry.tenant);
            }
        }
    }

    pub fn clear_aliases(&mut self) {
        self.aliases = HashMap::new();
    }

    /// The memory of a tenant's series and of the symbols that it owns.
    pub fn tenant_bytes(&self, tenant: u32) -> u64 {
        (self.series_bytes[tenant as usize] + self.symbols.owned_bytes(tenant)) as u64
    }

    /// Without aliases.
    pub fn memory_bytes(&self) -> usize {
        let spare_masks = self.label_masks.len() - self.len();
        self.total_series_bytes
            + self.symbols.memory_bytes()
            + self.entries.spare_bytes()
            + spare_masks * size_of::<u64>()
            + self.tenant_names.len() * 128
    }

    pub fn alias_bytes(&self) -> usize {
        self.aliases.capacity() * 40
    }
}

/// Drops removed series from a list. Returns whether that has ended the list.
fn prune_list(lists: &mut HashMap<(u32, u32), Vec<u32>>, key: (u32, u32), entries: &SlotTable<SeriesEntry>) -> bool {
    let Some(list) = lists.get_mut(&key) else { return false };
    list.retain(|&at| entries.get(at).is_some());
    list.shrink_to(2 * list.len());
    list.is_empty() && lists.remove(&key).is_some()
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
    fn series_are_removed_completely() {
        let mut registry = SeriesRegistry::default();
        let tenant = registry.add_tenant(&TenantId::anonymous());
        for at in 0..1000u32 {
            let labels = labels(&[(METRIC_NAME, &format!("m{}", at % 10)), ("n", &at.to_string())]);
            registry.register(tenant, u128::from(at), &labels);
            registry.register(tenant, u128::from(at) + 5000, &labels);
        }
        registry.remove(&Vec::from_iter((0..7).chain(8..500)));
        assert_eq!(registry.len(), 501);
        assert_eq!(
            (registry.find(tenant, 7), registry.find(tenant, 8), registry.find(tenant, 5008)),
            (Some(7), None, None)
        );
        let (nameless, _) = registry.register(tenant, 9999, &labels(&[("n", "7")]));
        registry.remove(&Vec::from_iter((500..1000).chain([7, nameless])));
        registry.shrink();
        assert_eq!((registry.tenant_bytes(tenant), registry.memory_bytes(), registry.by_key.capacity()), (0, 128, 0));
        assert_eq!((registry.len(), registry.symbols().len(), registry.series_lists(tenant, None).len()), (0, 0, 0));
        assert_eq!((registry.series_count(tenant), registry.metric_series_count(tenant, "m1")), (0, 0));
        registry.register(tenant, 1, &labels(&[(METRIC_NAME, "again")]));
        assert_eq!(registry.len(), 1);
    }
}
