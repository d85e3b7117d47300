//! Parses and evaluates LogQL.
//!
//! The crate does no I/O: it reads log pages from a [`LogSource`](eval::source::LogSource). In reading order:
//!
//! - [`parse()`] parses a query into the tree of [`ast`]. `display` and `pretty` format it as text again.
//!   [`completion`] asks the parser what can follow the start of a query. `label_names` finds the labels it names.
//!   [`outline`] lists its parts for the web interface. [`parse_stored`] also takes two forms that are ambiguous.
//! - `plan` decides which stages run, in which order, and what the index looks up. [`explain`] shows that.
//! - `pipeline` runs the stages row by row, and so defines what they mean. `classify`, `term_search` and
//!   `field_filter` are those that Loki does not have, with the parser `line_parsers::any_format`.
//! - `columns` runs the same stages on stored rows, mostly without building their lines.
//! - [`entries`] evaluates log queries, and [`metric`] metric queries, with the shared operators of the crate `eval`.
//! - [`PipelineFilter`] tells which rows a log query would return, for delete requests.
//! - [`check_additive`] accepts the queries that exact rules can add up.
//! - [`detected_fields`] and [`patterns`] analyze lines for Loki's APIs of the same names.

pub mod ast;
pub mod completion;
pub mod detected_fields;
pub mod entries;
pub mod error;
pub mod metric;
pub mod options;
pub mod outline;
pub mod parse;
pub mod pattern_miner;
pub mod patterns;

mod additive;
mod ambiguity;
mod capture_pattern;
mod capture_regex;
mod classify;
mod columns;
mod decolorize;
mod display;
mod field_filter;
mod ip;
mod label_filter;
mod label_names;
mod lexer;
mod line_filter;
mod line_parsers;
mod log_entry;
mod pipeline;
mod pipeline_filter;
mod plan;
mod pretty;
mod quantity;
mod regex_analysis;
mod row;
mod search_profile;
mod term_search;
mod text_template;
mod visible_text;

pub use additive::{AdditiveQuery, NotAdditive, check_additive};
pub use ambiguity::{check_unambiguous, disambiguate, parse_stored};
pub use ast::LogqlExpr;
pub use capture_pattern::CapturePattern;
pub use entries::search_task::{decode_found_lines, evaluate_search_task};
pub use entries::select_entries;
pub use entries::written_lines::{StagedLine, TextLayout, WrittenLine, WrittenLines, write_lines};
pub use error::{LogqlError, LogqlParseError};
pub use lexer::{has_keyword_as_name, is_usable_name};
pub use line_filter::CompiledLineFilter;
pub use line_parsers::any_format::{has_only_fields, list_line_fields};
pub use line_parsers::logfmt::{LogfmtError, LogfmtMode, parse_pairs as parse_logfmt};
pub use log_entry::{LogEntry, StreamEntries};
pub use metric::{
    MetricAnswer, answer_instant, answer_range, evaluate_instant, evaluate_range, evaluate_task, is_metric_task,
};
pub use options::{LinePreview, LogqlOptions, PARALLEL_SEARCH_AFTER};
pub use parse::{parse, parse_with_budget};
pub use patterns::mine_patterns;
pub use pipeline_filter::{PipelineFilter, StoredRowFilter};
pub use plan::{PlanDescription, explain};
pub use text_template::{LineDialect, TemplateScope, TextTemplate};
