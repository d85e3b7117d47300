//! The paths of OTLP and Zipkin. Each port serves both HTTP and gRPC.

use super::body_check::{RouteContent, RowCount};
use super::error::OtlpError;
use super::intake::{OtlpIntake, OtlpRequest};
use agent_core::status::SourceStatus;
use axum::Router;
use axum::extract::{Extension, Request};
use axum::response::{IntoResponse, Response};
use http::{Method, StatusCode, header};
use http_server::ClientConnection;
use http_server::otlp::{self, OtlpProtocol, OtlpRefusal};
use model::Reason;
use std::sync::Arc;
use std::time::Duration;

/// Leaves time for several attempts within an SDK's 10 s.
const RETRY_AFTER: Duration = Duration::from_secs(2);

struct OtlpListener {
    intake: Arc<OtlpIntake>,
    status: SourceStatus,
}

pub fn router(intake: Arc<OtlpIntake>, status: SourceStatus) -> Router {
    let listener = Arc::new(OtlpListener { intake, status });
    Router::new().fallback(move |Extension(client), request| answer(listener, client, request))
}

async fn answer(listener: Arc<OtlpListener>, client: ClientConnection, request: Request) -> Response {
    let (head, body) = request.into_parts();
    let protocol = OtlpProtocol::for_response(&head.headers);
    let accepting = async {
        let content = find_content(head.uri.path())?;
        if head.method != Method::POST {
            return Ok((StatusCode::METHOD_NOT_ALLOWED, [(header::ALLOW, "POST")]).into_response());
        }
        let request = OtlpRequest { content, sender: client.address.into(), headers: &head.headers, body };
        let rows = listener.intake.accept(request).await?;
        listener.status.record_success(rows.valid);
        Ok(success(protocol, content, &rows))
    };

    accepting.await.unwrap_or_else(|error| refusal(protocol, &error))
}

/// With the prefixes `/otlp` and `/zipkin`, the agent takes the server's place in a URL.
fn find_content(path: &str) -> Result<RouteContent, OtlpError> {
    match path.strip_prefix("/otlp").unwrap_or(path) {
        "/api/v2/spans" | "/zipkin/api/v2/spans" => Ok(RouteContent::Zipkin),
        "/loki/api/v1/push" | "/api/v1/push" => Ok(RouteContent::LokiPush),
        "/api/v1/metrics/write" => Ok(RouteContent::RemoteWrite),
        _ => otlp::signal_of_path(path).map(RouteContent::Otlp).ok_or(OtlpError::UnknownPath),
    }
}

fn success(protocol: OtlpProtocol, content: RouteContent, rows: &RowCount) -> Response {
    match (content, rows.first_error.as_deref()) {
        (RouteContent::Otlp(signal), why) => otlp::success(protocol, signal, rows.invalid, why),
        // These have no answer for a partial success. As on the server, it is 400, which senders do not retry.
        (_, Some(why)) => (StatusCode::BAD_REQUEST, format!("{why}\n")).into_response(),
        (RouteContent::LokiPush | RouteContent::RemoteWrite, None) => StatusCode::NO_CONTENT.into_response(),
        (RouteContent::Zipkin, None) => StatusCode::ACCEPTED.into_response(),
    }
}

fn refusal(protocol: OtlpProtocol, error: &OtlpError) -> Response {
    let reason = error.reason();
    let retry_after = (reason == Reason::Unavailable).then_some(RETRY_AFTER);
    OtlpRefusal { reason, status: None, text: &error.to_string(), retry_after }.respond(protocol)
}
