//! The inputs of merged blocks. They stay in the bucket until the blocks have been read back completely, so that
//! damaged blocks can be merged again.

use crate::catalog::entry::BlockEntry;
use model::TenantId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

/// The blocks of one merge and their inputs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MergeRecord {
    /// The catalog version that added the blocks. Unique.
    pub version: u64,
    /// The names of the blocks by tenant, as long as all of a tenant's are in the catalog.
    pub blocks: BTreeMap<TenantId, Vec<String>>,
    /// The inputs, which the catalog no longer names. Ordered by rows, oldest first.
    pub of: Vec<String>,
}

/// The records of all merges whose blocks were not read back yet, ordered by version.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub(crate) struct MergeRecords(pub Vec<Arc<MergeRecord>>);

impl MergeRecords {
    /// Records a merge. With `is_repair`, the removed blocks were damaged, and their own inputs are recorded.
    pub fn record(&mut self, version: u64, removed: &[String], added: &[BlockEntry], is_repair: bool) {
        let older =
            removed.first().filter(|_| is_repair).and_then(|name| self.record_of(name)).map(|record| record.of.clone());
        self.forget_blocks(removed);
        let mut blocks: BTreeMap<TenantId, Vec<String>> = BTreeMap::new();
        for block in added {
            blocks.entry(block.tenant.clone()).or_default().push(block.name.clone());
        }
        if !blocks.is_empty() {
            self.0.push(Arc::new(MergeRecord { version, blocks, of: older.unwrap_or_else(|| removed.to_vec()) }));
        }
    }

    fn record_of(&self, block: &str) -> Option<&Arc<MergeRecord>> {
        self.0.iter().find(|record| record.blocks.values().flatten().any(|name| name == block))
    }

    /// Called when blocks leave the catalog. The other blocks of the same tenant and merge could not be merged again
    /// alone.
    pub fn forget_blocks(&mut self, names: &[String]) {
        let names: HashSet<&String> = names.iter().collect();
        self.retain(|_, own| !own.iter().any(|name| names.contains(name)));
    }

    /// Called when rows of a tenant are deleted for good: their inputs must not be read again.
    pub fn forget_tenant(&mut self, gone: &TenantId) {
        self.retain(|tenant, _| tenant != gone);
    }

    /// Called when the blocks of a version are verified. Keeps the record while one of them is being merged, because
    /// that may be a repair.
    pub fn confirm(&mut self, version: u64, is_merged: impl Fn(&str) -> bool) {
        let stays = |record: &MergeRecord| record.blocks.values().flatten().any(|name| is_merged(name));
        self.0.retain(|record| record.version != version || stays(record));
    }

    fn retain(&mut self, keep: impl Fn(&TenantId, &Vec<String>) -> bool) {
        for record in self.0.iter_mut().filter(|record| !record.blocks.iter().all(|(tenant, own)| keep(tenant, own))) {
            Arc::make_mut(record).blocks.retain(|tenant, own| keep(tenant, own));
        }
        self.0.retain(|record| !record.blocks.is_empty());
    }
}
