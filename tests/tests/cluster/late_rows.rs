//! Late rows are accepted while a shortened retention can be taken back.

use crate::compaction::object_files;
use crate::object_tools::run_client;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{LOKI_PUSH_PATH, now_ms};
use serde_json::json;

const TENANT: &str = "shop";

fn settings(retention: &str) -> String {
    format!("[tenants.{TENANT}.retention]\nlogs = {retention:?}\n")
}

/// Returns the text of the refusal, which is empty if the line is stored.
async fn push_line(client: &TestClient, age_hours: i64, line: &str) -> String {
    let time = (now_ms() - age_hours * 3_600_000) * 1_000_000;
    let body = json!({"streams": [{"stream": {"app": "a"}, "values": [[time.to_string(), line]]}]}).to_string();
    let headers = [("content-type", "application/json"), ("x-scope-orgid", TENANT)];
    client.send("POST", LOKI_PUSH_PATH, &headers, body).await.expect("an answer").text
}

async fn has_line(client: &TestClient, line: &str) -> bool {
    let parameters = [("query", r#"{app="a"}"#), ("since", "24h")];
    client.get_complete(TENANT, "/loki/api/v1/query_range", &parameters).await.to_string().contains(line)
}

#[tokio::test]
async fn late_rows_outlive_a_mistaken_retention() {
    let mut home = crate::new_home(&format!("[compactor]\ninterval = \"200ms\"\n{}", settings("30d")));
    let process = home.start();
    let ledger = home.data().join("objects/control/state/retention_ledger");
    wait_until("the retention is recorded", async || !object_files(&ledger).is_empty()).await;
    process.kill();

    home.write_test_settings(&settings("30m"));
    let process = home.start();
    let client = process.client();
    assert_eq!(push_line(&client, 2, "from the CDN").await, "");
    assert!(!has_line(&client, "from the CDN").await);
    wait_until("the earlier retention refuses rows", async || {
        push_line(&client, 31 * 24, "too old").await.contains("beyond the retention of 30d")
    })
    .await;
    process.kill();

    home.write_test_settings(&settings("30d"));
    let process = home.start();
    assert!(has_line(&process.client(), "from the CDN").await);
    process.kill();

    home.write_test_settings(&settings("30m"));
    let process = home.start();
    run_client(&["compactor", "expired", "--confirm", "--all-tenants", "--address", &process.url]).expect("confirms");
    wait_until("the confirmed retention refuses rows", async || {
        push_line(&process.client(), 2, "late").await.contains("beyond the retention of 30m")
    })
    .await;
}
