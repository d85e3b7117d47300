//! The errors that a tenant has marked as resolved or ignored.

use crate::api::documents::{MAX_CONCURRENT_READS, TenantDocuments, decode};
use crate::api::error::WebError;
use crate::api::request::{WebBackends, WebRequest};
use axum::body::Bytes;
use axum::extract::{FromRequestParts, Request};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::Response;
use axum::{Json, Router};
use control::catalog::object_name::DISMISSAL_FOLDER;
use futures::{StreamExt, TryStreamExt, stream};
use insights::ErrorMark;
use model::clock::unix_millis;
use querier::MarkedErrors;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use tenancy::{ReadAccess, TenantAccess};

/// All marks of a tenant are one document, beside its dismissals.
const DOCUMENT_ID: &str = "errors";
/// Each request for these routes reads the document, and compares each error with the marks of its application.
const MARKED_ROUTES: [&str; 3] = ["/ouro/overview", "/ouro/errors", "/ouro/changes"];
const MAX_MARKS: usize = 200;
/// As JSON.
const MAX_MARK_BYTES: usize = 2048;
/// Home must answer while the bucket hangs.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Serialize, Deserialize)]
pub struct MarkDocument {
    /// Oldest first.
    marks: Vec<ErrorMark>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct MarkChange {
    application: String,
    title: String,
    status: ErrorStatus,
    /// How long the error is ignored; by default, for good.
    seconds: Option<u32>,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum ErrorStatus {
    Open,
    Resolved,
    Ignored,
}

pub async fn list_marks(request: WebRequest) -> Result<Json<MarkDocument>, WebError> {
    Ok(Json(MarkDocument { marks: read_marks(&request, &request.readable_documents(DISMISSAL_FOLDER)?).await? }))
}

pub async fn change_mark(request: WebRequest, json: Bytes) -> Result<StatusCode, WebError> {
    let documents = request.editable_documents(DISMISSAL_FOLDER)?;
    let change = decode(&json)?;
    let turn = request.backends.write_locks.for_folder(format!("{DISMISSAL_FOLDER} of {}", documents.tenant));
    let _turn = turn.lock().await;

    let mut document = MarkDocument { marks: read_marks(&request, &documents).await? };
    apply_change(&mut document.marks, change, unix_millis() / 1000)?;
    documents.write_within_quota(DOCUMENT_ID, serde_json::to_vec(&document)?.into()).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Passes the marks of a request's tenants to the querier's routes.
pub fn with_marks(routes: Router, backends: Arc<WebBackends>) -> Router {
    http_server::wrap_routes(routes, move |request, next| attach_marks(backends.clone(), request, next))
}

async fn attach_marks(backends: Arc<WebBackends>, request: Request, next: Next) -> Response {
    let (mut parts, body) = request.into_parts();
    if MARKED_ROUTES.iter().any(|route| parts.uri.path().ends_with(route))
        && let Ok(request) = WebRequest::from_request_parts(&mut parts.clone(), &backends).await
        && let Ok(admitted) = tenancy::admit_reads(backends.gate.store.limits(), &request.caller)
    {
        parts.extensions.insert(read_marks_of_tenants(&request, &admitted).await);
    }
    next.run(Request::from_parts(parts, body)).await
}

async fn read_marks_of_tenants(request: &WebRequest, admitted: &[TenantAccess<ReadAccess>]) -> MarkedErrors {
    let mut reads = Vec::new();
    for one in admitted {
        let documents = TenantDocuments::new(&request.backends.store, DISMISSAL_FOLDER, one.tenant());
        reads.push(async move { read_marks(request, &documents).await.map(|marks| (documents.tenant, marks)) });
    }
    let reading = stream::iter(reads).buffer_unordered(MAX_CONCURRENT_READS).try_collect();
    match tokio::time::timeout(READ_TIMEOUT, reading).await {
        Ok(Ok(marks)) => MarkedErrors { marks, warning: None },
        _ => MarkedErrors {
            warning: Some("resolved and ignored errors count too: their marks cannot be read now".into()),
            ..MarkedErrors::default()
        },
    }
}

pub async fn read_marks(request: &WebRequest, documents: &TenantDocuments) -> Result<Vec<ErrorMark>, WebError> {
    let Some(json) = documents.read(DOCUMENT_ID).await? else { return Ok(Vec::new()) };
    request.memory.charge(2 * json.len() as u64)?;
    Ok(decode::<MarkDocument>(&json)?.marks)
}

/// The oldest mark that has ended makes room.
fn apply_change(marks: &mut Vec<ErrorMark>, change: MarkChange, now: i64) -> Result<(), WebError> {
    let MarkChange { application, title, status, seconds } = change;
    marks.retain(|mark| mark.application != application || mark.title != title);
    let until = match status {
        ErrorStatus::Open => return Ok(()),
        ErrorStatus::Resolved => Some(now),
        ErrorStatus::Ignored => seconds.map(|seconds| now + i64::from(seconds)),
    };

    let mark = ErrorMark { application, title, time: now, until };
    if mark.application.is_empty() || serde_json::to_vec(&mark)?.len() > MAX_MARK_BYTES {
        return Err(WebError::Invalid(format!("a mark needs an application, and has up to {MAX_MARK_BYTES} bytes")));
    }
    if marks.len() >= MAX_MARKS {
        let ended = marks.iter().position(|mark| mark.until.is_some_and(|until| until <= now));
        let refusal = || WebError::Invalid(format!("a tenant can ignore {MAX_MARKS} errors; reopen some first"));
        marks.remove(ended.ok_or_else(refusal)?);
    }
    marks.push(mark);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_are_bounded_and_no_ignored_error_is_forgotten() {
        let mut marks = Vec::new();
        let mut change = |title: &str, status| {
            let change = MarkChange { application: "shop".into(), title: title.into(), status, seconds: None };
            apply_change(&mut marks, change, 100).is_ok()
        };
        assert!(!change(&"x".repeat(MAX_MARK_BYTES), ErrorStatus::Resolved));
        assert!(change("fixed", ErrorStatus::Resolved));
        assert!((0..MAX_MARKS).all(|number| change(&number.to_string(), ErrorStatus::Ignored)));
        assert!(!change("more", ErrorStatus::Ignored));
        assert!(change("1", ErrorStatus::Open));

        assert_eq!(marks.len(), MAX_MARKS - 1);
        assert_eq!(marks[0].title, "0");
    }
}
