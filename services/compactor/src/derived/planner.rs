//! Selects the next derived object to write. These are pure functions of the catalog, the settings and the time.
//!
//! An object describes sources of one group: a tenant's segments, or its blocks of one window. It is built from a few
//! sources, and then merged in tiers. A row is thus decoded once in its segment, and once in a block unless that inherits.

use super::ancestors::may_descend_from;
use super::job::{DerivedJob, DerivedScope, JobLength};
use crate::merge_planner::{MAX_LEVEL, is_small_block};
use crate::settings::CompactorSettings;
use control::catalog::{BlockEntry, Catalog, DerivedEntry};
use model::duration::saturating_millis;
use model::{Signal, TenantId};
use signals::DerivedKind;
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

/// The most sources of a build, and their stored bytes.
const MAX_BUILD_SOURCES: usize = 64;
const MAX_BUILD_BYTES: u64 = 512 << 20;
/// This many objects of a level are merged. A prompt kind has more levels, and a query reads all their objects.
const TIER_OBJECTS: usize = 4;
const PROMPT_TIER_OBJECTS: usize = 2;
const MAX_MERGE_INPUTS: usize = 16;
/// The names of an object's sources must fit into a log entry of the control group.
const MAX_SOURCES: usize = 2048;
/// An object is not rewritten to add others that are this many times smaller together.
const MAX_SIZE_RATIO: u64 = 8;
/// A build reads all of an ancestor. If that is this many times larger than the sources, decoding these is cheaper.
const MAX_ANCESTOR_RATIO: u64 = 3;
/// The window of all segments, which is after those of blocks.
const SEGMENT_WINDOW: i64 = i64::MAX;

/// A tenant's part of a segment or block.
struct SourcePart<'a> {
    name: &'a str,
    bytes: u64,
    /// The catalog version that added its newest rows.
    order: u64,
    /// Whether it is a block that is soon merged, unless a final one follows it.
    is_provisional: bool,
}

struct SourceGroup<'a> {
    window: i64,
    /// Newest first.
    sources: Vec<SourcePart<'a>>,
}

pub struct DerivedPlanner<'a> {
    pub catalog: &'a Catalog,
    pub settings: &'a CompactorSettings,
    pub kinds: &'a [(Signal, Arc<dyn DerivedKind>)],
    /// Builds and merges of the other length are left out.
    pub length: JobLength,
    /// In Unix milliseconds.
    pub now: i64,
    /// Damaged objects, and lease inputs that other compactors hold or that wait for a retry.
    pub skipped: &'a HashSet<String>,
    /// Objects that must be rewritten without the sources that have left the catalog.
    pub outdated: &'a [Arc<DerivedEntry>],
    /// Objects that keep such sources until new blocks have inherited from them.
    pub ancestors: &'a [Arc<DerivedEntry>],
}

/// Returns the objects of older kinds whose sources a newer kind describes.
pub fn find_replaced(catalog: &Catalog, kinds: &[(Signal, Arc<dyn DerivedKind>)]) -> Vec<Arc<DerivedEntry>> {
    let mut replaced = Vec::new();
    for (signal, kind) in kinds {
        let profile = kind.profile();
        let of_signal = || catalog.all_derived_objects().filter(|entry| entry.signal == *signal);
        let mut older: Vec<_> = of_signal().filter(|entry| profile.replaces.contains(&entry.kind.as_str())).collect();
        if older.is_empty() {
            continue;
        }

        let mut described = HashSet::new();
        for entry in of_signal().filter(|entry| entry.kind == profile.name) {
            described.extend(entry.sources.iter().map(|source| (&entry.tenant, source)));
        }
        older.retain(|entry| entry.sources.iter().all(|source| described.contains(&(&entry.tenant, source))));
        replaced.extend(older.into_iter().cloned());
    }
    replaced
}

