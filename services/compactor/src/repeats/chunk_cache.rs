//! Keeps the indexes, headers and times that comparisons have read from a remote store. A CDN's segment overlaps the next
//! ten or so, and each would request them again.

use block::ObjectSource;
use bytes::Bytes;
use model::ByteSize;
use objects::{ObjectHandle, ObjectStorageError, ReadCosts};
use quick_cache::sync::Cache;
use std::ops::Range;
use std::sync::Arc;

const CHUNK_BYTES: u64 = 128 << 10;
const MIN_CHUNKS: u64 = 32;
const MAX_CHUNKS: u64 = 256;

/// By object and offset. Cheap to clone.
#[derive(Clone)]
pub struct ChunkCache(Arc<Cache<(String, u64), Bytes>>);

#[derive(Clone)]
pub struct ChunkedObject {
    object: Arc<ObjectHandle>,
    size_bytes: u64,
    cache: ChunkCache,
}

impl ChunkCache {
    /// Holds about `size`, but between 4 and 32 MiB.
    pub fn new(size: ByteSize) -> ChunkCache {
        ChunkCache(Arc::new(Cache::new((size.0 / CHUNK_BYTES).clamp(MIN_CHUNKS, MAX_CHUNKS) as usize)))
    }

    pub fn open(&self, object: ObjectHandle, size_bytes: u64) -> ChunkedObject {
        ChunkedObject { object: Arc::new(object), size_bytes, cache: self.clone() }
    }

    pub fn clear(&self) {
        self.0.clear();
    }
}

impl ObjectSource for ChunkedObject {
    fn name(&self) -> &str {
        self.object.name()
    }

    fn size(&self) -> Result<u64, ObjectStorageError> {
        Ok(self.size_bytes)
    }

    fn read(&self, range: Range<u64>) -> Result<Bytes, ObjectStorageError> {
        if self.object.is_local() || range.end > self.size_bytes.min(range.start.saturating_add(CHUNK_BYTES)) {
            return self.object.read(range);
        }

        let mut data = Vec::new();
        let mut position = range.start;
        while position < range.end {
            let start = position - position % CHUNK_BYTES;
            let end = self.size_bytes.min(start + CHUNK_BYTES);
            let key = (self.name().to_owned(), start);
            let chunk = self.cache.0.get_or_insert_with(&key, || self.object.read(start..end))?;
            data.extend_from_slice(&chunk[(position - start) as usize..(range.end.min(end) - start) as usize]);
            position = end;
        }
        Ok(data.into())
    }

    fn has_cheap_reads(&self) -> bool {
        self.object.is_local()
    }

    fn read_size(&self) -> u64 {
        CHUNK_BYTES
    }

    fn with_costs(self: Arc<Self>, _: &Arc<ReadCosts>) -> Arc<dyn ObjectSource> {
        self
    }
}
