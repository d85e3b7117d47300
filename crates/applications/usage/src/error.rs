//! Why usage cannot be reported.

use model::Reason;

#[derive(Debug, thiserror::Error)]
pub enum UsageError {
    /// The source names buckets and hosts, so only the log may have it.
    #[error("the object store is not available; try again")]
    Bucket(#[from] objects::ObjectStorageError),
    #[error(transparent)]
    Memory(#[from] model::MemoryError),
    #[error(transparent)]
    Query(#[from] querier::QueryError),
}

impl UsageError {
    pub fn reason(&self) -> Reason {
        match self {
            UsageError::Bucket(_) => Reason::Unavailable,
            UsageError::Memory(error) => error.reason(),
            UsageError::Query(error) => error.reason,
        }
    }
}
