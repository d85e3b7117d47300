//! The HTTP routes for pushes by Loki and Prometheus agents, and the answers to them.

use crate::body::{
    PushContent, loki_content, loki_encoding, remote_write_content, remote_write_encoding, zipkin_content,
};
use crate::checked_push::WrittenCounts;
use crate::counters::add_to_counter;
use crate::distributor::{Distributor, PushRequest, PushResult};
use crate::error::PushError;
use crate::refusals::record_failed_push;
use crate::{lines, otlp, sentry_api};
use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use encoding::compression::BodyEncoding;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use http_server::otlp::OtlpProtocol;
use http_server::{POST, RouteTable};
use model::Reason;
use model::health_series::HEALTH_PUSH_HEADER;
use outbound::backoff::retry_after_header;
use std::sync::Arc;
use tenancy::RequestCaller;
use wire::prometheus::RemoteWriteVersion;

/// Routes: `POST /loki/api/v1/push` and its older name `/api/prom/push`; `POST /api/v1/push` and `/api/v1/write` for
/// remote write, also under `/prometheus`, the usual prefix of Grafana's data sources; `POST /api/v2/spans` for
/// Zipkin, also under `/zipkin`; and the routes of plain lines, Sentry and OTLP.
pub fn router(distributor: Arc<Distributor>) -> Router {
    RouteTable::new(distributor.clone())
        .route("/loki/api/v1/push", POST, push_logs)
        .route("/api/prom/push", POST, push_logs)
        .route("/api/v1/push", POST, push_metrics)
        .route("/api/v1/write", POST, push_metrics)
        .route("/prometheus/api/v1/push", POST, push_metrics)
        .route("/prometheus/api/v1/write", POST, push_metrics)
        .route("/api/v2/spans", POST, push_zipkin)
        .route("/zipkin/api/v2/spans", POST, push_zipkin)
        .into_router()
        .merge(lines::router(distributor.clone()))
        .merge(sentry_api::router(distributor.clone()))
        .merge(otlp::router(distributor))
}

/// Like [`router`], for the ruler and the telemetry of the same process. Their pushes never wait for others.
pub fn in_process_router(distributor: Arc<Distributor>) -> Router {
    router(distributor).layer(axum::Extension(InProcessPush))
}

#[derive(Clone)]
struct InProcessPush;

async fn push_logs(State(distributor): State<Arc<Distributor>>, request: Request) -> Response {
    let parse = |headers: &HeaderMap| Ok((loki_content(headers)?, loki_encoding(headers)?));
    let (_, pushed) = handle_push(&distributor, request, &parse).await;
    build_response(&distributor, pushed, false)
}

async fn push_metrics(State(distributor): State<Arc<Distributor>>, request: Request) -> Response {
    let parse = |headers: &HeaderMap| Ok((remote_write_content(headers)?, remote_write_encoding(headers)?));
    let (content, pushed) = handle_push(&distributor, request, &parse).await;
    build_response(&distributor, pushed, content == Some(PushContent::RemoteWrite(RemoteWriteVersion::V2)))
}

/// Zipkin's senders expect 202.
async fn push_zipkin(State(distributor): State<Arc<Distributor>>, request: Request) -> Response {
    let parse = |headers: &HeaderMap| Ok((zipkin_content(headers)?, OtlpProtocol::Json.read_encoding(headers)?));
    let (_, pushed) = handle_push(&distributor, request, &parse).await;
    let response = build_response(&distributor, pushed, false);
    if response.status().is_success() { StatusCode::ACCEPTED.into_response() } else { response }
}

type HeaderParser = dyn Fn(&HeaderMap) -> Result<(PushContent, BodyEncoding), PushError> + Sync;

