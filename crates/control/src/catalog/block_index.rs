//! The blocks of the catalog, by name and by tenant. Its JSON is an object with a key for each name.

use crate::catalog::entry::BlockEntry;
use crate::state::collections::{OrdMap, map_changes, set_in_list, set_in_map};
use model::{Signal, TenantId};
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::sync::Arc;

/// The JSON of an entry without its texts and lists, and that of one element of `flushed` and `imports`.
const ENTRY_JSON_BYTES: usize = 250;
const FLUSHED_JSON_BYTES: usize = 40;
const RECEIPT_JSON_BYTES: usize = 105;
const CELL_JSON_BYTES: usize = 250;

/// Clones share their contents.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct BlockIndex {
    by_name: OrdMap<Arc<str>, Arc<BlockEntry>>,
    /// Each list is sorted by name, and not empty.
    by_tenant: OrdMap<(TenantId, Signal), Arc<Vec<Arc<BlockEntry>>>>,
    size_bytes: u64,
}

impl BlockIndex {
    /// Ordered by name.
    pub fn all(&self) -> impl Iterator<Item = &Arc<BlockEntry>> {
        self.by_name.values()
    }

    pub fn get(&self, name: &str) -> Option<&Arc<BlockEntry>> {
        self.by_name.get(name)
    }

    pub fn of_tenant(&self, tenant: &TenantId, signal: Signal) -> &[Arc<BlockEntry>] {
        self.by_tenant.get(&(tenant.clone(), signal)).map_or(&[], |blocks| blocks.as_slice())
    }

    /// The blocks of each tenant and signal.
    pub fn groups(&self) -> impl Iterator<Item = (&TenantId, Signal, &[Arc<BlockEntry>])> {
        self.by_tenant.iter().map(|((tenant, signal), blocks)| (tenant, *signal, blocks.as_slice()))
    }

    pub fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    pub fn insert(&mut self, block: Arc<BlockEntry>) {
        if let Some(replaced) = self.by_name.insert(block.name.as_str().into(), block.clone()) {
            self.unlist(&replaced);
        }
        self.size_bytes += json_bytes(&block);
        let own = self.by_tenant.entry((block.tenant.clone(), block.signal)).or_default();
        set_in_list(Arc::make_mut(own), |block| &block.name, &block.name, Some(block.clone()));
    }

    pub fn remove(&mut self, name: &str) {
        if let Some(removed) = self.by_name.remove(name) {
            self.unlist(&removed);
        }
    }

    fn unlist(&mut self, block: &BlockEntry) {
        self.size_bytes -= json_bytes(block);
        let key = (block.tenant.clone(), block.signal);
        let mut own = self.by_tenant.remove(&key).unwrap_or_default();
        set_in_list(Arc::make_mut(&mut own), |block| &block.name, &block.name, None);
        set_in_map(&mut self.by_tenant, key, Some(own).filter(|own| !own.is_empty()));
    }

    pub fn changes_since<'a>(
        &'a self,
        older: &'a BlockIndex,
    ) -> impl Iterator<Item = (Arc<str>, Option<Arc<BlockEntry>>)> + 'a {
        map_changes(&older.by_name, &self.by_name)
    }
}

fn json_bytes(block: &BlockEntry) -> u64 {
    let texts = 2 * block.name.len() + block.tenant.as_str().len();
    let lists = block.flushed.len() * FLUSHED_JSON_BYTES + block.imports.len() * RECEIPT_JSON_BYTES;
    let cell = if block.counts.is_some() { CELL_JSON_BYTES } else { 0 };
    (ENTRY_JSON_BYTES + texts + lists + cell) as u64
}

impl Serialize for BlockIndex {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.by_name.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for BlockIndex {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<BlockIndex, D::Error> {
        deserializer.deserialize_map(BlockIndexVisitor)
    }
}

struct BlockIndexVisitor;

impl<'de> Visitor<'de> for BlockIndexVisitor {
    type Value = BlockIndex;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("blocks by name")
    }

    fn visit_map<M: MapAccess<'de>>(self, mut entries: M) -> Result<BlockIndex, M::Error> {
        let mut index = BlockIndex::default();
        while let Some((serde::de::IgnoredAny, block)) = entries.next_entry()? {
            index.insert(block);
        }
        Ok(index)
    }
}
