//! The routes that create, list and revoke public links.

use crate::api::error::WebError;
use crate::api::request::{WebRequest, decode};
use access::accounts::{LastingOwner, confirm_manager};
use axum::Json;
use axum::body::Bytes;
use axum::extract::Path;
use axum::http::StatusCode;
use dashboards::LinkSource;
use documents::DocumentOwner;
use links::{CreatedLink, LinkSummary, PublicDashboard, PublicUsage, StoredLink, TenantLinks, UsageLinkRequest};
use std::slice;
use tenancy::TenantRight;

pub async fn list_links(request: WebRequest) -> Result<Json<Vec<LinkSummary>>, WebError> {
    let links = managed_links(&request)?;
    Ok(Json(links.list().await?))
}

pub async fn create_link(request: WebRequest, json: Bytes) -> Result<Json<CreatedLink>, WebError> {
    let shown = decode(&json)?;
    let LinkSource { dashboard_id } = decode(&json)?;
    store_link(&request, shown, None, dashboard_id).await
}

pub async fn create_usage_link(request: WebRequest, json: Bytes) -> Result<Json<CreatedLink>, WebError> {
    let wanted: UsageLinkRequest = decode(&json)?;
    for tenant in &wanted.tenants {
        request.caller.recheck(tenant, TenantRight::Manage)?;
        request.caller.recheck(tenant, TenantRight::Read)?;
    }
    let (shown, usage) = wanted.into_link(&request.managed_tenant()?)?;
    store_link(&request, shown, Some(usage), None).await
}

pub async fn revoke_link(request: WebRequest, Path(id): Path<String>) -> Result<StatusCode, WebError> {
    let owner = DocumentOwner::tenant(&request.managed_tenant()?);
    links::revoke_link(&request.backends.documents, &owner, &id, request.caller.name()).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn store_link(
    request: &WebRequest,
    shown: PublicDashboard,
    usage: Option<PublicUsage>,
    dashboard_id: Option<String>,
) -> Result<Json<CreatedLink>, WebError> {
    let managed = managed_links(request)?;
    let WebRequest { backends, caller, .. } = request;
    if !backends.settings.public_links {
        return Err(WebError::LinksDisabled);
    }
    shown.check()?;
    // A link gives no more than its creator has.
    request.readable_tenant("links")?;

    let owner = LastingOwner::of_caller(&backends.gate, caller)?;
    let link = StoredLink { dashboard_id, ..StoredLink::new(shown, usage, owner) };
    let created = managed.create(link, caller.name()).await?;
    if let Err(error) = confirm_manager(&backends.gate, caller, slice::from_ref(&managed.tenant)).await {
        let owner = DocumentOwner::tenant(&managed.tenant);
        links::revoke_link(&backends.documents, &owner, &created.summary.id, caller.name()).await?;
        return Err(error.into());
    }
    Ok(Json(created))
}

fn managed_links(request: &WebRequest) -> Result<TenantLinks<'_>, WebError> {
    Ok(TenantLinks {
        documents: &request.backends.documents,
        tenant: request.managed_tenant()?,
        is_access_open: request.backends.gate.is_open(),
        memory: &request.memory,
    })
}
