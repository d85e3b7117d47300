//! Decides for every write and delete of a process whether the bucket is this installation's.
//!
//! A check reads the marker. The verdict is kept as long as the marker stays the same, so the control group and the
//! listing of the bucket are needed about once after a start.

use crate::control::ControlReplica;
use crate::error::IngesterError;
use crate::peers::IngesterPeers;
use control::catalog::{Catalog, InstallationId};
use futures::FutureExt;
use integrity::ownership::{BucketSurvey, OwnerConflict, OwnerMarker};
use mesh::Mesh;
use mesh::control_client::PartCopy;
use model::lock;
use node::{ProcessFault, ProcessHealth, ProcessNode};
use objects::{ObjectStorage, ObjectStorageError};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

/// How long a refusal is kept, and how often a local folder is checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// How often a process that writes nothing checks a bucket. This only keeps its faults up to date, and the heartbeat
/// notices changes sooner.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_mins(30);
/// The delay after a check without a verdict.
const CHECK_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Cheap to clone.
#[derive(Clone)]
pub struct BucketGuard {
    pub(super) unguarded_store: ObjectStorage,
    pub(super) health: ProcessHealth,
    /// Other roles than ingesters have none, and ask `peers` for the catalog.
    replica: Option<ControlReplica>,
    peers: IngesterPeers,
    verdict: Arc<Mutex<Option<OwnerVerdict>>>,
    last_read: Arc<Mutex<Option<MarkerRead>>>,
    /// One permit, so that concurrent writes wait for one listing.
    surveys: Arc<Semaphore>,
}

struct OwnerVerdict {
    marker: OwnerMarker,
    refusal: Option<String>,
    at: Instant,
}

struct MarkerRead {
    marker: OwnerMarker,
    requested_at: Instant,
}

impl BucketGuard {
    /// Starts the guard of a querier or compactor.
    pub fn for_member(store: ObjectStorage, mesh: &Mesh, node: &ProcessNode) -> BucketGuard {
        BucketGuard::start(store, None, IngesterPeers::with_mesh(mesh.clone()), node)
    }

    pub(super) fn start(
        unguarded_store: ObjectStorage,
        replica: Option<ControlReplica>,
        peers: IngesterPeers,
        node: &ProcessNode,
    ) -> BucketGuard {
        let health = node.health().clone();
        let surveys = Arc::new(Semaphore::new(1));
        let guard = BucketGuard {
            unguarded_store,
            health,
            replica,
            peers,
            verdict: Arc::default(),
            last_read: Arc::default(),
            surveys,
        };
        node.spawn_until_stop("bucket owner checks", guard.clone().keep_checking());
        guard
    }

    /// Returns a handle that writes and deletes only while this installation owns the bucket.
    pub fn store(&self) -> ObjectStorage {
        let guard = self.clone();
        self.unguarded_store.with_owner_check(move |max_age| {
            let guard = guard.clone();
            async move { guard.check_unless_recent(max_age).await }.boxed()
        })
    }

    /// Raises and clears the fault before a write needs the bucket.
    async fn keep_checking(self) {
        let max_age = if self.unguarded_store.is_local() { CHECK_INTERVAL } else { IDLE_CHECK_INTERVAL };
        loop {
            let has_verdict = !self.health.has_fault(ProcessFault::ObjectStore)
                && matches!(self.check_unless_recent(max_age).await, Ok(()) | Err(ObjectStorageError::NotOwned { .. }));
            sleep(if has_verdict { CHECK_INTERVAL } else { CHECK_RETRY_DELAY }).await;
        }
    }

    /// Makes no request if a marker that was requested less than `max_age` ago allows writes.
    async fn check_unless_recent(&self, max_age: Duration) -> Result<(), ObjectStorageError> {
        let is_recent = lock(&self.last_read).as_ref().is_some_and(|read| read.requested_at.elapsed() < max_age);
        if is_recent && self.last_marker().is_some_and(|marker| self.known_refusal(&marker) == Some(None)) {
            return Ok(());
        }
        self.check().await.map(drop)
    }

    /// Whether the last verdict allowed writes.
    pub(super) fn was_owner(&self) -> bool {
        lock(&self.verdict).as_ref().is_some_and(|verdict| verdict.refusal.is_none())
    }

