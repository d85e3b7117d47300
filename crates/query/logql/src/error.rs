//! Errors of LogQL queries.

use eval::{EvalError, source::SourceError};
use log_columns::ReadFailed;
use model::Reason;
use std::fmt;

/// The query text is not valid LogQL. `Display` returns the message that Loki returns, with the position if it is
/// known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogqlParseError {
    /// Line and column of the unexpected token, starting at 1. As in Loki, tokens that begin with `[` have line 0.
    pub position: Option<(u32, u32)>,
    pub text: String,
}

impl LogqlParseError {
    pub(crate) fn at_position(line: u32, column: u32, text: impl Into<String>) -> LogqlParseError {
        LogqlParseError { position: Some((line, column)), text: text.into() }
    }

    pub(crate) fn without_position(text: impl Into<String>) -> LogqlParseError {
        LogqlParseError { position: None, text: text.into() }
    }
}

impl fmt::Display for LogqlParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.position {
            Some((line, column)) => write!(f, "parse error at line {line}, col {column}: {}", self.text),
            None => write!(f, "parse error : {}", self.text),
        }
    }
}

impl std::error::Error for LogqlParseError {}

/// Why a valid query could not be evaluated. `Clone`, because one failure may be returned to several requests.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum LogqlError {
    #[error(transparent)]
    Parse(#[from] LogqlParseError),
    /// A stage could not process a line, and the query does not filter out failed lines.
    #[error(
        "pipeline error: '{kind}' for series: '{series}'.\n\
         Use a label filter to intentionally skip this error. (e.g | __error__!=\"{kind}\").\n\
         To skip all potential errors you can match empty errors.(e.g __error__=\"\")\n\
         The label filter can also be specified after unwrap. (e.g | unwrap latency | __error__=\"\" )\n"
    )]
    Pipeline { kind: String, series: String },
    #[error("wrong type of query: {0}")]
    WrongQueryType(&'static str),
    #[error(
        "the query has more than {limit} series; select fewer streams, aggregate by fewer labels, use topk, or export the result"
    )]
    TooManySeries { limit: usize },
    /// An error of the shared operators: memory, steps, ambiguous matches, or the source.
    #[error(transparent)]
    Eval(#[from] EvalError),
}

impl From<SourceError> for LogqlError {
    fn from(error: SourceError) -> LogqlError {
        LogqlError::Eval(EvalError::Source(error))
    }
}

impl From<ReadFailed> for LogqlError {
    fn from(failed: ReadFailed) -> LogqlError {
        SourceError::from(failed).into()
    }
}

impl LogqlError {
    pub fn reason(&self) -> Reason {
        match self {
            LogqlError::Parse(_) | LogqlError::Pipeline { .. } | LogqlError::WrongQueryType(_) => Reason::BadInput,
            LogqlError::TooManySeries { .. } => Reason::OverLimit,
            LogqlError::Eval(error) => error.reason(),
        }
    }
}
