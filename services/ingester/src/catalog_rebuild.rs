//! Rebuilds the catalog from the object store when the control group is new but the store already has rows.

use crate::bucket_owner::BucketClaims;
use crate::control::StateRestore;
use crate::error::IngesterError;
use consensus::RaftHost;
use control::catalog::Catalog;
use integrity::ownership::HeartbeatWatch;
use model::{GroupId, ShardCounts};

/// A bucket that has lost a folder could otherwise fill the log.
const MAX_LOGGED_FAULTS: usize = 100;

/// What has become of the logs of the shards.
#[derive(Clone, Copy)]
pub enum ShardLogs {
    /// These shards at least begin anew.
    Lost(ShardCounts),
    /// A salvage has emptied only the control group. The shards continue at their own log indexes.
    Kept,
}

impl ShardLogs {
    pub fn find(host: &RaftHost, configured: ShardCounts) -> ShardLogs {
        let has_shard_logs = host.known_groups().iter().any(|group| *group != GroupId::CONTROL);
        if has_shard_logs { ShardLogs::Kept } else { ShardLogs::Lost(configured) }
    }
}

/// Does nothing if the control group has any state. Returns an error if the object store cannot be read, or may have an
/// owner that runs; no shard may begin then. Pass the same `owner_watch` to the next attempt.
pub async fn rebuild_if_empty(
    restore: StateRestore<'_>,
    shard_logs: ShardLogs,
    claims: &BucketClaims,
    owner_watch: &mut HeartbeatWatch,
) -> Result<(), IngesterError> {
    if !restore.control.is_new() {
        return Ok(());
    }
    let claimed = node::poll_blocking(claims.claim_for_new_installation(owner_watch)).await;
    claimed.map_err(|error| IngesterError::CatalogRebuild { why: error.to_string() })?;
    let store = &claims.store();
    // No role works while the group is new, whatever its version.
    restore.control.raise_version(restore.supported).await?;
    restore.restore_saved_parts(store).await?;
    node::poll_blocking(restore.import_released(store)).await?;
    let mut found = node::poll_blocking(integrity::rebuild_catalog(store))
        .await
        .map_err(|error| IngesterError::CatalogRebuild { why: error.to_string() })?;
    for fault in found.faults.iter().take(MAX_LOGGED_FAULTS) {
        tracing::error!(fault, faults = found.faults.len(), "found a fault in the object store");
    }
    let segments = found.catalog.segments().count();
    let blocks = found.catalog.blocks().count();
    if found.catalog == Catalog::default() {
        return Ok(());
    }
    if !found.faults.is_empty() {
        claims.accept_losses(found.catalog.version()).await?;
    }
    found.begin_history(store).await?;
    if let ShardLogs::Lost(shards) = shard_logs {
        found.catalog.skip_entries(shards);
    }
    restore.restore_catalog(found.catalog).await?;
    tracing::warn!(segments, blocks, "no log found, but rows in the object store: rebuilt the catalog");
    Ok(())
}
