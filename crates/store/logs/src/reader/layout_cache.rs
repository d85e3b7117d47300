//! Cache of the layouts and dictionaries of row groups, shared by all queries.

use super::group_layout::RowGroupLayout;
use crate::column::text_list::TextList;
use crate::error::LogStoreError;
use quick_cache::sync::{Cache, DefaultLifecycle};
use quick_cache::{OptionsBuilder, Weighter};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Caches the templates, dictionaries and column descriptions of row groups, of any number of parts, up to a size
/// limit.
pub struct LayoutCache {
    cache: Cache<CacheKey, CachedItem, LayoutWeighter>,
    next_part: AtomicU64,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct CacheKey {
    part: u64,
    group: usize,
    /// Where a chunk of a dictionary begins. `None` for the layout.
    chunk: Option<u64>,
}

#[derive(Clone)]
enum CachedItem {
    Layout(Arc<RowGroupLayout>),
    Chunk(Arc<TextList>),
}

const TYPICAL_ITEM_BYTES: u64 = 16 << 10;
const WRONG_ITEM: LogStoreError = LogStoreError::Corrupt { why: "a cached item has the wrong kind" };

#[derive(Clone)]
struct LayoutWeighter;

impl Weighter<CacheKey, CachedItem> for LayoutWeighter {
    fn weight(&self, _: &CacheKey, item: &CachedItem) -> u64 {
        let bytes = match item {
            CachedItem::Layout(layout) => layout.memory_bytes(),
            CachedItem::Chunk(chunk) => chunk.memory_bytes(),
        };
        (size_of::<(CacheKey, CachedItem)>() + bytes) as u64
    }
}

impl LayoutCache {
    /// Creates a cache of about `bytes` bytes.
    pub fn new(bytes: u64) -> LayoutCache {
        let items = (bytes / TYPICAL_ITEM_BYTES) as usize + 1;
        // One shard only, because single layouts can be large.
        let options = OptionsBuilder::new().shards(1).estimated_items_capacity(items).weight_capacity(bytes).build();
        let cache = match options {
            Ok(options) => {
                Cache::with_options(options, LayoutWeighter, Default::default(), DefaultLifecycle::default())
            }
            Err(_) => Cache::with_weighter(items, bytes, LayoutWeighter),
        };
        LayoutCache { cache, next_part: AtomicU64::new(0) }
    }

    /// Bytes in the cache.
    pub fn memory_bytes(&self) -> u64 {
        self.cache.weight()
    }
}

/// The layouts of one part in the shared cache.
#[derive(Clone)]
pub struct PartLayouts {
    layouts: Arc<LayoutCache>,
    part: u64,
}

impl PartLayouts {
    pub fn new(layouts: &Arc<LayoutCache>) -> PartLayouts {
        PartLayouts { layouts: layouts.clone(), part: layouts.next_part.fetch_add(1, Ordering::Relaxed) }
    }

    pub fn contains(&self, group: usize) -> bool {
        self.layouts.cache.peek(&CacheKey { part: self.part, group, chunk: None }).is_some()
    }

    /// Returns the layout of a row group. Reads it if it is not cached. Concurrent callers wait for the same read.
    pub fn get_or_read(
        &self,
        group: usize,
        read: impl FnOnce() -> Result<RowGroupLayout, LogStoreError>,
    ) -> Result<Arc<RowGroupLayout>, LogStoreError> {
        let key = CacheKey { part: self.part, group, chunk: None };
        match self.layouts.cache.get_or_insert_with(&key, || read().map(Arc::new).map(CachedItem::Layout))? {
            CachedItem::Layout(layout) => Ok(layout),
            CachedItem::Chunk(_) => Err(WRONG_ITEM),
        }
    }

    /// Like `get_or_read`, for the chunk of a dictionary that begins at `start`.
    pub fn get_or_read_chunk(
        &self,
        group: usize,
        start: u64,
        read: impl FnOnce() -> Result<TextList, LogStoreError>,
    ) -> Result<Arc<TextList>, LogStoreError> {
        let key = CacheKey { part: self.part, group, chunk: Some(start) };
        match self.layouts.cache.get_or_insert_with(&key, || read().map(Arc::new).map(CachedItem::Chunk))? {
            CachedItem::Chunk(chunk) => Ok(chunk),
            CachedItem::Layout(_) => Err(WRONG_ITEM),
        }
    }
}
