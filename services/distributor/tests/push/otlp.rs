//! Tests pushes of OTLP senders.

use crate::agent::{JSON_HEADER, LOKI_PATH, PROTOBUF_HEADER, TestAgent, decode_lines, encode_logs};
use axum::body::Body;
use axum::http::{HeaderMap, Request, StatusCode};
use encoding::{gzip, snappy};
use http_body_util::BodyExt;
use model::Reason;
use model::clock::unix_nanos;
use ouro_distributor::AppendError;
use serde_json::{Value, json};
use std::io::Write;
use std::time::Duration;
use tower::ServiceExt;
use wire::batch::{BodyFormat, ShardBatch};
use wire::otlp::{self, from_json};
use wire::prometheus::{RemoteWriteVersion, series};

const LOGS_PATH: &str = "/otlp/v1/logs";
const METRICS_PATH: &str = "/otlp/v1/metrics";
const GZIP_HEADER: (&str, &str) = ("content-encoding", "gzip");
const GRPC_LOGS_PATH: &str = "/opentelemetry.proto.collector.logs.v1.LogsService/Export";

fn log_request(lines: &[&str]) -> Value {
    let records: Vec<Value> = lines
        .iter()
        .map(|line| json!({"timeUnixNano": unix_nanos().to_string(), "body": {"stringValue": line}}))
        .collect();
    let service = json!({"key": "service.name", "value": {"stringValue": "shop"}});
    json!({"resourceLogs": [{"resource": {"attributes": [service]}, "scopeLogs": [{"logRecords": records}]}]})
}

fn counter_request(temporality: u32, time: i64) -> Value {
    let points = json!([{"timeUnixNano": time.to_string(), "asInt": "5"}]);
    let sum = json!({"aggregationTemporality": temporality, "isMonotonic": true, "dataPoints": points});
    json!({"resourceMetrics": [{"scopeMetrics": [{"metrics": [{"name": "a.b", "unit": "By", "sum": sum}]}]}]})
}

fn lz4(data: &[u8]) -> Vec<u8> {
    let mut encoder = lz4_flex::frame::FrameEncoder::new(Vec::new());
    encoder.write_all(data).expect("compresses");
    encoder.finish().expect("compresses")
}

fn compress_framed_snappy(data: &[u8]) -> Vec<u8> {
    let mut encoder = snap::write::FrameEncoder::new(Vec::new());
    encoder.write_all(data).expect("compresses");
    encoder.into_inner().expect("compresses")
}

fn protobuf(body: &Value, what: otlp::OtlpSignal) -> Vec<u8> {
    from_json(body.to_string().as_bytes(), what).expect("reads").body
}

fn body(batch: &ShardBatch) -> Vec<u8> {
    snappy::decompress(&batch.payload, 1 << 20).expect("snappy")
}

/// Headers, a request body, and the expected response body.
type EncodedOtlp<'f> = (&'f [(&'f str, &'f str)], Vec<u8>, &'f [u8]);

#[tokio::test]
async fn logs_are_read_in_every_encoding() {
    let want = [("{service_name=\"shop\"}".to_owned(), vec!["one".to_owned(), "two".to_owned()])];
    let body_of = log_request(&["one", "two"]);
    let bytes = protobuf(&body_of, otlp::OtlpSignal::Logs);
    let forms: [EncodedOtlp<'_>; 9] = [
        (&[JSON_HEADER], body_of.to_string().into_bytes(), b"{}"),
        (
            &[("content-type", "application/json; charset=utf-8"), GZIP_HEADER],
            gzip::compress(body_of.to_string().as_bytes()),
            b"{}",
        ),
        (&[PROTOBUF_HEADER], bytes.clone(), b""),
        (&[PROTOBUF_HEADER, GZIP_HEADER], gzip::compress(&bytes), b""),
        (&[PROTOBUF_HEADER, ("content-encoding", "zstd")], zstd::encode_all(&bytes[..], 3).expect("compresses"), b""),
        (&[PROTOBUF_HEADER, ("content-encoding", "lz4")], lz4(&bytes), b""),
        (&[JSON_HEADER, ("content-encoding", "lz4")], lz4(body_of.to_string().as_bytes()), b"{}"),
        (&[PROTOBUF_HEADER, ("content-encoding", "snappy")], snappy::compress(&bytes), b""),
        (&[PROTOBUF_HEADER, ("content-encoding", "x-snappy-framed")], compress_framed_snappy(&bytes), b""),
    ];
    for (headers, sent, answer) in forms {
        let agent = TestAgent::new();
        let path = if sent.len() % 2 == 0 { LOGS_PATH } else { "/v1/logs" };
        let found = agent.post(path, headers, sent).await;
        assert_eq!((found.status.as_u16(), found.text.as_bytes()), (200, answer));
        let batch = agent.shards.only_batch();
        assert_eq!((batch.header.format, batch.header.rows), (BodyFormat::LokiPush, 2));
        assert_eq!(decode_lines(&body(&batch)), want);
    }
}

