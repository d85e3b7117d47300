//! The usage report agrees with what was pushed and with the object store, and each tenant sees only its own rows.

use crate::new_home;
use ouro_tests::access::{TOKEN_SETTINGS, admin_token, create_token};
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{PushGenerator, RowLedger, now_ms};
use serde_json::{Value, json};
use spans::fixture::{PlainSpan, encode_request};
use std::path::Path;

fn bytes_in(path: &Path) -> u64 {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| bytes_in(&entry.path())).sum(),
        Err(_) => path.metadata().map_or(0, |file| file.len()),
    }
}

async fn read_rows(client: &TestClient) -> Vec<Value> {
    client.get_json("", "/api/v1/ouro/usage", &[]).await["rows"].as_array().expect("rows").clone()
}

fn sum(rows: &[Value], column: &str) -> u64 {
    rows.iter().filter_map(|row| row[column].as_u64()).sum()
}

#[tokio::test]
async fn usage_counts_each_row_once_across_a_crash() {
    let home = new_home(&format!("{TOKEN_SETTINGS}[compactor]\ninterval = \"200ms\"\n"));
    let process = home.start_with_failpoints("flush::after_catalog=panic");
    let token = admin_token(home.data()).await;
    let mut ledger = RowLedger::default();
    let admin = process.client().with_token(&token);
    ledger.send_many(&admin, &PushGenerator::new("team"), 10).await;
    RowLedger::default().send_many(&admin, &PushGenerator::with_padding("large", 2000), 10).await;
    let _ = admin.try_flush().await;
    process.kill();
    let process = home.start();
    let admin = process.client().with_token(&token);
    admin.flush().await;

    let reader = admin.with_token(&create_token(&admin, "team", &["read"], None).await);
    let own = read_rows(&reader).await;
    assert_eq!((sum(&own, "log_lines") as usize, sum(&own, "samples") as usize), ledger.acked_rows());
    assert!(sum(&own, "series") > 0 && own.iter().all(|row| row["tenant"] == "team"), "{own:?}");
    let csv = reader.get_text("/api/v1/ouro/usage?format=csv").await;
    assert!(csv.lines().count() == 1 + own.len() && csv.lines().all(|line| line.split(',').count() == 16), "{csv}");

    // The file of one tenant has no other, and a name does not widen a token's rights.
    for (client, tenant, rows) in [(&admin, "team", own.len()), (&reader, "team", own.len()), (&reader, "large", 0)] {
        let file = client.get("", "/api/v1/ouro/usage", &[("format", "csv"), ("tenant", tenant)]).await;
        let file = file.expect("an answer");
        let name = file.header("content-disposition").expect("a name");
        assert!(name.contains(&format!("\"usage-{tenant}-20")) && name.matches('-').count() == 7, "{name}");
        let tenants = Vec::from_iter(file.text.lines().skip(1).filter_map(|line| line.split(',').nth(1)));
        assert_eq!(tenants, vec![tenant; rows]);
    }
    wait_until("the report is in the bucket", async || bytes_in(&home.data().join("objects/usage")) > 0).await;
}

#[tokio::test]
async fn unflushed_rows_count_as_after_their_flush() {
    let home = new_home(TOKEN_SETTINGS);
    let process = home.start();
    let admin = process.client().with_token(&admin_token(home.data()).await);
    let reader = admin.with_token(&create_token(&admin, "team", &["read"], None).await);
    RowLedger::default().send_many(&admin, &PushGenerator::new("other"), 10).await;

    // The second round adds to flushed rows.
    let mut ledger = RowLedger::default();
    let sender = PushGenerator::new("team");
    for _ in 0..2 {
        ledger.send_many(&admin, &sender, 10).await;
        let mut before = Vec::new();
        wait_until("the report has the unflushed rows", async || {
            before = read_rows(&reader).await;
            (sum(&before, "log_lines") as usize, sum(&before, "samples") as usize) == ledger.acked_rows()
        })
        .await;
        assert!(sum(&before, "series") > 0 && before.iter().all(|row| row["tenant"] == "team"), "{before:?}");

        admin.flush().await;
        let after = read_rows(&reader).await;
        for column in ["log_lines", "log_bytes", "samples"] {
            assert_eq!(sum(&before, column), sum(&after, column), "{column}");
        }
    }
}

