//! An encoder of spans that writes wrong values with right checksums loses nothing, and fails nothing.

#[path = "../src/span_rows/stages.rs"]
mod stages;

use model::Signal;
use spans::fixture::{PlainSpan, PlainValue};
use stages::{DrawnSpanHead, SentSpan, assert_has_spans, encode_span, merge_parts};
use traces::{TracePartReader, TraceStoreSettings};

fn make_span(id: u64) -> SentSpan {
    let span = PlainSpan::new(u128::from(id / 4), id, id - 1, &format!("step {id}")).at(id as i64, 1000);
    encode_span(&span.in_service("shop").with("price", PlainValue::Double(id as f64 / 10.0)))
}

/// Returns the result of a stage, after checking its spans and that it has used the plain form once.
fn check_stage(sent: &[SentSpan], stage: impl FnOnce() -> TracePartReader) -> TracePartReader {
    let fallbacks = block::count_plain_fallbacks(Signal::Traces);
    let part = stage();
    assert_has_spans(std::slice::from_ref(&part), sent);
    part.verify().expect("the part is consistent");
    assert_eq!(block::count_plain_fallbacks(Signal::Traces), fallbacks + 1);
    part
}

#[test]
fn head_parts_flushes_and_merges_fall_back_to_the_plain_form() {
    let sent: Vec<_> = (1..=300).map(make_span).collect();
    let (first, second) = sent.split_at(150);
    let settings = TraceStoreSettings::default();
    for content in ["columns", "filter", "trace index"] {
        fail::cfg("traces::broken_encoder", &format!("return({content})")).expect("a valid action");

        let mut head = DrawnSpanHead::new(settings.clone());
        head.push(&first[..100]);
        check_stage(&first[..100], || head.query().remove(0));

        head.push(&first[100..]);
        let first_segment = check_stage(first, || head.flush());
        head.push(second);
        let second_segment = check_stage(second, || head.flush());

        check_stage(&sent, || merge_parts(&[first_segment, second_segment], &settings));
    }
}
