//! Caches what was opened of a tenant's part of an object.

use model::TenantId;
use quick_cache::sync::{Cache, DefaultLifecycle};
use quick_cache::{OptionsBuilder, Weighter};
use std::any::Any;
use std::sync::Arc;

/// The typical size of an index.
const TYPICAL_INDEX_BYTES: u64 = 64 << 10;

pub struct ReaderCache<R> {
    entries: Cache<(String, TenantId), WeighedReader, ReaderWeighter>,
    memory_bytes: fn(&R) -> usize,
}

#[derive(Clone)]
struct WeighedReader {
    /// Without its type, so that the cache is compiled once for all readers.
    reader: Arc<dyn Any + Send + Sync>,
    /// A reader may grow while queries use it, but its weight in the cache must stay the same.
    bytes: usize,
}

#[derive(Clone)]
struct ReaderWeighter;

impl Weighter<(String, TenantId), WeighedReader> for ReaderWeighter {
    fn weight(&self, (name, _): &(String, TenantId), reader: &WeighedReader) -> u64 {
        (name.len() + reader.bytes + 256) as u64
    }
}

impl<R: Send + Sync + 'static> ReaderCache<R> {
    pub fn new(bytes: u64, memory_bytes: fn(&R) -> usize) -> ReaderCache<R> {
        let items = (bytes / TYPICAL_INDEX_BYTES) as usize + 1;
        // One index may take most of the cache, so the cache must have a single shard.
        let options = OptionsBuilder::new().shards(1).estimated_items_capacity(items).weight_capacity(bytes).build();
        let entries = match options {
            Ok(options) => {
                Cache::with_options(options, ReaderWeighter, Default::default(), DefaultLifecycle::default())
            }
            Err(_) => Cache::with_weighter(items, bytes, ReaderWeighter),
        };
        ReaderCache { entries, memory_bytes }
    }

    pub fn get(&self, name: &str, tenant: &TenantId) -> Option<Arc<R>> {
        self.entries.get(&(name.to_owned(), tenant.clone()))?.reader.downcast().ok()
    }

    /// Does not count as a use.
    pub fn contains(&self, name: &str, tenant: &TenantId) -> bool {
        self.entries.peek(&(name.to_owned(), tenant.clone())).is_some()
    }

    pub fn insert(&self, name: &str, tenant: &TenantId, reader: Arc<R>) {
        let bytes = (self.memory_bytes)(&reader);
        self.entries.insert((name.to_owned(), tenant.clone()), WeighedReader { reader, bytes });
    }

    /// Corrects the weight of a reader that has grown.
    pub fn reweigh(&self, name: &str, tenant: &TenantId) {
        if let Some(weighed) = self.entries.peek(&(name.to_owned(), tenant.clone()))
            && let Ok(reader) = weighed.reader.downcast::<R>()
            && (self.memory_bytes)(&reader) > weighed.bytes
        {
            self.insert(name, tenant, reader);
        }
    }

    pub fn remove(&self, name: &str, tenant: &TenantId) {
        self.entries.remove(&(name.to_owned(), tenant.clone()));
    }

    pub fn retain_objects(&self, keeps: &dyn Fn(&str) -> bool) {
        self.entries.retain(|(name, _), _| keeps(name));
    }

    #[cfg(test)]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_single_index_can_use_most_of_the_cache() {
        let kept = ReaderCache::<u64>::new(1 << 20, |bytes| *bytes as usize);
        let tenant = TenantId::new("t").expect("a name");
        kept.insert("large", &tenant, Arc::new(900_000));
        assert!(kept.get("large", &tenant).is_some());
        kept.insert("larger", &tenant, Arc::new(2_000_000));
        assert!(kept.get("larger", &tenant).is_none());
        (0..100).for_each(|n| kept.insert(&n.to_string(), &tenant, Arc::new(50_000)));
        assert!(kept.entries.weight() <= 1 << 20, "{}", kept.entries.weight());
    }
}
