//! Copies the objects of a snapshot into the repository.

use crate::backup::backup_id::next_id;
use crate::backup::error::BackupError;
use crate::backup::losses::{ExaminedObject, count_lost_rows, created_time, examine_object};
use crate::backup::manifest::{BackupManifest, ControlSnapshot, MAY_CHANGE, ObjectCopy};
use crate::backup::repository::{BackupRepository, COPY_FOLDER, MANIFEST_FOLDER, copy_name};
use crate::backup::scrub::{ScrubReport, scrub_repository};
use crate::backup::{MAX_CONCURRENT_COPIES, TransferProgress};
use crate::catalog_copies::COPIES_FOLDER;
use crate::damage::PartFinding;
use crate::loss_marker::is_loss_marker;
use crate::stored_directory::READS_OF_DAMAGE;
use bytes::Bytes;
use control::catalog::object_name::OBJECT_FOLDERS;
use control::catalog::{BackupMark, Catalog};
use futures::{StreamExt, TryStreamExt, stream};
use objects::ObjectStorage;
use std::collections::HashMap;
use tokio::sync::Semaphore;

/// A backup may run in the container of an ingester. A larger object is copied alone.
const MAX_BYTES_IN_FLIGHT: u64 = 128 << 20;
/// Each backup checks a repository of this size completely.
const MIN_SCRUBBED_BYTES: u64 = 256 << 20;

/// One run of `ouro backup`, which may need several snapshots.
pub struct BackupRun<'a> {
    source: &'a ObjectStorage,
    repository: &'a BackupRepository,
    /// Of the last backup that can be read.
    previous_catalog: Catalog,
    pub scrub: ScrubReport,
}

/// The backup exists only once the caller has written the manifest.
pub struct CopiedSnapshot {
    pub manifest: BackupManifest,
    pub lost_rows: Vec<PartFinding>,
    /// The missing objects that the previous backup did not list yet. The source may be the wrong store.
    pub newly_missing: Vec<String>,
}

/// Each snapshot needs its own.
pub fn draw_mark() -> BackupMark {
    BackupMark(rand::random())
}

impl<'a> BackupRun<'a> {
    /// Checks a part of the repository, and mends it from the source.
    pub async fn begin(
        source: &'a ObjectStorage,
        repository: &'a BackupRepository,
    ) -> Result<BackupRun<'a>, BackupError> {
        let (previous_catalog, progress) = match read_previous(repository).await? {
            Some(previous) => (previous.catalog()?, previous.scrub.unwrap_or_default()),
            None => Default::default(),
        };
        let scrub = scrub_repository(repository, source, progress, MIN_SCRUBBED_BYTES).await?;
        Ok(BackupRun { source, repository, previous_catalog, scrub })
    }

    /// Copies the segments and blocks of the snapshot's catalog, and all documents, unless the repository has them.
    /// `mark` is the one with which the snapshot was requested.
    ///
    /// The compactor may delete objects meanwhile. The manifest lists them as missing, and a newer snapshot no longer
    /// has them.
    pub async fn copy_snapshot(
        &self,
        snapshot: ControlSnapshot,
        mark: Option<BackupMark>,
        progress: TransferProgress<'_>,
    ) -> Result<CopiedSnapshot, BackupError> {
        let now = jiff::Timestamp::now();
        let id = next_id(&self.repository.list_backups().await?, now);
        let catalog = snapshot.catalog()?;
        let mut stored: HashMap<String, Vec<ObjectCopy>> = HashMap::new();
        for copy in self.repository.list_copies().await? {
            stored.entry(copy.name.clone()).or_default().push(copy);
        }
        let memory = Semaphore::new(MAX_BYTES_IN_FLIGHT as usize);
        let copier = ObjectCopier { run: self, catalog: &catalog, stored, memory, progress };

        let mut objects = Vec::new();
        let mut missing = Vec::new();
        let mut lost_rows = Vec::new();
        let wanted = self.list_wanted(&catalog).await?;
        let copies = stream::iter(&wanted).map(|(name, bytes)| copier.copy_object(name, *bytes));
        let mut copies = copies.buffer_unordered(MAX_CONCURRENT_COPIES);
        while let Some(CopyOutcome { name, copy, losses }) = copies.try_next().await? {
            lost_rows.extend(losses);
            match copy {
                Some(copy) => objects.push(copy),
                // A body that the snapshot names stays for `compactor.grace`. Others go at any time.
                None if is_document(name) => {}
                None => missing.push(name.to_owned()),
            }
        }

        let mut newly_missing = missing.clone();
        newly_missing.retain(|name| created_time(&self.previous_catalog, name) != created_time(&catalog, name));
        let manifest = BackupManifest {
            id,
            started: Some(now.as_second()),
            snapshot,
            objects,
            missing,
            mark: mark.filter(|mark| catalog.has_backup_mark(*mark)),
            lost_rows: count_lost_rows(&lost_rows),
            scrub: Some(self.scrub.progress.clone()),
        };
        Ok(CopiedSnapshot { manifest, lost_rows, newly_missing })
    }

    /// Returns names and sizes. Documents come first, so that they are read close to the snapshot.
    async fn list_wanted(&self, catalog: &Catalog) -> Result<Vec<(String, u64)>, BackupError> {
        let mut listed = self.source.list("").await?;
        listed.retain(|object| is_document(&object.name) || catalog.is_in_gap(&object.name));
        let mut wanted = Vec::from_iter(listed.into_iter().map(|object| (object.name, object.bytes)));
        wanted.extend(catalog.segments().map(|segment| (segment.name.clone(), segment.bytes)));
        wanted.extend(catalog.blocks().map(|block| (block.name.clone(), block.bytes)));
        Ok(wanted)
    }
}

