//! Rebuilds the catalog from the object store when the control group is new but the store already has rows.

use crate::control::ControlReplica;
use crate::error::IngesterError;
use catalog::{Catalog, CatalogCommand, CatalogReply};
use objects::ObjectStorage;

/// Does nothing if the control group has any state. Returns an error if the object store cannot be read; no shard may
/// begin then.
pub async fn rebuild_if_empty(control: &ControlReplica, store: &ObjectStorage) -> Result<(), IngesterError> {
    if control.catalog().version() > 0 || control.table().borrow().version() > 0 {
        return Ok(());
    }
    control.adopt_restored_backup(store).await?;
    control.restore_alerting(store).await?;
    let found = audit::rebuild_catalog(store)
        .await
        .map_err(|error| IngesterError::CatalogRebuild { why: error.to_string() })?;
    found.faults.iter().for_each(|fault| tracing::error!(fault, "found a fault in the object store"));
    let (segments, blocks) = (found.catalog.segments().count(), found.catalog.blocks().count());
    if found.catalog == Catalog::default() {
        return Ok(());
    }
    match control.commit_catalog(&CatalogCommand::Restore { catalog: Box::new(found.catalog) }).await? {
        CatalogReply::Done { .. } => {
            tracing::warn!(segments, blocks, "no log found, but rows in the object store: rebuilt the catalog");
            Ok(())
        }
        other => Err(IngesterError::CatalogRebuild { why: format!("{other:?}") }),
    }
}
