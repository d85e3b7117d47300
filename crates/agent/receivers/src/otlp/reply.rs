//! Encodes the answer to a request in the request's protocol.

use super::error::OtlpError;
use super::request::{OtlpProtocol, RouteContent};
use super::row_count::RowCount;
use axum::body::{Body, Bytes};
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use http_body_util::{BodyExt, Full};
use model::Reason;
use std::convert::Infallible;
use std::time::Duration;
use wire::otlp::reply::{encode_status, encode_status_details, encode_success};

/// Leaves time for several attempts within an SDK's 10 s.
const RETRY_AFTER: Duration = Duration::from_secs(2);
const GRPC_STATUS: HeaderName = HeaderName::from_static("grpc-status");

pub fn success(protocol: OtlpProtocol, content: RouteContent, rows: &RowCount) -> Response {
    let RouteContent::Otlp(signal) = content else { return zipkin_success(rows) };
    let message = encode_success(signal, rows.invalid, rows.first_error.as_deref(), protocol == OtlpProtocol::Json);
    if protocol != OtlpProtocol::Grpc {
        return (common_headers(protocol), message).into_response();
    }
    let framed = [&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat();
    let trailers = HeaderMap::from_iter([(GRPC_STATUS, HeaderValue::from(0))]);
    let body = Full::<Bytes>::from(framed).with_trailers(async { Some(Ok::<_, Infallible>(trailers)) });
    (common_headers(protocol), Body::new(body)).into_response()
}

/// Zipkin has no answer for a partial success. As on the server, it is 400, which senders do not retry.
fn zipkin_success(rows: &RowCount) -> Response {
    match &rows.first_error {
        Some(error) => (StatusCode::BAD_REQUEST, format!("{error}\n")).into_response(),
        None => StatusCode::ACCEPTED.into_response(),
    }
}

pub fn refusal(protocol: OtlpProtocol, error: &OtlpError) -> Response {
    let (status, code) = status_codes(error.reason());
    let text = error.to_string();
    let retry_after = (status == StatusCode::SERVICE_UNAVAILABLE).then_some(RETRY_AFTER);
    let mut headers = common_headers(protocol);
    if protocol != OtlpProtocol::Grpc {
        headers.extend(retry_after.map(|wait| (header::RETRY_AFTER, HeaderValue::from(wait.as_secs()))));
        return (status, headers, encode_status(code, &text, retry_after, protocol == OtlpProtocol::Json))
            .into_response();
    }
    headers.insert(GRPC_STATUS, HeaderValue::from(code));
    let details = encode_status_details(code, &text, retry_after);
    for (name, value) in [("grpc-message", percent_encode(&text)), ("grpc-status-details-bin", details)] {
        headers.extend(HeaderValue::try_from(value).ok().map(|value| (HeaderName::from_static(name), value)));
    }
    (headers, Body::empty()).into_response()
}

/// The HTTP status and the gRPC code. Every SDK retries 503 and `UNAVAILABLE`, while some drop a batch after 429.
fn status_codes(reason: Reason) -> (StatusCode, u32) {
    const INVALID_ARGUMENT: u32 = 3;
    const PERMISSION_DENIED: u32 = 7;
    const UNIMPLEMENTED: u32 = 12;
    const UNAVAILABLE: u32 = 14;
    match reason {
        Reason::BadInput => (StatusCode::BAD_REQUEST, INVALID_ARGUMENT),
        Reason::TooLarge => (StatusCode::PAYLOAD_TOO_LARGE, INVALID_ARGUMENT),
        Reason::Forbidden => (StatusCode::FORBIDDEN, PERMISSION_DENIED),
        Reason::NotFound => (StatusCode::NOT_FOUND, UNIMPLEMENTED),
        Reason::UnsupportedMedia => (StatusCode::UNSUPPORTED_MEDIA_TYPE, UNIMPLEMENTED),
        _ => (StatusCode::SERVICE_UNAVAILABLE, UNAVAILABLE),
    }
}

fn common_headers(protocol: OtlpProtocol) -> HeaderMap {
    let content_type = match protocol {
        OtlpProtocol::Protobuf => "application/x-protobuf",
        OtlpProtocol::Json => "application/json",
        OtlpProtocol::Grpc => "application/grpc",
    };
    let mut headers = HeaderMap::from_iter([(header::CONTENT_TYPE, HeaderValue::from_static(content_type))]);
    if protocol == OtlpProtocol::Grpc {
        headers.insert("grpc-accept-encoding", HeaderValue::from_static("identity,gzip"));
    }
    headers
}

/// `grpc-message` allows only printable ASCII.
fn percent_encode(text: &str) -> String {
    let encode = |byte| match byte {
        b' '..=b'$' | b'&'..=b'~' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    text.bytes().map(encode).collect()
}
