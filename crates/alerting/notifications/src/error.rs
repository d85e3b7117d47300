//! The errors of configurations and deliveries.

use std::error::Error;

/// No text contains a secret or the path of a URL.
#[derive(Debug, thiserror::Error)]
pub enum NotificationError {
    #[error("{0}")]
    Invalid(String),
    #[error("{0}")]
    Undelivered(String),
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
}

pub(crate) fn invalid<T>(why: impl Into<String>) -> Result<T, NotificationError> {
    Err(NotificationError::Invalid(why.into()))
}
