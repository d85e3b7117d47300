//! What targets must know about each other: who has which series, and what a tenant's targets use together.

use crate::scraper::error::ScrapeError;
use model::{ByteSize, Labels, TenantId, lock};
use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};
use tokio::sync::Mutex as AsyncMutex;

/// Unchanged metadata is sent at most this often.
pub(crate) const METADATA_INTERVAL: Duration = Duration::from_secs(600);
/// The targets of a tenant send the metadata of at most this many families in an interval.
const MAX_METADATA_FAMILIES: usize = 50_000;

/// Clones share their series and tenants.
#[derive(Debug, Clone)]
pub(crate) struct TargetRegistry {
    /// Keyed, so that a tenant cannot make up a series with the id of another tenant's.
    hasher: RandomState,
    /// How many running targets have each series.
    holders: Arc<Mutex<HashMap<u64, u32>>>,
    tenants: Arc<Mutex<HashMap<Option<TenantId>, Weak<TenantScrapes>>>>,
    pub tenant_memory_limit: ByteSize,
}

impl TargetRegistry {
    pub fn new(tenant_memory_limit: ByteSize) -> TargetRegistry {
        let hasher = RandomState::new();
        TargetRegistry { hasher, holders: Arc::default(), tenants: Arc::default(), tenant_memory_limit }
    }

    pub fn series_id(&self, tenant: Option<&TenantId>, labels: &Labels) -> u64 {
        self.hasher.hash_one((tenant, labels))
    }

    pub fn hold_series(&self, ids: &[u64]) {
        if !ids.is_empty() {
            let mut holders = lock(&self.holders);
            ids.iter().for_each(|id| *holders.entry(*id).or_default() += 1);
        }
    }

    pub fn release_series(&self, ids: &[u64]) {
        if ids.is_empty() {
            return;
        }
        let mut holders = lock(&self.holders);
        for id in ids {
            match holders.entry(*id) {
                Entry::Occupied(mut count) if *count.get() > 1 => *count.get_mut() -= 1,
                Entry::Occupied(count) => drop(count.remove()),
                Entry::Vacant(_) => {}
            }
        }
        if holders.len() < holders.capacity() / 4 {
            holders.shrink_to_fit();
        }
    }

    pub fn is_held(&self, id: u64) -> bool {
        lock(&self.holders).contains_key(&id)
    }

    /// The default tenant is the operator's, and has no limits of its own.
    pub fn join_tenant(&self, tenant: Option<&TenantId>) -> TenantShare {
        let mut tenants = lock(&self.tenants);
        let usage = tenants.get(&tenant.cloned()).and_then(Weak::upgrade).unwrap_or_else(|| {
            let usage = Arc::default();
            tenants.retain(|_, usage| usage.strong_count() > 0);
            tenants.insert(tenant.cloned(), Arc::downgrade(&usage));
            usage
        });
        let memory_limit = if tenant.is_some() { self.tenant_memory_limit } else { ByteSize(u64::MAX) };
        let parse_turn = if tenant.is_some() { Arc::clone(&usage.parse_turn) } else { Arc::default() };
        TenantShare { usage, parse_turn, memory_limit, memory_bytes: 0 }
    }
}

#[derive(Debug, Default)]
struct TenantScrapes {
    memory_bytes: AtomicU64,
    parse_turn: Arc<AsyncMutex<()>>,
    /// The start of the current interval, and the hashes of the metadata that was sent in it.
    sent_metadata: Mutex<Option<(Instant, HashSet<u64>)>>,
}

/// The part of one target in the usage of its tenant.
pub(crate) struct TenantShare {
    usage: Arc<TenantScrapes>,
    /// Held while a piece of a response is parsed, so that many targets of a tenant get no more CPU than one.
    pub parse_turn: Arc<AsyncMutex<()>>,
    memory_limit: ByteSize,
    memory_bytes: u64,
}

impl TenantShare {
    /// Only a target that grows can fail, so a steady one is safe from the others.
    pub fn grow_memory(&mut self, bytes: u64) -> Result<(), ScrapeError> {
        if bytes > self.memory_bytes && self.set_memory(bytes) > self.memory_limit.0 {
            return Err(ScrapeError::TenantMemory(self.memory_limit));
        }
        Ok(())
    }

    /// Returns the memory of the whole tenant.
    pub fn set_memory(&mut self, bytes: u64) -> u64 {
        let change = bytes.wrapping_sub(std::mem::replace(&mut self.memory_bytes, bytes));
        self.usage.memory_bytes.fetch_add(change, Ordering::Relaxed).wrapping_add(change)
    }

    /// Returns whether the caller should send this metadata. It then counts as sent.
    pub fn claim_metadata(&self, registry: &TargetRegistry, tenant: Option<&TenantId>, metadata: &[u8]) -> bool {
        let hash = registry.hasher.hash_one((tenant, metadata));
        let mut sent = lock(&self.usage.sent_metadata);
        sent.take_if(|(start, _)| start.elapsed() >= METADATA_INTERVAL);
        let (_, hashes) = sent.get_or_insert_with(|| (Instant::now(), HashSet::new()));
        hashes.len() < MAX_METADATA_FAMILIES && hashes.insert(hash)
    }
}

impl Drop for TenantShare {
    fn drop(&mut self) {
        self.set_memory(0);
    }
}
