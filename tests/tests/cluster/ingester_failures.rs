//! Ingesters crash, pause, lose their disks, join and leave while the cluster is written and read.

use crate::long::HeavyLoad;
use crate::{PROGRAM, REPORT_FOLDER, new_cluster};
use model::Role;
use ouro_tests::client::wait_until;
use ouro_tests::cluster_load::ClusterLoad;
use ouro_tests::ledger::{PushGenerator, RowLedger};
use ouro_tests::load_balancer::LoadBalancer;
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster};
use std::time::Duration;

#[tokio::test]
async fn a_cluster_starts_and_stops() {
    // The second ingester that stops waits this long for the first one to return.
    let role_settings = &[(Role::Ingester, "ingester.stop_timeout = \"2s\"\n")];
    let cluster = new_cluster(ClusterSpec { role_settings, ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    let generator = PushGenerator::new("begin");
    let mut ledger = RowLedger::default();
    for round in 0..3 {
        ledger.send_many(&cluster.distributor_client(), &generator, 10).await;
        ledger.check_rows(&cluster.querier_client(), &format!("round {round}")).await;
    }
    cluster.wait_settled(3).await;
    wait_until("leads are balanced", async || {
        let leads = cluster.count_leads().await;
        leads.len() == 3 && leads.values().all(|count| (2..=4).contains(count))
    })
    .await;
    wait_until("heads are flushed", async || cluster.objects_folder().join("segments").is_dir()).await;
    ledger.check_rows(&cluster.querier_client(), "after the first flushes").await;
    for name in ["ruler-0", "querier-0", "distributor-0", "ingester-0", "ingester-1", "ingester-2"] {
        let end = running.remove(name).expect("it runs").terminate();
        assert_eq!(end.status.code(), Some(0), "{name}: {}", end.stderr);
    }
    let _running = cluster.start_all().await;
    ledger.check_rows(&cluster.querier_client(), "started again").await;
}

/// A follower that becomes leader replays entries that it has only stored so far.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rows_in_zstd_survive_their_leader() {
    let role_settings = &[(Role::Distributor, "distributor.compression = \"zstd\"\n")];
    let cluster = new_cluster(ClusterSpec { role_settings, flush_age: "1h", ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let generator = PushGenerator::new("zstd");
    let mut ledger = RowLedger::default();
    ledger.send_many(&cluster.distributor_client(), &generator, 40).await;
    ledger.check_rows(&cluster.querier_client(), "in heads").await;
    running.remove("ingester-0").expect("it runs").kill();
    ledger.send_many(&cluster.distributor_client(), &generator, 10).await;
    cluster.client("ingester-1").flush().await;
    ledger.check_rows(&cluster.querier_client(), "replayed and flushed").await;
    let log = running.remove("distributor-0").expect("it runs").terminate().stderr;
    assert!(!log.contains("sending snappy"), "{log}");
}

/// A flush request to any ingester flushes all shards, also after another ingester crashed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_ingester_can_flush_all_shards() {
    let cluster = new_cluster(ClusterSpec::default());
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let generator = PushGenerator::new("flush");
    let mut ledger = RowLedger::default();
    for (crashed, asked) in [(None, "ingester-1"), (Some("ingester-0"), "ingester-2")] {
        if let Some(name) = crashed {
            running.remove(name).expect("it runs").kill();
        }
        ledger.send_many(&cluster.distributor_client(), &generator, 40).await;
        cluster.client(asked).flush().await;
        let mut rows = 0.0;
        for name in running.keys().filter(|name| name.starts_with("ingester")) {
            rows += cluster.client(name).read_metric("ouro_head_rows").await;
        }
        assert_eq!(rows, 0.0, "rows that are still in heads");
        ledger.check_rows(&cluster.querier_client(), &format!("flushed by {asked}")).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_ingester_may_crash_under_load() {
    let cluster = new_cluster(ClusterSpec::default());
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let mut load = ClusterLoad::start(REPORT_FOLDER, "ingesters-die", &cluster).await;
    for name in cluster.ingesters() {
        load.begin_fault(&format!("{name} is killed"));
        running.remove(&name).expect("it runs").kill();
        load.wait_recovered().await;
        cluster.start(&mut running, &name);
        cluster.wait_settled(3).await;
    }
    load.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_paused_leader_serves_no_stale_reads() {
    pause_leaders("zombie", Duration::from_secs(1), |_| HeavyLoad::none()).await;
}

/// Pauses each ingester in turn. When it resumes, other nodes lead its shards, and it must not answer queries from its
/// stale state. A querier is paused together with it, so that it still regards this ingester as the leader.
pub async fn pause_leaders(name: &str, stop: Duration, heavy: impl FnOnce(&ProcessCluster) -> HeavyLoad) {
    let roles = &[(Role::Ingester, 3), (Role::Distributor, 1), (Role::Querier, 2)];
    let cluster = new_cluster(ClusterSpec { roles, ..ClusterSpec::default() });
    let running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let heavy = heavy(&cluster);
    let mut load = ClusterLoad::start(REPORT_FOLDER, name, &cluster).await;
    load.queriers.withdraw("querier-1").await;
    load.add_unmeasured_readers(LoadBalancer::new(vec![cluster.member("querier-1").name_and_url()]));
    for name in cluster.ingesters() {
        load.begin_fault(&format!("{name} stops for {} s", stop.as_secs()));
        running[&name].pause();
        running["querier-1"].pause();
        load.wait_recovered().await;
        tokio::time::sleep(stop).await;
        load.begin_fault(&format!("{name} resumes"));
        running["querier-1"].resume();
        running[&name].resume();
        cluster.wait_settled(3).await;
        load.wait_recovered().await;
    }
    heavy.finish().await;
    load.finish().await;
}

/// An ingester that lost its disk returns as a new Raft node, and gets its replicas again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_disk_is_restored_under_load() {
    let cluster = new_cluster(ClusterSpec::default());
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let mut load = ClusterLoad::start(REPORT_FOLDER, "disk-lost", &cluster).await;
    let before = raft_id(&cluster, "ingester-1").await;
    load.begin_fault("ingester-1 loses its disk");
    running.remove("ingester-1").expect("it runs").kill();
    std::fs::remove_dir_all(cluster.data_folder("ingester-1")).expect("removed");
    load.wait_recovered().await;
    load.begin_fault("ingester-1 comes back, empty");
    cluster.start(&mut running, "ingester-1");
    cluster.wait_settled(3).await;
    load.wait_recovered().await;
    assert_ne!(raft_id(&cluster, "ingester-1").await, before, "the node has its old Raft id although it lost its log");
    // The restored replicas must count, so another ingester may fail now.
    load.begin_fault("ingester-0 is killed then");
    running.remove("ingester-0").expect("it runs").kill();
    load.wait_recovered().await;
    load.finish().await;
}

/// Shards move to new ingesters, and back when these leave.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_grows_and_shrinks_under_load() {
    const PLACEMENT: &str = "replicas = 3\nreplace_after = \"2s\"\ninterval = \"200ms\"";
    let mut cluster = new_cluster(ClusterSpec { placement: PLACEMENT, ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let mut load = ClusterLoad::start(REPORT_FOLDER, "grow-and-shrink", &cluster).await;
    load.begin_fault("3 ingesters become 5");
    for _ in 0..2 {
        let name = cluster.add_member(PROGRAM, Role::Ingester, PLACEMENT);
        cluster.start(&mut running, &name);
    }
    for name in ["ingester-3", "ingester-4"] {
        wait_until(&format!("{name} has shards"), async || count_shards(&cluster, name).await > 0).await;
    }
    cluster.wait_settled(3).await;
    load.wait_recovered().await;
    load.begin_fault("5 ingesters become 3");
    for name in ["ingester-4", "ingester-3"] {
        let end = running.remove(name).expect("it runs").terminate();
        assert_eq!(end.status.code(), Some(0), "{name}: {}", end.stderr);
        wait_until(&format!("{name} has no shards"), async || count_shards(&cluster, name).await == 0).await;
        cluster.wait_settled(3).await;
    }
    load.wait_recovered().await;
    load.finish().await;
}

/// Returns the number of shards of which a member has a replica.
async fn count_shards(cluster: &ProcessCluster, name: &str) -> usize {
    let ring = cluster.fetch_ring().await;
    let groups = ring["groups"].as_array().expect("groups");
    groups.iter().filter(|g| g["name"] != "control" && g["replicas"].to_string().contains(name)).count()
}

/// Returns the Raft id of a member.
async fn raft_id(cluster: &ProcessCluster, name: &str) -> String {
    let ring = cluster.fetch_ring().await;
    let mut live = ring["members"]["live"].as_array().expect("members").iter();
    let member = live.find(|member| member["name"] == name).expect("a member");
    member["id"].as_str().expect("an id").to_owned()
}
