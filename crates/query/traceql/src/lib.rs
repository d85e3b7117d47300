//! The parser and the evaluator of TraceQL. It does no I/O: a query is evaluated on one table of spans at a time.
//!
//! Each module uses only those that are listed after it.
//! - `metrics` computes series over time from the spans that a query selects.
//! - `parse` reads a query and checks its types, and `print` writes it again.
//! - `query` is the syntax of whole queries, those for metrics included.
//! - `spansets` evaluates a pipeline on whole traces.
//! - `named_fields` lists the fields of a pipeline, and `pipeline` is its syntax and what follows from that.
//! - `filter` turns a condition on single spans into a set of rows, column by column.
//! - `bound_expr` computes an expression row by row, and `expr` is its syntax.
//! - `columns` finds the values of an attribute or intrinsic, and `field` names them.
//! - `operators` compares and combines what `value` defines.
//! - `row_set`, `working_memory` and `error` serve all of them.

mod bound_expr;
mod columns;
mod error;
mod expr;
mod field;
mod filter;
pub mod metrics;
mod named_fields;
mod operators;
mod parse;
mod pipeline;
mod print;
mod query;
mod row_set;
mod spansets;
mod value;
mod working_memory;

pub use columns::SpanFieldReader;
pub use error::{TraceqlError, TraceqlParseError, TraceqlResult};
pub use expr::FieldExpr;
pub use field::{Intrinsic, SpanField};
pub use filter::{FilterInput, SpanFilter};
pub use operators::{ArithmeticOp, RelationalOp};
pub use parse::{parse, parse_attribute_name, parse_lenient, parse_lenient_with_budget, parse_with_budget};
pub use pipeline::{
    AggregateExpr, RelationOutput, SpanRelation, SpansetAggregate, SpansetExpr, SpansetOp, SpansetPipeline,
    SpansetStage,
};
pub use query::{MetricsExpr, MetricsFunction, SpanAggregation, TraceqlBody, TraceqlQuery};
pub use row_set::RowSet;
pub use spansets::Spanset;
pub use value::{FieldValue, TraceqlValue};
