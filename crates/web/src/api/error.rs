//! Why a request of the interface failed.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use dashboards::DashboardError;
use integrity::IntegrityError;
use model::Reason;
use objects::ObjectStorageError;
use reports::ReportError;
use status_pages::PageError;
use std::error::Error;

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
    #[error("public links are turned off (web.public_links)")]
    LinksDisabled,
    /// The source names buckets and hosts, so only the log has it.
    #[error("the object store is not available; try again")]
    Store(#[from] ObjectStorageError),
    #[error("the server is stopping; try again")]
    Stopping,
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
    #[error(transparent)]
    Document(#[from] documents::DocumentError),
    #[error(transparent)]
    Judge(#[from] judge::JudgeError),
    #[error(transparent)]
    Service(#[from] services::ServiceError),
    #[error(transparent)]
    Usage(#[from] usage::UsageError),
    #[error(transparent)]
    Dashboard(#[from] DashboardError),
    #[error(transparent)]
    Link(#[from] links::PublicLinkError),
    #[error(transparent)]
    Page(#[from] PageError),
    #[error(transparent)]
    Project(#[from] projects::ProjectError),
    #[error(transparent)]
    Report(#[from] ReportError),
}

impl IntoResponse for WebError {
    fn into_response(self) -> Response {
        let reason = match &self {
            WebError::Invalid(_) | WebError::Json(_) => Reason::BadInput,
            WebError::Conflict(_)
            | WebError::Dashboard(DashboardError::Conflict(_))
            | WebError::Page(PageError::Conflict(_))
            | WebError::Report(ReportError::Conflict(_)) => {
                return (StatusCode::PRECONDITION_FAILED, self.to_string()).into_response();
            }
            WebError::NotFound(_) => Reason::NotFound,
            WebError::LinksDisabled => Reason::Forbidden,
            WebError::Store(_) | WebError::Stopping | WebError::Count(_) => Reason::Unavailable,
            WebError::Memory(error) => error.reason(),
            WebError::Access(error) => error.reason(),
            WebError::Tenancy(error) => error.reason(),
            WebError::Query(error) => error.reason,
            WebError::Document(error) => error.reason(),
            WebError::Judge(error) => error.reason(),
            WebError::Service(error) => error.reason(),
            WebError::Usage(error) => error.reason(),
            WebError::Dashboard(error) => error.reason(),
            WebError::Link(error) => error.reason(),
            WebError::Page(error) => error.reason(),
            WebError::Project(error) => error.reason(),
            WebError::Report(error) => error.reason(),
        };
        if let Some(error) = self.source()
            && (error.is::<ObjectStorageError>() || error.is::<IntegrityError>())
        {
            tracing::warn!(%error, "request of the web interface failed");
        }
        (transport::status::http_status(reason), self.to_string()).into_response()
    }
}
