//! Checks arbitrary bytes as spans, in protobuf and JSON. Columns can be made of all that is kept, whole and split.

use model::ByteSize;
use spans::SpanBatch;
use spans::requests::{check_request, drop_attributes, first_of_whole_traces, split_request};
use tenancy::{OtlpSettings, TraceLimits};
use wire::otlp::{OtlpSignal, from_json};

pub const SEEDS: &[&[u8]] = &[b"\n%\x12#\x12!\n\x100123456789abcdef\x12\x0801234567*\x03GET"];

fn check(body: &[u8]) {
    let otlp = OtlpSettings { drop_attributes: vec!["a*".into()], ..OtlpSettings::default() };
    let reduced = drop_attributes(body, &otlp);
    let body = reduced.as_deref().unwrap_or(body);

    let limits = TraceLimits { max_value_size: ByteSize(8), max_attribute_keys: 4, ..TraceLimits::default() };
    let Ok(checked) = check_request(body, &limits, usize::MAX, |_| true, |span| drop(span.explain())) else { return };
    let kept = checked.rewritten.as_deref().unwrap_or(body);
    SpanBatch::table_of(kept).expect("what is kept can be stored");
    assert!(first_of_whole_traces(kept).is_none() || checked.spans > 0);
    let mut batch = SpanBatch::default();
    for part in split_request(kept, usize::MAX, |trace| trace.0 as u32 % 3).expect("there is no limit") {
        batch.add_request(&part.body).expect("each part can be stored");
    }
    assert_eq!(batch.span_count(), checked.spans as usize);
}

pub fn run(body: &[u8]) {
    check(body);
    if let Ok(read) = from_json(body, OtlpSignal::Traces) {
        check(&read.body);
    }
}
