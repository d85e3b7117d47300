//! Makes this installation the owner of its bucket: at its first start, after an upgrade from a version without owners,
//! or at an operator's request.
//!
//! The id is committed before the marker is written, so a claim that a crash interrupts is repeated with the same id.

use super::guard::BucketGuard;
use super::heartbeat::OwnerHeartbeat;
use crate::control::ControlReplica;
use crate::error::IngesterError;
use crate::peers::IngesterPeers;
use control::catalog::{CatalogCommand, InstallationId};
use control::state::ControlPart;
use integrity::backup::check_restore_finished;
use integrity::catalog_copies::{delete_copies_after, save_copy};
use integrity::ownership::{BucketClaim, BucketSurvey, HeartbeatTiming, HeartbeatWatch, OwnerActivity, OwnerMarker};
use node::{ProcessFault, ProcessHealth, ProcessNode};
use objects::{ObjectStorage, ObjectStorageError};
use std::time::Duration;
use tokio::time::sleep;

/// How soon an id is restored that the bucket or this replica lacks.
const RENEW_INTERVAL: Duration = Duration::from_secs(4);
/// How often an adoption looks for an answer of the previous owner.
const HEARTBEAT_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Cheap to clone.
#[derive(Clone)]
pub struct BucketClaims {
    guard: BucketGuard,
    control: ControlReplica,
}

impl BucketClaims {
    /// Starts the guard of an ingester, and the tasks that keep the claim.
    pub(crate) fn start(
        store: ObjectStorage,
        control: &ControlReplica,
        peers: IngesterPeers,
        node: &ProcessNode,
    ) -> BucketClaims {
        let guard = BucketGuard::start(store, Some(control.clone()), peers, node);
        node.spawn_until_stop("ingester: heartbeat", OwnerHeartbeat::new(guard.clone()).run(control.clone()));
        let claims = BucketClaims { guard, control: control.clone() };
        node.spawn_until_stop("ingester: bucket claim", claims.clone().keep_claim());
        claims
    }

    /// Returns a handle that writes and deletes only while this installation owns the bucket.
    pub fn store(&self) -> ObjectStorage {
        self.guard.store()
    }

    /// For what a new control group needs before it can claim the bucket.
    pub(crate) fn unguarded_store(&self) -> &ObjectStorage {
        &self.guard.unguarded_store
    }

    /// Claims the bucket for a new control group that this node leads. The former owner can add no rows from then on,
    /// so a catalog that is rebuilt afterwards has all that it flushed.
    pub(crate) async fn claim_for_new_installation(&self, watch: &mut HeartbeatWatch) -> Result<(), IngesterError> {
        let BucketGuard { unguarded_store: store, health, .. } = &self.guard;
        let own = self.control.catalog().installation().cloned();
        if own.is_some() && OwnerMarker::read(store).await?.is_owned_by(own.as_ref()) {
            return Ok(());
        }
        let marker = check_owner_absent(store, watch, health).await?;
        check_restore_finished(store).await?;
        let is_takeover = marker != OwnerMarker::Missing || !BucketSurvey::take(store).await?.is_empty();
        let installation = own.unwrap_or_else(draw_id);
        self.commit_id(&installation, false).await?;
        self.replace_marker(&marker, BucketClaim { installation, is_takeover, complete_from_version: 0 }).await?;
        watch.withdraw(store).await;
        Ok(())
    }

    /// Records that objects of the catalog up to this version are known to be missing.
    pub(crate) async fn accept_losses(&self, version: u64) -> Result<(), IngesterError> {
        let marker = self.guard.check().await?;
        let OwnerMarker::Claimed(claim) = &marker else { return Ok(()) };
        self.replace_marker(&marker, BucketClaim { complete_from_version: version + 1, ..claim.clone() }).await
    }

