//! A query for the log lines of an alert, and what it finds.

use eval::source::LogDirection;
use logql::ast::LogExpr;
use model::Labels;
use std::ops::Range;

pub struct LineQuery {
    pub log: LogExpr,
    pub range_ns: Range<i64>,
    pub limit: usize,
    pub direction: LogDirection,
}

pub struct FoundLine {
    pub time_ns: i64,
    pub text: String,
    /// Those of its stream, and its metadata.
    pub labels: Labels,
}
