use documents::DocumentError;
use model::{Reason, TenantId};
use querier::QueryError;
use tenancy::TenancyError;

#[derive(Debug, thiserror::Error)]
pub enum ServiceError {
    #[error("{0}")]
    Invalid(String),
    #[error("the service {service} has a source in the tenant {tenant}; choosing it needs the right manage there")]
    ForeignSource { service: String, tenant: TenantId },
    #[error("services can be declared once all members are upgraded")]
    NotUpgraded,
    #[error(transparent)]
    Document(#[from] DocumentError),
    #[error(transparent)]
    Query(#[from] QueryError),
    #[error(transparent)]
    Tenancy(#[from] TenancyError),
}

impl ServiceError {
    pub fn reason(&self) -> Reason {
        match self {
            ServiceError::Invalid(_) => Reason::BadInput,
            ServiceError::ForeignSource { .. } => Reason::Forbidden,
            ServiceError::NotUpgraded => Reason::Unavailable,
            ServiceError::Document(error) => error.reason(),
            ServiceError::Query(error) => error.reason,
            ServiceError::Tenancy(error) => error.reason(),
        }
    }
}
