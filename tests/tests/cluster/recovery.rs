//! `ouro recover` lets shards and the control group continue after the loss of their majority.

use crate::compaction::has_text;
use crate::object_tools::run_client;
use crate::store_faults_under_load::s3_objects_table;
use crate::{PROGRAM, new_cluster};
use model::Role;
use ouro_tests::access::{admin_token, cluster_with_tokens, create_token, revoke_token};
use ouro_tests::client::wait_until;
use ouro_tests::ledger::{PushGenerator, RowLedger};
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster};
use ouro_tests::s3::{FaultRule, S3Fault, S3Server};

pub const FIVE_INGESTERS: &[(Role, usize)] = &[(Role::Ingester, 5), (Role::Distributor, 1), (Role::Querier, 1)];

/// Pushes lines and samples of new tenants, enough of them to reach each shard.
pub async fn push_to_all_shards(cluster: &ProcessCluster, ledger: &mut RowLedger, prefix: &str) {
    for n in 0..8 {
        ledger.send_many(&cluster.distributor_client(), &PushGenerator::new(&format!("{prefix}-{n}")), 2).await;
    }
}

fn run_command(cluster: &ProcessCluster, words: &[&str]) -> Result<String, String> {
    run_client(&[words, &["--address", &cluster.member("querier-0").url()]].concat())
}

/// Gossip may take a moment to notice that the lost ingesters are gone.
async fn wait_for_plan(cluster: &ProcessCluster, text: &str) {
    let has_text = async || run_command(cluster, &["recover"]).is_ok_and(|plan| plan.contains(text));
    wait_until(&format!("the plan says {text:?}"), has_text).await;
}

