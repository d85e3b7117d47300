//! Serves the stored files of a report. Visitors share the reads of the bucket, and cause no query.

use super::archive::{ClosedReport, ReportArchive, parse_serial};
use super::link_index::LinkIndex;
use crate::api::error::WebError;
use crate::api::links::link_id;
use crate::api::request::WebBackends;
use crate::html::{CONTENT_POLICY, MEDIA_TYPE, add_server_notice};
use axum::Router;
use axum::extract::{Path, Query, State};
use axum::http::{HeaderName, header};
use axum::response::{IntoResponse, Response};
use http_server::{GET, RouteTable};
use quick_cache::sync::Cache;
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// A withdrawn link works for at most this long.
const MAX_LINK_AGE: Duration = Duration::from_secs(2);
const MAX_CACHED_REPORTS: usize = 32;
/// Anyone who has seen a link can cause these reads.
const MAX_CONCURRENT_READS: usize = 4;
const UNKNOWN_LINK: WebError = WebError::NotFound("This link was withdrawn, or is incomplete.");

#[derive(Clone, Copy, Deserialize)]
pub struct FileChoice {
    #[serde(default)]
    format: ReportFormat,
}

#[derive(Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
enum ReportFormat {
    #[default]
    Html,
    Csv,
}

struct PublicReports {
    backends: Arc<WebBackends>,
    links: LinkIndex,
    read_permits: Semaphore,
    /// By the hash of the secret.
    reports: Cache<String, (Instant, Arc<ClosedReport>)>,
}

pub fn router(backends: Arc<WebBackends>) -> Router {
    let read_permits = Semaphore::new(MAX_CONCURRENT_READS);
    let public =
        PublicReports { backends, links: LinkIndex::default(), read_permits, reports: Cache::new(MAX_CACHED_REPORTS) };
    RouteTable::new(Arc::new(public)).route("/reports/{secret}", GET, show_shared_report).into_router()
}

async fn show_shared_report(
    State(public): State<Arc<PublicReports>>,
    Path(secret): Path<String>,
    Query(choice): Query<FileChoice>,
) -> Result<Response, WebError> {
    let WebBackends { settings, store, gate, .. } = &*public.backends;
    if !settings.public_links {
        return Err(WebError::LinksDisabled);
    }

    let archive = ReportArchive::new(store);
    if !public.links.may_have_link(&archive, parse_serial(&secret).ok_or(UNKNOWN_LINK)?).await? {
        return Err(UNKNOWN_LINK);
    }

    let read = async {
        let _permit = public.read_permits.acquire().await;
        let report = archive.open_link(&secret, gate.is_open()).await?;
        Ok::<_, WebError>((Instant::now(), Arc::new(report.ok_or(UNKNOWN_LINK)?)))
    };
    let key = link_id(&secret);
    public.reports.remove_if(&key, |(read, _)| read.elapsed() > MAX_LINK_AGE);
    let (_, report) = public.reports.get_or_insert_async(&key, read).await?;
    Ok(serve_file(&report, choice, &settings.notice))
}

pub fn serve_file(report: &ClosedReport, choice: FileChoice, server_notice: &str) -> Response {
    let attachment = format!("attachment; filename=report-{}.csv", report.definition.month);
    let (media_type, disposition, text) = match choice.format {
        ReportFormat::Html => (MEDIA_TYPE, "inline", add_server_notice(report.files.html.clone(), server_notice)),
        ReportFormat::Csv => ("text/csv; charset=utf-8", attachment.as_str(), report.files.csv.clone()),
    };
    let headers = [
        (header::CONTENT_TYPE, media_type),
        (header::CONTENT_DISPOSITION, disposition),
        (header::CONTENT_SECURITY_POLICY, CONTENT_POLICY),
        (header::REFERRER_POLICY, "no-referrer"),
        (HeaderName::from_static("x-robots-tag"), "noindex"),
    ];
    (headers, text).into_response()
}
