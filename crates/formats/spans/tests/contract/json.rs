//! Spans in Zipkin's JSON and in OTLP/JSON become the spans that protobuf would have brought.

use encoding::error::DecodeError;
use ouro_spans::fixture::{PlainSpan, PlainValue, encode_request};
use ouro_spans::requests::zipkin;
use ouro_spans::{OtlpWriter, SpanBatch, SpanKind, SpanStatus, SpanTable};
use serde_json::{Value, json};
use wire::conversion_limit::ConversionLimit;
use wire::otlp::{OtlpSignal, from_json, from_json_within};

const NOW: i64 = 9_000_000;

/// Returns the spans as they would be read from the store.
fn stored(body: &[u8]) -> String {
    let table = SpanBatch::table_of(body).expect("accepted");
    let writer = OtlpWriter::new(&table).expect("in memory");
    let mut out = Vec::new();
    for fragment in table.fragments().expect("in memory") {
        fragment.rows.clone().for_each(|row| writer.write_request(&mut out, [(fragment.id, row)]));
    }
    out.escape_ascii().to_string()
}

fn text(text: &str) -> PlainValue {
    PlainValue::Text(text.into())
}

/// Returns a span of Zipkin with these fields changed.
fn zipkin_span(fields: &Value) -> Value {
    let mut span = json!({"traceId": "00000000000000aB", "id": "0000000000000002", "name": "get", "timestamp": 5,
        "duration": 3, "localEndpoint": {"serviceName": "shop"}});
    fields.as_object().expect("an object").iter().for_each(|(name, value)| span[name] = value.clone());
    span
}

fn plain() -> PlainSpan {
    PlainSpan { kind: SpanKind::Internal, ..PlainSpan::new(0xab, 2, 0, "get").at(5000, 3000).in_service("shop") }
}

fn failed(message: &str) -> PlainSpan {
    PlainSpan { status: SpanStatus::Error, status_message: message.into(), ..plain() }
}

#[track_caller]
fn check_zipkin(spans: &[Value], want: &[PlainSpan]) {
    let json = Value::from_iter(spans.iter().map(zipkin_span)).to_string();
    let translated = zipkin::translate(json.as_bytes(), NOW, &ConversionLimit::unlimited()).expect("a list");
    assert_eq!((translated.first_error, stored(&translated.body)), (None, stored(&encode_request(want))), "{json}");
}

#[test]
fn the_fields_of_zipkin_are_translated() {
    let events = vec![(1000, "late".into(), Vec::new()), (0, "early".into(), Vec::new())];
    let annotations = json!([{"timestamp": 8, "value": "late"}, {"timestamp": 7, "value": "early"}, {}]);
    let remote = json!({"serviceName": "db", "ipv6": "::1", "port": 5432});
    let peer = plain().with("peer.service", text("db")).with("network.peer.address", text("::1"));
    for (fields, want) in [
        (json!({"debug": true, "tags": [], "annotations": {}, "remoteEndpoint": null}), plain()),
        (json!({"traceId": "0000000000000001000000000000000f"}), PlainSpan { trace: 1 << 64 | 15, ..plain() }),
        (json!({"parentId": "1", "kind": "CONSUMER"}), PlainSpan { parent: 1, kind: SpanKind::Consumer, ..plain() }),
        (json!({"parentId": "0000000000000002"}), plain()),
        (json!({"shared": true}), PlainSpan { kind: SpanKind::Server, ..plain() }),
        (json!({"timestamp": 1.5e15, "duration": null}), plain().at(1_500_000_000_000_000_000, 0)),
        (json!({"timestamp": null}), plain().at(NOW, 3000)),
        (json!({"timestamp": 0, "annotations": annotations}), PlainSpan { events, ..plain().at(7000, 3000) }),
        (json!({"tags": {"code": 500, "path": "/"}}), plain().with("code", text("500")).with("path", text("/"))),
        (json!({"tags": {"error": ""}}), failed("")),
        (json!({"tags": {"error": true}}), failed("")),
        (json!({"tags": {"error": "timeout", "otel.status_code": "OK"}}), failed("timeout")),
        (json!({"tags": {"error": "false"}}), plain().with("error", text("false"))),
        (json!({"tags": {"otel.status_code": "OK"}}), PlainSpan { status: SpanStatus::Ok, ..plain() }),
        (json!({"tags": {"otel.scope.name": "orm"}}), PlainSpan { scope_name: "orm".into(), ..plain() }),
        (json!({"remoteEndpoint": remote}), peer.with("network.peer.port", PlainValue::Int(5432))),
        (json!({"localEndpoint": {}}), PlainSpan { resource: Vec::new(), ..plain() }.in_service("unknown_service")),
    ] {
        check_zipkin(&[fields], &[want]);
    }
}

