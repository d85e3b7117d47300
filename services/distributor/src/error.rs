//! The reasons for which a push fails. The texts are written for operators of agents.

use crate::shard_queues::AppendError;
use encoding::error::DecodeError;
use http::StatusCode;
use model::{ByteSize, Reason, Signal, TenantId};
use std::time::Duration;
use tenancy::TenancyError;
use wire::loki::LokiJsonError;

#[derive(Debug, Clone, thiserror::Error)]
pub enum PushError {
    #[error(transparent)]
    Tenancy(#[from] TenancyError),
    #[error("content type {found:?} is not supported: send {expected}")]
    ContentType { found: String, expected: &'static str },
    #[error("content encoding {found:?} is not supported: send {expected}")]
    ContentEncoding { found: String, expected: &'static str },
    #[error(
        "the push of tenant {tenant} has {}{len}, the limit is {limit} (limits.{name})",
        if *exact { "" } else { "over " }
    )]
    TooLarge { tenant: TenantId, len: ByteSize, exact: bool, limit: ByteSize, name: &'static str },
    #[error(
        "the push of tenant {tenant} has at least {len} after its translation, the limit is {limit} \
         (limits.max_push_inflated)"
    )]
    TranslatedTooLarge { tenant: TenantId, len: ByteSize, limit: ByteSize },
    #[error("the body cannot be read: {0}")]
    Body(DecodeError),
    #[error(transparent)]
    Json(#[from] LokiJsonError),
    #[error(transparent)]
    OtlpHeader(#[from] http_server::otlp::OtlpHeaderError),
    #[error(transparent)]
    OtlpJson(#[from] wire::otlp::OtlpJsonError),
    #[error(transparent)]
    Zipkin(#[from] spans::requests::zipkin::ZipkinError),
    #[error(transparent)]
    Sentry(#[from] sentry::SentryError),
    #[error("the lines cannot be stored: {why}")]
    InvalidLines { why: String },
    #[error("nothing is stored until it can be redacted: {why}")]
    RedactionUnavailable { why: String },
    #[error("at least one valid stream is required for ingestion")]
    NoStreams,
    #[error(
        "tenant {tenant} sends more than its {rate} a second (limits.ingestion_rate), with {burst} at once \
         (limits.ingestion_burst): this push has {len}"
    )]
    RateExceeded { tenant: TenantId, rate: ByteSize, burst: ByteSize, len: ByteSize, retry_after: Duration },
    #[error(
        "pushes of tenant {tenant} in flight take {used}, the limit is half of {limit} (distributor.inflight), or of \
         what other tenants leave"
    )]
    TenantBusy { tenant: TenantId, used: ByteSize, limit: ByteSize },
    /// A leader has refused the tenant, which sends more than it can take.
    #[error("{why}")]
    Overloaded { why: String },
    #[error("pushes in flight take {used}, the limit is {limit} (distributor.inflight)")]
    Busy { used: ByteSize, limit: ByteSize },
    #[error(
        "tenant {tenant} sends more than {limit} bodies of lines at once, which is the limit (distributor.inflight)"
    )]
    TooManyUploads { tenant: TenantId, limit: usize },
    #[error("the body did not arrive within {} s (distributor.read_timeout)", limit.as_secs_f64())]
    ReadTimeout { limit: Duration },
    #[error("the body ended before it was complete: {why}")]
    Incomplete { why: String },
    #[error("the names of a cluster and a replica are limited to {limit} bytes each (limits.ha) [replica_not_elected]")]
    ReplicaName { limit: usize },
    #[error("the elected replica could not be determined (limits.ha): {why}")]
    ElectionFailed { why: String },
    #[error("no shard of {signal} is known yet: no ingester is running, or none can be reached")]
    NoShards { signal: Signal },
    #[error(
        "the cluster has no shards of {signal} yet: it adds them once all its members run a version that stores \
         {signal}, unless shards.{signal} is 0"
    )]
    SignalNotStarted { signal: Signal },
    #[error("{}", .0.text)]
    Append(AppendError),
    #[error("{0}")]
    Internal(&'static str),
    /// A push over a limit, with the status that makes the senders of its protocol retry.
    #[error("{error}")]
    Limited { error: Box<PushError>, status: StatusCode },
}

impl PushError {
    pub fn reason(&self) -> Reason {
        match self {
            PushError::Tenancy(error) => error.reason(),
            PushError::ContentType { .. } | PushError::ContentEncoding { .. } | PushError::OtlpHeader(_) => {
                Reason::UnsupportedMedia
            }
            PushError::TooLarge { .. } | PushError::TranslatedTooLarge { .. } => Reason::TooLarge,
            PushError::Body(error) => error.reason(),
            PushError::Sentry(sentry::SentryError::TooLarge { .. }) => Reason::TooLarge,
            PushError::Sentry(_) => Reason::BadInput,
            PushError::Json(_) | PushError::OtlpJson(_) | PushError::Zipkin(_) | PushError::Incomplete { .. } => {
                Reason::BadInput
            }
            PushError::InvalidLines { .. } | PushError::ReplicaName { .. } => Reason::BadInput,
            PushError::ElectionFailed { .. } | PushError::RedactionUnavailable { .. } => Reason::Unavailable,
            PushError::NoStreams => Reason::Unprocessable,
            PushError::RateExceeded { .. } => Reason::OverLimit,
            // Not `OverLimit`: Prometheus drops data after a 429, but retries after a 503.
            PushError::TenantBusy { .. }
            | PushError::TooManyUploads { .. }
            | PushError::Busy { .. }
            | PushError::Overloaded { .. }
            | PushError::NoShards { .. }
            | PushError::SignalNotStarted { .. } => Reason::Unavailable,
            PushError::ReadTimeout { .. } => Reason::Timeout,
            PushError::Append(error) => error.reason,
            PushError::Internal(_) => Reason::Internal,
            PushError::Limited { error, .. } => error.reason(),
        }
    }

    /// The HTTP status of the answer.
    pub fn status(&self) -> StatusCode {
        match self {
            PushError::Limited { status, .. } => *status,
            error => transport::status::http_status(error.reason()),
        }
    }

    /// How long the client should wait before it retries; `None` if a retry cannot succeed.
    pub fn retry_after(&self) -> Option<Duration> {
        match self {
            PushError::RateExceeded { retry_after, .. } => Some(*retry_after),
            PushError::Append(error) if error.retry_after.is_some() => error.retry_after,
            PushError::Limited { error, .. } => error.retry_after(),
            _ if matches!(self.reason(), Reason::Unavailable | Reason::OverLimit) => Some(Duration::from_secs(1)),
            _ => None,
        }
    }
}
