//! The error type of counts.

use model::Reason;

#[derive(Debug, thiserror::Error)]
pub enum CountError {
    /// A merge, a deletion or another querier came first. The step is planned again.
    #[error("the catalog has changed meanwhile")]
    Outdated,
    #[error("the catalog refused the change: {0}")]
    Refused(String),
    #[error("request to the control group failed: {0}")]
    Control(#[from] tonic::Status),
    #[error("some stored lines cannot be read")]
    UnreadableLines,
    #[error("{0} was not stored as it was sent")]
    Upload(String),
    #[error("{0} has no samples of its tenant")]
    ForeignBlock(String),
    #[error(transparent)]
    Query(#[from] querier::QueryError),
    #[error(transparent)]
    Store(#[from] objects::ObjectStorageError),
    #[error(transparent)]
    Block(#[from] block::BlockError),
    #[error(transparent)]
    Samples(#[from] metrics::MetricStoreError),
    #[error(transparent)]
    Syntax(#[from] logql::LogqlParseError),
    #[error(transparent)]
    NotAdditive(#[from] logql::NotAdditive),
    #[error(transparent)]
    Selector(#[from] delete_filter::SelectorError),
    #[error(transparent)]
    Tenant(#[from] tenancy::TenancyError),
}

/// Whether a query has exceeded a limit.
pub(crate) fn is_too_costly(error: &querier::QueryError) -> bool {
    matches!(error.reason, Reason::Unprocessable | Reason::Timeout) && !error.is_stopped()
}

impl CountError {
    pub(crate) fn is_too_costly(&self) -> bool {
        matches!(self, CountError::Query(error) if is_too_costly(error))
    }

    /// Whether a block of samples is damaged or missing. A failed request shows neither.
    pub(crate) fn is_lost_block(&self) -> bool {
        matches!(self, CountError::Block(_) | CountError::Samples(_) | CountError::ForeignBlock(_))
            || self.reason() == Reason::NotFound
    }

    pub fn reason(&self) -> Reason {
        match self {
            CountError::Query(error) => error.reason,
            CountError::Store(error) => error.reason(),
            CountError::Outdated | CountError::Refused(_) | CountError::Control(_) | CountError::Upload(_) => {
                Reason::Unavailable
            }
            CountError::Syntax(_) | CountError::NotAdditive(_) | CountError::Tenant(_) => Reason::BadInput,
            CountError::UnreadableLines
            | CountError::ForeignBlock(_)
            | CountError::Block(_)
            | CountError::Samples(_)
            | CountError::Selector(_) => Reason::Internal,
        }
    }
}
