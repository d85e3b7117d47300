//! Tests times in a unit other than the protocol's.

use crate::agent::{JSON_HEADER, LOKI_PATH, TestAgent, V1_HEADER, V2_HEADER, encode_logs, encode_v1, encode_v2};
use encoding::protobuf::{put_bytes, put_uint};
use model::clock::unix_nanos;
use serde_json::json;

/// Creates one agent with the default limits, and one whose tenant stores rows of any age.
fn default_and_unlimited_agents() -> [TestAgent; 2] {
    [
        TestAgent::with_limits(r#"{"reject_old": "18250d"}"#),
        TestAgent::with_limits(r#"{"reject_old": "unlimited", "creation_grace": "unlimited"}"#),
    ]
}

fn expected_hint(meant: &str, expected: &str) -> String {
    format!("it looks like {meant}, but {expected} are expected")
}

#[tokio::test]
async fn times_in_another_unit_are_refused_with_a_hint() {
    let units = [("seconds", 1_000_000_000), ("milliseconds", 1_000_000), ("microseconds", 1_000)];
    for agent in default_and_unlimited_agents() {
        for (unit, nanos) in units {
            let time = unix_nanos() / nanos;
            let text = expected_hint(unit, "nanoseconds");
            agent.push_logs(&encode_logs(&[("{app=\"a\"}", &[(time, "x")])])).await.assert_status(400, &[&text]);
            let json = json!({"streams": [{"stream": {"app": "a"}, "values": [[time.to_string(), "x"], [time, "x"]]}]});
            agent.post(LOKI_PATH, &[JSON_HEADER], json.to_string()).await.assert_status(400, &[&text, "2 of 2 rows"]);
            let record = json!({"timeUnixNano": time, "body": {"stringValue": "x"}});
            let json = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": [record]}]}]});
            agent.post("/otlp/v1/logs", &[JSON_HEADER], json.to_string()).await.assert_text(&text);
            let gauge = json!({"name": "g", "gauge": {"dataPoints": [{"timeUnixNano": time, "asInt": 1}]}});
            let json = json!({"resourceMetrics": [{"scopeMetrics": [{"metrics": [gauge]}]}]});
            agent.post("/otlp/v1/metrics", &[JSON_HEADER], json.to_string()).await.assert_text(&text);
        }
        for (unit, nanos) in [units[0], units[2], ("nanoseconds", 1)] {
            let series = [(&[("__name__", "up")][..], &[(unix_nanos() / nanos, 1.0)][..])];
            let text = expected_hint(unit, "milliseconds");
            agent.push_metrics(V1_HEADER, &encode_v1(&series)).await.assert_status(400, &[&text]);
            agent.push_metrics(V2_HEADER, &encode_v2(&series, &[])).await.assert_status(400, &[&text]);
        }
        assert_eq!(agent.shards.batches(), []);
    }
}

#[tokio::test]
async fn an_out_of_range_time_affects_only_its_line() {
    let agent = TestAgent::new();
    let mut stamp = Vec::new();
    let mut entry = Vec::new();
    let mut stream = Vec::new();
    put_uint(&mut stamp, 1, (unix_nanos() / 1_000_000) as u64);
    put_bytes(&mut entry, 1, &stamp);
    put_bytes(&mut stream, 1, b"{a=\"b\"}");
    put_bytes(&mut stream, 2, &entry);
    let mut body = encode_logs(&[("{app=\"a\"}", &[(unix_nanos(), "x")])]);
    put_bytes(&mut body, 1, &stream);
    agent.push_logs(&body).await.assert_status(400, &[&expected_hint("milliseconds", "seconds"), "1 of 2 rows"]);
    assert_eq!(agent.shards.only_batch().header.rows, 1);
}

#[tokio::test]
async fn old_rows_are_stored_if_allowed() {
    let [default, any] = default_and_unlimited_agents();
    let year = 365 * 86_400;
    for (agent, seconds) in
        [(&default, unix_nanos() / 1_000_000_000 - 40 * year), (&any, 0), (&any, 600), (&any, -year)]
    {
        agent
            .push_logs(&encode_logs(&[("{app=\"a\"}", &[(seconds * 1_000_000_000, "x")])]))
            .await
            .assert_status(204, &[]);
        let series = [(&[("__name__", "up")][..], &[(seconds * 1_000, 1.0)][..])];
        agent.push_metrics(V1_HEADER, &encode_v1(&series)).await.assert_status(204, &[]);
    }
}
