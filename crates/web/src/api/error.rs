//! Why a request of the interface failed.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use model::Reason;

#[derive(Debug, thiserror::Error)]
pub enum WebError {
    #[error("{0}")]
    Invalid(String),
    #[error("invalid body: {0}")]
    Json(#[from] serde_json::Error),
    #[error("{0}")]
    NotFound(&'static str),
    #[error("{0}")]
    Conflict(String),
    #[error("another save of this tenant's dashboards has not finished; try again in a minute")]
    Busy,
    #[error("public links are turned off (web.public_links)")]
    LinksDisabled,
    /// The source names buckets and hosts, so only the log has it.
    #[error("the object store is not available; try again")]
    Store(#[from] objects::ObjectStorageError),
    #[error("the server is stopping; try again")]
    Stopping,
    #[error("no answer in time; try again")]
    Late,
    #[error(transparent)]
    Memory(#[from] model::MemoryError),
    #[error(transparent)]
    Access(#[from] access::gate::AccessError),
    #[error(transparent)]
    Tenancy(#[from] tenancy::TenancyError),
    #[error(transparent)]
    Query(#[from] querier::QueryError),
    #[error(transparent)]
    Count(#[from] counts::CountError),
}

impl IntoResponse for WebError {
    fn into_response(self) -> Response {
        let reason = match &self {
            WebError::Invalid(_) | WebError::Json(_) => Reason::BadInput,
            WebError::Conflict(_) => return (StatusCode::PRECONDITION_FAILED, self.to_string()).into_response(),
            WebError::NotFound(_) => Reason::NotFound,
            WebError::LinksDisabled => Reason::Forbidden,
            WebError::Store(error) => {
                tracing::warn!(%error, "request of the web interface failed");
                Reason::Unavailable
            }
            WebError::Stopping | WebError::Busy => Reason::Unavailable,
            WebError::Count(_) => Reason::Unavailable,
            WebError::Late => Reason::Timeout,
            WebError::Memory(error) => error.reason(),
            WebError::Access(error) => error.reason(),
            WebError::Tenancy(error) => error.reason(),
            WebError::Query(error) => error.reason,
        };
        (transport::status::http_status(reason), self.to_string()).into_response()
    }
}
