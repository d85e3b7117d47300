//! The client of the Kubernetes API, and the service account of a pod.

use crate::backoff::RetryBackoff;
use crate::client::{HttpClient, OutboundRequest};
use crate::config::{ConnectionConfig, HttpAuthorization};
use crate::error::OutboundError;
use crate::json_api::{JsonApiError, REQUEST_TIMEOUT, read_body, send_request};
use crate::secret::SecretSource;
use crate::tls::TlsClientConfig;
use model::lock;
use reqwest::{Method, StatusCode};
use serde_json::Value;
use std::fmt;
use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

/// Where Kubernetes mounts the credentials of a pod.
const SERVICE_ACCOUNT_FOLDER: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// These outlast a restart of an API server.
const MAX_RETRIES: u32 = 4;
const RETRY_BACKOFF: RetryBackoff = RetryBackoff::new(Duration::from_secs(1), Duration::from_secs(3));

#[derive(Debug, Clone, PartialEq)]
pub struct ApiEndpoint {
    pub url: String,
    pub client: ConnectionConfig,
}

/// Keeps its connections until the endpoint changes, as it does when a token is rotated.
#[derive(Default)]
pub struct KubernetesClient {
    current: Mutex<Option<(ApiEndpoint, HttpClient)>>,
}

impl ApiEndpoint {
    /// Returns `None` outside of a pod.
    pub fn in_cluster() -> Option<ApiEndpoint> {
        let host = std::env::var("KUBERNETES_SERVICE_HOST").ok()?;
        let host = if host.contains(':') { format!("[{host}]") } else { host };
        let port: u16 = std::env::var("KUBERNETES_SERVICE_PORT").ok().and_then(|port| port.parse().ok()).unwrap_or(443);
        let client = ConnectionConfig {
            authorization: Some(own_authorization()),
            tls: TlsClientConfig { ca: Some(account_file("ca.crt")), ..TlsClientConfig::default() },
            ..ConnectionConfig::default()
        };
        Some(ApiEndpoint { url: format!("https://{host}:{port}"), client })
    }
}

impl KubernetesClient {
    /// Send the request with [`call`], or with [`send_request`] to read the response as a stream.
    pub fn request(&self, endpoint: ApiEndpoint, method: Method, path: &str) -> Result<OutboundRequest, OutboundError> {
        let url = format!("{}{path}", endpoint.url.trim_end_matches('/'));
        let mut current = lock(&self.current);
        current.take_if(|(known, _)| *known != endpoint);
        let (_, client) = current.get_or_insert_with(|| (endpoint.clone(), HttpClient::new(endpoint.client)));
        Ok(client.request(method, &url)?.header("accept", "application/json"))
    }
}

impl fmt::Debug for KubernetesClient {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("KubernetesClient")
    }
}

/// Returns the object in the response, or `None` for a tolerated status. Retries while the server is away or busy.
pub async fn call(request: OutboundRequest, tolerated: &[StatusCode]) -> Result<Option<Value>, JsonApiError> {
    let mut backoff = RETRY_BACKOFF;
    loop {
        match send_request(request.clone(), REQUEST_TIMEOUT).await {
            Ok(response) => return Ok(Some(serde_json::from_slice(&read_body(response).await?).unwrap_or_default())),
            Err(JsonApiError::Status { code, .. }) if tolerated.iter().any(|status| *status == code) => {
                return Ok(None);
            }
            Err(error) => tokio::time::sleep(pause_before_retry(&error, &mut backoff).ok_or(error)?).await,
        }
    }
}

fn pause_before_retry(error: &JsonApiError, backoff: &mut RetryBackoff) -> Option<Duration> {
    let asked = match error {
        JsonApiError::Status { code: 429 | 500.., retry_after, .. } => retry_after.unwrap_or_default(),
        JsonApiError::Timeout(_)
        | JsonApiError::Client(OutboundError::Request(_) | OutboundError::UnknownHost { .. }) => Duration::ZERO,
        _ => return None,
    };
    (backoff.failures() < MAX_RETRIES).then(|| backoff.next_pause().max(asked))
}

/// The token of this pod's service account.
pub fn own_authorization() -> HttpAuthorization {
    HttpAuthorization::bearer(account_file("token"))
}

pub fn read_own_namespace() -> Result<String, OutboundError> {
    let path = Path::new(SERVICE_ACCOUNT_FOLDER).join("namespace");
    let text = std::fs::read_to_string(&path).map_err(|error| OutboundError::File { path, error })?;
    Ok(text.trim().to_owned())
}

fn account_file(name: &str) -> SecretSource {
    SecretSource::File(Path::new(SERVICE_ACCOUNT_FOLDER).join(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_failing_or_busy_server_is_retried() {
        for (code, asked, want) in [(503, None, &[1, 2, 3, 3][..]), (429, Some(2), &[2, 2, 3, 3]), (403, Some(2), &[])]
        {
            let error =
                JsonApiError::Status { code, message: String::new(), retry_after: asked.map(Duration::from_secs) };
            let mut backoff = RETRY_BACKOFF;
            let pauses = std::iter::from_fn(|| pause_before_retry(&error, &mut backoff));
            assert_eq!(pauses.map(|pause| pause.as_secs()).collect::<Vec<_>>(), want, "{code}");
        }
    }
}
