//! Tests pushes of spans.

use crate::agent::{JSON_HEADER, PROTOBUF_HEADER, SNAPPY_HEADER, TestAgent};
use encoding::{gzip, snappy};
use model::clock::unix_nanos;
use model::{Signal, TimeRange};
use serde_json::{Value, json};
use spans::fixture::{PlainSpan, encode_request};
use spans::{SpanBatch, SpanTable};
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use telemetry::Exposition;
use wire::batch::BodyFormat;

const TRACES_PATH: &str = "/otlp/v1/traces";
const GRPC_PATH: &str = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
const ZIPKIN_PATH: &str = "/api/v2/spans";
const GZIP_HEADER: (&str, &str) = ("content-encoding", "gzip");
const HOUR: i64 = 3_600_000_000_000;

fn span(trace: u128, id: u64, start: i64) -> PlainSpan {
    PlainSpan::new(trace, id, 0, "work").at(start, 5).in_service("shop")
}

fn json_span(start: i64) -> Value {
    json!({"traceId": "ab".repeat(16), "spanId": "cd".repeat(8), "name": "work", "startTimeUnixNano": start.to_string()})
}

fn json_request(spans: &[Value]) -> String {
    json!({"resourceSpans": [{"scopeSpans": [{"spans": spans}]}]}).to_string()
}

fn zipkin_request(micros: &[i64]) -> String {
    Value::from_iter(micros.iter().map(|time| json!({"traceId": "ab", "id": "cd", "timestamp": time}))).to_string()
}

fn read_counter(agent: &TestAgent, name: &str, label: &str) -> f64 {
    let mut out = Exposition::default();
    agent.distributor.write_metrics(&mut out);
    let named = out.metrics().iter().filter(|metric| metric.name == name);
    named.filter(|metric| metric.labels.iter().all(|(_, value)| value == label)).map(|metric| metric.value).sum()
}

#[tokio::test]
async fn an_unchanged_request_is_logged_as_it_is() {
    let now = unix_nanos();
    let body = encode_request(&[span(1, 1, now), span(2, 2, now - 9)]);
    let framed = [&[0][..], &(body.len() as u32).to_be_bytes(), &body].concat();
    for (path, headers, sent) in [
        (TRACES_PATH, &[PROTOBUF_HEADER][..], body.clone()),
        ("/v1/traces", &[PROTOBUF_HEADER, GZIP_HEADER], gzip::compress(&body)),
        (TRACES_PATH, &[PROTOBUF_HEADER, SNAPPY_HEADER], snappy::compress(&body)),
        (GRPC_PATH, &[("content-type", "application/grpc")], framed),
    ] {
        let agent = TestAgent::new();
        assert_eq!(agent.post(path, headers, sent).await.status, 200, "{headers:?}");
        let batch = agent.shards.only_batch();
        let header = &batch.header;
        let want = (BodyFormat::Opaque(Signal::Traces), 2, TimeRange::new(now - 9, now));
        assert_eq!((header.format, header.rows, header.times), want);
        assert_eq!(batch.body().expect("decompresses"), body);
        assert_eq!(read_counter(&agent, "ouro_rows_stored_total", "traces"), 2.0);
    }
}

