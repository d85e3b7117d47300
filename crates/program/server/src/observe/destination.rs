//! Where a process sends its own logs, metrics or spans: a server, or a distributor of its own installation.

use crate::observe::member_pushes;
use axum::Router;
use axum::body::{Body, Bytes};
use http::header::{CONTENT_TYPE, HeaderValue};
use http::{HeaderMap, Request, StatusCode};
use mesh::Mesh;
use std::time::Duration;
use telemetry::traces::UNTRACED_HEADER;
use tower::ServiceExt;

const SEND_TIMEOUT: Duration = Duration::from_secs(10);
/// Fewer failures in a row are normal while a cluster starts.
const FAILURES_BEFORE_WARNING: u64 = 3;

pub struct PushDestination {
    transport: PushTransport,
    headers: HeaderMap,
    /// The key that the warning names.
    setting: &'static str,
    failures_in_a_row: u64,
}

#[derive(Clone)]
pub enum PushTransport {
    InProcess(Router),
    InCluster(Mesh),
    Remote { client: reqwest::Client, url: String },
}

pub struct SendFailure {
    pub is_transient: bool,
}

impl PushTransport {
    /// Follows no redirects, which would take the credentials in headers to another server.
    pub fn remote(url: &str) -> anyhow::Result<PushTransport> {
        let builder = outbound::client_builder().redirect(reqwest::redirect::Policy::none());
        Ok(PushTransport::Remote {
            client: builder.timeout(SEND_TIMEOUT).build()?,
            url: url.trim_end_matches('/').to_owned(),
        })
    }

    async fn post(&self, path: &str, headers: HeaderMap, body: Bytes) -> anyhow::Result<StatusCode> {
        match self {
            PushTransport::InProcess(routes) => {
                let mut request = Request::post(path).body(Body::from(body))?;
                *request.headers_mut() = headers;
                Ok(routes.clone().oneshot(request).await?.status())
            }
            PushTransport::InCluster(mesh) => member_pushes::send_push(mesh, path, &headers, body, SEND_TIMEOUT).await,
            PushTransport::Remote { client, url } => {
                let sent = client.post(format!("{url}{path}")).headers(headers).body(body).send().await;
                Ok(sent.map_err(reqwest::Error::without_url)?.status())
            }
        }
    }
}

impl PushDestination {
    pub fn new(transport: PushTransport, mut headers: HeaderMap, setting: &'static str) -> PushDestination {
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-protobuf"));
        headers.insert(UNTRACED_HEADER, HeaderValue::from_static("1"));
        PushDestination { transport, headers, setting, failures_in_a_row: 0 }
    }

    /// Warns once for each outage, because the warning is itself a line to be sent.
    pub async fn send(&mut self, path: &str, protobuf: Vec<u8>) -> Result<(), SendFailure> {
        let (error, is_transient) = match self.transport.post(path, self.headers.clone(), protobuf.into()).await {
            Ok(status) if status.is_success() => {
                self.failures_in_a_row = 0;
                return Ok(());
            }
            Ok(status) => (status.to_string(), status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS),
            Err(error) => (format!("{error:#}"), true),
        };
        self.failures_in_a_row += 1;
        if self.failures_in_a_row == FAILURES_BEFORE_WARNING {
            tracing::warn!(setting = self.setting, error, "cannot send own telemetry");
        }
        Err(SendFailure { is_transient })
    }
}