async fn wait_until_no_replica_lags(cluster: &ProcessCluster) {
    wait_until("all replicas have all entries", async || {
        let ring = cluster.fetch_ring().await;
        let groups = ring["groups"].as_array().expect("groups").iter();
        groups.flat_map(|group| group["replicas"].as_array().expect("replicas")).all(|replica| replica["lag"] == 0)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_remaining_replicas_continue_and_the_lost_ones_cannot_return() {
    let cluster = new_cluster(ClusterSpec { roles: FIVE_INGESTERS, flush_age: "1h", ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let mut ledger = RowLedger::default();
    push_to_all_shards(&cluster, &mut ledger, "before").await;
    assert!(run_command(&cluster, &["recover", "--yes"]).expect("a plan").contains("nothing to recover"));
    wait_until_no_replica_lags(&cluster).await;

    let lost = ["ingester-1", "ingester-2"];
    running.retain(|name, _| !lost.contains(&name.as_str()));
    running["distributor-0"].wait_fault("no_majority", "control, ").await;
    assert!(run_command(&cluster, &["shards"]).expect("the shards").contains("no majority"));
    wait_for_plan(&cluster, "run: ouro recover --yes ingester-1 ingester-2\n").await;
    let refusal = run_command(&cluster, &["recover", "--yes", "ingester-1"]).expect_err("one is not named");
    assert!(refusal.contains("ingester-2 is absent too"), "{refusal}");

    run_command(&cluster, &["recover", "--yes", "ingester-1", "ingester-2"]).expect("recovered");
    push_to_all_shards(&cluster, &mut ledger, "after").await;
    ledger.check_rows(&cluster.querier_client(), "after the recovery").await;
    running["distributor-0"].wait_fault_cleared("no_majority").await;

    // Together they are the majority of the old control group.
    for start in lost.map(|name| cluster.try_start(name)) {
        let end = start.map_or_else(|end| end, |process| process.wait());
        assert!(end.status.code() == Some(1) && end.stderr.contains("recovered without this"), "{}", end.stderr);
    }
    for name in lost {
        cluster.start(&mut running, name);
        cluster.wait_ready(name).await;
        assert!(cluster.data_folder(name).join("raft.given-up").is_dir());
    }
    cluster.wait_settled(3).await;
    cluster.client("ingester-1").flush().await;
    ledger.check_rows(&cluster.querier_client(), "after their return").await;
}

/// The survivor has not noticed the loss yet, and still leads some groups.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recovery_right_after_the_loss_covers_all_groups() {
    let cluster = new_cluster(ClusterSpec { flush_age: "1h", ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    wait_until_no_replica_lags(&cluster).await;
    let survivor = cluster.count_leads().await.into_keys().next().expect("a leader");

    let lost = Vec::from_iter(cluster.ingesters().into_iter().filter(|name| *name != survivor));
    running.retain(|name, _| !lost.contains(name));
    for name in &lost {
        std::fs::remove_dir_all(cluster.data_folder(name)).expect("the disk is lost");
        cluster.start(&mut running, name);
    }
    wait_until("it reports success", async || run_command(&cluster, &["recover", "--yes"]).is_ok()).await;

    let mut ledger = RowLedger::default();
    push_to_all_shards(&cluster, &mut ledger, "after").await;
    ledger.check_rows(&cluster.querier_client(), "after the recovery").await;
}

/// Its catalog lacks segments, and its logs end before the indexes that those have used.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_outdated_replica_loses_nothing_that_was_flushed() {
    let cluster = new_cluster(ClusterSpec { flush_age: "1h", ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    wait_until_no_replica_lags(&cluster).await;
    running.remove("ingester-0");
    let mut ledger = RowLedger::default();
    for prefix in ["first", "second"] {
        push_to_all_shards(&cluster, &mut ledger, prefix).await;
        cluster.client("ingester-1").flush().await;
        if prefix == "first" {
            ledger.check_rows(&cluster.querier_client(), "with a catalog that will be lost").await;
        }
    }
    running.retain(|name, _| !name.starts_with("ingester"));
    cluster.start(&mut running, "ingester-0");

    wait_for_plan(&cluster, "logs-3 continues from the replica on ingester-0").await;
    run_command(&cluster, &["recover", "--yes"]).expect("recovered");
    push_to_all_shards(&cluster, &mut ledger, "after").await;
    ledger.check_rows(&cluster.querier_client(), "after the recovery").await;
    let snapshot = cluster.client("ingester-0").get_json("", "/snapshot", &[]).await;
    assert!(snapshot["catalog"]["merges"]["epoch"].as_u64() >= Some(1 << 32), "the lost epochs are skipped");
    running.remove("ingester-0");
    cluster.start(&mut running, "ingester-0");
    cluster.wait_ready("ingester-0").await;
    cluster.client("ingester-0").flush().await;
    ledger.check_rows(&cluster.querier_client(), "after a crash and a flush").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recovery_that_the_bucket_fails_says_so_and_can_be_repeated() {
    let s3 = S3Server::start();
    let objects = Some(s3_objects_table(&s3));
    let cluster = new_cluster(ClusterSpec { objects, flush_age: "1h", ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    wait_until_no_replica_lags(&cluster).await;
    running.remove("ingester-0");
    let mut ledger = RowLedger::default();
    push_to_all_shards(&cluster, &mut ledger, "before").await;
    cluster.client("ingester-1").flush().await;
    running.retain(|name, _| !name.starts_with("ingester"));
    cluster.start(&mut running, "ingester-0");
    wait_for_plan(&cluster, "logs-3 continues from the replica on ingester-0").await;

    // Blocks are listed only after the control group has its new leader.
    s3.inject(FaultRule::for_method("GET", S3Fault::Internal).containing("%2Fblocks"));
    let error = run_command(&cluster, &["recover", "--yes"]).expect_err("the listing fails");
    assert!(error.contains("the recovery is unfinished; run it again"), "{error}");

    s3.heal();
    wait_until("it reports success", async || run_command(&cluster, &["recover", "--yes"]).is_ok()).await;
    push_to_all_shards(&cluster, &mut ledger, "after").await;
    ledger.check_rows(&cluster.querier_client(), "after the second attempt").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn groups_without_any_replica_continue_from_the_bucket() {
    let placement = "replicas = 1\ninterval = \"200ms\"\nmoves = 8";
    let cluster = new_cluster(ClusterSpec { placement, flush_age: "1h", ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    wait_until("the last ingester leads a shard", async || cluster.count_leads().await.contains_key("ingester-2"))
        .await;
    cluster.wait_settled(1).await;
    let mut ledger = RowLedger::default();
    // First one disk is lost, then all.
    for (prefix, lost) in [("one", vec!["ingester-2".to_owned()]), ("all", cluster.ingesters())] {
        push_to_all_shards(&cluster, &mut ledger, prefix).await;
        cluster.client("ingester-0").flush().await;
        running.retain(|name, _| !lost.contains(name));
        for name in &lost {
            std::fs::remove_dir_all(cluster.data_folder(name)).expect("the disk is lost");
            cluster.start(&mut running, name);
        }
        wait_for_plan(&cluster, "has no replica left").await;
        run_command(&cluster, &["recover", "--yes"]).expect("recovered");
        for name in &lost {
            cluster.wait_ready(name).await;
        }
        cluster.wait_settled(1).await;
        push_to_all_shards(&cluster, &mut ledger, &format!("after-{prefix}")).await;
        ledger.check_rows(&cluster.querier_client(), prefix).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tokens_and_revocations_outlive_the_replicas_that_had_them() {
    let cluster = cluster_with_tokens(PROGRAM, &[(Role::Ingester, 3), (Role::Distributor, 1), (Role::Querier, 1)]);
    let mut running = cluster.start_all().await;
    let root = admin_token(&cluster.data_folder("ingester-0")).await;
    let admin = cluster.querier_client().with_token(&root);
    let revoked = create_token(&admin, "revoked-tenant", &["read"], None).await;
    let copies = cluster.objects_folder().join("control/state");
    wait_until("the token is in the bucket", async || has_text(&copies, "revoked-tenant")).await;

    running.remove("ingester-0");
    wait_until("the token is revoked", async || revoke_token(&admin, &revoked).await != 503).await;
    let kept = create_token(&admin, "kept-tenant", &["read"], None).await;
    wait_until("the changes are in the bucket", async || has_text(&copies, "kept-tenant")).await;

    let folder = tempfile::tempdir().expect("a folder");
    let token_file = folder.path().join("root.token");
    std::fs::write(&token_file, &root).expect("written");
    let recover = ["recover", "--yes", "--token-file", token_file.to_str().expect("a name")];
    // First a replica is left that has missed both changes, then none.
    for survivor in ["ingester-0", ""] {
        running.retain(|name, _| !name.starts_with("ingester"));
        for name in cluster.ingesters() {
            if name != survivor {
                std::fs::remove_dir_all(cluster.data_folder(&name)).expect("the disk is lost");
            }
            cluster.start(&mut running, &name);
        }
        wait_until("it reports success", async || run_command(&cluster, &recover).is_ok()).await;

        // A new querier has only what the control group has.
        running.remove("querier-0");
        cluster.start(&mut running, "querier-0");
        let read_with = async |token: &str| {
            let answer = cluster.querier_client().with_token(token).send("GET", "/loki/api/v1/labels", &[], "").await;
            answer.map_or(0, |answer| answer.status)
        };
        wait_until("the later token works", async || read_with(&kept).await == 200).await;
        assert_eq!(read_with(&revoked).await, 401, "with the survivor {survivor:?}");
    }
}
