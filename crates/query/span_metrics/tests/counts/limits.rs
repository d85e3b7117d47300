//! Many names and many open ends keep counts small, and sums true.

use crate::queries::{CountedParts, counts_of, span, steps, traceql};
use spans::SpanKind;
use spans::fixture::{PlainSpan, PlainValue};

/// Has 1,500 names that occur once, and a usual one.
fn spans_with_ids() -> Vec<PlainSpan> {
    let named =
        |id: u64, name: String| PlainSpan { name, ..span(id, 9_999, "web", SpanKind::Internal, 1 + id as i64 / 100) };
    let usual = (0..2).map(|id| named(id + 1, "GET /".into()));
    usual.chain((100..1_600).map(|id| named(id, format!("GET /users/{id}")))).collect()
}

#[test]
fn names_with_ids_are_folded_in_a_part() {
    let counts = counts_of(&spans_with_ids());
    assert!(counts.encode().len() < 500);
    let parts = CountedParts(vec![counts]);
    assert_eq!(
        parts.promql("sum by (span_name) (traces_spanmetrics_calls_total)", 60),
        ["GET /: 2", "__overflow__: 1500"]
    );
    let by_service = "{} | rate() by (resource.service.name)";
    let steps = steps(0, 60, 15);
    assert_eq!(traceql(by_service, steps, &[], &parts.0), traceql(by_service, steps, &spans_with_ids(), &[]));
    assert_eq!(traceql("{} | rate() by (name)", steps, &[], &parts.0), None);
}

#[test]
fn names_with_ids_are_folded_across_parts() {
    let parts = CountedParts(spans_with_ids().chunks(800).map(counts_of).collect());
    assert_eq!(parts.promql("count(traces_spanmetrics_calls_total)", 60), [": 1001"]);
    assert_eq!(parts.promql("sum(traces_spanmetrics_calls_total)", 60), [": 1502"]);
    assert_eq!(parts.promql(r#"sum(traces_spanmetrics_calls_total{span_name="GET /"})"#, 60), [": 2"]);
}

#[test]
fn long_names_and_extreme_times_do_no_harm() {
    let long = "x".repeat(100_000);
    let spans = [i64::MIN, i64::MAX].map(|start| PlainSpan::new(1, 1, 0, &long).in_service(&long).at(start, i64::MAX));
    let counts = counts_of(&spans);
    assert!(counts.encode().len() < 500);
    let families = CountedParts(vec![counts]).families(&[], model::TimeRange::ALL);
    assert!(families.iter().all(|family| family.sample_bytes() < 4 << 20 && !family.series().is_empty()));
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
    assert!(counts.encode().len() < 200);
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
