//! Which spans the check keeps, and that columns can be made of all that it keeps.

use encoding::protobuf::{put_bytes, put_message};
use model::{ByteSize, TimeRange};
use ouro_spans::fixture::{PlainSpan, PlainValue, encode_request};
use ouro_spans::otlp::{repeated, span_field};
use ouro_spans::requests::{CheckedSpans, SpanRequestPart, check_request, drop_attributes, split_request};
use ouro_spans::{OtlpWriter, SpanBatch, SpanColumns, SpanTable, TraceId};
use proptest::prelude::*;
use std::borrow::Cow;
use tenancy::{OtlpSettings, TraceLimits};

fn limits() -> TraceLimits {
    TraceLimits {
        max_span_size: ByteSize(2000),
        max_value_size: ByteSize(20),
        max_attributes: 6,
        max_attribute_keys: 5,
        ..TraceLimits::default()
    }
}

/// Also returns the error text for each refused span. Starts from 1000 on are refused.
fn check(body: &[u8]) -> (CheckedSpans, Vec<String>) {
    let mut refusals = Vec::new();
    let checked =
        check_request(body, &limits(), usize::MAX, |start| start < 1000, |span| refusals.push(span.explain()));
    (checked.expect("well-formed lists"), refusals)
}

/// Returns the spans of each trace as they would be read from the store.
fn stored_traces(body: &[u8]) -> Vec<(TraceId, Vec<u8>)> {
    let table = SpanBatch::table_of(body).expect("accepted");
    let writer = OtlpWriter::new(&table).expect("in memory");
    let traces = table.fragments().expect("in memory").iter().map(|fragment| {
        let mut out = Vec::new();
        fragment.rows.clone().for_each(|row| writer.write_request(&mut out, [(fragment.id, row)]));
        (fragment.id, out)
    });
    traces.collect()
}

fn span(id: u64) -> PlainSpan {
    PlainSpan::new(7, id, 0, "work").at(id as i64, 5).in_service("shop")
}

fn text(text: &str) -> PlainValue {
    PlainValue::Text(text.into())
}

fn with_keys(span: PlainSpan, keys: &str) -> PlainSpan {
    keys.chars().fold(span, |span, key| span.with(&key.to_string(), PlainValue::Int(1)))
}

fn nested(depth: usize) -> PlainValue {
    (0..depth).fold(PlainValue::Int(1), |value, _| PlainValue::Array(vec![value]))
}

/// Returns a request with a valid span to which `fields` are appended.
fn with_fields(fields: &[u8]) -> Vec<u8> {
    let valid = encode_request(&[span(2)]);
    let first = |message, number| repeated(message, number).flatten().next().expect("a field");
    let span = [first(first(first(&valid, 1), 2), 2), fields].concat();
    let mut out = Vec::new();
    put_message(&mut out, 1, |out| put_message(out, 2, |out| put_bytes(out, 2, &span)));
    out
}

fn with_id(number: u32, len: usize) -> Vec<u8> {
    let mut field = Vec::new();
    put_bytes(&mut field, number, &vec![1; len]);
    with_fields(&field)
}

