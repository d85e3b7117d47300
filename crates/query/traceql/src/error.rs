//! The errors of parsing and of evaluation.

use eval::EvalError;
use spans::SpanColumnError;

/// A query is malformed, has wrong types, or is over a limit. Lines and columns count characters from 1.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("parse error at line {line}, col {column}: {message}")]
pub struct TraceqlParseError {
    pub line: usize,
    pub column: usize,
    pub message: String,
}

/// No value in a span makes an evaluation fail: what cannot be computed is nil.
#[derive(Debug, thiserror::Error)]
pub enum TraceqlError {
    #[error(transparent)]
    Column(#[from] SpanColumnError),
    /// The query is cancelled or over a limit.
    #[error(transparent)]
    Eval(#[from] EvalError),
}

pub type TraceqlResult<T> = Result<T, TraceqlError>;
