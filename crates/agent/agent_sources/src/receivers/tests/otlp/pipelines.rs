//! The outputs of pipelines.

use super::*;
use crate::receivers::ReceiverOutput;
use agent_core::context::SampleRequest;
use encoding::snappy;
use model::Labels;
use serde_json::{Value, json};
use std::time::Duration;
use wire::loki::label_text;

const LINES: &str = "{signal: logs, logs: [{job_name: a, use_incoming_timestamp: true}]}";
const SERIES: &str = "{signal: metrics, remote_write: [], attributes: [{action: upsert, key: k, from_resource: zone}]}";
const PUSHES: &str =
    "{signal: loki, logs: [{job_name: b, labels: {via: api}, pipeline_stages: [drop: {expression: noise}]}]}";
const WRITES: &str = "{signal: prometheus, remote_write: []}";
const WRITE_PATH: &str = "/api/v1/metrics/write";

async fn start_pipelines(pipelines: &[&str]) -> AgentFixture {
    let agent = AgentFixture::start().await;
    start_receiver(&agent, pipelines).await;
    agent
}

async fn start_receiver(agent: &AgentFixture, pipelines: &[&str]) {
    let outputs = pipelines.iter().map(|text| (read_settings(text, ReceiverOutput::read), agent.context.clone()));
    let receiver = read_settings(
        "{listen: '127.0.0.1:0', grpc_listen: false, trust_tenant_header: true, max_tenants: 2}",
        OtlpReceiver::read,
    );
    receiver.start_with_outputs(&agent.context, None, outputs.collect()).await.expect("it binds");
}

async fn push_as(agent: &AgentFixture, tenant: &str, line: &str) -> String {
    let push = json!({"streams": [{"stream": {"from": tenant}, "values": [["1700000000000000000", line]]}]});
    post(agent, "/loki/api/v1/push", &format!("{JSON}x-scope-orgid: {tenant}\r\n"), push.to_string().as_bytes()).await
}

async fn post_json(agent: &AgentFixture, path: &str, body: Value) -> String {
    post(agent, path, JSON, body.to_string().as_bytes()).await
}

fn remote_write_of(name: &str, samples: &[(i64, f64)]) -> Vec<u8> {
    let mut request = SampleRequest::default();
    request.add_series(&Labels::from_pairs([("__name__", name)]), samples);
    snappy::compress(&request.bytes)
}

fn attributes(pairs: &[(&str, &str)]) -> Value {
    pairs.iter().map(|(key, value)| json!({"key": key, "value": {"stringValue": value}})).collect()
}

fn logs_of(zone: &str, records: Vec<Value>) -> Value {
    let resource = json!({"attributes": attributes(&[("zone", zone), ("service.name", "shop")])});
    json!({"resourceLogs": [{"resource": resource, "scopeLogs": [{"scope": {"name": "s"}, "logRecords": records}]}]})
}

fn gauge_of(zone: &str, points: Vec<Value>) -> Value {
    let resource = json!({"attributes": attributes(&[("zone", zone), ("service.name", "shop")])});
    let metric = json!({"name": "wait.time", "unit": "s", "gauge": {"dataPoints": points}});
    json!({"resourceMetrics": [{"resource": resource, "scopeMetrics": [{"scope": {"name": "s"}, "metrics": [metric]}]}]})
}

#[tokio::test]
async fn records_become_lines_after_the_actions() {
    let actions = "attributes: [{action: insert, key: a, value: x}, {action: update, key: absent, value: x}, \
        {action: upsert, key: copy, from_attribute: a}, {action: delete, key: secret}, \
        {action: insert, key: n, number_value: 2, resource: true}, \
        {action: insert, key: loki.resource.labels, value: [zone, absent]}], signal";
    let agent = start_pipelines(&[&LINES.replace("signal", actions)]).await;
    let record = json!({
        "timeUnixNano": "1700000000000000001", "severityNumber": 14, "severityText": "w", "spanId": "00000000000000ab",
        "body": {"stringValue": "a<b"}, "attributes": attributes(&[("secret", "1"), ("a", "own"), ("secret", "2")]),
    });
    assert_has(post_json(&agent, "/v1/logs", logs_of("eu", vec![record])).await, &["200 OK"]);

    let line = agent.wait_for_lines(1).await.remove(0);
    let labels = [("exporter", "OTLP"), ("job", "shop"), ("level", "WARN2"), ("zone", "eu")];
    assert_eq!((Vec::from_iter(&line.labels), line.time), (labels.into(), 1_700_000_000_000_000_001));
    let expected = concat!(
        r#"{"body":"a\u003cb","spanid":"00000000000000ab","severity":"w","attributes":{"a":"own","copy":"own"},"#,
        r#""resources":{"n":2,"service.name":"shop"},"instrumentation_scope":{"name":"s"}}"#
    );
    assert_eq!(line.line, expected);
}

