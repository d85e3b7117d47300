//! Where the time of views and tasks goes: how many database queries each of their requests makes, how long these
//! take, and which statements are repeated.
//!
//! [`OperationAnalysis`] takes whole traces and returns an [`OperationReport`] for each view or task. `span_roles`
//! tells operations and queries from other spans, and `statement` makes queries equal that differ only in their values.

mod analysis;
mod report;
mod span_roles;
mod statement;

pub use analysis::OperationAnalysis;
pub use report::{OperationOrder, OperationReport, RepeatedStatement};
pub use span_roles::STATEMENT_KEYS;
pub use statement::normalize_statement;