impl<'a> DerivedPlanner<'a> {
    /// Returns the next job: first for outdated objects, which may describe deleted rows, then for the newest sources.
    pub fn next_job(&self) -> Option<DerivedJob> {
        let rewrite = self.outdated.iter().find_map(|entry| {
            let scope = self.scope_of(entry).filter(|scope| self.is_available(scope, &entry.name))?;
            Some(DerivedJob::merge(&scope, self.catalog, &[entry]))
        });
        if rewrite.is_some() {
            return rewrite;
        }

        let mut jobs = Vec::new();
        for ((tenant, signal), groups) in self.large_groups() {
            jobs.extend(self.scopes(tenant, signal).iter().filter_map(|scope| self.scope_job(scope, &groups)));
        }
        // A job gains sources while it waits, so all tenants and kinds get their turn.
        jobs.into_iter().max_by_key(|(window, job)| (*window, job.sources.len())).map(|(_, job)| job)
    }

    /// Returns `None` for a kind that this compactor does not implement.
    pub fn scope_of(&self, entry: &DerivedEntry) -> Option<DerivedScope> {
        self.scopes(&entry.tenant, entry.signal).into_iter().find(|scope| scope.kind.profile().name == entry.kind)
    }

    fn scopes(&self, tenant: &TenantId, signal: Signal) -> Vec<DerivedScope> {
        let kinds = self.kinds.iter().filter(|(own, _)| *own == signal);
        kinds.map(|(_, kind)| DerivedScope { tenant: tenant.clone(), signal, kind: kind.clone() }).collect()
    }

