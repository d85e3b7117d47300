//! Traces are written without loss, and responses have the fields and types that clients expect.

use encoding::protobuf::{put_bytes, put_message};
use ouro_spans::api::jaeger::JaegerTraceWriter;
use ouro_spans::api::otlp::*;
use ouro_spans::api::tempo::*;
use ouro_spans::api::{Message, OtlpJsonDialect, OtlpJsonWriter, SpanWalker, WalkStep};
use ouro_spans::fixture::{PlainSpan, PlainValue, encode_request};
use ouro_spans::{SpanKind, SpanStatus, TraceId};
use serde_json::{Value, json};
use wire::otlp::{OtlpSignal, from_json};

fn walk(request: &[u8]) -> impl Iterator<Item = WalkStep> + use<> {
    SpanWalker::new(request.to_vec().into()).map(|step| step.expect("a step"))
}

/// Returns a document for every `spans_per_document` spans.
fn write_documents(request: &[u8], dialect: OtlpJsonDialect, spans_per_document: usize) -> Vec<String> {
    let mut writer = OtlpJsonWriter::new(dialect);
    let mut lists = Vec::new();
    let mut list = Vec::new();
    let mut spans = 0;
    for step in walk(request) {
        writer.write_step(&mut list, &step).expect("JSON");
        spans += usize::from(matches!(step, WalkStep::Span(_)));
        if spans == spans_per_document {
            writer.close(&mut list);
            lists.push(std::mem::take(&mut list));
            spans = 0;
        }
    }
    writer.close(&mut list);
    lists.push(list);
    lists.into_iter().map(|list| format!("{{\"resourceSpans\":[{}]}}", String::from_utf8_lossy(&list))).collect()
}

/// Describes each span with its resource and scope.
fn describe_spans(request: &[u8]) -> Vec<String> {
    let mut origins = [String::new(), String::new()];
    let mut spans = Vec::new();
    for step in walk(request) {
        match step {
            WalkStep::Resource { resource, schema_url } => origins[0] = format!("{resource:?} {schema_url}"),
            WalkStep::Scope { scope, schema_url } => origins[1] = format!("{scope:?} {schema_url}"),
            WalkStep::Span(span) => spans.push(format!("{origins:?} {span:?}")),
        }
    }
    spans
}

fn all_values() -> Vec<OtlpAttribute> {
    use OtlpValueKind::{Array, Bool, Bytes, Double, Int, Map, Text};
    let doubles = [1.0, -0.0, 1e-300, 0.1 + 0.2, f64::NAN, f64::INFINITY, f64::NEG_INFINITY].map(Double);
    let others = [
        Text(String::new()),
        Text("é\"\n\u{0}".into()),
        Bool(false),
        Int(0),
        Int(i64::MIN),
        Bytes(vec![0, 255]),
        Array(OtlpArray::default()),
        Array(OtlpArray { values: vec![OtlpValue::default(), OtlpValue { kind: Some(Int(1)) }] }),
        Map(OtlpMap { values: vec![OtlpAttribute::new("inner", Bool(true))] }),
    ];
    doubles.into_iter().chain(others).map(|kind| OtlpAttribute::new("key", kind)).collect()
}

fn full_span() -> OtlpSpan {
    let event =
        OtlpEvent { time_unix_nano: 7, name: "e".into(), attributes: all_values(), dropped_attributes_count: 1 };
    let link = OtlpLink {
        trace_id: vec![4; 16],
        span_id: vec![5; 8],
        trace_state: "l=1".into(),
        attributes: all_values(),
        dropped_attributes_count: 2,
        flags: 3,
    };
    OtlpSpan {
        trace_id: vec![1; 16],
        span_id: vec![2; 8],
        trace_state: "s=1".into(),
        parent_span_id: vec![3; 8],
        name: "name".into(),
        kind: 9,
        start_time_unix_nano: 5,
        end_time_unix_nano: u64::MAX,
        attributes: all_values(),
        dropped_attributes_count: 4,
        events: vec![event],
        dropped_events_count: 5,
        links: vec![link],
        dropped_links_count: 6,
        status: Some(OtlpStatus { message: "failed".into(), code: 2 }),
        flags: 0x301,
    }
}

#[test]
fn json_has_every_field_however_it_is_divided() {
    let resource = OtlpResource { attributes: all_values(), dropped_attributes_count: 7 };
    let scope =
        OtlpScope { name: "n".into(), version: "v".into(), attributes: all_values(), dropped_attributes_count: 8 };
    let mut request = Vec::new();
    for (number, scopes) in [&[2, 0, 1][..], &[], &[1]].into_iter().enumerate() {
        put_message(&mut request, 1, |out| {
            put_bytes(out, 1, &resource.encode_to_vec());
            for spans in scopes {
                put_message(out, 2, |out| {
                    put_bytes(out, 1, &scope.encode_to_vec());
                    (0..*spans).for_each(|_| put_bytes(out, 2, &full_span().encode_to_vec()));
                    put_bytes(out, 3, format!("scope {spans}").as_bytes());
                });
            }
            put_bytes(out, 3, format!("resource {number}").as_bytes());
        });
    }
    assert_eq!(describe_spans(&request).len(), 4);
    for dialect in [OtlpJsonDialect::Otlp, OtlpJsonDialect::Tempo] {
        for spans_per_document in 1..=5 {
            let documents = write_documents(&request, dialect, spans_per_document);
            let read = |document: &String| from_json(document.as_bytes(), OtlpSignal::Traces).expect("OTLP").body;
            let pushed: Vec<u8> = documents.iter().flat_map(read).collect();
            assert_eq!(describe_spans(&pushed), describe_spans(&request), "{dialect:?} {spans_per_document}");
        }
    }
}

