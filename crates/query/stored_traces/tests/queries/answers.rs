//! What queries answer, for traces whose spans all lie in different parts.

use crate::memory_source::MemoryTraces;
use crate::{pipeline, search, span, whole_otlp};
use model::TimeRange;
use ouro_stored_traces::{RootSpan, ServiceSpanCounts, TagOptions, TraceSearchOptions, TraceSpanFilter};
use spans::fixture::{PlainSpan, PlainValue};
use spans::{NumberField, RowLevel, SpanBatch, SpanColumns, SpanKind, SpanStatus, TraceId};

/// Trace 1 pauses between its third and fourth span. Trace 2 has no root.
fn shop() -> MemoryTraces {
    let sizes = PlainValue::Array(vec![PlainValue::Int(1), PlainValue::Double(2.5)]);
    let events = vec![(1, "exception".into(), vec![("type".into(), PlainValue::Text("Timeout".into()))])];
    let failed = PlainSpan { status: SpanStatus::Error, events, ..span(1, 3, 2, "query", 104).in_service("db") };
    MemoryTraces::scattered(&[
        span(1, 1, 0, "checkout", 100).in_service("web").with("sizes", sizes),
        span(1, 2, 1, "charge", 102).in_service("web"),
        failed.clone(),
        failed,
        span(1, 4, 3, "retry", 600).in_service("db"),
        span(1, 5, 1, "render", 106).in_service("web"),
        span(2, 1, 9, "query", 300).with("sizes", PlainValue::Bool(true)),
        span(3, 1, 0, "health", 200),
    ])
}