    /// The marker that the last check found.
    pub(super) fn last_marker(&self) -> Option<OwnerMarker> {
        lock(&self.last_read).as_ref().map(|read| read.marker.clone())
    }

    /// Makes the next check read the marker.
    pub(super) fn forget_marker(&self) {
        *lock(&self.last_read) = None;
    }

    /// Returns the current marker if this installation may write. A store or a control group that does not answer is an
    /// error, but no verdict.
    pub(super) async fn check(&self) -> Result<OwnerMarker, ObjectStorageError> {
        let requested_at = Instant::now();
        let marker = OwnerMarker::read(&self.unguarded_store).await?;
        *lock(&self.last_read) = Some(MarkerRead { marker: marker.clone(), requested_at });

        let _permit = self.surveys.acquire().await;
        let refusal = match self.known_refusal(&marker) {
            Some(refusal) => refusal,
            None => self.decide(&marker).await.map_err(|error| ObjectStorageError::Failed {
                operation: "check",
                name: "the owner".to_owned(),
                why: error.to_string(),
            })?,
        };
        refusal.map_or(Ok(marker), |why| Err(ObjectStorageError::NotOwned { why }))
    }

    /// The outer `None` means that there is no verdict on this marker.
    fn known_refusal(&self, marker: &OwnerMarker) -> Option<Option<String>> {
        let verdict = lock(&self.verdict);
        let verdict = verdict.as_ref().filter(|verdict| verdict.marker == *marker)?;
        (verdict.refusal.is_none() || verdict.at.elapsed() < CHECK_INTERVAL).then(|| verdict.refusal.clone())
    }

    /// Reaches a new verdict and reports it. Returns why this installation may not write, if so.
    async fn decide(&self, marker: &OwnerMarker) -> Result<Option<String>, IngesterError> {
        let refusal = node::poll_blocking(self.find_refusal(marker)).await?;
        // This installation may have claimed the bucket meanwhile.
        self.check_marker_is(marker).await?;
        *lock(&self.verdict) =
            Some(OwnerVerdict { marker: marker.clone(), refusal: refusal.clone(), at: Instant::now() });
        self.health.report(ProcessFault::BucketOwner, refusal.clone());
        Ok(refusal)
    }

    pub(super) async fn check_marker_is(&self, expected: &OwnerMarker) -> Result<(), IngesterError> {
        let is_unchanged = OwnerMarker::read(&self.unguarded_store).await? == *expected;
        is_unchanged.then_some(()).ok_or(IngesterError::OwnerChanged)
    }

    async fn find_refusal(&self, marker: &OwnerMarker) -> Result<Option<String>, IngesterError> {
        let mut copy = PartCopy::default();
        let before = self.confirmed_catalog(&mut copy).await?;
        let own = before.installation().cloned();
        if self.replica.as_ref().is_some_and(ControlReplica::is_new) {
            // The catalog is about to be built from the bucket, so there is nothing to compare.
            return if marker.is_owned_by(own.as_ref()) { Ok(None) } else { Err(IngesterError::Starting) };
        }
        let mut conflict = marker.find_conflict(own.as_ref());
        if conflict.is_none() {
            let survey = BucketSurvey::take(&self.unguarded_store).await?;
            let after = self.confirmed_catalog(&mut copy).await?;
            conflict = survey.find_conflict(marker, own.as_ref(), &before, &after).await?;
        }
        Ok(conflict.map(|conflict| self.describe_conflict(&conflict, own.as_ref())))
    }

    /// `copy` is for members without a replica, so that they fetch the whole catalog only once.
    async fn confirmed_catalog(&self, copy: &mut PartCopy<Catalog>) -> Result<Arc<Catalog>, IngesterError> {
        if let Some(replica) = &self.replica {
            return replica.confirmed_catalog().await;
        }
        *copy = self.peers.update_catalog(copy).await?;
        Ok(copy.part.clone())
    }

    fn describe_conflict(&self, conflict: &OwnerConflict, own: Option<&InstallationId>) -> String {
        let own = own.map_or("This installation has no id yet".to_owned(), |id| format!("This is installation {id}"));
        format!(
            "{} {conflict}. {own}. Correct objects.url and restart; rows wait in the journal. If the URL is right, see \
             `ouro catalog adopt --help`",
            self.unguarded_store.describe()
        )
    }
}
