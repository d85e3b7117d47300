//! Why a request is refused.

use crate::receivers::senders::SenderError;
use agent_core::context::TenantPolicyError;
use http_server::otlp::OtlpHeaderError;
use model::tenant::OURO_TENANT;
use model::{ByteSize, Reason, TenantId};
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OtlpError {
    #[error(
        "this port takes POST /v1/logs, /v1/metrics and /v1/traces, their gRPC services, and Zipkin's /api/v2/spans"
    )]
    UnknownPath,
    #[error("no pipeline of this port takes this kind of request")]
    NoPipeline,
    #[error(transparent)]
    Header(#[from] OtlpHeaderError),
    #[error("the body is not valid: {0}")]
    Malformed(String),
    #[error("the body is larger than {limit} {state}; send smaller batches")]
    TooLarge { limit: ByteSize, state: &'static str },
    #[error("invalid X-Scope-OrgID: {0}")]
    TenantHeader(String),
    #[error("the tenant {OURO_TENANT} is Ouro's own")]
    OwnTenant,
    #[error(
        "no room for the tenant {tenant}: this receiver takes {limit} at a time (max_tenants); \
         check X-Scope-OrgID, or retry"
    )]
    TenantLimit { tenant: TenantId, limit: usize },
    #[error("the agent takes only remote write 1.0")]
    RemoteWriteVersion,
    #[error(transparent)]
    Sender(#[from] SenderError),
    #[error("the body did not arrive within {0:?}")]
    SlowBody(Duration),
    #[error("the agent is reading too many requests of this tenant")]
    Busy,
    #[error("the agent's queue for this tenant is full, because the server does not take its rows (queue.max_size)")]
    QueueFull,
    #[error("the agent is stopping")]
    Stopping,
}

impl OtlpError {
    pub fn reason(&self) -> Reason {
        match self {
            OtlpError::UnknownPath | OtlpError::NoPipeline => Reason::NotFound,
            OtlpError::Header(_) | OtlpError::RemoteWriteVersion => Reason::UnsupportedMedia,
            OtlpError::Malformed(_) | OtlpError::TenantHeader(_) => Reason::BadInput,
            OtlpError::TooLarge { .. } => Reason::TooLarge,
            OtlpError::OwnTenant | OtlpError::Sender(SenderError::NoTenant(_)) => Reason::Forbidden,
            OtlpError::Sender(SenderError::Unknown(_))
            | OtlpError::SlowBody(_)
            | OtlpError::TenantLimit { .. }
            | OtlpError::Busy
            | OtlpError::QueueFull
            | OtlpError::Stopping => Reason::Unavailable,
        }
    }

    /// How the refusal is counted. `None` if it is intended, or if a retry is expected to succeed.
    pub fn loss_reason(&self) -> Option<&'static str> {
        match self {
            OtlpError::Sender(SenderError::NoTenant(TenantPolicyError::Dropped)) => None,
            OtlpError::Sender(_) => Some("unknown_sender"),
            OtlpError::TooLarge { .. } => Some("too_large"),
            _ if matches!(self.reason(), Reason::Unavailable | Reason::NotFound) => None,
            _ => Some("otlp_invalid"),
        }
    }
}
