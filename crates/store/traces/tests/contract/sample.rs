//! Spans that need every encoding of the format, given at least 1,200 of them. A stored part has them, so they must not
//! change.

use spans::fixture::{PlainSpan, PlainValue};
use spans::{SpanKind, SpanStatus};

const SPANS_PER_TRACE: u64 = 6;

pub fn spans(count: u64) -> Vec<PlainSpan> {
    (0..count).map(|number| add_details(span(number), number)).collect()
}

fn random(seed: u64) -> u64 {
    xxhash_rust::xxh3::xxh3_64(&seed.to_le_bytes())
}

fn span(number: u64) -> PlainSpan {
    let trace = number / SPANS_PER_TRACE;
    let position = number % SPANS_PER_TRACE;
    let parent = match position {
        0 => 0,
        // Their parent is missing.
        4 | 5 if trace.is_multiple_of(5) => random(!trace),
        _ => random(number - position + position / 3),
    };
    let trace_id = u128::from(random(trace << 32)) << 64 | u128::from(random(trace << 33));
    let start = 1_800_000_000_000_000_000 + number * 1_000_000 + random(number) % 5000;
    let span = PlainSpan::new(trace_id, random(number), parent, &format!("step {position}"));
    let span = span
        .at(start as i64, (random(number) % 4000 * 1000) as i64)
        .in_service(["shop", "cart"][position as usize / 3]);
    PlainSpan { kind: SpanKind::ALL[position as usize], scope_name: "tracer".into(), ..span }
}

fn add_details(span: PlainSpan, number: u64) -> PlainSpan {
    let text = PlainValue::Text;
    let mut span = span.with("route", text(format!("/items/{}", number * 7 % 260)));
    span = span.with("code", PlainValue::Int([200, 200, 404, 503][random(number) as usize % 4]));
    if number.is_multiple_of(13) {
        let id = random(number) >> 32;
        span = span.with("user", text(format!("GET {id:08x}-ba90-483a-a3a9-64828d31284f at {id:016x}")));
        span = span.with("price", PlainValue::Double(number as f64 / 100.0));
        span = span.with("load", PlainValue::Double((number as f64).sqrt()));
        span = span.with("cached", PlainValue::Bool(number.is_multiple_of(2)));
    }
    if number % 25 == 1 {
        let nested = PlainValue::Array(vec![text("nested".into())]);
        span = span.with("code", PlainValue::Array(vec![PlainValue::Int(1), text("listed".into()), nested]));
        span.status = SpanStatus::Error;
        span.status_message = "timeout".into();
        span.trace_state = "ot=th:8".into();
        span.events.push((number as i64, "exception".into(), vec![("stack".into(), text("at main\n".repeat(40)))]));
        span.links.push((span.trace + 1, span.id, vec![("reason".into(), text("retry".into()))]));
    }
    span
}
