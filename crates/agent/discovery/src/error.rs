//! Why a discovery failed.

use agent_core::config::{HttpClientError, describe_request_error};
use std::time::Duration;

/// The texts hold no credentials.
#[derive(Debug, thiserror::Error)]
pub enum DiscoveryError {
    #[error(transparent)]
    Client(#[from] HttpClientError),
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

impl DiscoveryError {
    /// The HTTP status, if the server has responded with an error.
    pub fn status_code(&self) -> Option<u16> {
        match self {
            DiscoveryError::Status { code, .. } => Some(*code),
            _ => None,
        }
    }
}

impl From<serde_json::Error> for DiscoveryError {
    fn from(error: serde_json::Error) -> DiscoveryError {
        DiscoveryError::InvalidResponse(error.to_string())
    }
}
