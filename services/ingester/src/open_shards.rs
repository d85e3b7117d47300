//! The shards that are open on this node.

use crate::error::IngesterError;
use crate::shard::LocalShard;
use model::ShardId;
use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};

/// Read at every append and query; changes only when the placement does.
#[derive(Default)]
pub struct OpenShards(RwLock<BTreeMap<ShardId, Arc<LocalShard>>>);

impl OpenShards {
    pub fn find(&self, id: ShardId) -> Result<Arc<LocalShard>, IngesterError> {
        let open = self.0.read().unwrap_or_else(PoisonError::into_inner);
        open.get(&id).cloned().ok_or(IngesterError::ShardNotHere { shard: id })
    }

    pub fn all(&self) -> Vec<Arc<LocalShard>> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }

    pub fn add(&self, shard: Arc<LocalShard>) {
        self.0.write().unwrap_or_else(PoisonError::into_inner).insert(shard.id, shard);
    }

    pub fn remove(&self, id: ShardId) -> Option<Arc<LocalShard>> {
        self.0.write().unwrap_or_else(PoisonError::into_inner).remove(&id)
    }

    /// The memory of the heads that serve, in bytes.
    pub fn serving_bytes(&self) -> u64 {
        self.sum_memory(LocalShard::is_serving)
    }

    /// The part of it that flushes free.
    pub fn serving_row_bytes(&self) -> u64 {
        let open = self.0.read().unwrap_or_else(PoisonError::into_inner);
        open.values().filter(|shard| shard.is_serving()).map(|shard| shard.row_bytes()).sum()
    }

    /// The memory of the other heads, in bytes.
    pub fn standby_bytes(&self) -> u64 {
        self.sum_memory(|shard| !shard.is_serving())
    }

    fn sum_memory(&self, is_counted: impl Fn(&LocalShard) -> bool) -> u64 {
        let open = self.0.read().unwrap_or_else(PoisonError::into_inner);
        open.values().filter(|shard| is_counted(shard)).map(|shard| shard.memory_bytes()).sum()
    }
}
