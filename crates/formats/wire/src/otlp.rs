//! Converts OTLP requests: logs to Loki pushes, and metrics to remote write 2.0. Spans stay in OTLP.
//!
//! - `json` converts OTLP/JSON to protobuf with the tables of `schema`, so that only protobuf has to be translated.
//! - `rewrite` replaces invalid UTF-8, and values of bytes. `value` reads attribute values.
//! - `logs` and `metrics` translate the requests. `names` converts names for Prometheus, and `exponential` converts
//!   histograms.
//! - `reply` encodes responses.
//!
//! Field numbers are those of opentelemetry-proto 1.x. A translated body may be larger than the original, because each
//! line repeats the attributes of its resource. Therefore each translation has a limit for its output.

mod exponential;
mod json;
pub mod logs;
pub mod metrics;
mod names;
pub mod reply;
mod rewrite;
mod schema;
mod symbols;
mod value;

pub use json::{OtlpJsonBody, OtlpJsonError, OtlpSignal, from_json, from_json_within};
pub(crate) use names::push_label;
pub use rewrite::{replace_byte_values, sanitize};
pub use value::{AttributeValue, read_attribute};

#[cfg(test)]
mod tests;
