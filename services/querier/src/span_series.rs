//! Series that are computed from spans: span metrics and the service graph for PromQL, and TraceQL's metrics.

mod counter_reader;
mod metrics_query;
mod part_counts;
mod pushed_series;

pub use counter_reader::{ChargedFamilies, SpanCounterReader};
pub use metrics_query::run_metrics_query;
pub use pushed_series::PushedSpanMetrics;