    /// Claims the bucket whatever it contains, unless its owner runs. Returns the new id, which also stops copies of
    /// this installation, or `None` if there was no conflict.
    pub(super) async fn adopt(&self) -> Result<Option<InstallationId>, IngesterError> {
        let store = &self.guard.unguarded_store;
        let mut watch = HeartbeatWatch::default();
        match self.guard.check().await {
            Ok(_) => return Ok(None),
            Err(ObjectStorageError::NotOwned { .. }) => {}
            Err(error) => return Err(error.into()),
        }
        let marker = loop {
            match watch.poll(store).await? {
                (marker, OwnerActivity::Absent) => break marker,
                (marker, OwnerActivity::Running) => return Err(owner_running_error(store, &marker)),
                (_, OwnerActivity::Unknown) => sleep(HEARTBEAT_POLL_INTERVAL).await,
            }
        };
        check_restore_finished(store).await?;
        let installation = draw_id();
        self.commit_id(&installation, true).await?;
        // The bucket may have gone on under the same history, if these disks are an old copy.
        let catalog = self.control.confirmed_catalog().await?;
        self.control.commit_all(integrity::keep_blocks_of_newer_copy(store, &catalog).await?).await?;
        self.control.record_fork(store, catalog.history()).await?;

        let catalog = self.control.confirmed_catalog().await?;
        delete_copies_after(store, catalog.version()).await?;
        save_copy(store, &catalog).await?;
        self.control.adopt_documents(store).await?;
        integrity::part_copies::delete_part_copies(store).await?;
        let complete_from_version = catalog.version() + 1;
        let claim = BucketClaim { installation: installation.clone(), is_takeover: true, complete_from_version };
        self.replace_marker(&marker, claim).await?;
        watch.withdraw(store).await;
        self.guard.check().await?;
        Ok(Some(installation))
    }

    async fn keep_claim(self) {
        loop {
            // During an outage, the budget of retries is left to flushes and queries.
            if !self.guard.health.has_fault(ProcessFault::ObjectStore)
                && let Err(error) = self.renew_claim().await
            {
                tracing::debug!(%error, "the claim of the bucket was not renewed; will retry");
            }
            node::sleep_aligned(RENEW_INTERVAL).await;
        }
    }

    /// Restores the id where the bucket or this replica lacks it.
    async fn renew_claim(&self) -> Result<(), IngesterError> {
        let leads = self.control.leading_term().is_some();
        let has_id = self.control.catalog().installation().is_some();
        let lacks_marker = self.guard.last_marker() == Some(OwnerMarker::Missing);
        if has_id && !(leads && lacks_marker) {
            return Ok(());
        }
        match self.guard.check().await? {
            OwnerMarker::Missing if leads => self.claim_unmarked().await?,
            OwnerMarker::Claimed(claim) if !has_id => self.commit_id(&claim.installation, true).await?,
            _ => {}
        }
        Ok(())
    }

    async fn claim_unmarked(&self) -> Result<(), IngesterError> {
        let installation = self.control.catalog().installation().cloned().unwrap_or_else(draw_id);
        self.commit_id(&installation, false).await?;
        let claim = BucketClaim { installation, is_takeover: false, complete_from_version: 0 };
        self.replace_marker(&OwnerMarker::Missing, claim).await
    }

    /// Without `forward`, this node must lead.
    async fn commit_id(&self, installation: &InstallationId, forward: bool) -> Result<(), IngesterError> {
        let command = CatalogCommand::Identify { installation: installation.clone() };
        self.control.commit_command(control::catalog::Catalog::TAG, command.encode().into(), forward).await.map(drop)
    }

    /// If two installations still write their markers at the same moment, the last one wins, and the other's guard
    /// refuses its next write.
    async fn replace_marker(&self, expected: &OwnerMarker, claim: BucketClaim) -> Result<(), IngesterError> {
        let store = &self.guard.unguarded_store;
        self.guard.check_marker_is(expected).await?;
        fail::fail_point!("claim::before_marker");
        claim.write(store).await?;
        self.guard.forget_marker();
        let previous = expected.owner().map(tracing::field::display);
        tracing::info!(installation = %claim.installation, previous, store = store.describe(), "bucket claimed");
        Ok(())
    }
}

/// For an installation that begins: returns the marker if no other one uses the bucket. Call it again after an error.
pub async fn check_owner_absent(
    store: &ObjectStorage,
    watch: &mut HeartbeatWatch,
    health: &ProcessHealth,
) -> Result<OwnerMarker, IngesterError> {
    let (marker, activity) = watch.poll(store).await?;
    let cause = (activity == OwnerActivity::Running).then(|| owner_running_error(store, &marker).to_string());
    health.report(ProcessFault::BucketOwner, cause);
    match activity {
        OwnerActivity::Absent => Ok(marker),
        OwnerActivity::Running => Err(owner_running_error(store, &marker)),
        OwnerActivity::Unknown => {
            let wait = HeartbeatTiming::of(store).max_silence;
            Err(IngesterError::OwnerUnknown { store: store.describe(), owner: describe_owner(&marker), wait })
        }
    }
}

fn draw_id() -> InstallationId {
    InstallationId::new(rand::random())
}

fn owner_running_error(store: &ObjectStorage, marker: &OwnerMarker) -> IngesterError {
    IngesterError::OwnerRunning { store: store.describe(), owner: describe_owner(marker) }
}

fn describe_owner(marker: &OwnerMarker) -> String {
    marker.owner().map_or("another installation".to_owned(), |id| format!("installation {id}"))
}
