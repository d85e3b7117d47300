//! Removes a deleted tenant's credentials, rules, dashboards and all else, so that another team can have its name.
//!
//! That is done twice. The first time is when its delete requests are due, so that it cannot keep them open with further
//! pushes. The second is when its rows are gone, because requests that were admitted earlier may have saved something.

use crate::error::CompactorError;
use crate::merger::BlockMerger;
use control::catalog::object_name::{
    DASHBOARD_FOLDER, DASHBOARD_VERSION_FOLDER, DISMISSAL_FOLDER, LINK_FOLDER, SEARCH_FOLDER, SHARED_PART_FOLDER,
    document_folder,
};
use futures::TryStreamExt;
use model::TenantId;
use objects::ObjectStorage;
use std::collections::{HashMap, HashSet};
use std::time::Duration;
use tokio::time::Instant;

/// The least time between the two removals, unless `compactor.delete_delay` is shorter. It exceeds the default of
/// `limits.request_timeout`.
const REQUEST_GRACE: Duration = Duration::from_mins(5);

/// When tenants were removed for the first time. After a change of the lease, that is repeated.
#[derive(Default)]
pub struct TenantRemovals(HashMap<TenantId, Instant>);

impl TenantRemovals {
    /// Takes the next step for each tenant whose deletion is due; the flag says whether all its rows are gone. Returns
    /// those whose deletion is complete.
    pub async fn advance(&mut self, merger: &BlockMerger, due: &HashMap<TenantId, bool>) -> HashSet<TenantId> {
        self.0.retain(|tenant, _| due.contains_key(tenant));
        let grace = REQUEST_GRACE.min(merger.settings.delete_delay);
        let mut complete = HashSet::new();
        for (tenant, has_no_rows) in due {
            let first = self.0.get(tenant).copied();
            if first.is_some_and(|first| !has_no_rows || first.elapsed() < grace) {
                continue;
            }
            if let Err(error) = remove_tenant(merger, tenant).await {
                tracing::warn!(%tenant, %error, "cannot remove a deleted tenant, retrying after compactor.interval");
            } else if first.is_some() {
                complete.insert(tenant.clone());
            } else {
                tracing::info!(%tenant, "removed the credentials, rules and dashboards of a deleted tenant");
                self.0.insert(tenant.clone(), Instant::now());
            }
        }
        complete
    }
}

async fn remove_tenant(merger: &BlockMerger, tenant: &TenantId) -> Result<(), CompactorError> {
    merger.control.remove_tenant(tenant).await?;
    delete_documents(&merger.store, LINK_FOLDER, tenant).await?;
    delete_documents(&merger.store, SHARED_PART_FOLDER, tenant).await?;
    delete_documents(&merger.store, DISMISSAL_FOLDER, tenant).await?;
    delete_documents(&merger.store, SEARCH_FOLDER, tenant).await?;
    delete_documents(&merger.store, DASHBOARD_VERSION_FOLDER, tenant).await?;
    delete_documents(&merger.store, DASHBOARD_FOLDER, tenant).await
}

/// Deletes a tenant's dashboards or public links.
pub async fn delete_documents(store: &ObjectStorage, folder: &str, tenant: &TenantId) -> Result<(), CompactorError> {
    delete_folder(store, &document_folder(folder, tenant)).await
}

pub async fn delete_folder(store: &ObjectStorage, folder: &str) -> Result<(), CompactorError> {
    let mut deleted = store.delete_all(store.list(folder).await?);
    while deleted.try_next().await?.is_some() {}
    Ok(())
}