#[test]
fn a_search_returns_the_newest_traces_with_a_span_in_the_range() {
    let source = shop();
    for (query, min, max, limit, want) in [
        ("{}", 0, 1000, 20, &[2, 3, 1][..]),
        ("{}", 0, 1000, 2, &[2, 3]),
        ("{}", 0, 1000, 0, &[]),
        ("{}", 205, 206, 20, &[3]),
        ("{}", 400, 500, 20, &[]),
        (r#"{name="retry"}"#, 100, 101, 20, &[1]),
        (r#"{name="checkout"} >> {name="retry"}"#, 605, 900, 20, &[1]),
        ("{} | count() = 5", 0, 1000, 20, &[1]),
        (r#"{trace:id="2"}"#, 0, 1000, 20, &[2]),
        (r#"{trace:id="2"}"#, 0, 250, 20, &[]),
    ] {
        let found = search(&source, query, TimeRange::new(min, max), limit);
        assert_eq!(Vec::from_iter(found.iter().map(|trace| trace.summary.id.0)), want, "{query} in {min}..={max}");
    }
}

#[test]
fn the_slowest_traces_are_those_of_the_whole_range() {
    // The oldest traces have the longest pauses between their two spans, which lie in different parts.
    let spans = (1..=20).flat_map(|trace: i64| {
        let name = if trace % 2 == 0 { "even" } else { "odd" };
        [span(trace as u128, 1, 0, name, 10 * trace), span(trace as u128, 2, 1, "end", 300 + trace)]
    });
    let source = MemoryTraces::scattered(&Vec::from_iter(spans));
    for (query, want) in [("{}", [1, 2, 3]), (r#"{name="even"}"#, [2, 4, 6])] {
        let options = TraceSearchOptions { range: TimeRange::ALL, limit: 3, spans_per_spanset: 1 };
        let found = ouro_stored_traces::search_slowest(&source, &pipeline(query), &options).expect("traces").traces;
        assert_eq!(Vec::from_iter(found.iter().map(|trace| trace.summary.id.0)), want, "{query}");
    }
}

#[test]
fn each_span_of_a_trace_longer_than_the_maximum_duration_is_visited_once() {
    // The trace and the start of each span. Spans with the same start share a part.
    for starts in [
        &[(1, 0), (2, 600), (1, 1300)][..],
        &[(1, 0), (1, 900), (1, 1800), (1, 2700)],
        &[(1, 900), (2, 900), (1, 1800), (2, 1800), (1, 2700), (3, 9000)],
    ] {
        let spans = Vec::from_iter((1..).zip(starts).map(|(id, (trace, start))| span(*trace, id, 0, "a", *start)));
        let parts = spans.chunk_by(|a, b| a.start == b.start).map(|spans| vec![spans.to_vec()]);
        let source = MemoryTraces::new(&Vec::from_iter(parts));
        let counts = ouro_stored_traces::visit_whole_matches(
            &source,
            None,
            TimeRange::ALL,
            || 0,
            |count, _, rows| {
                *count += rows.len();
                Ok(())
            },
        );
        assert_eq!(counts, Ok(vec![spans.len()]), "{starts:?}");
    }
}

#[test]
fn a_result_describes_the_whole_trace() {
    let found = search(&shop(), r#"{name="query"}"#, TimeRange::ALL, 20);
    assert_eq!(found[0].summary.root.name, "query");
    assert_eq!([found[0].summary.orphans, found[1].summary.orphans], [1, 0]);
    let summary = &found[1].summary;
    assert_eq!(summary.times, TimeRange::new(100, 610));
    assert_eq!(summary.root, RootSpan { service: "web".into(), name: "checkout".into() });
    let counts = |name: &str, spans, errors| (name.to_owned(), ServiceSpanCounts { spans, errors });
    assert_eq!(summary.services, [counts("db", 2, 1), counts("web", 3, 0)].into());
    let spanset = &search(&shop(), "{}", TimeRange::new(100, 100), 1)[0].spansets[0];
    let names: Vec<&str> = spanset.spans.iter().map(|span| &*span.name).collect();
    assert_eq!((spanset.matched, names), (5, vec!["checkout", "charge", "query"]));
}

#[test]
fn a_filter_keeps_the_surroundings_of_its_matches() {
    let source = shop();
    for (name, match_depth, ancestor_depth, want) in [
        ("charge", Some(0), Some(0), &[2][..]),
        ("charge", Some(1), Some(0), &[2, 3]),
        ("charge", None, None, &[1, 2, 3, 4]),
        ("retry", Some(0), Some(2), &[2, 3, 4]),
        ("absent", None, None, &[]),
    ] {
        let pipeline = pipeline(&format!(r#"{{name="{name}"}}"#));
        let filter = TraceSpanFilter { pipeline: &pipeline, match_depth, ancestor_depth };
        let trace = ouro_stored_traces::find_trace(&source, TraceId(1), TimeRange::ALL, Some(&filter)).expect("reads");
        assert_eq!((trace.spans, trace.total_spans), (want.len(), 5));
        let table = SpanBatch::table_of(&whole_otlp(trace)).expect("a request");
        assert_eq!(table.numbers(NumberField::SpanId).expect("ids"), want, "{name}");
    }
}

#[test]
fn tags_are_those_of_the_matching_spans() {
    let source = shop();
    for (tag, query, limit, want) in [
        ("span.sizes", "{}", 9, "bool true, float 2.5, int 1"),
        ("span.sizes", "{}", 1, "bool true"),
        (".service.name", "{status=error}", 9, "string db"),
        ("event.type", "{}", 9, "string Timeout"),
        ("event:name", "{}", 9, "string exception"),
        ("status", r#"{name="query"}"#, 9, "keyword error, keyword unset"),
        ("duration", "{}", 9, "duration 10ns"),
        ("rootName", r#"{name="retry"}"#, 9, "string checkout"),
        ("name", "{status=error} > {}", 9, "string retry"),
    ] {
        let options = TagOptions { filter: Some(&pipeline(query)), range: TimeRange::ALL, limit };
        let field = traceql::parse_attribute_name(tag).expect("a name");
        let values = ouro_stored_traces::tag_values(&source, &field, &options).expect("reads");
        let values: Vec<String> = values.iter().map(|value| format!("{} {}", value.value_type, value.text)).collect();
        assert_eq!(values.join(", "), want, "{tag} of {query}");
    }
    let options = TagOptions { filter: Some(&pipeline("{status=error}")), range: TimeRange::ALL, limit: 9 };
    let names = |level, name: &str| (level, [name.to_owned()].into());
    let want = [names(RowLevel::Event, "type"), names(RowLevel::Resource, "service.name")];
    assert_eq!(ouro_stored_traces::tag_names(&source, &options), Ok(want.into()));
}

#[test]
fn servers_that_share_the_id_of_their_client_get_their_own() {
    let half = |kind, start| PlainSpan { kind, ..span(1, 2, 1, "call", start) };
    let mut source = MemoryTraces::scattered(&[
        span(1, 1, 0, "root", 0),
        half(SpanKind::Client, 1),
        half(SpanKind::Server, 2),
        span(1, 3, 2, "child", 3),
        half(SpanKind::Server, 4),
    ]);
    let found = search(&source, r#"{name="call"}"#, TimeRange::ALL, 1);
    let [client, server, retry] = [0, 1, 2].map(|at| found[0].spansets[0].spans[at].id.0 as i64);
    assert!(client == 2 && server != 2 && retry != 2 && server != retry);

    for copied_spans in [100, 1] {
        source.limits.copied_spans = copied_spans;
        let trace = ouro_stored_traces::find_trace(&source, TraceId(1), TimeRange::ALL, None).expect("reads");
        let table = SpanBatch::table_of(&whole_otlp(trace)).expect("a request");
        assert_eq!(table.numbers(NumberField::SpanId).expect("ids"), [1, 2, server, 3, retry]);
        assert_eq!(table.numbers(NumberField::ParentId).expect("ids"), [0, 1, 2, server, 2]);
    }
}

#[test]
fn a_very_long_span_holds_its_trace_together() {
    let job = PlainSpan::new(1, 1, 0, "job").at(0, 20_000);
    let source = MemoryTraces::scattered(&[job, span(1, 2, 1, "step", 5000), span(1, 3, 1, "step", 15_000)]);
    for (query, min, max, want) in [
        ("{}", 9000, 9001, Some(1)),
        ("{}", 20_001, 30_000, None),
        ("{} > {}", 15_000, 15_001, Some(1)),
        (r#"{} > {name="step"}"#, 0, 20_000, Some(2)),
    ] {
        let found = search(&source, query, TimeRange::new(min, max), 20);
        assert_eq!(found.first().map(|trace| trace.spansets[0].matched), want, "{query} in {min}..={max}");
    }
}
