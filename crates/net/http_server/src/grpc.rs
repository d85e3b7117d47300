//! gRPC calls that are served as plain POSTs. `encoding::grpc` has the framing.

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderName, HeaderValue};
use http_body_util::BodyExt;

const MEDIA_TYPE: &str = "application/grpc";

pub fn is_call(headers: &HeaderMap) -> bool {
    headers.get(CONTENT_TYPE).is_some_and(|value| value.as_bytes().starts_with(MEDIA_TYPE.as_bytes()))
}

/// The response to a successful call. The messages must be framed.
pub fn respond(messages: Vec<u8>) -> Response {
    let trailers = HeaderMap::from_iter([(HeaderName::from_static("grpc-status"), HeaderValue::from(0))]);
    let body = Body::from(messages).with_trailers(async { Some(Ok(trailers)) });
    ([(CONTENT_TYPE, MEDIA_TYPE)], Body::new(body)).into_response()
}
