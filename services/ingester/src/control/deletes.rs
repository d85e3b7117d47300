//! Delete requests, which are part of the catalog, and the removal of a deleted tenant from all parts.

use super::ControlReplica;
use crate::error::bad_request;
use control::catalog::{CatalogCommand, CatalogReply};
use control::deletes::{DeleteCommand, DeleteReply};
use control::state::ClusterCommand;
use model::{Reason, TenantId};
use tonic::{Request, Response, Status};
use transport::v1::control_server::Control;
use transport::{status, v1};

#[tonic::async_trait]
impl Control for ControlReplica {
    async fn delete(&self, request: Request<v1::DeleteRequest>) -> Result<Response<v1::DeleteReply>, Status> {
        commit_delete(self, request.into_inner()).await.map(Response::new)
    }

    async fn remove_tenant(
        &self,
        request: Request<v1::RemoveTenantRequest>,
    ) -> Result<Response<v1::RemoveTenantReply>, Status> {
        remove_tenant(self, &request.into_inner().tenant).await?;
        Ok(Response::new(v1::RemoveTenantReply {}))
    }
}

/// Commits a delete command that tenants may issue.
async fn commit_delete(control: &ControlReplica, request: v1::DeleteRequest) -> Result<v1::DeleteReply, Status> {
    let command: DeleteCommand = serde_json::from_slice(&request.command).map_err(bad_request)?;
    if !command.is_allowed_for_tenants() {
        return Err(bad_request("only the compactor may finish delete requests"));
    }
    if request.by_tenant
        && let DeleteCommand::Cancel { tenant, request, .. } = &command
        && open_tenant_deletions(control, tenant).await?.contains(request)
    {
        let why = format!("only the administrator can cancel the deletion of tenant {tenant}");
        return Err(status::grpc_status(Reason::Forbidden, why));
    }

    let command = CatalogCommand::Delete { command, epoch: None };
    let reply = control.commit_catalog(&command).await?;
    inform_queries(control, &command, &reply).await?;
    match reply {
        CatalogReply::Delete { reply, version } => {
            let reply = serde_json::to_vec(&reply).unwrap_or_default().into();
            Ok(v1::DeleteReply { reply, version })
        }
        other => Err(bad_request(format!("the catalog refused a delete request: {other:?}"))),
    }
}

/// If the command has added or cancelled a delete request, waits until the queries of all queriers respect that.
pub async fn inform_queries(
    control: &ControlReplica,
    command: &CatalogCommand,
    reply: &CatalogReply,
) -> Result<(), Status> {
    if let CatalogReply::Delete { reply: DeleteReply::Accepted { .. } | DeleteReply::Done, .. } = reply
        && let CatalogCommand::Delete { command, epoch: None } = command
        && let DeleteCommand::Request { tenant, signal, .. } | DeleteCommand::Cancel { tenant, signal, .. } = command
        && let Err(error) = control.inform_home_shard(tenant, *signal).await
    {
        let text = format!("the change is stored, but queries may not respect it yet: {error}");
        return Err(status::grpc_status(Reason::Unavailable, text));
    }
    Ok(())
}

/// Removes a tenant whose deletion is open. A late call must not hit the next tenant of that name.
async fn remove_tenant(control: &ControlReplica, tenant: &str) -> Result<(), Status> {
    let tenant = TenantId::new(tenant).map_err(bad_request)?;
    if open_tenant_deletions(control, &tenant).await?.is_empty() {
        return Err(bad_request(format!("tenant {tenant} is not being deleted")));
    }
    control.commit_to_cluster(&ClusterCommand::RemoveTenant { tenant }).await.map_err(Status::from)
}

/// Returns the versions of the open requests to delete all rows of a tenant.
async fn open_tenant_deletions(control: &ControlReplica, tenant: &TenantId) -> Result<Vec<u64>, Status> {
    let catalog = control.confirmed_catalog().await?;
    let requests = catalog.deletes().tenant_requests(tenant).iter();
    Ok(requests
        .filter(|request| request.is_open() && request.is_whole_tenant())
        .map(|request| request.version)
        .collect())
}
