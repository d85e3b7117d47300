//! Lines that are sent again after their flush count once, and merges drop the second copy only if the first is there.

use crate::compaction::{QUERIER_SETTINGS, object_files};
use model::Signal;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{LOKI_PUSH_PATH, now_ms};
use ouro_tests::process::ProgramHome;
use ouro_tests::stored_rows::{count_stored_rows, list_pushed_parts};
use serde_json::json;
use std::ops::Range;

const TENANT: &str = "cdn";

/// Each merge has one input, so it cannot find a repeat by itself.
fn settings(segment_age: &str) -> String {
    format!(
        "{QUERIER_SETTINGS}[compactor]\ninterval = '200ms'\nsegment_age = '{segment_age}'\nwindow = '1s'\n\
         lease = '1s'\njob_bytes = '1B'\nderive_bytes = '1B'\n"
    )
}

async fn flush_lines(client: &TestClient, start_ms: i64, numbers: Range<i64>) {
    let entry = |number: i64| [((start_ms + number % 50) * 1_000_000).to_string(), format!("GET /files/{number}")];
    let body = json!({"streams": [{"stream": {"job": "edge"}, "values": Vec::from_iter(numbers.map(entry))}]});
    let headers = [("x-scope-orgid", TENANT), ("content-type", "application/json")];
    client.send("POST", LOKI_PUSH_PATH, &headers, body.to_string()).await.expect("an answer").assert_status(
        "a push",
        204,
        &[],
    );
    client.flush().await;
}

/// The filter keeps rollups out of it.
async fn count_lines(client: &TestClient) -> serde_json::Value {
    let query = [("query", r#"sum(count_over_time({job="edge"} |= "GET" [1h]))"#), ("partial_response", "true")];
    client.get_json(TENANT, "/loki/api/v1/query", &query).await["data"]["result"][0]["value"][1].clone()
}

/// Leaves two settled segments with 200 lines each, of which 100 are in both. Returns the name of the first.
async fn store_overlapping_segments(home: &ProgramHome) -> String {
    let process = home.start();
    let client = process.client();
    let start_ms = now_ms() - 60_000;
    flush_lines(&client, start_ms, 0..200).await;
    let first = list_pushed_parts(&client, TENANT, Signal::Logs).await.remove(0).object;
    flush_lines(&client, start_ms, 100..300).await;

    let found = async || client.read_metric("ouro_compactor_repeated_lines_total").await == 100.0;
    wait_until("the repeats are recorded", found).await;
    assert_eq!(count_lines(&client).await, "300");
    process.kill();
    first
}

async fn wait_for_blocks(client: &TestClient, count: usize) {
    wait_until("the segments are merged", async || {
        let parts = list_pushed_parts(client, TENANT, Signal::Logs).await;
        parts.iter().filter(|part| part.object.starts_with("blocks/")).count() == count
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_merge_drops_lines_that_another_object_has() {
    let mut home = crate::new_home(&settings("1h"));
    store_overlapping_segments(&home).await;

    home.write_test_settings(&settings("0s"));
    let process = home.start();
    let client = process.client();
    wait_for_blocks(&client, 2).await;
    assert_eq!(count_stored_rows(&client, TENANT, Signal::Logs).await, 300);
    assert_eq!(count_lines(&client).await, "300");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_second_copy_stays_if_the_first_is_lost() {
    let mut home = crate::new_home(&settings("1h"));
    let first = store_overlapping_segments(&home).await;
    let file = object_files(&home.data().join("objects")).into_iter().find(|file| file.ends_with(&first));
    std::fs::remove_file(file.expect("the first segment")).expect("removed");

    let process = home.start();
    assert_eq!(count_lines(&process.client()).await, "200");
    process.kill();

    home.write_test_settings(&settings("0s"));
    let process = home.start();
    wait_for_blocks(&process.client(), 1).await;
    assert_eq!(count_lines(&process.client()).await, "200");
}
