//! The routes for OTLP senders, over HTTP and over gRPC.

use crate::api::{self, PushStatus};
use crate::body::PushContent;
use crate::distributor::Distributor;
use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, StatusCode};
use http_server::otlp::{self, OtlpProtocol, OtlpRefusal};
use http_server::{POST, RouteTable};
use std::sync::Arc;

/// Routes: `POST /otlp/v1/logs`, `/otlp/v1/metrics` and `/otlp/v1/traces`; the same under `/v1/…`, for senders that are
/// configured with only a host; the paths of Prometheus; and gRPC's `LogsService`, `MetricsService` and `TraceService`.
pub fn router(distributor: Arc<Distributor>) -> Router {
    RouteTable::new(distributor)
        .route("/otlp/v1/logs", POST, push)
        .route("/otlp/v1/metrics", POST, push)
        .route("/otlp/v1/traces", POST, push)
        .route("/v1/logs", POST, push)
        .route("/v1/metrics", POST, push)
        .route("/v1/traces", POST, push)
        .route("/api/v1/otlp/v1/metrics", POST, push)
        .route("/prometheus/api/v1/otlp/v1/metrics", POST, push)
        .route("/opentelemetry.proto.collector.logs.v1.LogsService/Export", POST, push)
        .route("/opentelemetry.proto.collector.metrics.v1.MetricsService/Export", POST, push)
        .route("/opentelemetry.proto.collector.trace.v1.TraceService/Export", POST, push)
        .into_router()
}

async fn push(State(distributor): State<Arc<Distributor>>, request: Request) -> Response {
    let Some(signal) = otlp::signal_of_path(request.uri().path()) else { return StatusCode::NOT_FOUND.into_response() };
    let protocol = OtlpProtocol::for_response(request.headers());
    let parse = move |headers: &HeaderMap| {
        let encoding = OtlpProtocol::of_request(headers)?.read_encoding(headers)?;
        Ok((PushContent::Otlp { signal, protocol }, encoding))
    };

    let (_, pushed) = api::handle_push(&distributor, request, &parse).await;
    match api::count_outcome(&distributor, pushed) {
        PushStatus::Stored { refused, rows } => otlp::success(protocol, signal, rows, refused.as_deref()),
        PushStatus::Deduplicated { .. } => otlp::success(protocol, signal, 0, None),
        PushStatus::Failed { error, status } => {
            let text = &error.to_string();
            OtlpRefusal { reason: error.reason(), status: Some(status), text, retry_after: error.retry_after() }
                .respond(protocol)
        }
    }
}
