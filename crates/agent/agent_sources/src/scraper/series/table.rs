//! The series that a target had in its last scrape, and those that the current one has added.
//!
//! A *source* is a series as the target writes it, known by its key alone. It is either dropped or leads to a series.
//! Several sources lead to the same series if relabeling makes them equal.

use super::packing::LabelPacker;
use hashbrown::HashTable;
use model::{Labels, TenantId};
use std::ops::Range;

/// The series of a dropped source.
const NO_SERIES: u32 = u32::MAX;
const MAX_TENANTS: usize = 10_000;
/// What a series takes in the hash tables here and in the registry, which are half full on average.
const SERIES_INDEX_BYTES: usize = 44;
const SOURCE_BYTES: usize = 34;

#[derive(Clone, Copy)]
pub enum SourceState {
    /// The index of the series.
    Kept(u32),
    Dropped,
}

struct CachedSource {
    key: u64,
    series: u32,
    /// The last round that had it.
    round: u32,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum SeriesState {
    /// Not held in the registry.
    Unwritten,
    /// Needs a staleness marker when it ends.
    Tracked,
    /// Its last sample had a time of its own.
    Untracked,
}

#[derive(Clone, Copy)]
pub struct CachedSeries {
    /// From the registry.
    pub id: u64,
    pub last_time: i64,
    /// Its packed labels end where those of the next series start.
    packed_start: u32,
    /// The size of its unpacked labels.
    pub label_bytes: u32,
    pub exemplar_hash: u32,
    /// An index of the table's tenants.
    pub tenant: u16,
    pub state: SeriesState,
    /// Whether this round has had it.
    pub is_seen: bool,
}

pub struct SeriesTable {
    sources: HashTable<CachedSource>,
    series: Vec<CachedSeries>,
    series_by_id: HashTable<u32>,
    packed_labels: Vec<u8>,
    packer: LabelPacker,
    tenants: Vec<Option<TenantId>>,
    round: u32,
    seen_sources: usize,
}

impl SeriesTable {
    /// `common_labels` are those that most series will have.
    pub fn new<'a>(common_labels: impl Iterator<Item = (&'a str, &'a str)>) -> SeriesTable {
        SeriesTable {
            sources: HashTable::new(),
            series: Vec::new(),
            series_by_id: HashTable::new(),
            packed_labels: Vec::new(),
            packer: LabelPacker::new(common_labels),
            tenants: Vec::new(),
            round: 0,
            seen_sources: 0,
        }
    }

    /// Makes all sources and series unseen.
    pub fn begin_round(&mut self) {
        self.round = self.round.wrapping_add(1);
        self.seen_sources = 0;
        self.series.iter_mut().for_each(|series| series.is_seen = false);
    }

    /// Marks the source as seen. The caller must do so for its series.
    #[inline]
    pub fn find_source(&mut self, key: u64) -> Option<SourceState> {
        let source = self.sources.find_mut(key, |source| source.key == key)?;
        self.seen_sources += usize::from(source.round != self.round);
        source.round = self.round;
        Some(if source.series == NO_SERIES { SourceState::Dropped } else { SourceState::Kept(source.series) })
    }

    /// The key must be unknown.
    pub fn add_source(&mut self, key: u64, state: SourceState) {
        let series = if let SourceState::Kept(index) = state { index } else { NO_SERIES };
        self.sources.insert_unique(key, CachedSource { key, series, round: self.round }, |source| source.key);
        self.seen_sources += 1;
    }

    /// Returns the index of the series, which may be known. Returns `None` if it would add one tenant too many.
    pub fn add_series(&mut self, id: u64, tenant: &Option<TenantId>, labels: &Labels) -> Option<u32> {
        if let Some(index) = self.series_by_id.find(id, |index| self.series(*index).id == id) {
            return Some(*index);
        }
        let tenant = self.add_tenant(tenant)?;
        let index = self.series.len() as u32;
        self.series.push(CachedSeries {
            id,
            last_time: i64::MIN,
            packed_start: self.packed_labels.len() as u32,
            label_bytes: self.packer.pack(labels, &mut self.packed_labels) as u32,
            exemplar_hash: 0,
            tenant,
            state: SeriesState::Unwritten,
            is_seen: false,
        });
        self.series_by_id.insert_unique(id, index, |index| self.series[*index as usize].id);
        Some(index)
    }

