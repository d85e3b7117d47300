//! Sends requests and reads responses within limits.

use crate::error::DiscoveryError;
use reqwest::header::RETRY_AFTER;
use reqwest::{RequestBuilder, Response, Url};
use serde::Deserialize;
use std::time::Duration;
use tokio::time::timeout;

/// For the head of a response, and again for a body that is read whole.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// The largest response or file that is read whole.
pub const MAX_BODY_BYTES: usize = 32 << 20;
const MAX_ERROR_BODY_BYTES: usize = 16 << 10;
const MAX_RETRY_AFTER: Duration = Duration::from_secs(300);

/// How Kubernetes and Docker explain an error.
#[derive(Deserialize)]
struct ErrorBody {
    message: String,
}

/// Returns the response if its status is a success.
pub async fn send_request(request: RequestBuilder, limit: Duration) -> Result<Response, DiscoveryError> {
    let response = timeout(limit, request.send()).await.map_err(|_| DiscoveryError::Timeout(limit))??;
    let status = response.status();
    if status.is_success() {
        return Ok(response);
    }
    let seconds = response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
    let retry_after = seconds.map(|seconds| Duration::from_secs(seconds).min(MAX_RETRY_AFTER));
    let body = read_up_to(response, MAX_ERROR_BODY_BYTES).await.unwrap_or_default();
    let reason = || status.canonical_reason().unwrap_or_default().to_owned();
    let message = serde_json::from_slice(&body).map_or_else(|_| reason(), |body: ErrorBody| body.message);
    Err(DiscoveryError::Status { code: status.as_u16(), message, retry_after })
}

pub async fn read_body(response: Response) -> Result<Vec<u8>, DiscoveryError> {
    read_up_to(response, MAX_BODY_BYTES).await
}

async fn read_up_to(mut response: Response, max_bytes: usize) -> Result<Vec<u8>, DiscoveryError> {
    let read = async {
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await? {
            if body.len() + chunk.len() > max_bytes {
                return Err(DiscoveryError::InvalidResponse(format!("it is larger than {} MiB", max_bytes >> 20)));
            }
            body.extend_from_slice(&chunk);
        }
        Ok(body)
    };
    timeout(REQUEST_TIMEOUT, read).await.map_err(|_| DiscoveryError::Timeout(REQUEST_TIMEOUT))?
}

/// For `ConfigValue::convert`. The error omits the URL, which may have a password.
pub fn check_http_url(text: &str) -> Result<String, &'static str> {
    match Url::parse(text) {
        Ok(url) if matches!(url.scheme(), "http" | "https") => Ok(text.to_owned()),
        _ => Err("expected a URL that begins with http:// or https://"),
    }
}

/// Removes the user, the password and the query from a URL.
pub fn without_credentials(url: &str) -> String {
    let url = url.split(['?', '#']).next().unwrap_or_default();
    let Some((scheme, rest)) = url.split_once("://") else { return url.to_owned() };
    let authority = rest.split('/').next().unwrap_or_default();
    format!("{scheme}://{}", &rest[authority.rfind('@').map_or(0, |at| at + 1)..])
}
