//! Requests to APIs such as those of Kubernetes and Docker, within limits of time and size.

use crate::backoff::retry_after;
use crate::client::OutboundRequest;
use crate::error::{OutboundError, describe_request_error};
use crate::response::read_up_to;
use reqwest::Response;
use serde_json::Value;
use std::time::Duration;
use tokio::time::timeout;

/// For the head of a response, and again for a body that is read whole.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// The largest response or file that is read whole.
pub const MAX_BODY_BYTES: usize = 32 << 20;
const MAX_ERROR_BODY_BYTES: usize = 16 << 10;
const MAX_RETRY_AFTER: Duration = Duration::from_secs(300);

/// The texts hold no credentials.
#[derive(Debug, thiserror::Error)]
pub enum JsonApiError {
    #[error(transparent)]
    Client(#[from] OutboundError),
    #[error("{}", describe_request_error(.0))]
    Request(#[from] reqwest::Error),
    #[error("no response within {}s", .0.as_secs())]
    Timeout(Duration),
    #[error("the server responded with status {code}: {message}")]
    Status { code: u16, message: String, retry_after: Option<Duration> },
    #[error("invalid response: {0}")]
    InvalidResponse(String),
    /// The address or the credentials of the server are unknown.
    #[error("{0}")]
    Access(String),
}

impl JsonApiError {
    /// The HTTP status, if the server has responded with an error.
    pub fn status_code(&self) -> Option<u16> {
        match self {
            JsonApiError::Status { code, .. } => Some(*code),
            _ => None,
        }
    }
}

impl From<serde_json::Error> for JsonApiError {
    fn from(error: serde_json::Error) -> JsonApiError {
        JsonApiError::InvalidResponse(error.to_string())
    }
}

/// Returns the response if its status is a success.
pub async fn send_request(request: OutboundRequest, limit: Duration) -> Result<Response, JsonApiError> {
    let response = timeout(limit, request.send()).await.map_err(|_| JsonApiError::Timeout(limit))??;
    let status = response.status();
    if status.is_success() {
        return Ok(response);
    }

    let retry_after = retry_after(response.headers()).map(|pause| pause.min(MAX_RETRY_AFTER));
    let body = read_whole(response, MAX_ERROR_BODY_BYTES).await.unwrap_or_default();
    let body: Value = serde_json::from_slice(&body).unwrap_or_default();
    let message = body["message"].as_str().or(status.canonical_reason()).unwrap_or_default().to_owned();
    Err(JsonApiError::Status { code: status.as_u16(), message, retry_after })
}

pub async fn read_body(response: Response) -> Result<Vec<u8>, JsonApiError> {
    read_whole(response, MAX_BODY_BYTES).await
}

async fn read_whole(mut response: Response, max_bytes: usize) -> Result<Vec<u8>, JsonApiError> {
    let mut body = Vec::new();
    let read = timeout(REQUEST_TIMEOUT, read_up_to(&mut response, max_bytes, &mut body)).await;
    match read.map_err(|_| JsonApiError::Timeout(REQUEST_TIMEOUT))?? {
        true => Ok(body),
        false => Err(JsonApiError::InvalidResponse(format!("it is larger than {} MiB", max_bytes >> 20))),
    }
}
