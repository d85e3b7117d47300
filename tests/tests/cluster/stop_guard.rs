//! Ingesters that are asked to stop leave no shard without a majority, and flush when all of them stop.

use crate::assistants::check_call;
use crate::new_cluster;
use crate::recovery::{FIVE_INGESTERS, push_to_all_shards};
use model::Role;
use ouro_tests::access::{TOKEN_SETTINGS, admin_token, create_token};
use ouro_tests::client::wait_until;
use ouro_tests::ledger::{PushGenerator, RowLedger};
use ouro_tests::process_cluster::ClusterSpec;
use serde_json::json;

const LONG_STOP_TIMEOUT: &str = "ingester.stop_timeout = \"1h\"\n";

/// What `kubectl scale` does, and then `kubectl delete pod` while another pod is down.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_ingester_stays_until_its_shards_can_do_without_it() {
    let role_settings = &[(Role::Ingester, LONG_STOP_TIMEOUT)];
    let cluster =
        new_cluster(ClusterSpec { roles: FIVE_INGESTERS, role_settings, flush_age: "1h", ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    let leaving = ["ingester-3", "ingester-4"];
    wait_until("the two last ingesters are the majority of a shard", async || {
        let ring = cluster.fetch_ring().await;
        ring["groups"].as_array().expect("groups").iter().any(|group| {
            let replicas = group["replicas"].as_array().expect("replicas");
            let has_voter = |name: &&str| replicas.iter().any(|one| one["member"] == *name && one["voter"] == true);
            replicas.len() == 3 && leaving.iter().all(has_voter)
        })
    })
    .await;
    let mut ledger = RowLedger::default();
    push_to_all_shards(&cluster, &mut ledger, "five").await;

    cluster.stop_together(&mut running, &leaving);
    push_to_all_shards(&cluster, &mut ledger, "three").await;
    ledger.check_rows(&cluster.querier_client(), "after two ingesters have stopped").await;
    cluster.wait_settled(3).await;

    running.remove("ingester-2");
    running["ingester-1"].request_stop();
    running["ingester-1"].wait_fault("stop_delayed", "logs-0").await;
    push_to_all_shards(&cluster, &mut ledger, "two").await;
    cluster.start(&mut running, "ingester-2");
    assert_eq!(running.remove("ingester-1").expect("it runs").wait().status.code(), Some(0));
    ledger.check_rows(&cluster.querier_client(), "after the delayed stop").await;
}

/// What `helm uninstall`, the deletion of the volumes and `helm install` do.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_that_stopped_together_needs_no_disks() {
    let of_ingesters = format!("{TOKEN_SETTINGS}{LONG_STOP_TIMEOUT}");
    let role_settings = &[
        (Role::Ingester, &*of_ingesters),
        (Role::Distributor, TOKEN_SETTINGS),
        (Role::Querier, TOKEN_SETTINGS),
        (Role::Ruler, TOKEN_SETTINGS),
    ];
    let cluster = new_cluster(ClusterSpec { role_settings, flush_age: "1h", ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    let admin = cluster.querier_client().with_token(&admin_token(&cluster.data_folder("ingester-0")).await);
    let token = create_token(&admin, "team", &["read", "write"], None).await;
    let distributor = cluster.distributor_client().with_token(&token);
    let generator = PushGenerator::new("team");
    let mut ledger = RowLedger::default();
    ledger.send_many(&distributor, &generator, 4).await;

    let reader = admin.with_token(&token);
    check_call(&reader, &[], "names", json!({"of": "log_labels"}), Ok("«service_name»")).await;
    check_call(&reader, &[], "errors", json!({"tenant": "other"}), Err("Status 403")).await;

    let ingesters = cluster.ingesters();
    ingesters.iter().for_each(|name| running[name].request_stop());
    // Rows that are acknowledged during the stop count too.
    let keep_pushing = async {
        loop {
            let push = generator.next_push();
            ledger.record_uncertain(&push);
            ledger.try_send(&distributor, &push).await;
        }
    };
    let have_stopped = async || ingesters.iter().all(|name| !running.get_mut(name).expect("started").is_running());
    tokio::select! {
        () = keep_pushing => {}
        () = wait_until("all ingesters have stopped", have_stopped) => {}
    }
    check_call(&admin, &[], "names", json!({"of": "tenants"}), Ok("tenants may be missing")).await;
    running.clear();
    for name in &ingesters {
        std::fs::remove_dir_all(cluster.data_folder(name)).expect("the disk is deleted");
    }

    let _running = cluster.start_all().await;
    ledger.send_many(&distributor, &generator, 2).await;
    ledger.check_rows(&cluster.querier_client().with_token(&token), "from the bucket").await;
    // It would bring back tokens that are revoked from now on.
    wait_until("the note is removed", async || !cluster.objects_folder().join("control/stopped.json").exists()).await;
}
