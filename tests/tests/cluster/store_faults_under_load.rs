//! The object store of a cluster fails in different ways under load. Pushes must continue, queries of flushed rows may
//! fail, and flushes must catch up afterwards.

use crate::long::HeavyLoad;
use crate::{REPORT_FOLDER, new_cluster};
use model::Role;
use ouro_tests::client::wait_until;
use ouro_tests::cluster_load::ClusterLoad;
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster};
use ouro_tests::s3::{ACCESS_KEY, BUCKET, FaultRule, S3Fault, S3Server, SECRET_KEY};
use std::time::Duration;

pub fn s3_objects_table(s3: &S3Server) -> String {
    format!(
        "url = \"s3://{BUCKET}/cluster\"\ntimeout = \"2s\"\n[objects.options]\nendpoint = \"{}\"\nallow_http = \"true\"\n\
         region = \"local\"\naccess_key_id = \"{ACCESS_KEY}\"\nsecret_access_key = \"{SECRET_KEY}\"\n",
        s3.url
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn store_faults_fail_no_push() {
    let ways = [
        ("is away", None),
        ("answers 503", Some(S3Fault::Unavailable)),
        ("hangs", Some(S3Fault::Hang)),
        ("times out after success", Some(S3Fault::DoneThenHang)),
    ];
    fail_store("store-fails", Duration::from_secs(1), &ways, |_| HeavyLoad::none()).await;
}

/// Lets the store fail in each of these ways, for `length` after the ingesters have noticed it. A way without a fault
/// makes the server unreachable.
pub async fn fail_store(
    name: &str,
    length: Duration,
    ways: &[(&str, Option<S3Fault>)],
    heavy: impl FnOnce(&ProcessCluster) -> HeavyLoad,
) {
    let s3 = S3Server::start();
    let roles = &[(Role::Ingester, 3), (Role::Distributor, 1), (Role::Querier, 1)];
    // The backlog of a long outage is uploaded in large parts, which a busy server cannot hash in two seconds.
    let timeout = (length / 60).max(Duration::from_secs(2));
    let objects =
        s3_objects_table(&s3).replace("\"2s\"", &format!("\"{timeout:?}\"")) + "unsigned_payload = \"true\"\n";
    let cluster = new_cluster(ClusterSpec { roles, objects: Some(objects), ..ClusterSpec::default() });
    let _running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let heavy = heavy(&cluster);
    let mut load = ClusterLoad::start(REPORT_FOLDER, name, &cluster).await;
    wait_until("heads are flushed", async || count_segments(&s3) > 0).await;
    for (how, fault) in ways {
        load.begin_fault(&format!("the store {how} for {} s and longer", length.as_secs()));
        match fault {
            None => s3.set_away(true),
            Some(fault) => s3.inject(FaultRule::always(*fault)),
        }
        wait_until("an ingester reports that the store is away", async || count_reported_away(&cluster).await > 0.0)
            .await;
        tokio::time::sleep(length).await;
        s3.heal();
        let before = count_segments(&s3);
        wait_until("flushes continue", async || {
            count_segments(&s3) > before && count_reported_away(&cluster).await == 0.0
        })
        .await;
        load.wait_recovered().await;
    }
    // One new segment does not show that every shard catches up.
    cluster.client("ingester-0").flush().await;
    heavy.finish().await;
    load.finish().await.assert_no_push_failed();
}

/// Returns the number of segments in the store.
fn count_segments(s3: &S3Server) -> usize {
    s3.keys(BUCKET).iter().filter(|key| key.ends_with(".seg")).count()
}

/// Returns the number of ingesters that report the store as away.
async fn count_reported_away(cluster: &ProcessCluster) -> f64 {
    let mut sum = 0.0;
    for name in cluster.ingesters() {
        sum += cluster.client(&name).read_metric("ouro_object_store_unreachable").await;
    }
    sum
}
