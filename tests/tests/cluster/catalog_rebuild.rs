//! Rebuilds a lost catalog from the object store: all flushed rows must be readable again.

use crate::compaction::{COMPACTOR_SETTINGS, object_files};
use crate::object_tools::run_client;
use crate::store_outage::s3_settings;
use crate::{new_cluster, new_home};
use model::{GroupId, Role};
use ouro_tests::client::wait_until;
use ouro_tests::ledger::{PushGenerator, RowLedger};
use ouro_tests::process_cluster::{ClusterSpec, RunningMembers};
use ouro_tests::s3::{BUCKET, FaultRule, S3Fault, S3Server};
use std::fs;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_process_rebuilds_its_catalog_from_the_bucket() {
    let home = crate::new_home(&COMPACTOR_SETTINGS.replace("grace = \"6s\"", "grace = \"1s\""));
    let generators = ["a", "b"].map(PushGenerator::new);
    let mut ledger = RowLedger::default();
    let copies = home.data().join("objects/catalog");
    // The rounds rebuild it without a copy of the catalog, with a copy older than some segments, and with one that has
    // blocks.
    for round in 0..3 {
        let process = home.start_with_failpoints(if round == 0 { "compact::before_upload=sleep(60000)" } else { "" });
        let client = process.client();
        ledger.check_rows(&client, &format!("at the beginning of round {round}")).await;
        for generator in &generators {
            ledger.send_many(&client, generator, 4).await;
        }
        client.flush().await;
        if round > 0 {
            wait_until("blocks are made, and a copy names them", async || {
                !object_files(&copies).is_empty()
                    && crate::compaction::has_merged_block(&client, "a", model::Signal::Logs).await
            })
            .await;
            ledger.send_many(&client, &generators[0], 2).await;
            client.flush().await;
        }
        process.kill();
        fs::remove_dir_all(home.data().join("raft")).expect("the log is lost");
        if round == 0 {
            let _ = fs::remove_dir_all(&copies);
        }
    }
    let process = home.start();
    ledger.check_rows(&process.client(), "at the end").await;
    assert!(process.stderr().contains("rebuilt the catalog"), "{}", process.stderr());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_rebuilds_its_catalog_from_the_bucket() {
    let roles = &[(Role::Ingester, 3), (Role::Distributor, 1), (Role::Querier, 1), (Role::Compactor, 1)];
    let mut cluster = new_cluster(ClusterSpec { roles, ..ClusterSpec::default() });
    cluster.write_settings(cluster.member_index("compactor-0"), "", COMPACTOR_SETTINGS);
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let generator = PushGenerator::new("lost");
    let mut ledger = RowLedger::default();
    for _ in 0..3 {
        ledger.send_many(&cluster.distributor_client(), &generator, 3).await;
        cluster.client("ingester-0").flush().await;
    }
    wait_until("a copy of the catalog is in the bucket", async || {
        !object_files(&cluster.objects_folder().join("catalog")).is_empty()
    })
    .await;
    ledger.send_many(&cluster.distributor_client(), &generator, 3).await;
    cluster.client("ingester-0").flush().await;
    let lose_disks = |running: &mut RunningMembers| {
        running.clear();
        for name in cluster.ingesters() {
            fs::remove_dir_all(cluster.data_folder(&name).join("raft")).expect("the disk is lost");
        }
    };
    lose_disks(&mut running);
    cluster.members.iter().for_each(|member| cluster.start(&mut running, &member.name));
    for process in running.values() {
        process.wait_fault("control_lost", "ouro recover").await;
    }
    lose_disks(&mut running);

    let config = cluster.settings_path("ingester-0");
    let rebuild = |more: &[&str]| {
        let words = ["catalog", "rebuild", "--config", config.to_str().expect("a name")];
        run_client(&[&words, more].concat()).expect("the catalog can be rebuilt")
    };
    assert!(rebuild(&[]).contains("ingester-0, ingester-1, ingester-2 keep the catalog"), "{}", rebuild(&[]));
    assert!(rebuild(&["--lost"]).contains("are forgotten"));
    let _running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    ledger.check_rows(&cluster.querier_client(), "from the bucket alone").await;
    ledger.send_many(&cluster.distributor_client(), &generator, 3).await;
    cluster.client("ingester-0").flush().await;
    ledger.check_rows(&cluster.querier_client(), "after new rows were flushed, too").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answers_and_the_doctor_tell_of_a_gap_until_its_segments_return() {
    let s3 = S3Server::start();
    let home = new_home(&format!("{}[compactor]\ninterval = \"200ms\"\n", s3_settings(&s3)));
    let process = home.start();
    let generator = PushGenerator::new("a");
    let mut ledger = RowLedger::default();
    ledger.send(&process.client(), &generator.next_logs()).await;
    ledger.send(&process.client(), &generator.next_samples()).await;
    process.client().flush().await;
    process.kill();

    let segments = Vec::from_iter(s3.keys(BUCKET).into_iter().filter(|key| key.ends_with(".seg")));
    let intact = Vec::from_iter(segments.iter().map(|key| s3.object(BUCKET, key).expect("an object")));
    for key in &segments {
        s3.replace(BUCKET, key, "");
    }
    for key in s3.keys(BUCKET).iter().filter(|key| key.contains("/catalog/")) {
        s3.replace(BUCKET, key, "damaged");
    }
    fs::remove_dir_all(home.data().join("raft")).expect("the disk is lost");

    let process = home.start();
    let client = process.client();
    for (path, query) in [("/loki/api/v1/query_range", r#"{a=~".+"}"#), ("/prometheus/api/v1/query", "up")] {
        let answer = client.get_json("a", path, &[("query", query), ("partial_response", "true")]).await;
        assert!(answer["warnings"][0].as_str().is_some_and(|text| text.contains(".seg is damaged")), "{answer}");

        let complete = [("query", query), ("allow_gaps", "true")];
        for (parameters, status) in [(&complete[..1], 503), (&complete[..], 200)] {
            assert_eq!(client.get("b", path, parameters).await.expect("an answer").status, status, "{parameters:?}");
        }
    }
    let report = run_client(&["doctor", "--address", &process.url]).expect_err("a problem");
    assert!(segments.iter().all(|key| report.contains(key.trim_start_matches("one/prefix/"))), "{report}");

    for (key, data) in segments.iter().zip(intact) {
        s3.replace(BUCKET, key, data);
    }
    let are_filled = async || client.get_json("", "/compactor/reclaim", &[]).await["other_gaps"] == 0;
    wait_until("the gaps are filled", are_filled).await;
    // The first process may have written blocks of figures, which no copy of the catalog lists now.
    run_client(&["catalog", "reclaim", "--force", "--address", &process.url]).expect("reclaimed");
    assert_eq!(client.read_metric("ouro_catalog_gaps").await, 0.0);
    ledger.check_rows(&client, "after the segments have returned").await;
}

#[tokio::test]
async fn a_change_that_the_bucket_refuses_is_a_fault_until_it_is_saved() {
    let s3 = S3Server::start();
    let home = new_home(&format!("limits.deletion = true\n{}", s3_settings(&s3)));
    let process = home.start();
    s3.inject(FaultRule::for_method("PUT", S3Fault::Internal).containing("/catalog/"));
    let request = "/loki/api/v1/delete?query=%7Ba%3D%22b%22%7D&start=1700000000";
    process.client().send("POST", request, &[], "").await.expect("an answer").assert_status(request, 204, &[]);

    process.wait_fault("unsaved_changes", "catalog/").await;
    s3.heal();
    process.wait_fault_cleared("unsaved_changes").await;
    assert!(s3.keys(BUCKET).iter().any(|key| key.contains("/catalog/")));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shards_keep_their_logs_when_only_the_control_group_is_lost() {
    let roles = &[(Role::Ingester, 1), (Role::Distributor, 1), (Role::Querier, 1)];
    let placement = "replicas = 1\ninterval = \"200ms\"";
    let cluster = new_cluster(ClusterSpec { roles, placement, flush_age: "1h", ..ClusterSpec::default() });
    let running = cluster.start_all().await;
    cluster.wait_settled(1).await;
    let generator = PushGenerator::new("salvaged");
    let mut ledger = RowLedger::default();
    ledger.send_many(&cluster.distributor_client(), &generator, 2).await;
    cluster.client("ingester-0").flush().await;
    ledger.send_many(&cluster.distributor_client(), &generator, 2).await;
    drop(running);

    let data = cluster.data_folder("ingester-0");
    let control_prefix = format!("{:016x}-", GroupId::CONTROL.0);
    for snapshot in object_files(&data.join("raft/snapshots")) {
        if snapshot.file_name().is_some_and(|name| name.to_string_lossy().starts_with(&control_prefix)) {
            let mut bytes = fs::read(&snapshot).expect("read");
            bytes[100..110].fill(0xff);
            fs::write(snapshot, bytes).expect("written");
        }
    }
    let report = run_client(&["salvage", "--data", &data.to_string_lossy()]).expect("salvaged");
    assert!(report.contains("from the bucket"), "{report}");
    // This spares the wait for the heartbeat.
    fs::write(cluster.objects_folder().join("control/owner.json"), "null").expect("written");

    let _running = cluster.start_all().await;
    cluster.wait_settled(1).await;
    ledger.send_many(&cluster.distributor_client(), &generator, 2).await;
    ledger.check_rows(&cluster.querier_client(), "after the salvage").await;
}
