//! Rebuilds the catalog from the object store when the control group is new but the store already has rows.

use crate::bucket_owner::BucketClaims;
use crate::control::ControlReplica;
use crate::error::IngesterError;
use catalog::{Catalog, CatalogCommand, CatalogReply};
use integrity::ownership::HeartbeatWatch;

/// Does nothing if the control group has any state. Returns an error if the object store cannot be read, or may have an
/// owner that runs; no shard may begin then. Pass the same `owner_watch` to the next attempt.
pub async fn rebuild_if_empty(
    control: &ControlReplica,
    claims: &BucketClaims,
    owner_watch: &mut HeartbeatWatch,
) -> Result<(), IngesterError> {
    if !control.is_new() {
        return Ok(());
    }
    let claimed = claims.claim_for_new_installation(owner_watch).await;
    claimed.map_err(|error| IngesterError::CatalogRebuild { why: error.to_string() })?;
    let store = &claims.store();
    control.adopt_restored_backup(store).await?;
    control.restore_alerting(store).await?;
    let found = integrity::rebuild_catalog(store)
        .await
        .map_err(|error| IngesterError::CatalogRebuild { why: error.to_string() })?;
    found.faults.iter().for_each(|fault| tracing::error!(fault, "found a fault in the object store"));
    let segments = found.catalog.segments().count();
    let blocks = found.catalog.blocks().count();
    if found.catalog == Catalog::default() {
        return Ok(());
    }
    if !found.faults.is_empty() {
        claims.accept_losses(found.catalog.version()).await?;
    }
    match control.commit_catalog(&CatalogCommand::Restore { catalog: Box::new(found.catalog) }).await? {
        CatalogReply::Done { .. } => {
            tracing::warn!(segments, blocks, "no log found, but rows in the object store: rebuilt the catalog");
            Ok(())
        }
        other => Err(IngesterError::CatalogRebuild { why: format!("{other:?}") }),
    }
}
