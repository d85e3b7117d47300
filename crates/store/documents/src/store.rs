//! A querier's copy of all documents.

use crate::bodies::DocumentBodies;
use crate::error::DocumentError;
use crate::migration::are_documents_imported;
use crate::view::DocumentView;
use control::document_records::{DocumentOwner, DocumentRecords, RecordChange, RecordFamily};
use control::state::{AnyPart, ControlPart};
use integrity::part_copies::read_part_copy;
use mesh::ShardDirectory;
use mesh::control_client::{DocumentStoreClient, STORE_POLL_INTERVAL};
use model::lock;
use objects::ObjectStorage;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;
use tokio::sync::{OwnedMutexGuard, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// A control group that has not answered for this time counts as away. It has then missed an election too.
const READ_CONFIRM_TIMEOUT: Duration = Duration::from_secs(5);
/// Long enough for an election.
pub const EDIT_CONFIRM_TIMEOUT: Duration = Duration::from_secs(8);
/// How long an edit waits for the other edits of its owner.
pub const MAX_EDIT_TIME: Duration = Duration::from_secs(30);
pub const RETRY_PAUSE: Duration = Duration::from_millis(100);
const MAX_BUCKET_COPY_AGE: Duration = Duration::from_secs(10);

/// Cheap to clone.
#[derive(Clone)]
pub struct SavedDocuments {
    pub(crate) bodies: DocumentBodies,
    copies: Arc<RecordCopies>,
}

struct RecordCopies {
    client: DocumentStoreClient<RecordFamily>,
    version: watch::Sender<u64>,
    failing_since: Mutex<Option<Instant>>,
    /// With the time at which it was read.
    bucket_copy: tokio::sync::Mutex<Option<(Instant, Arc<DocumentRecords>)>>,
    turns: Mutex<HashMap<DocumentOwner, Weak<tokio::sync::Mutex<()>>>>,
}

impl SavedDocuments {
    pub fn new(directory: &ShardDirectory, bucket: ObjectStorage) -> SavedDocuments {
        let copies = RecordCopies {
            client: DocumentStoreClient::new(directory.control_link()),
            version: watch::Sender::new(0),
            failing_since: Mutex::default(),
            bucket_copy: tokio::sync::Mutex::default(),
            turns: Mutex::default(),
        };
        SavedDocuments { bodies: DocumentBodies::new(bucket), copies: Arc::new(copies) }
    }

    /// Changes when this querier learns of a change of any document.
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.copies.version.subscribe()
    }

    /// Changes with each document of the owner in the copy in memory.
    pub fn last_version(&self, owner: &DocumentOwner) -> u64 {
        owner_version(&self.last_records(), owner)
    }

    /// For visitors and periodic jobs. Takes no request, and lacks what other queriers have saved in the last second.
    pub async fn recent(&self) -> Result<DocumentView, DocumentError> {
        let records = self.last_records();
        if are_documents_imported(&records) {
            return Ok(self.view_of(records));
        }

        // This querier may have started while the control group is away, or is being restored.
        let from_bucket = async { self.recent_bucket_copy().await.ok().filter(|copy| are_documents_imported(copy)) };
        let records = tokio::select! {
            biased;
            arrived = self.wait_for_import() => arrived?,
            Some(copied) = from_bucket => copied,
        };
        Ok(self.view_of(records))
    }

    /// For people's requests. Has every acknowledged save. While the control group is away, it is the last copy, in
    /// which the read of a missing document fails.
    pub async fn current(&self) -> Result<DocumentView, DocumentError> {
        let deadline = lock(&self.copies.failing_since).unwrap_or_else(Instant::now) + READ_CONFIRM_TIMEOUT;
        if Instant::now() < deadline && matches!(timeout_at(deadline, self.confirm()).await, Ok(Ok(_))) {
            return Ok(self.view_of(self.wait_for_import().await?));
        }
        Ok(DocumentView { may_lack_saves: true, ..self.recent().await? })
    }

    /// Has every acknowledged save, or fails.
    pub async fn confirmed(&self) -> Result<DocumentView, DocumentError> {
        self.confirm().await?;
        Ok(self.view_of(self.wait_for_import().await?))
    }

    /// Returns the copy in memory once it has all documents.
    async fn wait_for_import(&self) -> Result<Arc<DocumentRecords>, DocumentError> {
        let deadline = Instant::now() + READ_CONFIRM_TIMEOUT;
        let mut changes = self.watch();
        loop {
            let records = self.last_records();
            if are_documents_imported(&records) {
                return Ok(records);
            }
            if timeout_at(deadline, changes.changed()).await.is_err() {
                return Err(DocumentError::ControlGroup("the documents are being loaded".into()));
            }
        }
    }

    /// Queues this querier's commits for one owner. That saves attempts; no result depends on it.
    pub(crate) async fn take_turn(&self, owner: &DocumentOwner) -> Result<OwnedMutexGuard<()>, DocumentError> {
        let turn = {
            let mut turns = lock(&self.copies.turns);
            turns.retain(|_, turn| turn.strong_count() > 0);
            let turn = turns.get(owner).and_then(Weak::upgrade).unwrap_or_default();
            turns.insert(owner.clone(), Arc::downgrade(&turn));
            turn
        };
        timeout(MAX_EDIT_TIME, turn.lock_owned()).await.map_err(|_| DocumentError::Busy)
    }

    pub(crate) fn view_of(&self, records: Arc<DocumentRecords>) -> DocumentView {
        DocumentView { records, bodies: self.bodies.clone(), may_lack_saves: false }
    }

    pub(crate) fn last_records(&self) -> Arc<DocumentRecords> {
        self.copies.client.last_store()
    }

    /// Never returns.
    pub(crate) async fn follow(self) {
        loop {
            // The mesh reports a control group that is away.
            if let Err(error) = self.refresh(false).await {
                tracing::debug!(%error, "failed to fetch saved documents; will retry");
            }
            node::sleep_aligned(STORE_POLL_INTERVAL).await;
        }
    }

    pub(crate) async fn confirm(&self) -> Result<Arc<DocumentRecords>, DocumentError> {
        let deadline = Instant::now() + EDIT_CONFIRM_TIMEOUT;
        while let Err(error) = self.refresh(true).await {
            if Instant::now() >= deadline {
                return Err(error);
            }
            sleep(RETRY_PAUSE).await;
        }
        Ok(self.last_records())
    }

    async fn refresh(&self, must_confirm: bool) -> Result<(), DocumentError> {
        let begun = Instant::now();
        let result = self.copies.client.refresh(must_confirm).await;
        let mut failing_since = lock(&self.copies.failing_since);
        *failing_since = if result.is_ok() { None } else { failing_since.or(Some(begun)) };

        let version = self.last_records().version();
        if *self.copies.version.borrow() != version {
            self.copies.version.send_replace(version);
        }
        Ok(result?)
    }

    /// Returns false if the owner's documents are no longer those of `planned_on`.
    pub(crate) async fn commit_records(
        &self,
        owner: &DocumentOwner,
        planned_on: &DocumentRecords,
        changes: Vec<RecordChange>,
    ) -> Result<bool, DocumentError> {
        // Of the edits that were planned on one version, only the first reaches the Raft log.
        let _turn = self.take_turn(owner).await?;
        let version = owner_version(planned_on, owner);
        if owner_version(&self.last_records(), owner) != version {
            return Ok(false);
        }

        // Versions do not follow the clock. One commit on disks that were rolled back would outrank the bucket's copy.
        let is_applied = self.copies.client.commit(owner.clone(), version, changes, 0).await?;
        // If this fails, the next poll brings the change.
        let _ = self.refresh(true).await;
        Ok(is_applied)
    }

    async fn recent_bucket_copy(&self) -> Result<Arc<DocumentRecords>, DocumentError> {
        let mut cached = self.copies.bucket_copy.lock().await;
        if let Some((read_at, records)) = &*cached
            && read_at.elapsed() < MAX_BUCKET_COPY_AGE
        {
            return Ok(records.clone());
        }
        let records = read_bucket_copy(&self.bodies.bucket).await?;
        *cached = Some((Instant::now(), records.clone()));
        Ok(records)
    }
}

/// Returns the records with which a new control group would begin.
pub async fn read_bucket_copy(bucket: &ObjectStorage) -> Result<Arc<DocumentRecords>, DocumentError> {
    let copy = read_part_copy(bucket, &AnyPart::new(DocumentRecords::default())).await?;
    Ok(copy.and_then(|part| part.value().downcast().ok()).unwrap_or_default())
}

pub fn owner_version(records: &DocumentRecords, owner: &DocumentOwner) -> u64 {
    records.documents(owner).map_or(0, |documents| documents.version)
}
