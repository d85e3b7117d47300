//! Calls the public API of the demo's server.

use anyhow::{Context, bail};
use http::{Method, StatusCode};
use outbound::{ConnectionConfig, HttpClient, OutboundRequest, read_up_to};
use serde_json::Value;
use std::time::Duration;
use tokio::time::Instant;

pub const LINES_PATH: &str = "/loki/api/v1/push";
pub const SAMPLES_PATH: &str = "/api/v1/push";
pub const SPANS_PATH: &str = "/otlp/v1/traces";

/// With open access, a request of this tenant has the rights for all tenants.
pub const ADMINISTRATOR: &str = "anonymous";

/// Enough for a debug build on a busy machine.
const TIMEOUT: Duration = Duration::from_mins(3);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const MAX_RESPONSE_BYTES: usize = 4 << 20;

pub struct DemoClient {
    http: HttpClient,
    url: String,
}

/// Paces a loop that waits for the server's background work.
pub struct PollTimer {
    deadline: Instant,
}

impl DemoClient {
    /// The client uses no proxy and follows no redirects.
    pub fn new(url: &str) -> DemoClient {
        DemoClient { http: HttpClient::new(ConnectionConfig::default()), url: url.to_owned() }
    }

    pub async fn get(&self, tenant: &str, path: &str) -> anyhow::Result<Value> {
        read_json(path, self.request(Method::GET, tenant, path)?).await
    }

    /// Returns `null` for an empty response.
    pub async fn send_json(&self, method: Method, tenant: &str, path: &str, body: &Value) -> anyhow::Result<Value> {
        let request = self.request(method, tenant, path)?.header("Content-Type", "application/json");
        read_json(path, request.body(body.to_string())).await
    }

    /// Compresses and sends a protobuf message, unless it is empty.
    pub async fn push(&self, tenant: &str, path: &str, message: &[u8]) -> anyhow::Result<()> {
        if message.is_empty() {
            return Ok(());
        }
        let request = self
            .request(Method::POST, tenant, path)?
            .header("Content-Type", "application/x-protobuf")
            .header("Content-Encoding", "snappy")
            .body(encoding::snappy::compress(message));
        read_body(request).await.with_context(|| format!("cannot push to {path}"))?;
        Ok(())
    }

    fn request(&self, method: Method, tenant: &str, path: &str) -> anyhow::Result<OutboundRequest> {
        let request = self.http.request(method, &format!("{}{path}", self.url))?;
        Ok(request.header("X-Scope-OrgID", tenant).timeout(TIMEOUT))
    }
}

async fn read_json(path: &str, request: OutboundRequest) -> anyhow::Result<Value> {
    let body = read_body(request).await.with_context(|| format!("cannot call {path}"))?;
    if body.is_empty() {
        return Ok(Value::Null);
    }
    serde_json::from_slice(&body).with_context(|| format!("cannot read the response of {path}"))
}

/// Repeats the request while the server is busy.
async fn read_body(request: OutboundRequest) -> anyhow::Result<Vec<u8>> {
    let timer = PollTimer::start();
    loop {
        let mut response = request.clone().send().await?;
        let mut body = Vec::new();
        read_up_to(&mut response, MAX_RESPONSE_BYTES, &mut body).await?;
        let status = response.status();
        if status.is_success() {
            return Ok(body);
        }

        let refusal = format!("{status}: {}", String::from_utf8_lossy(&body).trim_end());
        if !matches!(status, StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE) {
            bail!(refusal);
        }
        timer.pause(&refusal).await?;
    }
}

impl PollTimer {
    pub fn start() -> PollTimer {
        PollTimer { deadline: Instant::now() + TIMEOUT }
    }

    /// Fails with `obstacle` once the time is up.
    pub async fn pause(&self, obstacle: &str) -> anyhow::Result<()> {
        if Instant::now() > self.deadline {
            bail!("after {TIMEOUT:?}: {obstacle}");
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        Ok(())
    }
}
