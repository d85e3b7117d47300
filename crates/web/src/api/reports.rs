//! The routes of monthly reports, and who may call them. `public` has the route of their links.

mod public;

use crate::api::error::WebError;
use crate::api::request::{WebBackends, WebRequest, decode};
use access::accounts::LastingOwner;
use access::gate::AccessError;
use axum::body::Bytes;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use axum::response::Response;
use axum::{Json, Router};
use documents::was_deleted_since;
use futures::{StreamExt, TryStreamExt, stream};
use http_server::{DELETE, GET, POST, PUT, RouteTable};
use public::{FileChoice, serve_file};
use reports::{
    ClosedReport, ReportArchive, ReportBackends, ReportDefinition, ReportDraft, ReportError, ReportId, StoredReport,
};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use tenancy::TenantRight;
use usage::UsageViewer;

const MAX_CONCURRENT_READS: usize = 8;
/// About the size of the largest report, in memory and as JSON.
const REPORT_BYTES: u64 = 1 << 20;

#[derive(Serialize)]
struct ReportSummary {
    id: String,
    definition: ReportDefinition,
    /// Unix seconds.
    closed: i64,
    secret: Option<String>,
}

#[derive(Serialize)]
struct ReportListing {
    reports: Vec<ReportSummary>,
    next: Option<String>,
}

#[derive(Deserialize)]
struct ReportListingParams {
    before: Option<String>,
}

pub fn router(backends: Arc<WebBackends>) -> Router {
    RouteTable::new(backends.clone())
        .route("/api/v1/ouro/reports", GET, list_reports)
        .route("/api/v1/ouro/reports", POST, close_report)
        .route("/api/v1/ouro/reports/draft", POST, preview_report)
        .route("/api/v1/ouro/reports/{id}", GET, show_report)
        .route("/api/v1/ouro/reports/{id}", DELETE, delete_report)
        .route("/api/v1/ouro/reports/{id}/link", PUT, share_report)
        .route("/api/v1/ouro/reports/{id}/link", DELETE, withdraw_link)
        .into_router()
        .merge(public::router(backends))
}

fn report_backends(backends: &WebBackends, viewer: UsageViewer) -> ReportBackends<'_> {
    ReportBackends {
        documents: &backends.documents,
        querier: &backends.querier,
        services: &backends.services,
        store: &backends.store,
        installations: &backends.installations,
        prices: &backends.settings.prices,
        hosting_prices: backends.settings.hosting_prices,
        viewer,
        are_requests_counted: backends.settings.usage_by_application,
        old_member: backends.pages.find_old_member(),
    }
}

async fn preview_report(request: WebRequest, json: Bytes) -> Result<Json<ReportDraft>, WebError> {
    let definition = decode::<ReportDefinition>(&json)?.checked()?;
    let grants = request.grants()?;
    if let Some(tenant) = definition.tenants().find(|tenant| !grants.allows(tenant, TenantRight::Read)) {
        return Err(AccessError::Forbidden(format!("this needs the right read for the tenant {tenant}")).into());
    }

    request.memory.charge(REPORT_BYTES)?;
    let backends = report_backends(&request.backends, UsageViewer::of(&grants));
    Ok(Json(reports::draft_report(&backends, definition).await?))
}

async fn close_report(request: WebRequest, json: Bytes) -> Result<Json<ReportSummary>, WebError> {
    let definition = decode::<ReportDefinition>(&json)?.checked()?;
    check_rights(&request, &definition)?;

    request.memory.charge(REPORT_BYTES)?;
    let backends = report_backends(&request.backends, UsageViewer::of(&request.grants()?));
    let report = reports::close_report(&backends, definition).await?;
    request.caller.recheck(&report.definition.owner(), TenantRight::Manage)?;
    let id = reports::add_report(&request.backends.documents, &report).await?;
    telemetry::audit("report closed", request.caller.name(), format_args!("{id}"));
    Ok(Json(summarize(&id, report, None)))
}

async fn list_reports(
    request: WebRequest,
    Query(params): Query<ReportListingParams>,
) -> Result<Json<ReportListing>, WebError> {
    let grants = request.grants()?;
    let archive = ReportArchive::open(&request.backends.documents).await?;
    let (ids, next) = archive.list_page(&grants, params.before.as_deref()).await?;

    request.memory.charge(REPORT_BYTES * ids.len().min(MAX_CONCURRENT_READS) as u64)?;
    let reads = Vec::from_iter(ids.iter().map(|id| read_summary(&request, &archive, id)));
    let summaries: Vec<_> = stream::iter(reads).buffered(MAX_CONCURRENT_READS).try_collect().await?;
    Ok(Json(ReportListing { reports: summaries.into_iter().flatten().collect(), next }))
}

