//! The result cache of queriers: cached answers must equal new ones, also after late samples and deletes.

use crate::new_home;
use ouro_tests::client::{ClientResponse, TestClient};
use ouro_tests::ledger::{REMOTE_WRITE_PATH, now_ms};
use ouro_tests::remote_write::{WriteSeries, encode_v1};
use serde_json::Value;

const DAY_MS: i64 = 86_400_000;
const STEP_MS: i64 = 3_600_000;

async fn push_samples(client: &TestClient, series: &str, samples: &[(i64, f64)]) -> ClientResponse {
    let body = encoding::snappy::compress(&encode_v1(&[WriteSeries::new(
        &[("__name__", "kept"), ("series", series)],
        samples,
    )]));
    let headers = [("content-encoding", "snappy"), ("x-scope-orgid", "a")];
    client.send("POST", REMOTE_WRITE_PATH, &headers, body).await.expect("an answer")
}

/// Runs a range query. Returns its result, and the number of steps that came from the result cache.
async fn run_range_query(client: &TestClient, parameters: &str, headers: &[(&str, &str)]) -> (Value, u64) {
    let path = format!("/prometheus/api/v1/query_range?stats=all&query=sum(kept)&{parameters}");
    let headers = [headers, &[("x-scope-orgid", "a")]].concat();
    let answer = client.send("GET", &path, &headers, "").await.expect("an answer");
    assert_eq!(answer.status, 200, "{}", answer.text);
    let mut data = serde_json::from_str::<Value>(&answer.text).expect("JSON")["data"].take();
    let samples = &data["stats"]["samples"];
    let each = samples["totalQueryableSamplesPerStep"].as_array().expect("a list");
    let sum: u64 = each.iter().map(|step| step[1].as_u64().expect("a count")).sum();
    assert_eq!((each.len(), samples["totalQueryableSamples"].as_u64()), (73, Some(sum)), "{samples}");
    let kept = data["stats"]["results"]["stepsKept"].as_u64().expect("a count");
    (data["result"].take(), kept)
}

#[tokio::test]
async fn past_days_are_cached_until_their_samples_change() {
    let home = new_home("[limits]\nout_of_order_window = \"7d\"\ndeletion = true\n");
    let process = home.start();
    let client = process.client();
    let today = now_ms() / DAY_MS * DAY_MS;
    let days: Vec<(i64, f64)> = (-4 * 288..0).map(|i| (today + i * 300_000, 1.0)).collect();
    push_samples(&client, "steady", &days).await.assert_status("days", 204, &[]);
    let range = format!("start={}&end={}&step={}", (today - 3 * DAY_MS) / 1000, today / 1000, STEP_MS / 1000);
    let check = async |cached: u64, when: &str| {
        let (answer, steps) = run_range_query(&client, &range, &[]).await;
        let (uncached, none) = run_range_query(&client, &range, &[("cache-control", "no-store")]).await;
        assert_eq!(answer, uncached, "{when}");
        assert_eq!((steps, none), (cached, 0), "{when}");
    };
    check(0, "in the head").await;
    check(72, "cached from the head").await;
    client.flush().await;
    check(0, "flushed").await;
    check(72, "cached").await;
    // Queries return a late sample at once. While it is in a head, its day and the following ones depend on that.
    push_samples(&client, "late", &[(today - 2 * DAY_MS + 2 * STEP_MS, 100.0)]).await.assert_status("late", 204, &[]);
    check(24, "late").await;
    check(72, "late and cached").await;
    client.flush().await;
    check(24, "late and flushed").await;
    check(72, "cached again").await;
    // Cached answers must not contain deleted samples.
    let (before, _) = run_range_query(&client, &range, &[]).await;
    let late = (today - 2 * DAY_MS + 2 * STEP_MS) / 1000;
    let path = format!(
        "/prometheus/api/v1/admin/tsdb/delete_series?match[]=kept%7Bseries%3D%22late%22%7D&start={late}&end={late}"
    );
    client.send("POST", &path, &[("x-scope-orgid", "a")], "").await.expect("an answer").assert_status(
        "a request",
        204,
        &[],
    );
    check(48, "deleted").await;
    check(72, "deleted and cached").await;
    let (after, _) = run_range_query(&client, &range, &[]).await;
    assert!(before != after && before.to_string().contains("\"101\"") && !after.to_string().contains("\"101\""));
    let opened = client.read_metric("ouro_querier_result_day_hits_total").await;
    assert!(opened >= 9.0, "{opened}");
}
