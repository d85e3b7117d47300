//! Which spans form calls, in one part and in a part each.

use crate::queries::{CountedParts, SECOND, counts_of, span};
use spans::SpanKind::{Client, Consumer, Internal, Producer, Server};
use spans::SpanStatus;
use spans::fixture::{PlainSpan, PlainValue};

fn check(spans: &[PlainSpan], query: &str, want: &[&str]) {
    for part_len in [1, spans.len()] {
        let parts = CountedParts(spans.chunks(part_len).map(counts_of).collect());
        assert_eq!(parts.promql(query, 80_000), want, "{query} in parts of {part_len}: {spans:?}");
    }
}

fn client(attributes: &[(&str, &str)]) -> PlainSpan {
    let with = |span: PlainSpan, (key, value): &(&str, &str)| span.with(key, PlainValue::Text((*value).into()));
    attributes.iter().fold(span(1, 0, "web", Client, 1), with)
}

#[test]
fn calls_are_pairs_databases_peers_and_users() {
    let server = |id| span(id, 1, "api", Server, 2);
    let address = client(&[("db.system", "redis"), ("network.peer.address", "10.0.0.1")]);
    let cases: &[(&[PlainSpan], &[&str])] = &[
        (&[client(&[]), server(2)], &["web api: 1"]),
        (&[client(&[("peer.service", "bank")]), server(2), server(3)], &["web api: 2"]),
        (&[client(&[("db.system", "elasticsearch")]), server(2)], &["web api: 1"]),
        (&[client(&[]), span(1, 0, "zipkin", Server, 2)], &["web zipkin: 1"]),
        (&[client(&[]), PlainSpan { trace: 2, ..server(2) }], &[]),
        (&[client(&[]), span(2, 1, "api", Server, 7 * 3600)], &[]),
        (&[client(&[]), span(2, 1, "api", Internal, 2)], &[]),
        (&[span(1, 0, "web", Internal, 1), server(2)], &[]),
        (
            &[span(1, 0, "web", Producer, -3_000), span(2, 1, "mail", Consumer, 2), span(3, 1, "audit", Consumer, 9)],
            &["web messaging_system audit: 1", "web messaging_system mail: 1"],
        ),
        (&[client(&[("server.address", "example.com")])], &[]),
        (&[client(&[("peer.service", "bank")])], &["web virtual_node bank: 1"]),
        (&[client(&[("db.system.name", "postgresql"), ("db.name", "shop")])], &["web database shop: 1"]),
        (&[client(&[("db.name", "shop"), ("server.address", "pg"), ("peer.service", "")])], &["web database pg: 1"]),
        (&[address.with("network.peer.port", PlainValue::Int(6379))], &["web database 10.0.0.1:6379: 1"]),
        (&[span(1, 0, "web", Server, 1), span(2, 0, "web", Consumer, 1)], &["user virtual_node web: 2"]),
    ];
    cases.iter().for_each(|(spans, want)| check(spans, "traces_service_graph_request_total + 0", want));
}

#[test]
fn a_call_has_the_durations_errors_and_namespaces_of_both_sides() {
    let mut caller = PlainSpan { duration: 3 * SECOND, status: SpanStatus::Error, ..client(&[]) };
    caller.resource.push(("service.namespace".into(), PlainValue::Text("shop".into())));
    let spans = [caller, PlainSpan { trace_state: "ot=th:8".into(), ..span(2, 1, "api", Server, 2) }];
    check(&spans, "traces_service_graph_request_failed_total + 0", &["web shop api: 2"]);
    check(&spans, "sum(traces_service_graph_request_client_seconds_sum)", &[": 6"]);
    check(&spans, "sum(traces_service_graph_request_server_seconds_sum)", &[": 2"]);
    check(
        &spans,
        r#"sum by (le) (traces_service_graph_request_server_seconds_bucket{le=~"0.8|1.6"})"#,
        &["0.8: 0", "1.6: 2"],
    );
}
