//! Why a report cannot be made or read.

use model::Reason;

#[derive(Debug, thiserror::Error)]
pub enum ReportError {
    #[error("{0}")]
    Invalid(String),
    /// Also the answer to callers without the rights, who must not learn that a report exists.
    #[error("there is no such report")]
    UnknownReport,
    #[error("This link was withdrawn, or is incomplete.")]
    UnknownLink,
    /// The month is closed already, or cannot be closed yet.
    #[error("{0}")]
    Conflict(String),
    /// The source names buckets and hosts, so only the log may have it.
    #[error("the object store is not available; try again")]
    Bucket(#[from] objects::ObjectStorageError),
    #[error(transparent)]
    Document(#[from] documents::DocumentError),
    #[error(transparent)]
    Tenancy(#[from] tenancy::TenancyError),
    #[error(transparent)]
    Query(#[from] querier::QueryError),
    #[error(transparent)]
    Service(#[from] services::ServiceError),
}

impl ReportError {
    pub fn reason(&self) -> Reason {
        match self {
            ReportError::Invalid(_) => Reason::BadInput,
            ReportError::UnknownReport | ReportError::UnknownLink => Reason::NotFound,
            ReportError::Conflict(_) => Reason::Unprocessable,
            ReportError::Bucket(_) => Reason::Unavailable,
            ReportError::Document(error) => error.reason(),
            ReportError::Tenancy(error) => error.reason(),
            ReportError::Query(error) => error.reason,
            ReportError::Service(error) => error.reason(),
        }
    }
}
