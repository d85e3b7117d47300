//! Clusters with one and with five replicas of each shard, without a control group, and with a growing number of
//! shards.

use crate::{REPORT_FOLDER, new_cluster};
use model::{Role, ShardCounts};
use ouro_tests::client::wait_until;
use ouro_tests::cluster_load::ClusterLoad;
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster, RunningMembers};

/// With one replica, the shards of a crashed ingester are unavailable until it returns, with all acked rows.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_replica_returns_with_all_rows() {
    let cluster = new_cluster(ClusterSpec { placement: "replicas = 1", ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    cluster.wait_settled(1).await;
    let mut load = ClusterLoad::start(REPORT_FOLDER, "one-replica", &cluster).await;
    for name in ["ingester-1", "ingester-2"] {
        load.begin_fault(&format!("{name} is killed, and started"));
        running.remove(name).expect("it runs").kill();
        cluster.start(&mut running, name);
        load.wait_recovered().await;
    }
    load.finish().await;
}

/// Five replicas tolerate two crashes. The two are also a majority of the control group, so the catalog, the placement
/// and flushes must wait for them, but pushes and queries must not.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn five_replicas_survive_two_crashes_without_a_control_group() {
    let roles = &[(Role::Ingester, 5), (Role::Distributor, 1), (Role::Querier, 2)];
    let cluster =
        new_cluster(ClusterSpec { roles, placement: "replicas = 5\ninterval = \"200ms\"", ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    cluster.wait_settled(5).await;
    let mut load = ClusterLoad::start(REPORT_FOLDER, "control-group-down", &cluster).await;
    load.begin_fault("2 of 5 ingesters are killed, a control majority");
    for name in ["ingester-0", "ingester-1"] {
        running.remove(name).expect("it runs").kill();
    }
    load.wait_recovered().await;
    let control = async || {
        let ring = cluster.fetch_ring().await;
        let groups = ring["groups"].as_array().expect("groups").clone();
        groups.into_iter().find(|group| group["name"] == "control").expect("the control group")
    };
    wait_until("the control group has no leader", async || control().await["leader"].is_null()).await;
    // A querier that starts now must also find the shards.
    load.begin_fault("a querier is restarted");
    load.queriers.withdraw("querier-1").await;
    cluster.stop(&mut running, "querier-1");
    cluster.start(&mut running, "querier-1");
    load.queriers.restore("querier-1").await;
    load.wait_recovered().await;
    assert!(control().await["leader"].is_null(), "the control group had a leader during the test");
    load.begin_fault("the two come back");
    for name in ["ingester-0", "ingester-1"] {
        cluster.start(&mut running, name);
    }
    cluster.wait_settled(5).await;
    wait_until("the control group has a leader", async || control().await["leader"].is_string()).await;
    load.wait_recovered().await;
    load.finish().await;
}

/// Raises the number of shards in the settings, and restarts the ingesters one by one. No request may fail.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shards_are_added_under_load() {
    const PLACEMENT: &str = "replicas = 3\nreaders_grace = \"2s\"\ninterval = \"200ms\"";
    let few = (Role::Ingester, "shards = {logs = 2, metrics = 2}\n");
    let mut cluster =
        new_cluster(ClusterSpec { placement: PLACEMENT, role_settings: &[few], ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let mut load = ClusterLoad::start(REPORT_FOLDER, "shards-raised", &cluster).await;
    assert_eq!(
        writable_shards(&cluster).await,
        ShardCounts::from_iter([(model::Signal::Logs, 2), (model::Signal::Metrics, 2), (model::Signal::Traces, 1)])
    );
    load.begin_fault("2 shards of logs and of metrics become 5");
    cluster.set_role_settings(Role::Ingester, "shards = {logs = 5, metrics = 5}\n");
    for name in cluster.ingesters() {
        restart_member(&mut cluster, &mut running, &name, PLACEMENT).await;
    }
    wait_until("the new shards are open for writes", async || {
        writable_shards(&cluster).await
            == ShardCounts::from_iter([
                (model::Signal::Logs, 5),
                (model::Signal::Metrics, 5),
                (model::Signal::Traces, 1),
            ])
    })
    .await;
    cluster.wait_settled(3).await;
    load.wait_recovered().await;
    // Distributors write to the new shards.
    wait_until("rows are in new shards", async || {
        let ring = cluster.fetch_ring().await;
        let groups = ring["groups"].as_array().expect("groups");
        groups.iter().any(|g| g["name"] == "logs-4" && g["entries"].as_u64() > Some(2))
    })
    .await;
    load.finish().await.assert_none();
}

async fn restart_member(cluster: &mut ProcessCluster, running: &mut RunningMembers, name: &str, placement: &str) {
    let at = cluster.member_index(name);
    cluster.write_settings(at, placement, "");
    cluster.stop(running, name);
    cluster.start(running, name);
    cluster.wait_settled(3).await;
}

async fn writable_shards(cluster: &ProcessCluster) -> ShardCounts {
    serde_json::from_value(cluster.fetch_ring().await["shards"].clone()).expect("counts")
}
