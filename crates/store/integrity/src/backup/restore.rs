//! Fills an empty object store from a backup. Ingesters with empty disks then rebuild the catalog from it.

use crate::backup::error::BackupError;
use crate::backup::manifest::{BackupManifest, ControlSnapshot};
use crate::backup::repository::BackupRepository;
use crate::backup::{MAX_CONCURRENT_COPIES, TransferProgress};
use crate::catalog_copies;
use crate::ownership::OwnerMarker;
use futures::{StreamExt, TryStreamExt, stream};
use objects::ObjectStorage;
use std::collections::HashSet;

/// Holds the id of the backup from the first write of a restore to the last.
const UNFINISHED_MARKER: &str = "control/restore/unfinished";

/// The object that holds a part of the snapshot until a new control group has taken it over.
pub fn restored_part_object(part: &str) -> String {
    format!("control/restore/{part}.json")
}

/// Restores a backup, or continues an unfinished restore of it.
///
/// # Errors
/// Nothing is written if the target has other contents, or the repository lacks an object.
pub async fn restore_backup(
    manifest: &BackupManifest,
    repository: &BackupRepository,
    target: &ObjectStorage,
    progress: TransferProgress<'_>,
) -> Result<(), BackupError> {
    let mut catalog = manifest.snapshot.catalog()?;
    catalog.forget_redundant_objects();
    repository.check_copies_exist(manifest).await?;
    let present: HashSet<String> = target.list("").await?.into_iter().map(|object| object.name).collect();
    match (unfinished_restore(target).await?, present.iter().min()) {
        (Some(id), _) if id == manifest.id => {}
        (Some(id), _) => return Err(BackupError::UnfinishedRestore { id }),
        (None, Some(name)) => return Err(BackupError::NotEmpty { store: target.describe(), name: name.clone() }),
        (None, None) => target.put(UNFINISHED_MARKER, manifest.id.clone().into()).await?,
    }
    // Otherwise the installation that was backed up would find its objects here and claim the store.
    OwnerMarker::write_vacant(target).await?;
    let absent = manifest.objects.iter().filter(|copy| !present.contains(&copy.name));
    let copies = stream::iter(absent).map(async |copy| {
        target.put(&copy.name, repository.read_copy(copy).await?).await?;
        progress(copy.bytes);
        Ok::<_, BackupError>(())
    });
    copies.buffer_unordered(MAX_CONCURRENT_COPIES).try_collect::<()>().await?;
    catalog_copies::save_copy(target, &catalog).await?;
    stage_parts(&manifest.snapshot, target).await?;
    Ok(target.delete(UNFINISHED_MARKER).await?)
}

/// Stores all parts but the catalog where a new control group takes them over.
pub async fn stage_parts(snapshot: &ControlSnapshot, store: &ObjectStorage) -> Result<(), BackupError> {
    for (part, json) in snapshot.other_parts() {
        store.put(&restored_part_object(part), json.to_owned().into()).await?;
    }
    Ok(())
}

/// Fails if the store has only a part of a backup. No cluster may begin with it.
pub async fn check_restore_finished(store: &ObjectStorage) -> Result<(), BackupError> {
    unfinished_restore(store).await?.map_or(Ok(()), |id| Err(BackupError::UnfinishedRestore { id }))
}

/// The id of the backup that the store has only a part of.
pub async fn unfinished_restore(store: &ObjectStorage) -> Result<Option<String>, BackupError> {
    let id = store.get_if_exists(UNFINISHED_MARKER).await?;
    Ok(id.map(|id| String::from_utf8_lossy(&id).into_owned()))
}
