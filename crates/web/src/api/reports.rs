//! Monthly reports: what projects served, used and cost.
//!
//! A `definition` names a `month` and its projects. `collect` reads their `totals` into the report's `content`, which
//! `page` and `csv` render. Closing puts these two files into the `archive`, so a later release serves the same bytes.
//! `public` shows them to whoever has the link.

mod archive;
mod collect;
mod content;
mod csv;
mod definition;
mod link_index;
mod month;
mod page;
mod public;
#[cfg(test)]
mod tests;
mod totals;

use crate::api::documents::MAX_CONCURRENT_READS;
use crate::api::error::WebError;
use crate::api::request::{WebBackends, WebRequest};
use crate::api::shared_documents::{check_manages_all, was_deleted_since};
use access::accounts::latest_expiry;
use access::gate::AccessError;
use archive::{ClosedReport, ReportArchive, ReportFiles, ReportId, StoredReport, owner_hash};
use axum::body::Bytes;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use axum::response::Response;
use axum::{Json, Router};
use collect::collect_report;
use content::{ProjectContent, ReportContent};
use definition::ReportDefinition;
use futures::{StreamExt, TryStreamExt, stream};
use http_server::{DELETE, GET, POST, PUT, RouteTable};
use model::clock::unix_millis;
use public::{FileChoice, serve_file};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use tenancy::TenantRight;

const MAX_LISTED_REPORTS: usize = 50;
/// About the size of the largest report, in memory and as JSON.
const REPORT_BYTES: u64 = 1 << 20;
/// Also the answer to callers without the rights, who must not learn that a report exists.
const UNKNOWN_REPORT: WebError = WebError::NotFound("there is no such report");

#[derive(Serialize)]
struct ReportDraft {
    #[serde(flatten)]
    files: ReportFiles,
    obstacles: Vec<String>,
}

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

/// Returns the page and the CSV file of a definition whose projects have no data. For fuzzing.
#[doc(hidden)]
pub fn render_empty_report(json: &[u8]) -> Option<(String, String)> {
    let mut content = ReportContent::new(ReportDefinition::parse(json).ok()?, Default::default(), 0);
    for project in &content.definition.projects {
        content.projects.push(ProjectContent { name: project.name.clone(), ..ProjectContent::default() });
    }
    let ReportFiles { html, csv } = render_files(&content);
    Some((html, csv))
}

fn render_files(content: &ReportContent) -> ReportFiles {
    ReportFiles { html: page::render_page(content), csv: csv::render_csv(content) }
}

async fn preview_report(request: WebRequest, json: Bytes) -> Result<Json<ReportDraft>, WebError> {
    let definition = ReportDefinition::parse(&json)?;
    let grants = request.grants()?;
    if let Some(tenant) = definition.tenants().find(|tenant| !grants.allows(tenant, TenantRight::Read)) {
        return Err(AccessError::Forbidden(format!("this needs the right read for the tenant {tenant}")).into());
    }

    request.memory.charge(REPORT_BYTES)?;
    let (content, obstacles) = collect_report(&request.backends, definition, unix_millis()).await?;
    Ok(Json(ReportDraft { files: render_files(&content), obstacles }))
}

async fn close_report(request: WebRequest, json: Bytes) -> Result<Json<ReportSummary>, WebError> {
    let definition = ReportDefinition::parse(&json)?;
    check_rights(&request, &definition)?;

    request.memory.charge(REPORT_BYTES)?;
    let (mut content, obstacles) = collect_report(&request.backends, definition, unix_millis()).await?;
    if !obstacles.is_empty() {
        return Err(WebError::Conflict(format!("The report cannot be closed yet. {}", obstacles.join(" "))));
    }

    content.is_closed = true;
    let report = ClosedReport::new(&content, render_files(&content));
    request.caller.recheck(&report.definition.owner(), TenantRight::Manage)?;
    let id = ReportArchive::new(&request.backends.store).add(report.clone()).await?;
    telemetry::audit("report closed", request.caller.name(), format_args!("{id}"));
    Ok(Json(summarize(&id, report, None)))
}

