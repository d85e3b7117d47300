//! The samples that a head received between two cuts.
//!
//! A generation only grows until its cut, and never changes after that. Views keep it alive for as long as they need
//! it.

mod sample_reader;
mod series_chunks;

pub use sample_reader::SampleReader;
pub use series_chunks::PushOutcome;

use crate::chunk::ChunkValue;
use crate::sample_times::HeadSampleTimes;
use hashbrown::HashMap;
use model::{Exemplar, MetricMetadata, TimeRange, lock};
use series_chunks::{ChunkMemory, SeriesChunks};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

const STRIPE_COUNT: usize = 16;
/// This many series with consecutive numbers share a stripe, so that series that are sent together need one lock.
const SERIES_PER_BLOCK: u32 = 1024;

pub struct MetricGeneration {
    stripes: [RwLock<SampleStripe>; STRIPE_COUNT],
    /// By tenant, then metric family.
    metadata: RwLock<HashMap<u32, BTreeMap<String, MetricMetadata>>>,
    metadata_bytes: AtomicUsize,
    pub counts: GenerationCounts,
    /// By tenant.
    sample_times: Mutex<HashMap<u32, HeadSampleTimes>>,
    /// The last log index of this generation, set by the cut.
    last_index: AtomicU64,
}

/// Totals of a generation.
pub struct GenerationCounts {
    /// Samples received. Includes late duplicates, which are removed when samples are read.
    pub rows: AtomicU64,
    /// Whether there is a sample, an exemplar or metadata.
    pub has_data: AtomicBool,
    min_time: AtomicI64,
    max_time: AtomicI64,
}

#[derive(Default)]
pub struct SampleStripe {
    /// By series number within this stripe: index in `data` plus one, or 0 if there is none.
    positions: Vec<u32>,
    series_data: Vec<SeriesChunks>,
    memory: ChunkMemory,
}

impl Default for MetricGeneration {
    fn default() -> MetricGeneration {
        MetricGeneration {
            stripes: Default::default(),
            metadata: RwLock::default(),
            metadata_bytes: AtomicUsize::new(0),
            sample_times: Mutex::default(),
            counts: GenerationCounts {
                rows: AtomicU64::new(0),
                has_data: AtomicBool::new(false),
                min_time: AtomicI64::new(i64::MAX),
                max_time: AtomicI64::new(i64::MIN),
            },
            last_index: AtomicU64::new(u64::MAX),
        }
    }
}

impl GenerationCounts {
    pub fn times(&self) -> TimeRange {
        TimeRange::new(self.min_time.load(Ordering::Relaxed), self.max_time.load(Ordering::Relaxed))
    }

    pub fn include(&self, times: TimeRange) {
        self.min_time.fetch_min(times.min, Ordering::Relaxed);
        self.max_time.fetch_max(times.max, Ordering::Relaxed);
    }
}

/// Returns the stripe of a series, and its position there.
#[inline]
fn locate_series(series: u32) -> (usize, usize) {
    let group = series / SERIES_PER_BLOCK;
    let within = (group / STRIPE_COUNT as u32) * SERIES_PER_BLOCK + series % SERIES_PER_BLOCK;
    (group as usize % STRIPE_COUNT, within as usize)
}

/// The inverse of [`locate_series`].
fn series_at(stripe: usize, within: u32) -> u32 {
    let group = within / SERIES_PER_BLOCK * STRIPE_COUNT as u32 + stripe as u32;
    group * SERIES_PER_BLOCK + within % SERIES_PER_BLOCK
}

fn metadata_bytes(metadata: &MetricMetadata) -> usize {
    2 * metadata.family.len() + metadata.help.len() + metadata.kind.len() + metadata.unit.len() + 160
}

impl MetricGeneration {
    pub fn last_index(&self) -> u64 {
        self.last_index.load(Ordering::Acquire)
    }

    pub fn close(&self, through: u64) {
        self.last_index.store(through, Ordering::Release);
    }

    /// Returns the stripe of a series. Callers can keep a stripe locked from one series to the next.
    pub fn stripe_of(series: u32) -> usize {
        locate_series(series).0
    }

    pub fn lock(&self, stripe: usize) -> RwLockWriteGuard<'_, SampleStripe> {
        self.stripes[stripe].write().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn read(&self, stripe: usize) -> RwLockReadGuard<'_, SampleStripe> {
        self.stripes[stripe].read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Call it after the samples are added, and before they are acknowledged.
    pub fn add_times(&self, tenant: u32, times: &HeadSampleTimes) {
        self.counts.include(times.range);
        lock(&self.sample_times).entry(tenant).or_default().add(times);
    }

    pub fn sample_times(&self, tenant: u32) -> Option<HeadSampleTimes> {
        lock(&self.sample_times).get(&tenant).cloned()
    }

    pub fn has_series(&self, series: u32) -> bool {
        self.read(locate_series(series).0).samples_of(series).is_some()
    }

    /// Sets the flag of each series that has samples or exemplars and, unless `range` is unlimited, may have samples
    /// within it.
    pub fn flag_present(&self, series: &[u32], range: TimeRange, flags: &mut [bool]) {
        let mut flags = flags.iter_mut();
        self.for_each_stripe(series, |stripe, neighbours| {
            for (&series, flag) in neighbours.iter().zip(&mut flags) {
                *flag |= stripe.may_have(series, range);
            }
        });
    }

    /// Loads chunks within `range` into the CPU's cache, if `is_needed` accepts the times of their series. See
    /// [`BlockArena::preload`](crate::chunk::BlockArena::preload).
    pub fn preload(&self, series: &[u32], range: TimeRange, is_needed: impl Fn(TimeRange) -> bool) {
        self.for_each_stripe(series, |stripe, neighbours| {
            let found = neighbours.iter().filter_map(|&series| stripe.samples_of(series));
            let needed = found.filter(|chunks| chunks.times().is_some_and(&is_needed));
            stripe.memory.arena.preload(needed.flat_map(|chunks| chunks.chunks_to_preload(range)));
        });
    }

