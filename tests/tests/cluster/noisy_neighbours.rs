//! Expensive queries of one tenant neither fail nor delay those of others, nor crash the process.

use crate::new_home;
use ouro_tests::client::{ClientResponse, TestClient, wait_until};
use ouro_tests::ledger::{REMOTE_WRITE_PATH, now_ms};
use ouro_tests::remote_write::{WriteSeries, encode_v1};

/// With this many series, an answer with 11,000 steps takes 170 MiB.
const SERIES_COUNT: usize = 2_000;
/// A query that uses the CPU for minutes and reads no data.
const HEAVY_QUERY: &str = "max_over_time(changes(vector(1)[1d:1s])[3h:1s])";

async fn push_series(client: &TestClient, tenant: &str, series: usize, time: i64) {
    let all: Vec<WriteSeries> = (0..series)
        .map(|n| WriteSeries::new(&[("__name__", "m"), ("n", &n.to_string())], &[(time - 15_000, 1.0), (time, 2.0)]))
        .collect();
    let headers = [("content-encoding", "snappy"), ("x-scope-orgid", tenant)];
    let body = encoding::snappy::compress(&encode_v1(&all));
    client.send("POST", REMOTE_WRITE_PATH, &headers, body).await.expect("an answer").assert_status(tenant, 204, &[]);
}

/// Queries all series at each second of the three hours after `now`, without the result cache.
async fn query_all_series(client: &TestClient, tenant: &str, now: i64) -> ClientResponse {
    let start = now / 1000;
    let end = now / 1000 + 10_799;
    let body = format!("query=last_over_time(m%5B3h%5D)&start={start}&end={end}&step=1");
    let kind = ("content-type", "application/x-www-form-urlencoded");
    let headers = [kind, ("cache-control", "no-store"), ("x-scope-orgid", tenant)];
    client.send("POST", "/prometheus/api/v1/query_range", &headers, body).await.expect("the process lives")
}

#[tokio::test]
async fn only_queries_over_the_memory_limit_are_refused() {
    let home = new_home("[memory]\nlimit = \"256MiB\"\n");
    let process = home.start();
    let client = process.client();
    let now = now_ms();
    push_series(&client, "large", SERIES_COUNT, now).await;
    push_series(&client, "small", 1, now).await;
    let large = || query_all_series(&client, "large", now);
    let (a, b, c, d, small) = tokio::join!(large(), large(), large(), large(), query_all_series(&client, "small", now));
    for refused in [a, b, c, d] {
        refused.assert_status("no room", 422, &["memory.limit is 256 MiB", "a larger step"]);
    }
    small.assert_status("a small one", 200, &["success"]);
    wait_until("the queries have freed their memory", async || {
        client.read_metric("ouro_query_memory_bytes").await == 0.0
    })
    .await;
}

#[tokio::test]
async fn long_queries_delay_no_other_tenant_and_end_with_their_client() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    let now = now_ms();
    push_series(&client, "small", 1, now).await;
    // More queries than one tenant can get permits for.
    let cores = std::thread::available_parallelism().map_or(2, usize::from);
    let heavy: Vec<_> = (0..2 * cores + 4)
        .map(|_| {
            let client = client.clone();
            tokio::spawn(async move {
                client.get("heavy", "/prometheus/api/v1/query", &[("query", HEAVY_QUERY), ("timeout", "600s")]).await
            })
        })
        .collect();
    wait_until("some queries wait for a permit", async || client.read_metric("ouro_queries_waiting").await > 0.0).await;
    let answer = client.get_json("small", "/prometheus/api/v1/query", &[("query", "m")]).await;
    assert_eq!(answer["data"]["result"].as_array().map(Vec::len), Some(1), "{answer}");
    assert!(heavy.iter().all(|query| !query.is_finished()), "the long queries still run");
    // Requests for label names succeed although the tenant's queries use all its permits.
    client.get_json("heavy", "/prometheus/api/v1/labels", &[]).await;
    let late = client.get("heavy", "/prometheus/api/v1/query", &[("query", "1"), ("timeout", "100ms")]).await;
    late.expect("an answer").assert_status("a query without a permit", 503, &["100ms (timeout)", "waited"]);
    heavy.iter().for_each(tokio::task::JoinHandle::abort);
    wait_until("all queries ended with their clients", async || {
        client.read_metric("ouro_queries_running").await == 0.0
    })
    .await;
    let timed = client.get("heavy", "/prometheus/api/v1/query", &[("query", HEAVY_QUERY), ("timeout", "1s")]).await;
    timed.expect("an answer").assert_status("a query over its timeout", 503, &["1s (timeout)"]);
    wait_until("the query ended", async || client.read_metric("ouro_queries_running").await == 0.0).await;
}
