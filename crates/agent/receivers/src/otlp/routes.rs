//! The paths of OTLP and Zipkin. Each port serves both HTTP and gRPC.

use super::error::OtlpError;
use super::intake::{OtlpIntake, OtlpRequest};
use super::reply;
use super::request::{OtlpProtocol, RouteContent};
use agent_core::status::SourceStatus;
use axum::Router;
use axum::body::Body;
use axum::extract::{Extension, Request, State};
use axum::response::Response;
use http::Method;
use http_body_util::BodyExt;
use http_server::ClientConnection;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use wire::otlp::OtlpSignal;

/// Bounds on reading the rest of refused bodies.
const DRAIN_TIME: Duration = Duration::from_secs(1);
const MAX_DRAINING_REQUESTS: usize = 32;

struct OtlpListener {
    intake: Arc<OtlpIntake>,
    status: SourceStatus,
    draining: Semaphore,
}

pub fn router(intake: Arc<OtlpIntake>, status: SourceStatus) -> Router {
    let listener = OtlpListener { intake, status, draining: Semaphore::new(MAX_DRAINING_REQUESTS) };
    Router::new().fallback(answer).with_state(Arc::new(listener))
}

async fn answer(
    State(listener): State<Arc<OtlpListener>>,
    Extension(client): Extension<ClientConnection>,
    request: Request,
) -> Response {
    let (head, mut body) = request.into_parts();
    // A person with curl can read JSON.
    let protocol = OtlpProtocol::of_request(&head.headers).unwrap_or(OtlpProtocol::Json);
    let accepting = async {
        let content = find_content(&head.method, head.uri.path())?;
        let request = OtlpRequest { content, sender: client.address.into(), headers: &head.headers, body: &mut body };
        let rows = listener.intake.accept(request).await?;
        listener.status.record_success(rows.valid);
        Ok(reply::success(protocol, content, &rows))
    };
    match accepting.await {
        Ok(response) => response,
        Err(error) => {
            if let Ok(_draining) = listener.draining.try_acquire() {
                drain_body(body).await;
            }
            reply::refusal(protocol, &error)
        }
    }
}

/// With the prefixes `/otlp` and `/zipkin`, the agent takes the server's place in a URL.
fn find_content(method: &Method, path: &str) -> Result<RouteContent, OtlpError> {
    let signal = match path.strip_prefix("/otlp").unwrap_or(path) {
        _ if method != Method::POST => return Err(OtlpError::UnknownPath),
        "/v1/logs" | "/opentelemetry.proto.collector.logs.v1.LogsService/Export" => OtlpSignal::Logs,
        "/v1/metrics" | "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export" => OtlpSignal::Metrics,
        "/v1/traces" | "/opentelemetry.proto.collector.trace.v1.TraceService/Export" => OtlpSignal::Traces,
        "/api/v2/spans" | "/zipkin/api/v2/spans" => return Ok(RouteContent::Zipkin),
        _ => return Err(OtlpError::UnknownPath),
    };
    Ok(RouteContent::Otlp(signal))
}

/// If the connection closed while the client still sends, it would see a broken pipe instead of the answer.
async fn drain_body(mut body: Body) {
    let _ = tokio::time::timeout(DRAIN_TIME, async { while let Some(Ok(_)) = body.frame().await {} }).await;
}
