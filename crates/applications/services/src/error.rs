//! Why a service cannot be read or changed.

use documents::DocumentError;
use model::{Reason, TenantId};
use querier::QueryError;
use tenancy::TenancyError;

#[derive(Debug, thiserror::Error)]
pub enum ServiceError {
    #[error("{0}")]
    Invalid(String),
    #[error(
        "the service {service} has a source in the tenant {tenant}; choosing it needs the right manage there, without an expiry"
    )]
    ForeignSource { service: String, tenant: TenantId },
    /// The reader may have no right for that tenant, and the cause can quote its rows.
    #[error("cannot read a source in the tenant {tenant}; the server's log has the cause")]
    UnreadableSource { tenant: TenantId, reason: Reason },
    #[error("no answer in time")]
    Late,
    #[error(transparent)]
    Document(#[from] DocumentError),
    #[error(transparent)]
    Query(#[from] QueryError),
    #[error(transparent)]
    Tenancy(#[from] TenancyError),
}

impl ServiceError {
    pub(crate) fn of_source(tenant: &TenantId, error: &QueryError) -> ServiceError {
        tracing::warn!(%tenant, %error, "failed to read the source of a service");
        let reason = if error.is_stopped() { Reason::Unavailable } else { error.reason };
        ServiceError::UnreadableSource { tenant: tenant.clone(), reason }
    }

    pub fn reason(&self) -> Reason {
        match self {
            ServiceError::Invalid(_) => Reason::BadInput,
            ServiceError::ForeignSource { .. } => Reason::Forbidden,
            ServiceError::UnreadableSource { reason, .. } => *reason,
            ServiceError::Late => Reason::Timeout,
            ServiceError::Document(error) => error.reason(),
            ServiceError::Query(error) => error.reason,
            ServiceError::Tenancy(error) => error.reason(),
        }
    }
}
