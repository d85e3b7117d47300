//! The routes for OTLP senders, over HTTP and over gRPC.
//!
//! A unary gRPC call is a POST whose messages have a header of five bytes, with the status in the trailers. It is
//! therefore handled like every other push, with the same budget and limits.

use crate::api::{self, PushStatus};
use crate::body::{BodyEncoding, PushContent, content_encoding, media_type};
use crate::distributor::Distributor;
use crate::error::PushError;
use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use http_body_util::{BodyExt, Full};
use model::Reason;
use std::convert::Infallible;
use std::sync::Arc;
use tonic::Code;
use wire::otlp::{self, reply};

const JSON: &str = "application/json";
const PROTOBUF: &str = "application/x-protobuf";
const GRPC: &str = "application/grpc";

/// Routes: `POST /otlp/v1/logs`, `/otlp/v1/metrics` and `/otlp/v1/traces`; the same under `/v1/…`, for senders that are
/// configured with only a host; the paths of Prometheus; and gRPC's `LogsService`, `MetricsService` and `TraceService`.
pub fn router(distributor: Arc<Distributor>) -> Router {
    Router::new()
        .route("/otlp/v1/logs", post(push_logs))
        .route("/otlp/v1/metrics", post(push_metrics))
        .route("/otlp/v1/traces", post(push_traces))
        .route("/v1/logs", post(push_logs))
        .route("/v1/metrics", post(push_metrics))
        .route("/v1/traces", post(push_traces))
        .route("/api/v1/otlp/v1/metrics", post(push_metrics))
        .route("/prometheus/api/v1/otlp/v1/metrics", post(push_metrics))
        .route("/opentelemetry.proto.collector.logs.v1.LogsService/Export", post(push_logs_grpc))
        .route("/opentelemetry.proto.collector.metrics.v1.MetricsService/Export", post(push_metrics_grpc))
        .route("/opentelemetry.proto.collector.trace.v1.TraceService/Export", post(push_traces_grpc))
        .with_state(distributor)
}

async fn push_logs(State(distributor): State<Arc<Distributor>>, request: Request) -> Response {
    push_over_http(&distributor, otlp::OtlpSignal::Logs, request).await
}

async fn push_metrics(State(distributor): State<Arc<Distributor>>, request: Request) -> Response {
    push_over_http(&distributor, otlp::OtlpSignal::Metrics, request).await
}

async fn push_traces(State(distributor): State<Arc<Distributor>>, request: Request) -> Response {
    push_over_http(&distributor, otlp::OtlpSignal::Traces, request).await
}

async fn push_logs_grpc(State(distributor): State<Arc<Distributor>>, request: Request) -> Response {
    push_over_grpc(&distributor, otlp::OtlpSignal::Logs, request).await
}

async fn push_metrics_grpc(State(distributor): State<Arc<Distributor>>, request: Request) -> Response {
    push_over_grpc(&distributor, otlp::OtlpSignal::Metrics, request).await
}

async fn push_traces_grpc(State(distributor): State<Arc<Distributor>>, request: Request) -> Response {
    push_over_grpc(&distributor, otlp::OtlpSignal::Traces, request).await
}

/// Responds in the request's content type: 200 with the refused rows, if any, or the error's status with a
/// `google.rpc.Status`.
async fn push_over_http(distributor: &Arc<Distributor>, signal: otlp::OtlpSignal, request: Request) -> Response {
    let json = media_type(request.headers()).1 == JSON;
    let parse = |headers: &HeaderMap| {
        let (found, media, _) = media_type(headers);
        if media != JSON && media != PROTOBUF {
            let expected = "application/x-protobuf or application/json";
            return Err(PushError::ContentType { found, expected });
        }
        Ok((PushContent::Otlp { signal, json }, parse_encoding(&content_encoding(headers))?))
    };
    let (_, pushed) = api::handle_push(distributor, request, parse).await;
    let (status, body, retry_after) = match api::count_outcome(distributor, pushed) {
        PushStatus::Stored { refused, rows } => {
            (StatusCode::OK, reply::encode_success(signal, rows, refused.as_deref(), json), None)
        }
        PushStatus::Deduplicated { .. } => (StatusCode::OK, reply::encode_success(signal, 0, None, json), None),
        PushStatus::Failed { error, status } => {
            // Senders do not retry after a 500, but an internal error may be temporary.
            let status =
                if status == StatusCode::INTERNAL_SERVER_ERROR { StatusCode::SERVICE_UNAVAILABLE } else { status };
            let body = reply::encode_status(grpc_code(&error) as u32, &error.to_string(), error.retry_after(), json);
            (status, body, api::retry_after_header(&error))
        }
    };
    let media = if json { JSON } else { PROTOBUF };
    let mut response = (status, [(header::CONTENT_TYPE, media)], body).into_response();
    if let Some(wait) = retry_after {
        response.headers_mut().insert(header::RETRY_AFTER, wait);
    }
    response
}

