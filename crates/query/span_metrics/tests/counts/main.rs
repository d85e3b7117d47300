//! Span counts, as PromQL and TraceQL see them.

mod agreement;
mod counters;
mod dense_samples;
mod limits;
mod percentiles;
mod queries;
mod service_graph;
