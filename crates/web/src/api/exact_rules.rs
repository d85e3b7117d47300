//! The routes by which rulers report exact rules, and ask how far these are counted.

use crate::api::error::WebError;
use crate::api::request::{WebBackends, WebRequest};
use axum::body::Bytes;
use axum::{Json, Router};
use control::catalog::counts::{CountDefinition, CountDefinitions, CountStatus};
use http_server::{POST, RouteTable};
use model::TenantId;
use model::clock::unix_millis;
use std::collections::BTreeMap;
use std::sync::Arc;
use tenancy::TenantRight;

/// These routes are not for clients.
pub fn exact_rule_router(backends: Arc<WebBackends>) -> Router {
    RouteTable::new(backends)
        .route("/counts/rules", POST, list_rules)
        .route("/counts/define", POST, define_rules)
        .route("/counts/status", POST, list_statuses)
        .into_router()
}

async fn list_rules(request: WebRequest) -> Result<Json<BTreeMap<TenantId, CountDefinitions>>, WebError> {
    let catalog = request.backends.counts.catalog().await?;
    Ok(Json(counts::list_rules(&catalog)))
}

async fn define_rules(request: WebRequest, body: Bytes) -> Result<(), WebError> {
    let tenant = named_tenant(&request)?;
    Ok(request.backends.counts.define_rules(&tenant, serde_json::from_slice(&body)?).await?)
}

async fn list_statuses(
    request: WebRequest,
) -> Result<Json<BTreeMap<String, (CountDefinition, CountStatus)>>, WebError> {
    let tenant = named_tenant(&request)?;
    let catalog = request.backends.counts.catalog().await?;
    Ok(Json(counts::rule_statuses(&catalog, &tenant, unix_millis())))
}

fn named_tenant(request: &WebRequest) -> Result<TenantId, WebError> {
    match &*request.caller.select_tenants(TenantRight::Manage)? {
        [only] => Ok(only.clone()),
        _ => Err(WebError::Invalid("exact rules belong to one tenant".into())),
    }
}
