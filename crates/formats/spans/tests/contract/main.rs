//! Spans come out as they went in, in an order that depends only on them.

mod check;
mod json;
mod requests;
mod responses;

use encoding::protobuf::{for_each_field, put_bytes, varint_len};
use ouro_spans::fixture::{PlainAttributes, PlainSpan, PlainValue, encode_request, table_of};
use ouro_spans::{
    GatheredSpans, OtlpWriter, SpanBatch, SpanColumns, SpanKind, SpanRun, SpanTable, SpanTree, TextField,
};
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Shows each span with the name of its parent in the tree. Those that are not rooted have a `?`.
fn check(spans: &[PlainSpan], want: &str) {
    let table = table_of(spans);
    let names = table.texts(TextField::Name).expect("names");
    let tree = table.tree().expect("a tree");
    let mut shown = Vec::new();
    for fragment in table.fragments().expect("fragments") {
        for row in fragment.rows.clone() {
            let parent = Some(tree.parents[row as usize]).filter(|parent| *parent != SpanTree::NO_PARENT);
            let parent = parent.map_or("", |parent| names.text_at(parent as usize));
            let mark = if row < fragment.rows.start + fragment.rooted_rows { "" } else { "?" };
            shown.push(format!("{mark}{parent}/{}", names.text_at(row as usize)));
        }
    }
    assert_eq!(shown.join(" "), want);
}

fn span(id: u64, parent: u64, name: &str, start: i64) -> PlainSpan {
    PlainSpan::new(1, id, parent, name).at(start, 1)
}

#[test]
fn parents_precede_their_children_whatever_the_clocks_say() {
    check(&[span(3, 1, "c", 5), span(4, 2, "d", 0), span(2, 1, "b", 2), span(1, 0, "a", 9)], "/a a/b b/d a/c");
    check(&[span(1, 0, "late", 5), PlainSpan { trace: 2, ..span(1, 0, "early", 4) }], "/early /late");
}

#[test]
fn orphans_and_loops_are_kept() {
    check(&[span(2, 9, "b", 1), span(3, 2, "c", 0), span(1, 0, "a", 7)], "/a ?/b ?b/c");
    check(&[span(1, 2, "a", 1), span(2, 1, "b", 2), span(3, 3, "c", 3)], "?/a ?a/b ?/c");
}

#[test]
fn only_equal_spans_are_dropped() {
    let root = span(1, 0, "a", 0);
    check(&[root.clone(), root.clone()], "/a");
    check(&[root.clone(), root.clone().with("retry", PlainValue::Int(1))], "/a /a");
    check(&[root.clone(), root.in_service("other")], "/a /a");
}

#[test]
fn a_server_span_with_the_id_of_its_client_is_its_child() {
    let client = PlainSpan { kind: SpanKind::Client, ..span(2, 1, "client", 2) };
    let server = PlainSpan { kind: SpanKind::Server, ..span(2, 1, "server", 1) };
    check(&[span(1, 0, "a", 0), client, server, span(3, 2, "c", 3)], "/a a/client client/server server/c");
}

#[test]
fn a_long_chain_needs_no_stack() {
    let chain: Vec<_> = (1..=50_000).map(|id| span(id, id - 1, "", 0)).collect();
    assert_eq!(table_of(&chain).tree().expect("a tree").descendants[0], 49_999);
}

/// Returns a request for each span.
fn requests_of(table: &dyn SpanTable) -> Vec<Vec<u8>> {
    let writer = OtlpWriter::new(table).expect("columns");
    let mut requests = Vec::new();
    for fragment in table.fragments().expect("fragments") {
        for row in fragment.rows.clone() {
            let mut request = Vec::new();
            writer.write_request(&mut request, [(fragment.id, row)]);
            requests.push(request);
        }
    }
    requests
}

/// Adds a needless byte to the tags of a message, and of those within it along a path of field numbers.
fn pad_tags(message: &[u8], path: &[u32]) -> Vec<u8> {
    let mut padded = Vec::new();
    for_each_field(message, |field, raw| {
        let tag_end = padded.len() + varint_len(u64::from(field.number) << 3);
        match path.strip_prefix(&[field.number]) {
            Some(rest) => put_bytes(&mut padded, field.number, &pad_tags(field.bytes().expect("a message"), rest)),
            None => padded.extend(raw),
        }
        padded[tag_end - 1] |= 0x80;
        padded.insert(tag_end, 0);
    });
    padded
}

