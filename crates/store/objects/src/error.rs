//! The errors of the object store.

use model::Reason;

#[derive(Debug, thiserror::Error)]
pub enum ObjectStorageError {
    #[error("objects.url {url:?}: {why}")]
    Url { url: String, why: String },
    #[error("object {name} is not in the store")]
    NotFound { name: String },
    #[error("object store: {operation} {name}: {why}")]
    Failed { operation: &'static str, name: String, why: String },
    #[error("object store: {operation} {name}: no answer within {limit:?} (objects.timeout)")]
    Timeout { operation: &'static str, name: String, limit: std::time::Duration },
    #[error("{why}")]
    ProbeFailed { why: String },
    /// `why` is for operators. The text leaves it out, because tenants see it.
    #[error("object store: writes are stopped, because it does not match this installation (fault bucket_owner)")]
    NotOwned { why: String },
}

impl ObjectStorageError {
    /// Returns the object that the text names.
    pub fn object(&self) -> Option<&str> {
        match self {
            ObjectStorageError::NotFound { name }
            | ObjectStorageError::Failed { name, .. }
            | ObjectStorageError::Timeout { name, .. } => Some(name),
            ObjectStorageError::Url { .. }
            | ObjectStorageError::ProbeFailed { .. }
            | ObjectStorageError::NotOwned { .. } => None,
        }
    }

    pub fn reason(&self) -> Reason {
        match self {
            ObjectStorageError::Url { .. } => Reason::BadInput,
            ObjectStorageError::NotFound { .. } => Reason::NotFound,
            ObjectStorageError::Failed { .. }
            | ObjectStorageError::Timeout { .. }
            | ObjectStorageError::ProbeFailed { .. }
            | ObjectStorageError::NotOwned { .. } => Reason::Unavailable,
        }
    }
}
