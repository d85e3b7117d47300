//! The errors of configurations and deliveries.

use outbound::OutboundError;
use std::error::Error;
use std::time::Duration;

/// No text contains a secret or the path of a URL.
#[derive(Debug, thiserror::Error)]
pub enum NotificationError {
    #[error("{0}")]
    Invalid(String),
    /// Another attempt may succeed.
    #[error("{0}")]
    Undelivered(String),
    /// The service wants no requests from this integration for a while. Without a duration, it did not say how long.
    #[error("{reason}")]
    Throttled { reason: String, retry_after: Option<Duration> },
    /// The same request would fail again.
    #[error("{0}")]
    Refused(String),
}

/// The outcome of one attempt to notify.
pub(crate) type DeliveryResult = Result<(), NotificationError>;

impl NotificationError {
    /// Includes the sources, since clients' own texts say only that a request failed.
    pub(crate) fn undelivered(error: impl Error) -> NotificationError {
        let mut text = error.to_string();
        for source in std::iter::successors(error.source(), |source| (*source).source()) {
            if !text.contains(&source.to_string()) {
                text += &format!(": {source}");
            }
        }
        NotificationError::Undelivered(text)
    }

    /// Adds the remedy if a handshake failed. `plain_advice` says how to connect without TLS.
    pub(crate) fn from_connection(error: impl Error + 'static, plain_advice: &str) -> NotificationError {
        match outbound::explain_handshake_failure(&error, "tls_config.ca", plain_advice) {
            Some(explanation) => NotificationError::Undelivered(explanation),
            None => NotificationError::undelivered(error),
        }
    }

    pub(crate) fn with_prefix(mut self, prefix: &str) -> NotificationError {
        use NotificationError::*;
        let (Invalid(reason) | Undelivered(reason) | Throttled { reason, .. } | Refused(reason)) = &mut self;
        *reason = format!("{prefix}: {reason}");
        self
    }
}

impl From<OutboundError> for NotificationError {
    fn from(error: OutboundError) -> NotificationError {
        let reason = error.to_string();
        match error {
            OutboundError::Invalid(_) | OutboundError::InvalidKey { .. } => Self::Invalid(reason),
            OutboundError::HiddenSecret(_) | OutboundError::Redirect(_) => Self::Refused(reason),
            OutboundError::Status { status, retry_after, .. } => match (status.as_u16(), retry_after) {
                (429, _) | (_, Some(_)) => Self::Throttled { reason, retry_after },
                (408 | 500..600, None) => Self::Undelivered(reason),
                _ => Self::Refused(reason),
            },
            OutboundError::Certificate(_) => Self::Undelivered(reason).with_prefix("tls_config"),
            OutboundError::Request(error) => Self::from_connection(error, "write http, and not https"),
            OutboundError::Token(error) => Self::from(*error).with_prefix("oauth2: cannot get a token"),
            _ => Self::Undelivered(reason),
        }
    }
}

pub(crate) fn invalid<T>(why: impl Into<String>) -> Result<T, NotificationError> {
    Err(NotificationError::Invalid(why.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statuses_are_classified() {
        let pause = Some(Duration::from_secs(5));
        for (status, retry_after, want) in [
            (404, None, "Refused"),
            (408, None, "Undelivered"),
            (530, None, "Undelivered"),
            (429, None, "Throttled"),
            (503, pause, "Throttled"),
        ] {
            let status = reqwest::StatusCode::from_u16(status).expect("a status");
            let error = NotificationError::from(OutboundError::Status { status, reason: String::new(), retry_after });
            assert!(format!("{error:?}").starts_with(want), "{status}: {error:?}");
        }
    }
}
