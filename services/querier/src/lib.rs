//! Answers queries from the heads of shard leaders and from the segments and blocks that the catalog names.
//!
//! The modules are layers, listed here from the top. Each uses only those below it; a test checks that.
//!
//! - `api` parses requests and writes responses in the formats of Loki, Prometheus, Tempo and Jaeger.
//! - `simulation` reads rows in simulated clusters.
//! - `line_sums` adds up the lines of chosen objects, for exact counts.
//! - `count_blocks` reads chosen blocks of counts.
//! - `unflushed_usage` asks heads for the usage of their rows, and finds the copies that still count.
//! - `querier` assembles the components.
//! - `peer_service` runs tasks for other queriers.
//! - `tail` follows new lines.
//! - `execution` runs a query on the read pool, within its memory budget and deadline, and logs what it cost.
//! - `federation` combines the rows of several tenants.
//! - `promql_range_query` evaluates range queries day by day, and reuses the results of past days.
//! - `metric_rows` reads one tenant's series for the PromQL engine.
//! - `uncounted_lines` adds up the lines that the count of an exact rule lacks.
//! - `interval_sums` evaluates the query of a count.
//! - `log_reader` is the source of the LogQL engine.
//! - `log_execution` runs the plan of a read, on threads and on other queriers.
//! - `log_plan` decides what that read reads.
//! - `log_rows` reads the lines of heads and objects.
//! - `span_series` computes series from spans, for PromQL and TraceQL.
//! - `trace_rows` opens the parts from which traces are searched.
//! - `period_indexes` finds the objects and row groups that a query need not read.
//! - `pushdown` exchanges tasks and partial results with shard leaders and other queriers.
//! - `rows` finds the heads and objects that have each row of a tenant exactly once, and defines the reader of a signal.
//! - `cache_sweeper` removes replaced objects from all caches.
//! - `backends` has what all queries share: the connections to heads, and the caches.
//! - `result_cache` holds results of past days, and partial results of LogQL metric queries.
//! - `object_cache` holds a copy of the catalog, opened objects, and subranges, which queriers share.
//! - `read_control` bounds, counts and parallelizes the reads of one query.
//! - `figure_names` names the built-in counts and their metrics.
//! - `settings` and `error` are used by all.

mod api;
mod backends;
mod cache_sweeper;
mod count_blocks;
mod error;
mod execution;
mod federation;
pub mod figure_names;
mod interval_sums;
mod line_sums;
mod log_execution;
mod log_plan;
mod log_reader;
mod log_rows;
mod metric_rows;
mod object_cache;
mod peer_service;
mod period_indexes;
mod promql_range_query;
mod pushdown;
mod querier;
mod read_control;
mod result_cache;
mod rows;
mod settings;
#[doc(hidden)]
pub mod simulation;
mod span_series;
mod tail;
#[cfg(test)]
mod tests;
mod trace_rows;
mod uncounted_lines;
mod unflushed_usage;

pub use api::direct_query::{DirectQuery, EvaluationTimes, FloatAnswer, FloatSeries, QueryDialect};
pub use api::query_editor::editor_router;
pub use api::running_queries;
pub use api::{ApiRequest, LokiRequest, add_warning_header, json_response, loki_failure};
pub use api::{check_query_range, parse_logql, parse_loki_time, parse_selector, parse_spanset_query};
pub use api::{router, ruler_router};
pub use count_blocks::CountBlockReader;
pub use error::QueryError;
pub use execution::QueryOptions;
pub use execution::query_context::QueryContext;
pub use execution::request_scope::{run_in_background, run_in_scope};
pub use interval_sums::LineSums;
pub use line_sums::LineSumRequest;
pub use log_rows::summaries::CountedSummaries;
pub use log_rows::summary_request::{SummaryRequest, judged_second};
pub use metric_rows::count_history::RuleSamples;
pub use querier::Querier;
pub use settings::QuerierSettings;
pub use unflushed_usage::{SentRows, UnflushedUsage, UsageTenants};
