//! Why a dashboard or a search cannot be read or saved.

use model::Reason;

#[derive(Debug, thiserror::Error)]
pub enum DashboardError {
    #[error("{0}")]
    Invalid(String),
    #[error("invalid body: {0}")]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Query(#[from] logql::LogqlParseError),
    #[error("this tenant has no such dashboard")]
    UnknownDashboard,
    #[error("this dashboard has no such version")]
    UnknownVersion,
    /// The condition of a save does not hold.
    #[error("{0}")]
    Conflict(String),
    #[error(transparent)]
    Document(#[from] documents::DocumentError),
    #[error(transparent)]
    Memory(#[from] model::MemoryError),
}

impl DashboardError {
    pub fn reason(&self) -> Reason {
        match self {
            DashboardError::Invalid(_) | DashboardError::Json(_) | DashboardError::Query(_) => Reason::BadInput,
            DashboardError::UnknownDashboard | DashboardError::UnknownVersion => Reason::NotFound,
            DashboardError::Conflict(_) => Reason::Unprocessable,
            DashboardError::Document(error) => error.reason(),
            DashboardError::Memory(error) => error.reason(),
        }
    }
}
