//! The routes of a tenant's saved searches.

use crate::api::error::WebError;
use crate::api::request::WebRequest;
use axum::Json;
use axum::body::Bytes;
use axum::extract::Path;
use axum::http::StatusCode;
use dashboards::DocumentDescriptions;

pub async fn list_searches(request: WebRequest) -> Result<Json<DocumentDescriptions>, WebError> {
    let tenant = request.readable_tenant("searches")?;
    Ok(Json(dashboards::list_searches(&request.backends.documents, &tenant, &request.memory).await?))
}

pub async fn save_search(request: WebRequest, Path(id): Path<String>, json: Bytes) -> Result<StatusCode, WebError> {
    let tenant = request.editable_tenant()?;
    dashboards::save_search(&request.backends.documents, &tenant, &id, json, request.caller.name()).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub async fn delete_search(request: WebRequest, Path(id): Path<String>) -> Result<StatusCode, WebError> {
    let tenant = request.editable_tenant()?;
    dashboards::delete_search(&request.backends.documents, &tenant, &id, request.caller.name()).await?;
    Ok(StatusCode::NO_CONTENT)
}
