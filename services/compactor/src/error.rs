//! The error type of the compactor.

use model::Reason;
use std::time::Duration;

#[derive(Debug, thiserror::Error)]
pub enum CompactorError {
    #[error(transparent)]
    Store(#[from] objects::ObjectStorageError),
    #[error("request to the control group failed: {0}")]
    Control(#[from] tonic::Status),
    #[error("the control group did not answer within {limit:?}")]
    Timeout { limit: Duration },
    #[error(transparent)]
    Catalog(#[from] catalog::CatalogError),
    #[error("writing the backup of the catalog failed: {0}")]
    CatalogBackup(#[from] integrity::IntegrityError),
    #[error("the catalog refused the change: {0}")]
    Refused(String),
    #[error("the inputs of the merge are no longer in the catalog (version {version})")]
    InputsGone { version: u64 },
    /// Nothing more may be written under this lease.
    #[error("the lease with epoch {epoch} was lost")]
    LeaseLost { epoch: u64 },
    #[error(transparent)]
    Block(#[from] block::BlockError),
    /// The blocks that were written are unused and will be deleted.
    #[error("a delete request was cancelled while a merge removed its rows")]
    Withdrawn,
    #[error("invalid delete request of tenant {tenant}: {source}")]
    Delete { tenant: model::TenantId, source: delete_filter::SelectorError },
    #[error("merging logs of tenant {tenant} failed: {source}")]
    Logs { tenant: model::TenantId, source: logs::LogStoreError },
    #[error("merging metrics of tenant {tenant} failed: {source}")]
    Metrics { tenant: model::TenantId, source: metrics::MetricStoreError },
    #[error("merging logs of tenant {tenant} returned {found} of {rows} rows, so the inputs are kept")]
    RowCountMismatch { tenant: model::TenantId, rows: u64, found: u64 },
}

impl CompactorError {
    /// Whether a retry may succeed.
    pub fn is_transient(&self) -> bool {
        matches!(self, CompactorError::LeaseLost { .. })
            || matches!(self.reason(), Reason::Unavailable | Reason::Timeout)
    }

    pub fn reason(&self) -> Reason {
        match self {
            CompactorError::Store(error) => error.reason(),
            CompactorError::Control(status) => transport::status::status_reason(status),
            CompactorError::Timeout { .. } | CompactorError::Withdrawn | CompactorError::InputsGone { .. } => {
                Reason::Unavailable
            }
            CompactorError::Block(error) => error.reason(),
            CompactorError::Logs { source, .. } => source.reason(),
            CompactorError::Metrics { source, .. } => source.reason(),
            CompactorError::Delete { .. }
            | CompactorError::CatalogBackup(_)
            | CompactorError::Catalog(_)
            | CompactorError::Refused(_)
            | CompactorError::LeaseLost { .. }
            | CompactorError::RowCountMismatch { .. } => Reason::Internal,
        }
    }
}
