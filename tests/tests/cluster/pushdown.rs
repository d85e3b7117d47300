//! Pushdown of aggregations to the leaders of shards and to other queriers, also when one of them crashes.

use crate::new_cluster;
use model::Role;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{LOKI_PUSH_PATH, REMOTE_WRITE_PATH, now_ms};
use ouro_tests::process_cluster::ClusterSpec;
use ouro_tests::remote_write::{WriteSeries, encode_v1};
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

const DAY_MS: i64 = 86_400_000;
/// Enough series that two queriers share the work.
const SERIES_COUNT: usize = 5_000;
const LINE_COUNT: i64 = 640_000;
const LIMIT_SETTINGS: &str = "[limits]\nout_of_order_window = \"7d\"\n";

async fn push_samples(client: &TestClient, name: &str, times: &[i64]) {
    for part in (0..SERIES_COUNT).collect::<Vec<_>>().chunks(1_000) {
        let series = part.iter().map(|i| {
            let samples: Vec<(i64, f64)> = times.iter().map(|time| (*time, *i as f64)).collect();
            WriteSeries::new(&[("__name__", name), ("i", &i.to_string()), ("half", &(i % 2).to_string())], &samples)
        });
        let body = encoding::snappy::compress(&encode_v1(&series.collect::<Vec<_>>()));
        let headers = [("content-encoding", "snappy"), ("x-scope-orgid", "sums")];
        client.send("POST", REMOTE_WRITE_PATH, &headers, body).await.expect("an answer").assert_status(
            "samples",
            204,
            &[],
        );
    }
}

/// Pushes lines with two different statuses, one of them in every fourth line.
async fn push_lines(client: &TestClient, app: &str, count: i64, time: i64) {
    let line = |i: i64| {
        let line = format!("{{\"status\":{},\"took\":{i}}}", 200 + 300 * i64::from(i % 4 == 0));
        serde_json::json!([(time * 1_000_000 + i).to_string(), line])
    };
    let values: Vec<_> = (0..count).map(line).collect();
    // With a level, a debug build does not search each line for one when it flushes.
    let stream = serde_json::json!({"app": app, "level": "info"});
    let body = serde_json::json!({"streams": [{"stream": stream, "values": values}]}).to_string();
    let headers = [("content-type", "application/json"), ("x-scope-orgid", "sums")];
    client.send("POST", LOKI_PUSH_PATH, &headers, body).await.expect("an answer").assert_status("lines", 204, &[]);
}

/// Counts the lines of each status. Also returns how many lines the query processed.
async fn count_by_status(client: &TestClient, app: &str) -> (Vec<String>, Option<u64>) {
    // The range differs each time, so the result cache has no answer.
    static RANGE_SECONDS: AtomicU32 = AtomicU32::new(3600);
    let seconds = RANGE_SECONDS.fetch_add(1, Relaxed);
    let query = format!("sum by (status) (count_over_time({{app={app:?}}} | json [{seconds}s]))");
    let found = client.get_complete("sums", "/loki/api/v1/query", &[("query", &query)]).await;
    let mut series = found["data"]["result"].as_array().expect("series").clone();
    series.sort_by_key(|series| series["metric"].to_string());
    let counts = series.iter().map(|series| series["value"][1].as_str().expect("a value").to_owned());
    (counts.collect(), found["data"]["stats"]["summary"]["totalLinesProcessed"].as_u64())
}