    /// Calls `each` with every run of series that share a stripe, which is locked meanwhile.
    fn for_each_stripe(&self, series: &[u32], mut each: impl FnMut(&SampleStripe, &[u32])) {
        for neighbours in series.chunk_by(|a, b| a / SERIES_PER_BLOCK == b / SERIES_PER_BLOCK) {
            each(&self.read(MetricGeneration::stripe_of(neighbours[0])), neighbours);
        }
    }

    /// All series with samples or exemplars.
    pub fn series(&self) -> Vec<u32> {
        let mut all = Vec::new();
        for stripe in 0..STRIPE_COUNT {
            let locked = self.read(stripe);
            let used = (0u32..).zip(&locked.positions).filter(|(_, position)| **position > 0);
            all.extend(used.map(|(within, _)| series_at(stripe, within)));
        }
        all
    }

    pub fn add_metadata(&self, tenant: u32, metadata: MetricMetadata) {
        let is_known = |all: &HashMap<u32, BTreeMap<String, MetricMetadata>>| {
            all.get(&tenant).and_then(|families| families.get(&metadata.family)) == Some(&metadata)
        };
        if is_known(&self.metadata.read().unwrap_or_else(PoisonError::into_inner)) {
            return;
        }
        let mut all = self.metadata.write().unwrap_or_else(PoisonError::into_inner);
        self.counts.has_data.store(true, Ordering::Relaxed);
        self.metadata_bytes.fetch_add(metadata_bytes(&metadata), Ordering::Relaxed);
        if let Some(replaced) = all.entry(tenant).or_default().insert(metadata.family.clone(), metadata) {
            self.metadata_bytes.fetch_sub(metadata_bytes(&replaced), Ordering::Relaxed);
        }
    }

    pub fn metadata(&self, tenant: u32) -> Vec<MetricMetadata> {
        let all = self.metadata.read().unwrap_or_else(PoisonError::into_inner);
        all.get(&tenant).map(|families| families.values().cloned().collect()).unwrap_or_default()
    }

    pub fn metadata_tenants(&self) -> Vec<u32> {
        self.metadata.read().unwrap_or_else(PoisonError::into_inner).keys().copied().collect()
    }

    pub fn memory_bytes(&self) -> usize {
        (0..STRIPE_COUNT).map(|at| self.read(at).memory_bytes()).sum::<usize>()
            + self.metadata_bytes.load(Ordering::Relaxed)
            + size_of::<MetricGeneration>()
    }
}

impl SampleStripe {
    #[inline]
    fn samples_of(&self, series: u32) -> Option<&SeriesChunks> {
        let at = *self.positions.get(locate_series(series).1)?;
        self.series_data.get((at as usize).checked_sub(1)?)
    }

    /// Returns whether a series has samples or exemplars.
    pub fn has_series(&self, series: u32) -> bool {
        self.samples_of(series).is_some()
    }

    fn samples_of_mut(&mut self, series: u32) -> (&mut SeriesChunks, &mut ChunkMemory) {
        let within = locate_series(series).1;
        if self.positions.len() <= within {
            self.positions.resize(within + 1, 0);
        }
        let at = &mut self.positions[within];
        if *at == 0 {
            self.series_data.push(SeriesChunks::default());
            *at = self.series_data.len() as u32;
        }
        (&mut self.series_data[*at as usize - 1], &mut self.memory)
    }

    /// Adds a sample. If there is one of the same time already, that one stays.
    pub fn push(&mut self, series: u32, time: i64, start: i64, value: ChunkValue<'_>) -> PushOutcome {
        let (data, memory) = self.samples_of_mut(series);
        data.push(memory, time, start, value)
    }

    /// Adds an exemplar unless it exists already. If there are `limit` already, drops one from where they are densest.
    pub fn push_exemplar(&mut self, series: u32, exemplar: Exemplar, limit: usize) {
        let (data, memory) = self.samples_of_mut(series);
        data.push_exemplar(memory, exemplar, limit);
    }

    pub fn exemplars(&self, series: u32) -> &[Exemplar] {
        self.samples_of(series).map_or(&[], SeriesChunks::exemplars)
    }

    /// Returns whether a range overlaps the time from a series' first to its last sample. The unlimited range also
    /// accepts a series with only exemplars.
    #[inline]
    pub fn may_have(&self, series: u32, range: TimeRange) -> bool {
        let overlaps = |data: &SeriesChunks| data.times().is_some_and(|times| times.overlaps(range));
        self.samples_of(series).is_some_and(|data| range == TimeRange::ALL || overlaps(data))
    }

    /// Returns the numbers of a series' samples that came in order, and of late ones, which may repeat others.
    pub fn count_samples(&self, series: u32) -> (u64, u64) {
        self.samples_of(series).map_or((0, 0), SeriesChunks::count_samples)
    }

    /// Leaves out spare capacity, which is untouched. A doubling must not count for the tenant that causes it.
    fn memory_bytes(&self) -> usize {
        self.positions.len() * 4 + self.series_data.len() * size_of::<SeriesChunks>() + self.memory.bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_generation_lists_its_series() {
        let generation = MetricGeneration::default();
        let want = [0, 1023, 1024, 16_383, 16_384, 50_001];
        for series in want {
            generation.lock(MetricGeneration::stripe_of(series)).push(series, 1, 0, ChunkValue::Float(0));
        }
        let mut got = generation.series();
        got.sort_unstable();
        assert_eq!(got, want);
    }
}
