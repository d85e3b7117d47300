//! The route for plain lines, as sent by content delivery networks, hosting platforms and scripts, and the challenge by
//! which Fastly verifies that a service may send its logs here.

mod line_parameters;
mod line_reader;
mod line_upload;

use crate::api::build_response;
use crate::distributor::Distributor;
use crate::error::PushError;
use crate::redaction::{redact_label_text, redacts_while_reading};
use crate::refusals::record_failed_push;
use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use http::{StatusCode, request};
use http_server::{GET, POST, PUT, RouteTable};
use line_parameters::LineParameters;
use line_reader::LineReader;
use line_upload::{LineUpload, UploadResult};
use std::sync::Arc;
use tenancy::RequestCaller;
use wire::batch::BodyFormat;

/// Routes: `POST` and `PUT /ingest/lines?label=NAME=VALUE`, and `GET /.well-known/fastly/logging/challenge`.
pub fn router(distributor: Arc<Distributor>) -> Router {
    RouteTable::new(distributor)
        .route("/ingest/lines", POST.or(PUT), push_lines)
        .route("/.well-known/fastly/logging/challenge", GET, answer_fastly_challenge)
        .into_router()
}

async fn push_lines(State(distributor): State<Arc<Distributor>>, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let uploaded = upload_lines(&distributor, parts, body).await;
    let UploadResult { pushed, notices } =
        uploaded.unwrap_or_else(|error| UploadResult { pushed: Err(error), notices: String::new() });
    let response = build_response(&distributor, pushed, false);
    match response.status() {
        StatusCode::NO_CONTENT if !notices.is_empty() => (StatusCode::OK, notices).into_response(),
        _ => response,
    }
}

/// Fails if the upload cannot begin.
async fn upload_lines(
    distributor: &Arc<Distributor>,
    mut parts: request::Parts,
    body: Body,
) -> Result<UploadResult, PushError> {
    let caller = RequestCaller::take_from(&mut parts.extensions)?;
    let admitted = tenancy::admit_write(distributor.limits(), &caller)?;
    let record = |error: &PushError| record_failed_push(distributor, admitted.tenant(), error);
    let mut parameters = LineParameters::from_request(&parts.uri, &parts.headers).inspect_err(record)?;
    distributor.overloads().check(admitted.tenant(), BodyFormat::LokiPush.signal()).inspect_err(record)?;
    let redactor = match redacts_while_reading(admitted.limits()) {
        true => distributor.redactors().find(admitted.limits()).inspect_err(record)?,
        false => None,
    };
    if let Some(redactor) = &redactor {
        let mut run = redactor.start_run();
        parameters.labels = redact_label_text(&mut run, &parameters.labels).unwrap_or(parameters.labels);
        distributor.counters().count_redactions(admitted.tenant(), &run.into_match_counts());
    }
    let reader = LineReader::new(&admitted, parameters, redactor)?;
    let result = LineUpload::new(Arc::clone(distributor), caller, admitted.clone()).run(reader, body).await;
    Ok(UploadResult { pushed: result.pushed.inspect_err(record), ..result })
}

async fn answer_fastly_challenge(State(distributor): State<Arc<Distributor>>) -> Response {
    match distributor.settings().fastly_challenge.as_slice() {
        [] => (StatusCode::NOT_FOUND, "no Fastly service is allowed here (set distributor.fastly_challenge)\n")
            .into_response(),
        services => format!("{}\n", services.join("\n")).into_response(),
    }
}
