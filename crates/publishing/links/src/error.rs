//! Why a link cannot be made or opened.

use model::Reason;

#[derive(Debug, thiserror::Error)]
pub enum PublicLinkError {
    #[error("{0}")]
    Invalid(String),
    #[error("this link has expired, was revoked, or is incomplete")]
    Unknown,
    #[error("invalid body: {0}")]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Document(#[from] documents::DocumentError),
    #[error(transparent)]
    Memory(#[from] model::MemoryError),
}

impl PublicLinkError {
    pub fn reason(&self) -> Reason {
        match self {
            PublicLinkError::Invalid(_) | PublicLinkError::Json(_) => Reason::BadInput,
            PublicLinkError::Unknown => Reason::NotFound,
            PublicLinkError::Document(error) => error.reason(),
            PublicLinkError::Memory(error) => error.reason(),
        }
    }
}
