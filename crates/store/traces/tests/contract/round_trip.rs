//! Spans come out as they went in, also from parts that earlier releases wrote.

use crate::{assert_has_spans, finish, open, sample, stored_bytes, write_part};
use block::{MemorySections, TenantPart};
use bytes::Bytes;
use encoding::cursor::ByteCursor;
use model::TimeRange;
use ouro_traces::{TracePartReader, TracePartWriter, add_span_counts};
use proptest::prelude::*;
use spans::fixture::{PlainAttributes, PlainSpan, PlainValue};
use spans::{SpanColumns, SpanKind, TraceId};
use std::sync::Arc;

fn check(spans: &[PlainSpan], group_rows: usize) -> TenantPart {
    let part = write_part(spans.chunks(group_rows));
    let reader = open(&part).expect("opens");
    assert_has_spans(&reader, spans);
    assert_eq!(reader.sizes().expect("sizes").iter().map(|(_, bytes)| bytes).sum::<u64>(), stored_bytes(&part) as u64);
    part
}

/// Each section is its kind, the length as a varint, and the bytes.
const VERSION_1: &[u8] = include_bytes!("spans-version-1.part");

#[test]
fn version_1_can_be_read() {
    let mut cursor = ByteCursor::new(VERSION_1);
    let mut sections = Vec::new();
    while let Ok(kind) = cursor.read_u8() {
        sections.push((kind, Bytes::from_static(cursor.read_bytes().expect("a section"))));
    }
    let reader = TracePartReader::open(Arc::new(MemorySections(sections))).expect("opens");
    let spans = sample::spans(1220);
    assert_has_spans(&reader, &spans);
    assert_eq!(reader.find_traces(&[TraceId(spans[1210].trace)]).expect("a bucket"), [(0, 1)]);
    let filter = reader.text_filter(0).expect("a filter");
    assert_eq!(["/items/7", "nested", "/items"].map(|text| filter.may_contain(text)), [true, true, false]);
    assert_eq!(reader.span_counts_section().expect("counts").as_deref(), Some(&b"counts"[..]));
}

#[test]
fn row_groups_of_any_size_are_small() {
    for (spans, max_bytes) in [(1, 600), (20, 1500), (1200, 26_000)] {
        let bytes = stored_bytes(&check(&sample::spans(spans), usize::MAX));
        assert!(bytes <= max_bytes, "{spans} spans take {bytes} bytes");
    }
}

#[test]
fn a_part_can_have_counts_and_no_spans() {
    let mut part = write_part([&[][..]]);
    assert_eq!((part.rows, part.times), (0, TimeRange::EMPTY));
    assert_eq!(open(&part).expect("opens").span_counts_section().expect("no counts"), None);
    for counts in [&b"earlier"[..], b"later"] {
        add_span_counts(&mut part, counts).expect("packs");
    }
    let reader = open(&part).expect("opens");
    assert_has_spans(&reader, &[]);
    assert_eq!(reader.find_traces(&[TraceId(1)]).expect("no bucket"), []);
    assert_eq!(reader.span_counts_section().expect("counts").as_deref(), Some(&b"later"[..]));
}

#[test]
fn copied_row_groups_are_those_that_were_encoded() {
    let spans = sample::spans(200);
    let reader = open(&write_part(spans.chunks(70))).expect("opens");
    let mut writer = TracePartWriter::new();
    [2, 0].into_iter().for_each(|group| writer.push(reader.copy_row_group(group).expect("copies")));
    assert_eq!(finish(writer), write_part([&spans[140..], &spans[..70]]));
}

#[test]
fn each_span_can_have_keys_of_its_own() {
    let span = |id: u64| PlainSpan::new(1, id, id - 1, "").with(&format!("key{id}"), PlainValue::Int(id as i64));
    let spans: Vec<_> = (1..=3000).map(span).collect();
    let part = check(&spans, usize::MAX);
    assert!(stored_bytes(&part) < 15 * spans.len(), "{} bytes", stored_bytes(&part));
    assert_eq!(open(&part).expect("opens").row_group(0).expect("a header").attribute_keys().len(), spans.len());
}

#[test]
fn many_equal_rows_are_padded_to_the_size_that_readers_expect() {
    let span = PlainSpan { events: vec![(0, String::new(), Vec::new()); 70_000], ..PlainSpan::new(1, 1, 0, "") };
    let reader = open(&write_part([&[span][..]])).expect("opens");
    assert!(reader.sizes().expect("sizes").iter().any(|(name, _)| name == "Padding"));
}

fn any_attributes() -> impl Strategy<Value = PlainAttributes> {
    let value = prop_oneof![
        "[aä\n]{0,2}".prop_map(PlainValue::Text),
        "[0-9a-f-]{14,40}".prop_map(PlainValue::Text),
        any::<i64>().prop_map(PlainValue::Int),
        any::<u64>().prop_map(|bits| PlainValue::Double(f64::from_bits(bits))),
        any::<bool>().prop_map(PlainValue::Bool),
        any::<i64>().prop_map(|number| PlainValue::Array(vec![PlainValue::Int(number)])),
    ];
    let distinct = prop::collection::btree_map(prop::sample::select(&["", "a", "b"][..]), value, 0..3);
    distinct.prop_map(|all| all.into_iter().map(|(key, value)| (key.into(), value)).collect::<Vec<_>>()).prop_shuffle()
}

fn any_time() -> impl Strategy<Value = i64> {
    prop_oneof![-2..3i64, any::<i64>(), Just(i64::MIN), Just(i64::MAX)]
}

prop_compose! {
    /// The few ids make loops, orphans and spans with the same id.
    fn any_span()(
        (trace, id, parent) in (1..4u128, 1..8u64, 0..9u64),
        (start, duration) in (any_time(), any_time()),
        kind in prop::sample::select(&SpanKind::ALL[..]),
        (resource, attributes) in (any_attributes(), any_attributes()),
        events in prop::collection::vec((any_time(), Just("event".to_owned()), any_attributes()), 0..2),
        links in prop::collection::vec((1..=u128::MAX, 1..=u64::MAX, any_attributes()), 0..2),
    ) -> PlainSpan {
        let span = PlainSpan::new(trace, id, parent, kind.name()).at(start, duration);
        PlainSpan { kind, resource, attributes, events, links, ..span }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, rng_seed: prop::test_runner::RngSeed::Fixed(1), ..Default::default() })]

    #[test]
    fn any_spans_come_out_unchanged(spans in prop::collection::vec(any_span(), 1..120), group_rows in 5..150usize) {
        check(&spans, group_rows);
    }
}
