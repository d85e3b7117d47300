//! The formats in which clients query traces: those of Tempo, Jaeger and OTLP/JSON. The module does no I/O.
//!
//! - [`tempo`] has Tempo's responses, which are written as protobuf or as JSON. [`grpc`] reads its gRPC requests.
//! - [`tag_search`] translates searches by tags into TraceQL.
//! - [`SpanWalker`] decodes whole traces span by span, into the messages of [`otlp`]. [`OtlpJsonWriter`] and [`jaeger`]
//!   write these as JSON. [`max_step_bytes`] tells how much memory that takes.

mod decoded_size;
mod error;
pub mod grpc;
pub mod jaeger;
mod json_fields;
pub mod otlp;
mod otlp_json;
mod span_walker;
pub mod tag_search;
pub mod tempo;

pub use decoded_size::max_step_bytes;
pub use error::TraceApiError;
pub use otlp_json::{OtlpJsonDialect, OtlpJsonWriter};
pub use prost::Message;
pub use span_walker::{SpanWalker, WalkStep};

use crate::TraceId;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};

/// Parses up to 32 hexadecimal digits, or the base64 in which whole traces have their ids.
pub fn parse_trace_id(text: &str) -> Result<TraceId, TraceApiError> {
    let from_base64 = || {
        let bytes = STANDARD.decode(text).or_else(|_| URL_SAFE.decode(text)).ok()?;
        TraceId::from_bytes(&bytes).filter(|_| matches!(bytes.len(), 8 | 16))
    };
    TraceId::from_hex(text).or_else(from_base64).ok_or(TraceApiError::TraceId)
}