#[tokio::test]
async fn a_push_of_whole_traces_stays_whole() {
    let agent = TestAgent::with_limits(r#"{"shards": 4}"#);
    let now = unix_nanos();
    for first in (1..800).step_by(40).chain([1]) {
        let request = encode_request(&(first..first + 40).map(|trace| span(trace, 1, now)).collect::<Vec<_>>());
        assert_eq!(agent.post(TRACES_PATH, &[PROTOBUF_HEADER], request).await.status, 200);
    }
    let batches = agent.shards.batches();
    assert_eq!(batches.len(), 21);
    assert_eq!(batches[0], batches[20], "a retry meets its first copy");
    assert_eq!(BTreeMap::from_iter(batches).len(), 4);
}

#[tokio::test]
async fn a_trace_of_several_pushes_has_one_shard_and_a_retry_the_same_batches() {
    let agent = TestAgent::with_limits(r#"{"shards": 4}"#);
    let now = unix_nanos();
    let child = |trace, id| PlainSpan { parent: 9, ..span(trace, id, now) };
    let request = |id| encode_request(&(1..=40).map(|trace| child(trace, id)).collect::<Vec<_>>());
    for id in [1, 2, 2] {
        assert_eq!(agent.post(TRACES_PATH, &[PROTOBUF_HEADER], request(id)).await.status, 200);
    }
    let batches: BTreeMap<_, _> =
        agent.shards.batches().into_iter().map(|(shard, batch)| (batch.header.id.0, (shard, batch))).collect();
    let mut shards_of_traces = BTreeMap::new();
    for (shard, batch) in batches.values() {
        for fragment in SpanBatch::table_of(&batch.body().expect("decompresses")).unwrap().fragments().unwrap() {
            assert_eq!(*shards_of_traces.entry(fragment.id).or_insert(shard), shard);
        }
    }
    let rows: u32 = batches.values().map(|(_, batch)| batch.header.rows).sum();
    assert_eq!((batches.len(), shards_of_traces.len(), rows), (8, 40, 80));
}

#[tokio::test]
async fn refused_spans_are_reported_and_the_others_stored() {
    let now = unix_nanos();
    let with = |name: &str, value: Value| {
        let mut span = json_span(now);
        span[name] = value;
        span
    };
    let keys = |keys: &str| with("attributes", keys.chars().map(|key| json!({"key": key.to_string()})).collect());
    let limits = json!({"reject_old": "3h", "retention": {"traces": "1h"},
        "traces": {"max_span_size": 200, "max_attributes": 3, "max_attribute_keys": 2}});
    for (bad, reason, words) in [
        (with("traceId", json!("soon")), "invalid_span", "hexadecimal digits"),
        (with("spanId", json!("0".repeat(16))), "invalid_span", "no span id"),
        (with("name", json!("x".repeat(200))), "span_too_large", "(limits.traces.max_span_size)"),
        (keys("aaaa"), "too_many_attributes", "(limits.traces.max_attributes)"),
        (keys("abc"), "too_many_attribute_keys", "(limits.traces.max_attribute_keys)"),
        (json_span(now + 9000 * HOUR), "too_far_in_future", "(limits.creation_grace)"),
        (json_span(now - 2 * HOUR), "beyond_retention", "(limits.retention.traces)"),
        (json_span(now / 1000), "greater_than_max_sample_age", "looks like microseconds"),
    ] {
        let agent = TestAgent::with_limits(&limits.to_string());
        let answer = agent.post(TRACES_PATH, &[JSON_HEADER], json_request(&[bad, json_span(now)])).await;
        assert_eq!(answer.status, 200, "{}", answer.text);
        for want in [r#""rejectedSpans":"1""#, words, &format!("[{reason}] (1 of 2 rows refused)")] {
            answer.assert_text(want);
        }
        assert_eq!(agent.shards.only_batch().header.rows, 1);
        assert_eq!(read_counter(&agent, "ouro_distributor_discarded_rows_total", reason), 1.0);
    }
}

#[tokio::test]
async fn a_shorter_retention_refuses_only_the_spans_that_it_selects() {
    let limits = json!({"retention": {"shorter": [
        {"traces": "{ name = `probe` && resource.service.name = `shop` }", "keep": "2h"},
        {"traces": "{ name = `work` }", "keep": "0s"},
    ]}});
    let agent = TestAgent::with_limits(&limits.to_string());
    let now = unix_nanos();
    let probe = |trace, start| PlainSpan { name: "probe".into(), ..span(trace, 1, start) };
    // The second span has the ids and the start of the first.
    let old = now - 3 * HOUR;
    let body = encode_request(&[probe(2, old), span(2, 1, old), probe(1, now), probe(3, old - HOUR)]);
    let answer = agent.post(TRACES_PATH, &[PROTOBUF_HEADER, SNAPPY_HEADER], snappy::compress(&body)).await;
    for want in ["of 2h for { name = `probe`", "(limits.retention.shorter) [beyond_retention]", "2 of 4 rows"] {
        answer.assert_text(want);
    }
    let batch = agent.shards.only_batch();
    assert_eq!((batch.header.rows, batch.header.times), (2, TimeRange::new(old, now)));
    let stored = batch.body().expect("decompresses");
    let count = |name: &str| stored.windows(name.len()).filter(|bytes| *bytes == name.as_bytes()).count();
    assert_eq!([count("work"), count("probe")], [1, 1]);
}

#[tokio::test]
async fn cut_values_are_counted_and_are_no_error() {
    let agent = TestAgent::with_limits(r#"{"traces": {"max_value_size": 2}}"#);
    let body = snappy::compress(&encode_request(&[span(1, 1, unix_nanos())]));
    assert_eq!(agent.post(TRACES_PATH, &[PROTOBUF_HEADER, SNAPPY_HEADER], body).await.text, "");
    assert_eq!(read_counter(&agent, "ouro_span_values_truncated_total", ""), 2.0);
    assert!(!agent.shards.only_batch().body().expect("decompresses").windows(3).any(|bytes| bytes == b"wor"));
}

#[tokio::test]
async fn zipkin_gets_202_unless_spans_are_refused() {
    let now = unix_nanos() / 1000;
    let valid = zipkin_request(&[now]).into_bytes();
    for (path, headers, body, status, words, rows) in [
        (ZIPKIN_PATH, &[JSON_HEADER][..], valid.clone(), 202, "", 1),
        ("/zipkin/api/v2/spans", &[GZIP_HEADER], gzip::compress(&valid), 202, "", 1),
        (ZIPKIN_PATH, &[JSON_HEADER], b"[]".to_vec(), 202, "", 0),
        (ZIPKIN_PATH, &[], zipkin_request(&[now, now / 1000]).into(), 400, "but microseconds are expected", 1),
        (ZIPKIN_PATH, &[JSON_HEADER], b"{}".to_vec(), 400, "not a list of spans", 0),
        (ZIPKIN_PATH, &[PROTOBUF_HEADER], valid.clone(), 415, "JSON v2", 0),
    ] {
        let agent = TestAgent::new();
        let answer = agent.post(path, headers, body).await;
        answer.assert_text(words);
        let stored: u32 = agent.shards.batches().iter().map(|(_, batch)| batch.header.rows).sum();
        assert_eq!((answer.status.as_u16(), stored), (status, rows), "{}", answer.text);
    }
}

#[tokio::test]
async fn senders_retry_while_spans_cannot_be_stored() {
    let body = json_request(&[json_span(unix_nanos())]);
    let upgrading = TestAgent::new();
    upgrading.shards.trace_shards.store(0, Relaxed);
    let limited = TestAgent::with_limits(r#"{"ingestion_rate": "1B", "ingestion_burst": "200B"}"#);
    limited.post(TRACES_PATH, &[JSON_HEADER], body.clone()).await;
    for (agent, words) in [(upgrading, "once all its members run a version"), (limited, "(limits.ingestion_rate)")] {
        let answer = agent.post(TRACES_PATH, &[JSON_HEADER], body.clone()).await;
        answer.assert_text(words);
        assert!(answer.status == 503 && answer.header("retry-after").is_some(), "{answer:?}");
    }
}
