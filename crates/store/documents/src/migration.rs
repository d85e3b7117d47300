//! Moves the documents of the released folders into the control group. Its leader runs this.
//!
//! Each file is imported together with a receipt, in one commit. The receipt tells a later pass what has changed in the
//! file since. So a pass can be killed and repeated, and continues one that a querier of 0.4.0 has begun.

use crate::bodies::record_of_replaced;
use crate::document::SavedDocument;
use crate::edit::BodyUploads;
use crate::error::DocumentError;
use crate::kind::DocumentKind;
use crate::released::{ReleasedFile, ReleasedStamp, list_files};
use crate::store::{owner_version, read_bucket_copy};
use crate::view::MAX_CONCURRENT_READS;
use control::document_records::{
    DocumentOwner, DocumentRecord, DocumentRecords, RecordBody, RecordChange, RecordFamily, RecordKey,
};
use control::document_store::DocumentCommand;
use control::state::ControlPart;
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use model::clock::unix_millis;
use objects::ObjectStorage;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The kind of the installation's records that say how far the migration is.
const MARK_KIND: &str = "migration";
/// The control group has all documents.
const IMPORTED_MARK: &str = "";
/// Its body is the id of the installation that has emptied the folders.
const EMPTIED_MARK: &str = "emptied";
/// Each failed attempt means that another change of the owner has succeeded.
const MAX_IMPORT_ATTEMPTS: usize = 50;

/// Without a stamp, only a receipt names the file.
type KnownFiles = BTreeMap<ReleasedFile, Option<ReleasedStamp>>;

/// The records as the leader of the control group has them.
pub trait RecordReplica: Sync {
    fn records(&self) -> Arc<DocumentRecords>;

    /// Commits an encoded command, and returns whether it was applied. Fails unless this replica leads.
    fn commit_records(&self, command: Vec<u8>) -> BoxFuture<'_, Result<bool, DocumentError>>;
}

/// It outlives its file, so that a copy of that which appears later brings back no revoked link.
#[derive(Default, Serialize, Deserialize)]
struct MigrationReceipt {
    stamp: Option<ReleasedStamp>,
    /// By the id of the document.
    fingerprints: BTreeMap<String, u64>,
    /// Only 0.4.0 sets it, and cannot read a receipt without it.
    was_moved: bool,
}

#[derive(Clone, Copy)]
pub struct DocumentMigration<'a> {
    pub bucket: &'a ObjectStorage,
    pub replica: &'a dyn RecordReplica,
}

/// The files whose documents the control group has.
pub struct ImportedFiles(Vec<ReleasedFile>);

/// Whether the records have all documents. Until then, a missing one may still be in its folder.
pub fn are_documents_imported(records: &DocumentRecords) -> bool {
    records.find_record(&DocumentOwner::installation(), MARK_KIND, IMPORTED_MARK).is_some()
}

/// A rebuild, a restore and an adoption draw a new id of the installation, and each may bring files along.
pub fn are_folders_emptied(records: &DocumentRecords, installation: &str) -> bool {
    let mark = records.find_record(&DocumentOwner::installation(), MARK_KIND, EMPTIED_MARK);
    mark.is_some_and(|mark| matches!(&mark.body, RecordBody::Text(id) if id == installation))
}

