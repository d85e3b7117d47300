//! The statuses of applications: of one tenant for a ruler, and of many tenants for a person.

use crate::api::error::WebError;
use crate::api::request::{WebBackends, WebRequest};
use axum::extract::Query;
use axum::http::HeaderMap;
use axum::{Json, Router};
use http_server::{POST, RouteTable, wrap_routes};
use insights::TenantStatus;
use judge::HealthListing;
use model::TenantId;
use model::clock::unix_millis;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// A slow source in another tenant must not cost this one its verdicts. It ends before a read would fall back to the heads,
/// which lack the long windows.
const SERVICE_BUDGET_TIMEOUT: Duration = Duration::from_secs(5);
/// A querier that has just started may wait for its documents, and judging must go on without them.
const SERVICE_LISTING_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Deserialize)]
pub struct ListingParams {
    /// Unix seconds.
    time: Option<u32>,
}

impl ListingParams {
    fn judged_second(&self) -> i64 {
        (unix_millis() / 1000).min(self.time.map_or(i64::MAX, i64::from))
    }
}

/// Returns the routes by which rulers have applications judged. They are not for clients.
pub fn health_router(backends: Arc<WebBackends>) -> Router {
    let routes = RouteTable::new(backends).route("/health/tenants", POST, list_tenants).route(
        "/health/verdicts",
        POST,
        report_verdicts,
    );
    wrap_routes(routes.into_router(), querier::run_in_scope)
}

async fn list_tenants(request: WebRequest) -> Json<BTreeSet<TenantId>> {
    let mut tenants = request.backends.querier.list_tenants().await;
    let declaring = tokio::time::timeout(SERVICE_LISTING_TIMEOUT, request.backends.services.list_declaring_tenants());
    match declaring.await {
        Ok(Ok(declaring)) => tenants.extend(declaring),
        outcome => tracing::warn!(?outcome, "failed to list the tenants of services; judging only those with rows"),
    }
    Json(tenants)
}

async fn report_verdicts(request: WebRequest) -> Result<Json<TenantStatus>, WebError> {
    let admitted = request.admit_one_read("verdicts")?;
    let now_ms = unix_millis();
    let mut status = request.backends.judge.judge_round(&admitted, &request.memory, now_ms / 1000).await?;
    let tenant = admitted.tenant();
    let judging = objectives::judge_service_budgets(&request.backends.services, tenant, &mut status, now_ms);
    let outcome = tokio::time::timeout(SERVICE_BUDGET_TIMEOUT, judging).await;
    if !matches!(outcome, Ok(Ok(()))) {
        tracing::warn!(%tenant, ?outcome, "failed to judge the budgets of services; their alerts stay as they are");
        status.burns = None;
    }
    Ok(Json(status))
}

pub async fn list_named_tenants(
    request: WebRequest,
    Query(params): Query<ListingParams>,
) -> Result<Json<HealthListing>, WebError> {
    let admitted = tenancy::admit_reads(request.backends.gate.store.limits(), &request.caller)?;
    Ok(Json(request.backends.judge.list_health(admitted, request.memory, params.judged_second()).await))
}

pub async fn list_all_tenants(
    request: WebRequest,
    Query(params): Query<ListingParams>,
) -> Result<(HeaderMap, Json<HealthListing>), WebError> {
    let (tenants, headers) = request.list_readable_tenants().await?;
    let limits = request.backends.gate.store.limits();
    let mut admitted = Vec::new();
    for tenant in tenants {
        admitted.push(counts::admit_trusted_read(limits, &tenant)?);
    }
    Ok((headers, Json(request.backends.judge.list_health(admitted, request.memory, params.judged_second()).await)))
}
