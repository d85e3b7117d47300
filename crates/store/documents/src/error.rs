//! Why documents cannot be read or changed.

use model::Reason;

#[derive(Debug, thiserror::Error)]
pub enum DocumentError {
    /// An invalid id, or an exceeded quota.
    #[error("{0}")]
    Refused(String),
    #[error("too many changes at the same time; try again")]
    Busy,
    #[error("the control group is not available; try again ({0})")]
    ControlGroup(String),
    /// The source names buckets and hosts, so only the log may have it.
    #[error("the object store is not available; try again")]
    Bucket(#[from] objects::ObjectStorageError),
    #[error("the object store is not available; try again")]
    BucketCopy(#[from] integrity::IntegrityError),
    /// It was read, and is missing or has wrong bytes.
    #[error("a stored document is damaged; restore or delete it ({0})")]
    Damaged(String),
    #[error(transparent)]
    Memory(#[from] model::MemoryError),
}

impl DocumentError {
    pub fn reason(&self) -> Reason {
        match self {
            DocumentError::Refused(_) => Reason::BadInput,
            DocumentError::Damaged(_) => Reason::Internal,
            DocumentError::Memory(error) => error.reason(),
            _ => Reason::Unavailable,
        }
    }
}

impl From<tonic::Status> for DocumentError {
    fn from(status: tonic::Status) -> DocumentError {
        DocumentError::ControlGroup(status.message().to_owned())
    }
}

impl From<serde_json::Error> for DocumentError {
    fn from(error: serde_json::Error) -> DocumentError {
        DocumentError::Damaged(error.to_string())
    }
}
