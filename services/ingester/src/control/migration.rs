//! Brings the data of earlier releases to [`FeatureVersion::FLOOR`]. No role works below it.
//!
//! The leader of the control group runs this after the replay of its log. Each step commits only what the group still
//! lacks, so it can be killed at any point, and another leader can continue.

use super::{ControlReplica, StateRestore};
use crate::error::IngesterError;
use control::document_records::DocumentRecords;
use control::retention::StoredLedger;
use control::state::{AnyPart, ControlPart, FeatureVersion};
use documents::{DocumentError, DocumentMigration, RecordReplica, are_documents_imported, are_folders_emptied};
use futures::future::BoxFuture;
use integrity::compression::decompress;
use objects::{ObjectStorage, ObjectStorageError, VersionedObject};
use outbound::backoff::RetryBackoff;
use std::sync::Arc;
use std::time::Duration;

/// Where 0.3.0 keeps the retention ledger, as JSON in one zstd frame.
const LEDGER_FOLDER: &str = "retention/ledger";
/// Where earlier releases keep it. It is the current one for as long as it exists.
const LEDGER_OBJECT: &str = "retention/ledger.json.zst";
/// The check reads only memory.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Each attempt reads all files that remain.
const RETRY_BACKOFF: RetryBackoff = RetryBackoff::new(CHECK_INTERVAL, Duration::from_mins(1));

impl StateRestore<'_> {
    /// Raises the feature version to the supported one. Below the floor, it first imports what the bucket has.
    pub async fn migrate(&self, store: &ObjectStorage) -> Result<(), IngesterError> {
        let control = self.control;
        if control.feature_version() < FeatureVersion::FLOOR {
            control.raise_version(FeatureVersion::MIGRATING).await?;
            // An imported part could look newer than the copy that the repair needs.
            if control.awaits_repair() {
                return Ok(());
            }
            match self.import_released(store).await {
                // Only a running installation can adopt a bucket, or make room in a full one. `finish_migration` then
                // imports the documents.
                Err(
                    error @ (IngesterError::Store(ObjectStorageError::NotOwned { .. }) | IngesterError::Documents(_)),
                ) => {
                    tracing::warn!(%error, "documents are unavailable until they can be migrated");
                }
                imported => drop(imported?),
            }
        }
        control.raise_version(self.supported).await
    }

    /// Imports the retention ledger and the documents. Returns whether they have also left their former places.
    pub async fn import_released(&self, store: &ObjectStorage) -> Result<bool, IngesterError> {
        let control = self.control;
        store.check_owner().await?;
        if control.part::<StoredLedger>().version() == 0 {
            self.restore_part(AnyPart::new(read_released_ledger(store).await?)).await?;
        }
        let documents = DocumentMigration { bucket: store, replica: control };
        let files = documents.import_files().await?;

        if control.feature_version() < FeatureVersion::EMPTIED_FOLDERS {
            return Ok(false);
        }
        delete_released_ledger(store).await?;
        Ok(documents.empty_folders(files, &control.installation_text()).await?)
    }
}

impl ControlReplica {
    /// Does what is left while the roles work: it continues an import of 0.4.0, and deletes the imported files once the
    /// bucket has a copy of their records. Never returns.
    pub(crate) async fn finish_migration(self, store: ObjectStorage) {
        let mut backoff = RETRY_BACKOFF;
        loop {
            if self.leading_term().is_none() || self.check_started().is_err() || !self.has_migration_work() {
                backoff = RETRY_BACKOFF;
                node::sleep_aligned(CHECK_INTERVAL).await;
                continue;
            }
            let restore = StateRestore { control: &self, supported: self.feature_version() };
            if let Err(error) = restore.import_released(&store).await {
                tracing::warn!(%error, "cannot migrate the documents in the object store; will retry");
            }
            tokio::time::sleep(backoff.next_pause()).await;
        }
    }

    fn has_migration_work(&self) -> bool {
        let records = self.part::<DocumentRecords>();
        let may_empty = self.feature_version() >= FeatureVersion::EMPTIED_FOLDERS;
        !are_documents_imported(&records) || (may_empty && !are_folders_emptied(&records, &self.installation_text()))
    }

    fn installation_text(&self) -> String {
        self.catalog().installation().map(ToString::to_string).unwrap_or_default()
    }
}

impl RecordReplica for ControlReplica {
    fn records(&self) -> Arc<DocumentRecords> {
        self.part()
    }

    fn commit_records(&self, command: Vec<u8>) -> BoxFuture<'_, Result<bool, DocumentError>> {
        Box::pin(async move {
            let reply = self.commit_command(DocumentRecords::TAG, command.into(), false).await;
            Ok(reply.map_err(|error| error.status())? == "true")
        })
    }
}

/// Empty if the ledger is missing or damaged. All retentions then count as new, which only keeps rows for longer.
async fn read_released_ledger(store: &ObjectStorage) -> Result<StoredLedger, IngesterError> {
    let mut data = store.get_if_exists(LEDGER_OBJECT).await?;
    if data.is_none() {
        data = VersionedObject::new(LEDGER_FOLDER).read(store).await?;
    }

    let mut ledger = StoredLedger::default();
    match data.as_deref().map(decompress) {
        Some(Ok(json)) => drop(ledger.apply_command(&json, FeatureVersion::FLOOR)),
        Some(Err(error)) => tracing::warn!(%error, "damaged retention ledger ignored"),
        None => {}
    }
    Ok(ledger)
}

/// An outdated ledger must not stand in for a lost one: it lacks the longer retentions that came after it.
async fn delete_released_ledger(store: &ObjectStorage) -> Result<(), IngesterError> {
    for object in store.list(LEDGER_FOLDER).await? {
        store.delete(&object.name).await?;
    }
    // In a bucket with versioning, deleting a missing object adds a version.
    if store.get_if_exists(LEDGER_OBJECT).await?.is_some() {
        store.delete(LEDGER_OBJECT).await?;
    }
    Ok(())
}
