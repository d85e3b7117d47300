//! Queriers read object ranges from each other's caches.

use crate::new_cluster;
use crate::store_faults_under_load::s3_objects_table;
use model::Role;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::now_ms;
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster};
use ouro_tests::s3::{BUCKET, S3Server};
use std::collections::BTreeSet;

const QUERIERS: [&str; 3] = ["querier-0", "querier-1", "querier-2"];

/// Pushes lines, and waits until a new segment has them.
async fn write_segment(cluster: &ProcessCluster, s3: &S3Server, lines: usize) {
    let segments = || s3.keys(BUCKET).iter().filter(|key| key.contains("/segments/logs-")).count();
    let before = segments();
    let value = |n: usize| format!("[\"{}\",\"line {n} of some text\"]", now_ms() * 1_000_000 + n as i64);
    let values: Vec<String> = (0..lines).map(value).collect();
    let body = format!("{{\"streams\":[{{\"stream\":{{\"app\":\"a\"}},\"values\":[{}]}}]}}", values.join(","));
    let headers = [("content-type", "application/json"), ("x-scope-orgid", "shared")];
    let sent = cluster.distributor_client().send("POST", "/loki/api/v1/push", &headers, body).await;
    sent.expect("an answer").assert_status("a push", 204, &[]);
    wait_until("the lines are in a segment", async || segments() > before).await;
}

/// Counts the lines with a text. Another text makes the query read other ranges.
async fn count_lines(client: &TestClient, contains: &str) -> String {
    let query = format!("sum(count_over_time({{app=\"a\"}} |= {contains:?} [1h]))");
    let found = client.get_complete("shared", "/loki/api/v1/query", &[("query", &query)]).await;
    found["data"]["result"][0]["value"][1].as_str().unwrap_or("none").to_owned()
}

async fn sum_metric(cluster: &ProcessCluster, names: &[&str], meter: &str) -> f64 {
    let mut sum = 0.0;
    for name in names {
        sum += cluster.client(name).read_metric(meter).await;
    }
    sum
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn queriers_read_each_range_once_and_tolerate_crashed_peers() {
    let s3 = S3Server::start();
    let roles = &[(Role::Ingester, 1), (Role::Distributor, 1), (Role::Querier, 3)];
    let cluster = new_cluster(ClusterSpec {
        roles,
        placement: "replicas = 1",
        // The figures would read the segments before the queries do, whose reads this test counts.
        role_settings: &[(Role::Querier, "web.usage_by_application = false\n")],
        objects: Some(s3_objects_table(&s3)),
        ..ClusterSpec::default()
    });
    let mut running = cluster.start_all().await;
    wait_until("the queriers know each other", async || {
        sum_metric(&cluster, &QUERIERS, "ouro_members").await == (QUERIERS.len() * cluster.members.len()) as f64
    })
    .await;
    for _ in 0..4 {
        write_segment(&cluster, &s3, 500).await;
    }
    s3.take_requests();
    for name in QUERIERS {
        assert_eq!(count_lines(&cluster.client(name), "text").await, "2000", "{name}");
    }
    let reads = s3.take_requests().into_iter().filter(|request| request.method == "GET" && !request.range.is_empty());
    let reads: Vec<(String, String)> = reads.map(|request| (request.path, request.range)).collect();
    let once: BTreeSet<&(String, String)> = reads.iter().collect();
    // On a busy machine, a querier can be late. A hedge then reads its range again, and cancels the read of that querier,
    // which may have to repeat it too.
    let hedges = sum_metric(&cluster, &QUERIERS, "ouro_querier_peer_reads_hedged_total").await as usize;
    let repeats = reads.len() - once.len();
    assert!(!reads.is_empty() && repeats <= 2 * hedges, "{repeats} repeated reads for {hedges} hedges: {reads:?}");
    assert!(
        sum_metric(&cluster, &QUERIERS, "ouro_querier_peer_reads_total").await > 0.0,
        "no querier read from another one"
    );
    // The remaining querier still regards the others as live, and as the ones that cache most of the ranges.
    for _ in 0..5 {
        write_segment(&cluster, &s3, 500).await;
    }
    for name in &QUERIERS[1..] {
        running.remove(*name).expect("it runs").kill();
    }
    // The first query must succeed. A retry would already know that the others are down.
    let query = [("query", "sum(count_over_time({app=\"a\"} |= \"line\" [1h]))"), ("partial_response", "false")];
    let answer = cluster.querier_client().get("shared", "/loki/api/v1/query", &query).await.expect("an answer");
    answer.assert_status("a query after the other queriers crashed", 200, &["4500"]);
}
