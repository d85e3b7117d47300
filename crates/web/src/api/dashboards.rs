//! The routes of a tenant's dashboards. `grafana` has those that provisioning scripts call.

pub mod grafana;

use crate::api::error::WebError;
use crate::api::request::WebRequest;
use axum::Json;
use axum::body::Bytes;
use axum::extract::{Path, Query};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use dashboards::{
    DashboardBody, DashboardSave, DocumentDescriptions, SaveCondition, TenantDashboards, VersionSummary, content_hash,
    disambiguate_queries, to_classic_dashboard,
};
use serde::Deserialize;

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
    Ok(Json(readable_dashboards(&request)?.list(&request.memory).await?))
}

pub async fn read_dashboard(
    request: WebRequest,
    Path(id): Path<String>,
    Query(params): Query<DashboardReadParams>,
) -> Result<Response, WebError> {
    let json = readable_dashboards(&request)?.read(&id).await?;
    json_response(&request, &params, json)
}

pub async fn save_dashboard(
    request: WebRequest,
    Path(id): Path<String>,
    Query(params): Query<DashboardSaveParams>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<impl IntoResponse, WebError> {
    let dashboards = editable_dashboards(&request)?;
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
    dashboards.save(save).await?;
    Ok((StatusCode::NO_CONTENT, [(header::ETAG, etag)]))
}

pub async fn delete_dashboard(request: WebRequest, Path(id): Path<String>) -> Result<StatusCode, WebError> {
    editable_dashboards(&request)?.delete(&id, request.caller.name(), &request.memory).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub async fn list_versions(request: WebRequest, Path(id): Path<String>) -> Result<Json<Vec<VersionSummary>>, WebError> {
    Ok(Json(readable_dashboards(&request)?.list_versions(&id).await?))
}

pub async fn read_version(
    request: WebRequest,
    Path((id, number)): Path<(String, u64)>,
    Query(params): Query<DashboardReadParams>,
) -> Result<Response, WebError> {
    let json = readable_dashboards(&request)?.read_version(&id, number).await?;
    json_response(&request, &params, json)
}

fn readable_dashboards(request: &WebRequest) -> Result<TenantDashboards, WebError> {
    Ok(TenantDashboards::new(&request.backends.documents, request.readable_tenant("dashboards")?))
}

fn editable_dashboards(request: &WebRequest) -> Result<TenantDashboards, WebError> {
    Ok(TenantDashboards::new(&request.backends.documents, request.editable_tenant()?))
}

/// The `ETag` is that of the stored dashboard, so that a converted one can be saved in its place.
fn json_response(request: &WebRequest, params: &DashboardReadParams, stored: Bytes) -> Result<Response, WebError> {
    let headers = [(header::CONTENT_TYPE, "application/json".to_owned()), (header::ETAG, etag_of(&stored))];
    let stored = disambiguate_queries(stored);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_etag_survives_proxies() {
        assert_eq!(["\"1f\"", "W/\"1f\"", "\"1f-gzip\"", "*"].map(parse_etag), [Some(31), Some(31), Some(31), None]);
    }
}
