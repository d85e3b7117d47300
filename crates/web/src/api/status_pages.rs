//! The routes of status pages: for their managers, for other queriers, for `visitors`, their `lookups`, and `subscribers`.

mod lookups;
mod subscribers;
mod visitors;

pub use lookups::lookup_router;
pub use subscribers::subscriber_router;
pub use visitors::visitor_router;

use crate::api::error::WebError;
use crate::api::request::{WebBackends, WebRequest, decode};
use axum::body::Bytes;
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::{Json, Router};
use http_server::{DELETE, GET, POST, PUT, RouteTable};
use model::TenantId;
use serde::Deserialize;
use status_pages::{
    PageChange, PageConditions, PageDefinition, PageEditor, PagePreview, PageSummary, PublishedPages, ReadingsRequest,
    SavedMaintenance, SharedReadings, TenantChoices, UpdateRequest,
};
use std::sync::Arc;

#[derive(Deserialize)]
struct PageDeletionParams {
    #[serde(default)]
    only_own_tenants: bool,
}

#[derive(Deserialize)]
struct EventRemovalParams {
    event: String,
}

pub fn editor_router(backends: Arc<WebBackends>) -> Router {
    RouteTable::new(backends)
        .route("/api/v1/ouro/status-pages", GET, list_pages)
        .route("/api/v1/ouro/status-pages/{id}", GET, read_page)
        .route("/api/v1/ouro/status-pages/{id}", PUT, save_page)
        .route("/api/v1/ouro/status-pages/{id}", DELETE, delete_page)
        .route("/api/v1/ouro/status-pages/{id}/notice", PUT, save_notice)
        .route("/api/v1/ouro/status-pages/{id}/notice", POST, save_maintenance)
        .route("/api/v1/ouro/status-pages/{id}/notice", DELETE, remove_event)
        .route("/api/v1/ouro/status-pages/{id}/updates", POST, save_update)
        .route("/api/v1/ouro/status-page/preview", POST, preview_page)
        .route("/api/v1/ouro/status-page/choices", GET, list_choices)
        .into_router()
}

/// Returns the routes for other queriers. They are not for clients.
pub fn page_peer_router(pages: PublishedPages) -> Router {
    RouteTable::new(pages)
        .route("/status_pages/changed", POST, receive_change)
        .route("/status_pages/readings", POST, share_readings)
        .into_router()
}

pub fn page_editor(request: &WebRequest) -> Result<PageEditor<'_>, WebError> {
    Ok(PageEditor {
        caller: &request.caller,
        is_admin: request.grants()?.admin,
        manages_all: Box::new(move |tenants: &[TenantId]| request.check_manages_all(tenants).is_ok()),
    })
}

async fn list_pages(request: WebRequest) -> Result<Json<Vec<PageSummary>>, WebError> {
    let editor = page_editor(&request)?;
    Ok(Json(request.backends.pages.list(&editor).await?))
}

async fn read_page(request: WebRequest, Path(id): Path<String>) -> Result<Json<PageSummary>, WebError> {
    let editor = page_editor(&request)?;
    Ok(Json(request.backends.pages.read(&editor, &id).await?))
}

async fn save_page(
    request: WebRequest,
    Path(id): Path<String>,
    headers: HeaderMap,
    json: Bytes,
) -> Result<StatusCode, WebError> {
    let definition: PageDefinition = decode(&json)?;
    let conditions = PageConditions {
        must_be_new: headers.contains_key(header::IF_NONE_MATCH),
        version: headers.get(header::IF_MATCH).map(|tag| tag.to_str().unwrap_or_default().trim_matches('"').to_owned()),
    };

    // In a task of its own, so that a client cannot skip the check after the write by disconnecting.
    let task = tokio::spawn(async move {
        let editor = page_editor(&request)?;
        request.backends.pages.save(&editor, &id, &definition, &conditions).await?;
        Ok(StatusCode::NO_CONTENT)
    });
    task.await.unwrap_or(Err(WebError::Stopping))
}

async fn delete_page(
    request: WebRequest,
    Path(id): Path<String>,
    Query(params): Query<PageDeletionParams>,
) -> Result<StatusCode, WebError> {
    let editor = page_editor(&request)?;
    if params.only_own_tenants {
        request.backends.pages.remove_own_tenants(&editor, &id).await?;
    } else {
        request.backends.pages.delete(&editor, &id).await?;
    }
    Ok(StatusCode::NO_CONTENT)
}

async fn save_notice(request: WebRequest, Path(id): Path<String>, json: Bytes) -> Result<StatusCode, WebError> {
    let notice = decode(&json)?;
    let editor = page_editor(&request)?;
    let is_stored = request.backends.pages.save_notice(&editor, &id, notice).await?;
    Ok(if is_stored { StatusCode::NO_CONTENT } else { StatusCode::ACCEPTED })
}

async fn save_update(request: WebRequest, Path(id): Path<String>, json: Bytes) -> Result<StatusCode, WebError> {
    let update: UpdateRequest = decode(&json)?;
    let editor = page_editor(&request)?;
    let is_stored = request.backends.pages.save_update(&editor, &id, update).await?;
    Ok(if is_stored { StatusCode::NO_CONTENT } else { StatusCode::ACCEPTED })
}

async fn save_maintenance(
    request: WebRequest,
    Path(id): Path<String>,
    json: Bytes,
) -> Result<(StatusCode, Json<SavedMaintenance>), WebError> {
    let plan = decode(&json)?;
    let editor = page_editor(&request)?;
    let saved = request.backends.pages.save_maintenance(&editor, &id, plan).await?;
    Ok((if saved.is_stored { StatusCode::OK } else { StatusCode::ACCEPTED }, Json(saved)))
}

async fn remove_event(
    request: WebRequest,
    Path(id): Path<String>,
    Query(params): Query<EventRemovalParams>,
) -> Result<StatusCode, WebError> {
    let editor = page_editor(&request)?;
    let is_stored = request.backends.pages.remove_event(&editor, &id, &params.event).await?;
    Ok(if is_stored { StatusCode::NO_CONTENT } else { StatusCode::ACCEPTED })
}

async fn preview_page(request: WebRequest, json: Bytes) -> Result<Json<PagePreview>, WebError> {
    let definition: PageDefinition = decode(&json)?;
    let editor = page_editor(&request)?;
    Ok(Json(request.backends.pages.preview(&editor, &definition, &request.memory).await?))
}

async fn list_choices(request: WebRequest) -> Result<Json<TenantChoices>, WebError> {
    let admitted = request.admit_one_read("applications")?;
    Ok(Json(request.backends.pages.list_choices(&admitted).await?))
}

async fn receive_change(State(pages): State<PublishedPages>, Json(change): Json<PageChange>) {
    pages.receive_change(change).await;
}

async fn share_readings(
    State(pages): State<PublishedPages>,
    Json(request): Json<ReadingsRequest>,
) -> Result<Json<Option<SharedReadings>>, WebError> {
    Ok(Json(pages.share_readings(&request)?))
}
