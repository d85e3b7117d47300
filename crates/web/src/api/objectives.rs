//! The routes of objectives and their error budgets.

use crate::api::error::WebError;
use crate::api::request::{WebRequest, decode};
use axum::Json;
use axum::body::Bytes;
use axum::http::StatusCode;
use insights::TenantObjectives;
use serde::Serialize;
use services::objectives::{self, ErrorBudget, read_objectives};

#[derive(Serialize)]
pub struct ObjectiveListing {
    objectives: TenantObjectives,
}

#[derive(Serialize)]
pub struct BudgetListing {
    budgets: Vec<ErrorBudget>,
}

pub async fn list_objectives(request: WebRequest) -> Result<Json<ObjectiveListing>, WebError> {
    let tenant = request.readable_tenant("objectives")?;
    let view = request.backends.documents.current().await?;
    Ok(Json(ObjectiveListing { objectives: read_objectives(&view, &tenant).await? }))
}

pub async fn change_objective(request: WebRequest, json: Bytes) -> Result<StatusCode, WebError> {
    let tenant = request.editable_tenant()?;
    objectives::change_objective(&request.backends.documents, &tenant, decode(&json)?).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub async fn list_budgets(request: WebRequest) -> Result<Json<BudgetListing>, WebError> {
    let admitted = request.admit_one_read("objectives")?;
    let view = request.backends.documents.current().await?;
    let saved = read_objectives(&view, admitted.tenant()).await?;
    let budgets = objectives::list_budgets(&request.backends.services, &admitted, saved).await?;
    Ok(Json(BudgetListing { budgets }))
}
