//! The errors of configurations and deliveries.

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

    pub(crate) fn with_prefix(mut self, prefix: &str) -> NotificationError {
        use NotificationError::*;
        let (Invalid(reason) | Undelivered(reason) | Throttled { reason, .. } | Refused(reason)) = &mut self;
        *reason = format!("{prefix}: {reason}");
        self
    }
}

pub(crate) fn invalid<T>(why: impl Into<String>) -> Result<T, NotificationError> {
    Err(NotificationError::Invalid(why.into()))
}