#[test]
fn a_shared_span_without_a_time_starts_with_its_trace() {
    let server = json!({"kind": "SERVER", "shared": true, "timestamp": null, "localEndpoint": {"serviceName": "db"}});
    let want_server = PlainSpan { kind: SpanKind::Server, resource: Vec::new(), ..plain() }.in_service("db");
    check_zipkin(&[server, json!({"kind": "CLIENT"})], &[PlainSpan { kind: SpanKind::Client, ..plain() }, want_server]);
}

#[test]
fn an_invalid_span_of_zipkin_is_skipped() {
    for (bad, words) in [
        (zipkin_span(&json!({"traceId": "xyz"})), "span \"get\" of trace \"xyz\" is refused: its traceId"),
        (zipkin_span(&json!({"id": null})), "its id"),
        (zipkin_span(&json!({"parentId": "0".repeat(17)})), "its parentId"),
        (zipkin_span(&json!({"duration": "long"})), "not a number"),
        (zipkin_span(&json!({"binaryAnnotations": []})), "format v1"),
        (json!(5), "its traceId"),
    ] {
        let json = json!([bad, zipkin_span(&json!({}))]).to_string();
        let translated = zipkin::translate(json.as_bytes(), NOW, &ConversionLimit::unlimited()).expect("a list");
        assert!(translated.first_error.is_some_and(|error| error.contains(words)), "{words}");
        assert_eq!((translated.refused, stored(&translated.body)), (1, stored(&encode_request(&[plain()]))));
    }
    for bad in ["", "{}", "[{]", "[] []", &"[".repeat(10_000)] {
        assert!(zipkin::translate(bad.as_bytes(), NOW, &ConversionLimit::unlimited()).is_err(), "{bad}");
    }
}

#[test]
fn otlp_json_gives_the_spans_of_protobuf() {
    let list = json!([{"key": "a", "value": {"arrayValue": {"values": [{"stringValue": "x".repeat(200)}]}}}]);
    let span = json!({
        "traceId": format!("{:032X}", 0xab), "span_id": "AAAAAAAAAAI=", "parentSpanId": "", "name": "get",
        "kind": "SPAN_KIND_INTERNAL", "startTimeUnixNano": "5000", "endTimeUnixNano": 8000, "attributes": list,
        "events": [{"timeUnixNano": "5001", "name": "retry", "attributes": list}], "traceState": "a=b",
        "links": [{"traceId": format!("{:032x}", 8), "spanId": format!("{:016x}", 9), "attributes": list}],
        "status": {"code": "STATUS_CODE_ERROR", "message": "timeout"},
    });
    let resource = json!({"attributes": [{"key": "service.name", "value": {"stringValue": "shop"}}]});
    let json = json!({"resourceSpans": [{"resource": resource, "scopeSpans": [{"spans": [{"traceId": "?"}, span]}]}]});
    let translated = from_json(json.to_string().as_bytes(), OtlpSignal::Traces).expect("valid");
    let mut want = failed("timeout").with("a", PlainValue::Array(vec![text(&"x".repeat(200))]));
    want.trace_state = "a=b".into();
    want.events.push((1, "retry".into(), want.attributes.clone()));
    want.links.push((8, 9, want.attributes.clone()));
    assert_eq!((translated.refused, stored(&translated.body)), (1, stored(&encode_request(&[want]))));
}

#[test]
fn a_conversion_stops_at_its_limit() {
    const LIMIT: usize = 10_000;
    let check = |start: &str, repeated: &str, convert: fn(&[u8], &ConversionLimit)| {
        let json = start.to_owned() + &repeated.repeat((LIMIT - start.len()) / repeated.len());
        let result = ConversionLimit::apply(json.as_bytes(), LIMIT, |limit| convert(json.as_bytes(), limit));
        assert!(matches!(result, Err(DecodeError::TooLarge { len, .. }) if len < LIMIT + 100), "{start}: {result:?}");
    };

    check("[", r#"{"traceId":"1","id":"1"},"#, |json, limit| drop(zipkin::translate(json, NOW, limit)));
    check(r#"[{"tags":{"#, r#""":0,"#, |json, limit| drop(zipkin::translate(json, NOW, limit)));
    let times = r#"{"resourceSpans":[{"scopeSpans":[{"spans":[{"endTimeUnixNano":["#;
    check(times, "1,", |json, limit| drop(from_json_within(json, OtlpSignal::Traces, limit)));
    let metadata = r#"{"streams":[{"values":[["1","a",{"#;
    check(metadata, r#""":0,"#, |json, limit| drop(wire::loki::from_json_within(json, limit)));
    assert!(ConversionLimit::apply(&[0xff; LIMIT / 2], LIMIT, |_| ()).is_err());
}

#[test]
fn a_long_list_of_zipkin_keeps_all_spans() {
    let name = "x".repeat(300_000);
    let spans = Vec::from_iter((1..10).map(|id| json!({"id": id.to_string(), "name": name})));
    check_zipkin(&spans, &Vec::from_iter((1..10).map(|id| PlainSpan { id, name: name.clone(), ..plain() })));
}
