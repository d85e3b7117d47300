//! All bytes of an object as one read has returned them, for checks.
//!
//! An object can come from a process with more memory than this one, so a large one is read from a file: a
//! temporary one, unless the store is a folder.

use crate::error::CompactorError;
use block::{BlockError, LocalCopy, ObjectSource};
use bytes::Bytes;
use integrity::LoadedObject;
use node::{ComputePools, WorkKind};
use objects::{ObjectStorage, ObjectStorageError, ReadCosts};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

/// An object is loaded if it takes at most one part in this many of `memory.limit`.
const MEMORY_DIVISOR: u64 = 16;
/// Nearly all objects are smaller. With room for this, it is not worth a request to ask for their size.
const LARGE_OBJECT_BYTES: u64 = 256 << 20;
const READ_BYTES: u64 = 1 << 20;

/// Cheap to clone.
#[derive(Clone)]
pub struct CheckedObject {
    source: Arc<dyn ObjectSource>,
    pub hash: u64,
}

impl CheckedObject {
    /// Returns `None` if the object is missing. `scratch` is a folder for temporary files.
    pub async fn fetch(
        store: &ObjectStorage,
        name: &str,
        compute: &ComputePools,
        scratch: &Path,
    ) -> Result<Option<CheckedObject>, CompactorError> {
        let source = match copy_object(store, name, compute, scratch).await {
            Err(BlockError::Store(ObjectStorageError::NotFound { .. })) => return Ok(None),
            Err(BlockError::Store(error)) => return Err(error.into()),
            source => source?,
        };
        let hashed = source.clone();
        let hash = compute.run(WorkKind::Compactions, move || block::hash_prefix(&*hashed, hashed.size()?)).await?;
        Ok(Some(CheckedObject { source, hash }))
    }
}

async fn copy_object(
    store: &ObjectStorage,
    name: &str,
    compute: &ComputePools,
    scratch: &Path,
) -> Result<Arc<dyn ObjectSource>, BlockError> {
    let max_loaded_bytes = compute.memory().total().0 / MEMORY_DIVISOR;
    if max_loaded_bytes < LARGE_OBJECT_BYTES {
        let size = store.size(name).await?;
        if size > max_loaded_bytes {
            let object = store.object(name);
            // A copy would need room on the disk that this check is to free.
            if object.is_local() {
                return Ok(Arc::new(object));
            }
            let scratch = scratch.to_owned();
            let fetch = move || LocalCopy::fetch(&object, 0..size, READ_BYTES, &scratch);
            return Ok(Arc::new(compute.run(WorkKind::Compactions, fetch).await?));
        }
    }
    Ok(Arc::new(LoadedObject { name: name.to_owned(), data: store.get(name).await? }))
}

impl ObjectSource for CheckedObject {
    fn name(&self) -> &str {
        self.source.name()
    }

    fn size(&self) -> Result<u64, ObjectStorageError> {
        self.source.size()
    }

    fn read(&self, range: Range<u64>) -> Result<Bytes, ObjectStorageError> {
        self.source.read(range)
    }

    fn has_cheap_reads(&self) -> bool {
        true
    }

    fn with_costs(self: Arc<Self>, _: &Arc<ReadCosts>) -> Arc<dyn ObjectSource> {
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ByteSize, MemoryPool};

    #[tokio::test]
    async fn a_local_object_is_loaded_only_if_it_is_small_and_never_copied() {
        let folder = tempfile::tempdir().expect("a folder");
        let store = ObjectStorage::open(&Default::default(), folder.path()).expect("opens");
        let data = Bytes::from_iter((0..READ_BYTES + 9).map(|at| (at % 251) as u8));
        for (limit_mib, is_loaded) in [(8192, true), (32, true), (16, false)] {
            let compute = ComputePools::inline().with_memory(MemoryPool::new(ByteSize(0), ByteSize::mib(limit_mib)));
            let scratch = folder.path().join("scratch");
            store.put("object", data.clone()).await.expect("written");
            let copy = CheckedObject::fetch(&store, "object", &compute, &scratch).await.expect("read").expect("there");
            let read = || copy.read(0..data.len() as u64).expect("read");

            assert!(read() == data && !scratch.exists());
            assert_eq!(copy.hash, xxhash_rust::xxh3::xxh3_64(&data));
            let kept = read();
            assert_eq!(kept.as_ptr() == read().as_ptr(), is_loaded, "{limit_mib} MiB");
            assert!(CheckedObject::fetch(&store, "missing", &compute, &scratch).await.expect("asked").is_none());
        }
    }
}