/// Returns the value of each series at the last step, in the order of the labels.
async fn query_values(client: &TestClient, query: &str, range: Option<(i64, i64)>) -> Vec<String> {
    let range = range.map(|(start, end)| [start / 1000, end / 1000].map(|time| time.to_string()));
    let found = match &range {
        None => client.get_complete("sums", "/prometheus/api/v1/query", &[("query", query)]).await,
        Some([start, end]) => {
            let parameters = [("query", query), ("start", start), ("end", end), ("step", "3600")];
            client.get_complete("sums", "/prometheus/api/v1/query_range", &parameters).await
        }
    };
    let value = |series: &serde_json::Value| {
        let last = series["values"].as_array().and_then(|all| all.last()).unwrap_or(&series["value"]);
        last[1].as_str().expect("a value").to_owned()
    };
    let mut series = found["data"]["result"].as_array().expect("series").clone();
    series.sort_by_key(|series| series["metric"].to_string());
    series.iter().map(value).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leaders_and_queriers_share_aggregations() {
    let roles = &[(Role::Ingester, 3), (Role::Distributor, 1), (Role::Querier, 2)];
    // Leaders aggregate only rows that are in heads, so the test flushes them itself.
    let mut cluster = new_cluster(ClusterSpec { roles, flush_age: "1h", ..ClusterSpec::default() });
    for name in cluster.members.iter().map(|member| member.name.clone()).collect::<Vec<_>>() {
        let at = cluster.member_index(&name);
        cluster.write_settings(at, "", LIMIT_SETTINGS);
    }
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let first = cluster.client("querier-0");
    let second = cluster.client("querier-1");
    let now = now_ms();
    let today = now_ms() / DAY_MS * DAY_MS;
    let past: Vec<i64> = (0..24).map(|hour| today - 2 * DAY_MS + hour * 3_600_000).collect();
    push_samples(&cluster.distributor_client(), "present", &[now - 30_000]).await;
    push_samples(&cluster.distributor_client(), "past", &past).await;
    let even = "6247500".to_owned();
    let odd = "6250000".to_owned();
    let by_half = [even.clone(), odd.clone()];
    assert_eq!(query_values(&first, "sum by (half) (present)", None).await, by_half);
    assert_eq!(
        query_values(&first, "topk(2, present)", None).await,
        ["4999", "4998"].map(str::to_owned).iter().rev().cloned().collect::<Vec<_>>()
    );
    assert_eq!(first.read_metric("ouro_querier_head_pushdowns_total").await, 2.0, "the leaders aggregated");
    push_lines(&cluster.distributor_client(), "few", 1_000, now - 60_000).await;
    let counts = |all: [&str; 2]| all.map(str::to_owned).to_vec();
    assert_eq!(count_by_status(&first, "few").await, (counts(["750", "250"]), Some(1_000)));
    assert_eq!(first.read_metric("ouro_querier_head_pushdowns_total").await, 3.0, "also for logs");
    let leader = cluster.count_leads().await.into_iter().max_by_key(|(_, led)| *led).expect("one leads").0;
    running.remove(&leader).expect("it runs").kill();
    assert_eq!(query_values(&first, "sum by (half) (present)", None).await, by_half, "with another leader");
    cluster.start(&mut running, &leader);
    cluster.wait_settled(3).await;
    for part in 0..LINE_COUNT / 20_000 {
        push_lines(&cluster.distributor_client(), "many", 20_000, now - 60_000 + part).await;
    }
    for ingester in cluster.ingesters() {
        cluster.client(&ingester).flush().await;
    }
    // Some lines are in segments and some in a head.
    push_lines(&cluster.distributor_client(), "few", 1_000, now - 30_000).await;
    assert_eq!(count_by_status(&first, "few").await, (counts(["1500", "500"]), Some(2_000)));
    let halves = [LINE_COUNT * 3 / 4, LINE_COUNT / 4].map(|lines| lines.to_string()).to_vec();
    wait_until("querier-1 counts a part of the lines", async || {
        assert_eq!(count_by_status(&first, "many").await, (halves.clone(), Some(LINE_COUNT as u64)));
        second.read_metric("ouro_querier_peer_tasks_served_total").await > 0.0
    })
    .await;
    let given = second.read_metric("ouro_querier_peer_tasks_served_total").await;
    let closed = Some((today - 2 * DAY_MS, today - DAY_MS - 3_600_000));
    wait_until("querier-1 computes a part", async || {
        // The query differs each time, so the result cache has no answer.
        let asked = first.read_metric("ouro_querier_peer_tasks_sent_total").await;
        assert_eq!(query_values(&first, &format!("sum by (half) (past) + 0 * {asked}"), closed).await, by_half);
        second.read_metric("ouro_querier_peer_tasks_served_total").await > given
    })
    .await;
    running.remove("querier-1").expect("it runs").kill();
    assert_eq!(count_by_status(&first, "many").await, (halves, Some(LINE_COUNT as u64)), "with one querier");
    assert_eq!(query_values(&first, "sum by (half) (past)", closed).await, by_half, "with one querier");
}
