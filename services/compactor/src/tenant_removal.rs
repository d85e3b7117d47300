//! Removes a deleted tenant's credentials, rules, dashboards and all else, so that another team can have its name.
//!
//! That is done twice. The first time is when its delete requests are due, so that it cannot keep them open with further
//! pushes. The second is when its rows are gone, because requests that were admitted earlier may have saved something.

use crate::error::CompactorError;
use crate::merger::BlockMerger;
use model::TenantId;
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
    Ok(documents::delete_tenant_objects(&merger.store, tenant).await?)
}
