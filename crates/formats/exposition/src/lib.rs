//! Streaming parsers for what Prometheus targets serve: the text format, OpenMetrics and delimited protobuf.
//!
//! An [`ExpositionParser`] takes a body in pieces of any size and reports each [`ExpositionItem`]. It holds at most one
//! line or metric, and reuses its buffers, so a sample needs no allocation.
//!
//! The labels of a [`ServedSeries`] are read on demand. A caller that knows its key from an earlier scrape skips them.
//!
//! The formats are specified at <https://prometheus.io/docs/instrumenting/exposition_formats/>.

mod bounds;
mod error;
mod item;
mod label_buffer;
mod parser;
mod protobuf;
mod series;
mod text;

pub use bounds::{BUCKET_LABEL, QUANTILE_LABEL, write_bound};
pub use error::{ExpositionError, ExpositionFault};
pub use item::{ExemplarList, ExposedValue, ExpositionItem, MetricFamily, MetricKind, ServedSample};
pub use label_buffer::{LabelBuffer, is_legacy_label_name, is_legacy_metric_name};
pub use parser::{ExpositionFormat, ExpositionParser, ParserOptions};
pub use series::ServedSeries;

#[cfg(test)]
mod tests;
