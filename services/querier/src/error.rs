//! The error type of queries.

use eval::EvalError;
use eval::source::SourceError;
use logql::LogqlError;
use model::Reason;
use std::sync::Arc;

const STOPPED_TEXT: &str = "an operator has stopped this query";

/// A reason, which determines the HTTP or gRPC status, and a text for the user.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct QueryError {
    pub reason: Reason,
    pub text: String,
    /// The object or head part that this process was reading. The text names it too. Other members do not send it.
    object: Option<Arc<str>>,
}

impl QueryError {
    pub fn new(reason: Reason, text: impl Into<String>) -> QueryError {
        QueryError { reason, text: text.into(), object: None }
    }

    pub fn bad_input(text: impl Into<String>) -> QueryError {
        QueryError::new(Reason::BadInput, text)
    }

    /// Clients do not repeat a request after its status.
    pub fn stopped() -> QueryError {
        QueryError::new(Reason::Unprocessable, STOPPED_TEXT)
    }

    /// Unlike other errors of its reason, this says nothing about the query's cost or its data.
    pub fn is_stopped(&self) -> bool {
        self.reason == Reason::Unprocessable && self.text == STOPPED_TEXT
    }

    /// Returns the object or head part that is damaged or missing, if that is the cause.
    pub fn unreadable_object(&self) -> Option<&str> {
        self.object.as_deref().filter(|_| matches!(self.reason, Reason::Internal | Reason::NotFound))
    }

    /// Whether a retry may succeed, because something is temporarily unavailable.
    pub fn is_transient(&self) -> bool {
        matches!(self.reason, Reason::Unavailable | Reason::Timeout)
    }
}

/// Returns a function that attributes an error to an object.
pub fn in_object<E: Into<QueryError>>(name: &str) -> impl Fn(E) -> QueryError {
    move |error| {
        let QueryError { reason, text, object } = error.into();
        let text = if object.is_some() { text } else { format!("segment {name}: {text}") };
        QueryError { reason, text, object: Some(name.into()) }
    }
}

impl From<logs::repeats::RunReadError> for QueryError {
    fn from(error: logs::repeats::RunReadError) -> QueryError {
        in_object(&error.object)(error.source)
    }
}

impl From<tonic::Status> for QueryError {
    fn from(status: tonic::Status) -> QueryError {
        QueryError::new(transport::status::status_reason(&status), status.message())
    }
}

impl From<SourceError> for QueryError {
    fn from(SourceError { reason, text, object }: SourceError) -> QueryError {
        QueryError { reason, text, object }
    }
}

impl From<QueryError> for SourceError {
    fn from(QueryError { reason, text, object }: QueryError) -> SourceError {
        SourceError { reason, text, object }
    }
}

impl From<EvalError> for QueryError {
    fn from(error: EvalError) -> QueryError {
        match error {
            EvalError::Source(error) => error.into(),
            error => QueryError::new(error.reason(), error.to_string()),
        }
    }
}

impl From<LogqlError> for QueryError {
    fn from(error: LogqlError) -> QueryError {
        match error {
            LogqlError::Eval(error) => error.into(),
            error => QueryError::new(error.reason(), error.to_string()),
        }
    }
}

/// Converts errors that have the methods `reason` and `object`.
macro_rules! from_store_errors {
    ($($error:ty),*) => { $(
        impl From<$error> for QueryError {
            fn from(error: $error) -> QueryError {
                QueryError { reason: error.reason(), text: error.to_string(), object: error.object().map(Arc::from) }
            }
        }
    )* };
}

from_store_errors!(block::BlockError, objects::ObjectStorageError);
from_store_errors!(logs::LogStoreError, metrics::MetricStoreError, traces::TraceStoreError);

impl From<spans::api::TraceApiError> for QueryError {
    fn from(error: spans::api::TraceApiError) -> QueryError {
        QueryError::new(error.reason(), error.to_string())
    }
}

impl From<model::MemoryError> for QueryError {
    fn from(error: model::MemoryError) -> QueryError {
        QueryError::new(error.reason(), error.to_string())
    }
}

impl From<tenancy::TenancyError> for QueryError {
    fn from(error: tenancy::TenancyError) -> QueryError {
        QueryError::new(error.reason(), error.to_string())
    }
}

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
    use block::BlockError;
    use logs::LogStoreError;
    use objects::ObjectStorageError;

    const NAME: &str = "segments/logs-0/0000000000000000-0000000000000005-1.seg";

    #[test]
    fn the_unreadable_object_is_known_after_an_engine_has_passed_the_error_on() {
        let missing = || LogStoreError::Block(BlockError::Store(ObjectStorageError::NotFound { name: NAME.into() }));
        let outage = ObjectStorageError::Failed { operation: "get", name: NAME.into(), why: "503".into() };
        for (error, expected) in [
            (QueryError::from(missing()), Some(NAME)),
            (in_object(NAME)(missing()), Some(NAME)),
            (in_object(NAME)(LogStoreError::Corrupt { why: "wrong checksum" }), Some(NAME)),
            (in_object(NAME)(outage), None),
            // A text may quote a query or a row.
            (QueryError::new(Reason::Internal, format!("cannot format {NAME}")), None),
        ] {
            let error = QueryError::from(LogqlError::from(SourceError::from(error)));
            assert_eq!(error.unreadable_object(), expected, "{error}");
            assert_eq!(error.text.matches(NAME).count(), 1, "{error}");
        }
    }
}
