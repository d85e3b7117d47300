//! Selects the objects to merge. These are pure functions of the catalog, the settings and the time.
//!
//! Segments are merged into blocks of one tenant and level 1. Blocks of a tenant are merged into fewer blocks of the
//! next level, up to level 3, so each row is rewritten at most three times. The inputs of a merge are adjacent in the
//! order of rows and were flushed within the same time window.
//!
//! A small tenant has one small block per window. These are merged again, once or twice, in windows that are 8 and 64
//! times as long. A year of such a tenant consists of about 20 objects.

use crate::damaged_objects::DamagedObject;
use crate::due_deletes::DueDeletes;
use crate::settings::CompactorSettings;
use control::catalog::{BlockEntry, Catalog, MergeInputs, RowPlace, SegmentEntry};
use model::duration::saturating_millis;
use model::{Signal, TenantId, TimeRange};
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

/// Blocks of this level are not merged again within the first window.
pub const MAX_LEVEL: u8 = 3;
/// How many times longer each further window is than the one before, and how many further windows there are.
const WINDOW_GROWTH: u32 = 8;
const MAX_WINDOW_LEVEL: u8 = 2;
/// A window may be at most this fraction of the retention, because a block can keep expired rows for as long as its
/// window.
const MIN_WINDOWS_PER_RETENTION: u32 = 4;
/// The maximum number of inputs of a job. Each is open and has at least one page in memory.
const MAX_JOB_INPUTS: usize = 64;

/// The signals end their parts at this size.
const MAX_STORED_BLOCK_BYTES: u64 = 128 << 20;

fn max_stored_bytes(settings: &CompactorSettings) -> u64 {
    settings.stored_block_bytes.0.clamp(1, MAX_STORED_BLOCK_BYTES)
}

/// Returns into how many blocks of similar size these rows are divided, rather than full ones and a small rest.
pub fn count_blocks(raw_bytes: u64, stored_bytes: u64, settings: &CompactorSettings) -> u64 {
    raw_bytes.div_ceil(settings.block_bytes.0.max(1)).max(stored_bytes.div_ceil(max_stored_bytes(settings))).max(1)
}

/// Only small blocks are merged with others.
pub fn is_small_block(block: &BlockEntry, settings: &CompactorSettings) -> bool {
    block.raw_bytes < settings.block_bytes.0 / 2 && block.bytes < max_stored_bytes(settings) / 2
}

/// Objects of one signal to merge.
#[derive(Debug, Clone)]
pub struct MergeJob {
    pub signal: Signal,
    pub inputs: MergeInputs,
    /// The delete requests whose rows are left out.
    pub due: Arc<DueDeletes>,
    /// The sources of the inputs, oldest rows first, if these are read instead of the inputs, to rebuild damaged
    /// blocks.
    pub sources: Option<Vec<String>>,
    /// The only object that is read, if it has unreadable rows.
    pub damaged: Option<Arc<DamagedObject>>,
}

impl MergeJob {
    pub fn names(&self) -> Vec<String> {
        self.inputs.names()
    }

    /// Returns the first block, if the job only rewrites it and later blocks of its place.
    pub fn rewritten_block(&self) -> Option<&Arc<BlockEntry>> {
        let MergeInputs { segments, blocks } = &self.inputs;
        blocks.first().filter(|first| segments.is_empty() && blocks.iter().all(|block| block.place == first.place))
    }
}

