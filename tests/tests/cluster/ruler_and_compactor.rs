//! The ruler and the compactor as members of a cluster, also when they crash.

use crate::REPORT_FOLDER;
use model::rows::STALE_NAN_BITS;
use model::{Role, ShardId};
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::cluster_load::ClusterLoad;
use ouro_tests::ledger::{PushGenerator, RowLedger, now_ms};
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster};
use ouro_tests::remote_write::{WriteHistogram, WriteSeries};
use serde_json::json;
use std::time::{Duration, Instant};

fn new_cluster(with: (Role, usize)) -> ProcessCluster {
    let roles = &[(Role::Ingester, 1), (Role::Distributor, 1), (Role::Querier, 1), with];
    crate::new_cluster(ClusterSpec { roles, placement: "replicas = 1", ..ClusterSpec::default() })
}

/// Creates a cluster whose ruler evaluates recording rules of the tenant `ruled` every second.
fn cluster_with_ruler() -> ProcessCluster {
    let mut cluster = new_cluster((Role::Ruler, 1));
    let folder = cluster.data_folder("rules");
    std::fs::create_dir_all(folder.join("ruled")).expect("a folder");
    let rules = "groups:\n- name: doubled\n  interval: 1s\n  rules:\n  - record: doubled\n    expr: 2 * sum(base)\n  \
                 - record: merged\n    expr: 2 * sum(native)\n  \
                 - record: age\n    expr: time() - timestamp(doubled)\n";
    std::fs::write(folder.join("ruled/rules.yaml"), rules).expect("written");
    let at = cluster.member_index("ruler-0");
    cluster.write_settings(at, "", &format!("[ruler]\nfolder = {folder:?}\ninterval = \"1s\"\nlease = \"5s\"\n"));
    cluster
}

/// Pushes a series of the tenant `ruled`.
async fn write_series(client: &TestClient, series: WriteSeries) {
    let body = encoding::snappy::compress(&ouro_tests::remote_write::encode_v1(&[series]));
    let headers = [("content-encoding", "snappy"), ("x-scope-orgid", "ruled")];
    let sent = client.send("POST", "/api/v1/push", &headers, body).await;
    sent.expect("an answer").assert_status("a sample", 204, &[]);
}

/// Pushes the series from which the rule `doubled` is computed.
async fn write_base(client: &TestClient) {
    write_series(client, WriteSeries::new(&[("__name__", "base")], &[(now_ms(), 21.0)])).await;
}

/// The ruler sends a group to a querier as one query, and writes the results through a distributor.
#[tokio::test]
async fn the_ruler_records_a_rule() {
    let cluster = cluster_with_ruler();
    let mut running = cluster.start_all().await;
    write_base(&cluster.distributor_client()).await;
    let read = cluster.querier_client();
    wait_until("the rule is recorded", async || {
        let found = read.get_json("ruled", "/prometheus/api/v1/query", &[("query", "doubled")]).await;
        found["data"]["result"][0]["value"][1] == "42"
    })
    .await;
    wait_until("there are fewer queries than evaluations of rules", async || {
        let rules = cluster.client("ruler-0").read_metric("ouro_rule_evaluations_total").await;
        read.read_metric("ouro_queries_total").await < rules
    })
    .await;
    let ages = read.get_json("ruled", "/prometheus/api/v1/query", &[("query", "max_over_time(age[1m])")]).await;
    assert_eq!(ages["data"]["result"][0]["value"][1], "0", "a rule reads what the one before it has just recorded");
    assert_eq!(running.remove("ruler-0").expect("it runs").terminate().status.code(), Some(0));
}

/// A recording rule can return native histograms. Its series ends when the series of its expression end.
#[tokio::test]
async fn the_ruler_records_a_histogram() {
    let cluster = cluster_with_ruler();
    let _running = cluster.start_all().await;
    let push = cluster.distributor_client();
    let read = cluster.querier_client();
    let native = |samples: &[(i64, f64)]| WriteSeries::new(&[("__name__", "native")], samples);
    let histogram = WriteHistogram { time: now_ms(), sum: 12.5, offset: 1, buckets: vec![2, 0, 4] };
    write_series(&push, WriteSeries { histograms: vec![histogram], ..native(&[]) }).await;
    let found = async || {
        let found = read.get_json("ruled", "/prometheus/api/v1/query", &[("query", "merged")]).await;
        found["data"]["result"].as_array().expect("a result").clone()
    };
    wait_until("the rule is recorded", async || !found().await.is_empty()).await;
    let want = json!({"count": "12", "sum": "25", "buckets": [[0, "1", "2", "4"], [0, "4", "8", "8"]]});
    assert_eq!(found().await[0]["histogram"][1], want);
    cluster.client("ingester-0").flush().await;
    assert_eq!(found().await[0]["histogram"][1], want, "in a segment");
    // The stale marker ends the series long before the lookback would.
    write_series(&push, native(&[(now_ms(), f64::from_bits(STALE_NAN_BITS))])).await;
    wait_until("the series has ended", async || found().await.is_empty()).await;
}