#[test]
fn a_defect_costs_only_its_span() {
    let one = |span| encode_request(&[span]);
    let large = PlainValue::Array(vec![text("0123456789"); 200]);
    let mut busy = with_keys(span(2), "abc");
    busy.events.push((1, "event".into(), with_keys(span(2), "aaaa").attributes));
    let before = one(span(1));
    let after = one(with_keys(span(3), "wxyz"));
    for (bad, words) in [
        (one(PlainSpan { trace: 0, ..span(2) }), "span \"work\" is refused: it has no trace id"),
        (one(span(0)), "of trace 00000000000000000000000000000007 is refused: it has no span id"),
        (with_id(span_field::TRACE_ID, 0), "no trace id"),
        (with_id(span_field::TRACE_ID, 24), "an id of 24 bytes instead of 16"),
        (with_id(span_field::SPAN_ID, 1), "an id of 1 bytes instead of 8"),
        (with_id(span_field::PARENT_SPAN_ID, 9), "an id of 9 bytes instead of 8"),
        (with_id(span_field::KIND, 1), "wrong wire type"),
        (with_fields(b"\x4a\x02\x0a\x05"), "ends too early"),
        (with_fields(&b"\x6a\x00".repeat(20)), "20 events and links"),
        (one(span(2).at(1000, 1)), "starts at a time"),
        (one(span(2).at(-1, 1)), "starts at a time"),
        (one(span(2).with("a", nested(33))), "nested more than 32 times"),
        (one(span(2).with("a", large.clone())), "(limits.traces.max_span_size)"),
        (one(PlainSpan { resource: vec![("a".into(), large)], ..span(2) }), "its resource has 2"),
        (one(busy), "(limits.traces.max_attributes)"),
        (one(with_keys(span(2), "abcde")), "(limits.traces.max_attribute_keys)"),
    ] {
        let (checked, refusals) = check(&[&before[..], &bad, &after].concat());
        assert!(matches!(&refusals[..], [text] if text.contains(words)), "{words}: {refusals:?}");
        assert_eq!((checked.spans, checked.starts), (2, TimeRange::new(1, 3)), "{words}");
        let kept = stored_traces(&checked.rewritten.expect("changed"));
        assert_eq!(kept, stored_traces(&[&before[..], &after].concat()), "{words}");
    }
}

#[test]
fn odd_spans_are_kept_unchanged() {
    for (case, body) in [
        ("an end before the start", encode_request(&[span(1).at(500, -400)])),
        ("an end in centuries", encode_request(&[span(1).at(1, i64::MAX)])),
        ("a loop", encode_request(&[PlainSpan { parent: 2, ..span(1) }, PlainSpan { parent: 1, ..span(2) }])),
        ("a doubled id", encode_request(&[span(1), span(1).at(9, 9)])),
        ("the deepest value", encode_request(&[span(1).with("a", nested(32))])),
        ("a trace id of 64 bits", with_id(span_field::TRACE_ID, 8)),
        ("an unknown field", with_id(99, 30)),
    ] {
        let (checked, refusals) = check(&body);
        assert_eq!((checked.rewritten, refusals), (None, Vec::new()), "{case}");
        assert!(checked.spans > 0, "{case}");
    }
}

#[test]
fn long_texts_are_cut_between_characters() {
    let with_text = |value: &str, key_len| {
        let mut span = PlainSpan::new(7, 1, 0, value).in_service(value);
        span.attributes.push(("k".repeat(key_len), PlainValue::Array(vec![text(value)])));
        span.events.push((1, value.into(), vec![("a".into(), text(value))]));
        encode_request(&[PlainSpan { status_message: value.into(), scope_name: value.into(), ..span }])
    };
    let (checked, _) = check(&with_text(&"€".repeat(1000), 1025));
    assert_eq!(checked.truncated_values, 8);
    assert_eq!(stored_traces(&checked.rewritten.expect("changed")), stored_traces(&with_text("€€€€€€", 1024)));
}

#[test]
fn a_repeated_attribute_is_checked_like_the_first() {
    let long = |id| span(id).with("a", text(&"x".repeat(21)));
    assert_eq!(check(&encode_request(&[long(1), long(2), long(3)])).0.truncated_values, 3);

    // The key of the first span does not count, so the last one exceeds the limit.
    let keyed = |id| span(id).with("one.key.too.many", text("x"));
    assert_eq!(check(&encode_request(&[keyed(0), with_keys(span(1), "abcd"), keyed(2)])).0.spans, 1);
}

#[test]
fn invalid_utf8_is_replaced() {
    let named = |name: &str| encode_request(&[PlainSpan::new(7, 1, 0, name).in_service(name).with(name, text(name))]);
    let latin1: Vec<u8> = named("gr?n").into_iter().map(|byte| if byte == b'?' { 0xfc } else { byte }).collect();
    let (checked, _) = check(&latin1);
    assert_eq!(stored_traces(&checked.rewritten.expect("changed")), stored_traces(&named("gr\u{fffd}n")));
}

