//! The error type of queries.

use crate::object_cache::head_parts::HeadPartName;
use catalog::ObjectName;
use model::Reason;

/// A reason, which determines the HTTP or gRPC status, and a text for the user.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct QueryError {
    pub reason: Reason,
    pub text: String,
}

impl QueryError {
    pub fn new(reason: Reason, text: impl Into<String>) -> QueryError {
        QueryError { reason, text: text.into() }
    }

    /// Adds the name of the object that caused the error, unless the text has it.
    pub fn in_object(self, segment: &str) -> QueryError {
        match self.text.contains(segment) {
            true => self,
            false => QueryError { text: format!("segment {segment}: {}", self.text), ..self },
        }
    }

    /// Returns the object or head part that is damaged or missing, if that is the cause.
    pub fn unreadable_object(&self) -> Option<&str> {
        let is_ours = |word: &&str| ObjectName::parse(word).is_some() || HeadPartName::parse(word).is_some();
        let mut words = self.text.split([' ', ':']);
        matches!(self.reason, Reason::Internal | Reason::NotFound).then(|| words.find(is_ours)).flatten()
    }

    /// Whether a retry may succeed, because something is temporarily unavailable.
    pub fn is_transient(&self) -> bool {
        matches!(self.reason, Reason::Unavailable | Reason::Timeout)
    }

    pub fn bad_input(text: impl Into<String>) -> QueryError {
        QueryError::new(Reason::BadInput, text)
    }
}

impl From<tonic::Status> for QueryError {
    fn from(status: tonic::Status) -> QueryError {
        QueryError::new(transport::status::status_reason(&status), status.message())
    }
}

impl From<model::MemoryError> for QueryError {
    fn from(error: model::MemoryError) -> QueryError {
        QueryError::new(error.reason(), error.to_string())
    }
}

impl From<eval::EvalError> for QueryError {
    fn from(error: eval::EvalError) -> QueryError {
        QueryError::new(error.reason(), error.to_string())
    }
}

impl From<eval::source::SourceError> for QueryError {
    fn from(error: eval::source::SourceError) -> QueryError {
        eval::EvalError::Source(error).into()
    }
}

impl From<QueryError> for eval::source::SourceError {
    fn from(error: QueryError) -> eval::source::SourceError {
        eval::source::SourceError { reason: error.reason, text: error.text }
    }
}

/// Converts errors that have a `reason` method.
macro_rules! from_reasoned {
    ($($error:ty),*) => { $(
        impl From<$error> for QueryError {
            fn from(error: $error) -> QueryError {
                QueryError::new(error.reason(), error.to_string())
            }
        }
    )* };
}

from_reasoned!(
    tenancy::TenancyError,
    block::BlockError,
    objects::ObjectStorageError,
    logs::LogStoreError,
    metrics::MetricStoreError,
    logql::LogqlError
);

impl From<delete_filter::SelectorError> for QueryError {
    fn from(error: delete_filter::SelectorError) -> QueryError {
        QueryError::bad_input(error.to_string())
    }
}

impl From<transport::rows::MalformedMessage> for QueryError {
    fn from(error: transport::rows::MalformedMessage) -> QueryError {
        QueryError::new(Reason::Internal, error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_unreadable_object_is_named() {
        let name = "segments/logs-0/0000000000000000-0000000000000005-1.seg";
        let check = |reason, text: &str, want: Option<&str>| {
            assert_eq!(QueryError::new(reason, text).in_object(name).unreadable_object(), want, "{text}");
        };
        check(Reason::Internal, "a page has another checksum", Some(name));
        check(Reason::NotFound, &format!("{name} is not there"), Some(name));
        check(Reason::Unavailable, "the store is away", None);
        check(Reason::BadInput, "no such function", None);
        assert_eq!(QueryError::new(Reason::Internal, "a defect").unreadable_object(), None);
    }
}