async fn read_summary(
    request: &WebRequest,
    archive: &ReportArchive,
    id: &ReportId,
) -> Result<Option<ReportSummary>, WebError> {
    let Some(report) = read_managed(request, archive, id).await? else { return Ok(None) };
    let secret = archive.read_secret(id, request.backends.gate.is_open()).await?;
    Ok(Some(summarize(id, report, secret)))
}

fn summarize(id: &ReportId, report: ClosedReport, secret: Option<String>) -> ReportSummary {
    let closed = report.closed_ms / 1000;
    ReportSummary { id: id.to_string(), definition: report.into_definition(), closed, secret }
}

async fn show_report(
    request: WebRequest,
    Path(id): Path<String>,
    Query(choice): Query<FileChoice>,
) -> Result<Response, WebError> {
    let (_, report) = find_managed(&request, &id).await?;
    Ok(serve_file(&report, choice, &request.backends.settings.notice))
}

async fn delete_report(request: WebRequest, Path(id): Path<String>) -> Result<StatusCode, WebError> {
    let archive = ReportArchive::open(&request.backends.documents).await?;
    let id = match ReportId::parse(&id) {
        // Whoever manages all tenants can also delete a report that cannot be read.
        Some(id) if request.check_manages_all([]).is_ok() && archive.list().contains(&id) => id,
        _ => find_managed(&request, &id).await?.0,
    };

    reports::delete_report(&request.backends.documents, id).await?;
    telemetry::audit("report deleted", request.caller.name(), format_args!("{id}"));
    Ok(StatusCode::NO_CONTENT)
}

async fn share_report(request: WebRequest, Path(id): Path<String>) -> Result<Json<ReportSummary>, WebError> {
    let (id, report) = find_managed(&request, &id).await?;
    let WebBackends { settings, documents, gate, .. } = &*request.backends;
    if !settings.public_links {
        return Err(WebError::LinksDisabled);
    }
    LastingOwner::of_caller(gate, &request.caller)?.check_permanent()?;

    let secret = reports::share_report(documents, id, gate.is_open()).await?;
    telemetry::audit("report shared", request.caller.name(), format_args!("{id}"));
    Ok(Json(summarize(&id, report, Some(secret))))
}

async fn withdraw_link(request: WebRequest, Path(id): Path<String>) -> Result<StatusCode, WebError> {
    let (id, _) = find_managed(&request, &id).await?;
    reports::withdraw_link(&request.backends.documents, id).await?;
    telemetry::audit("link to a report withdrawn", request.caller.name(), format_args!("{id}"));
    Ok(StatusCode::NO_CONTENT)
}

/// These are the rights of a link to use and cost.
fn check_rights(request: &WebRequest, definition: &ReportDefinition) -> Result<(), WebError> {
    request.check_manages_all(definition.tenants())?;
    if request.check_manages_all([&definition.owner()]).is_err() {
        let text = "a report on several tenants also needs the rights read and manage for the tenant ouro";
        return Err(AccessError::Forbidden(text.into()).into());
    }
    Ok(())
}

async fn find_managed(request: &WebRequest, id: &str) -> Result<(ReportId, ClosedReport), WebError> {
    let id = ReportId::parse(id).ok_or(ReportError::UnknownReport)?;
    request.memory.charge(REPORT_BYTES)?;
    let archive = ReportArchive::open(&request.backends.documents).await?;
    Ok((id, read_managed(request, &archive, &id).await?.ok_or(ReportError::UnknownReport)?))
}

/// Another team may get the name of a deleted tenant, so its reports are left to those who manage all tenants.
async fn read_managed(
    request: &WebRequest,
    archive: &ReportArchive,
    id: &ReportId,
) -> Result<Option<ClosedReport>, WebError> {
    let stored = archive.read(id).await?;
    let Some(StoredReport { report, has_owner }) = stored else { return Ok(None) };
    let manages_every_tenant = request.check_manages_all([]).is_ok();
    if manages_every_tenant {
        return Ok(Some(report));
    }
    if !has_owner || check_rights(request, &report.definition).is_err() {
        return Ok(None);
    }

    let catalog = request.backends.querier.newest_catalog().await?;
    if report.definition.tenants().any(|tenant| was_deleted_since(&catalog, tenant, report.closed_ms)) {
        return Ok(None);
    }
    Ok(Some(report))
}
