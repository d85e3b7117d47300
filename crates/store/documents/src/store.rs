//! A querier's copy of all documents.

use crate::bodies::DocumentBodies;
use crate::error::DocumentError;
use crate::view::DocumentView;
use control::document_records::{DocumentOwner, DocumentRecords, RecordChange, RecordFamily};
use control::state::{AnyPart, ControlPart, FeatureVersion};
use integrity::part_copies::read_part_copy;
use mesh::ShardDirectory;
use mesh::control_client::{DocumentStoreClient, STORE_POLL_INTERVAL};
use model::lock;
use objects::ObjectStorage;
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::time::Duration;
use tokio::sync::{OwnedMutexGuard, watch};
use tokio::time::{Instant, sleep, timeout};

/// The installation has one record of this kind once the control group has all documents.
pub const MIGRATION_KIND: &str = "migration";
/// After this time, a read goes on with the last copy.
const READ_CONFIRM_TIMEOUT: Duration = Duration::from_secs(2);
/// Long enough for an election.
pub const EDIT_CONFIRM_TIMEOUT: Duration = Duration::from_secs(8);
/// How long an edit waits for the other edits of its owner.
pub const MAX_EDIT_TIME: Duration = Duration::from_secs(30);
pub const RETRY_PAUSE: Duration = Duration::from_millis(100);
const MAX_BUCKET_COPY_AGE: Duration = Duration::from_secs(10);

/// Cheap to clone.
#[derive(Clone)]
pub struct SavedDocuments {
    pub(crate) directory: ShardDirectory,
    pub(crate) bodies: DocumentBodies,
    copies: Arc<RecordCopies>,
}

struct RecordCopies {
    client: DocumentStoreClient<RecordFamily>,
    version: watch::Sender<u64>,
    failing_since: Mutex<Option<Instant>>,
    /// With the time at which it was read.
    bucket_copy: tokio::sync::Mutex<Option<(Instant, Arc<DocumentRecords>)>>,
    /// What the last check of the feature version has found.
    is_known_unsupported: AtomicBool,
    first_wait_for_migration: OnceLock<Instant>,
    turns: Mutex<HashMap<DocumentOwner, Weak<tokio::sync::Mutex<()>>>>,
}

impl SavedDocuments {
    pub fn new(directory: ShardDirectory, bucket: ObjectStorage) -> SavedDocuments {
        let copies = RecordCopies {
            client: DocumentStoreClient::new(directory.control_link()),
            version: watch::Sender::new(0),
            failing_since: Mutex::default(),
            bucket_copy: tokio::sync::Mutex::default(),
            is_known_unsupported: AtomicBool::new(false),
            first_wait_for_migration: OnceLock::new(),
            turns: Mutex::default(),
        };
        SavedDocuments { directory, bodies: DocumentBodies::new(bucket), copies: Arc::new(copies) }
    }