/// Parses the names that HTTP, gRPC and the settings of the OpenTelemetry Collector use.
pub fn parse_encoding(name: &str) -> Result<BodyEncoding, PushError> {
    match name {
        "" | "identity" | "none" => Ok(BodyEncoding::None),
        "gzip" => Ok(BodyEncoding::Gzip),
        "zstd" => Ok(BodyEncoding::Zstd),
        "lz4" => Ok(BodyEncoding::Lz4),
        "snappy" | "x-snappy-framed" => Ok(BodyEncoding::Snappy),
        "deflate" | "zlib" => Ok(BodyEncoding::Deflate),
        found => {
            let expected = "gzip, zstd, lz4, snappy, deflate or nothing";
            Err(PushError::ContentEncoding { found: found.into(), expected })
        }
    }
}

/// The gRPC code, which decides whether senders retry. OTLP's specification asks for retries after `CANCELLED`,
/// `DEADLINE_EXCEEDED`, `ABORTED`, `OUT_OF_RANGE`, `UNAVAILABLE`, `DATA_LOSS`, and after `RESOURCE_EXHAUSTED` with a
/// `RetryInfo`.
fn grpc_code(error: &PushError) -> Code {
    match error.reason() {
        Reason::BadInput | Reason::TooLarge => Code::InvalidArgument,
        Reason::Unauthenticated => Code::Unauthenticated,
        Reason::Forbidden => Code::PermissionDenied,
        Reason::NotFound => Code::NotFound,
        Reason::UnsupportedMedia => Code::Unimplemented,
        Reason::Unprocessable => Code::FailedPrecondition,
        Reason::OverLimit => Code::ResourceExhausted,
        Reason::Timeout => Code::DeadlineExceeded,
        // An internal error may be temporary, so let senders retry.
        Reason::Unavailable | Reason::Internal => Code::Unavailable,
    }
}

async fn push_over_grpc(distributor: &Arc<Distributor>, signal: otlp::OtlpSignal, request: Request) -> Response {
    let parse = |headers: &HeaderMap| {
        let (found, media, _) = media_type(headers);
        if media != GRPC && media != "application/grpc+proto" {
            return Err(PushError::ContentType { found, expected: GRPC });
        }
        let name = headers.get("grpc-encoding").map_or(&b""[..], HeaderValue::as_bytes);
        Ok((PushContent::OtlpGrpc { signal }, parse_encoding(&String::from_utf8_lossy(name))?))
    };
    let (_, pushed) = api::handle_push(distributor, request, parse).await;
    let mut headers = HeaderMap::new();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(GRPC));
    headers.insert("grpc-accept-encoding", HeaderValue::from_static("identity,gzip,zstd,snappy,deflate"));
    let answered = match api::count_outcome(distributor, pushed) {
        PushStatus::Deduplicated { .. } => PushStatus::Stored { refused: None, rows: 0 },
        answered => answered,
    };
    let body = match answered {
        PushStatus::Deduplicated { .. } => Body::empty(),
        PushStatus::Stored { refused, rows } => {
            let message = reply::encode_success(signal, rows, refused.as_deref(), false);
            let mut framed = vec![0];
            framed.extend_from_slice(&(message.len() as u32).to_be_bytes());
            framed.extend_from_slice(&message);
            let trailers = HeaderMap::from_iter([(GRPC_STATUS, HeaderValue::from_static("0"))]);
            Body::new(Full::<Bytes>::from(framed).with_trailers(async { Some(Ok::<_, Infallible>(trailers)) }))
        }
        PushStatus::Failed { error, .. } => {
            let code = grpc_code(&error) as i32;
            let text = error.to_string();
            let retry_after = error.retry_after();
            let value = |text: &str| HeaderValue::from_str(text).unwrap_or(HeaderValue::from_static(""));
            headers.insert(GRPC_STATUS, HeaderValue::from(code));
            headers.insert("grpc-message", value(&percent_encode(&text)));
            if retry_after.is_some() {
                let details = reply::encode_status_details(code as u32, &text, retry_after);
                headers.insert("grpc-status-details-bin", value(&details));
            }
            Body::empty()
        }
    };
    (headers, body).into_response()
}

const GRPC_STATUS: http::HeaderName = http::HeaderName::from_static("grpc-status");

/// Percent-encodes a text for `grpc-message`, which allows only printable ASCII.
fn percent_encode(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte {
            b' '..=b'$' | b'&'..=b'~' => out.push(char::from(byte)),
            _ => out.push_str(&format!("%{byte:02X}")),
        }
    }
    out
}
