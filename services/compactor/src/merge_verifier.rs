//! Decides for the janitor whether the inputs of a merge are still needed.

use crate::counters::CompactorCounters;
use crate::error::CompactorError;
use crate::merger::BlockMerger;
use crate::repair::RepairResult;
use control::catalog::{Catalog, MergeRecord};
use model::TenantId;
use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Reads merged blocks back, and rebuilds damaged ones. A rebuilt block counts as intact only at the next call.
pub struct MergeVerifier {
    merger: Arc<BlockMerger>,
    counters: Arc<CompactorCounters>,
    /// The version of the merge and the tenant, for blocks whose inputs are damaged too.
    unrecoverable: HashSet<(u64, TenantId)>,
}

impl MergeVerifier {
    pub fn new(merger: Arc<BlockMerger>, counters: Arc<CompactorCounters>) -> MergeVerifier {
        MergeVerifier { merger, counters, unrecoverable: HashSet::new() }
    }

    /// Forgets the damaged blocks that were rewritten or have expired.
    pub fn follow_catalog(&mut self, catalog: &Catalog) {
        self.unrecoverable.retain(|(version, tenant)| {
            let mut records = catalog.merge_records().iter();
            records.any(|record| record.version == *version && record.blocks.contains_key(tenant))
        });
        self.update_gauge();
    }

    /// Returns whether the blocks of all tenants of a merge are intact. A failed rebuild is not repeated.
    pub async fn verify_merge(&mut self, catalog: &Catalog, record: &MergeRecord) -> Result<bool, CompactorError> {
        if self.unrecoverable.iter().any(|(version, _)| *version == record.version) {
            return Ok(false);
        }
        let mut is_intact = true;
        for tenant in record.blocks.keys() {
            is_intact &= !self.verify_blocks(catalog, record, tenant).await?.is_damaged;
        }
        Ok(is_intact)
    }

    /// Returns whether a tenant has a block that could not be read back yet, and that its inputs may still rebuild.
    pub async fn needs_inputs(&mut self, catalog: &Catalog, tenant: &TenantId) -> bool {
        let mut is_needed = false;
        for record in catalog.merge_records() {
            match self.verify_blocks(catalog, record, tenant).await {
                Ok(found) => is_needed |= found.is_damaged && !found.is_unrecoverable,
                Err(error) => {
                    self.counters.failures.fetch_add(1, Ordering::Relaxed);
                    tracing::warn!(%tenant, %error, "cannot verify new blocks, retrying after compactor.interval");
                    return true;
                }
            }
        }
        is_needed
    }

    async fn verify_blocks(
        &mut self,
        catalog: &Catalog,
        record: &MergeRecord,
        tenant: &TenantId,
    ) -> Result<RepairResult, CompactorError> {
        let found = self.merger.repair_blocks(catalog, record, tenant).await?;
        self.counters.rebuilt_blocks.fetch_add(found.rebuilt_blocks, Ordering::Relaxed);
        if found.is_unrecoverable {
            self.unrecoverable.insert((record.version, tenant.clone()));
            self.update_gauge();
        }
        Ok(found)
    }

    fn update_gauge(&self) {
        let versions: HashSet<u64> = self.unrecoverable.iter().map(|(version, _)| *version).collect();
        self.counters.damaged_merges.store(versions.len() as u64, Ordering::Relaxed);
    }
}
