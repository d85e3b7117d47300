//! A request for traces, and its execution.

use super::response::{TempoFormat, add_warnings};
use crate::api::api_request::ApiRequest;
use crate::error::QueryError;
use crate::execution::query_context::QueryWork;
use axum::response::Response;
use serde::Serialize;
use spans::api::Message;
use std::ops::Deref;

pub struct TempoRequest {
    request: ApiRequest,
    pub format: TempoFormat,
}

/// The result of a query, and warnings about missing spans.
pub struct TempoAnswer<T> {
    pub value: T,
    pub warnings: Vec<String>,
}

impl From<ApiRequest> for TempoRequest {
    fn from(request: ApiRequest) -> TempoRequest {
        TempoRequest { format: TempoFormat::accepted_by(&request.headers), request }
    }
}

impl Deref for TempoRequest {
    type Target = ApiRequest;

    fn deref(&self) -> &ApiRequest {
        &self.request
    }
}

impl TempoRequest {
    pub fn new(request: ApiRequest, format: TempoFormat) -> TempoRequest {
        TempoRequest { request, format }
    }

    pub async fn run_query<T: Send + 'static>(&self, work: QueryWork<T>) -> Result<TempoAnswer<T>, QueryError> {
        let admitted = self.admit_tenants()?;
        let options = self.params.query_options()?;
        let (value, warnings) = self.querier.executor().run_query(admitted, options, work).await?;
        Ok(TempoAnswer { value, warnings })
    }

    pub fn respond(&self, answer: TempoAnswer<impl Message + Serialize>) -> Result<Response, QueryError> {
        Ok(add_warnings(self.format.respond(answer.value)?, &answer.warnings))
    }
}