    pub fn len(&self) -> usize {
        self.series.len()
    }

    pub fn source_count(&self) -> usize {
        self.sources.len()
    }

    #[inline]
    pub fn series(&self, index: u32) -> &CachedSeries {
        &self.series[index as usize]
    }

    #[inline]
    pub fn series_mut(&mut self, index: u32) -> &mut CachedSeries {
        &mut self.series[index as usize]
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut CachedSeries> {
        self.series.iter_mut()
    }

    pub fn tenant_count(&self) -> usize {
        self.tenants.len()
    }

    pub fn tenant(&self, index: u16) -> Option<&TenantId> {
        self.tenants[usize::from(index)].as_ref()
    }

    /// Appends the labels of a series as fields of `TimeSeries`.
    #[inline]
    pub fn put_labels(&self, index: u32, out: &mut Vec<u8>) {
        self.packer.unpack(&self.packed_labels[self.packed_range(index as usize)], out);
    }

    pub fn memory_bytes(&self) -> usize {
        let series_bytes = self.series.len() * (size_of::<CachedSeries>() + SERIES_INDEX_BYTES);
        series_bytes + self.sources.len() * SOURCE_BYTES + self.packed_labels.len()
    }

    /// Forgets what this round did not have. The other series keep their order.
    pub fn remove_unseen(&mut self) {
        if self.seen_sources < self.sources.len() {
            self.sources.retain(|source| source.round == self.round);
            self.sources.shrink_to_fit(|source| source.key);
        }
        if self.series.iter().any(|series| !series.is_seen) {
            let new_indexes = self.compact_series();
            for source in self.sources.iter_mut().filter(|source| source.series != NO_SERIES) {
                source.series = new_indexes[source.series as usize];
            }
            self.series_by_id = HashTable::with_capacity(self.series.len());
            for (index, series) in (0..).zip(&self.series) {
                self.series_by_id.insert_unique(series.id, index, |index| self.series[*index as usize].id);
            }
        }
        self.series.shrink_to_fit();
        self.packed_labels.shrink_to_fit();
    }

    /// Returns the new index for each old one.
    fn compact_series(&mut self) -> Vec<u32> {
        let old_tenants = std::mem::take(&mut self.tenants);
        let mut new_tenants = vec![None; old_tenants.len()];
        let mut new_indexes = vec![NO_SERIES; self.series.len()];
        let mut kept = 0;
        let mut packed_end = 0;
        for (index, new_index) in new_indexes.iter_mut().enumerate() {
            let series = self.series[index];
            if !series.is_seen {
                continue;
            }
            let tenant = *new_tenants[usize::from(series.tenant)].get_or_insert_with(|| {
                self.tenants.push(old_tenants[usize::from(series.tenant)].clone());
                self.tenants.len() as u16 - 1
            });
            let packed = self.packed_range(index);
            self.packed_labels.copy_within(packed.clone(), packed_end);
            self.series[kept] = CachedSeries { packed_start: packed_end as u32, tenant, ..series };
            *new_index = kept as u32;
            kept += 1;
            packed_end += packed.len();
        }
        self.series.truncate(kept);
        self.packed_labels.truncate(packed_end);
        new_indexes
    }

    #[inline]
    fn packed_range(&self, index: usize) -> Range<usize> {
        let end = self.series.get(index + 1).map_or(self.packed_labels.len(), |next| next.packed_start as usize);
        self.series[index].packed_start as usize..end
    }

    fn add_tenant(&mut self, tenant: &Option<TenantId>) -> Option<u16> {
        let index = self.tenants.iter().position(|known| known == tenant).unwrap_or(self.tenants.len());
        if index == MAX_TENANTS {
            return None;
        }
        if index == self.tenants.len() {
            self.tenants.push(tenant.clone());
        }
        Some(index as u16)
    }
}