    /// Changes when this querier learns of a change of any document, but not before the migration.
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.copies.version.subscribe()
    }

    /// Changes with each document of the owner in the copy in memory.
    pub fn last_version(&self, owner: &DocumentOwner) -> u64 {
        self.last_records().documents(owner).map_or(0, |documents| documents.version)
    }

    /// For visitors and periodic jobs. Takes no request, and lacks what other queriers have saved in the last second.
    pub async fn recent(&self) -> Result<DocumentView, DocumentError> {
        let mut changes = self.watch();
        let mut records = self.last_records();
        if migrated_at(&records).is_none() {
            let arrival =
                async { while changes.changed().await.is_ok() && migrated_at(&self.last_records()).is_none() {} };
            // This querier may have started while the control group is away, or is being restored.
            records = tokio::select! {
                biased;
                () = arrival => self.last_records(),
                copied = self.recent_bucket_copy() => match copied {
                    // Each step of a running migration replaces the copy, also while that is being read.
                    Err(_) if records.version() > 0 => self.last_records(),
                    copied => copied?,
                },
            };
        }
        Ok(DocumentView { records: migrated_at(&records).map(|_| records), bodies: self.bodies.clone() })
    }

    /// For people's requests. Has every acknowledged save, unless the control group is away.
    pub async fn current(&self) -> Result<DocumentView, DocumentError> {
        let is_away = lock(&self.copies.failing_since).is_some_and(|since| since.elapsed() > READ_CONFIRM_TIMEOUT);
        if !is_away {
            let _ = timeout(READ_CONFIRM_TIMEOUT, self.confirm_if_supported()).await;
        }
        self.recent().await
    }

    /// Has every acknowledged save, or fails.
    pub async fn confirmed(&self) -> Result<DocumentView, DocumentError> {
        let is_confirmed = self.confirm_if_supported().await?;
        let view = self.recent().await?;
        if view.records.is_none() {
            return Ok(view);
        }
        let records = if is_confirmed { self.last_records() } else { self.confirm().await? };
        if migrated_at(&records).is_none() {
            return Err(DocumentError::ControlGroup("it lacks the documents that the bucket has".into()));
        }
        Ok(self.view_of(records))
    }

    /// Most migrations are over at once, so edits wait for a moment. During a long one, they go on in the released folders.
    pub(crate) async fn confirmed_for_edit(&self) -> Result<DocumentView, DocumentError> {
        loop {
            let view = self.confirmed().await?;
            if view.records.is_some()
                || self.copies.is_known_unsupported.load(Ordering::Relaxed)
                || self.copies.first_wait_for_migration.get_or_init(Instant::now).elapsed() >= EDIT_CONFIRM_TIMEOUT
            {
                return Ok(view);
            }
            sleep(RETRY_PAUSE).await;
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
        DocumentView { records: Some(records), bodies: self.bodies.clone() }
    }

    pub(crate) fn last_records(&self) -> Arc<DocumentRecords> {
        self.copies.client.last_store()
    }

    /// Whether the control group is known to accept records.
    pub(crate) async fn is_supported(&self) -> bool {
        let is_supported =
            self.last_records().version() > 0 || self.directory.feature_version().await >= FeatureVersion::DOCUMENTS;
        self.copies.is_known_unsupported.store(!is_supported, Ordering::Relaxed);
        is_supported
    }

    /// Never returns.
    pub(crate) async fn follow(self) {
        loop {
            // The mesh reports a control group that is away.
            if self.is_supported().await
                && let Err(error) = self.refresh(false).await
            {
                tracing::debug!(%error, "failed to fetch saved documents; will retry");
            }
            node::sleep_aligned(STORE_POLL_INTERVAL).await;
        }
    }

    async fn confirm_if_supported(&self) -> Result<bool, DocumentError> {
        let is_supported = self.is_supported().await;
        if is_supported {
            self.confirm().await?;
        }
        Ok(is_supported)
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
        let turn = timeout(EDIT_CONFIRM_TIMEOUT, self.copies.bucket_copy.lock()).await;
        let mut cached = turn.map_err(|_| DocumentError::ControlGroup("the documents are being loaded".into()))?;
        if let Some((read_at, records)) = &*cached
            && read_at.elapsed() < MAX_BUCKET_COPY_AGE
        {
            return Ok(records.clone());
        }
        let records = self.read_bucket_copy().await?;
        *cached = Some((Instant::now(), records.clone()));
        Ok(records)
    }

    /// Returns the records with which a new control group would begin.
    pub(crate) async fn read_bucket_copy(&self) -> Result<Arc<DocumentRecords>, DocumentError> {
        let copy = read_part_copy(&self.bodies.bucket, &AnyPart::new(DocumentRecords::default())).await?;
        Ok(copy.and_then(|part| part.value().downcast().ok()).unwrap_or_default())
    }
}

/// Unix milliseconds.
pub fn migrated_at(records: &DocumentRecords) -> Option<i64> {
    Some(records.records_of_kind(&DocumentOwner::installation(), MIGRATION_KIND).first()?.1.saved_ms)
}

fn owner_version(records: &DocumentRecords, owner: &DocumentOwner) -> u64 {
    records.documents(owner).map_or(0, |documents| documents.version)
}