async fn list_reports(
    request: WebRequest,
    Query(params): Query<ReportListingParams>,
) -> Result<Json<ReportListing>, WebError> {
    let grants = request.grants()?;
    let mut ids = ReportArchive::new(&request.backends.store).list().await?;
    if !grants.allows_everywhere(TenantRight::Manage) {
        let managed = grants.tenants.keys().filter(|tenant| grants.allows(tenant, TenantRight::Manage));
        let owners = BTreeSet::from_iter(managed.map(owner_hash));
        ids.retain(|id| owners.contains(&id.owner));
    }
    if let Some(before) = &params.before {
        ids.retain(|id| id.to_string().as_str() < before.as_str());
    }
    let next = (ids.len() > MAX_LISTED_REPORTS).then(|| ids[MAX_LISTED_REPORTS - 1].to_string());
    ids.truncate(MAX_LISTED_REPORTS);

    request.memory.charge(REPORT_BYTES * ids.len().min(MAX_CONCURRENT_READS) as u64)?;
    let reads = Vec::from_iter(ids.iter().map(|id| read_summary(&request, id)));
    let summaries: Vec<_> = stream::iter(reads).buffered(MAX_CONCURRENT_READS).try_collect().await?;
    Ok(Json(ReportListing { reports: summaries.into_iter().flatten().collect(), next }))
}

async fn read_summary(request: &WebRequest, id: &ReportId) -> Result<Option<ReportSummary>, WebError> {
    let Some(report) = read_managed(request, id).await? else { return Ok(None) };
    let link = ReportArchive::new(&request.backends.store).read_link(id.serial).await?;
    let valid_link = link.filter(|link| link.is_valid(request.backends.gate.is_open()));
    Ok(Some(summarize(id, report, valid_link.map(|link| link.secret))))
}

fn summarize(id: &ReportId, report: ClosedReport, secret: Option<String>) -> ReportSummary {
    ReportSummary { id: id.to_string(), definition: report.definition, closed: report.closed_ms / 1000, secret }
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
    let archive = ReportArchive::new(&request.backends.store);
    let id = match ReportId::parse(&id) {
        // Whoever manages all tenants can also delete a report that cannot be read.
        Some(id) if check_manages_all(&request, []).is_ok() && archive.list().await?.contains(&id) => id,
        _ => find_managed(&request, &id).await?.0,
    };

    archive.delete(id).await?;
    telemetry::audit("report deleted", request.caller.name(), format_args!("{id}"));
    Ok(StatusCode::NO_CONTENT)
}

async fn share_report(request: WebRequest, Path(id): Path<String>) -> Result<Json<ReportSummary>, WebError> {
    let (id, report) = find_managed(&request, &id).await?;
    let WebBackends { settings, store, gate, .. } = &*request.backends;
    if !settings.public_links {
        return Err(WebError::LinksDisabled);
    }
    if let Some(creator) = request.caller.credential()
        && latest_expiry(&gate.store.table(), creator).is_some()
    {
        let text = "your token expires, so it cannot create a link that would outlast it; sign in as a person";
        return Err(AccessError::Forbidden(text.into()).into());
    }

    let secret = ReportArchive::new(store).share(id, gate.is_open()).await?;
    telemetry::audit("report shared", request.caller.name(), format_args!("{id}"));
    Ok(Json(summarize(&id, report, Some(secret))))
}

async fn withdraw_link(request: WebRequest, Path(id): Path<String>) -> Result<StatusCode, WebError> {
    let (id, _) = find_managed(&request, &id).await?;
    ReportArchive::new(&request.backends.store).withdraw(id).await?;
    telemetry::audit("link to a report withdrawn", request.caller.name(), format_args!("{id}"));
    Ok(StatusCode::NO_CONTENT)
}

/// These are the rights of a link to use and cost.
fn check_rights(request: &WebRequest, definition: &ReportDefinition) -> Result<(), WebError> {
    check_manages_all(request, definition.tenants())?;
    if check_manages_all(request, [&definition.owner()]).is_err() {
        let text = "a report on several tenants also needs the rights read and manage for the tenant ouro";
        return Err(AccessError::Forbidden(text.into()).into());
    }
    Ok(())
}

async fn find_managed(request: &WebRequest, id: &str) -> Result<(ReportId, ClosedReport), WebError> {
    let id = ReportId::parse(id).ok_or(UNKNOWN_REPORT)?;
    request.memory.charge(REPORT_BYTES)?;
    Ok((id, read_managed(request, &id).await?.ok_or(UNKNOWN_REPORT)?))
}

/// Another team may get the name of a deleted tenant, so its reports are left to those who manage all tenants.
async fn read_managed(request: &WebRequest, id: &ReportId) -> Result<Option<ClosedReport>, WebError> {
    let stored = ReportArchive::new(&request.backends.store).read(id).await?;
    let Some(StoredReport { report, has_owner }) = stored else { return Ok(None) };
    let manages_every_tenant = check_manages_all(request, []).is_ok();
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
