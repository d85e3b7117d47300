//! `ouro drain` moves all replicas away from an ingester, which can then be removed.

use crate::new_cluster;
use crate::object_tools::run_client;
use model::Role;
use ouro_tests::client::wait_until;
use ouro_tests::ledger::{PushGenerator, RowLedger};
use ouro_tests::process_cluster::ClusterSpec;

/// With one replica and no flush, any shard that stayed behind would lose its rows.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_drained_ingester_can_be_removed() {
    let roles = &[(Role::Ingester, 2), (Role::Distributor, 1), (Role::Querier, 1)];
    let placement = "replicas = 1\ninterval = \"200ms\"\nmoves = 8";
    let cluster = new_cluster(ClusterSpec { roles, placement, flush_age: "1h", ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    let wait_both_lead = async || {
        wait_until("both ingesters lead shards", async || cluster.count_leads().await.len() == 2).await;
        cluster.wait_settled(1).await;
    };
    wait_both_lead().await;
    let mut ledger = RowLedger::default();
    for tenant in ["a", "b", "c", "d", "e", "f"] {
        ledger.send_many(&cluster.distributor_client(), &PushGenerator::new(tenant), 2).await;
    }
    let address = cluster.member("querier-0").url();
    let drain = |words: &[&str]| run_client(&[&["drain", "--address", &address, "--timeout", "1m"], words].concat());

    let refusal = drain(&["ingester-1", "ingester-0"]).expect_err("none would remain");
    assert!(refusal.contains("ingester-1 takes replicas again"), "{refusal}");
    drain(&["--allow-absent", "ingester-1", "ingester-7"]).expect("drained");
    for (member, why) in [("ingester-0", "0 ingesters would remain"), ("querier-0", "no replicas"), ("a/b", "no live")]
    {
        let refusal = drain(&[member]).expect_err(why);
        assert!(refusal.contains(why), "{refusal}");
    }
    drain(&["--undo", "ingester-1"]).expect("undone");
    wait_both_lead().await;

    // This one is also the only voter of the control group.
    let output = drain(&["ingester-0"]).expect("drained");
    assert!(output.ends_with("ingester-0 holds no replicas and can be stopped\n"), "{output}");
    let log = running.remove("ingester-0").expect("it runs").kill().stderr;
    assert!(log.contains("control group: ingester-1 has caught up and gets a vote"), "{log}");
    ledger.check_rows(&cluster.querier_client(), "without the drained ingester").await;
    cluster.client("ingester-1").flush().await;
}
