//! Tests that `limits.redact` changes the lines and metadata of every log API, keeps their number, and covers spans
//! and series.

use crate::agent::{JSON_HEADER, LOKI_PATH, TestAgent, V1_HEADER, encode_logs};
use encoding::base64::encode_base64;
use encoding::protobuf::{put_bytes, put_message};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use tempfile::NamedTempFile;
use wire::lines::MAX_ENTRIES_PER_PUSH;
use wire::prometheus::RemoteWriteVersion;
use wire::prometheus::write::{put_labels, put_sample};

const KEY: &str = "a key of enough bytes";
const LINES_PATH: &str = "/ingest/lines?label=job=cdn";
const TIME_NANOS: i64 = 1_767_323_045_000_000_000;

fn start_agent(key: &str, rules: Value, cri: bool) -> (TestAgent, NamedTempFile) {
    let file = NamedTempFile::new().expect("a file");
    std::fs::write(file.path(), format!("{key}\n")).expect("written");
    let limits = json!({"redact": {"key_file": file.path(), "rules": rules}, "discover": {"cri": cri}});
    (TestAgent::with_limits(&limits.to_string()), file)
}

fn replace_addresses() -> Value {
    json!([{"expression": r"(192\.0\.\d+\.\d+)", "replace": "IP"}, {"expression": "(.+)", "source": "client_address"}])
}

/// Returns the entries that a query finds. Nothing that reaches a shard may have an address.
fn distinct_entries(agent: &TestAgent) -> BTreeSet<(i64, String)> {
    let mut entries = BTreeSet::new();
    for (_, batch) in agent.shards.batches() {
        let body = batch.body().expect("reads");
        assert!(!String::from_utf8_lossy(&body).contains("192.0."));
        for entry in wire::loki::streams(&body).flatten().flat_map(|stream| stream.entries().flatten()) {
            entries.insert((entry.time, entry.line.to_owned()));
        }
    }
    entries
}

