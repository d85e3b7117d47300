//! Recently compiled expressions. Rules and dashboards repeat theirs, each shard compiles a query's matchers again, and
//! compiling `5..` takes longer than the rest of a small query.

use crate::lock;
use std::collections::BTreeMap;
use std::sync::Mutex;

/// By their estimated cost. When they exceed it, the cache starts again.
const MAX_CACHED_BYTES: u64 = 16 << 20;

pub(super) struct CompileCache<K, T>(Mutex<CachedValues<K, T>>);

struct CachedValues<K, T> {
    /// Each with its cost in bytes.
    values: BTreeMap<K, (T, u64)>,
    bytes: u64,
}

impl<K: Ord, T: Clone> CompileCache<K, T> {
    pub const fn new() -> CompileCache<K, T> {
        CompileCache(Mutex::new(CachedValues { values: BTreeMap::new(), bytes: 0 }))
    }

    pub fn get(&self, key: &K) -> Option<(T, u64)> {
        lock(&self.0).values.get(key).cloned()
    }

    pub fn insert(&self, key: K, value: T, bytes: u64) {
        let mut cached = lock(&self.0);
        cached.bytes += bytes;
        if cached.bytes > MAX_CACHED_BYTES {
            *cached = CachedValues { values: BTreeMap::new(), bytes };
        }
        cached.values.insert(key, (value, bytes));
    }
}
