//! Moves the documents of the released folders into the control group.
//!
//! Each file is imported together with a receipt, in one commit. The receipt tells a later pass what has changed in the
//! file since. So passes can be killed, repeated, and run by two queriers at once.

use crate::document::{DocumentsById, SavedDocument};
use crate::edit::DocumentEdit;
use crate::error::DocumentError;
use crate::kind::DocumentKind;
use crate::released::{ReleasedFile, ReleasedStamp, list_files};
use crate::store::{MIGRATION_KIND, SavedDocuments, migrated_at};
use control::document_records::{DocumentOwner, DocumentRecord, DocumentRecords, RecordBody, RecordKey};
use model::clock::unix_millis;
use model::duration::saturating_millis;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Each failed attempt means that another change of the owner has succeeded.
const MAX_IMPORT_ATTEMPTS: usize = 50;

/// Without a stamp, only a receipt names the file.
type KnownFiles = BTreeMap<ReleasedFile, Option<ReleasedStamp>>;

/// It outlives its file, so that a copy of that which appears later brings back no revoked link.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct MigrationReceipt {
    stamp: Option<ReleasedStamp>,
    /// By the id of the document.
    fingerprints: BTreeMap<String, u64>,
    /// Whether the migration has deleted the file.
    was_moved: bool,
}

impl SavedDocuments {
    /// Runs one pass, and returns whether files remain. A file stays for `settle_time`, because a released querier that
    /// has left the ring may still be finishing its requests.
    pub async fn migrate(&self, settle_time: Duration) -> Result<bool, DocumentError> {
        // A control group that is not the bucket's owner must not take its documents.
        self.bodies.bucket.check_owner().await?;
        let records = self.confirm().await?;
        let files = self.list_known_files(&records).await?;
        let settle_ms = saturating_millis(settle_time);
        let mut settled = Vec::new();
        for (file, stamp) in &files {
            let age_ms = receipt_age_ms(&records, file);
            let is_settled = age_ms.is_some_and(|age_ms| age_ms >= settle_ms);
            if stamp.is_some() && read_receipt(&records, file)?.stamp == *stamp && !is_settled {
                continue;
            }
            // Later, an earlier pass may have deleted the file. The margin is for the clock of another querier.
            let is_absence_deletion = age_ms.is_none_or(|age_ms| age_ms < settle_ms / 2);
            match self.import_file(file, *stamp, is_absence_deletion).await {
                Ok(()) if is_settled => settled.push(file),
                Err(error @ DocumentError::Damaged(_)) => tracing::warn!(?file, %error, "cannot migrate a document"),
                result => result?,
            }
        }

        self.mark_migrated().await?;
        self.delete_files(settled).await?;
        Ok(!list_receipts(&self.last_records()).is_empty())
    }

    async fn list_known_files(&self, records: &DocumentRecords) -> Result<KnownFiles, DocumentError> {
        let mut files = list_receipts(records);
        for kind in DocumentKind::ALL {
            for (file, stamp) in list_files(&self.bodies.bucket, kind, None).await? {
                files.insert(file, Some(stamp));
            }
        }
        Ok(files)
    }

    /// Applies what has changed in a file since its receipt. `stamp` is from a listing before the call.
    pub(crate) async fn import_file(
        &self,
        file: &ReleasedFile,
        stamp: Option<ReleasedStamp>,
        is_absence_deletion: bool,
    ) -> Result<(), DocumentError> {
        let mut edit = DocumentEdit::new(self, &file.owner, self.view_of(self.last_records()));
        for _ in 0..MAX_IMPORT_ATTEMPTS {
            // In this order, the commit fails if another querier imports a later state of the file.
            let records = self.confirm().await?;
            let documents = file.read(&self.bodies.bucket).await?;

            let previous = read_receipt(&records, file)?;
            let mut receipt = MigrationReceipt { stamp, ..previous.clone() };
            if documents.is_empty() && (previous.was_moved || !is_absence_deletion) {
                receipt.was_moved |= stamp.is_none();
            } else {
                receipt.fingerprints = documents.iter().map(|(id, own)| (id.clone(), own.fingerprint())).collect();
                let saved_ms = stamp.map_or_else(unix_millis, |stamp| stamp.modified_ms);
                plan_import(&mut edit, file.kind, documents, &previous, saved_ms);
            }
            if receipt == previous {
                return Ok(());
            }

            let mut record = None;
            if receipt != MigrationReceipt::default() {
                let body = RecordBody::Text(serde_json::to_string(&receipt)?);
                record = Some(Arc::new(DocumentRecord::new(unix_millis(), body)));
            }
            if edit.commit_with(&records, vec![(receipt_key(file), record)]).await? {
                return Ok(());
            }
        }
        Err(DocumentError::Busy)
    }

