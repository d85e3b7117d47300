//! Tests pushes with unusual parts.

use crate::agent::{
    JSON_HEADER, LOKI_PATH, PROTOBUF_HEADER, TestAgent, V1_HEADER, decode_lines, encode_logs, encode_v1,
};
use encoding::snappy;
use model::clock::unix_nanos;
use serde_json::json;
use wire::batch::ShardBatch;
use wire::loki::LokiPushBuilder;

/// Returns each line with its metadata.
fn stored_lines(batch: &ShardBatch) -> Vec<String> {
    let body = batch.body().expect("reads");
    let mut stored = Vec::new();
    for stream in wire::loki::streams(&body) {
        for entry in stream.expect("reads").entries() {
            let entry = entry.expect("reads");
            let metadata: Vec<_> = entry.metadata().map(|pair| pair.expect("reads")).collect();
            stored.push(format!("{} {metadata:?}", entry.line));
        }
    }
    stored
}

#[tokio::test]
async fn numbers_and_booleans_are_stored_as_strings() {
    let agent = TestAgent::new();
    let time = unix_nanos().to_string();
    let values = json!([[time, "one"], [time, "two", {"status": 200, "cached": true}]]);
    let body = json!({"streams": [{"stream": {"app": "a", "shard": 3}, "values": values}]}).to_string();
    agent.post(LOKI_PATH, &[JSON_HEADER], body).await.assert_status(204, &[]);
    assert_eq!(decode_lines(&agent.shards.only_batch().body().expect("reads"))[0].0, r#"{app="a", shard="3"}"#);
    assert_eq!(stored_lines(&agent.shards.only_batch()), ["one []", r#"two [("cached", "true"), ("status", "200")]"#]);
}

#[tokio::test]
async fn a_repeated_push_with_invalid_rows_has_the_same_id() {
    let agent = TestAgent::with_limits(r#"{"max_line_size": "10B"}"#);
    let time = unix_nanos().to_string();
    let values = json!([[time, "good"], ["soon", "bad"], [time, "much too long"], [time]]);
    let body = json!({"streams": [{"stream": {"app": "a"}, "values": values}, {"stream": {"a-b": "c"}, "values": [[time, "x"]]}]});
    for _ in 0..2 {
        let answer = agent.post(LOKI_PATH, &[JSON_HEADER], body.to_string()).await;
        answer.assert_status(
            400,
            &[
                "streams[0].values[1]: \"soon\" is neither a time in Unix nanoseconds",
                "(1 invalid_labels, 1 line_too_long, 2 invalid_entry: 4 of 5 rows refused)",
            ],
        );
    }
    let batches = agent.shards.batches();
    assert_eq!(batches[0].1.header.id, batches[1].1.header.id, "the shard recognizes the second batch");
    assert_eq!(stored_lines(&batches[0].1), ["good []"]);
    let agent = TestAgent::new();
    agent
        .post(LOKI_PATH, &[JSON_HEADER], r#"{"streams": [5]}"#)
        .await
        .assert_status(400, &["streams[0] is not an object [invalid_entry]"]);
    assert_eq!(agent.shards.batches(), []);
}

#[tokio::test]
async fn metadata_names_are_made_valid_for_logql() {
    let mut builder = LokiPushBuilder::new();
    let odd = [("trace.id", "1"), ("b", "2")];
    let good = [("b", "2"), ("a", "1")];
    builder.begin_stream("{app=\"a\"}").entry(unix_nanos(), "odd", odd).entry(unix_nanos(), "good", good);
    let protobuf = snappy::compress(&builder.finish());
    let time = unix_nanos().to_string();
    let values = json!([[time, "odd", {"trace.id": "1", "b": "2"}], [time, "good", {"b": "2", "a": "1"}]]);
    let json = json!({"streams": [{"stream": {"app": "a"}, "values": values}]}).to_string().into_bytes();
    for (header, body) in [(PROTOBUF_HEADER, protobuf), (JSON_HEADER, json)] {
        let agent = TestAgent::new();
        agent.post(LOKI_PATH, &[header], body).await.assert_status(204, &[]);
        let found = stored_lines(&agent.shards.only_batch());
        assert_eq!(found[0], r#"odd [("b", "2"), ("trace_id", "1")]"#);
        assert!(found[1].starts_with("good "), "{found:?}");
    }
}

#[tokio::test]
async fn the_old_push_route_accepts_all_formats() {
    let form =
        r#"{"streams": [{"labels": "{app=\"a\"}", "entries": [{"ts": "2026-01-01T00:00:00Z", "line": "x\r\n"}]}]}"#;
    let time = 1_767_225_600_000_000_000;
    let body = encode_logs(&[("{app=\"a\"}", &[(time, "x\r\n")])]);
    for path in ["/api/prom/push", LOKI_PATH] {
        for (header, sent) in [(JSON_HEADER, form.as_bytes().to_vec()), (PROTOBUF_HEADER, snappy::compress(&body))] {
            let agent = TestAgent::new();
            agent.post(path, &[header], sent).await.assert_status(204, &[]);
            assert_eq!(agent.shards.only_batch().body().as_deref(), Ok(body.as_slice()), "{path} {header:?}");
        }
    }
}

#[tokio::test]
async fn an_empty_tenant_header_is_ignored() {
    let agent = TestAgent::new();
    let body = snappy::compress(&encode_logs(&[("{app=\"a\"}", &[(unix_nanos(), "x")])]));
    agent.post(LOKI_PATH, &[PROTOBUF_HEADER, ("x-scope-orgid", "")], body).await.assert_status(204, &[]);
    assert_eq!(agent.shards.only_batch().header.tenant.as_str(), "anonymous");
}

#[tokio::test(start_paused = true)]
async fn rate_limits_use_the_status_that_senders_retry() {
    let time = unix_nanos();
    for (setting, of_loki, of_write) in [("auto", 429, 503), ("429", 429, 429), ("503", 503, 503)] {
        let limits =
            format!(r#"{{"ingestion_rate": "1B", "ingestion_burst": "20B", "rate_limit_status": "{setting}"}}"#);
        let agent = TestAgent::with_limits(&limits);
        let body = encode_logs(&[("{app=\"a\"}", &[(time, "a line that uses the rate up")])]);
        agent.push_logs(&body).await.assert_status(204, &[]);
        let answer = agent.push_logs(&body).await;
        answer.assert_status(of_loki, &["limits.ingestion_rate"]);
        assert!(answer.header("retry-after").is_some());
        let answer = agent.post("/ingest/lines?label=app=a", &[], b"a plain line\n".to_vec()).await;
        answer.assert_status(of_loki, &["limits.ingestion_rate"]);
        let up = encode_v1(&[(&[("__name__", "up")], &[(time / 1_000_000, 1.0)])]);
        let answer = agent.push_metrics(V1_HEADER, &up).await;
        answer.assert_status(of_write, &["limits.ingestion_rate"]);
        assert!(answer.header("retry-after").is_some());
    }
}
