//! The errors of query evaluation.

use crate::source::SourceError;
use model::{MemoryError, Reason};

/// An evaluation error. The text is shown to the user.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum EvalError {
    /// The query or its parameters are invalid.
    #[error("{0}")]
    BadInput(String),
    /// The data do not allow a result, for example because of an ambiguous vector match.
    #[error("{0}")]
    Execution(String),
    /// The "one" side of a vector match has several series in a group.
    #[error("{0}")]
    DuplicateSeries(String),
    /// A feature of the language that the engine does not have.
    #[error("not supported yet: {0}")]
    Unsupported(String),
    #[error("the query was cancelled or took longer than its deadline")]
    Cancelled,
    #[error(transparent)]
    Memory(#[from] MemoryError),
    #[error("exceeded maximum resolution of {} points per timeseries. Try decreasing the query resolution (?step=XX)", format_thousands(*limit))]
    Steps { limit: u64 },
    #[error(transparent)]
    Source(#[from] SourceError),
}

impl EvalError {
    pub fn execution(text: impl Into<String>) -> EvalError {
        EvalError::Execution(text.into())
    }

    pub fn bad_input(text: impl Into<String>) -> EvalError {
        EvalError::BadInput(text.into())
    }

    pub fn unsupported(what: impl Into<String>) -> EvalError {
        EvalError::Unsupported(what.into())
    }

    pub fn reason(&self) -> Reason {
        match self {
            EvalError::BadInput(_) | EvalError::Steps { .. } => Reason::BadInput,
            EvalError::Execution(_) | EvalError::DuplicateSeries(_) | EvalError::Unsupported(_) => {
                Reason::Unprocessable
            }
            EvalError::Cancelled => Reason::Timeout,
            EvalError::Memory(error) => error.reason(),
            EvalError::Source(error) => error.reason,
        }
    }
}

impl From<MemoryError> for SourceError {
    fn from(error: MemoryError) -> SourceError {
        SourceError::new(error.reason(), error.to_string())
    }
}

/// Formats `11,000`, since clients look for the exact text of Prometheus.
fn format_thousands(number: u64) -> String {
    let digits = number.to_string();
    let mut out = String::new();
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}
