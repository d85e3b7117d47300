//! The routes of declared services.

use crate::api::error::WebError;
use crate::api::request::{WebRequest, decode};
use access::accounts::LastingOwner;
use axum::Json;
use axum::body::Bytes;
use axum::http::StatusCode;
use model::TenantId;
use serde::Serialize;
use services::{ListedService, ServiceChanges, TenantCandidates};
use tenancy::TenantRight;

#[derive(Serialize)]
pub struct ServiceListing {
    services: Vec<ListedService>,
}

pub async fn list_services(request: WebRequest) -> Result<Json<ServiceListing>, WebError> {
    let admitted = request.admit_one_read("services")?;
    Ok(Json(ServiceListing { services: request.backends.services.list_services(&admitted).await? }))
}

pub async fn list_candidates(request: WebRequest) -> Result<Json<TenantCandidates>, WebError> {
    let admitted = request.admit_one_read("the sources of services")?;
    Ok(Json(request.backends.services.list_candidates(&admitted).await?))
}

/// A service decides what pages and reports publish, so changing it takes the same rights as they do.
pub async fn change_services(request: WebRequest, json: Bytes) -> Result<StatusCode, WebError> {
    let changes: ServiceChanges = decode(&json)?;
    let tenant = changes.tenant.clone();
    request.check_manages_all([&tenant])?;

    let grants = request.grants()?;
    // What is given to another tenant does not end with the author's access.
    let is_lasting = LastingOwner::of_caller(&request.backends.gate, &request.caller)?.expires.is_none();
    let may_manage = |source: &TenantId| {
        let has_rights = [TenantRight::Read, TenantRight::Manage].iter().all(|right| grants.allows(source, *right));
        *source == tenant || (has_rights && is_lasting)
    };
    request.backends.services.change_services(changes, may_manage).await?;
    telemetry::audit("services changed", request.caller.name(), format_args!("{tenant}"));
    Ok(StatusCode::NO_CONTENT)
}
