//! Why a configuration is refused, or a request has failed.

mod advice;

pub use advice::explain_handshake_failure;

use reqwest::StatusCode;
use std::path::PathBuf;
use std::time::Duration;

/// No text contains a secret or the path of a URL.
#[derive(Debug, thiserror::Error)]
pub enum OutboundError {
    #[error("{0}")]
    Invalid(String),
    /// A mistake in the value of `key`, or below it.
    #[error("{key}: {why}")]
    InvalidKey { key: &'static str, why: String },
    #[error("{0} is <secret>; set the real value")]
    HiddenSecret(String),
    #[error("cannot read {}: {error}", path.display())]
    File { path: PathBuf, error: std::io::Error },
    /// This can pass, since a certificate and its key are not replaced at the same instant.
    #[error("{0}")]
    Certificate(String),
    #[error("{host}: {error}")]
    UnknownHost { host: String, error: std::io::Error },
    #[error("{0}: the address is private; the operator can allow it (ruler.notifications.allowed_networks)")]
    PrivateAddress(String),
    #[error("{}", describe_request_error(.0))]
    Request(reqwest::Error),
    #[error("the request timed out after {0:?}")]
    Timeout(Duration),
    #[error("{0}")]
    Redirect(String),
    #[error("{reason}")]
    Status { status: StatusCode, reason: String, retry_after: Option<Duration> },
    #[error("the answer has no access_token of up to {max_bytes} bytes")]
    NoToken { max_bytes: usize },
    #[error("oauth2: cannot get a token: {0}")]
    Token(Box<OutboundError>),
}

impl From<reqwest::Error> for OutboundError {
    fn from(error: reqwest::Error) -> OutboundError {
        OutboundError::Request(error.without_url())
    }
}

pub(crate) fn invalid<T>(why: impl Into<String>) -> Result<T, OutboundError> {
    Err(OutboundError::Invalid(why.into()))
}

/// For `map_err`.
pub(crate) fn under_key(key: &'static str) -> impl Fn(OutboundError) -> OutboundError {
    move |error| OutboundError::InvalidKey { key, why: error.to_string() }
}

/// Returns the innermost cause, such as `connection refused`. It has no URL, and therefore no password.
pub fn describe_request_error(error: &reqwest::Error) -> String {
    if let Some(text) = explain_handshake_failure(error, "ca_file", "connect with http, and not https") {
        return format!("cannot connect: {text}");
    }
    let Some(cause) = std::error::Error::source(error).map(root_cause) else { return "the request failed".to_owned() };
    if error.is_connect() { format!("cannot connect: {cause}") } else { cause.to_string() }
}

/// Returns the last source of an error, or the error itself.
pub fn root_cause(error: &dyn std::error::Error) -> &dyn std::error::Error {
    error.source().map_or(error, |source| root_cause(source))
}
