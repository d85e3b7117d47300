//! Sends one request, and judges its response.

use super::outcome::{FAILED_BY_PATTERN, ProbeFailure, ProbeValues};
use super::target::{HttpCheck, TcpCheck};
use super::tcp::resolve_host;
use outbound::{AddressPolicy, HttpClient};
use reqwest::Response;
use url::Url;

const MAX_MATCHED_BYTES: usize = 1 << 20;
/// The probe of a mirror must not download a whole disk image each time.
const MAX_READ_BYTES: usize = 16 << 20;
const STATUS_CODE: &str = "probe_http_status_code";
const USES_TLS: &str = "probe_http_ssl";
const CONTENT_LENGTH: &str = "probe_http_content_length";

impl HttpCheck {
    pub fn policy(&self) -> AddressPolicy<'_> {
        self.allowed_networks.as_deref().map_or(AddressPolicy::Any, AddressPolicy::PublicAnd)
    }

    /// Sets `last_url` to where the redirects have led.
    pub async fn run(&self, values: &mut ProbeValues, last_url: &mut Url) -> Result<(), ProbeFailure> {
        values.extend([STATUS_CODE, USES_TLS, CONTENT_LENGTH, FAILED_BY_PATTERN].map(|name| (name, 0.0)));
        if !self.has_proxy() {
            resolve_host(self.url.host_str().unwrap_or_default(), 0, self.policy(), values).await?;
        }

        // A connection that stayed open would hide an expired certificate, or a server that accepts no more.
        let client = HttpClient::new(self.connection.clone());
        let request = client.request(self.method.clone(), self.url.as_str())?.accept_cookies();
        let response = request.send_within(self.policy()).await?;
        let status = response.status().as_u16();
        values.insert(STATUS_CODE, status.into());
        values.insert(USES_TLS, (response.url().scheme() == "https").into());
        values.insert(CONTENT_LENGTH, response.content_length().map_or(-1.0, |bytes| bytes as f64));
        // With a server name, the URL of a response has that name instead of the host that was contacted.
        if self.connection.tls.server_name.is_none() {
            last_url.clone_from(response.url());
        }
        if !self.valid_statuses.contains(&status) {
            return Err(ProbeFailure::Status(status));
        }

        // A tenant's server could otherwise make the agent hold a body for each of its targets.
        if self.allowed_networks.is_some() {
            return Ok(());
        }
        let body = read_body(response).await.map_err(|error| ProbeFailure::from_cause(&error))?;
        if !self.body_patterns.iter().all(|pattern| pattern.is_match(&String::from_utf8_lossy(&body))) {
            values.insert(FAILED_BY_PATTERN, 1.0);
            return Err(ProbeFailure::UnexpectedResponse);
        }
        Ok(())
    }

    /// The HTTP client does not show the server's chain, so this takes a connection of its own.
    pub async fn read_expiry(&self, url: &Url) -> Option<f64> {
        if self.has_proxy() {
            return None;
        }
        TcpCheck::for_url(url, self.connection.tls.clone(), Vec::new()).read_expiry(self.policy()).await
    }

    fn has_proxy(&self) -> bool {
        self.connection.proxy_url.is_some() || self.connection.proxy_from_environment
    }
}

/// Returns the beginning of a body. The rest is read to see whether it is cut off.
async fn read_body(mut response: Response) -> reqwest::Result<Vec<u8>> {
    let is_too_long = response.content_length().is_some_and(|bytes| bytes > MAX_READ_BYTES as u64);
    let max_bytes = if is_too_long { MAX_MATCHED_BYTES } else { MAX_READ_BYTES };

    let mut beginning = Vec::new();
    let mut read_bytes = 0;
    while read_bytes < max_bytes
        && let Some(chunk) = response.chunk().await?
    {
        read_bytes += chunk.len();
        let room = MAX_MATCHED_BYTES - beginning.len();
        beginning.extend_from_slice(&chunk[..chunk.len().min(room)]);
    }
    Ok(beginning)
}
