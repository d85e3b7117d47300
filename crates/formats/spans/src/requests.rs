//! Prepares pushes of spans for the log of a shard, which has them as OTLP's `ExportTraceServiceRequest`.
//!
//! - [`zipkin`] translates Zipkin's JSON to such a request.
//! - [`replace_texts`] lets the caller redact it.
//! - [`drop_attributes`] removes the attributes that are not to be stored.
//! - [`check_request`] removes the spans that cannot be stored, and repairs texts. `crate::SpanBatch` accepts its result,
//!   and takes a bounded multiple of its size.
//! - [`remove_hidden`] removes the spans that a filter selects, such as that of a shorter retention.
//! - [`split_request`] divides the result by trace, unless [`first_of_whole_traces`] lets it stay whole.

mod check;
mod copy;
mod dropped;
mod head;
mod hidden;
mod inspect;
mod refusal;
mod repair;
mod schema;
mod split;
mod texts;
mod whole_traces;
pub mod zipkin;

pub use check::{CheckedSpans, check_request};
pub use dropped::drop_attributes;
pub use hidden::{RemainingSpans, remove_hidden};
pub use refusal::{RefusedSpan, SpanDefect};
pub use split::{SpanRequestPart, split_request};
pub use texts::replace_texts;
pub use whole_traces::first_of_whole_traces;
