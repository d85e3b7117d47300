//! Counts of spans and of calls between services. FORMAT.md describes how they are stored.
//!
//! - [`SpanCountsBuilder`] counts tables of spans, and joins other counts. Its result is [`SpanCounts`].
//! - Counts consist of series. A series has a key (`keys`), and a cell for each 15 seconds with spans (`cells`).
//! - `cardinality` bounds the number of series.
//! - `open_ends` pairs the two spans of a call if they are in different tables.
//! - `deletion` applies delete requests to the counts of spans that sampling has removed.
//! - [`SpanCounterSelector`] turns counts into series for PromQL, and [`CountedAggregation`] passes them to TraceQL.

mod builder;
mod call_counter;
mod cardinality;
mod cells;
mod counted_aggregation;
mod counters;
mod counting;
mod counts;
mod deletion;
mod durations;
mod encoding;
mod key_table;
mod keys;
mod open_ends;
mod series_collector;
mod weight;

pub use builder::SpanCountsBuilder;
pub use counted_aggregation::CountedAggregation;
pub use counters::{CounterFamily, SpanCounterSelector, span_metric_metadata};
pub use counts::SpanCounts;
pub use encoding::SpanCountsError;
