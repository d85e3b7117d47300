//! Caches subranges on disk if they are requested again some time after the first request. A single query over all data
//! therefore does not evict data that is queried every day. Nothing waits for writes, and the cache is disabled if the
//! disk fails.

use super::subrange_key::SubrangeKey;
use crate::settings::DiskCacheSettings;
use bytes::Bytes;
use objects::cache::DiskCache;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use telemetry::Exposition;
use tokio::sync::{Semaphore, SetOnce};
use tokio::time::Instant;

/// The number of subranges for which the first access is remembered.
const MAX_TRACKED_SUBRANGES: usize = 1 << 16;
/// The number of subranges that wait to be written. More are dropped.
const MAX_PENDING_WRITES: usize = 64;

#[derive(Clone)]
pub struct SubrangeDiskCache(Arc<SubrangeDiskState>);

struct SubrangeDiskState {
    /// Set after the existing files have been checked, unless the folder cannot be used.
    cache: OnceLock<DiskCache>,
    /// Set once opening has succeeded or failed.
    checked: SetOnce<()>,
    first_access: quick_cache::sync::Cache<SubrangeKey, Instant>,
    min_reuse_age: Duration,
    write_permits: Arc<Semaphore>,
    hits: AtomicU64,
    writes: AtomicU64,
}

impl SubrangeDiskCache {
    /// Opens the folder in the background. Returns `None` if the size is 0, or the objects are local files anyway. Must
    /// be called within the Tokio runtime.
    pub fn open(settings: &DiskCacheSettings, has_local_objects: bool) -> Option<SubrangeDiskCache> {
        let folder = settings.folder.clone();
        let size = settings.size.0;
        if size == 0 || has_local_objects {
            SubrangeDiskCache::clear_folder(settings);
            return None;
        }

        let disk = SubrangeDiskCache(Arc::new(SubrangeDiskState {
            cache: OnceLock::new(),
            checked: SetOnce::new(),
            first_access: quick_cache::sync::Cache::new(MAX_TRACKED_SUBRANGES),
            min_reuse_age: settings.after,
            write_permits: Arc::new(Semaphore::new(MAX_PENDING_WRITES)),
            hits: AtomicU64::new(0),
            writes: AtomicU64::new(0),
        }));

        let opened = disk.clone();
        tokio::task::spawn_blocking(move || {
            match DiskCache::open(&folder, size) {
                Ok(cache) => {
                    tracing::info!(folder = %folder.display(), bytes = cache.bytes(), "disk cache opened");
                    // Nothing else sets it.
                    let _ = opened.0.cache.set(cache);
                }
                Err(error) => {
                    let folder = folder.display();
                    tracing::warn!(%folder, %error, "disk cache disabled, its folder cannot be used (querier.disk_cache)");
                }
            }
            let _ = opened.0.checked.set(());
        });
        Some(disk)
    }

    /// Deletes, in the background, what an earlier run has cached. Delete requests would not reach it otherwise.
    fn clear_folder(settings: &DiskCacheSettings) {
        let folder = settings.folder.clone();
        if !folder.is_dir() {
            return;
        }
        tokio::task::spawn_blocking(move || {
            if let Err(error) = DiskCache::open(&folder, 0) {
                tracing::warn!(folder = %folder.display(), %error, "cannot clear the unused disk cache");
            }
        });
    }

    /// Erases the subranges of other objects than those for which `keeps` is true. Blocks.
    pub fn retain_objects(&self, keeps: &dyn Fn(&str) -> bool) {
        if let Some(cache) = self.0.cache.get()
            && let Err(error) = cache.retain_objects(keeps)
        {
            tracing::warn!(%error, "disk cache disabled after a write failed (querier.disk_cache)");
        }
    }

    pub async fn wait_until_checked(&self) {
        self.0.checked.wait().await;
    }

    /// Returns the data of subranges that are cached.
    pub async fn get_all(&self, keys: Vec<SubrangeKey>) -> Vec<Option<Bytes>> {
        let has = |key: &SubrangeKey| self.0.cache.get().is_some_and(|cache| cache.contains(&key.object, &key.range()));
        let count = keys.len();
        if !keys.iter().any(has) {
            return vec![None; count];
        }
        let disk = self.clone();
        let read = move || {
            let get = |key: &SubrangeKey| disk.0.cache.get()?.get(&key.object, key.range());
            let found: Vec<_> = keys.iter().map(get).collect();
            disk.0.hits.fetch_add(found.iter().flatten().count() as u64, Relaxed);
            found
        };
        tokio::task::spawn_blocking(read).await.unwrap_or_else(|_| vec![None; count])
    }

    /// Records an access, and writes the subrange to disk if it is worth caching.
    pub fn record_access(&self, key: &SubrangeKey, data: &Bytes) {
        let Some(cache) = self.0.cache.get() else { return };
        match self.0.first_access.get(key) {
            None => return self.0.first_access.insert(key.clone(), Instant::now()),
            Some(first) if first.elapsed() < self.0.min_reuse_age => return,
            Some(_) => {}
        }
        if cache.contains(&key.object, &key.range()) && !cache.is_evicted_soon(&key.object, &key.range()) {
            return;
        }
        let Ok(turn) = self.0.write_permits.clone().try_acquire_owned() else { return };
        // Prevents that another access writes the same subrange meanwhile.
        self.0.first_access.insert(key.clone(), Instant::now());
        let disk = self.clone();
        let key = key.clone();
        let data = data.clone();
        tokio::task::spawn_blocking(move || {
            let _turn = turn;
            let Some(cache) = disk.0.cache.get() else { return };
            match cache.put(&key.object, key.start, &data) {
                Ok(()) => drop(disk.0.writes.fetch_add(1, Relaxed)),
                Err(why) => {
                    tracing::warn!(
                        why = why.to_string(),
                        "disk cache disabled after a write failed (querier.disk_cache)"
                    );
                }
            }
        });
    }

    #[cfg(test)]
    pub fn is_open(&self) -> bool {
        self.0.cache.get().is_some()
    }

    #[cfg(test)]
    pub fn write_count(&self) -> u64 {
        self.0.writes.load(Relaxed)
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        let SubrangeDiskState { cache, hits, writes, .. } = &*self.0;
        let (bytes, is_on) = cache.get().map_or((0, false), |cache| (cache.bytes(), cache.disabled_reason().is_none()));
        out.gauge(
            "ouro_querier_disk_cache_bytes",
            "Bytes of segments and blocks in the disk cache.",
            &[],
            bytes as f64,
        );
        let help = "1 while the disk cache is in use (querier.disk_cache).";
        out.gauge("ouro_querier_disk_cache_enabled", help, &[], f64::from(u8::from(is_on)));
        let help = "Subranges read from the disk cache.";
        let found = hits.load(Relaxed);
        out.counter("ouro_querier_disk_cache_hits_total", help, &[], found);
        let help = "Subranges written to the disk cache.";
        let written = writes.load(Relaxed);
        out.counter("ouro_querier_disk_cache_writes_total", help, &[], written);
    }
}
