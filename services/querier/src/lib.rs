//! Answers queries from the heads of shard leaders and from the segments and blocks that the catalog names.
//!
//! The parts, in the order in which a query passes them:
//!
//! - `api` parses requests and writes responses in the formats of Loki and Prometheus. `request_scope` holds the memory
//!   of an answer until it is sent.
//! - `execution` runs a query on the read pool, within its memory budget and deadline. Its modules count what a query
//!   reads, apply retention, and collect warnings about missing rows.
//! - `range_query` evaluates PromQL range queries day by day, and caches the results of past days.
//!   `result_cache` holds them, and partial results of LogQL metric queries.
//! - `rows` combines heads with segments and blocks so that each row appears exactly once, also for several tenants.
//!   `log_rows` reads lines, newest or oldest first or all of them.
//! - `pushdown` evaluates parts of a query on shard leaders and on other queriers.
//! - `object_cache` holds a copy of the catalog, opened objects, and subranges, which queriers share.
//!   `cache_sweeper` removes replaced objects from all caches.
//! - `tail` follows new lines.

mod api;
mod backends;
mod cache_sweeper;
mod error;
mod execution;
mod federation;
mod log_rows;
mod metric_rows;
mod object_cache;
mod promql_range_query;
mod pushdown;
mod querier;
mod read_control;
mod result_cache;
mod rows;
mod settings;
#[doc(hidden)]
pub mod simulation;
mod tail;
#[cfg(test)]
mod tests;

pub use api::insight_api::insight_router;
pub use api::router;
pub use error::QueryError;
pub use querier::Querier;
pub use settings::QuerierSettings;
