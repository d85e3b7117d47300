//! Responses as JSON, as protobuf, or as a gRPC stream.

use crate::error::QueryError;
use crate::execution::answer_size::json_bytes;
use crate::execution::query_context::QueryContext;
use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use model::Reason;
use serde::Serialize;
use spans::api::grpc::frame_response;
use spans::api::tempo::{PARTIAL_STATUS, TempoQueryStats};
use spans::api::{Message, TraceApiError};

pub const JSON_TYPE: &str = "application/json";
pub const PROTOBUF_TYPE: &str = "application/protobuf";
/// Proxies limit the size of headers.
const MAX_WARNING_CHARS: usize = 500;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TempoFormat {
    Json,
    Protobuf,
    Grpc,
}

impl TempoFormat {
    /// The first of both types that `Accept` lists counts.
    pub fn accepted_by(headers: &HeaderMap) -> TempoFormat {
        let values = headers.get_all(header::ACCEPT).iter().filter_map(|value| value.to_str().ok());
        let format = values.flat_map(|value| value.split([',', ';'])).find_map(|media| match media.trim() {
            JSON_TYPE => Some(TempoFormat::Json),
            PROTOBUF_TYPE | "application/x-protobuf" => Some(TempoFormat::Protobuf),
            _ => None,
        });
        format.unwrap_or(TempoFormat::Json)
    }

    /// Charges the memory of a message's encoding, which is written when the query has ended.
    pub fn reserve<M: Message + Serialize>(self, context: &QueryContext, message: M) -> Result<M, QueryError> {
        let bytes = match self {
            TempoFormat::Json => json_bytes(&message)?,
            TempoFormat::Protobuf | TempoFormat::Grpc => message.encoded_len(),
        };
        // The message and its encoding exist at the same time.
        context.reserve_answer(2 * bytes)?;
        Ok(message)
    }

    pub fn respond(self, message: impl Message + Serialize) -> Result<Response, QueryError> {
        Ok(match self {
            TempoFormat::Json => typed_response(JSON_TYPE, serde_json::to_vec(&message).map_err(TraceApiError::from)?),
            TempoFormat::Protobuf => typed_response(PROTOBUF_TYPE, message.encode_to_vec()),
            TempoFormat::Grpc => http_server::grpc::respond(frame_response(&message.encode_to_vec())),
        })
    }
}

pub fn typed_response(content_type: &'static str, body: impl Into<Body>) -> Response {
    ([(header::CONTENT_TYPE, content_type)], body.into()).into_response()
}

/// Searches and lists of tags have no field for warnings, so all responses have them in a header.
pub fn add_warnings(mut response: Response, warnings: &[String]) -> Response {
    if warnings.is_empty() {
        return response;
    }
    let plain = |c: char| if c.is_ascii_graphic() && !matches!(c, '"' | '\\') { c } else { ' ' };
    let text: String = warnings.join("; ").chars().take(MAX_WARNING_CHARS).map(plain).collect();
    let value = HeaderValue::try_from(format!("199 - \"{text}\""));
    response.headers_mut().extend(value.ok().map(|value| (header::WARNING, value)));
    response
}

/// Returns the fields `status` and `message`.
pub fn partial_status(warnings: &[String]) -> (i32, String) {
    (if warnings.is_empty() { 0 } else { PARTIAL_STATUS }, warnings.join("; "))
}

pub fn query_stats(context: &QueryContext) -> TempoQueryStats {
    let inspected_bytes = context.budget.read();
    TempoQueryStats { inspected_bytes, completed_jobs: 1, total_jobs: 1, ..TempoQueryStats::default() }
}

pub fn failure_status(error: &QueryError) -> StatusCode {
    match error.reason {
        // Clients take 404 for an unknown trace.
        Reason::NotFound if error.unreadable_object().is_some() => StatusCode::INTERNAL_SERVER_ERROR,
        // A query over its limits fails again on a retry, so the status must not be the one of a rate limit.
        Reason::OverLimit => StatusCode::UNPROCESSABLE_ENTITY,
        reason => transport::status::http_status(reason),
    }
}

pub fn failure(error: &QueryError) -> Response {
    (failure_status(error), error.text.clone()).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;
    use http_body_util::BodyExt;
    use spans::api::tempo::TempoTagNames;

    #[test]
    fn the_format_follows_accept() {
        for (accept, want) in [
            ("*/*", TempoFormat::Json),
            ("application/protobuf", TempoFormat::Protobuf),
            ("text/html, application/protobuf;q=0.9", TempoFormat::Protobuf),
            ("application/json, application/protobuf", TempoFormat::Json),
        ] {
            let headers = HeaderMap::from_iter([(header::ACCEPT, HeaderValue::from_static(accept))]);
            assert_eq!(TempoFormat::accepted_by(&headers), want, "{accept}");
        }
    }

    #[tokio::test]
    async fn a_message_is_written_in_each_format() {
        for (format, want, status) in [
            (TempoFormat::Json, &br#"{"tagNames":["a"]}"#[..], None),
            (TempoFormat::Protobuf, b"\x0a\x01a", None),
            (TempoFormat::Grpc, b"\0\0\0\0\x03\x0a\x01a", Some(HeaderValue::from(0))),
        ] {
            let response = format.respond(TempoTagNames { tag_names: vec!["a".into()], metrics: None });
            let body = response.expect("a response").into_body().collect().await.expect("a body");
            assert_eq!(body.trailers().map(|trailers| trailers["grpc-status"].clone()), status);
            assert_eq!(body.to_bytes(), want);
        }
    }

    #[test]
    fn a_lost_object_is_no_unknown_trace() {
        let unknown = QueryError::new(Reason::NotFound, "trace not found");
        let lost = QueryError::from(objects::ObjectStorageError::NotFound { name: "blocks/a".into() });
        assert_eq!([unknown, lost].map(|error| failure_status(&error).as_u16()), [404, 500]);
    }

    #[test]
    fn any_warning_fits_a_header() {
        let response = add_warnings(Response::default(), &["a \"b\"\n".into(), "é".into()]);
        assert_eq!(response.headers()["warning"], "199 - \"a  b  ;  \"");
    }
}
