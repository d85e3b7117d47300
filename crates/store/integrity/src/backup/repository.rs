//! The layout of a repository: `backup-manifests/ID.json.zst` and `backup-objects/NAME.CREATED.CHECKSUM`.

use crate::backup::backup_id::parse_id;
use crate::backup::error::BackupError;
use crate::backup::manifest::{BackupManifest, ObjectCopy};
use crate::backup::{MAX_CONCURRENT_COPIES, TransferProgress};
use crate::compression::{compress_json, decompress};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use jiff::Timestamp;
use objects::{ListedObject, ObjectStorage};
use std::collections::HashSet;
use xxhash_rust::xxh3::xxh3_64;

pub(crate) const MANIFEST_FOLDER: &str = "backup-manifests";
pub(crate) const COPY_FOLDER: &str = "backup-objects";
const MANIFEST_SUFFIX: &str = ".json.zst";

pub struct BackupRepository {
    store: ObjectStorage,
}

impl BackupRepository {
    pub fn new(store: ObjectStorage) -> BackupRepository {
        BackupRepository { store }
    }

    /// The ids of all complete backups, oldest first.
    pub async fn list_backups(&self) -> Result<Vec<String>, BackupError> {
        let listed = self.store.list(MANIFEST_FOLDER).await?;
        let ids = listed.iter().filter_map(|object| object.name.rsplit('/').next()?.strip_suffix(MANIFEST_SUFFIX));
        let mut ids: Vec<String> = ids.map(str::to_owned).collect();
        ids.sort_by_key(|id| (parse_id(id), id.clone()));
        Ok(ids)
    }

    /// Reads the manifest of the backup that was made last. `None` if there is no backup.
    ///
    /// # Errors
    /// That manifest cannot be read. An older backup never takes its place.
    pub async fn read_newest(&self) -> Result<Option<BackupManifest>, BackupError> {
        let mut ids = self.list_backups().await?;
        let Some(id) = ids.pop() else { return Ok(None) };
        let last = self.read_manifest(&id).await?;
        if last.started.is_some() {
            return Ok(Some(last));
        }

        // An older release has trusted its clock. The catalog's version is no proof either: a restore sets it back.
        match self.find_later_catalog(&last, &ids).await? {
            None => Ok(Some(last)),
            Some(later) if parse_id(&id).is_some_and(|time| time > Timestamp::now()) => Ok(Some(later)),
            Some(later) => Err(BackupError::UnclearOrder { by_id: id, by_catalog: later.id }),
        }
    }

    /// Finds the backup of an older release that has the latest catalog, if that is later than the catalog of `last`.
    async fn find_later_catalog(
        &self,
        last: &BackupManifest,
        earlier_ids: &[String],
    ) -> Result<Option<BackupManifest>, BackupError> {
        let mut latest_version = last.snapshot.catalog()?.version();
        let mut later = None;
        for id in earlier_ids.iter().rev() {
            let manifest = match self.read_manifest(id).await {
                // It cannot be restored, and its id gives no reason to refuse the others.
                Err(BackupError::DamagedBackup { .. }) => continue,
                manifest => manifest?,
            };
            if manifest.started.is_some() {
                break;
            }
            let version = manifest.snapshot.catalog()?.version();
            if version > latest_version {
                latest_version = version;
                later = Some(manifest);
            }
        }
        Ok(later)
    }

    pub async fn read_manifest(&self, id: &str) -> Result<BackupManifest, BackupError> {
        let name = manifest_name(id);
        match decompress(&self.store.get(&name).await?) {
            Ok(json) if !json.is_empty() => Ok(serde_json::from_slice(&json)?),
            _ => Err(BackupError::DamagedBackup { name }),
        }
    }

    /// Completes a backup.
    pub async fn write_manifest(&self, manifest: &BackupManifest) -> Result<(), BackupError> {
        self.check_copies_exist(manifest).await?;
        Ok(self.store.put(&manifest_name(&manifest.id), compress_json(manifest)?.into()).await?)
    }

    /// Reads all objects of a backup and compares their checksums.
    pub async fn verify(&self, manifest: &BackupManifest, progress: TransferProgress<'_>) -> Result<(), BackupError> {
        let reads =
            stream::iter(&manifest.objects).map(async |copy| self.read_copy(copy).await.map(|_| progress(copy.bytes)));
        reads.buffer_unordered(MAX_CONCURRENT_COPIES).try_collect().await
    }

    /// Deletes all backups but `created` and the newest others, so that `keep` remain, and then the copies that none of
    /// those uses. Renamed manifests stay too. Returns the deleted ids. No other backup may be written meanwhile.
    ///
    /// # Errors
    /// Nothing is deleted unless the manifests of all remaining backups can be read.
    pub async fn prune(&self, created: &BackupManifest, keep: usize) -> Result<Vec<String>, BackupError> {
        let mut unused: HashSet<String> = self.list_copies().await?.iter().map(copy_name).collect();
        let others = self.list_backups().await?.into_iter().filter(|id| *id != created.id);
        let (mut old, mut remaining): (Vec<_>, Vec<_>) = others.partition(|id| parse_id(id).is_some());
        remaining.extend(old.split_off(old.len().saturating_sub(keep.saturating_sub(1))));
        remaining.push(created.id.clone());

        for id in remaining {
            for copy in self.read_manifest(&id).await?.objects {
                unused.remove(&copy_name(&copy));
            }
        }
        for name in old.iter().map(|id| manifest_name(id)).chain(unused) {
            self.store.delete(&name).await?;
        }
        Ok(old)
    }

    pub(crate) async fn check_copies_exist(&self, manifest: &BackupManifest) -> Result<(), BackupError> {
        let stored = self.list_copies().await?;
        let absent = manifest.objects.iter().find(|copy| !stored.contains(*copy));
        absent.map_or(Ok(()), |copy| Err(BackupError::DamagedBackup { name: copy_name(copy) }))
    }

    pub(crate) async fn list_copies(&self) -> Result<HashSet<ObjectCopy>, BackupError> {
        Ok(self.store.list(COPY_FOLDER).await?.iter().filter_map(parse_copy).collect())
    }

    pub(crate) async fn write_copy(&self, copy: &ObjectCopy, data: Bytes) -> Result<(), BackupError> {
        Ok(self.store.put(&copy_name(copy), data).await?)
    }

    pub(crate) async fn read_copy(&self, copy: &ObjectCopy) -> Result<Bytes, BackupError> {
        let name = copy_name(copy);
        let data = self.store.get(&name).await?;
        if xxh3_64(&data) == copy.checksum { Ok(data) } else { Err(BackupError::DamagedBackup { name }) }
    }
}

fn manifest_name(id: &str) -> String {
    format!("{MANIFEST_FOLDER}/{id}{MANIFEST_SUFFIX}")
}

fn copy_name(copy: &ObjectCopy) -> String {
    format!("{COPY_FOLDER}/{}.{}.{:016x}", copy.name, copy.created, copy.checksum)
}

fn parse_copy(object: &ListedObject) -> Option<ObjectCopy> {
    let mut parts = object.name.split_once('/')?.1.rsplitn(3, '.');
    let checksum = u64::from_str_radix(parts.next()?, 16).ok()?;
    let created = parts.next()?.parse().ok()?;
    Some(ObjectCopy { name: parts.next()?.to_owned(), created, bytes: object.bytes, checksum })
}
