//! What the deletion of a tenant does to documents. The control group removes the records, and this the objects.

use crate::bodies::{kind_folder, owner_folder};
use crate::error::DocumentError;
use crate::kind::DocumentKind;
use crate::released::{delete_objects, tenant_folder};
use crate::store::{EDIT_CONFIRM_TIMEOUT, RETRY_PAUSE};
use control::catalog::Catalog;
use control::document_records::{DocumentOwner, DocumentRecords, RecordFamily};
use control::document_store::DocumentCommand;
use mesh::ShardDirectory;
use mesh::control_client::ControlGroupClient;
use model::TenantId;
use objects::ObjectStorage;
use std::collections::BTreeSet;
use tokio::time::{Instant, sleep, timeout};

/// Ends what shows the tenant in public. Call it when its deletion is requested.
pub async fn withdraw_tenant(
    directory: &ShardDirectory,
    bucket: &ObjectStorage,
    tenant: &TenantId,
) -> Result<(), DocumentError> {
    let deadline = Instant::now() + EDIT_CONFIRM_TIMEOUT;
    let mut ended = end_public_records(directory, tenant).await;
    while ended.is_err() && Instant::now() < deadline {
        sleep(RETRY_PAUSE).await;
        ended = end_public_records(directory, tenant).await;
    }

    let owner = DocumentOwner::tenant(tenant);
    let mut folders = BTreeSet::new();
    for kind in DocumentKind::ALL.into_iter().filter(|kind| kind.rules().ends_early) {
        folders.insert(kind_folder(&owner, kind));
        folders.extend(tenant_folder(&owner, kind));
    }
    delete_folders(bucket, folders).await.and(ended)
}

async fn end_public_records(directory: &ShardDirectory, tenant: &TenantId) -> Result<(), DocumentError> {
    let command = DocumentCommand::<RecordFamily>::Withdraw { tenant: tenant.clone() }.encode();
    let control = ControlGroupClient::new(directory.control_link());
    let reply = timeout(EDIT_CONFIRM_TIMEOUT / 2, control.commit::<DocumentRecords>(command)).await;
    reply.map_err(|late| DocumentError::ControlGroup(late.to_string()))??;
    Ok(())
}

/// Call it after the control group has removed the tenant.
pub async fn delete_tenant_objects(bucket: &ObjectStorage, tenant: &TenantId) -> Result<(), DocumentError> {
    let owner = DocumentOwner::tenant(tenant);
    let mut folders = BTreeSet::from([owner_folder(&owner)]);
    folders.extend(DocumentKind::ALL.into_iter().filter_map(|kind| tenant_folder(&owner, kind)));
    delete_folders(bucket, folders).await
}

/// Another team may get the name of a deleted tenant, so what was published before the deletion must not show it.
pub fn was_deleted_since(catalog: &Catalog, tenant: &TenantId, since_ms: i64) -> bool {
    let mut requests = catalog.deletes().tenant_requests(tenant).iter();
    requests.any(|request| request.is_whole_tenant() && request.created >= since_ms)
}

async fn delete_folders(bucket: &ObjectStorage, folders: BTreeSet<String>) -> Result<(), DocumentError> {
    for folder in &folders {
        let objects = bucket.list(folder).await?;
        delete_objects(bucket, objects).await?;
    }
    Ok(())
}