/// Selects the next job.
pub struct MergePlanner<'a> {
    pub catalog: &'a Catalog,
    pub settings: &'a CompactorSettings,
    /// The signals that this compactor implements. Objects of others are left to newer compactors.
    pub signals: &'a [Signal],
    /// Those whose merges hold their inputs in memory.
    pub held_signals: &'a [Signal],
    /// Those whose rows with equal times keep the order in which they were received.
    pub ordered_signals: &'a [Signal],
    /// In Unix milliseconds.
    pub now: i64,
    /// Objects that could not be merged before. They are skipped.
    pub unmergeable: &'a HashSet<String>,
    /// Objects that other compactors merge.
    pub leased: &'a HashSet<String>,
    /// Delete requests that are due.
    pub due: &'a Arc<DueDeletes>,
    /// Whether it is the turn of objects with rows to delete, or that of merges.
    pub prefers_deletes: bool,
    /// Returns the retention of a tenant, or `None` if rows are kept forever.
    pub retention: &'a dyn Fn(&TenantId, Signal) -> Option<Duration>,
}

impl MergePlanner<'_> {
    /// Returns the next job. Segments, which slow down queries most, are merged before blocks. Rewrites come last.
    pub fn next_job(&self) -> Option<MergeJob> {
        let delete_job = || self.signals.iter().find_map(|signal| self.delete_job(*signal));
        let merge_job = || {
            let segment_job = self.signals.iter().find_map(|signal| self.segment_job(*signal));
            segment_job.or_else(|| self.signals.iter().find_map(|signal| self.block_job(*signal)))
        };
        let job = if self.prefers_deletes { delete_job().or_else(merge_job) } else { merge_job().or_else(delete_job) };
        job.or_else(|| self.rewrite_job())
    }

    /// Returns a block of a deleted tenant. Its removal makes room without writing anything.
    pub fn job_without_writes(&self) -> Option<MergeJob> {
        for block in self.catalog.blocks().filter(|block| self.due.affects_block(block)) {
            let inputs = MergeInputs { segments: Vec::new(), blocks: vec![block.clone()] };
            if self.is_available(&block.name) && self.due.deletes_everything(&inputs, block.signal, &block.tenant) {
                return Some(self.new_job(block.signal, inputs));
            }
        }
        None
    }

    /// Returns a block that is due for sampling, or has repeated lines. No rollup can count the latter.
    fn rewrite_job(&self) -> Option<MergeJob> {
        let mut due =
            self.catalog.blocks().filter(|block| self.due.sampling.is_due(block) || self.can_drop_repeats(block));
        due.find_map(|block| self.job_for_block(block))
    }

    /// Returns the job that rewrites a block, or `None` if it must wait.
    ///
    /// The new block follows all others of its place. Lines with equal times must keep their order, so the later blocks
    /// of that place are rewritten too if they may have such lines.
    fn job_for_block(&self, block: &Arc<BlockEntry>) -> Option<MergeJob> {
        if !self.is_available(&block.name) {
            return None;
        }
        let mut inputs = MergeInputs { segments: Vec::new(), blocks: vec![block.clone()] };
        let has_order = self.ordered_signals.contains(&block.signal);
        if !has_order || self.due.deletes_everything(&inputs, block.signal, &block.tenant) {
            return Some(self.new_job(block.signal, inputs));
        }

        let all = self.catalog.tenant_blocks(&block.tenant, block.signal).iter();
        let mut later = Vec::from_iter(all.filter(|other| other.place == block.place && other.name > block.name));
        later.sort_by_key(|other| &other.name);
        let mut times = TimeRange::new(block.min, block.max);
        for other in later {
            let other_times = TimeRange::new(other.min, other.max);
            // A damaged block must not keep the rows of a delete request in another one.
            if !other_times.overlaps(times) || self.unmergeable.contains(&other.name) {
                continue;
            }
            if self.leased.contains(&other.name) {
                return None;
            }
            times = times.union(other_times);
            inputs.blocks.push(other.clone());
        }
        Some(self.new_job(block.signal, inputs))
    }

    fn can_drop_repeats(&self, block: &BlockEntry) -> bool {
        if self.catalog.repeats(&block.tenant, &block.name).is_none_or(|repeats| repeats.rows() == 0) {
            return false;
        }
        // Without this block, the others of its merge would not be read back before their inputs are deleted.
        let mut merges = self.catalog.merge_records().iter().filter_map(|record| record.blocks.get(&block.tenant));
        let has_unverified_siblings = merges.any(|names| names.len() > 1 && names.contains(&block.name));
        // The catalog would accept only one of two such rewrites.
        let mut all = self.catalog.tenant_blocks(&block.tenant, block.signal).iter();
        !has_unverified_siblings && !all.any(|other| other.place == block.place && self.leased.contains(&other.name))
    }

    /// Returns adjacent segments, the first of which has rows to delete, or the rewrite of a block that has some.
    fn delete_job(&self, signal: Signal) -> Option<MergeJob> {
        if self.due.is_empty() {
            return None;
        }
        let (all, barriers) = self.segments_in_order(signal);
        let first = all.iter().position(|s| self.can_merge_segment(s) && self.due.affects_segment(s));
        if let Some(rest) = first.map(|first| &all[first..]) {
            let is_adjacent = |s: &SegmentEntry| {
                rest.first().is_some_and(|first| {
                    self.window(s.created, 0) == self.window(first.created, 0)
                        && !has_barrier(&barriers, first.place(), s.place())
                })
            };
            let len = self.mergeable_prefix(
                signal,
                rest,
                |s| (s.raw_bytes, s.bytes),
                |s| self.can_merge_segment(s) && is_adjacent(s),
            );
            let len = self.evenly_counted(&rest[..len], |s| &s.name);
            let segments = rest[..len].iter().map(|segment| Arc::clone(segment)).collect();
            return Some(self.new_job(signal, MergeInputs { segments, blocks: Vec::new() }));
        }
        let mut blocks = self.catalog.blocks().filter(|block| block.signal == signal && self.due.affects_block(block));
        blocks.find_map(|block| self.job_for_block(block))
    }

    fn new_job(&self, signal: Signal, inputs: MergeInputs) -> MergeJob {
        MergeJob { signal, inputs, due: self.due.clone(), sources: None, damaged: None }
    }

    /// Returns the segments of a signal, oldest rows first, and the positions of blocks among them.
    fn segments_in_order(&self, signal: Signal) -> (Vec<&Arc<SegmentEntry>>, Vec<RowPlace>) {
        let mut all: Vec<_> = self.catalog.segments().filter(|s| s.shard.signal == signal).collect();
        all.sort_by_key(|segment| segment.place());
        let Some(oldest) = all.first().map(|segment| segment.place()) else { return (all, Vec::new()) };
        let places = self.blocks_by_tenant(signal).flat_map(|(_, blocks)| blocks).map(|block| block.place);
        (all, sort_places(places.filter(|place| *place > oldest)))
    }

    fn blocks_by_tenant(&self, signal: Signal) -> impl Iterator<Item = (&TenantId, &[Arc<BlockEntry>])> {
        let of_signal = self.catalog.blocks_by_tenant().filter(move |(_, own, _)| *own == signal);
        of_signal.map(|(tenant, _, blocks)| (tenant, blocks))
    }

    fn segment_job(&self, signal: Signal) -> Option<MergeJob> {
        let (all, barriers) = self.segments_in_order(signal);
        let mut rest = all.as_slice();
        while let Some(first) = rest.first() {
            let is_adjacent = |s: &SegmentEntry| {
                self.window(s.created, 0) == self.window(first.created, 0)
                    && !has_barrier(&barriers, first.place(), s.place())
            };
            let len = self.mergeable_prefix(
                signal,
                rest,
                |s| (s.raw_bytes, s.bytes),
                |s| self.can_merge_segment(s) && is_adjacent(s),
            );
            // At the end of a window even a single segment is merged. All rows are then in blocks of one tenant, where
            // retention applies.
            let is_full = rest.get(len).is_some_and(|next| self.can_merge_segment(next));
            let counted_len = self.evenly_counted(&rest[..len], |s| &s.name);
            let is_full = is_full && counted_len == len;
            let len = counted_len;
            let run = &rest[..len];
            // Segments do not wait longer because an unmergeable one has divided their run.
            let before =
                all[..all.len() - rest.len()].last().filter(|s| !has_barrier(&barriers, s.place(), first.place()));
            let is_divided = before.into_iter().chain(rest.get(len)).any(|s| self.unmergeable.contains(&s.name));
            if run.len() >= self.settings.fan_in
                || (is_divided && len > 0)
                || (is_full && len > 1)
                || (len > 0 && self.is_window_over(first.created, 0))
            {
                let segments = run.iter().map(|segment| Arc::clone(segment)).collect();
                return Some(self.new_job(signal, MergeInputs { segments, blocks: Vec::new() }));
            }
            rest = &rest[len.max(1)..];
        }
        None
    }

    fn block_job(&self, signal: Signal) -> Option<MergeJob> {
        self.blocks_by_tenant(signal).find_map(|(tenant, blocks)| {
            // Skip tenants with running merges: the blocks that these create will be adjacent.
            if blocks.iter().any(|block| is_small_block(block, self.settings) && self.leased.contains(&block.name)) {
                return None;
            }
            let mut all = Vec::from_iter(blocks.iter().filter(|block| !block.has_counts()));
            all.sort_by(|a, b| (a.place, &a.name).cmp(&(b.place, &b.name)));
            let segments = self.catalog.segments().filter(|s| s.shard.signal == signal && s.tenant(tenant).is_some());
            let barriers = sort_places(segments.map(|s| s.place()));
            let mut windows = (0..=MAX_WINDOW_LEVEL).take_while(|wider| self.allows_window(signal, tenant, *wider));
            let blocks = windows.find_map(|wider| self.find_block_run(signal, &all, &barriers, wider))?;
            Some(self.new_job(signal, MergeInputs { segments: Vec::new(), blocks }))
        })
    }

    /// Whether blocks of a tenant may be merged in a window of this level. Level 0 is always allowed.
    fn allows_window(&self, signal: Signal, tenant: &TenantId, wider: u8) -> bool {
        let long_enough = |kept: Duration| {
            i128::from(self.window_millis(wider)) * i128::from(MIN_WINDOWS_PER_RETENTION) <= kept.as_millis() as i128
        };
        wider == 0 || (self.retention)(tenant, signal).is_none_or(long_enough)
    }

    fn find_block_run(
        &self,
        signal: Signal,
        all: &[&Arc<BlockEntry>],
        barriers: &[RowPlace],
        wider: u8,
    ) -> Option<Vec<Arc<BlockEntry>>> {
        let mut rest = all;
        while let Some(first) = rest.first() {
            let window = self.window(first.created, wider);
            let is_last = self.is_window_over(first.created, wider) && !self.has_segments(signal, window, wider);
            let is_adjacent = |block: &BlockEntry| {
                self.window(block.created, wider) == window
                    && (is_last || block.level == first.level)
                    && !has_barrier(barriers, first.place, block.place)
            };
            let fits = |block: &BlockEntry| self.can_merge_block(block, wider) && is_adjacent(block);
            let len = self.mergeable_prefix(signal, rest, |block| (block.raw_bytes, block.bytes), fits);
            let is_full = len >= self.settings.fan_in || rest.get(len).is_some_and(|next| fits(next));
            let len = self.evenly_counted(&rest[..len], |block| &block.name);
            // The new block follows those of its place, so it must not leave one of them behind.
            let len = rest.get(len).map_or(len, |next| rest[..len].partition_point(|block| block.place < next.place));
            if len >= 2 && (is_last || (is_full && wider == 0)) {
                return Some(rest[..len].iter().map(|block| Arc::clone(block)).collect());
            }
            rest = &rest[len.max(1)..];
        }
        None
    }

    /// Returns how many objects at the start of a list can be merged together.
    /// `sizes` returns the raw and the stored bytes of an object.
    fn mergeable_prefix<T>(
        &self,
        signal: Signal,
        all: &[&Arc<T>],
        sizes: fn(&T) -> (u64, u64),
        fits: impl Fn(&T) -> bool,
    ) -> usize {
        let max_stored = if self.held_signals.contains(&signal) { self.settings.max_loaded_bytes() } else { u64::MAX };
        let mut raw_bytes = 0u64;
        let mut stored_bytes = 0u64;
        let mut count = 0;
        for object in all.iter().take(MAX_JOB_INPUTS).take_while(|object| fits(object)) {
            let (own_raw, own_stored) = sizes(object);
            raw_bytes = raw_bytes.saturating_add(own_raw);
            stored_bytes = stored_bytes.saturating_add(own_stored);
            let has_too_many_rows = raw_bytes > self.settings.job_bytes.0 && raw_bytes != own_raw;
            if has_too_many_rows || (stored_bytes > max_stored && count > 0) {
                break;
            }
            count += 1;
        }
        count
    }

    /// See [`Catalog::evenly_counted_prefix`].
    fn evenly_counted<T>(&self, all: &[&Arc<T>], name: fn(&T) -> &String) -> usize {
        self.catalog.evenly_counted_prefix(&Vec::from_iter(all.iter().map(|object| name(object).as_str())))
    }

    fn can_merge_segment(&self, segment: &SegmentEntry) -> bool {
        // Use the absolute difference, so that a wrong clock does not delay a merge for years.
        let age = u128::from(self.now.abs_diff(segment.created));
        age >= self.settings.segment_age.as_millis() && self.is_available(&segment.name)
    }

    fn can_merge_block(&self, block: &BlockEntry, wider: u8) -> bool {
        // Shorter retentions and sampling come first, so that their rows do not stay for as long as a wide block.
        is_small_block(block, self.settings)
            && block.level < MAX_LEVEL + wider
            && (wider == 0 || (self.due.has_no_expired_rows(block) && !self.due.sampling.is_unsampled(block)))
            && self.is_available(&block.name)
    }

    fn is_available(&self, name: &str) -> bool {
        !self.unmergeable.contains(name) && !self.leased.contains(name)
    }

    fn window(&self, created: i64, wider: u8) -> i64 {
        created.div_euclid(self.window_millis(wider))
    }

    /// Returns the length of a window in milliseconds.
    fn window_millis(&self, wider: u8) -> i64 {
        let first = saturating_millis(self.settings.window).max(1);
        first.saturating_mul(i64::from(WINDOW_GROWTH).pow(wider.into()))
    }

    /// Whether the window of `created` has ended, and all its segments are old enough to be merged.
    fn is_window_over(&self, created: i64, wider: u8) -> bool {
        let current = self.window(self.now.saturating_sub(saturating_millis(self.settings.segment_age)), wider);
        // A time in the future means that a clock was wrong, here or where the object was written.
        self.window(created, wider) < current || self.window(created, wider) > self.window(self.now, wider)
    }

    fn has_segments(&self, signal: Signal, window: i64, wider: u8) -> bool {
        let mut all = self.catalog.segments().filter(|s| s.shard.signal == signal);
        all.any(|segment| self.window(segment.created, wider) == window && !self.unmergeable.contains(&segment.name))
    }
}

fn sort_places(places: impl Iterator<Item = RowPlace>) -> Vec<RowPlace> {
    let mut places: Vec<RowPlace> = places.collect();
    places.sort_unstable();
    places
}

/// Whether an object that is not merged lies between two positions. Rows must not be merged past it, because that would
/// change their order.
fn has_barrier(barriers: &[RowPlace], oldest: RowPlace, newest: RowPlace) -> bool {
    let next = barriers.partition_point(|place| *place <= oldest);
    barriers.get(next).is_some_and(|place| *place < newest)
}

#[cfg(test)]
mod tests;