#[tokio::test]
async fn resent_lines_count_once_before_a_compactor_finds_them() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    let start_ms = now_ms() - 60_000;
    let headers = [("content-type", "application/json"), ("x-scope-orgid", "team")];

    // Each push repeats the last lines of the one before, as after an agent's restart.
    let mut first_bytes = None;
    for (first, end) in [(0, 100), (95, 200), (190, 300)] {
        let entry = |at: i64| json!([((start_ms + at) * 1_000_000).to_string(), format!("line {at:03}"), {"id": "x"}]);
        let values = Vec::from_iter((first..end).map(entry));
        let body = json!({"streams": [{"stream": {"app": "shop"}, "values": values}]}).to_string();
        let pushed = client.send("POST", "/loki/api/v1/push", &headers, body).await;
        pushed.expect("an answer").assert_status("a push", 204, &[]);

        for _ in 0..2 {
            let mut rows = Vec::new();
            wait_until("each line counts once", async || {
                rows = read_rows(&client).await;
                rows.retain(|row| row["tenant"] == "team");
                sum(&rows, "log_lines") == end as u64
            })
            .await;
            let bytes = sum(&rows, "log_bytes");
            assert_eq!(bytes, *first_bytes.get_or_insert(bytes) * end as u64 / 100);
            client.flush().await;
        }
    }
}

#[tokio::test]
async fn unflushed_spans_count_as_after_their_flush() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    let spans = [1, 2, 3].map(|trace| PlainSpan::new(trace, 1, 0, "GET /cart").at(now_ms() * 1_000_000, 50_000_000));
    let headers = [("content-type", "application/x-protobuf"), ("x-scope-orgid", "team")];
    let pushed = client.send("POST", "/otlp/v1/traces", &headers, encode_request(&spans)).await;
    pushed.expect("an answer").assert_status("a push", 200, &[]);

    let count_spans = async || -> u64 {
        let rows = read_rows(&client).await;
        let own = rows.iter().filter(|row| row["tenant"] == "team");
        own.filter_map(|row| row["signals"]["traces"]["rows"].as_u64()).sum()
    };
    wait_until("the report has the unflushed spans", async || count_spans().await == 3).await;
    client.flush().await;
    assert_eq!(count_spans().await, 3);
}

#[tokio::test]
async fn the_next_team_of_a_name_sees_no_usage_of_the_deleted_one() {
    let home = new_home(TOKEN_SETTINGS);
    let process = home.start();
    let admin = process.client().with_token(&admin_token(home.data()).await);
    for tenant in ["gone", "stays"] {
        RowLedger::default().send_many(&admin, &PushGenerator::new(tenant), 10).await;
    }
    admin.flush().await;
    let deleted = admin.send("POST", "/compactor/delete_tenant", &[("x-scope-orgid", "gone")], "").await;
    deleted.expect("an answer").assert_status("a deletion", 200, &[]);

    for (tenant, has_rows) in [("gone", false), ("stays", true)] {
        let reader = admin.with_token(&create_token(&admin, tenant, &["read"], None).await);
        assert_eq!(!read_rows(&reader).await.is_empty(), has_rows, "{tenant}");
        let divided = reader.get_json(tenant, "/api/v1/ouro/usage/applications", &[]).await;
        assert_eq!(divided["rows"][0].is_object(), has_rows, "{tenant}");
        assert!(read_rows(&admin).await.iter().any(|row| row["tenant"] == tenant), "{tenant}");
    }
}

#[tokio::test]
async fn stored_bytes_are_those_of_the_object_store() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    for (tenant, padding) in [("large", 2000), ("small", 0)] {
        RowLedger::default().send_many(&client, &PushGenerator::with_padding(tenant, padding), 10).await;
    }
    client.flush().await;

    // Figures add and replace blocks for a moment after the flush.
    let mut today = Vec::new();
    wait_until("the report has the bytes of all objects in the catalog", async || {
        today = read_rows(&client).await;
        let last_day = today.last().expect("a row")["day"].clone();
        today.retain(|row| row["day"] == last_day);
        let span_bytes: u64 = today.iter().filter_map(|row| row["signals"]["traces"]["stored_bytes"].as_u64()).sum();
        let reported = sum(&today, "stored_log_bytes") + sum(&today, "stored_metric_bytes") + span_bytes;

        let mut stored = 0;
        for object in client.get_json("", "/catalog", &[]).await.as_array().expect("objects") {
            stored += bytes_in(&home.data().join("objects").join(object["name"].as_str().expect("a name")));
        }
        reported.abs_diff(stored) <= stored / 1000
    })
    .await;

    let [large, small] = ["large", "small"].map(|tenant| {
        let row = today.iter().find(|row| row["tenant"] == tenant).expect("a row");
        row["stored_log_bytes"].as_u64().expect("bytes")
    });
    assert!(large > 5 * small, "{today:?}");

    for range in ["from=yesterday", "from=2026-02-30", "from=2020-01-01&to=2026-01-01", "from=2026-01-02&to=2026-01-01"]
    {
        client.get("", &format!("/api/v1/ouro/usage?{range}"), &[]).await.expect("an answer").assert_status(
            range,
            400,
            &[],
        );
    }
}
