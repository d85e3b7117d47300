//! Damaged log entries that have no good copy, and whose rows the head lacks.
//!
//! The shard neither answers nor flushes until the catalog has a gap for them. So no answer lacks their rows unnoticed,
//! and the log keeps the entries until then.

use super::{LocalShard, ShardState};
use control::catalog::{Catalog, CatalogGap, LogRange};
use model::{TenantId, TimeRange};
use std::collections::{BTreeSet, VecDeque};

/// The tenants and times of the unflushed entries that were applied. The bytes of a damaged entry cannot tell them.
#[derive(Default)]
pub(super) struct AppliedEntries {
    /// Ascending by index. An entry has `None`, or an element for each batch that it has added to the head.
    batches: VecDeque<(u64, Option<(TenantId, TimeRange)>)>,
}

impl AppliedEntries {
    pub(super) fn add_batch(&mut self, index: u64, tenant: TenantId, times: TimeRange) {
        self.batches.push_back((index, Some((tenant, times))));
    }

    /// Call it after the entry's batches were added.
    pub(super) fn finish_entry(&mut self, index: u64) {
        if self.batches.back().is_none_or(|(last, _)| *last < index) {
            self.batches.push_back((index, None));
        }
    }

    pub(super) fn drop_through(&mut self, index: u64) {
        let count = self.batches.partition_point(|(own, _)| *own <= index);
        self.batches.drain(..count);
        self.batches.shrink_to(2 * self.batches.len());
    }

    /// Returns `None` if the entry was not applied.
    fn find_batches(&self, index: u64) -> Option<Vec<&(TenantId, TimeRange)>> {
        let start = self.batches.partition_point(|(own, _)| *own < index);
        let end = self.batches.partition_point(|(own, _)| *own <= index);
        if start == end {
            return None;
        }
        Some(self.batches.range(start..end).filter_map(|(_, batch)| batch.as_ref()).collect())
    }
}

/// Omitted entries that the catalog does not know yet.
pub struct UnrecordedLoss {
    indexes: BTreeSet<u64>,
    /// `None` if they had no unflushed rows, or if the catalog has their gap.
    pub gap: Option<CatalogGap>,
}

impl ShardState {
    pub(super) fn omit_entry(&mut self, index: u64) {
        if self.omitted_entries.insert(index) {
            self.unrecorded_entries.insert(index);
        }
    }
}

impl LocalShard {
    /// Notes the lost entries that this node has not applied. A replay skips them, and other replicas may get empty
    /// ones in their place.
    pub(super) fn omit_unapplied_entries(&self, state: &mut ShardState) {
        let Ok(group) = self.group() else { return };
        for (index, damage) in group.damage().entries {
            if !damage.is_lost || index <= state.flushed.through {
                continue;
            }
            // Raft's own entries have no data.
            let is_empty = group.locate_entry(index).is_some_and(|entry| entry.is_empty());
            if !is_empty && state.applied_entries.find_batches(index).is_none() {
                state.omit_entry(index);
            }
        }
    }

    /// Does not wait for a shard that has no lost entry.
    pub fn find_unrecorded_loss(&self, catalog: &Catalog, now_ms: i64) -> Option<UnrecordedLoss> {
        let has_lost_entry = self.group().ok()?.damage().entries.values().any(|damage| damage.is_lost);
        let mut state = if has_lost_entry { self.lock() } else { self.state.try_lock().ok()? };
        self.omit_unapplied_entries(&mut state);
        if state.unrecorded_entries.is_empty() {
            return None;
        }
        let gap = self.describe_gap(&state, catalog, now_ms);
        Some(UnrecordedLoss { indexes: state.unrecorded_entries.clone(), gap })
    }

    fn describe_gap(&self, state: &ShardState, catalog: &Catalog, now_ms: i64) -> Option<CatalogGap> {
        // The leader that has flushed an entry had its rows, or has recorded their loss.
        let lost = Vec::from_iter(state.unrecorded_entries.range(catalog.shard(self.id).through + 1..).copied());
        let within = LogRange { shard: self.id, after: lost.first()? - 1, through: *lost.last()? };

        let mut tenants = BTreeSet::new();
        let mut times = TimeRange::EMPTY;
        for index in lost {
            let Some(batches) = state.applied_entries.find_batches(index) else {
                let times = TimeRange::new(i64::MIN, integrity::latest_row_time(self.id, now_ms));
                let gap = CatalogGap::lost(within, catalog.history(), None, times);
                // The replica that has recorded it may have known the tenants and times.
                return if catalog.gaps().any(|known| known.name == gap.name) { None } else { Some(gap) };
            };
            for (tenant, own_times) in batches {
                tenants.insert(tenant.clone());
                times = times.union(*own_times);
            }
        }
        if tenants.is_empty() {
            return None;
        }
        Some(CatalogGap::lost(within, catalog.history(), Some(Vec::from_iter(tenants)), times))
    }

    /// Lets the shard serve again, and requests the flush that removes the entries from the log. `catalog_version` has
    /// the gap.
    pub fn confirm_loss_recorded(&self, loss: &UnrecordedLoss, catalog_version: u64) {
        let mut state = self.lock();
        state.unrecorded_entries.retain(|index| !loss.indexes.contains(index));
        state.gap_version = state.gap_version.max(catalog_version);
        self.flush_requested.notify_one();
    }
}
