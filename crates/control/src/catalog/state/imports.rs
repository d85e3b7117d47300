//! Adds imported blocks, which replace nothing.

use super::Catalog;
use crate::catalog::command::CatalogReply;
use crate::catalog::compaction_lease::CompactionLease;
use crate::catalog::entry::BlockEntry;
use crate::catalog::imports::ImportReceipt;
use model::{Signal, TenantId};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Catalog {
    /// A receipt is repeated for each block of a merge.
    pub fn import_receipts(&self, tenant: &TenantId, signal: Signal) -> impl Iterator<Item = &ImportReceipt> {
        self.tenant_blocks(tenant, signal).iter().flat_map(|block| &block.imports)
    }

    pub(super) fn import(&mut self, epoch: u64, block: BlockEntry) -> CatalogReply {
        // Once the lease has ended, the janitor may delete the object.
        if !self.has_lease(epoch) {
            return CatalogReply::Fenced { epoch: self.epoch() };
        }

        let is_repeat = |known: &ImportReceipt| block.imports.iter().any(|new| new.id == known.id);
        if self.import_receipts(&block.tenant, block.signal).any(is_repeat) {
            return CatalogReply::Done { version: self.version };
        }
        let tenant = &block.tenant;
        let mut open = self.deletes.tenant_requests(tenant).iter().filter(|request| request.is_open());
        if let Some(request) =
            open.find(|request| request.signal == block.signal && block.has_rows(tenant, request.range()))
        {
            let why =
                format!("delete request {} of {tenant} covers this time; wait until it is processed", request.id());
            return CatalogReply::Refused { why };
        }

        self.insert_imported(block);
        self.announce_change()
    }

    pub(super) fn insert_imported(&mut self, block: BlockEntry) {
        // A merge of blocks on both sides of the new one can no longer be committed.
        if let Some(merge) = self.merges.held.iter().find(|lease| self.surrounds(lease, &block)) {
            self.merges.release(merge.epoch);
        }
        self.blocks.insert(Arc::new(block));
    }

    /// An earlier merge can have spread the rows of an upload over several blocks. If one of them drops the receipt, all
    /// must, including those that were being merged meanwhile.
    pub(super) fn pass_on_receipts(&mut self, removed: &[String], added: &mut [BlockEntry]) {
        let inputs: Vec<_> = removed.iter().filter_map(|name| self.block(name)).cloned().collect();
        let current: BTreeSet<&ImportReceipt> = inputs.iter().flat_map(|input| &input.imports).collect();
        added.iter_mut().for_each(|block| block.imports.retain(|receipt| current.contains(receipt)));

        let kept: BTreeSet<&ImportReceipt> = added.iter().flat_map(|block| &block.imports).collect();
        let dropped: BTreeSet<&ImportReceipt> = current.difference(&kept).copied().collect();
        // Blocks of different tenants are never merged.
        let Some(input) = inputs.first().filter(|_| !dropped.is_empty()) else { return };
        let mut others = self.tenant_blocks(&input.tenant, input.signal).to_vec();
        others.retain(|block| block.imports.iter().any(|receipt| dropped.contains(receipt)));
        for mut block in others {
            Arc::make_mut(&mut block).imports.retain(|receipt| !dropped.contains(receipt));
            self.blocks.insert(block);
        }
    }

    fn surrounds(&self, lease: &CompactionLease, block: &BlockEntry) -> bool {
        let inputs = lease.inputs.iter().filter_map(|name| self.block(name));
        let mut own = inputs.filter(|input| input.tenant == block.tenant && input.signal == block.signal);
        own.clone().any(|input| input.place < block.place) && own.any(|input| input.place > block.place)
    }
}

#[cfg(test)]
mod tests;
