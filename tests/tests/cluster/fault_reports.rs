//! What an operator sees when a process cannot start, or has a fault.

use crate::bucket_owner::WaitingProcess;
use crate::object_tools::{start_client, wait_client};
use crate::store_faults_under_load::s3_objects_table;
use crate::store_outage::s3_settings;
use crate::{PROGRAM, new_cluster, new_home};
use model::Role;
use ouro_tests::client::wait_until;
use ouro_tests::ledger::{PushGenerator, RowLedger};
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster, RunningMembers};
use ouro_tests::s3::{FaultRule, S3Fault, S3Server};
use rustix::process::{Pid, Signal, kill_process};
use std::fs;

fn small_cluster(s3: Option<&S3Server>) -> ProcessCluster {
    let roles = &[(Role::Ingester, 1), (Role::Distributor, 1), (Role::Querier, 1)];
    let placement = "replicas = 1\ninterval = \"200ms\"";
    new_cluster(ClusterSpec { roles, placement, objects: s3.map(s3_objects_table), ..ClusterSpec::default() })
}

fn edit_settings(cluster: &ProcessCluster, member: &str, from: &str, to: &str) {
    let path = cluster.settings_path(member);
    fs::write(&path, fs::read_to_string(&path).expect("read").replace(from, to)).expect("written");
}

#[tokio::test]
async fn a_start_that_waits_for_the_store_says_so_and_can_be_stopped() {
    let s3 = S3Server::start();
    s3.set_away(true);
    for command in [&["run", "ingester"][..], &[]] {
        let cluster = small_cluster(Some(&s3));
        let config = cluster.settings_path("ingester-0");
        let mut child = start_client(&[command, &["--config", config.to_str().expect("a name")]].concat());
        let reason = "waiting for the object store (objects.url)\nthe object store is unavailable";
        cluster.client("ingester-0").wait_readiness(503, reason).await;
        kill_process(Pid::from_child(&child), Signal::TERM).expect("signalled");
        wait_until("the process ends", async || child.try_wait().expect("a child").is_some()).await;
        let log = wait_client(child).expect("exit code 0");
        assert!(!log.contains("did not end in time"), "{log}");
    }
}

#[tokio::test]
async fn a_missing_bucket_is_named_at_the_start() {
    let s3 = S3Server::start();
    let home = new_home(&s3_settings(&s3).replace("s3://ouro/", "s3://uoro/"));
    let waiting = WaitingProcess::start(&home);
    waiting.client.wait_readiness(503, "s3://uoro/one/prefix: the bucket does not exist").await;
}

#[tokio::test]
async fn a_cluster_reports_its_lost_store() {
    let s3 = S3Server::start();
    let cluster = small_cluster(Some(&s3));
    let mut running = cluster.start_all().await;
    s3.set_away(true);
    RowLedger::default().send_many(&cluster.distributor_client(), &PushGenerator::new("lost"), 2).await;
    let flush = cluster.client("ingester-0").try_flush().await.expect("an answer");
    flush.assert_status("a flush", 503, &["the object store is unavailable"]);
    running["ingester-0"].wait_fault("upload", "cannot write to the object store").await;
    // A restart saves waiting for the next probe.
    cluster.stop(&mut running, "querier-0");
    cluster.start(&mut running, "querier-0");
    running["querier-0"].wait_fault("object_store", "the object store is unavailable").await;
    cluster.wait_ready("querier-0").await;
    s3.heal();
    running["ingester-0"].wait_fault_cleared("upload").await;
    running["querier-0"].wait_fault_cleared("object_store").await;
}

#[tokio::test]
async fn a_failing_heartbeat_is_a_fault_and_a_working_one_writes_nothing() {
    let s3 = S3Server::start();
    let home = new_home(&s3_settings(&s3));
    home.start().kill();
    // Only listings have the folder in their query. A restart saves waiting for the next heartbeat.
    s3.inject(FaultRule::for_method("GET", S3Fault::Internal).containing("prefix%2Fcontrol%2F"));
    let process = home.start();
    process.wait_fault("heartbeat", "list control").await;

    s3.take_requests();
    s3.heal();
    process.wait_fault_cleared("heartbeat").await;
    let mut requests = s3.take_requests();
    // Each new leader copies the state once, which the fault has delayed.
    requests.retain(|request| !request.path.contains("/control/state/"));
    assert!(
        !requests.iter().any(|request| request.method == "PUT" && request.path.contains("/control/")),
        "{requests:?}"
    );
}

#[tokio::test]
async fn missing_and_unreachable_seeds_are_named() {
    let mut cluster = small_cluster(None);
    let mut running = RunningMembers::new();
    cluster.write_settings_with_seeds(cluster.member_index("distributor-0"), "", "", &[]);
    for name in ["distributor-0", "querier-0"] {
        edit_settings(&cluster, name, "[cluster.gossip]", "[cluster.gossip]\nannounce = \"200ms\"");
        cluster.start(&mut running, name);
    }
    running["distributor-0"].wait_fault("no_members", "cluster.seeds is empty").await;
    let refused = format!("{}: Connection refused", cluster.member("ingester-0").address());
    running["querier-0"].wait_fault("no_members", &refused).await;
    cluster.start(&mut running, "ingester-0");
    running["querier-0"].wait_fault_cleared("no_members").await;
}

#[tokio::test]
async fn a_name_is_refused_while_its_member_runs() {
    let mut cluster = small_cluster(None);
    let mut running = cluster.start_all().await;
    let second = cluster.add_member(PROGRAM, Role::Querier, "");
    edit_settings(&cluster, &second, &second, "querier-0");
    let end = cluster.try_start(&second).err().expect("the second process is refused");
    let refusal = format!("is running at {}", cluster.member("querier-0").address());
    assert!(end.status.code() == Some(1) && end.stderr.contains(&refusal), "{end:?}");
    cluster.wait_ready("querier-0").await;
    // After a crash the name is free at once, although the seed still lists it.
    running.remove("querier-0").expect("it runs").kill();
    cluster.start(&mut running, &second);
    cluster.wait_ready(&second).await;
}

#[tokio::test]
async fn invalid_settings_are_a_fault_until_they_are_corrected() {
    let mut home = new_home("");
    let process = home.start();
    home.write_test_settings("[limits]\nmax_seris = 1\n");
    process.wait_fault("invalid_limits", "max_seris").await;
    // This section is only read at a start, which would fail.
    home.write_test_settings("[ruler]\ninterval = '0s'\n");
    process.wait_fault("invalid_limits", "ruler.interval").await;
    home.write_test_settings("[limits]\nmax_series = 1\n");
    process.wait_fault_cleared("invalid_limits").await;
}
