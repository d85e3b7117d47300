//! The keys of series as spans, so that TraceQL can filter and group them.

use crate::keys::SpanCountKey;
use encoding::protobuf::{put_bytes, put_message, put_uint};
use eval::EvalError;
use spans::otlp::span_field;
use spans::{GatheredSpans, RowLevel, SERVICE_NAME, SpanBatch};

/// A table has copies of the names of its keys, which no budget counts.
pub const KEYS_PER_TABLE: usize = 1024;

/// Returns a table with a span for each key. Each span is a trace, and their ids keep them in order.
pub fn key_table<'k>(keys: impl Iterator<Item = &'k SpanCountKey>) -> Result<GatheredSpans, EvalError> {
    let mut request = Vec::new();
    for (key, id) in keys.zip(1u64..) {
        put_message(&mut request, 1, |out| {
            put_message(out, 1, |out| put_resource(out, key));
            put_message(out, 2, |out| put_message(out, 2, |out| put_span(out, key, id)));
        });
    }
    SpanBatch::table_of(&request).map_err(|error| EvalError::execution(format!("malformed span counts: {error}")))
}

fn put_resource(out: &mut Vec<u8>, key: &SpanCountKey) {
    if let Some(service) = &key.service {
        put_message(out, 1, |out| {
            put_bytes(out, 1, SERVICE_NAME.as_bytes());
            put_message(out, 2, |out| put_bytes(out, 1, service.as_bytes()));
        });
    }
    put_dimensions(out, 1, key, RowLevel::Resource);
}

fn put_span(out: &mut Vec<u8>, key: &SpanCountKey, id: u64) {
    put_bytes(out, span_field::TRACE_ID, &id.to_be_bytes());
    put_bytes(out, span_field::SPAN_ID, &[1]);
    put_bytes(out, span_field::PARENT_SPAN_ID, if key.is_root { &[] } else { &[2] });
    put_bytes(out, span_field::NAME, key.name.as_bytes());
    put_uint(out, span_field::KIND, key.kind as u64);
    put_dimensions(out, span_field::ATTRIBUTES, key, RowLevel::Span);
    put_message(out, span_field::STATUS, |out| put_uint(out, 3, key.status as u64));
}

fn put_dimensions(out: &mut Vec<u8>, number: u32, key: &SpanCountKey, level: RowLevel) {
    for dimension in key.dimensions.iter().filter(|dimension| dimension.level == level) {
        put_message(out, number, |out| {
            put_bytes(out, 1, dimension.name.as_bytes());
            put_bytes(out, 2, &dimension.value);
        });
    }
}