/// Only the general parser reads padded tags.
fn check_both_parsers(request: &[u8]) {
    let read = |request: &[u8]| requests_of(&SpanBatch::table_of(request).expect("a valid request"));
    assert_eq!(read(request), read(&pad_tags(request, &[1, 2, 2, 9])));
}

#[test]
fn the_last_of_repeated_fields_counts_in_both_parsers() {
    let span = b"\x0a\x100123456789abcdef\x12\x0801234567\x22\x0812345678\x2a\x01n\x30\x02\x3901234567\x4123456789\
        \x50\x01\x60\x02\x70\x03\x7a\x05\x12\x01m\x18\x02\x85\x01\x01\x03\x00\x00";
    for repeated in [&b""[..], b"\x22\x00\x30\x03\x50\x00\x7a\x00", b"\x7a\x02\x18\x01"] {
        let wrap = |message: Vec<u8>, number| {
            let mut outer = Vec::new();
            put_bytes(&mut outer, number, &message);
            outer
        };
        check_both_parsers(&[2, 2, 1].into_iter().fold([&span[..], repeated].concat(), wrap));
    }
}

fn any_attributes() -> impl Strategy<Value = PlainAttributes> {
    let value = prop_oneof![
        "[ab]{0,2}".prop_map(PlainValue::Text),
        Just(PlainValue::Text("x".repeat(200))),
        any::<i64>().prop_map(PlainValue::Int),
        Just(PlainValue::Double(1.0)),
        any::<bool>().prop_map(PlainValue::Bool),
        Just(PlainValue::Array(vec![PlainValue::Int(1)])),
    ];
    let distinct = prop::collection::btree_map("a|b|key[.]in[.]a[.]cache", value, 0..3);
    distinct.prop_map(|attributes| attributes.into_iter().collect::<Vec<_>>()).prop_shuffle()
}

prop_compose! {
    fn any_span()(
        (trace, id, parent) in (1..4u128, 1..6u64, 0..6u64),
        (start, duration) in (0..3i64, -1..2i64),
        kind in prop::sample::select(&SpanKind::ALL[..]),
        (name, scope_name) in ("[ab]?", "[ab]?"),
        (resource, attributes) in (any_attributes(), any_attributes()),
        events in prop::collection::vec((-2..2i64, "[ab]?", any_attributes()), 0..3),
        links in prop::collection::vec((1..=u128::MAX, 1..=u64::MAX, any_attributes()), 0..2),
    ) -> PlainSpan {
        let span = PlainSpan::new(trace, id, parent, &name).at(start, duration);
        PlainSpan { kind, scope_name, resource, attributes, events, links, ..span }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, rng_seed: prop::test_runner::RngSeed::Fixed(1), ..Default::default() })]

    #[test]
    fn spans_come_out_unchanged_however_they_were_divided(spans in prop::collection::vec(any_span(), 1..20), size in 1..8usize) {
        let whole = table_of(&spans);
        let sent: BTreeSet<_> = spans.chunks(1).map(encode_request).collect();
        prop_assert_eq!(BTreeSet::from_iter(requests_of(&whole)), sent);

        let mut sources: Vec<Arc<dyn SpanColumns>> = Vec::new();
        let mut runs = Vec::new();
        for piece in spans.rchunks(size).chain([&spans[..1]]).map(table_of) {
            let fragments = piece.fragments().expect("fragments");
            runs.extend(fragments.iter().map(|fragment| SpanRun::of_fragment(sources.len() as u32, fragment)));
            sources.push(Arc::new(piece));
        }
        let joined = GatheredSpans::new(sources, runs).expect("columns");
        prop_assert_eq!(requests_of(&joined), requests_of(&whole));
        prop_assert_eq!(joined.tree().expect("a tree"), whole.tree().expect("a tree"));
        prop_assert_eq!(joined.fragments().expect("fragments"), whole.fragments().expect("fragments"));
    }

    #[test]
    fn both_parsers_read_the_same(span in any_span()) {
        check_both_parsers(&encode_request(&[span]));
    }

    #[test]
    fn a_damaged_request_is_refused_or_can_be_written(span in any_span(), position: prop::sample::Index, byte: u8) {
        let mut body = encode_request(&[span]);
        *position.get_mut(&mut body) = byte;
        if let Ok(table) = SpanBatch::table_of(&body) {
            prop_assert!(requests_of(&table).iter().all(|request| SpanBatch::table_of(request).is_ok()));
        }
    }
}
