//! The routes of declared services.

use crate::api::error::WebError;
use crate::api::request::{WebRequest, decode};
use axum::Json;
use axum::body::Bytes;
use axum::http::StatusCode;
use serde::Serialize;
use services::{ListedService, ServiceChanges, TenantCandidates};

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
    request.check_manages_all([&changes.tenant])?;
    request.project_editor()?.change_services(changes).await?;
    Ok(StatusCode::NO_CONTENT)
}
