//! Many names and many open ends keep counts small, and sums true.

use crate::queries::{CountedParts, counts_of, merge, span, steps, traceql};
use spans::fixture::{PlainSpan, PlainValue};
use spans::{SpanKind, SpanStatus};
use std::sync::Arc;

/// Has a crawler's 4,500 paths, and a busy route. That comes last, but for one failure among the paths.
fn crawled_spans() -> Vec<PlainSpan> {
    let named = |id, name, second| PlainSpan { name, ..span(id, 9_999, "web", SpanKind::Internal, second) };
    let mut spans: Vec<_> = (100..4_600).map(|id| named(id, format!("GET /{id}"), 1)).collect();
    spans.insert(2_000, PlainSpan { status: SpanStatus::Error, ..named(1, "GET /shopping-cart".into(), 20) });
    spans.extend((2..12).map(|id| named(id, "GET /shopping-cart".into(), 40)));
    spans
}

#[test]
fn a_busy_route_keeps_its_name_among_those_of_a_crawler() {
    for part_len in [600, 1_501, 4_501, 5_000] {
        let divided: Vec<_> = crawled_spans().chunks(part_len).map(counts_of).collect();
        for parts in [vec![merge(&divided)], divided].map(CountedParts) {
            assert_eq!(parts.promql("count(traces_spanmetrics_calls_total)", 60), [": 1001"]);
            assert_eq!(parts.promql("sum(traces_spanmetrics_calls_total)", 60), [": 4511"]);
            let route = r#"sum by (status_code) (traces_spanmetrics_calls_total{span_name="GET /shopping-cart"})"#;
            assert_eq!(parts.promql(route, 60), ["STATUS_CODE_ERROR: 1", "STATUS_CODE_UNSET: 10"], "{part_len}");
        }
    }
}

#[test]
fn traceql_needs_rows_for_folded_names() {
    let parts = [counts_of(&crawled_spans())];
    let by_service = "{} | rate() by (resource.service.name)";
    let steps = steps(0, 60, 15);
    assert_eq!(traceql(by_service, steps, &[], &parts), traceql(by_service, steps, &crawled_spans(), &[]));
    assert_eq!(traceql("{} | rate() by (name)", steps, &[], &parts), None);
}

#[test]
fn a_backlog_is_counted_whole_or_estimated_from_a_sample() {
    let ids = 1..=80_000;
    let producers = Vec::from_iter(ids.clone().map(|id| span(id, 0, "web", SpanKind::Producer, id as i64 % 50)));
    let links = ids.map(|id| (1, id, Vec::new())).collect();
    let batch = PlainSpan { trace: 2, links, ..span(1, 0, "worker", SpanKind::Consumer, 100) };
    let mut parts = CountedParts(vec![counts_of(&producers), counts_of(&[batch])]);
    assert_eq!(parts.promql("traces_service_graph_request_total + 0", 200), ["web messaging_system worker: 80000"]);

    assert!(parts.0.iter_mut().all(|counts| Arc::make_mut(counts).thin_backlog() > 20_000));
    assert_eq!(parts.promql("round(sum(traces_service_graph_request_total), 2000)", 200), [": 80000"]);
}

#[test]
fn long_names_and_extreme_times_do_no_harm() {
    let long = "x".repeat(100_000);
    let spans = [i64::MIN, i64::MAX].map(|start| PlainSpan::new(1, 1, 0, &long).in_service(&long).at(start, i64::MAX));
    let counts = counts_of(&spans);
    assert!(counts.encode().len() < 500);
    let families = CountedParts(vec![counts]).families(&[], model::TimeRange::ALL);
    assert!(families.iter().all(|family| family.sample_bytes() < 4 << 20 && family.series().count() > 0));
}

#[test]
fn surplus_ends_are_counted_without_a_partner() {
    let query = |id| span(id, 9_999, "web", SpanKind::Client, 1).with("db.system", PlainValue::Text("sqlite".into()));
    let mut spans: Vec<PlainSpan> = (2..3_000).map(query).collect();
    spans.push(span(1, 0, "web", SpanKind::Client, 1));
    let counts = counts_of(&spans);
    assert!(counts.encode().len() < 12_000);
    let parts = CountedParts(vec![counts, counts_of(&[span(5_000, 1, "api", SpanKind::Server, 2)])]);
    assert_eq!(parts.promql("traces_service_graph_request_total + 0", 60), ["web api: 1", "web database sqlite: 2998"]);
}

#[test]
fn a_threshold_for_each_span_needs_no_more_cells() {
    let threshold = |id: u64| 0x8000 + id;
    let sampled = |id| PlainSpan {
        trace_state: format!("ot=th:{:x}", threshold(id)),
        ..span(id, 0, "web", SpanKind::Internal, 1)
    };
    let counts = counts_of(&Vec::from_iter((1..=1_000).map(sampled)));
    assert!(counts.encode().len() < 250);
    let total: f64 = (1..=1_000).map(|id| 65_536.0 / (65_536 - threshold(id)) as f64).sum();
    let parts = CountedParts(vec![counts]);
    for name in ["calls_total", "latency_sum"] {
        assert_eq!(parts.promql(&format!("abs(sum(traces_spanmetrics_{name}) - {total})"), 60), [": 0"]);
    }
}

#[test]
fn a_long_dimension_is_folded() {
    let mut long = span(1, 0, "web", SpanKind::Internal, 1);
    long.resource.push(("http.method".into(), PlainValue::Array(vec![PlainValue::Text("x".repeat(1 << 20))])));
    let counts = counts_of(&[long]);
    assert!(counts.encode().len() < 200);
    let query = "sum by (service, span_name, http_method) (traces_spanmetrics_calls_total)";
    assert_eq!(CountedParts(vec![counts]).promql(query, 60), ["web __overflow__: 1"]);
}