#[tokio::test]
async fn points_become_series() {
    let agent = start_pipelines(&[SERIES]).await;
    assert_has(post_json(&agent, "/v1/metrics", gauge_of("eu", vec![json!({"asDouble": 1.5})])).await, &["200 OK"]);
    wait_for_pushes(&agent, 1).await;

    let samples = agent.server.samples();
    let host = crate::host::host_name();
    let labels = [
        ("__name__", "wait_time_seconds"),
        ("instance", host.as_str()),
        ("job", "shop"),
        ("k", "eu"),
        ("otel_scope_name", "s"),
    ];
    assert_eq!((Vec::from_iter(&samples[0].labels), samples[0].value), (labels.into(), 1.5));
    assert_eq!(samples[1].labels.metric_name(), "target_info");
}

#[tokio::test]
async fn pushes_pass_the_stages_and_no_label_chooses_their_tenant() {
    let agent = start_pipelines(&[PUSHES]).await;
    let stream =
        json!({"stream": {"__tenant_id__": "ouro"}, "values": [["1", "noise"], ["2", "kept", {"user": "ann"}]]});
    let push = json!({"streams": [stream]});
    let protobuf = snappy::compress(&wire::loki::from_json(push.to_string().as_bytes()).unwrap().body);
    assert_has(post_json(&agent, "/loki/api/v1/push", push).await, &["204 No"]);
    for headers in [PROTOBUF, "content-encoding: snappy\r\n"] {
        assert_has(post(&agent, "/loki/api/v1/push", headers, &protobuf).await, &["204 No"]);
    }

    for line in agent.wait_for_lines(3).await {
        assert_eq!(
            (&*label_text(line.labels.iter()), &*line.line, line.metadata.value("user")),
            (r#"{via="api"}"#, "kept", "ann")
        );
        assert!(line.tenant != "ouro" && line.time > 1000);
    }
}

#[tokio::test]
async fn a_repeated_push_keeps_its_time() {
    let agent = start_pipelines(&[&LINES.replace("signal: logs", "signal: loki")]).await;
    for line in ["same", "same", "last"] {
        assert_has(push_as(&agent, "a", line).await, &["204 No"]);
    }
    for line in agent.wait_for_lines(2).await {
        assert_eq!((&*line.tenant, line.time), ("a", 1_700_000_000_000_000_000));
    }
}

#[tokio::test]
async fn a_full_queue_stops_only_its_senders_and_before_any_output() {
    let short = PUSHES.replace("drop: {expression: noise}", "drop: {longer_than: 1KB}");
    let moved = r#"{signal: loki, logs: [{job_name: c, pipeline_stages: [
        match: {selector: '{from="busy"}', stages: [tenant: {value: full}]}]}]}"#;
    let agent = start_pipelines(&[&short, moved]).await;
    agent.server.answer_with(|push| if push.tenant == "full" { 503 } else { 204 });
    let noise: String = (0..15_000u64).map(|n| format!("{:x}", (n * n).wrapping_mul(0x9e37_79b9_7f4a_7c15))).collect();
    for _ in 0..1000 {
        if !push_as(&agent, "busy", &noise).await.contains("204 No") {
            break;
        }
    }

    assert_has(push_as(&agent, "busy", "refused").await, &["503", "queue.max_size"]);
    assert_has(push_as(&agent, "calm", "taken").await, &["204 No"]);
    for line in agent.wait_for_lines(2).await {
        assert_eq!(line.line, "taken");
    }
}

