//! A tenant's dashboards, in Grafana's JSON. The server stores them as they were sent, and reads only a few keys.
//!
//! - `body` reads what a client sends: a dashboard, or Grafana's wrapper around one.
//! - `history` saves a dashboard if nobody else has changed it, and keeps its `versions`.
//! - `lease` lets the queriers save one at a time.
//! - `grafana` serves the routes that provisioning scripts call.
//! - `v2` converts Grafana's V2 format to the classic one.

mod body;
pub mod grafana;
mod history;
pub mod lease;
#[cfg(test)]
mod tests;
mod v2;
mod versions;

pub use self::v2::to_classic_dashboard;

use self::body::{DashboardBody, DashboardHead};
use self::history::{DashboardHistory, DashboardSave, SaveCondition, VersionSummary};
use self::versions::content_hash;
use crate::api::documents::{DocumentDescriptions, ListedDocument};
use crate::api::error::WebError;
use crate::api::request::WebRequest;
use axum::Json;
use axum::body::Bytes;
use axum::extract::{Path, Query};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use control::catalog::object_name::DASHBOARD_FOLDER;
use serde::Deserialize;
use serde_json::json;

const NO_SUCH_DASHBOARD: WebError = WebError::NotFound("this tenant has no such dashboard");

#[derive(Deserialize)]
pub struct DashboardSaveParams {
    message: Option<String>,
}

#[derive(Deserialize)]
pub struct DashboardReadParams {
    #[serde(default)]
    classic: bool,
}

pub async fn list_dashboards(request: WebRequest) -> Result<Json<DocumentDescriptions>, WebError> {
    let dashboards = request.readable_documents(DASHBOARD_FOLDER)?;
    let describe = |ListedDocument { id, updated, content }: ListedDocument<DashboardHead>| {
        Some(json!({ "id": id, "title": content.title, "updated": updated }))
    };
    dashboards.describe_by_title(&request.memory, describe).await.map(Json)
}

pub async fn read_dashboard(
    request: WebRequest,
    Path(id): Path<String>,
    Query(params): Query<DashboardReadParams>,
) -> Result<Response, WebError> {
    let json = request.readable_documents(DASHBOARD_FOLDER)?.read(&id).await?.ok_or(NO_SUCH_DASHBOARD)?;
    json_response(&request, &params, json)
}

pub async fn save_dashboard(
    request: WebRequest,
    Path(id): Path<String>,
    Query(params): Query<DashboardSaveParams>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<impl IntoResponse, WebError> {
    let history = editable_history(&request)?;
    let body = DashboardBody::parse(body)?;
    body.check_convertible(&request.memory)?;
    let etag = etag_of(&body.json);
    let save = DashboardSave {
        id,
        json: body.json,
        condition: header_condition(&headers)?.unwrap_or(body.condition),
        author: request.caller.name().to_owned(),
        message: body.message.or(params.message).unwrap_or_default(),
    };
    history.save(save, &request.backends.write_locks).await?;
    Ok((StatusCode::NO_CONTENT, [(header::ETAG, etag)]))
}

pub async fn delete_dashboard(request: WebRequest, Path(id): Path<String>) -> Result<StatusCode, WebError> {
    editable_history(&request)?.delete(&id, request.caller.name(), &request.backends.write_locks).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub async fn list_versions(request: WebRequest, Path(id): Path<String>) -> Result<Json<Vec<VersionSummary>>, WebError> {
    Ok(Json(readable_history(&request)?.list_versions(&id).await?))
}

pub async fn read_version(
    request: WebRequest,
    Path((id, number)): Path<(String, u64)>,
    Query(params): Query<DashboardReadParams>,
) -> Result<Response, WebError> {
    let json = readable_history(&request)?.read_version(&id, number).await?;
    json_response(&request, &params, json)
}

fn readable_history(request: &WebRequest) -> Result<DashboardHistory, WebError> {
    Ok(DashboardHistory::new(&request.backends.store, &request.readable_tenant(DASHBOARD_FOLDER)?))
}

fn editable_history(request: &WebRequest) -> Result<DashboardHistory, WebError> {
    Ok(DashboardHistory::new(&request.backends.store, &request.editable_documents(DASHBOARD_FOLDER)?.tenant))
}

/// The `ETag` is that of the stored dashboard, so that a converted one can be saved in its place.
fn json_response(request: &WebRequest, params: &DashboardReadParams, stored: Bytes) -> Result<Response, WebError> {
    let headers = [(header::CONTENT_TYPE, "application/json".to_owned()), (header::ETAG, etag_of(&stored))];
    let json = if params.classic { to_classic_dashboard(stored, &request.memory)? } else { stored };
    Ok((headers, json).into_response())
}

fn etag_of(json: &[u8]) -> String {
    format!("\"{:032x}\"", content_hash(json))
}

fn header_condition(headers: &HeaderMap) -> Result<Option<SaveCondition>, WebError> {
    match (headers.get(header::IF_MATCH), headers.get(header::IF_NONE_MATCH)) {
        (None, None) => Ok(None),
        (None, Some(any)) if any == "*" => Ok(Some(SaveCondition::Absent)),
        (Some(etag), None) if let Some(hash) = etag.to_str().ok().and_then(parse_etag) => {
            Ok(Some(SaveCondition::Content(hash)))
        }
        _ => Err(WebError::Invalid("send either If-Match with one ETag of this dashboard, or If-None-Match: *".into())),
    }
}

/// Proxies that compress a response mark its tag as weak, or append the encoding to it.
fn parse_etag(etag: &str) -> Option<u128> {
    let hash = etag.trim_start_matches("W/").trim_matches('"').split('-').next()?;
    u128::from_str_radix(hash, 16).ok()
}
