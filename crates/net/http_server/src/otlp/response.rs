//! The responses that OTLP's specification asks for, in the protocol of the request.

use super::request::OtlpProtocol;
use crate::grpc;
use axum::body::{Body, to_bytes};
use axum::response::{IntoResponse, Response};
use encoding::compression::BodyEncoding;
use http::header::{CONTENT_LENGTH, CONTENT_TYPE, RETRY_AFTER};
use http::{HeaderValue, StatusCode};
use model::Reason;
use outbound::backoff::{retry_after, retry_after_header};
use std::time::Duration;
use tonic::{Code, Status};
use wire::otlp::OtlpSignal;
use wire::otlp::reply::{encode_status, encode_success};

/// gRPC's clients take 8 KiB of headers, which hold the text percent-encoded and again in base64.
const MAX_GRPC_TEXT_BYTES: usize = 1500;
const MAX_TRANSLATED_BYTES: usize = 16 << 10;

/// Marks a response that has OTLP's form.
#[derive(Clone)]
struct OtlpForm;

/// Why a whole request is refused.
pub struct OtlpRefusal<'t> {
    pub reason: Reason,
    /// Over HTTP, in place of the usual status of the reason.
    pub status: Option<StatusCode>,
    pub text: &'t str,
    pub retry_after: Option<Duration>,
}

/// With `why`, the success is partial: `refused` rows are invalid.
pub fn success(protocol: OtlpProtocol, signal: OtlpSignal, refused: u64, why: Option<&str>) -> Response {
    let message = encode_success(signal, refused, why, protocol == OtlpProtocol::Json);
    if protocol != OtlpProtocol::Grpc {
        return add_headers(protocol, message.into_response());
    }
    let mut framed = Vec::new();
    encoding::grpc::put_message(&mut framed, &message);
    add_headers(protocol, grpc::respond(framed))
}

impl OtlpRefusal<'_> {
    pub fn respond(&self, protocol: OtlpProtocol) -> Response {
        let code = self.grpc_code();
        if protocol == OtlpProtocol::Grpc {
            let text = &self.text[..self.text.floor_char_boundary(MAX_GRPC_TEXT_BYTES)];
            let details = self.retry_after.map(|wait| encode_status(code as u32, text, Some(wait), false));
            let status = Status::with_details(code, text, details.unwrap_or_default().into());
            return add_headers(protocol, status.into_http::<Body>());
        }

        let status = match self.status.unwrap_or(transport::status::http_status(self.reason)) {
            // Senders do not retry after a 500, but an internal error may be temporary.
            StatusCode::INTERNAL_SERVER_ERROR => StatusCode::SERVICE_UNAVAILABLE,
            status => status,
        };
        let body = encode_status(code as u32, self.text, self.retry_after, protocol == OtlpProtocol::Json);
        let wait = self.retry_after.map(|wait| [(RETRY_AFTER, retry_after_header(wait))]);
        add_headers(protocol, (status, wait, body).into_response())
    }

    /// Senders retry after `OUT_OF_RANGE` and `UNAVAILABLE`, but not after `INTERNAL`.
    fn grpc_code(&self) -> Code {
        match self.reason {
            Reason::TooLarge => Code::InvalidArgument,
            Reason::NotFound => Code::Unimplemented,
            Reason::Internal => Code::Unavailable,
            reason => transport::status::grpc_status(reason, "").code(),
        }
    }
}

/// Turns an error in plain text into OTLP's form, and keeps headers such as `WWW-Authenticate`.
pub async fn translate_refusal(protocol: OtlpProtocol, response: Response) -> Response {
    let status = response.status();
    if status.as_u16() < 400 || response.extensions().get::<OtlpForm>().is_some() {
        return response;
    }

    let (mut head, body) = response.into_parts();
    let body = to_bytes(body, MAX_TRANSLATED_BYTES).await.unwrap_or_default();
    let text = if body.is_empty() { status.to_string().into() } else { String::from_utf8_lossy(&body) };
    let reason = transport::status::http_reason(status);
    let refusal =
        OtlpRefusal { reason, status: Some(status), text: text.trim(), retry_after: retry_after(&head.headers) };

    let mut response = refusal.respond(protocol);
    head.headers.remove(CONTENT_TYPE);
    head.headers.remove(CONTENT_LENGTH);
    response.headers_mut().extend(head.headers);
    response
}

fn add_headers(protocol: OtlpProtocol, mut response: Response) -> Response {
    let (name, value) = match protocol {
        OtlpProtocol::Protobuf => ("content-type", "application/x-protobuf"),
        OtlpProtocol::Json => ("content-type", "application/json"),
        OtlpProtocol::Grpc => ("grpc-accept-encoding", BodyEncoding::NAMES),
    };
    response.headers_mut().insert(name, HeaderValue::from_static(value));
    response.extensions_mut().insert(OtlpForm);
    response
}