#[tokio::test]
async fn a_held_line_is_sent_after_a_crash_without_another_push() {
    let joining = PUSHES.replace("drop: {expression: noise}", "multiline: {firstline: a, max_wait_time: 1h}");
    let mut agent = start_pipelines(&[&joining]).await;
    assert_has(push_as(&agent, "a", "acknowledged").await, &["204 No"]);
    agent.crash().await;
    agent.reopen();
    start_receiver(&agent, &[&joining.replace("1h", "10ms")]).await;

    tokio::time::pause();
    tokio::time::sleep(Duration::from_secs(60)).await;
    tokio::time::resume();
    assert_eq!(agent.wait_for_lines(1).await[0].line, "acknowledged");
}

#[tokio::test]
async fn invalid_unwanted_and_growing_requests_are_refused() {
    let agent = start_pipelines(&[LINES, SERIES, PUSHES]).await;
    assert_has(post_json(&agent, "/v1/traces", json!({})).await, &["404 Not", "no pipeline"]);
    assert_has(post(&agent, "/loki/api/v1/push", PROTOBUF, b"\x05\xff").await, &["400 Bad"]);

    let pairs = Value::from_iter((0..1001).map(|number| (format!("a{number}"), "b")));
    let push = json!({"streams": [{"stream": {"a": "b"}, "values": [["1", "a", pairs]]}]});
    assert_has(post_json(&agent, "/loki/api/v1/push", push).await, &["400 Bad", "more than 1000"]);
    let output = read_settings(LINES, ReceiverOutput::read);
    assert!(output.convert_protobuf(protobuf_logs(&"x".repeat(6 << 20)), None, &Labels::empty()).is_err());

    let zone = "x".repeat(1 << 20);
    let raw = json!({"attributes": attributes(&[("loki.format", "raw")])});
    let push = json!({"streams": [{"stream": {"zone": zone[..50_000]}, "values": vec![["1", "a"]; 1000]}]});
    for (path, body) in [
        ("/v1/logs", logs_of(&zone, vec![raw; 40])),
        ("/v1/metrics", gauge_of(&zone, vec![json!({"asDouble": 1}); 40])),
        ("/loki/api/v1/push", push),
    ] {
        assert_has(post_json(&agent, path, body).await, &["once converted"]);
    }
}

#[tokio::test]
async fn tenants_above_the_limit_are_refused_also_after_a_crash() {
    let mut agent = start_pipelines(&[PUSHES]).await;
    agent.server.answer_with(|_| 503);
    for tenant in ["a", "b", "a"] {
        assert_has(push_as(&agent, tenant, "taken").await, &["204 No"]);
    }
    assert_has(push_as(&agent, "c", "refused").await, &["503", "tenant c", "2 at a time (max_tenants)"]);

    agent.crash().await;
    agent.reopen();
    start_receiver(&agent, &[PUSHES]).await;
    assert_has(push_as(&agent, "c", "refused").await, &["503", "max_tenants"]);
    assert_has(push_as(&agent, "b", "taken").await, &["204 No"]);
}

#[tokio::test]
async fn only_valid_remote_write_is_passed_on() {
    let agent = start_pipelines(&[WRITES]).await;
    let valid = remote_write_of("a", &[(1, 1.5), (2, 2.5)]);
    let version_2 = "content-type: application/x-protobuf;proto=io.prometheus.write.v2.Request\r\n";
    assert_has(post(&agent, WRITE_PATH, version_2, &valid).await, &["415", "1.0"]);
    for (body, expected) in [
        (b"\x05\xff".to_vec(), "400 Bad"),
        // The time of the sample is a text.
        (snappy::compress(b"\n\x04\x12\x02\x12\x00"), "400 Bad"),
        (snappy::compress(b"\n\x12\n\x06\n\x01a\x12\x01b\n\x06\n\x01a\x12\x01c\x12\x00"), "repeats a label"),
        (remote_write_of(&"a".repeat(1 << 20), &[(1, 1.0)]), "512 KiB"),
        (remote_write_of(&"a".repeat(100_000), &[(1, 1.0); 400]), "once converted"),
        (valid, "204 No"),
    ] {
        assert_has(post(&agent, WRITE_PATH, PROTOBUF, &body).await, &[expected]);
    }

    wait_for_pushes(&agent, 1).await;
    let samples = agent.server.samples();
    let stored: Vec<_> = samples.iter().map(|sample| (sample.labels.metric_name(), sample.value)).collect();
    assert_eq!(stored, [("a", 1.5), ("a", 2.5)]);
}
