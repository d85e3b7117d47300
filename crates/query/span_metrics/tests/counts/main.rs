//! Span counts, as PromQL and TraceQL see them.

mod agreement;
mod counters;
mod limits;
mod queries;
mod service_graph;
