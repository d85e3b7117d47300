//! Deduplication of two Prometheus replicas, each of which sends through its own distributor: only the samples of the
//! elected one are stored, and the other one is elected when it stops sending.

use model::Role;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{REMOTE_WRITE_PATH, now_ms};
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster};
use ouro_tests::remote_write::{WriteSeries, encode_v1};
use std::time::Duration;

const HA_SETTINGS: &str = "[limits.ha]\nenabled = true\nfailover = \"5s\"\n";
const DISTRIBUTORS: [&str; 2] = ["distributor-0", "distributor-1"];

fn new_cluster() -> ProcessCluster {
    let roles = &[(Role::Ingester, 1), (Role::Distributor, 2), (Role::Querier, 1)];
    let mut cluster = crate::new_cluster(ClusterSpec { roles, placement: "replicas = 1", ..ClusterSpec::default() });
    for name in DISTRIBUTORS {
        let at = cluster.member_index(name);
        cluster.write_settings(at, "", HA_SETTINGS);
    }
    cluster
}

/// Sends a sample of a replica, and returns whether it was stored. The value identifies the replica.
async fn send_sample(client: &TestClient, replica: &str, value: f64, time: i64) -> bool {
    let labels = [("__name__", "up"), ("cluster", "pair"), ("__replica__", replica)];
    let body = encoding::snappy::compress(&encode_v1(&[WriteSeries::new(&labels, &[(time, value)])]));
    let headers = [("content-encoding", "snappy"), ("x-scope-orgid", "ha")];
    let answer = client.send("POST", REMOTE_WRITE_PATH, &headers, body).await.expect("an answer");
    match answer.status {
        202 => answer.assert_status(replica, 202, &["replica_not_elected"]),
        _ => answer.assert_status(replica, 204, &[]),
    }
    answer.status == 204
}

/// Returns the values of all stored samples in the order of time.
async fn read_values(read: &TestClient) -> Vec<f64> {
    let found = read.get_complete("ha", "/prometheus/api/v1/query", &[("query", "up[10m]")]).await;
    let series = found["data"]["result"].as_array().expect("series");
    assert_eq!(series.len(), 1, "the replica label must not be stored: {found}");
    assert_eq!(series[0]["metric"], serde_json::json!({"__name__": "up", "cluster": "pair"}));
    let values = series[0]["values"].as_array().expect("values").iter();
    values.map(|point| point[1].as_str().expect("a value").parse().expect("a number")).collect()
}

#[tokio::test]
async fn a_replica_takes_over_when_the_elected_one_stops() {
    let cluster = new_cluster();
    let mut running = cluster.start_all().await;
    let clients = DISTRIBUTORS.map(|name| cluster.client(name));
    let mut sent = Vec::new();
    // This takes longer than `limits.ha.failover`, while each distributor gets the samples of only one replica.
    for _ in 0..16 {
        let time = now_ms();
        assert!(send_sample(&clients[0], "a", 1.0, time).await);
        assert!(!send_sample(&clients[1], "b", 2.0, time).await, "a is elected");
        sent.push(1.0);
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    assert_eq!(read_values(&cluster.querier_client()).await, sent);
    wait_until("the other replica is elected", async || {
        let is_stored = send_sample(&clients[1], "b", 2.0, now_ms()).await;
        sent.extend(is_stored.then_some(2.0));
        is_stored
    })
    .await;
    cluster.stop(&mut running, DISTRIBUTORS[0]);
    cluster.start(&mut running, DISTRIBUTORS[0]);
    cluster.wait_ready(DISTRIBUTORS[0]).await;
    assert!(
        !send_sample(&clients[0], "a", 1.0, now_ms()).await,
        "a restarted distributor learns which replica is elected"
    );
    assert!(send_sample(&clients[0], "b", 2.0, now_ms()).await);
    sent.push(2.0);
    assert_eq!(read_values(&cluster.querier_client()).await, sent);
}

#[tokio::test]
async fn a_single_process_elects_a_replica() {
    let home = crate::new_home(HA_SETTINGS);
    let process = home.start();
    let client = process.client();
    let time = now_ms();
    assert!(send_sample(&client, "a", 1.0, time).await);
    assert!(!send_sample(&client, "b", 2.0, time).await);
    drop(process);
    let process = home.start();
    let client = process.client();
    assert!(!send_sample(&client, "b", 2.0, time + 1).await, "the election survives a restart");
    assert!(send_sample(&client, "a", 1.0, time + 2).await);
    assert_eq!(read_values(&client).await, [1.0, 1.0]);
}
