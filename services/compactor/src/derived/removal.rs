//! Takes derived objects out of the catalog. That needs no lease, because no answer depends on them.

use crate::counters::CompactorCounters;
use crate::error::CompactorError;
use crate::merger::BlockMerger;
use control::catalog::{Catalog, CatalogCommand, CatalogReply, DerivedEntry};
use objects::{ListedObject, ObjectStorage, ObjectStorageError};
use std::collections::HashSet;
use std::sync::atomic::Ordering;
use xxhash_rust::xxh3::Xxh3;

const READ_BYTES: u64 = 4 << 20;

/// Returns a version of the catalog without the object. The janitor deletes it later.
pub async fn remove_derived(merger: &BlockMerger, entry: &DerivedEntry) -> Result<u64, CompactorError> {
    let remove = CatalogCommand::ReplaceDerived { epoch: 0, removed: vec![entry.name.clone()], added: None };
    match merger.control.propose(&remove).await? {
        CatalogReply::Done { version } => Ok(version),
        other => Err(CompactorError::Refused(format!("{other:?}"))),
    }
}

/// Removes the objects that a listing lacks. The catalog must be older than the listing.
pub async fn remove_lost(
    merger: &BlockMerger,
    counters: &CompactorCounters,
    catalog: &Catalog,
    listed: &[ListedObject],
) -> Result<(), CompactorError> {
    let is_whole =
        |object: &&ListedObject| catalog.derived_object(&object.name).is_some_and(|entry| entry.bytes == object.bytes);
    let present: HashSet<&String> = listed.iter().filter(is_whole).map(|object| &object.name).collect();
    let lost: Vec<_> = catalog.all_derived_objects().filter(|entry| !present.contains(&entry.name)).collect();
    for entry in lost {
        check_derived(merger, counters, entry).await?;
    }
    Ok(())
}

/// Reads a whole object, and removes it if it is damaged or lost.
pub async fn check_derived(
    merger: &BlockMerger,
    counters: &CompactorCounters,
    entry: &DerivedEntry,
) -> Result<(), CompactorError> {
    match is_intact(&merger.store, entry).await {
        Ok(true) => return Ok(()),
        Ok(false) | Err(ObjectStorageError::NotFound { .. }) => {}
        Err(error) => return Err(error.into()),
    }

    // A wrong bucket lacks all objects.
    merger.store.check_owner().await?;
    remove_derived(merger, entry).await?;
    counters.damaged_derived.fetch_add(1, Ordering::Relaxed);
    tracing::warn!(object = entry.name, "derived object is damaged or lost, building it again");
    Ok(())
}

async fn is_intact(store: &ObjectStorage, entry: &DerivedEntry) -> Result<bool, ObjectStorageError> {
    if store.size(&entry.name).await? != entry.bytes {
        return Ok(false);
    }
    let mut hasher = Xxh3::new();
    for start in (0..entry.bytes).step_by(READ_BYTES as usize) {
        hasher.update(&store.get_range(&entry.name, start..entry.bytes.min(start + READ_BYTES)).await?);
    }
    Ok(hasher.digest() == entry.checksum)
}
