//! The statuses of applications: of one tenant for a ruler, and of many tenants for a person (`listing`).

pub mod listing;

use crate::api::dismissals::read_dismissals;
use crate::api::documents::TenantDocuments;
use crate::api::error::WebError;
use crate::api::error_marks::read_marks;
use crate::api::objectives::read_objectives;
use crate::api::request::{WebBackends, WebRequest};
use axum::{Json, Router};
use control::catalog::object_name::DISMISSAL_FOLDER;
use http_server::{POST, RouteTable, wrap_routes};
use insights::{ApplicationHealth, ApplicationStatus, AvailabilityObjective, BurnEvidence, BurnVerdicts, TenantStatus};
use model::TenantId;
use model::clock::unix_millis;
use std::collections::{BTreeMap, BTreeSet};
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
    let now = unix_millis() / 1000;
    let mut status = judge_tenant(&request, &admitted, now).await?;
    match judge_budgets(&request, admitted.tenant(), &status.applications, now).await {
        Ok(burns) => status.burns = Some(burns),
        Err(error) => tracing::warn!(tenant = %admitted.tenant(), %error, "failed to read the objectives; will retry"),
    }
    Ok(Json(status))
}

/// Reads the objectives only if they can matter.
async fn judge_budgets(
    request: &WebRequest,
    tenant: &TenantId,
    applications: &[ApplicationStatus],
    now: i64,
) -> Result<BurnVerdicts, WebError> {
    let mut objectives = None;
    if applications.iter().any(|status| BurnEvidence::new(status, now).needs_objective()) {
        let read = read_objectives(&request.backends.store, tenant);
        objectives = Some(request.backends.objectives.read_unless_absent(tenant, read).await?);
    }

    let mut burns = BurnVerdicts::new();
    for status in applications {
        let objective = match &objectives {
            Some(objectives) => objectives.get(&status.name),
            None => Some(&AvailabilityObjective::STRICTEST),
        };
        if let Some(verdict) = objective.and_then(|objective| BurnEvidence::new(status, now).judge(objective)) {
            burns.insert(status.name.clone(), verdict);
        }
    }
    Ok(burns)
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
            let marked = querier.judge_applications(admitted, marks, now).await?;
            applications = keep_muted_requests(marked, &applications);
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
    Ok(TenantStatus { applications, dismissed, burns: None })
}

/// A failed request spends the error budget even if its error is ignored.
fn keep_muted_requests(mut marked: Vec<ApplicationStatus>, unmarked: &[ApplicationStatus]) -> Vec<ApplicationStatus> {
    let unmarked = BTreeMap::from_iter(unmarked.iter().map(|one| (&one.name, &one.details)));
    for status in &mut marked {
        if let Some(details) = &mut status.details
            && let Some(Some(original)) = unmarked.get(&status.name)
        {
            details.recent_requests = original.recent_requests;
        }
    }
    marked
}