/// Returns the times of all recorded samples, in Unix seconds.
async fn recorded_times(read: &TestClient) -> Vec<f64> {
    let found = read.get_complete("ruled", "/prometheus/api/v1/query", &[("query", "doubled[10m]")]).await;
    let values = found["data"]["result"][0]["values"].as_array().cloned().unwrap_or_default();
    values.iter().map(|value| value[0].as_f64().expect("a time")).collect()
}

/// After a crash of the ruler, the recorded series has a gap no longer than its downtime, and no time has two samples.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_crash_of_the_ruler_leaves_only_a_gap() {
    let cluster = cluster_with_ruler();
    let mut running = cluster.start_all().await;
    let push = cluster.distributor_client();
    let read = cluster.querier_client();
    write_base(&push).await;
    let more_than = async |count: usize| {
        wait_until("the rule is recorded", async || {
            write_base(&push).await;
            recorded_times(&read).await.len() > count
        })
        .await;
    };
    more_than(1).await;
    let mut downtime = Duration::ZERO;
    for _ in 0..3 {
        let begun = Instant::now();
        let before = recorded_times(&read).await.len();
        running.remove("ruler-0").expect("it runs").kill();
        cluster.start(&mut running, "ruler-0");
        more_than(before + 1).await;
        downtime = downtime.max(begun.elapsed());
    }
    // The gap may be one interval longer, since an evaluation may have been due when the ruler was killed.
    let allowed = downtime.as_secs_f64() + 1.0;
    // A ruler that was killed while it made up for missed evaluations leaves the rest to the next one.
    wait_until("no gap is longer than the downtime", async || {
        recorded_times(&read).await.windows(2).all(|pair| pair[1] - pair[0] <= allowed)
    })
    .await;
    let times = recorded_times(&read).await;
    println!("recorded with a downtime of {downtime:.1?}: {times:?}");
    let mut seconds: Vec<i64> = times.iter().map(|time| time.floor() as i64).collect();
    seconds.dedup();
    assert_eq!(seconds.len(), times.len(), "an interval has two samples: {times:?}");
}

/// Kills the leading one of two compactors three times. The other one must take over each time.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_compactor_takes_over_after_a_crash() {
    let mut cluster = new_cluster((Role::Compactor, 2));
    for name in ["compactor-0", "compactor-1"] {
        let at = cluster.member_index(name);
        cluster.write_settings(at, "", crate::compaction::COMPACTOR_SETTINGS);
    }
    let at = cluster.member_index("querier-0");
    cluster.write_settings(at, "", "[querier]\ncatalog_age = \"200ms\"\n");
    let mut running = cluster.start_all().await;
    let mut load = ClusterLoad::start(REPORT_FOLDER, "compactors-die", &cluster).await;
    let leads = async |name: &str| cluster.client(name).read_metric("ouro_compactor_janitor_lease_held").await == 1.0;
    let blocks = async |name: &str| cluster.client(name).read_metric("ouro_compactor_blocks_total").await;
    for _ in 0..3 {
        let mut leader = String::new();
        wait_until("a compactor leads and writes blocks", async || {
            for name in ["compactor-0", "compactor-1"] {
                if leads(name).await {
                    leader = name.to_owned();
                }
            }
            !leader.is_empty() && blocks("compactor-0").await + blocks("compactor-1").await > 0.0
        })
        .await;
        let other = if leader == "compactor-0" { "compactor-1" } else { "compactor-0" };
        load.begin_fault(&format!("{leader} is killed as it merges"));
        running.remove(&leader).expect("it runs").kill();
        wait_until("the other one leads", async || leads(other).await).await;
        let merged = blocks(other).await;
        wait_until("the other one merges", async || blocks(other).await > merged).await;
        cluster.start(&mut running, &leader);
        load.wait_recovered().await;
    }
    load.finish().await.assert_none();
}

/// The compactor deletes orphans, which are objects that the catalog does not name, and no others.
#[tokio::test]
async fn the_compactor_deletes_orphans() {
    let mut cluster = new_cluster((Role::Compactor, 1));
    let at = cluster.member_index("compactor-0");
    cluster.write_settings(at, "", "[compactor]\ninterval = \"500ms\"\ngrace = \"1s\"\n");
    let mut running = cluster.start_all().await;
    let generator = PushGenerator::new("sweep");
    let mut ledger = RowLedger::default();
    ledger.send_many(&cluster.distributor_client(), &generator, 10).await;
    cluster.client("ingester-0").flush().await;
    let catalog = cluster.client("ingester-0").get_json("", "/snapshot", &[]).await["catalog"].take();
    let history = catalog["merges"]["epoch"].as_u64().expect("an epoch") >> 32;
    let shard: ShardId = serde_json::from_value(catalog["shards"][0][0].clone()).expect("a shard was flushed");

    // The name is that of an abandoned flush: the shard has flushed a later range since.
    let name = format!("segments/{shard}/0000000000000000-00000000000000ff-{history:x}00000099.seg");
    let orphan = cluster.objects_folder().join(name);
    std::fs::write(&orphan, "left by a crash").expect("written");
    wait_until("the orphan is deleted", async || !orphan.exists()).await;
    ledger.check_rows(&cluster.querier_client(), "after the orphan was deleted").await;
    assert_eq!(running.remove("compactor-0").expect("it runs").terminate().status.code(), Some(0));
}