impl DocumentMigration<'_> {
    /// Imports what the receipts lack. A damaged file is logged, and left out.
    pub async fn import_files(self) -> Result<ImportedFiles, DocumentError> {
        // A control group that is not the bucket's owner must not take its documents.
        self.bucket.check_owner().await?;
        let mut files = list_receipts(&self.replica.records());
        for kind in DocumentKind::ALL {
            for (file, stamp) in list_files(self.bucket, kind).await? {
                files.insert(file, Some(stamp));
            }
        }

        // Concurrent commits for one owner would refuse each other.
        let mut by_owner = BTreeMap::<DocumentOwner, KnownFiles>::new();
        for (file, stamp) in files {
            by_owner.entry(file.owner.clone()).or_default().insert(file, stamp);
        }
        let imports = Vec::from_iter(by_owner.into_values().map(|files| self.import_in_turn(files)));
        let imported = stream::iter(imports).buffer_unordered(MAX_CONCURRENT_READS).try_concat().await?;

        if !are_documents_imported(&self.replica.records()) {
            self.commit_mark(IMPORTED_MARK, "").await?;
        }
        Ok(ImportedFiles(imported))
    }

    /// Deletes the files once their documents would survive the loss of all disks. Returns false before.
    pub async fn empty_folders(self, files: ImportedFiles, installation: &str) -> Result<bool, DocumentError> {
        let version = self.replica.records().version();
        if !files.0.is_empty() && read_bucket_copy(self.bucket).await?.version() < version {
            return Ok(false);
        }
        for file in &files.0 {
            file.delete(self.bucket).await?;
        }
        self.commit_mark(EMPTIED_MARK, installation).await?;
        Ok(true)
    }

    /// Returns the files that exist and are intact.
    async fn import_in_turn(self, files: KnownFiles) -> Result<Vec<ReleasedFile>, DocumentError> {
        let mut imported = Vec::new();
        for (file, stamp) in files {
            match self.import_file(&file, stamp).await {
                Ok(()) if stamp.is_some() => imported.push(file),
                Err(error @ DocumentError::Damaged(_)) => tracing::warn!(?file, %error, "cannot migrate a document"),
                result => result?,
            }
        }
        Ok(imported)
    }

    /// Applies what has changed in a file since its receipt. Its other documents may have been edited in the control
    /// group, and stay as they are.
    async fn import_file(self, file: &ReleasedFile, stamp: Option<ReleasedStamp>) -> Result<(), DocumentError> {
        let ReleasedFile { owner, kind, .. } = file;
        let saved_ms = stamp.map_or_else(unix_millis, |stamp| stamp.modified_ms);
        let mut uploads = BodyUploads::new(self.bucket.clone());
        for _ in 0..MAX_IMPORT_ATTEMPTS {
            // In this order, the commit fails if someone else imports a later state of the file.
            let records = self.replica.records();
            let documents = file.read(self.bucket).await?;
            // A missing file was deleted by a person before the mark, and by the migration after it.
            if documents.is_empty() && are_documents_imported(&self.replica.records()) {
                return Ok(());
            }

            let previous = read_receipt(&records, file)?.fingerprints;
            let fingerprints = BTreeMap::from_iter(documents.iter().map(|(id, own)| (id.clone(), own.fingerprint())));
            if fingerprints == previous {
                return Ok(());
            }

            let mut changes = Vec::new();
            for id in previous.keys().filter(|id| !documents.contains_key(*id)) {
                changes.push((RecordKey::new(kind.name(), id), None));
                changes.extend(record_of_replaced(records.find_record(owner, kind.name(), id)));
            }
            for (id, document) in documents {
                if previous.get(&id) != fingerprints.get(&id) {
                    let record =
                        uploads.build_record(owner, *kind, &id, SavedDocument { saved_ms, ..document }).await?;
                    changes.push((RecordKey::new(kind.name(), &id), Some(Arc::new(record))));
                    changes.extend(record_of_replaced(records.find_record(owner, kind.name(), &id)));
                }
            }
            let receipt = serde_json::to_string(&MigrationReceipt { stamp, fingerprints, was_moved: false })?;
            changes.push(text_record(RecordKey::new(&receipt_kind(*kind), &file.name), receipt));

            let sent = uploads.hand_over(&changes);
            if self.commit(owner, &records, changes).await? {
                return Ok(());
            }
            uploads.take_back(sent, &self.replica.records(), owner);
        }
        Err(DocumentError::Busy)
    }

    async fn commit_mark(self, id: &str, text: &str) -> Result<(), DocumentError> {
        let changes = vec![text_record(RecordKey::new(MARK_KIND, id), text.to_owned())];
        let is_applied = self.commit(&DocumentOwner::installation(), &self.replica.records(), changes).await?;
        if is_applied { Ok(()) } else { Err(DocumentError::Busy) }
    }

    async fn commit(
        self,
        owner: &DocumentOwner,
        records: &DocumentRecords,
        changes: Vec<RecordChange>,
    ) -> Result<bool, DocumentError> {
        let planned_on = owner_version(records, owner);
        let command = DocumentCommand::<RecordFamily>::Change { tenant: owner.clone(), planned_on, changes, now: 0 };
        self.replica.commit_records(command.encode()).await
    }
}

fn text_record(key: RecordKey, text: String) -> RecordChange {
    (key, Some(Arc::new(DocumentRecord::new(unix_millis(), RecordBody::Text(text)))))
}

fn receipt_kind(kind: DocumentKind) -> String {
    format!("migrated-{}", kind.name())
}

/// Empty if the file has none.
fn read_receipt(records: &DocumentRecords, file: &ReleasedFile) -> Result<MigrationReceipt, DocumentError> {
    match records.find_record(&file.owner, &receipt_kind(file.kind), &file.name).map(|record| &record.body) {
        Some(RecordBody::Text(json)) => Ok(serde_json::from_str(json)?),
        _ => Ok(MigrationReceipt::default()),
    }
}

/// Returns the files of an unfinished import, which people may have deleted since.
fn list_receipts(records: &DocumentRecords) -> KnownFiles {
    let mut files = KnownFiles::new();
    if are_documents_imported(records) {
        return files;
    }
    for kind in DocumentKind::ALL {
        for owner in records.owners() {
            for (key, _) in records.records_of_kind(owner, &receipt_kind(kind)) {
                files.insert(ReleasedFile { owner: owner.clone(), kind, name: key.id.to_string() }, None);
            }
        }
    }
    files
}
