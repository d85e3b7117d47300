//! Fills an empty object store from a backup. Ingesters with empty disks then rebuild the catalog from it.

use crate::backup::error::BackupError;
use crate::backup::losses::{examine_object, has_new_loss};
use crate::backup::manifest::{BackupManifest, ControlSnapshot, ObjectCopy};
use crate::backup::repository::{BackupRepository, CopyContents, copy_name, manifest_names};
use crate::backup::{MAX_CONCURRENT_COPIES, TransferProgress};
use crate::catalog_copies;
use crate::damage::PartFinding;
use crate::loss_marker::is_loss_marker;
use crate::ownership::OwnerMarker;
use bytes::Bytes;
use control::catalog::{Catalog, CatalogCommand};
use futures::{StreamExt, TryStreamExt, stream};
use objects::ObjectStorage;
use std::collections::HashSet;

/// Holds the id of the backup from the first write of a restore to the last.
const UNFINISHED_MARKER: &str = "control/restore/unfinished";

/// The object that holds a part of the snapshot until a new control group has taken it over.
pub fn restored_part_object(part: &str) -> String {
    format!("control/restore/{part}.json")
}

/// What a restore lacks.
#[derive(Debug, Default)]
pub struct RestoreReport {
    /// The objects of the repository that are damaged or missing, whether or not that costs anything.
    pub damaged_copies: Vec<String>,
    pub lost_rows: Vec<PartFinding>,
    /// Documents, and objects of gaps.
    pub lost_objects: Vec<String>,
    /// Whether something is lost that the backup had when it was taken.
    pub has_new_losses: bool,
}

/// Reads a whole backup, and returns what a restore of it would lack.
pub async fn check_backup(
    manifest: &BackupManifest,
    repository: &BackupRepository,
    progress: TransferProgress<'_>,
) -> Result<RestoreReport, BackupError> {
    let transfer =
        BackupTransfer { manifest, catalog: manifest.catalog()?, repository, target: None, present: HashSet::new() };
    transfer.run(progress).await
}

/// Copies all that can be read of a backup, or continues an unfinished restore of it. No server starts on the target
/// before [`finish_restore`].
///
/// # Errors
/// Nothing is written if the target has other contents.
pub async fn restore_objects(
    manifest: &BackupManifest,
    repository: &BackupRepository,
    target: &ObjectStorage,
    progress: TransferProgress<'_>,
) -> Result<RestoreReport, BackupError> {
    let catalog = manifest.catalog()?;
    let present: HashSet<String> = target.list("").await?.into_iter().map(|object| object.name).collect();
    match (unfinished_restore(target).await?, present.iter().min()) {
        (Some(id), _) if id == manifest.id => {}
        (Some(id), _) => return Err(BackupError::UnfinishedRestore { id }),
        (None, Some(name)) => return Err(BackupError::NotEmpty { store: target.describe(), name: name.clone() }),
        (None, None) => target.put(UNFINISHED_MARKER, manifest.id.clone().into()).await?,
    }
    // Otherwise the installation that was backed up would find its objects here and claim the store.
    OwnerMarker::write_vacant(target).await?;
    BackupTransfer { manifest, catalog, repository, target: Some(target), present }.run(progress).await
}

/// Writes the snapshot. Its catalog still lists the objects that are lost, so queries warn of their rows.
pub async fn finish_restore(manifest: &BackupManifest, target: &ObjectStorage) -> Result<(), BackupError> {
    let mut catalog = manifest.catalog()?;
    catalog.forget_redundant_objects();
    catalog.apply(&CatalogCommand::MarkBackup { mark: manifest.restored_mark() }.encode());
    catalog_copies::save_copy(target, &catalog).await?;
    stage_parts(&manifest.snapshot, target).await?;
    Ok(target.delete(UNFINISHED_MARKER).await?)
}

struct BackupTransfer<'a> {
    manifest: &'a BackupManifest,
    catalog: Catalog,
    repository: &'a BackupRepository,
    /// `None` for a check.
    target: Option<&'a ObjectStorage>,
    /// What an earlier attempt has written to the target.
    present: HashSet<String>,
}