    async fn mark_migrated(&self) -> Result<(), DocumentError> {
        let records = self.confirm().await?;
        if migrated_at(&records).is_some() {
            return Ok(());
        }
        let record = DocumentRecord::new(unix_millis(), RecordBody::Text(String::new()));
        let changes = vec![(RecordKey::new(MIGRATION_KIND, ""), Some(Arc::new(record)))];
        let is_applied = self.commit_records(&DocumentOwner::installation(), &records, changes).await?;
        if is_applied { Ok(()) } else { Err(DocumentError::Busy) }
    }

    /// A file goes only once its documents would survive the loss of all disks.
    async fn delete_files(&self, files: Vec<&ReleasedFile>) -> Result<(), DocumentError> {
        if files.is_empty() {
            return Ok(());
        }
        let copied = self.read_bucket_copy().await?;
        for file in files {
            let records = self.last_records();
            if receipt_age_ms(&copied, file).is_some() && find_receipt(&copied, file) == find_receipt(&records, file) {
                file.delete(&self.bodies.bucket).await?;
                self.import_file(file, None, false).await?;
            }
        }
        Ok(())
    }
}

/// Leaves the documents that the file has unchanged, since they may have been edited in the control group.
fn plan_import(
    edit: &mut DocumentEdit,
    kind: DocumentKind,
    documents: DocumentsById,
    previous: &MigrationReceipt,
    saved_ms: i64,
) {
    for id in previous.fingerprints.keys().filter(|id| !documents.contains_key(*id)) {
        edit.delete(kind, id);
    }
    for (id, document) in documents {
        if previous.fingerprints.get(&id) != Some(&document.fingerprint()) {
            edit.put(kind, &id, SavedDocument { saved_ms, ..document });
        }
    }
}

fn receipt_kind(kind: DocumentKind) -> String {
    format!("migrated-{}", kind.name())
}

fn receipt_key(file: &ReleasedFile) -> RecordKey {
    RecordKey::new(&receipt_kind(file.kind), &file.name)
}

fn find_receipt<'a>(records: &'a DocumentRecords, file: &ReleasedFile) -> Option<&'a Arc<DocumentRecord>> {
    records.documents(&file.owner)?.get(&receipt_key(file))
}

/// Empty if the file has none.
fn read_receipt(records: &DocumentRecords, file: &ReleasedFile) -> Result<MigrationReceipt, DocumentError> {
    match find_receipt(records, file).map(|record| &record.body) {
        Some(RecordBody::Text(json)) => Ok(serde_json::from_str(json)?),
        _ => Ok(MigrationReceipt::default()),
    }
}

/// For how long queriers have read the documents of this state of the file from the control group.
fn receipt_age_ms(records: &DocumentRecords, file: &ReleasedFile) -> Option<i64> {
    let since_ms = find_receipt(records, file)?.saved_ms.max(migrated_at(records)?);
    Some((unix_millis() - since_ms).max(0))
}

/// Returns the files that existed when they were last seen.
fn list_receipts(records: &DocumentRecords) -> KnownFiles {
    let mut files = KnownFiles::new();
    for kind in DocumentKind::ALL {
        let name = receipt_kind(kind);
        for owner in records.owners() {
            for (key, _) in records.records_of_kind(owner, &name) {
                let file = ReleasedFile { owner: owner.clone(), kind, name: key.id.to_string() };
                if read_receipt(records, &file).is_ok_and(|receipt| receipt.stamp.is_some() || !receipt.was_moved) {
                    files.insert(file, None);
                }
            }
        }
    }
    files
}
