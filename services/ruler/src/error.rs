//! The errors of rule files, requests and evaluations.

use model::{Reason, TenantId};

#[derive(Debug, thiserror::Error)]
pub enum RulerError {
    /// `place` names the file or namespace.
    #[error("{place}: {why}")]
    File { place: String, why: String },
    /// `why` begins with the names of group and rule.
    #[error("{place}, line {line}: {why}")]
    Rule { place: String, line: usize, why: String },
    #[error("{0}")]
    Invalid(String),
    #[error("{0}")]
    NotFound(String),
    #[error("someone else has changed the configuration since it was read; read it again and repeat the change")]
    ConfigChanged,
    #[error(
        "the notification configuration cannot be decrypted: {0}. It is kept, and its receivers are not notified until the \
         operator restores its key (ruler.notifications.encryption_key_file), or you delete it (DELETE /api/v1/alerts)"
    )]
    Undecryptable(String),
    #[error("the tenant has sent its {limit} test notifications of this minute; try again in {wait_seconds}s")]
    TooManyTests { limit: usize, wait_seconds: i64 },
    #[error("the limit for {scope} is {limit} confirmation mails an hour; try again later")]
    TooManyConfirmations { scope: &'static str, limit: usize },
    #[error(
        "the subscriptions cannot be read. They are kept, and get no messages until the operator restores their key \
         (ruler.notifications.encryption_key_file), or a manager deletes them (DELETE /api/v1/alerts/subscriptions/all)"
    )]
    UnreadableSubscriptions,
    #[error(transparent)]
    Access(#[from] access::gate::AccessError),
    #[error("the body is incomplete, or larger than the limit of {0}")]
    BodyTooLarge(model::ByteSize),
    #[error("the answer would be larger than the limit of {0}; select less with the parameters of the request")]
    AnswerTooLarge(model::ByteSize),
    #[error(transparent)]
    Memory(#[from] model::MemoryError),
    #[error("the {0} of the tenant's rules need more than {1}, a fifth of memory.limit; aggregate to fewer")]
    RuleMemoryFull(&'static str, model::ByteSize),
    #[error("{0}")]
    Unavailable(String),
    #[error(transparent)]
    Tenancy(#[from] tenancy::TenancyError),
    #[error("this request takes one tenant; only the lists of rules and alerts under /prometheus/api/v1 take several")]
    ManyTenants,
    #[error("{path} answered {status}: {text}")]
    BadStatus { path: &'static str, status: u16, text: String },
    #[error("request to {path} failed: {why}")]
    Unreachable { path: &'static str, why: String },
    #[error("invalid answer: {0}")]
    InvalidAnswer(String),
    #[error("exceeded limit of {limit} with {found} {what} (limit of the group)")]
    OverLimit { limit: usize, found: usize, what: &'static str },
    #[error("vector contains metrics with the same labelset after applying {0} labels")]
    DuplicateSeries(&'static str),
    #[error("the lease on the group's rule slot has ended")]
    LeaseLost,
    #[error(
        "the saved alerts of {tenant} have {bytes} bytes; the limit is {limit}. New alerts are saved once others are resolved"
    )]
    CheckpointsFull { tenant: TenantId, bytes: u64, limit: u64 },
    #[error("control group: {0}")]
    ControlGroup(String),
    #[error("ruler.alertmanagers, {url}: {why}")]
    Alertmanager { url: String, why: String },
}

impl From<Vec<RulerError>> for RulerError {
    fn from(mistakes: Vec<RulerError>) -> RulerError {
        RulerError::Invalid(mistakes.iter().map(RulerError::to_string).collect::<Vec<_>>().join("\n"))
    }
}

impl RulerError {
    pub(crate) fn invalid(why: impl ToString) -> RulerError {
        RulerError::Invalid(why.to_string())
    }

    /// Whether the same query or push can succeed later.
    pub(crate) fn is_transient(&self) -> bool {
        matches!(self, RulerError::Unreachable { .. } | RulerError::BadStatus { status: 429 | 502 | 503, .. })
    }

    pub fn reason(&self) -> Reason {
        match self {
            RulerError::NotFound(_) => Reason::NotFound,
            RulerError::BodyTooLarge(_) => Reason::TooLarge,
            RulerError::TooManyTests { .. } | RulerError::TooManyConfirmations { .. } => Reason::OverLimit,
            RulerError::Access(error) => error.reason(),
            RulerError::Tenancy(error) => error.reason(),
            RulerError::Memory(error) => error.reason(),
            RulerError::File { .. }
            | RulerError::Invalid(_)
            | RulerError::Rule { .. }
            | RulerError::Alertmanager { .. } => Reason::BadInput,
            RulerError::BadStatus { .. }
            | RulerError::Unreachable { .. }
            | RulerError::LeaseLost
            | RulerError::Unavailable(_)
            | RulerError::ControlGroup(_) => Reason::Unavailable,
            RulerError::OverLimit { .. }
            | RulerError::AnswerTooLarge(_)
            | RulerError::RuleMemoryFull(..)
            | RulerError::ManyTenants
            | RulerError::ConfigChanged
            | RulerError::Undecryptable(_)
            | RulerError::UnreadableSubscriptions
            | RulerError::DuplicateSeries(_)
            | RulerError::CheckpointsFull { .. } => Reason::Unprocessable,
            RulerError::InvalidAnswer(_) => Reason::Internal,
        }
    }
}