struct TransferredCopy<'a> {
    copy: &'a ObjectCopy,
    is_as_written: bool,
    losses: Vec<PartFinding>,
}

impl BackupTransfer<'_> {
    async fn run(&self, progress: TransferProgress<'_>) -> Result<RestoreReport, BackupError> {
        let mut report = RestoreReport { damaged_copies: self.find_damaged_manifests().await?, ..Default::default() };
        for name in &self.manifest.missing {
            report.lost_rows.extend(PartFinding::list_parts(&self.catalog, name));
        }

        let transfers = stream::iter(&self.manifest.objects).map(|copy| self.transfer_copy(copy));
        let mut transfers = transfers.buffer_unordered(MAX_CONCURRENT_COPIES);
        while let Some(TransferredCopy { copy, is_as_written, losses }) = transfers.try_next().await? {
            progress(copy.bytes);
            if !is_as_written {
                report.damaged_copies.push(copy_name(copy));
                report.has_new_losses |= has_new_loss(&self.manifest.lost_rows, &losses);
                if !self.catalog.contains(&copy.name) {
                    report.lost_objects.push(copy.name.clone());
                    report.has_new_losses = true;
                }
            }
            report.lost_rows.extend(losses);
        }
        Ok(report)
    }

    async fn find_damaged_manifests(&self) -> Result<Vec<String>, BackupError> {
        let mut damaged = Vec::new();
        // Older releases wrote no spare, and a manifest that an operator has renamed may have outlived its id.
        if self.manifest.scrub.is_none() || !self.repository.list_backups().await?.contains(&self.manifest.id) {
            return Ok(damaged);
        }
        for name in manifest_names(&self.manifest.id) {
            if !matches!(self.repository.read_manifest_file(&name).await, Ok(Some(_))) {
                damaged.push(name);
            }
        }
        Ok(damaged)
    }

    async fn transfer_copy<'c>(&self, copy: &'c ObjectCopy) -> Result<TransferredCopy<'c>, BackupError> {
        let restored = self.read_restored(copy).await?;
        let is_restored = restored.is_some();
        let contents = match restored {
            Some(data) => CopyContents::AsWritten(data),
            None => self.repository.read_copy(copy).await?,
        };
        let is_as_written = matches!(contents, CopyContents::AsWritten(_));
        let data = contents.into_data();

        // A document has no checksum of its own, so a server would take a changed one for valid.
        let mut is_usable = is_as_written;
        let mut losses = Vec::new();
        if self.catalog.contains(&copy.name) && (!is_as_written || self.may_lack_rows(copy)) {
            let examined = examine_object(&self.catalog, &copy.name, data.clone(), &self.repository.signals).await?;
            // Objects of a wrong size would make the server doubt that the bucket is its own.
            let has_listed_size = self.catalog.object_bytes(&copy.name) == Some(copy.bytes);
            is_usable = examined.is_recognized || (is_as_written && has_listed_size);
            losses = examined.losses;
        }

        if let (Some(target), Some(data)) = (self.target, data)
            && is_usable
            && !is_restored
        {
            target.put(&copy.name, data).await?;
        }
        Ok(TransferredCopy { copy, is_as_written, losses })
    }

    /// An earlier attempt may have written a damaged copy, which must be reported again, or has been put back since.
    async fn read_restored(&self, copy: &ObjectCopy) -> Result<Option<Bytes>, BackupError> {
        match self.target {
            Some(target) if self.present.contains(&copy.name) => {
                Ok(target.get_if_exists(&copy.name).await?.filter(|data| copy.matches(data)))
            }
            _ => Ok(None),
        }
    }

    /// Decoding takes much longer than a checksum, so a restore trusts what the backup has found. A check does not.
    fn may_lack_rows(&self, copy: &ObjectCopy) -> bool {
        self.target.is_none()
            || self.manifest.scrub.is_none()
            || self.manifest.lost_rows.contains_key(&copy.name)
            || is_loss_marker(&copy.name)
    }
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