#[test]
fn each_part_has_whole_traces_with_their_resources() {
    let spans: Vec<_> = (1..=12).map(|id| PlainSpan { trace: u128::from(id % 4 + 1), ..span(id) }).collect();
    let spans: Vec<_> =
        spans.into_iter().map(|span| PlainSpan { scope_name: (span.id / 5).to_string(), ..span }).collect();
    let body = encode_request(&spans);
    let shard_of = |trace: TraceId| if trace.0 == 1 { 9 } else { 4 };
    let parts = split_request(&body, usize::MAX, shard_of).expect("no limit");
    let totals: Vec<_> = parts.iter().map(|part| (part.shard, part.spans, part.starts)).collect();
    assert_eq!(totals, [(4, 9, TimeRange::new(1, 11)), (9, 3, TimeRange::new(4, 12))]);
    for part in parts {
        let own = stored_traces(&body).into_iter().filter(|(trace, _)| shard_of(*trace) == part.shard);
        assert_eq!(stored_traces(&part.body), own.collect::<Vec<_>>());
    }
    let whole = split_request(&body, 0, |_| 3).expect("nothing is copied");
    assert!(matches!(whole[..], [SpanRequestPart { shard: 3, body: Cow::Borrowed(_), spans: 12, .. }]));
}

#[test]
fn the_copies_of_a_resource_count_against_the_limit() {
    let service = "s".repeat(5000);
    let spans: Vec<_> = (1..=8).map(|trace| PlainSpan::new(trace, 1, 0, "work").in_service(&service)).collect();
    let body = encode_request(&spans);
    for (shards, is_within_limit) in [(2, true), (8, false)] {
        assert_eq!(split_request(&body, 20_000, |trace| trace.0 as u32 % shards).is_ok(), is_within_limit);
    }
}

fn without_secrets(body: Vec<u8>) -> Vec<u8> {
    let otlp = OtlpSettings { drop_attributes: vec!["s".into(), "t*".into()], ..OtlpSettings::default() };
    drop_attributes(&body, &otlp).unwrap_or(body)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2000, rng_seed: prop::test_runner::RngSeed::Fixed(1), ..Default::default() })]

    #[test]
    fn a_request_becomes_the_one_without_the_dropped_attributes(keys in prop::array::uniform10(0..5usize)) {
        let request = |kept_names: usize| {
            let attributes = |level: usize| -> Vec<_> {
                let kept = keys[2 * level..][..2].iter().filter(|key| **key < kept_names);
                kept.map(|key| (["st", "at", "s", "t", "token"][*key].to_owned(), text(&"s".repeat(70)))).collect()
            };
            let mut rich = PlainSpan { attributes: attributes(0), resource: attributes(1), ..span(2) };
            rich.scope_attributes = attributes(4);
            rich.events.push((1, "s".into(), attributes(2)));
            rich.links.push((8, 9, attributes(3)));
            encode_request(&[span(1), rich, span(3)])
        };
        prop_assert_eq!(without_secrets(request(5)), request(2));
    }

    #[test]
    fn what_is_kept_of_a_damaged_request_can_be_stored(damage in prop::collection::vec(any::<(usize, u8)>(), 1..4)) {
        let mut rich = span(1).with("a", nested(2)).with("s", text("secret")).with("b", text("ü"));
        rich.events.push((1, "event".into(), vec![("a".into(), PlainValue::Double(0.5))]));
        rich.links.push((8, 9, vec![("a".into(), PlainValue::Bool(true))]));
        let mut body = encode_request(&[PlainSpan { scope_name: "scope".into(), ..rich }, span(2)]);
        for (position, byte) in damage {
            let position = position % body.len();
            body[position] = byte;
        }
        let body = without_secrets(body);
        if let Ok(checked) = check_request(&body, &limits(), usize::MAX, |start| start < 1000, |span| drop(span.explain())) {
            let kept = checked.rewritten.unwrap_or(body);
            let mut batch = SpanBatch::default();
            prop_assert_eq!(batch.add_request(&kept), Ok(()));
            prop_assert_eq!(batch.span_count(), checked.spans as usize);
            prop_assert!(batch.finish().attribute_keys().iter().all(|key| &*key.name != "s"));
            prop_assert_eq!(check(&kept).0.rewritten, None);
        }
    }
}
