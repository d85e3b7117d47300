//! Why a page cannot be read or changed.

use model::Reason;
use std::time::Duration;
use tokio::time::timeout;

#[derive(Debug, thiserror::Error)]
pub enum PageError {
    #[error("{0}")]
    Invalid(String),
    /// The page does not meet the [`crate::PageConditions`].
    #[error("{0}")]
    Conflict(String),
    #[error("there is no such status page")]
    NotFound,
    /// It names no tenant, because the caller may not know which ones the page has.
    #[error("this needs the rights read and manage for each tenant that is shown")]
    Forbidden,
    #[error("public links are turned off (web.public_links)")]
    Disabled,
    #[error("no answer in time; try again")]
    Late,
    /// For the log and the doctor, in place of an error that can quote rows.
    #[error("a read has failed; the list of status pages shows the reason")]
    FailedRead,
    #[error("Too many look-ups are waiting. Try again in a minute.")]
    TooManyLookups,
    #[error("too many addresses were entered today; try again tomorrow")]
    TooManySignups,
    #[error("this page can take no more subscribers; follow its feed instead")]
    TooManySubscribers,
    #[error("this is not available until all members are upgraded; {0} runs an older release")]
    OldMember(String),
    #[error("cannot send mail (ruler.notifications.mail): {0}")]
    MailServer(String),
    #[error(transparent)]
    Installation(#[from] links::InstallationError),
    #[error(transparent)]
    Document(#[from] documents::DocumentError),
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
    Judge(#[from] judge::JudgeError),
    #[error(transparent)]
    Service(#[from] services::ServiceError),
}

impl PageError {
    pub fn reason(&self) -> Reason {
        match self {
            PageError::Invalid(_) | PageError::Conflict(_) | PageError::OldMember(_) => Reason::BadInput,
            PageError::NotFound => Reason::NotFound,
            PageError::Forbidden | PageError::Disabled => Reason::Forbidden,
            PageError::Late => Reason::Timeout,
            PageError::FailedRead | PageError::MailServer(_) => Reason::Unavailable,
            PageError::TooManySignups | PageError::TooManySubscribers | PageError::TooManyLookups => Reason::OverLimit,
            PageError::Installation(links::InstallationError::Unknown(_)) => Reason::BadInput,
            PageError::Installation(_) => Reason::Unavailable,
            PageError::Document(error) => error.reason(),
            PageError::Memory(error) => error.reason(),
            PageError::Access(error) => error.reason(),
            PageError::Tenancy(error) => error.reason(),
            PageError::Query(error) => error.reason,
            PageError::Count(error) => error.reason(),
            PageError::Judge(error) => error.reason(),
            PageError::Service(error) => error.reason(),
        }
    }
}

pub async fn within<T, E: Into<PageError>>(
    limit: Duration,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, PageError> {
    timeout(limit, work).await.map_err(|_| PageError::Late)?.map_err(Into::into)
}
