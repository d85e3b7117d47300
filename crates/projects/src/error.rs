//! Why an item cannot be read or saved.

use access::gate::AccessError;
use model::Reason;

#[derive(Debug, thiserror::Error)]
pub enum ProjectError {
    #[error("{0}")]
    Invalid(String),
    /// With the keys and indexes that lead to the mistake.
    #[error("{0}")]
    InvalidAt(String, Vec<String>),
    #[error(transparent)]
    Access(#[from] AccessError),
    #[error(transparent)]
    Tenancy(#[from] tenancy::TenancyError),
    #[error(transparent)]
    Document(#[from] documents::DocumentError),
    #[error(transparent)]
    Service(#[from] services::ServiceError),
    #[error(transparent)]
    Dashboard(#[from] dashboards::DashboardError),
    #[error(transparent)]
    Page(#[from] status_pages::PageError),
}

impl ProjectError {
    pub(crate) fn forbidden(why: impl Into<String>) -> ProjectError {
        AccessError::Forbidden(why.into()).into()
    }

    pub fn reason(&self) -> Reason {
        match self {
            ProjectError::Invalid(_) | ProjectError::InvalidAt(..) => Reason::BadInput,
            ProjectError::Access(error) => error.reason(),
            ProjectError::Tenancy(error) => error.reason(),
            ProjectError::Document(error) => error.reason(),
            ProjectError::Service(error) => error.reason(),
            ProjectError::Dashboard(error) => error.reason(),
            ProjectError::Page(error) => error.reason(),
        }
    }
}

impl From<serde_json::Error> for ProjectError {
    fn from(error: serde_json::Error) -> ProjectError {
        ProjectError::Invalid(error.to_string())
    }
}
