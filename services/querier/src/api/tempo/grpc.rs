//! The methods of `tempopb.StreamingQuerier`. A call is a POST, so it passes the same checks as other queries.

use super::request::TempoRequest;
use super::response::TempoFormat;
use crate::api::api_request::{ApiRequest, boxed_endpoint};
use crate::api::request_params::RequestParams;
use crate::error::QueryError;
use crate::querier::Querier;
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter};
use futures::FutureExt;
use spans::api::grpc::{TAG_NAME_PARAM, TempoCallKind, read_frame};
use std::sync::Arc;

pub fn method<F>(kind: TempoCallKind, handler: fn(TempoRequest) -> F) -> MethodRouter<Querier>
where
    F: Future<Output = Result<Response, QueryError>> + Send + 'static,
{
    let call = move |request| {
        let answer = async move { handler(translate_call(kind, request)?).await };
        answer.map(|answer: Result<Response, QueryError>| answer.unwrap_or_else(failure)).boxed()
    };
    boxed_endpoint(MethodFilter::POST, Arc::new(call))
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