/// Handles a push. Returns its content type, if the headers were valid, and the result.
pub async fn handle_push(
    distributor: &Arc<Distributor>,
    request: Request,
    parse: &HeaderParser,
) -> (Option<PushContent>, Result<PushResult, PushError>) {
    let (mut parts, body) = request.into_parts();
    let caller = RequestCaller::take_from(&mut parts.extensions);
    let mut admitted = match caller.and_then(|caller| tenancy::admit_write(distributor.limits(), &caller)) {
        Ok(admitted) => admitted,
        Err(error) => return (None, Err(error.into())),
    };
    let (content, pushed) = match parse(&parts.headers) {
        Err(error) => (None, Err(error)),
        Ok((content, encoding)) => {
            // The members that push are rulers, which write the results of a group one by one.
            let is_from_member = parts.extensions.get::<Arc<identity::PeerIdentity>>().is_some();
            let is_from_client = !is_from_member && parts.extensions.get::<InProcessPush>().is_none();
            let has_verdicts = !is_from_client && parts.headers.contains_key(HEALTH_PUSH_HEADER);
            if has_verdicts {
                admitted = admitted.for_own_rows();
            } else if !is_from_client {
                admitted = admitted.for_derived_series();
            }
            let push = PushRequest {
                content: content.clone(),
                encoding,
                headers: parts.headers,
                body,
                may_linger: is_from_client,
                has_verdicts,
            };
            (Some(content), distributor.push(admitted.clone(), push).await)
        }
    };
    (content, pushed.inspect_err(|error| record_failed_push(distributor, admitted.tenant(), error)))
}

/// Builds the response: 204; 202 for a replica that is not elected; 400 if rows were refused; or the status of the
/// error. With `counts`, the response has the headers of remote write 2.0.
pub fn build_response(distributor: &Distributor, pushed: Result<PushResult, PushError>, counts: bool) -> Response {
    let written = pushed.as_ref().map_or(WrittenCounts::default(), |pushed| pushed.written);
    let mut response = match count_outcome(distributor, pushed) {
        PushStatus::Stored { refused: None, .. } => StatusCode::NO_CONTENT.into_response(),
        PushStatus::Deduplicated { text } => (StatusCode::ACCEPTED, format!("{text}\n")).into_response(),
        PushStatus::Stored { refused: Some(text), .. } => {
            (StatusCode::BAD_REQUEST, format!("{text}\n")).into_response()
        }
        PushStatus::Failed { error, status } => {
            let wait = error.retry_after().map(|wait| [(header::RETRY_AFTER, retry_after_header(wait))]);
            (status, wait, format!("{error}\n")).into_response()
        }
    };
    let headers = response.headers_mut();
    if counts {
        headers.insert("x-prometheus-remote-write-samples-written", HeaderValue::from(written.samples));
        headers.insert("x-prometheus-remote-write-histograms-written", HeaderValue::from(written.histograms));
        headers.insert("x-prometheus-remote-write-exemplars-written", HeaderValue::from(written.exemplars));
    }
    response
}

/// The result of a push, from which each protocol builds its response.
pub enum PushStatus {
    /// `refused` has the reasons, `rows` the number of refused rows.
    Stored {
        refused: Option<String>,
        rows: u64,
    },
    /// Another replica is elected, so nothing was stored.
    Deduplicated {
        text: String,
    },
    Failed {
        error: PushError,
        status: StatusCode,
    },
}

/// Counts the push by its outcome, and logs internal errors.
pub fn count_outcome(distributor: &Distributor, pushed: Result<PushResult, PushError>) -> PushStatus {
    match pushed {
        Ok(PushResult { deduplicated: Some(text), .. }) => {
            add_to_counter(&distributor.counters().pushes_deduplicated, 1);
            PushStatus::Deduplicated { text }
        }
        Ok(PushResult { refused, refused_rows, .. }) => {
            let meters = distributor.counters();
            add_to_counter(if refused.is_none() { &meters.pushes_stored } else { &meters.pushes_partial }, 1);
            PushStatus::Stored { refused, rows: refused_rows }
        }
        Err(error) => {
            let status = error.status();
            count_error(distributor, &error, status);
            PushStatus::Failed { error, status }
        }
    }
}

fn count_error(distributor: &Distributor, error: &PushError, status: StatusCode) {
    let meters = distributor.counters();
    let counter = match error.reason() {
        Reason::OverLimit => &meters.pushes_limited,
        _ if matches!(error, PushError::Overloaded { .. }) => &meters.pushes_limited,
        // A new signal gets its shards a moment after the start. That is no failure to alert on.
        _ if matches!(error, PushError::SignalNotStarted { .. }) => &meters.pushes_refused,
        _ if status.is_server_error() => &meters.pushes_failed,
        _ => &meters.pushes_refused,
    };
    add_to_counter(counter, 1);
    if status == StatusCode::INTERNAL_SERVER_ERROR {
        tracing::error!(%error, "push failed");
    }
}
