//! What a shard's head takes of memory, and for which tenants.

use super::{LocalShard, ShardState};
use model::TenantId;
use signals::{DecodedBatch, PayloadLocation, ShardHeadStats, SignalError};
use std::collections::HashMap;
use std::sync::atomic::Ordering;
use wire::batch::ShardBatch;

impl ShardState {
    /// Adds a batch to the head, and counts the memory of its rows for its tenant.
    pub(super) fn apply_batch(
        &mut self,
        index: u64,
        batch: &ShardBatch,
        decoded: Option<DecodedBatch>,
        location: PayloadLocation,
    ) -> Result<(), SignalError> {
        let before = self.head.stats().flushed_bytes;
        let applied = self.head.apply(index, batch, decoded, location);
        let own = self.active_row_bytes.entry(batch.header.tenant.clone()).or_default();
        *own = (*own + self.head.stats().flushed_bytes).saturating_sub(before);
        applied
    }
}

impl LocalShard {
    /// The head's memory in bytes. Does not lock.
    pub fn memory_bytes(&self) -> u64 {
        self.memory.load(Ordering::Relaxed)
    }

    /// The part of it that flushes free. Does not lock.
    pub fn row_bytes(&self) -> u64 {
        self.row_memory.load(Ordering::Relaxed)
    }

    /// The memory of the rows that are not frozen.
    pub fn active_row_bytes(&self) -> u64 {
        self.lock().active_row_bytes.values().sum()
    }

    /// Includes frozen rows.
    pub fn row_bytes_by_tenant(&self) -> HashMap<TenantId, u64> {
        let state = self.lock();
        let mut tenants = state.active_row_bytes.clone();
        for (tenant, bytes) in state.frozen.iter().flat_map(|frozen| &frozen.bytes_by_tenant) {
            *tenants.entry(tenant.clone()).or_default() += bytes;
        }
        tenants
    }

    /// Returns whether a flush would let many more series go. Blocks.
    pub fn drop_idle_series(&self) -> bool {
        let needs_flush = self.head().drop_idle_series();
        self.update_memory(&self.lock());
        needs_flush
    }

    /// Blocks.
    pub fn drop_caches(&self) {
        self.head().drop_caches();
        self.update_memory(&self.lock());
    }

    pub(super) fn update_memory(&self, state: &ShardState) -> ShardHeadStats {
        let stats = state.head.stats();
        self.memory.store(stats.memory_bytes, Ordering::Relaxed);
        self.row_memory.store(stats.flushed_bytes, Ordering::Relaxed);
        stats
    }
}
