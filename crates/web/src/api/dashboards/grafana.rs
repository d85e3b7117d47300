//! The routes of Grafana's HTTP API with which scripts provision dashboards.

use super::{editable_dashboards, readable_dashboards};
use crate::api::error::WebError;
use crate::api::request::WebRequest;
use axum::Json;
use axum::body::Bytes;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use dashboards::{DashboardBody, DashboardSearch, DocumentDescriptions, GrafanaDashboard};
use serde_json::{Value, json};

/// An error as Grafana's clients read it: JSON with a `message`.
pub struct GrafanaApiError(WebError);

impl<E: Into<WebError>> From<E> for GrafanaApiError {
    fn from(error: E) -> GrafanaApiError {
        GrafanaApiError(error.into())
    }
}

impl IntoResponse for GrafanaApiError {
    fn into_response(self) -> Response {
        let mut body = json!({ "message": self.0.to_string() });
        let status = self.0.into_response().status();
        if status == StatusCode::PRECONDITION_FAILED {
            body["status"] = "version-mismatch".into();
        }
        (status, Json(body)).into_response()
    }
}

pub async fn save_dashboard(request: WebRequest, body: Bytes) -> Result<Json<Value>, GrafanaApiError> {
    let dashboards = editable_dashboards(&request)?;
    let body = DashboardBody::parse_wrapped(&body)?;
    Ok(Json(dashboards.save_as_grafana(body, request.caller.name(), &request.memory).await?))
}

pub async fn read_dashboard(
    request: WebRequest,
    Path(uid): Path<String>,
) -> Result<Json<GrafanaDashboard>, GrafanaApiError> {
    Ok(Json(readable_dashboards(&request)?.read_as_grafana(&uid, &request.memory).await?))
}

pub async fn delete_dashboard(request: WebRequest, Path(uid): Path<String>) -> Result<Json<Value>, GrafanaApiError> {
    let dashboards = editable_dashboards(&request)?;
    Ok(Json(dashboards.delete_as_grafana(&uid, request.caller.name(), &request.memory).await?))
}

pub async fn search_dashboards(
    request: WebRequest,
    Query(params): Query<Vec<(String, String)>>,
) -> Result<Json<DocumentDescriptions>, GrafanaApiError> {
    let dashboards = readable_dashboards(&request)?;
    let search = DashboardSearch::parse(params)?;
    Ok(Json(dashboards.search(&search, &request.memory).await?))
}
