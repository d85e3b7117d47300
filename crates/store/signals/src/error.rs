//! The errors of signals, as services see them.

use model::{Reason, Signal};
use std::error::Error;

#[derive(Debug, thiserror::Error)]
pub enum SignalError {
    /// The data may be intact: a newer member of the cluster has written it.
    #[error("this version of Ouro does not implement {0}")]
    NotImplemented(Signal),
    /// An error of the signal's own code.
    #[error("{error}")]
    Failed { reason: Reason, error: Box<dyn Error + Send + Sync> },
}

impl SignalError {
    pub fn new(reason: Reason, error: impl Into<Box<dyn Error + Send + Sync>>) -> SignalError {
        SignalError::Failed { reason, error: error.into() }
    }

    pub fn reason(&self) -> Reason {
        match self {
            SignalError::NotImplemented(_) => Reason::Unavailable,
            SignalError::Failed { reason, .. } => *reason,
        }
    }
}

impl From<block::BlockError> for SignalError {
    fn from(error: block::BlockError) -> SignalError {
        SignalError::new(error.reason(), error)
    }
}

/// For temporary files.
impl From<std::io::Error> for SignalError {
    fn from(error: std::io::Error) -> SignalError {
        SignalError::new(Reason::Unavailable, error)
    }
}
