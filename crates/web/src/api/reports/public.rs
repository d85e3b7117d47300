//! Serves the stored files of a report.

use crate::api::error::WebError;
use crate::api::request::WebBackends;
use axum::Router;
use axum::extract::{Path, Query, State};
use axum::http::{HeaderName, header};
use axum::response::{IntoResponse, Response};
use http_server::{GET, RouteTable};
use page_html::{CONTENT_POLICY, MEDIA_TYPE, add_server_notice};
use reports::{ClosedReport, SharedReports};
use serde::Deserialize;
use std::sync::Arc;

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
    Json,
}

struct PublicReports {
    backends: Arc<WebBackends>,
    reports: SharedReports,
}

pub fn router(backends: Arc<WebBackends>) -> Router {
    let public = PublicReports { reports: SharedReports::new(&backends.documents), backends };
    RouteTable::new(Arc::new(public)).route("/reports/{secret}", GET, show_shared_report).into_router()
}

async fn show_shared_report(
    State(public): State<Arc<PublicReports>>,
    Path(secret): Path<String>,
    Query(choice): Query<FileChoice>,
) -> Result<Response, WebError> {
    let WebBackends { settings, gate, .. } = &*public.backends;
    if !settings.public_links {
        return Err(WebError::LinksDisabled);
    }

    let report = public.reports.open_link(&secret, gate.is_open()).await?;
    Ok(serve_file(&report, choice, &settings.notice))
}

pub fn serve_file(report: &ClosedReport, choice: FileChoice, server_notice: &str) -> Response {
    let attachment = format!("attachment; filename=report-{}.csv", report.definition.month);
    let (media_type, disposition, text) = match choice.format {
        ReportFormat::Html => (MEDIA_TYPE, "inline", add_server_notice(report.files.html.clone(), server_notice)),
        ReportFormat::Csv => ("text/csv; charset=utf-8", attachment.as_str(), report.files.csv.clone()),
        ReportFormat::Json => (
            "application/json",
            "inline",
            serde_json::to_string(&reports::PublishedTotals::of_report(report)).unwrap_or_default(),
        ),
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
