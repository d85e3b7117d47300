//! Why a request costs too much.

use super::share_holder::ShareHolder;
use crate::gate::error::ErrorFormat;
use crate::gate::route_policy::RouteWork;
use axum::response::Response;
use http::{HeaderValue, header};
use model::{ByteSize, MemoryError, Reason};
use std::time::Duration;

#[derive(Debug, thiserror::Error)]
pub(super) enum CostError {
    #[error("the body has more than {limit}, which is the limit of this route")]
    BodyTooLarge { limit: ByteSize },
    #[error("the body is incomplete: {0}")]
    BodyIncomplete(#[source] axum::Error),
    #[error("{holder} has {limit} requests in progress, which is the limit ({setting}); try again")]
    TooManyRequests { holder: ShareHolder, work: RouteWork, limit: usize, setting: &'static str },
    #[error(
        "the request took longer than {timeout:?} ({setting}){}",
        if *is_waiting { ": it waited all that time, because other requests of its tenant are running" } else { "" }
    )]
    Late { timeout: Duration, setting: &'static str, is_waiting: bool },
    #[error(transparent)]
    Memory(#[from] MemoryError),
}

impl CostError {
    pub const LIMIT_NAMES: [&str; 4] = ["body", "concurrency", "deadline", "memory"];

    pub fn limit_name(&self) -> &'static str {
        match self {
            CostError::BodyTooLarge { .. } | CostError::BodyIncomplete(_) => "body",
            CostError::TooManyRequests { .. } => "concurrency",
            CostError::Late { .. } => "deadline",
            CostError::Memory(_) => "memory",
        }
    }

    fn reason(&self) -> Reason {
        match self {
            CostError::BodyTooLarge { .. } => Reason::TooLarge,
            CostError::BodyIncomplete(_) => Reason::BadInput,
            // Prometheus and some OTLP senders drop their rows after 429.
            CostError::TooManyRequests { work: RouteWork::Push, .. } => Reason::Unavailable,
            CostError::TooManyRequests { .. } => Reason::OverLimit,
            CostError::Late { .. } => Reason::Timeout,
            CostError::Memory(error) => error.reason(),
        }
    }

    pub fn respond(&self, format: ErrorFormat) -> Response {
        let mut response = format.respond(self.reason(), &self.to_string());
        if matches!(self.reason(), Reason::OverLimit | Reason::Unavailable) {
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
        }
        response
    }
}
