//! The applications whose tiles a tenant has dismissed.

use crate::api::error::WebError;
use crate::api::request::{WebRequest, decode};
use axum::Json;
use axum::body::Bytes;
use axum::http::StatusCode;
use judge::DismissalTimes;

pub async fn list_dismissals(request: WebRequest) -> Result<Json<DismissalTimes>, WebError> {
    let tenant = request.readable_tenant("dismissals")?;
    Ok(Json(request.backends.judge.list_dismissals(&tenant, &request.memory).await?))
}

pub async fn change_dismissal(request: WebRequest, json: Bytes) -> Result<StatusCode, WebError> {
    let tenant = request.editable_tenant()?;
    request.backends.judge.change_dismissal(&tenant, decode(&json)?).await?;
    Ok(StatusCode::NO_CONTENT)
}