#[tokio::test]
async fn empty_requests_succeed() {
    let agent = TestAgent::new();
    for (path, text) in [(LOGS_PATH, "{}"), (LOGS_PATH, r#"{"resourceLogs":[{}]}"#), (METRICS_PATH, "{}")] {
        let found = agent.post(path, &[JSON_HEADER], text).await;
        assert_eq!((found.status.as_u16(), found.text.as_str()), (200, "{}"));
    }
    assert!(agent.shards.batches().is_empty());
}

#[tokio::test]
async fn refused_lines_are_a_partial_success() {
    let agent = TestAgent::with_limits(r#"{"max_line_size": 8}"#);
    let found = agent.post(LOGS_PATH, &[JSON_HEADER], log_request(&["short", "rather long"]).to_string()).await;
    assert_eq!(found.status, StatusCode::OK);
    let partial: Value = serde_json::from_str(&found.text).expect("JSON");
    assert_eq!(partial["partialSuccess"]["rejectedLogRecords"], "1");
    let text = partial["partialSuccess"]["errorMessage"].as_str().expect("text");
    assert!(text.contains("max entry size exceeded") && text.contains("limits.max_line_size"), "{text}");
    assert_eq!(decode_lines(&body(&agent.shards.only_batch()))[0].1, ["short"]);
}

#[tokio::test]
async fn metrics_are_stored_and_deltas_can_be_refused() {
    let agent = TestAgent::new();
    let found = agent
        .post(METRICS_PATH, &[PROTOBUF_HEADER], protobuf(&counter_request(2, unix_nanos()), otlp::OtlpSignal::Metrics))
        .await;
    assert_eq!((found.status.as_u16(), found.text.as_str()), (200, ""));
    let batch = agent.shards.only_batch();
    assert_eq!((batch.header.format, batch.header.rows), (BodyFormat::PromV2, 1));
    let body = body(&batch);
    let series = series(&body, RemoteWriteVersion::V2).next().expect("one").expect("reads");
    let name = series.labels().next().expect("a label").expect("reads");
    assert_eq!(name, ("__name__", "a_b_bytes_total"));

    let refuses = TestAgent::with_limits(r#"{"otlp": {"delta": "refuse"}}"#);
    let found = refuses.post(METRICS_PATH, &[JSON_HEADER], counter_request(1, unix_nanos()).to_string()).await;
    let partial: Value = serde_json::from_str(&found.text).expect("JSON");
    assert_eq!(partial["partialSuccess"]["rejectedDataPoints"], "1");
    let keeps = TestAgent::new();
    let found = keeps.post(METRICS_PATH, &[JSON_HEADER], counter_request(1, unix_nanos()).to_string()).await;
    assert_eq!((found.status.as_u16(), found.text.as_str()), (200, "{}"));
    assert_eq!(keeps.shards.only_batch().header.rows, 1);
    let late = TestAgent::with_limits(r#"{"reject_old": "1h"}"#);
    let found = late.post(METRICS_PATH, &[JSON_HEADER], counter_request(2, 1_000_000_000).to_string()).await;
    let partial: Value = serde_json::from_str(&found.text).expect("JSON");
    let text = partial["partialSuccess"]["errorMessage"].as_str().expect("text");
    assert!(text.contains("limits.reject_old") && late.shards.batches().is_empty(), "{text}");
}

#[tokio::test]
async fn errors_have_the_content_type_of_the_request() {
    let agent = TestAgent::with_limits(r#"{"max_push_body": "1KiB", "max_push_inflated": "4KiB"}"#);
    let check = async |headers: &[(&str, &str)], body: Vec<u8>, status: u16, words: &str| {
        let found = agent.post(LOGS_PATH, headers, body).await;
        assert_eq!(found.status.as_u16(), status, "{}", found.text);
        assert!(found.text.contains(words), "{words:?} is not in {:?}", found.text);
        found
    };
    let found = check(&[JSON_HEADER], b"{".to_vec(), 400, "\"code\":3").await;
    assert_eq!(found.header("content-type"), Some("application/json"));
    let found = check(&[PROTOBUF_HEADER], vec![0x0a, 0x7f], 400, "the data ends too early").await;
    assert_eq!(found.header("content-type"), Some("application/x-protobuf"));
    check(&[("content-type", "text/plain")], Vec::new(), 415, "application/x-protobuf or application/json").await;
    check(&[JSON_HEADER, ("content-encoding", "br")], Vec::new(), 415, "gzip").await;
    check(&[JSON_HEADER], vec![b' '; 2000], 413, "limits.max_push_body").await;
    check(&[JSON_HEADER, GZIP_HEADER], gzip::compress(&vec![b' '; 9000]), 413, "limits.max_push_inflated").await;
    check(&[JSON_HEADER, ("content-encoding", "lz4")], lz4(&vec![b' '; 9000]), 413, "limits.max_push_inflated").await;
    // Each stored line repeats the metadata of the resource, so this request is too large only after its translation.
    let mut large = log_request(&["x"; 8]);
    let attribute = json!({"key": "k", "value": {"stringValue": "y".repeat(700)}});
    large["resourceLogs"][0]["resource"]["attributes"].as_array_mut().expect("an array").push(attribute);
    let bytes = gzip::compress(large.to_string().as_bytes());
    check(&[JSON_HEADER, GZIP_HEADER], bytes, 413, "after its translation").await;
    assert!(agent.shards.batches().is_empty());
}

/// Makes a gRPC call. Returns the status, the message and the body of the response.
async fn call_grpc(agent: &TestAgent, encoding: &str, sent: Vec<u8>) -> (String, String, Vec<u8>) {
    let (trailers, body) = call_with_trailers(agent, encoding, sent).await;
    let status = tonic::Status::from_header_map(&trailers).expect("a status");
    ((status.code() as u32).to_string(), status.message().to_owned(), body)
}

async fn call_with_trailers(agent: &TestAgent, encoding: &str, sent: Vec<u8>) -> (HeaderMap, Vec<u8>) {
    let request =
        Request::post(GRPC_LOGS_PATH).header("content-type", "application/grpc").header("grpc-encoding", encoding);
    let request = request.body(Body::from(sent)).expect("a request");
    let response = agent.routes.clone().oneshot(request).await.expect("answers");
    assert_eq!(
        (response.status().as_u16(), &response.headers()["content-type"]),
        (200, &"application/grpc".parse().expect("a value"))
    );
    let (parts, body) = response.into_parts();
    let body = body.collect().await.expect("a body");
    let trailers = body.trailers().cloned().unwrap_or(parts.headers);
    (trailers, body.to_bytes().to_vec())
}

fn framed(packed: u8, message: &[u8]) -> Vec<u8> {
    [&[packed][..], &(message.len() as u32).to_be_bytes(), message].concat()
}

#[tokio::test]
async fn logs_are_stored_over_grpc() {
    let bytes = protobuf(&log_request(&["one"]), otlp::OtlpSignal::Logs);
    for (encoding, sent) in [("identity", framed(0, &bytes)), ("gzip", framed(1, &gzip::compress(&bytes)))] {
        let agent = TestAgent::new();
        assert_eq!(call_grpc(&agent, encoding, sent).await, ("0".into(), String::new(), vec![0; 5]));
        assert_eq!(decode_lines(&body(&agent.shards.only_batch()))[0].1, ["one"]);
    }
    let agent = TestAgent::with_limits(r#"{"max_line_size": 3}"#);
    let sent = framed(0, &protobuf(&log_request(&["long"]), otlp::OtlpSignal::Logs));
    let (status, _, answer) = call_grpc(&agent, "identity", sent).await;
    assert_eq!(status, "0");
    assert!(String::from_utf8_lossy(&answer).contains("[line_too_long]"), "{answer:?}");
    for (encoding, sent, code, words) in [
        ("identity", Vec::new(), "3", "gRPC message is missing"),
        ("identity", framed(0, b"abc")[..7].to_vec(), "3", "declares 3 bytes, but has 2"),
        ("identity", framed(1, b"abc"), "3", "grpc-encoding does not say"),
        ("gzip", framed(1, b"abc"), "3", "gzip"),
        ("identity", framed(0, b"\xff"), "3", "ends too early"),
    ] {
        let (status, message, answer) = call_grpc(&agent, encoding, sent).await;
        assert_eq!((status.as_str(), answer), (code, Vec::new()), "{message}");
        assert!(message.contains(words), "{words:?} is not in {message:?}");
    }
}

#[tokio::test]
async fn grpc_codes_tell_senders_whether_to_retry() {
    let sent = || framed(0, &protobuf(&log_request(&["one"]), otlp::OtlpSignal::Logs));
    let code = async |limits: &str, error: Option<(Reason, Option<Duration>)>, sent: Vec<u8>| {
        let agent = TestAgent::with_limits(limits);
        if let Some((reason, retry_after)) = error {
            agent.shards.queue_result(Err(AppendError { reason, text: "no".into(), retry_after }));
        }
        let (trailers, _) = call_with_trailers(&agent, "identity", sent).await;
        let status = tonic::Status::from_header_map(&trailers).expect("a status");
        (status.code() as u32, Some(status.details().to_vec()).filter(|details| !details.is_empty()))
    };
    let details = |status, text: &str, wait| Some(otlp::reply::encode_status(status, text, Some(wait), false));
    let second = Duration::from_secs(1);
    for (reason, want) in [
        (Reason::OverLimit, (8, details(8, "no", second))),
        (Reason::Unavailable, (14, details(14, "no", second))),
        (Reason::Timeout, (4, None)),
        (Reason::Internal, (14, None)),
        (Reason::TooLarge, (3, None)),
        (Reason::BadInput, (3, None)),
    ] {
        assert_eq!(code("{}", Some((reason, None)), sent()).await, want, "{reason:?}");
    }
    let wait = Duration::from_millis(2500);
    assert_eq!(code("{}", Some((Reason::OverLimit, Some(wait))), sent()).await, (8, details(8, "no", wait)));
    assert_eq!(code(r#"{"max_push_body": "10B"}"#, None, sent()).await, (3, None));
    for reason in [Reason::OverLimit, Reason::Internal, Reason::Unavailable] {
        let agent = TestAgent::new();
        agent.shards.queue_result(Err(AppendError { reason, text: "no".into(), retry_after: None }));
        let found = agent.post(LOGS_PATH, &[JSON_HEADER], log_request(&["one"]).to_string()).await;
        assert_eq!(found.status, StatusCode::SERVICE_UNAVAILABLE, "{reason:?}");
    }
}

#[tokio::test]
async fn an_invalid_record_does_not_affect_others() {
    let agent = TestAgent::new();
    let mut body = log_request(&["one", "two", "three"]);
    body["resourceLogs"][0]["scopeLogs"][0]["logRecords"][1]["timeUnixNano"] = json!("soon");
    let found = agent.post(LOGS_PATH, &[JSON_HEADER], body.to_string()).await;
    let partial: Value = serde_json::from_str(&found.text).expect("JSON");
    assert_eq!(partial["partialSuccess"]["rejectedLogRecords"], "1");
    found.assert_text("timeUnixNano: \\\"soon\\\" is not an integer [invalid_entry] (1 of 3 rows refused)");
    assert_eq!(decode_lines(&self::body(&agent.shards.only_batch()))[0].1, ["one", "three"]);
    // Text in Latin-1, from a sender that does not check its encoding.
    let agent = TestAgent::new();
    let mut bytes = protobuf(&log_request(&["gr?n"]), otlp::OtlpSignal::Logs);
    let at = bytes.windows(4).position(|bytes| bytes == b"gr?n").expect("there");
    bytes[at + 2] = 0xfc;
    assert_eq!(agent.post(LOGS_PATH, &[PROTOBUF_HEADER], bytes).await.status, StatusCode::OK);
    assert_eq!(decode_lines(&self::body(&agent.shards.only_batch()))[0].1, ["gr\u{fffd}n"]);
}

#[tokio::test]
async fn services_and_levels_are_discovered_if_enabled() {
    let body_of = encode_logs(&[("{job=\"web\"}", &[(unix_nanos(), "an ERROR"), (unix_nanos(), "fine")])]);
    let plain = TestAgent::new();
    plain.push_logs(&body_of).await.assert_status(204, &[]);
    assert_eq!(body(&plain.shards.only_batch()), body_of);
    let agent = TestAgent::with_limits(r#"{"discover": {"pushes": true}}"#);
    agent.push_logs(&body_of).await.assert_status(204, &[]);
    let found = body(&agent.shards.only_batch());
    let stream = wire::loki::streams(&found).next().expect("one").expect("reads");
    assert_eq!(stream.labels, "{job=\"web\", service_name=\"web\"}");
    let levels: Vec<Vec<(&str, &str)>> = stream
        .entries()
        .map(|entry| entry.expect("reads").metadata().map(|pair| pair.expect("reads")).collect())
        .collect();
    assert_eq!(levels, [[("detected_level", "error")], [("detected_level", "unknown")]]);
    agent
        .post(LOKI_PATH, &[JSON_HEADER], r#"{"streams": [{"stream": {}, "values": [["1", "x"]]}]}"#)
        .await
        .assert_status(400, &["no labels"]);
}
