//! Fetches the reports of other members over the port for members.

use crate::facts::{ClockOffset, ClockSpan, MissingReport, ProcessFacts, ProcessReport};
use axum::body::{Body, to_bytes};
use cluster::ClusterMember;
use futures::{StreamExt, stream};
use http::StatusCode;
use mesh::Mesh;
use std::time::Duration;
use tokio::time::timeout;
use tower::ServiceExt;
use transport::ServiceLink;

pub const REPORT_TIMEOUT: Duration = Duration::from_secs(3);
const MAX_CONCURRENT_REQUESTS: usize = 64;
const MAX_REPORT_BYTES: usize = 16 << 20;

pub async fn ask_other_members(mesh: &Mesh) -> Vec<ProcessFacts> {
    let members = mesh.members().borrow().clone();
    let others = members.iter().filter(|member| member.id != mesh.me().id);
    let requests: Vec<_> = others.map(|member| ask_member(mesh, member)).collect();
    stream::iter(requests).buffer_unordered(MAX_CONCURRENT_REQUESTS).collect().await
}

async fn ask_member(mesh: &Mesh, member: &ClusterMember) -> ProcessFacts {
    let start_ms = model::clock::unix_millis();
    let report =
        timeout(REPORT_TIMEOUT, fetch_report(mesh.link(member))).await.unwrap_or_else(|_| Err(timeout_error()));
    let request = ClockSpan::since(start_ms);
    let clock = report.as_ref().map(|report| ClockOffset::of_server(request, report.clock)).unwrap_or_default();
    ProcessFacts { name: member.name.clone(), role: Some(member.role), report, clock }
}

pub fn timeout_error() -> MissingReport {
    MissingReport::NoAnswer(format!("no answer within {REPORT_TIMEOUT:?}"))
}

async fn fetch_report(link: ServiceLink) -> Result<ProcessReport, MissingReport> {
    let mut request = http::Request::new(tonic::body::Body::empty());
    *request.uri_mut() = http::Uri::from_static("/doctor/report");
    let response = link.oneshot(request).await.map_err(|_| MissingReport::NoAnswer("no connection".to_owned()))?;
    if response.status() == StatusCode::SERVICE_UNAVAILABLE {
        return Err(MissingReport::StartingOrStopping);
    }
    let body = to_bytes(Body::new(response.into_body()), MAX_REPORT_BYTES).await.map_err(invalid_report)?;
    serde_json::from_slice(&body).map_err(invalid_report)
}

fn invalid_report(error: impl std::fmt::Display) -> MissingReport {
    MissingReport::NoAnswer(format!("cannot read its report: {error}"))
}
