//! The gaps of the catalog, and the steps of a rebuild.

use super::Catalog;
use crate::catalog::command::CatalogReply;
use crate::catalog::compaction_lease::{CompactionLease, MergeLeases};
use crate::catalog::entry::{SegmentEntry, ShardEntry};
use crate::catalog::gap::{CatalogGap, LogRange, SKIPPED_ENTRIES};
use crate::catalog::object_name::block_prefix;
use model::{ShardCounts, Signal, TenantId, TimeRange};
use std::collections::BTreeSet;
use std::sync::Arc;

const SEGMENT_PREFIX: &str = "segments/";

impl Catalog {
    /// The gaps because of which answers lack rows.
    pub fn gaps(&self) -> impl Iterator<Item = &Arc<CatalogGap>> {
        self.gaps.values().filter(|gap| gap.lacks_rows())
    }

    pub fn gap(&self, name: &str) -> Option<&Arc<CatalogGap>> {
        self.gaps.get(name)
    }

    /// Returns a gap that may have rows of a tenant within the range.
    pub fn find_gap(&self, tenant: &TenantId, signal: Signal, range: TimeRange) -> Option<&Arc<CatalogGap>> {
        if self.gaps.is_empty() {
            return None;
        }
        let mut own = self.gaps_under(SEGMENT_PREFIX.to_owned()).chain(self.gaps_under(block_prefix(tenant)));
        own.find(|gap| gap.may_have_rows(tenant, signal, range))
    }

    /// Whether an object may have rows that the catalog could not place.
    pub fn is_in_gap(&self, name: &str) -> bool {
        if self.gaps.contains_key(name) {
            return true;
        }
        let Some(segment) = LogRange::of_segment(name) else { return false };
        self.gaps_under(SEGMENT_PREFIX.to_owned()).any(|gap| gap.entries().is_some_and(|own| own.overlaps(segment)))
    }

    /// Returns the gap that has room for a segment with these entries.
    pub fn gap_around(&self, segment: LogRange) -> Option<&Arc<CatalogGap>> {
        let mut of_segments = self.gaps_under(SEGMENT_PREFIX.to_owned());
        of_segments.find(|gap| gap.entries().is_some_and(|entries| entries.contains(segment)))
    }

    /// Ends all leases of a lost control group. Later epochs and versions are higher than these.
    pub fn resume(&mut self, epoch: u64, version: u64) {
        self.merges = MergeLeases { epoch: self.epoch().max(epoch), held: Vec::new() };
        self.lease = CompactionLease::default();
        self.version = self.version.max(version);
    }

    /// A copy can be older than the confirmation of a merge, after which its inputs were deleted. Nothing would confirm
    /// that merge again.
    pub fn forget_merges_without_inputs(&mut self, is_stored: impl Fn(&str) -> bool) {
        self.merge_records.0.retain(|record| record.of.iter().any(|name| is_stored(name)));
    }

    /// Lets all shards continue far beyond their last segments. The lost logs may have had further ones, which are
    /// still being copied to the bucket. New segments must neither take their names nor make them look replaced.
    pub fn skip_entries(&mut self, configured: ShardCounts) {
        let flushed = self.shards().map(|(shard, _)| shard);
        for shard in BTreeSet::from_iter(flushed.chain(configured.all_shards())) {
            let after = self.shard(shard).through;
            let through = (after + SKIPPED_ENTRIES / 2).next_multiple_of(SKIPPED_ENTRIES);
            self.open_gap(CatalogGap::skipped(LogRange { shard, after, through }));
        }
    }

    pub(super) fn open_gap(&mut self, gap: CatalogGap) -> CatalogReply {
        if let Some(LogRange { shard, after, through }) = gap.entries() {
            let entry = self.shard(shard);
            if after != entry.through || through <= after {
                return CatalogReply::Conflict { through: entry.through, version: entry.version };
            }
            self.set_shard(shard, ShardEntry { through, version: self.version + 1 });
        }
        self.gaps.insert(gap.name.clone(), Arc::new(gap));
        self.announce_change()
    }

    /// The segment becomes the newest in row order, so that it lies between the inputs of no merge.
    pub(super) fn fill_gap(&mut self, mut segment: SegmentEntry) -> CatalogReply {
        let entries = LogRange { shard: segment.shard, after: segment.after, through: segment.through };
        let Some(gap) = self.gap_around(entries).cloned() else { return CatalogReply::Gone { version: self.version } };

        self.gaps.remove(&gap.name);
        for rest in gap.without(entries) {
            self.gaps.insert(rest.name.clone(), Arc::new(rest));
        }
        segment.order = self.version + 1;
        self.insert_segment(segment);
        self.announce_change()
    }

    pub(super) fn close_gaps(&mut self, names: &[String]) -> CatalogReply {
        for name in names {
            if let Some(gap) = self.gaps.remove(name) {
                self.report_closed_gap(&gap);
                self.discard_if_unknown(name);
            }
        }
        self.announce_change()
    }

    /// No head tells readers of these changes.
    pub(super) fn announce_change(&mut self) -> CatalogReply {
        Arc::make_mut(&mut self.deletes).require_version(self.version + 1);
        self.increment_version()
    }

    pub(super) fn gaps_under(&self, prefix: String) -> impl Iterator<Item = &Arc<CatalogGap>> {
        let from_prefix = self.gaps.range(prefix.clone()..);
        from_prefix.take_while(move |(name, _)| name.starts_with(&prefix)).map(|(_, gap)| gap)
    }
}

#[cfg(test)]
pub(super) mod tests;
