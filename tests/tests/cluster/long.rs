//! Tests that take minutes, under the full load of `loadtest --verify`. They are ignored by default. This runs one of
//! them:
//!
//! ```sh
//! cargo test --release -p ouro-tests --test cluster -- --ignored --nocapture long::store_away_for_ten_minutes
//! ```

use crate::{REPORT_FOLDER, ingester_failures, new_cluster, store_faults_under_load, zone_outage};
use clap::Parser;
use loadtest::args::LoadtestArgs;
use model::Role;
use ouro_tests::cluster_load::ClusterLoad;
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster};
use ouro_tests::s3::S3Fault;
use ouro_tests::zone_networks;
use std::process::ExitCode;
use std::time::Duration;

const TEN_MINUTES: Duration = Duration::from_secs(600);

/// Runs `loadtest --verify` for all signals, with many tenants and through all distributors and queriers. Each signal
/// has its own thread and runtime.
pub struct HeavyLoad(Vec<std::thread::JoinHandle<bool>>);

impl HeavyLoad {
    /// No load, for the short variants of the tests.
    pub fn none() -> HeavyLoad {
        HeavyLoad(Vec::new())
    }

    pub fn start(cluster: &ProcessCluster, period: Duration) -> HeavyLoad {
        let flags = |flag: &str, role| {
            cluster.members_of(role).map(|member| format!(" --{flag} {}", member.url())).collect::<String>()
        };
        let urls = flags("push", Role::Distributor) + &flags("query", Role::Querier);
        let run = |what: &str| {
            let line = format!("loadtest {what} --for {}s --give-up 5m --verify{urls}", period.as_secs());
            println!("{line}");
            let args = LoadtestArgs::try_parse_from(line.split(' ')).expect("a command line");
            std::thread::spawn(move || {
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
                let code = runtime.block_on(loadtest::run_command(args)).expect("rows are read back");
                format!("{code:?}") == format!("{:?}", ExitCode::SUCCESS)
            })
        };
        HeavyLoad(vec![
            run("logs --tenants 20 --streams 50 --rate 4000"),
            run("metrics --tenants 10 --series 2000 --rate 4000"),
            run("traces --tenants 4 --rate 1000 --trace-spans 125"),
        ])
    }

    /// Waits until all rows were pushed and read back. Panics if acked rows are missing or repeated.
    pub async fn finish(self) {
        for run in self.0 {
            let is_ok = tokio::task::spawn_blocking(move || run.join()).await.expect("it is waited for");
            assert!(is_ok.expect("loadtest ends"), "loadtest --verify did not find each acked row once");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes 2 minutes"]
async fn ingesters_stop_for_thirty_seconds() {
    ingester_failures::pause_leaders("long-zombie", Duration::from_secs(30), |cluster| {
        HeavyLoad::start(cluster, Duration::from_secs(100))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes 4 minutes"]
async fn zones_are_cut_off_for_a_minute() {
    let test = zone_outage::cut_off_zones("long-cut-off", Duration::from_secs(60), |cluster| {
        HeavyLoad::start(cluster, Duration::from_secs(200))
    });
    zone_networks::run_in_namespaces("long::zones_are_cut_off_for_a_minute", test).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes 12 minutes"]
async fn store_away_for_ten_minutes() {
    let ways = [("is away", None)];
    store_faults_under_load::fail_store("long-store-away", TEN_MINUTES, &ways, |cluster| {
        HeavyLoad::start(cluster, TEN_MINUTES)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes 12 minutes"]
async fn store_answers_503_for_ten_minutes() {
    let ways = [("answers 503", Some(S3Fault::Unavailable))];
    store_faults_under_load::fail_store("long-store-503", TEN_MINUTES, &ways, |cluster| {
        HeavyLoad::start(cluster, TEN_MINUTES)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes 12 minutes"]
async fn store_hangs_for_ten_minutes() {
    let ways = [("hangs", Some(S3Fault::Hang))];
    store_faults_under_load::fail_store("long-store-hangs", TEN_MINUTES, &ways, |cluster| {
        HeavyLoad::start(cluster, TEN_MINUTES)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes 12 minutes"]
async fn store_times_out_after_success_for_ten_minutes() {
    let ways = [("times out after success", Some(S3Fault::DoneThenHang))];
    store_faults_under_load::fail_store("long-store-time-out", TEN_MINUTES, &ways, |cluster| {
        HeavyLoad::start(cluster, TEN_MINUTES)
    })
    .await;
}

/// Kills each ingester, then each zone, and then deletes the disk of an ingester.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes 3 minutes"]
async fn deaths_under_full_load() {
    let cluster = new_cluster(ClusterSpec { roles: zone_outage::ZONE_ROLES, ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let heavy = HeavyLoad::start(&cluster, Duration::from_secs(120));
    let mut load = ClusterLoad::start(REPORT_FOLDER, "long-deaths", &cluster).await;
    for name in cluster.ingesters() {
        load.begin_fault(&format!("{name} is killed"));
        running.remove(&name).expect("it runs").kill();
        load.wait_recovered().await;
        cluster.start(&mut running, &name);
        cluster.wait_settled(3).await;
    }
    for zone in ["a", "b", "c"] {
        load.begin_fault(&format!("all of zone {zone} is killed"));
        let names = cluster.names_in_zone(zone);
        let dead: Vec<_> = names.iter().map(|name| running.remove(name).expect("it runs")).collect();
        dead.into_iter().for_each(|process| drop(process.kill()));
        load.wait_recovered().await;
        names.iter().for_each(|name| cluster.start(&mut running, name));
        cluster.wait_settled(3).await;
    }
    load.begin_fault("ingester-2 loses its disk");
    running.remove("ingester-2").expect("it runs").kill();
    std::fs::remove_dir_all(cluster.data_folder("ingester-2")).expect("removed");
    load.wait_recovered().await;
    cluster.start(&mut running, "ingester-2");
    cluster.wait_settled(3).await;
    heavy.finish().await;
    load.finish().await;
}
