//! PromQL: a parser and an evaluator over any source of series.
//!
//! This crate does no I/O and has no tokio. [`parse()`] parses a query to an [`ast::PromqlExpr`], and
//! [`evaluate_instant`] and [`range()`] evaluate it.
//!
//! In reading order:
//! - [`lexer`], [`mod@parse`] and [`signature`] (the functions and their types) turn text into the tree of [`ast`];
//! - [`engine`] evaluates a tree series by series, with the [`functions`] of the language;
//! - [`mod@print`] and [`json_tree`] convert trees to text and to JSON;
//! - [`mod@sample_range`] finds out which samples a query can read, and [`sample_stats`] counts those that it does
//!   read;
//! - [`rule_batch`] evaluates several rules with shared reads.

pub mod ast;
pub mod engine;
pub mod error;
pub mod functions;
pub mod json_tree;
pub mod lexer;
pub mod options;
pub mod parse;
pub mod print;
pub mod rule_batch;
pub mod sample_range;
pub mod sample_stats;
pub mod signature;

pub use ast::PromqlExpr;
pub use engine::{evaluate_instant, evaluate_label_task, evaluate_task, label_task, range};
pub use error::ParseError;
pub use eval::{EvalError, value::QueryAnswer};
pub use options::PromqlOptions;
pub use parse::{parse, parse_selector, parse_selector_with_budget, parse_with_budget};
pub use sample_range::{sample_range, selector_windows};
pub use sample_stats::SampleStats;