async fn push_by(agent: &TestAgent, api: &str, time: i64, addresses: &[String]) {
    let lines: Vec<String> = addresses.iter().map(|address| format!("{time} {address} GET")).collect();
    let response = match api {
        "protobuf" => {
            let entries: Vec<(i64, &str)> = lines.iter().map(|line| (time, line.as_str())).collect();
            agent.push_logs(&encode_logs(&[(r#"{job="cdn"}"#, &entries)])).await
        }
        "json" => {
            let value = |address| json!([time.to_string(), format!("{time} IP GET"), {"client.address": address}]);
            let stream = json!({"stream": {"job": "cdn"}, "values": Vec::from_iter(addresses.iter().map(value))});
            agent.post(LOKI_PATH, &[JSON_HEADER], json!({"streams": [stream]}).to_string()).await
        }
        "otlp" => {
            let record = |line| json!({"timeUnixNano": time, "body": {"stringValue": line}});
            let scope = json!({"logRecords": Vec::from_iter(lines.iter().map(record))});
            let body = json!({"resourceLogs": [{"scopeLogs": [scope]}]});
            agent.post("/otlp/v1/logs", &[JSON_HEADER], body.to_string()).await
        }
        _ => agent.post(LINES_PATH, &[], lines.join("\n")).await,
    };
    assert!(response.status.is_success(), "{}", response.text);
}

#[tokio::test]
async fn lines_that_become_equal_are_kept_and_retries_add_none() {
    let addresses: Vec<String> = (0..1500).map(|number| format!("192.0.{}.{}", number / 256, number % 256)).collect();
    for api in ["protobuf", "json", "otlp", "lines", "lines with cri"] {
        for time in [TIME_NANOS, TIME_NANOS + 1] {
            let (agent, _key) = start_agent(KEY, replace_addresses(), api.ends_with("cri"));
            for _ in 0..2 {
                push_by(&agent, api, time, &addresses).await;
            }
            let entries = distinct_entries(&agent);
            assert_eq!(entries.len(), addresses.len(), "{api}");
            for (stored, line) in entries {
                assert!(
                    (0..10_000_000).contains(&(stored - time)) && line == format!("{time} IP GET"),
                    "{api}: {line}"
                );
            }
        }
    }
}

#[tokio::test]
async fn a_replaced_line_has_the_same_time_in_any_push_and_needs_the_key_for_it() {
    let addresses = ["192.0.2.1", "192.0.2.2", "192.0.2.3"].map(str::to_owned);
    let mut all = Vec::new();
    for key in [KEY, "another key of enough bytes"] {
        let (agent, _key) = start_agent(key, replace_addresses(), false);
        for some in [&addresses[..1], &addresses[1..], &addresses] {
            push_by(&agent, "protobuf", TIME_NANOS, some).await;
        }
        assert_eq!(distinct_entries(&agent).len(), 3);
        for address in &addresses {
            agent.post(LINES_PATH, &[], format!("1767323045 {address}")).await.assert_status(204, &[]);
        }
        assert_eq!(distinct_entries(&agent).len(), 6);
        all.push(distinct_entries(&agent));
    }
    assert!(all[0].is_disjoint(&all[1]));
}

#[tokio::test]
async fn hashed_lines_keep_their_time_and_others_their_payload() {
    let (agent, _key) = start_agent(KEY, json!([{"expression": r"^(192\S+)", "hash": true}]), false);
    let unchanged = encode_logs(&[(r#"{job="a"}"#, &[(1, "no address")])]);
    agent.push_logs(&unchanged).await.assert_status(204, &[]);
    assert_eq!(agent.shards.only_batch().body(), Ok(unchanged));

    agent.push_logs(&encode_logs(&[(r#"{job="a"}"#, &[(5, "192.0.2.7 GET")])])).await.assert_status(204, &[]);
    // The beginning of HMAC-SHA256.
    assert!(distinct_entries(&agent).contains(&(5, "c241d1f39e1c2e59 GET".to_owned())));
}

#[tokio::test]
async fn without_a_usable_key_nothing_is_stored() {
    let (short, _key) = start_agent("hush", replace_addresses(), false);
    let (missing, _) = start_agent(KEY, replace_addresses(), false);
    for (agent, why) in [(short, "has fewer than 16 bytes"), (missing, "cannot be read")] {
        let body = encode_logs(&[(r#"{job="a"}"#, &[(1, "192.0.2.7")])]);
        for response in [agent.push_logs(&body).await, agent.post(LINES_PATH, &[], "192.0.2.7").await] {
            response.assert_status(503, &["limits.redact.key_file", why]);
            assert!(!response.text.contains("hush") && !response.text.contains('/'));
        }
        assert_eq!(agent.shards.batches(), []);
    }
}

#[tokio::test]
async fn a_push_cannot_grow_beyond_its_limit() {
    let (_, key) = start_agent(KEY, json!([]), false);
    let redact = json!({"key_file": key.path(), "rules": [{"expression": "(.)", "hash": true}]});
    let agent = TestAgent::with_limits(&json!({"redact": redact, "max_push_inflated": "4KiB"}).to_string());
    let body = encode_logs(&[(r#"{job="a"}"#, &[(1, &"x".repeat(300))])]);
    agent.push_logs(&body).await.assert_status(413, &["limits.max_push_inflated"]);
}

#[test]
fn rules_are_checked_without_their_key() {
    for (redact, want) in [
        (json!({}), None),
        (json!({"key_file": "absent", "rules": [{"expression": "(a)"}]}), None),
        (json!({"key_file": "absent", "rules": [{"expression": "a"}]}), Some("redact.rules.0.expression")),
        (json!({"rules": [{"expression": "(a)"}]}), Some("redact.key_file")),
    ] {
        let limits = serde_json::from_value(json!({"redact": redact})).expect("limits");
        assert_eq!(ouro_distributor::check_limits(&limits).err().map(|why| why.key).as_deref(), want);
    }
}

fn start_with_manual(cri: bool, spans: bool) -> (TestAgent, NamedTempFile) {
    let page = include_str!("../../../../docs/reference/push-api.md");
    let (_, section) = page.split_once("### Redaction").expect("the section");
    let example = section.split("```").nth(1).and_then(|block| block.strip_prefix("yaml")).expect("an example");
    let example: Value = settings::yaml::from_str(example).expect("YAML");

    let (_, key) = start_agent(KEY, json!([]), false);
    let mut redact = json!({"key_file": key.path(), "rules": example["tenants"]["cdn"]["redact"]["rules"]});
    if !spans {
        redact["spans"] = false.into();
    }
    let limits = json!({"redact": redact, "discover": {"cri": cri}});
    (TestAgent::with_limits(&limits.to_string()), key)
}

fn read_last_body_bytes(agent: &TestAgent) -> Vec<u8> {
    let (_, batch) = agent.shards.batches().pop().expect("a batch");
    batch.body().expect("reads")
}

fn read_last_body(agent: &TestAgent) -> String {
    String::from_utf8_lossy(&read_last_body_bytes(agent)).into_owned()
}

fn read_match_counts(agent: &TestAgent) -> Vec<f64> {
    let mut out = telemetry::Exposition::default();
    agent.distributor.write_metrics(&mut out);
    let counters = out.metrics().iter().filter(|metric| metric.name == "ouro_tenant_redaction_matches_total");
    counters.map(|metric| metric.value).collect()
}

#[tokio::test]
async fn the_rule_of_the_manual_hashes_addresses_and_nothing_else() {
    let addresses = "192.0.2.7 192.0.2.7:443 2001:db8::7 2001:DB8:0:0:0:0:0:7 2001:db8:: ::1 ::ffff:192.0.2.7 \
                     fe80::1%eth0 [2001:db8::7]:443";
    let words = "bad face added: 404 1.5 1.2.3 12:30:45 2026.01.02 ... :: std::bad_alloc aa:bb:cc:dd:ee:ff";
    for cri in [false, true] {
        let (agent, _key) = start_with_manual(cri, false);
        for prefix in ["", "2026-01-02T03:04:05.123456789Z stdout F ", "2026-01-02T03:04:05+01:00 stderr P "] {
            for (texts, is_kept) in [(addresses, false), (words, true)] {
                for text in texts.split(' ') {
                    let line = format!("{prefix}{text} request");
                    agent.push_logs(&encode_logs(&[(r#"{job="a"}"#, &[(1, &line)])])).await.assert_status(204, &[]);
                    let stored = read_last_body(&agent);
                    assert_eq!(stored.contains(&format!("{text} request")), is_kept, "{line}");
                    assert_eq!(stored.contains("c241d1f39e1c2e59"), text.starts_with("192."), "{line}");
                }
            }
        }
    }
}

#[tokio::test]
async fn rules_cover_the_metadata_of_every_api() {
    let metadata = json!({"a.b": "token=hush", "a_b": "token=hush", "c": "token=hush"});
    let loki = json!({"streams": [{"stream": {"job": "a"}, "values": [["1", "failed", metadata]]}]});
    // The record's attribute hides the others.
    let part = json!({"attributes": [{"key": "exception.message", "value": {"stringValue": "token=hush"}}]});
    let otlp = json!({"resourceLogs": [{"resource": part, "scopeLogs": [{"scope": part, "logRecords": [part]}]}]});
    let syslog = r#"<134>1 - web app - - [a@1 b="token=hush" c="token=hush"] token=hush"#;
    for (path, body) in
        [(LOKI_PATH, loki.to_string()), ("/otlp/v1/logs", otlp.to_string()), (LINES_PATH, syslog.into())]
    {
        for cri in [false, true] {
            let (agent, _key) = start_with_manual(cri, false);
            assert!(agent.post(path, &[JSON_HEADER], body.clone()).await.status.is_success());
            let stored = read_last_body(&agent);
            assert!(stored.contains("token=***") && !stored.contains("hush"), "{stored}");
            assert_eq!(read_match_counts(&agent), [0.0, 3.0, 0.0], "{path}");
        }
    }
}

#[tokio::test]
async fn spans_are_redacted_unless_they_are_exempt() {
    let now = model::clock::unix_nanos();
    let text = "token=hush";
    let attributes = json!([
        {"key": "list", "value": {"arrayValue": {"values": [{"stringValue": text}]}}},
        {"key": "user", "value": {"kvlistValue": {"values": [{"key": "email", "value": {"stringValue": "hush@a"}}]}}},
    ]);
    let named = json!({"name": text, "attributes": attributes});
    let span = json!({
        "traceId": "ab".repeat(16), "spanId": "cd".repeat(8), "startTimeUnixNano": now, "name": text, "traceState": text,
        "attributes": attributes, "events": [named], "status": {"message": text},
        "links": [{"traceId": "ab".repeat(16), "spanId": "ef".repeat(8), "attributes": attributes}],
    });
    let resource = json!({"resource": {"attributes": attributes}, "scopeSpans": [{"scope": named, "spans": [span]}]});
    let zipkin =
        json!([{"traceId": "ab", "id": "cd", "timestamp": now / 1000, "name": text, "tags": {"user.email": "hush@a"}}]);

    for (path, body) in [("/otlp/v1/traces", json!({"resourceSpans": [resource]})), ("/api/v2/spans", zipkin)] {
        let sent = body.to_string().matches("hush").count();
        for (spans, redacted) in [(false, 0), (true, sent)] {
            let (agent, _key) = start_with_manual(false, spans);
            assert!(agent.post(path, &[JSON_HEADER], body.to_string()).await.status.is_success());
            let stored = read_last_body(&agent);
            assert_eq!([stored.matches("hush").count(), stored.matches("***").count()], [sent - redacted, redacted]);
            assert_eq!(read_match_counts(&agent).iter().sum::<f64>(), redacted as f64);
        }
    }
}

#[tokio::test]
async fn labels_of_streams_are_redacted() {
    let loki = json!({"streams": [{"stream": {"app": "token=hush"}, "values": [["1", "a"]]}]});
    let resource = json!({"attributes": [{"key": "service.name", "value": {"stringValue": "token=hush"}}]});
    let scope = json!({"logRecords": [{"body": {"stringValue": "a"}}]});
    let otlp = json!({"resourceLogs": [{"resource": resource, "scopeLogs": [scope]}]});
    for (path, body) in [(LOKI_PATH, loki), ("/otlp/v1/logs", otlp), ("/ingest/lines?label=app=token=hush", json!({}))]
    {
        for cri in [false, true] {
            let (agent, _key) = start_with_manual(cri, true);
            assert!(agent.post(path, &[JSON_HEADER], body.to_string()).await.status.is_success());
            let stored = read_last_body(&agent);
            assert!(stored.contains("token=***~") && !stored.contains("hush"), "{stored}");
        }
    }
}

#[tokio::test]
async fn a_secret_across_the_parts_of_a_line_is_redacted() {
    let message = "é token=hushhush end";
    for cut in (0..=message.len()).filter(|cut| message.is_char_boundary(*cut)) {
        let parts = [("stdout P", &message[..cut]), ("stderr F", "other"), ("stdout F", &message[cut..])];
        let lines = parts.map(|(tags, text)| format!("2026-01-02T03:04:05Z {tags} {text}"));
        for is_plain in [false, true] {
            let (agent, _key) = start_with_manual(false, true);
            let response = if is_plain {
                agent.post(LINES_PATH, &[], lines.join("\n")).await
            } else {
                let entries = lines.each_ref().map(|line| (1, line.as_str()));
                agent.push_logs(&encode_logs(&[(r#"{job="a"}"#, &entries)])).await
            };
            assert!(response.status.is_success(), "{}", response.text);

            let body = read_last_body_bytes(&agent);
            let entries = wire::loki::streams(&body).flatten().flat_map(|stream| stream.entries().flatten());
            let stored = entries.filter_map(|entry| wire::loki::parse_cri_line(entry.line));
            let joined: String = stored.filter(|part| part.output == "stdout").map(|part| part.message).collect();
            assert_eq!(joined.replace(' ', ""), "étoken=***end", "{cut} {is_plain}");
        }
    }
}

#[tokio::test]
async fn a_long_body_is_not_divided_within_the_line_of_a_container() {
    // The first part is full before the end of the line, or with it.
    for earlier_lines in [MAX_ENTRIES_PER_PUSH - 1, MAX_ENTRIES_PER_PUSH - 2] {
        let mut lines = Vec::from_iter((0..earlier_lines).map(|n| format!("2026-01-02T03:04:05Z stdout F {n}")));
        lines.push("2026-01-02T03:04:06Z stdout P token=".into());
        lines.push("2026-01-02T03:04:07Z stdout F hush".into());
        lines.extend((0..5).map(|n| format!("2026-01-02T03:04:08Z stdout F later {n}")));

        for cri in [false, true] {
            let (agent, _key) = start_with_manual(cri, true);
            agent.post(LINES_PATH, &[], lines.join("\n")).await.assert_status(204, &[]);
            let stored = distinct_entries(&agent);
            assert!(stored.iter().all(|(_, line)| !line.contains("hush")), "{earlier_lines} {cri}");
            assert_eq!(stored.len(), lines.len() - usize::from(cri));
        }
    }
}

#[tokio::test]
async fn a_line_of_a_container_is_redacted_in_one_piece_beyond_the_size_of_lines_and_parts() {
    // A secret lies across each cut. The line is longer than `limits.max_line_size`, and than a part of a body.
    let filling = "-".repeat(100 << 10);
    let mut lines = vec!["2026-01-02T03:04:05Z stderr F first".to_owned(), "plain".to_owned()];
    for part in 0..12 {
        let rest = if part == 0 { "" } else { "hush" };
        lines.push(format!("2026-01-02T03:04:05.{part:09}Z stdout P {rest} {filling} token="));
    }
    lines.push("2026-01-02T03:04:06Z stdout F hush".into());

    for (cri, is_plain) in [(false, true), (true, true), (true, false)] {
        let (agent, _key) = start_with_manual(cri, true);
        let response = if is_plain {
            agent.post(LINES_PATH, &[], lines.join("\n")).await
        } else {
            let entries = Vec::from_iter(lines.iter().map(|line| (1, line.as_str())));
            let streams =
                [(r#"{job="a"}"#, &[(1, "other")][..]), (r#"{job="b"}"#, &entries[..2]), (r#"{job="c"}"#, &entries)];
            agent.push_logs(&encode_logs(&streams)).await
        };
        assert!(response.status.is_success(), "{}", response.text);
        let stored: String = distinct_entries(&agent).into_iter().map(|(_, line)| line).collect();
        assert!(stored.len() > 12 * filling.len() && !stored.contains("hush"), "{cri} {is_plain}");
    }
}

#[tokio::test]
async fn series_are_redacted_and_stay_distinct() {
    let now = model::clock::unix_nanos();
    let url = |text: &str| json!([{"key": "url", "value": {"stringValue": text}}]);
    let point = |text: &str| {
        let exemplar = json!({"timeUnixNano": now, "asDouble": 1, "filteredAttributes": url(text)});
        json!({"timeUnixNano": now, "asDouble": 1, "attributes": url(text), "exemplars": [exemplar]})
    };
    let points = ["token=hush1", "token=hush2"].map(point);
    let metric =
        json!({"name": "m", "description": "token=hush", "sum": {"aggregationTemporality": 2, "dataPoints": points}});
    let otlp = json!({"resourceMetrics": [{"scopeMetrics": [{"metrics": [metric]}]}]});
    let mut write = Vec::new();
    for text in ["token=hush1", "token=hush2"] {
        put_message(&mut write, 1, |series| {
            put_labels(series, &model::Labels::from_pairs([("__name__", "m"), ("url", text)]));
            put_sample(series, now / 1_000_000, 1.0);
            put_message(series, 3, |exemplar| put_labels(exemplar, &model::Labels::from_pairs([("url", text)])));
        });
    }
    put_message(&mut write, 3, |metadata| put_bytes(metadata, 4, b"token=hush"));

    for version in [RemoteWriteVersion::V1, RemoteWriteVersion::V2] {
        let (agent, _key) = start_with_manual(false, true);
        let response = match version {
            RemoteWriteVersion::V1 => agent.push_metrics(V1_HEADER, &write).await,
            RemoteWriteVersion::V2 => agent.post("/otlp/v1/metrics", &[JSON_HEADER], otlp.to_string()).await,
        };
        assert!(response.status.is_success(), "{}", response.text);
        assert!(!read_last_body(&agent).contains("hush"));

        let body = read_last_body_bytes(&agent);
        let all = Vec::from_iter(wire::prometheus::series(&body, version).map(|series| series.expect("valid")));
        let labels = BTreeSet::from_iter(all.iter().flat_map(|series| series.labels().flatten()));
        assert_eq!(labels.iter().filter(|(_, value)| value.starts_with("token=***~")).count(), 2, "{labels:?}");
    }
}

#[tokio::test]
async fn values_of_bytes_are_redacted_before_they_become_base64() {
    let now = model::clock::unix_nanos();
    let bytes = |text: &str| json!({"bytesValue": encode_base64(text.as_bytes())});
    let attributes = json!([
        {"key": "peer", "value": bytes("192.0.2.7")},
        {"key": "client", "value": {"kvlistValue": {"values": [{"key": "address", "value": bytes("192.168.1")}]}}},
        {"key": "other", "value": bytes("192.168.2")},
    ]);
    let record = json!({"timeUnixNano": now, "body": bytes("192.0.2.7"), "attributes": attributes});
    let point = json!({"timeUnixNano": now, "asDouble": 1, "attributes": attributes});
    let metric = json!({"name": "m", "gauge": {"dataPoints": [point]}});
    for (path, request) in [
        ("/otlp/v1/logs", json!({"resourceLogs": [{"scopeLogs": [{"logRecords": [record]}]}]})),
        ("/otlp/v1/metrics", json!({"resourceMetrics": [{"scopeMetrics": [{"metrics": [metric]}]}]})),
    ] {
        let (agent, _key) = start_agent(KEY, replace_addresses(), false);
        let response = agent.post(path, &[JSON_HEADER], request.to_string()).await;
        assert!(response.status.is_success(), "{}", response.text);
        let stored = read_last_body(&agent);
        let found =
            ["192.0.2.7", "192.168.1", "192.168.2", "IP~"].map(|text| stored.contains(&encode_base64(text.as_bytes())));
        assert_eq!(found, [false, false, true, true], "{path}: {stored}");
    }
}

#[tokio::test]
async fn the_refusal_of_invalid_labels_is_redacted() {
    let (agent, _key) = start_agent(KEY, replace_addresses(), false);
    let response = agent.push_logs(&encode_logs(&[(r#"{9 bad="192.0.2.7"}"#, &[(TIME_NANOS, "a line")])])).await;
    assert_eq!(response.status, 400);
    assert!(response.text.contains(r#"{9 bad="IP"}"#) && !response.text.contains("192.0."), "{}", response.text);
}

#[tokio::test]
async fn the_parts_of_an_exception_lose_what_its_line_loses() {
    let (agent, _key) = start_agent(KEY, json!([{"expression": "LoginError: (.+)", "replace": "IP"}]), false);
    let metadata = json!({"exception_type": "LoginError", "exception_message": "192.0.2.7"});
    let value = json!([TIME_NANOS.to_string(), "LoginError: 192.0.2.7", metadata]);
    let body = json!({"streams": [{"stream": {"job": "shop"}, "values": [value]}]});
    assert!(agent.post(LOKI_PATH, &[JSON_HEADER], body.to_string()).await.status.is_success());

    assert_eq!(Vec::from_iter(distinct_entries(&agent).into_iter().map(|(_, line)| line)), ["LoginError: IP"]);
    let (_, batch) = agent.shards.batches().remove(0);
    assert!(String::from_utf8_lossy(&batch.body().expect("reads")).contains("exception_type"));
}
