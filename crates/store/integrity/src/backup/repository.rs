//! The layout of a repository: `backup-manifests/ID.json.zst` and `backup-objects/NAME.CREATED.CHECKSUM`.
//!
//! A manifest has the catalog and the tokens, so it is stored twice. A backup exists while either object does.

use crate::backup::backup_id::parse_id;
use crate::backup::error::BackupError;
use crate::backup::manifest::{BackupManifest, ObjectCopy};
use crate::compression::{compress_json, decompress};
use crate::stored_directory::READS_OF_DAMAGE;
use bytes::Bytes;
use jiff::Timestamp;
use objects::{ListedObject, ObjectStorage};
use signals::SignalRegistry;
use std::collections::HashSet;

pub(crate) const MANIFEST_FOLDER: &str = "backup-manifests";
pub(crate) const COPY_FOLDER: &str = "backup-objects";
/// Older releases neither list nor delete what lies here.
const SPARE_FOLDER: &str = "backup-objects/spare-manifests";
const MANIFEST_SUFFIX: &str = ".json.zst";

pub struct BackupRepository {
    pub(crate) store: ObjectStorage,
    /// Decode the rows of segments and blocks.
    pub(crate) signals: SignalRegistry,
}

pub(crate) struct ManifestFile {
    pub compressed: Bytes,
    json: Vec<u8>,
}

/// How a copy compares with its checksum.
pub(crate) enum CopyContents {
    AsWritten(Bytes),
    Changed(Bytes),
    Missing,
}

impl CopyContents {
    pub fn into_data(self) -> Option<Bytes> {
        match self {
            CopyContents::AsWritten(data) | CopyContents::Changed(data) => Some(data),
            CopyContents::Missing => None,
        }
    }
}

impl BackupRepository {
    pub fn new(store: ObjectStorage, signals: SignalRegistry) -> BackupRepository {
        BackupRepository { store, signals }
    }

    /// The ids of all complete backups, oldest first.
    pub async fn list_backups(&self) -> Result<Vec<String>, BackupError> {
        let mut listed = self.store.list(MANIFEST_FOLDER).await?;
        listed.extend(self.store.list(SPARE_FOLDER).await?);
        let ids = listed.iter().filter_map(|object| object.name.rsplit('/').next()?.strip_suffix(MANIFEST_SUFFIX));
        let mut ids: Vec<String> = ids.map(str::to_owned).collect();
        ids.sort_by_key(|id| (parse_id(id), id.clone()));
        ids.dedup();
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

    /// Reads the manifest, or its spare if that fails.
    pub async fn read_manifest(&self, id: &str) -> Result<BackupManifest, BackupError> {
        let [name, spare] = manifest_names(id);
        let mut failure = BackupError::DamagedBackup { name: name.clone() };
        for name in [name, spare] {
            match self.read_manifest_file(&name).await {
                Ok(Some(file)) => return Ok(serde_json::from_slice(&file.json)?),
                Ok(None) => {}
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// Returns `None` if it is damaged or missing.
    pub(crate) async fn read_manifest_file(&self, name: &str) -> Result<Option<ManifestFile>, BackupError> {
        for _ in 0..READS_OF_DAMAGE {
            if let Some(compressed) = self.store.get_if_exists(name).await?
                && let Ok(json) = decompress(&compressed)
                && !json.is_empty()
            {
                return Ok(Some(ManifestFile { compressed, json }));
            }
        }
        Ok(None)
    }

    /// Completes a backup.
    pub async fn write_manifest(&self, manifest: &BackupManifest) -> Result<(), BackupError> {
        let stored = self.list_copies().await?;
        if let Some(absent) = manifest.objects.iter().find(|copy| !stored.contains(*copy)) {
            return Err(BackupError::DamagedBackup { name: copy_name(absent) });
        }

        let compressed = Bytes::from(compress_json(manifest)?);
        for name in manifest_names(&manifest.id) {
            self.store.put(&name, compressed.clone()).await?;
        }
        Ok(())
    }

    /// The size of each is the listed one, so a truncated copy differs from its entry in a manifest.
    pub(crate) async fn list_copies(&self) -> Result<HashSet<ObjectCopy>, BackupError> {
        Ok(self.store.list(COPY_FOLDER).await?.iter().filter_map(parse_copy).collect())
    }

    pub(crate) async fn write_copy(&self, copy: &ObjectCopy, data: Bytes) -> Result<(), BackupError> {
        Ok(self.store.put(&copy_name(copy), data).await?)
    }

    pub(crate) async fn read_copy(&self, copy: &ObjectCopy) -> Result<CopyContents, BackupError> {
        let name = copy_name(copy);
        let mut contents = CopyContents::Missing;
        for _ in 0..READS_OF_DAMAGE {
            match self.store.get_if_exists(&name).await? {
                Some(data) if copy.matches(&data) => return Ok(CopyContents::AsWritten(data)),
                Some(data) => contents = CopyContents::Changed(data),
                None => {}
            }
        }
        Ok(contents)
    }
}

/// The manifest and its spare.
pub(crate) fn manifest_names(id: &str) -> [String; 2] {
    [MANIFEST_FOLDER, SPARE_FOLDER].map(|folder| format!("{folder}/{id}{MANIFEST_SUFFIX}"))
}

pub(crate) fn copy_name(copy: &ObjectCopy) -> String {
    format!("{COPY_FOLDER}/{}.{}.{:016x}", copy.name, copy.created, copy.checksum)
}

fn parse_copy(object: &ListedObject) -> Option<ObjectCopy> {
    let mut parts = object.name.split_once('/')?.1.rsplitn(3, '.');
    let checksum = u64::from_str_radix(parts.next()?, 16).ok()?;
    let created = parts.next()?.parse().ok()?;
    Some(ObjectCopy { name: parts.next()?.to_owned(), created, bytes: object.bytes, checksum })
}
