//! The errors that a tenant has marked as resolved or ignored.

use crate::api::error::WebError;
use crate::api::request::{WebRequest, decode};
use axum::Json;
use axum::body::Bytes;
use axum::http::StatusCode;
use insights::ErrorMark;
use serde::Serialize;

#[derive(Serialize)]
pub struct MarkListing {
    marks: Vec<ErrorMark>,
}

pub async fn list_marks(request: WebRequest) -> Result<Json<MarkListing>, WebError> {
    let tenant = request.readable_tenant("dismissals")?;
    Ok(Json(MarkListing { marks: request.backends.judge.list_marks(&tenant, &request.memory).await? }))
}

pub async fn change_mark(request: WebRequest, json: Bytes) -> Result<StatusCode, WebError> {
    let tenant = request.editable_tenant()?;
    request.backends.judge.change_mark(&tenant, decode(&json)?).await?;
    Ok(StatusCode::NO_CONTENT)
}
