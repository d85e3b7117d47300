//! The methods of `tempopb.StreamingQuerier`. A call is a POST, so it passes the same checks as other queries.

use super::request::TempoRequest;
use super::response::TempoFormat;
use crate::api::api_request::{ApiEndpoint, ApiRequest, endpoint};
use crate::api::request_params::RequestParams;
use crate::error::QueryError;
use axum::response::Response;
use spans::api::grpc::{TAG_NAME_PARAM, TempoCallKind, read_frame};

pub fn method<F>(kind: TempoCallKind, handler: fn(TempoRequest) -> F) -> ApiEndpoint
where
    F: Future<Output = Result<Response, QueryError>> + Send + 'static,
{
    endpoint(move |request: ApiRequest| async move {
        match translate_call(kind, request) {
            Ok(request) => handler(request).await.unwrap_or_else(failure),
            Err(error) => failure(error),
        }
    })
}

fn translate_call(kind: TempoCallKind, mut request: ApiRequest) -> Result<TempoRequest, QueryError> {
    let encoding = request.headers.get("grpc-encoding").and_then(|value| value.to_str().ok()).unwrap_or("");
    let params = RequestParams::from_pairs(kind.decode_params(&read_frame(&request.body, encoding)?)?);
    request.path_name = params.get(TAG_NAME_PARAM).unwrap_or("").to_owned();
    request.set_params(params);
    Ok(TempoRequest::new(request, TempoFormat::Grpc))
}

fn failure(error: QueryError) -> Response {
    transport::status::grpc_status(error.reason, error.text).into_http()
}
