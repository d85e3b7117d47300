//! Converts errors to [`SourceError`], which has the reason and the object that could not be read.

use eval::EvalError;
use eval::source::SourceError;
use model::Reason;
use spans::SpanColumnError;
use traceql::TraceqlError;

pub(crate) type ReadResult<T> = Result<T, SourceError>;

/// Returns the error of a table that this crate has opened.
pub fn column_error(error: SpanColumnError) -> SourceError {
    match error.0.downcast::<SourceError>() {
        Ok(error) => *error,
        Err(other) => SourceError::new(Reason::Internal, other.to_string()),
    }
}

/// Returns the error of an evaluation on a table that this crate has opened.
pub fn traceql_error(error: TraceqlError) -> SourceError {
    match error {
        TraceqlError::Column(error) => column_error(error),
        TraceqlError::Eval(EvalError::Source(error)) => error,
        TraceqlError::Eval(error) => SourceError::new(error.reason(), error.to_string()),
    }
}

/// Tasks and results come from members of the same cluster, so an invalid one is not the user's mistake.
pub(crate) fn invalid_message(why: impl std::fmt::Display) -> SourceError {
    SourceError::new(Reason::Internal, format!("invalid task or result of a trace query: {why}"))
}
