//! A rolling restart of all members, during which no request may fail.

use crate::{REPORT_FOLDER, new_cluster};
use model::Role;
use ouro_tests::client::wait_until;
use ouro_tests::cluster_load::ClusterLoad;
use ouro_tests::process_cluster::ClusterSpec;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const ALL_ROLES: &[(Role, usize)] =
    &[(Role::Ingester, 3), (Role::Distributor, 2), (Role::Querier, 2), (Role::Compactor, 1), (Role::Ruler, 1)];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rolling_restart_fails_no_request() {
    let cluster = new_cluster(ClusterSpec { roles: ALL_ROLES, ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let mut load = ClusterLoad::start(REPORT_FOLDER, "rolling-restart", &cluster).await;
    for name in cluster.members.iter().map(|member| member.name.clone()) {
        load.begin_fault(&format!("{name} is restarted"));
        load.distributors.withdraw(&name).await;
        load.queriers.withdraw(&name).await;
        cluster.stop(&mut running, &name);
        cluster.start(&mut running, &name);
        cluster.wait_ready(&name).await;
        load.distributors.restore(&name).await;
        load.queriers.restore(&name).await;
        cluster.wait_settled(3).await;
        load.wait_recovered().await;
    }
    load.finish().await.assert_none();
}

/// A distributor that gets SIGTERM waits for the rest of a push, and answers it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_in_flight_is_answered_after_sigterm() {
    let cluster = new_cluster(ClusterSpec {
        roles: &[(Role::Ingester, 1), (Role::Distributor, 1), (Role::Querier, 1)],
        placement: "replicas = 1",
        ..ClusterSpec::default()
    });
    let mut running = cluster.start_all().await;
    let url = cluster.member("distributor-0").url();
    let body = ouro_tests::ledger::PushGenerator::new("late").next_push();
    let mut ledger = ouro_tests::ledger::RowLedger::default();
    let address = url.strip_prefix("http://").expect("a URL");
    let mut stream = TcpStream::connect(address).await.expect("connects");
    let mut head = format!("POST {} HTTP/1.1\r\nhost: {address}\r\ncontent-length: {}\r\n", body.path, body.body.len());
    body.headers.iter().for_each(|(name, value)| head.push_str(&format!("{name}: {value}\r\n")));
    stream.write_all(format!("{head}\r\n").as_bytes()).await.expect("written");
    stream.write_all(&body.body[..1]).await.expect("written");
    // Wait until the process has read the head of the request, which cannot be observed from outside.
    tokio::time::sleep(std::time::Duration::from_millis(300)).await;
    let process = running.remove("distributor-0").expect("it runs");
    let ended = tokio::task::spawn_blocking(move || process.terminate());
    tokio::time::sleep(std::time::Duration::from_millis(500)).await;
    assert!(!ended.is_finished(), "the process must wait for the request");
    stream.write_all(&body.body[1..]).await.expect("written");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.expect("an answer, and then the end of the connection");
    assert!(answer.starts_with("HTTP/1.1 204"), "{answer}");
    let end = ended.await.expect("it ends");
    assert_eq!(end.status.code(), Some(0), "{}", end.stderr);
    ledger.record_acked(&body);
    ledger.check_rows(&cluster.querier_client(), "after the distributor exited").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_ingester_is_ready_once_its_replicas_have_caught_up() {
    let cluster = new_cluster(ClusterSpec::default());
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    for name in cluster.ingesters() {
        cluster.wait_ready(&name).await;
    }
    // The last ingester stays ready, and its replicas are not shown as silent.
    running.retain(|name, _| name != "ingester-1" && name != "ingester-2");
    wait_until("a shard without a leader has one active replica", async || {
        let shard = &cluster.fetch_ring().await["groups"][1];
        let active = shard["replicas"].as_array().expect("replicas").iter().filter(|replica| replica["active"] == true);
        shard["leader"].is_null() && active.count() == 1
    })
    .await;
    cluster.wait_ready("ingester-0").await;
    // A cold start needs a majority, and no more.
    cluster.stop(&mut running, "ingester-0");
    cluster.start(&mut running, "ingester-0");
    cluster.client("ingester-0").wait_readiness(503, "logs-0 (no leader)").await;
    cluster.start(&mut running, "ingester-1");
    cluster.wait_ready("ingester-0").await;
    cluster.wait_ready("ingester-1").await;
    // After a lost disk, readiness means that the next ingester can go.
    std::fs::remove_dir_all(cluster.data_folder("ingester-2")).expect("the disk is lost");
    cluster.start(&mut running, "ingester-2");
    cluster.wait_ready("ingester-2").await;
    running.remove("ingester-0");
    wait_until("the two others lead all shards", async || {
        let leads = cluster.count_leads().await;
        !leads.contains_key("ingester-0") && leads.values().sum::<usize>() == 9
    })
    .await;
}
