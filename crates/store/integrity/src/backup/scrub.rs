//! Checks a part of the repository before each backup, and mends it from the bucket.

use crate::backup::error::BackupError;
use crate::backup::manifest::{CopyScrubProgress, MAY_CHANGE, ObjectCopy};
use crate::backup::repository::{BackupRepository, CopyContents, copy_name, manifest_names};
use crate::catalog_copies::run_blocking;
use crate::error::IntegrityError;
use crate::loaded_object::LoadedObject;
use crate::loss_marker::is_loss_marker;
use crate::verify::{is_as_written, verify_object};
use bytes::Bytes;
use objects::ObjectStorage;

/// Nightly backups check all copies within a month.
const BACKUPS_PER_PASS: u64 = 30;
/// A request takes about as long as the transfer of so many bytes.
const REQUEST_COST_BYTES: u64 = 64 << 10;
/// Each can take `objects.timeout`. So many suggest an outage, which the backup itself then reports.
const MAX_FAILURES: usize = 8;
const MAX_CHECKED_MANIFESTS: usize = 32;

#[derive(Debug, Default)]
pub struct ScrubReport {
    pub stored_copies: usize,
    pub checked_copies: usize,
    /// The objects of the repository that were written again.
    pub mended: Vec<String>,
    /// Why objects could not be checked. One unreadable old copy must not stop all further backups.
    pub failures: Vec<BackupError>,
    damaged_manifests: Vec<String>,
    pub(crate) progress: CopyScrubProgress,
}

impl ScrubReport {
    /// The objects of the repository that stay damaged or unreadable.
    pub fn damaged(&self) -> impl Iterator<Item = &String> {
        self.damaged_manifests.iter().chain(&self.progress.damaged)
    }
}

/// Continues where the previous backup has stopped, and reads at least `min_bytes`. A missing copy is not its concern:
/// the backup writes that like a new one.
pub(crate) async fn scrub_repository(
    repository: &BackupRepository,
    source: &ObjectStorage,
    previous: CopyScrubProgress,
    min_bytes: u64,
) -> Result<ScrubReport, BackupError> {
    let mut copies = Vec::from_iter(repository.list_copies().await?.into_iter().map(|copy| (copy_name(&copy), copy)));
    copies.sort_by(|a, b| a.0.cmp(&b.0));
    let next = copies.partition_point(|(name, _)| *name <= previous.last_checked);
    copies.rotate_left(next);

    let mut report = ScrubReport { stored_copies: copies.len(), ..ScrubReport::default() };
    let total_bytes: u64 = copies.iter().map(|(_, copy)| copy.bytes + REQUEST_COST_BYTES).sum();
    let mut budget_bytes = total_bytes.div_ceil(BACKUPS_PER_PASS).max(min_bytes);
    for (name, copy) in copies {
        if budget_bytes > 0 {
            budget_bytes = budget_bytes.saturating_sub(copy.bytes + REQUEST_COST_BYTES);
            report.progress.last_checked = name.clone();
        } else if !previous.damaged.contains(&name) {
            continue;
        }

        report.checked_copies += 1;
        let is_good = match read_or_mend(repository, source, &copy, &mut report.mended).await {
            Ok(CopyContents::AsWritten(data)) => is_undamaged(repository, &copy, &data).await?,
            Ok(CopyContents::Changed(_) | CopyContents::Missing) => false,
            Err(error) => {
                report.failures.push(error);
                false
            }
        };
        if !is_good {
            report.progress.damaged.insert(name);
        }
        if report.failures.len() == MAX_FAILURES {
            report.progress.damaged.extend(previous.damaged);
            break;
        }
    }
    mend_manifests(repository, &mut report).await?;
    Ok(report)
}

/// Reads a copy. If it differs from its checksum and the source does not, writes it again and adds it to `mended`.
/// So it does after a failed read, because disks and stores with checksums of their own answer damage with an error.
pub(crate) async fn read_or_mend(
    repository: &BackupRepository,
    source: &ObjectStorage,
    copy: &ObjectCopy,
    mended: &mut Vec<String>,
) -> Result<CopyContents, BackupError> {
    let contents = repository.read_copy(copy).await;
    if !matches!(contents, Ok(CopyContents::AsWritten(_)))
        && let Some(data) = source.get_if_exists(&copy.name).await?
        && copy.matches(&data)
    {
        repository.write_copy(copy, data.clone()).await?;
        mended.push(copy_name(copy));
        return Ok(CopyContents::AsWritten(data));
    }
    contents
}

/// Older releases copied damaged objects unnoticed, so a matching checksum is not enough for a copy that backups reuse.
async fn is_undamaged(repository: &BackupRepository, copy: &ObjectCopy, data: &Bytes) -> Result<bool, BackupError> {
    if copy.created == MAY_CHANGE || is_loss_marker(&copy.name) {
        return Ok(true);
    }
    let object = LoadedObject { name: copy.name.clone(), data: data.clone() };
    let signals = repository.signals.clone();
    let check = move || {
        is_as_written(object.clone())
            || matches!(verify_object(object, None, &signals), Ok(_) | Err(IntegrityError::Undecodable { .. }))
    };
    Ok(run_blocking(check).await?)
}

/// Mends a manifest from its spare, and the reverse. This also gives the backups of older releases a spare.
async fn mend_manifests(repository: &BackupRepository, report: &mut ScrubReport) -> Result<(), BackupError> {
    let ids = repository.list_backups().await?;
    // Each new backup moves the others by one position, so all get their turn.
    let step = ids.len().div_ceil(MAX_CHECKED_MANIFESTS).max(1);
    for id in ids.iter().rev().step_by(step) {
        let [name, spare] = manifest_names(id);
        let files = (repository.read_manifest_file(&name).await, repository.read_manifest_file(&spare).await);
        let (damaged, intact) = match files {
            (Ok(Some(_)), Ok(Some(_))) => continue,
            (Ok(Some(file)), _) => (spare, file),
            (_, Ok(Some(file))) => (name, file),
            _ => {
                report.damaged_manifests.push(name);
                continue;
            }
        };
        repository.store.put(&damaged, intact.compressed).await?;
        let is_first_spare = damaged == manifest_names(id)[1]
            && repository.read_manifest(id).await.is_ok_and(|manifest| manifest.scrub.is_none());
        if !is_first_spare {
            report.mended.push(damaged);
        }
    }
    Ok(())
}
