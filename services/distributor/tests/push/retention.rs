//! Tests that rows which no query would return are refused.

use crate::agent::{
    JSON_HEADER, LOKI_PATH, TestAgent, V1_HEADER, V2_HEADER, decode_lines, encode_logs, encode_v1, encode_v2,
};
use control::retention::{AppliedRetention, ExpiryRules, RulesByTenant};
use control::state::{ControlPart, FeatureVersion};
use model::clock::unix_nanos;
use serde_json::{Value, json};

const HOUR_NANOS: i64 = 3_600_000_000_000;

#[tokio::test]
async fn rows_beyond_the_retention_are_refused_on_every_route() {
    let agent = TestAgent::with_limits(r#"{"retention": {"logs": "2h", "metrics": "4h"}}"#);
    let now = unix_nanos();
    let times = [now - 3 * HOUR_NANOS, now - HOUR_NANOS];
    let words = ["beyond the retention of 2h (limits.retention.logs) [beyond_retention]", "1 of 2 rows"];
    agent.push_logs(&encode_logs(&[("{app=\"a\"}", &times.map(|time| (time, "x")))])).await.assert_status(400, &words);
    let json = json!({"streams": [{"stream": {"app": "a"}, "values": times.map(|time| json!([time, "x"]))}]});
    agent.post(LOKI_PATH, &[JSON_HEADER], json.to_string()).await.assert_status(400, &words);
    let lines = times.map(|time| format!("{{\"time\": {time}}}\n")).concat();
    agent.post("/ingest/lines?label=app=a", &[], lines).await.assert_status(400, &words);
    let records = times.map(|time| json!({"timeUnixNano": time, "body": {"stringValue": "x"}}));
    let json = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": records}]}]});
    agent.post("/otlp/v1/logs", &[JSON_HEADER], json.to_string()).await.assert_text(words[0]);

    let times = [now - 5 * HOUR_NANOS, now - 3 * HOUR_NANOS];
    let words = ["beyond the retention of 4h (limits.retention.metrics) [beyond_retention]", "1 of 2 rows"];
    let series = [(&[("__name__", "up")][..], &times.map(|time| (time / 1_000_000, 1.0))[..])];
    agent.push_metrics(V1_HEADER, &encode_v1(&series)).await.assert_status(400, &words);
    agent.push_metrics(V2_HEADER, &encode_v2(&series, &[])).await.assert_status(400, &words);
    let points = times.map(|time| json!({"timeUnixNano": time, "asInt": 1}));
    let metrics = [json!({"name": "g", "gauge": {"dataPoints": points}})];
    let json = json!({"resourceMetrics": [{"scopeMetrics": [{"metrics": metrics}]}]});
    agent.post("/otlp/v1/metrics", &[JSON_HEADER], json.to_string()).await.assert_text(words[0]);

    assert_eq!(agent.shards.batches().iter().map(|(_, batch)| batch.header.rows).collect::<Vec<_>>(), [1; 7]);
}

#[tokio::test]
async fn a_shorter_retention_refuses_only_the_rows_that_it_selects() {
    let limits = json!({
        "retention": {"shorter": [
            {"logs": "{service_name=\"a\"} |= \"debug\"", "keep": "2h"},
            {"logs": "{app=\"b\"}", "keep": "0s"},
            {"metrics": "{tier=\"low\"}", "keep": "2h"},
        ]},
        "relabel": [{"source_labels": ["__name__"], "regex": "noisy", "target_label": "tier", "replacement": "low"}],
    });
    let old = unix_nanos() - 3 * HOUR_NANOS;
    let new = unix_nanos() - HOUR_NANOS;

    let agent = TestAgent::with_limits(&limits.to_string());
    let lines = [(old, "old debug"), (old, "old error"), (new, "new debug")];
    let answer = agent.push_logs(&encode_logs(&[("{app=\"a\"}", &lines), ("{app=\"b\"}", &lines)])).await;
    answer.assert_status(400, &["of 2h for {service_name=\"a\"}", "(limits.retention.shorter)", "1 of 6 rows"]);
    let stored = decode_lines(&agent.shards.only_batch().body().expect("reads"));
    assert_eq!(stored[0].1, ["old error", "new debug"]);

    let samples = [old, new].map(|time| (time / 1_000_000, 1.0));
    let series =
        [[("__name__", "up"), ("tier", "low")], [("__name__", "noisy"), ("x", "y")], [("__name__", "up"), ("x", "y")]];
    let body = encode_v1(&series.each_ref().map(|labels| (&labels[..], &samples[..])));
    // The second time, the labels are in the cache.
    for _ in 0..2 {
        agent.push_metrics(V1_HEADER, &body).await.assert_status(400, &["[beyond_retention]", "2 of 6 rows"]);
    }
}

fn publish_retention(agent: &TestAgent, retention: Value) {
    let retention = serde_json::from_value(retention).expect("a retention");
    let rules = RulesByTenant { defaults: ExpiryRules::new(&retention, |_| None), ..RulesByTenant::default() };
    let mut applied = AppliedRetention::default();
    applied.apply_command(&AppliedRetention::encode_command(&rules), FeatureVersion::SUPPORTED);
    agent.distributor.set_applied_retention(applied);
}

#[tokio::test]
async fn a_row_is_refused_only_if_compactors_would_destroy_it_too() {
    let shorter = json!({"shorter": [{"logs": "{app=\"a\"}", "keep": "2h"}]});
    let by_metadata = json!({"shorter": [{"logs": "{app=\"a\"} | user=\"ada\"", "keep": "2h"}]});
    for (configured, applied, refusal) in [
        (json!({"logs": "1h"}), json!({}), None),
        (json!({"logs": "1h"}), json!({"logs": "4h"}), None),
        (json!({"logs": "4h"}), json!({"logs": "1h"}), None),
        (json!({"logs": "1h"}), json!({"logs": "2h"}), Some("retention of 2h")),
        (shorter.clone(), json!({"logs": "4h"}), None),
        (shorter.clone(), shorter.clone(), Some("limits.retention.shorter")),
        (json!({"logs": "1h"}), shorter, Some("limits.retention.shorter")),
        (by_metadata.clone(), by_metadata, None),
    ] {
        let agent = TestAgent::with_limits(&json!({"retention": configured}).to_string());
        publish_retention(&agent, applied);
        let answer = agent.push_logs(&encode_logs(&[("{app=\"a\"}", &[(unix_nanos() - 3 * HOUR_NANOS, "x")])])).await;
        match refusal {
            Some(words) => answer.assert_status(400, &[words]),
            None => answer.assert_status(204, &[]),
        };
    }
}
