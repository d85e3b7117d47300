//! The routes for Sentry's SDKs, and for shell scripts that report the runs of a job.

use crate::api::{build_response, handle_push};
use crate::body::{PushContent, SentryPush, content_encoding};
use crate::distributor::Distributor;
use crate::error::PushError;
use axum::extract::{Path, Request, State};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use http::{HeaderMap, StatusCode};
use http_server::{POST, RouteTable};
use sentry::key::KeyApplication;
use sentry::{DECLINED_CATEGORIES, SentryFormat};
use serde_json::json;
use std::sync::{Arc, OnceLock};
use tenancy::TenancyError;

const RATE_LIMITS_HEADER: &str = "x-sentry-rate-limits";

/// SDKs derive the first two routes from a DSN. The third is the DSN itself with a suffix, so curl can use it as it is.
/// All have one prefix, by which an Ingress tells them from the querier's routes under `/api`.
pub fn router(distributor: Arc<Distributor>) -> Router {
    RouteTable::new(distributor)
        .route("/sentry/api/{project}/envelope/", POST, push_envelope)
        .route("/sentry/api/{project}/store/", POST, push_event)
        .route("/sentry/{project}/cron/{monitor}", POST, push_run)
        .into_router()
}

async fn push_envelope(State(distributor): State<Arc<Distributor>>, request: Request) -> Response {
    push_items(&distributor, request, SentryFormat::Envelope).await
}

async fn push_event(State(distributor): State<Arc<Distributor>>, request: Request) -> Response {
    push_items(&distributor, request, SentryFormat::Event).await
}

async fn push_run(
    State(distributor): State<Arc<Distributor>>,
    Path((_project, monitor)): Path<(String, String)>,
    request: Request,
) -> Response {
    push_items(&distributor, request, SentryFormat::Form { monitor }).await
}

async fn push_items(distributor: &Arc<Distributor>, mut request: Request, format: SentryFormat) -> Response {
    let Some(KeyApplication(application)) = request.extensions_mut().remove() else {
        return build_response(distributor, Err(TenancyError::NoCaller.into()), false);
    };
    let push = Arc::new(SentryPush { format, application, event_id: OnceLock::new() });
    let content = PushContent::Sentry(Arc::clone(&push));
    let parse = move |headers: &HeaderMap| match sentry::read_encoding(headers) {
        Some(encoding) => Ok((content.clone(), encoding)),
        None => {
            Err(PushError::ContentEncoding { found: content_encoding(headers), expected: "gzip, deflate, br or zstd" })
        }
    };

    let (_, pushed) = handle_push(distributor, request, &parse).await;
    let response = build_response(distributor, pushed, false);
    // cron mails all output of a script, so that gets no text. A refusal must not have the header with categories,
    // because SDKs would then ignore `Retry-After`.
    if response.status() != StatusCode::NO_CONTENT || matches!(push.format, SentryFormat::Form { .. }) {
        return response;
    }
    let answer = push.event_id.get().map_or_else(|| json!({}), |id| json!({"id": id}));
    ([(RATE_LIMITS_HEADER, DECLINED_CATEGORIES)], Json(answer)).into_response()
}
