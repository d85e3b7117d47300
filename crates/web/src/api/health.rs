//! The statuses of applications: of one tenant for a ruler, and of many tenants for a person (`listing`).

pub mod listing;

use crate::api::dismissals::read_dismissals;
use crate::api::documents::TenantDocuments;
use crate::api::error::WebError;
use crate::api::error_marks::read_marks;
use crate::api::request::{WebBackends, WebRequest};
use axum::{Json, Router};
use control::catalog::object_name::DISMISSAL_FOLDER;
use http_server::{POST, RouteTable, wrap_routes};
use insights::{ApplicationHealth, ApplicationStatus, TenantStatus};
use model::TenantId;
use model::clock::unix_millis;
use std::collections::BTreeSet;
use std::sync::Arc;
use tenancy::{ReadAccess, TenantAccess};

/// Returns the routes by which rulers have applications judged. They are not for clients.
pub fn health_router(backends: WebBackends) -> Router {
    let routes = RouteTable::new(Arc::new(backends)).route("/health/tenants", POST, list_tenants).route(
        "/health/verdicts",
        POST,
        report_verdicts,
    );
    wrap_routes(routes.into_router(), querier::run_in_scope)
}

async fn list_tenants(request: WebRequest) -> Json<BTreeSet<TenantId>> {
    Json(request.backends.querier.list_tenants().await)
}

async fn report_verdicts(request: WebRequest) -> Result<Json<TenantStatus>, WebError> {
    let admitted = request.admit_one_read("verdicts")?;
    Ok(Json(judge_tenant(&request, &admitted, unix_millis() / 1000).await?))
}

/// Marks and dismissals are read only if they can matter, so a healthy tenant costs no request to the bucket.
async fn judge_tenant(
    request: &WebRequest,
    admitted: &TenantAccess<ReadAccess>,
    now: i64,
) -> Result<TenantStatus, WebError> {
    let WebBackends { querier, store, .. } = &*request.backends;
    let documents = TenantDocuments::new(store, DISMISSAL_FOLDER, admitted.tenant());
    let mut applications = querier.judge_applications(admitted, Vec::new(), now).await?;

    let has_errors =
        |one: &&ApplicationStatus| matches!(one.health, ApplicationHealth::Failing | ApplicationHealth::Errors);
    let with_errors = BTreeSet::from_iter(applications.iter().filter(has_errors).map(|one| &one.name));
    if !with_errors.is_empty() {
        let marks = read_marks(request, &documents).await?;
        if marks.iter().any(|mark| with_errors.contains(&mark.application)) {
            applications = querier.judge_applications(admitted, marks, now).await?;
        }
    }

    let mut dismissed = BTreeSet::new();
    let silent = Vec::from_iter(applications.iter().filter(|one| one.health == ApplicationHealth::Silent));
    if !silent.is_empty() {
        let times = read_dismissals(&documents).await?;
        for ApplicationStatus { name, details, .. } in silent {
            if details.as_ref().zip(times.get(name)).is_some_and(|(details, time)| details.last_seen <= *time) {
                dismissed.insert(name.clone());
            }
        }
    }
    applications.retain(|one| !dismissed.contains(&one.name));
    Ok(TenantStatus { applications, dismissed })
}
