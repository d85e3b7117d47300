//! Copies the objects of a snapshot into the repository.

use crate::backup::backup_id::next_id;
use crate::backup::error::BackupError;
use crate::backup::manifest::{BackupManifest, ControlSnapshot, ObjectCopy};
use crate::backup::repository::{BackupRepository, COPY_FOLDER, MANIFEST_FOLDER};
use crate::backup::{MAX_CONCURRENT_COPIES, TransferProgress};
use crate::catalog_copies::COPIES_FOLDER;
use control::catalog::object_name::OBJECT_FOLDERS;
use futures::{StreamExt, stream};
use objects::ObjectStorage;
use std::collections::HashMap;
use tokio::sync::Semaphore;
use xxhash_rust::xxh3::xxh3_64;

/// A backup may run in the container of an ingester. A larger object is copied alone.
const MAX_BYTES_IN_FLIGHT: u64 = 128 << 20;

enum CopyOutcome {
    Copied(ObjectCopy),
    /// The source says that it has no object of this name.
    Gone(String),
}

/// Copies the segments and blocks of the snapshot's catalog, and all documents, unless the repository has them.
///
/// The compactor may delete objects meanwhile. The manifest lists them as missing, and a newer snapshot no longer has
/// them. The backup exists only once the caller has written the manifest.
pub async fn copy_snapshot(
    snapshot: ControlSnapshot,
    source: &ObjectStorage,
    repository: &BackupRepository,
    progress: TransferProgress<'_>,
) -> Result<BackupManifest, BackupError> {
    let now = jiff::Timestamp::now();
    let id = next_id(&repository.list_backups().await?, now);
    let catalog = snapshot.catalog()?;
    let stored = repository.list_copies().await?;
    let listed = source.list("").await?;
    let mut manifest =
        BackupManifest { id, started: Some(now.as_second()), snapshot, objects: Vec::new(), missing: Vec::new() };

    // Documents change under the same name, so they are always read, and first, to be close to the snapshot. So
    // are the objects of gaps, which an operator may replace.
    let documents = listed.iter().filter(|object| is_document(&object.name) || catalog.is_in_gap(&object.name));
    let mut to_read: Vec<_> = documents.map(|object| (&object.name, 0, object.bytes)).collect();
    let by_entry: HashMap<_, _> = stored.iter().map(|copy| ((&copy.name, copy.created, copy.bytes), copy)).collect();
    let segments = catalog.segments().map(|segment| (&segment.name, segment.created, segment.bytes));
    for (name, created, bytes) in
        segments.chain(catalog.blocks().map(|block| (&block.name, block.created, block.bytes)))
    {
        match by_entry.get(&(name, created, bytes)) {
            Some(&copy) => manifest.objects.push(copy.clone()),
            None => to_read.push((name, created, bytes)),
        }
    }

    let memory = Semaphore::new(MAX_BYTES_IN_FLIGHT as usize);
    let copy_object = async |(name, created, bytes): (&String, i64, u64)| {
        let _permit = memory.acquire_many(bytes.min(MAX_BYTES_IN_FLIGHT) as u32).await;
        let Some(data) = source.get_if_exists(name).await? else { return Ok(CopyOutcome::Gone(name.clone())) };
        let copy = ObjectCopy { name: name.clone(), created, bytes: data.len() as u64, checksum: xxh3_64(&data) };
        if !stored.contains(&copy) {
            repository.write_copy(&copy, data).await?;
            progress(copy.bytes);
        }
        Ok::<_, BackupError>(CopyOutcome::Copied(copy))
    };
    let mut copies = stream::iter(to_read).map(copy_object).buffer_unordered(MAX_CONCURRENT_COPIES);
    while let Some(result) = copies.next().await {
        match result? {
            CopyOutcome::Copied(copy) => manifest.objects.push(copy),
            // Tenants delete documents at any time, and nothing refers to them.
            CopyOutcome::Gone(name) if is_document(&name) => {}
            CopyOutcome::Gone(name) => manifest.missing.push(name),
        }
    }
    Ok(manifest)
}

/// Everything is a document, such as a dashboard, except what the snapshot replaces, the records of this cluster's
/// ingesters and of the bucket's owner, and a repository inside of the store.
fn is_document(name: &str) -> bool {
    let folder = name.split('/').next().unwrap_or_default();
    !OBJECT_FOLDERS.contains(&folder)
        && ![COPIES_FOLDER, "control"].contains(&folder)
        && !name.split('/').any(|part| [COPY_FOLDER, MANIFEST_FOLDER].contains(&part))
}