    /// Returns the groups that get derived objects, newest first.
    fn large_groups(&self) -> BTreeMap<(&'a TenantId, Signal), Vec<SourceGroup<'a>>> {
        let min_bytes = self.settings.derive_bytes.0;
        let has_kinds = |signal| min_bytes > 0 && self.kinds.iter().any(|(own, _)| *own == signal);
        let mut parts: BTreeMap<_, Vec<SourcePart<'a>>> = BTreeMap::new();

        for segment in self.catalog.segments().filter(|segment| has_kinds(segment.shard.signal)) {
            let name = &segment.name;
            for part in segment.tenants.iter().filter(|part| part.rows > 0) {
                let source = SourcePart { name, bytes: part.size.bytes, order: segment.order, is_provisional: false };
                parts.entry((SEGMENT_WINDOW, &part.tenant, segment.shard.signal)).or_default().push(source);
            }
        }
        for (tenant, signal, blocks) in self.catalog.blocks_by_tenant() {
            if has_kinds(signal) && blocks.iter().map(|block| block.bytes).sum::<u64>() >= min_bytes {
                for block in blocks.iter().filter(|block| block.rows > 0) {
                    parts.entry((self.window(block.created), tenant, signal)).or_default().push(self.block_part(block));
                }
            }
        }

        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for ((window, tenant, signal), mut sources) in parts.into_iter().rev() {
            if sources.iter().map(|source| source.bytes).sum::<u64>() >= min_bytes {
                sources.sort_by_key(|source| Reverse((source.order, source.name)));
                groups.entry((tenant, signal)).or_default().push(SourceGroup { window, sources });
            }
        }
        groups
    }

    fn block_part(&self, block: &'a BlockEntry) -> SourcePart<'a> {
        let can_grow = is_small_block(block, self.settings) && block.level < MAX_LEVEL;
        let is_provisional = can_grow && !self.is_closed(self.window(block.created));
        SourcePart { name: &block.name, bytes: block.bytes, order: block.place.order, is_provisional }
    }

    /// Returns the job of the first group that has one, and its window.
    fn scope_job(&self, scope: &DerivedScope, groups: &[SourceGroup<'_>]) -> Option<(i64, DerivedJob)> {
        let all: Vec<_> =
            self.catalog.derived_objects(&scope.tenant, scope.signal, scope.kind.profile().name).collect();
        let covered: HashSet<&str> = all.iter().flat_map(|entry| &entry.sources).map(String::as_str).collect();
        let mut mergeable: BTreeMap<i64, Vec<_>> = BTreeMap::new();
        for entry in &all {
            if let Some(window) = self.window_of(entry).filter(|window| self.can_merge(scope, *window, entry)) {
                mergeable.entry(window).or_default().push(*entry);
            }
        }

        let is_own = |job: &DerivedJob| job.length() == self.length;
        groups.iter().find_map(|group| {
            let mut objects = mergeable.remove(&group.window).unwrap_or_default();
            // Tiers come before builds, so that a backlog leaves few objects too.
            let job =
                self.tier_job(scope, &mut objects).filter(is_own).or_else(|| self.build_job(scope, group, &covered));
            let job = job.or_else(|| self.closing_job(scope, group.window, &mut objects)).filter(is_own)?;
            Some((group.window, job))
        })
    }

    fn can_merge(&self, scope: &DerivedScope, window: i64, entry: &DerivedEntry) -> bool {
        let is_small = entry.bytes <= scope.kind.profile().max_bytes / 2 && entry.sources.len() <= MAX_SOURCES / 2;
        let stays = window != SEGMENT_WINDOW || self.can_grow_over_segments(scope, entry);
        let is_ancestor = self.ancestors.iter().any(|ancestor| ancestor.name == entry.name);
        is_small && stays && !is_ancestor && self.is_available(scope, &entry.name)
    }

    fn can_grow_over_segments(&self, scope: &DerivedScope, entry: &DerivedEntry) -> bool {
        let mut oldest = i64::MAX;
        let mut newest = i64::MIN;
        for name in &entry.sources {
            // When one segment has been merged, its neighbours follow soon.
            let Some(segment) = self.catalog.segment(name) else { return false };
            oldest = oldest.min(segment.created);
            newest = newest.max(segment.created);
        }

        // The next tier would be complete just when its segments begin to be merged. Every block that inherits from it
        // would then read all of it, while new segments wait for their index.
        let max_span = self.settings.interval.max(self.settings.segment_age / (TIER_OBJECTS as u32 + 1));
        scope.kind.profile().is_prompt || newest.saturating_sub(oldest) < saturating_millis(max_span)
    }

    fn build_job(&self, scope: &DerivedScope, group: &SourceGroup<'_>, covered: &HashSet<&str>) -> Option<DerivedJob> {
        // Inheriting is cheap and ancestors do not stay, so such blocks wait neither for others nor for their next merge.
        let uncovered: Vec<_> = group.sources.iter().filter(|source| !covered.contains(source.name)).collect();
        let is_prompt = scope.kind.profile().is_prompt || !self.find_ancestors(scope, &uncovered).is_empty();
        let mut waiting: Vec<_> =
            group.sources.iter().skip_while(|source| source.is_provisional && !is_prompt).collect();
        waiting.retain(|SourcePart { name, .. }| {
            !covered.contains(name) && self.is_available(scope, name) && !self.catalog.is_being_merged(name)
        });
        let is_enough = waiting.iter().map(|source| source.bytes).sum::<u64>() >= self.settings.derive_bytes.0 / 2;
        if waiting.is_empty() || !(is_prompt || is_enough || self.is_closed(group.window)) {
            return None;
        }

        let count =
            count_within(waiting.iter().map(|source| source.bytes), MAX_BUILD_BYTES).clamp(1, MAX_BUILD_SOURCES);
        let ancestors = self.find_ancestors(scope, &waiting[..count]);
        // More blocks of the same ancestor are about to follow, and one pass over it should do for all.
        let mut earlier_sources = ancestors.iter().flat_map(|ancestor| &ancestor.sources);
        if count == waiting.len() && earlier_sources.any(|name| self.catalog.is_being_merged(name)) {
            return None;
        }

        let sources = waiting[..count].iter().rev().map(|source| source.name.to_owned()).collect();
        Some(DerivedJob { scope: scope.clone(), inputs: Vec::new(), sources, ancestors })
    }

    /// Returns the ancestors that are worth reading for some sources.
    fn find_ancestors(&self, scope: &DerivedScope, sources: &[&SourcePart<'_>]) -> Vec<Arc<DerivedEntry>> {
        let mut found = Vec::new();
        for ancestor in self.ancestors.iter().filter(|ancestor| ancestor.kind == scope.kind.profile().name) {
            let blocks = sources.iter().filter_map(|source| self.catalog.block(source.name));
            let bytes: u64 = blocks.filter(|block| may_descend_from(block, ancestor)).map(|block| block.bytes).sum();
            if bytes > ancestor.bytes / MAX_ANCESTOR_RATIO {
                found.push(ancestor.clone());
            }
        }
        found
    }

    fn tier_job(&self, scope: &DerivedScope, objects: &mut [&Arc<DerivedEntry>]) -> Option<DerivedJob> {
        let tier_objects = if scope.kind.profile().is_prompt { PROMPT_TIER_OBJECTS } else { TIER_OBJECTS };
        objects.sort_by_key(|entry| (entry.level, entry.max));
        let tier = objects.chunk_by(|a, b| a.level == b.level).find(|tier| {
            // A result that is too large for another merge should be as full as it can be.
            let stays_small = tier.iter().map(|entry| entry.bytes).sum::<u64>() <= scope.kind.profile().max_bytes / 2;
            (stays_small && tier.len() >= tier_objects) || count_mergeable(scope, tier) < tier.len()
        })?;
        Some(DerivedJob::merge(scope, self.catalog, &tier[..count_mergeable(scope, tier)]))
    }

    /// Merges objects of all levels, when no more will follow.
    fn closing_job(&self, scope: &DerivedScope, window: i64, objects: &mut [&Arc<DerivedEntry>]) -> Option<DerivedJob> {
        if !self.is_closed(window) {
            return None;
        }
        objects.sort_by_key(|entry| entry.bytes);
        let is_worthwhile = |last: &usize| {
            objects[*last].bytes / MAX_SIZE_RATIO <= objects[..*last].iter().map(|entry| entry.bytes).sum::<u64>()
        };
        let last = (1..count_mergeable(scope, objects)).rfind(is_worthwhile)?;
        Some(DerivedJob::merge(scope, self.catalog, &objects[..=last]))
    }

    fn is_available(&self, scope: &DerivedScope, object: &str) -> bool {
        !self.skipped.contains(object) && !self.skipped.contains(&scope.lease_input(object))
    }

    fn window(&self, created: i64) -> i64 {
        created.div_euclid(saturating_millis(self.settings.window).max(1))
    }

    fn window_of(&self, entry: &DerivedEntry) -> Option<i64> {
        let source = entry.sources.iter().find(|name| self.catalog.contains(name))?;
        Some(self.catalog.block(source).map_or(SEGMENT_WINDOW, |block| self.window(block.created)))
    }

    /// Whether the last merges of a window have had their time.
    fn is_closed(&self, window: i64) -> bool {
        let delay = self.settings.segment_age.saturating_add(self.settings.interval.saturating_mul(2));
        window < self.window(self.now.saturating_sub(saturating_millis(delay)))
    }
}

/// Returns how many objects at the start of a list fit into one.
fn count_mergeable(scope: &DerivedScope, objects: &[&Arc<DerivedEntry>]) -> usize {
    let by_bytes = count_within(objects.iter().map(|entry| entry.bytes), scope.kind.profile().max_bytes);
    let by_sources = count_within(objects.iter().map(|entry| entry.sources.len() as u64), MAX_SOURCES as u64);
    by_bytes.min(by_sources).min(MAX_MERGE_INPUTS)
}

/// Returns how many sizes at the start of a list stay within a limit together.
fn count_within(sizes: impl Iterator<Item = u64>, limit: u64) -> usize {
    sizes.scan(limit, |left, size| left.checked_sub(size).map(|rest| *left = rest)).count()
}

#[cfg(test)]
mod tests;
