//! Mutual exclusion between queriers, on a store without conditional writes.
//!
//! A querier writes a claim with a unique name, and then lists the claims. It holds the lease if it sees no other one.
//! Listings include all finished writes, so of two queriers at least one sees the other. It withdraws its claim and
//! tries again after a random pause.

use crate::error::DocumentError;
use bytes::Bytes;
use control::document_records::DocumentOwner;
use objects::ObjectStorage;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};

/// A holder stops working this long after it began to write its claim.
const LEASE_DURATION: Duration = Duration::from_secs(30);
/// An older claim is that of a querier that crashed. The margin is for its writes that were still on their way.
const CLAIM_EXPIRY: Duration = Duration::from_secs(45);
const MAX_WAIT: Duration = Duration::from_secs(20);
const MAX_PAUSE: Duration = Duration::from_millis(300);

/// Runs `work` while no other caller with the same owner does. Must not be cancelled, or its claim has to expire.
pub async fn with_lease<T>(
    store: &ObjectStorage,
    owner: &DocumentOwner,
    work: impl Future<Output = Result<T, DocumentError>>,
) -> Result<T, DocumentError> {
    // Released queriers claim this folder when they save a dashboard.
    let folder = format!("dashboard-versions/{}/claims", owner.folder());
    let (claim, deadline) = acquire(store, &folder).await?;
    // After a timeout the claim stays, because a write may still arrive.
    let result = timeout_at(deadline, work).await.map_err(|_| DocumentError::Busy)?;
    withdraw(store, &claim).await;
    result
}

/// Returns the name of the claim and the end of the lease.
async fn acquire(store: &ObjectStorage, folder: &str) -> Result<(String, Instant), DocumentError> {
    // A claim in a bucket that has just changed its owner could not be withdrawn.
    store.check_owner().await?;
    let start = Instant::now();
    while start.elapsed() < MAX_WAIT {
        let claim = format!("{folder}/{:032x}", rand::random::<u128>());
        let deadline = Instant::now() + LEASE_DURATION;
        let is_granted = try_claim(store, folder, &claim).await;
        if matches!(is_granted, Ok(true)) {
            return Ok((claim, deadline));
        }
        withdraw(store, &claim).await;
        is_granted?;
        sleep(MAX_PAUSE.mul_f64(rand::random())).await;
    }
    Err(DocumentError::Busy)
}

async fn try_claim(store: &ObjectStorage, folder: &str, name: &str) -> Result<bool, DocumentError> {
    store.put(name, Bytes::from_static(b"claim")).await?;
    let claims = store.list(folder).await?;
    let Some(own) = claims.iter().find(|claim| claim.name == name) else { return Ok(false) };
    for other in claims.iter().filter(|claim| claim.name != name) {
        // Both times are the store's, so the clocks of the queriers do not matter.
        if other.modified + CLAIM_EXPIRY > own.modified {
            return Ok(false);
        }
        store.delete(&other.name).await?;
    }
    Ok(true)
}

async fn withdraw(store: &ObjectStorage, claim: &str) {
    if let Err(error) = store.delete(claim).await {
        tracing::warn!(%error, claim, "cannot withdraw a claim; saves wait until it expires");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::ObjectStorageSettings;
    use std::time::SystemTime;

    #[tokio::test]
    async fn the_claim_of_a_crashed_querier_expires() {
        let folder = tempfile::tempdir().expect("a folder");
        let store = ObjectStorage::open(&ObjectStorageSettings::default(), folder.path()).expect("opens");
        let claim = "dashboard-versions/installation/claims/crashed";
        store.put(claim, "claim".into()).await.expect("written");
        let file = std::fs::File::options().write(true).open(folder.path().join(claim)).expect("opens");
        file.set_modified(SystemTime::now() - 2 * CLAIM_EXPIRY).expect("changed");

        with_lease(&store, &DocumentOwner::installation(), async { Ok(()) }).await.expect("granted");
        assert!(store.list("").await.expect("listed").is_empty());
    }
}