async fn read_previous(repository: &BackupRepository) -> Result<Option<BackupManifest>, BackupError> {
    for id in repository.list_backups().await?.iter().rev() {
        match repository.read_manifest(id).await {
            Err(BackupError::DamagedBackup { .. } | BackupError::BackupFormat(_)) => {}
            manifest => return manifest.map(Some),
        }
    }
    Ok(None)
}

struct ObjectCopier<'a> {
    run: &'a BackupRun<'a>,
    catalog: &'a Catalog,
    /// The copies in the repository, by the name of their object.
    stored: HashMap<String, Vec<ObjectCopy>>,
    memory: Semaphore,
    progress: TransferProgress<'a>,
}

struct CopyOutcome<'n> {
    name: &'n str,
    /// `None` if neither the source nor the repository has the object.
    copy: Option<ObjectCopy>,
    losses: Vec<PartFinding>,
}

impl ObjectCopier<'_> {
    async fn copy_object<'n>(&self, name: &'n str, bytes: u64) -> Result<CopyOutcome<'n>, BackupError> {
        let created = created_time(self.catalog, name);
        // A loss marker is always read, because only its contents say what is lost.
        let may_reuse = created != Some(MAY_CHANGE) && !is_loss_marker(name);
        let is_same = |copy: &&ObjectCopy| may_reuse && Some(copy.created) == created && copy.bytes == bytes;
        if let Some(copy) = self.trusted_copies(name).find(is_same) {
            return Ok(CopyOutcome { name, copy: Some(copy.clone()), losses: Vec::new() });
        }

        let _permit = self.memory.acquire_many(bytes.min(MAX_BYTES_IN_FLIGHT) as u32).await;
        let (data, created, losses) = match created {
            Some(created) => {
                let best = self.read_best_version(name).await?;
                (best.data, if best.is_intact { created } else { MAY_CHANGE }, best.losses)
            }
            None => (self.run.source.get_if_exists(name).await?, MAY_CHANGE, Vec::new()),
        };
        let Some(data) = data else { return Ok(CopyOutcome { name, copy: None, losses }) };

        let copy = ObjectCopy::new(name, created, &data);
        if !self.trusted_copies(name).any(|stored| *stored == copy) {
            self.run.repository.write_copy(&copy, data).await?;
            (self.progress)(copy.bytes);
        }
        Ok(CopyOutcome { name, copy: Some(copy), losses })
    }

    /// Reads a segment or block from the source. If it is damaged or missing there, a damaged copy may have more rows.
    async fn read_best_version(&self, name: &str) -> Result<ExaminedObject, BackupError> {
        let mut best = self.examine(name, None).await?;
        for _ in 0..READS_OF_DAMAGE {
            best = self.examine(name, self.run.source.get_if_exists(name).await?).await?;
            if best.is_intact {
                return Ok(best);
            }
        }
        for copy in self.stored.get(name).into_iter().flatten() {
            let other = self.examine(name, self.run.repository.read_copy(copy).await?.into_data()).await?;
            if other.is_better_than(&best) {
                best = other;
            }
        }
        Ok(best)
    }

    async fn examine(&self, name: &str, data: Option<Bytes>) -> Result<ExaminedObject, BackupError> {
        examine_object(self.catalog, name, data, &self.run.repository.signals).await
    }

    fn trusted_copies(&self, name: &str) -> impl Iterator<Item = &ObjectCopy> {
        let damaged = &self.run.scrub.progress.damaged;
        self.stored.get(name).into_iter().flatten().filter(|copy| !damaged.contains(&copy_name(copy)))
    }
}

/// Everything is a document, such as a dashboard, except what the snapshot replaces, the records of this cluster's
/// ingesters and of the bucket's owner, and a repository inside of the store.
fn is_document(name: &str) -> bool {
    let folder = name.split('/').next().unwrap_or_default();
    !OBJECT_FOLDERS.contains(&folder)
        && ![COPIES_FOLDER, "control"].contains(&folder)
        && !name.split('/').any(|part| [COPY_FOLDER, MANIFEST_FOLDER].contains(&part))
}