fn failed_call() -> Vec<u8> {
    let span = PlainSpan::new(1, 2, 3, "call").at(5000, 2000).in_service("web").with("n", PlainValue::Int(7));
    let events = vec![(1000, "retry".to_owned(), Vec::new())];
    encode_request(&[PlainSpan { kind: SpanKind::Client, status: SpanStatus::Error, events, ..span }])
}

#[test]
fn the_dialects_differ_in_ids_and_enums() {
    for (dialect, want) in [
        (OtlpJsonDialect::Otlp, json!(["0000000000000002", 3, 2])),
        (OtlpJsonDialect::Tempo, json!(["AAAAAAAAAAI=", "SPAN_KIND_CLIENT", "STATUS_CODE_ERROR"])),
    ] {
        let document: Value = serde_json::from_str(&write_documents(&failed_call(), dialect, 9)[0]).expect("JSON");
        let span = &document["resourceSpans"][0]["scopeSpans"][0]["spans"][0];
        assert_eq!(json!([span["spanId"], span["kind"], span["status"]["code"]]), want);
        assert_eq!(
            json!([span["endTimeUnixNano"], span["attributes"][0]["value"]]),
            json!(["7000", {"intValue": "7"}])
        );
    }
}

#[test]
fn a_damaged_trace_ends_with_an_error() {
    let request = failed_call();
    for length in 1..request.len() {
        let steps: Vec<_> = SpanWalker::new(request[..length].to_vec().into()).collect();
        assert!(matches!(steps[..], [Err(_)]), "{length}");
    }
}

#[test]
fn jaeger_gets_fields_as_tags() {
    let mut out = Vec::new();
    let mut writer = JaegerTraceWriter::begin(&mut out, TraceId(1));
    walk(&failed_call().repeat(2)).for_each(|step| writer.write_step(&mut out, step).expect("JSON"));
    writer.finish(&mut out);
    let trace: Value = serde_json::from_slice(&out).expect("JSON");
    let id = TraceId(1).to_string();
    let want = json!({
        "traceID": id, "spanID": "0000000000000002", "operationName": "call", "startTime": 5, "duration": 2,
        "references": [{"refType": "CHILD_OF", "traceID": id, "spanID": "0000000000000003"}],
        "tags": [
            {"key": "n", "type": "int64", "value": 7},
            {"key": "span.kind", "type": "string", "value": "client"},
            {"key": "otel.status_code", "type": "string", "value": "ERROR"},
            {"key": "error", "type": "bool", "value": true},
        ],
        "logs": [{"timestamp": 6, "fields": [{"key": "event", "type": "string", "value": "retry"}]}],
        "processID": "p2", "warnings": null,
    });
    assert_eq!(trace["spans"][1], want);
    assert_eq!(trace["processes"]["p2"], json!({"serviceName": "web", "tags": []}));
}

#[test]
fn jaeger_gets_wide_integers_as_strings() {
    let safe: i64 = (1 << 53) - 1;
    for (number, want) in [(safe, json!(safe)), (-safe - 1, json!("-9007199254740992"))] {
        let request = encode_request(&[PlainSpan::new(1, 1, 0, "span").with("n", PlainValue::Int(number))]);
        let mut out = Vec::new();
        let mut writer = JaegerTraceWriter::begin(&mut out, TraceId(1));
        walk(&request).for_each(|step| writer.write_step(&mut out, step).expect("JSON"));
        writer.finish(&mut out);
        let trace: Value = serde_json::from_slice(&out).expect("JSON");
        assert_eq!(trace["spans"][0]["tags"][0]["value"], want);
    }
}

#[test]
fn wide_integers_and_special_doubles_are_strings() {
    let span_sets = vec![TempoSpanSet { spans: vec![TempoSpan::default()], matched: 1, attributes: Vec::new() }];
    let trace = TempoTraceMatch { start_time_unix_nano: 5, duration_ms: 6, span_sets, ..TempoTraceMatch::default() };
    let span = json!({"spanID": "", "name": "", "startTimeUnixNano": "0", "durationNanos": "0"});
    let want = json!({
        "traceID": "", "rootServiceName": "", "rootTraceName": "", "startTimeUnixNano": "5", "durationMs": 6,
        "spanSets": [{"spans": [span], "matched": 1}], "serviceStats": {},
    });
    assert_eq!(json!(trace), want);

    let samples = vec![TempoSample { value: f64::INFINITY, timestamp_ms: 7 }];
    let series = vec![TempoRangeSeries { samples, ..TempoRangeSeries::default() }];
    let range = TempoRangeResponse { series, metrics: None, status: PARTIAL_STATUS, message: "why".into() };
    let series = json!([{"labels": [], "samples": [{"value": "Infinity", "timestampMs": "7"}]}]);
    assert_eq!(json!(range), json!({"series": series, "status": "PARTIAL", "message": "why"}));
}
