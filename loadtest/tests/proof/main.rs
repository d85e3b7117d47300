//! Tests the load generator with a store that can lose, duplicate or change a row, or become unavailable.

mod cdn;
mod corpus;
#[path = "../../../tests/src/ports.rs"]
mod ports;
mod store;

use loadtest::args::LoadtestArgs;
use std::path::Path;
use std::time::Duration;
use store::{FaultyStore, StoreFault};

/// Runs a command line against the store. Returns whether it succeeded, and the JSON result.
async fn run_loadtest(store: &FaultyStore, dir: &Path, command: &str) -> (bool, serde_json::Value) {
    use clap::Parser;
    let json = dir.join("result.json");
    let text = format!("loadtest {command} --target {} --json {}", store.url, json.display());
    let args = LoadtestArgs::try_parse_from(text.split(' ')).expect("parses");
    let code = loadtest::run_command(args).await.expect("runs");
    let result = serde_json::from_slice(&std::fs::read(json).expect("a result")).expect("is JSON");
    (format!("{code:?}") == format!("{:?}", std::process::ExitCode::SUCCESS), result)
}

const LOGS_COMMAND: &str =
    "logs --tenants 2 --streams 30 --batch 50 --rate 4000 --seed 7 --verify --give-up 60s --limit 120";
const METRICS_COMMAND: &str =
    "metrics --tenants 2 --series 1200 --churn 0.2 --rate 20000 --verify --give-up 60s --samples 3000";

/// Runs a command with this fault, and checks the counts of missing, duplicate, unexpected and changed rows.
async fn check_fault(command: &str, fault: StoreFault, want: [u64; 4]) {
    let store = FaultyStore::start(fault).await;
    let dir = tempfile::tempdir().expect("a folder");
    // On a busy machine, retries after the short timeout would change which push the fault hits.
    let timeout = if matches!(fault, StoreFault::LateAnswer { .. }) { "--timeout 500ms" } else { "--timeout 30s" };
    let rows = if command.starts_with("metrics") { 12_000 } else { 3_000 };
    let (success, result) = run_loadtest(&store, dir.path(), &format!("{command} --rows {rows} {timeout}")).await;
    let found =
        ["missing", "duplicate", "unexpected", "changed"].map(|kind| result["verify"][kind].as_u64().expect("a count"));
    assert_eq!(found, want, "{fault:?}: {result:#}");
    assert_eq!(success, want == [0; 4], "{fault:?}");
    let acked = result["verify"]["acked"].as_u64().expect("a count");
    assert!(acked >= rows && acked == result["rows"].as_u64().expect("a count"), "{result:#}");
    assert!(result["latency_ms"]["p99"].as_f64().expect("a number") > 0.0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn faults_in_logs_are_detected() {
    check_fault(LOGS_COMMAND, StoreFault::None, [0, 0, 0, 0]).await;
    check_fault(LOGS_COMMAND, StoreFault::Lose, [1, 0, 0, 0]).await;
    check_fault(LOGS_COMMAND, StoreFault::Duplicate, [0, 1, 0, 0]).await;
    check_fault(LOGS_COMMAND, StoreFault::Change, [0, 0, 0, 1]).await;
    check_fault(LOGS_COMMAND, StoreFault::AddUnsent, [0, 0, 1, 0]).await;
    check_fault(LOGS_COMMAND, StoreFault::LeakToTenant, [0, 0, 1, 0]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn faults_in_metrics_are_detected() {
    for command in [METRICS_COMMAND.to_owned(), format!("{METRICS_COMMAND} --rw2")] {
        check_fault(&command, StoreFault::None, [0, 0, 0, 0]).await;
        check_fault(&command, StoreFault::Lose, [1, 0, 0, 0]).await;
        check_fault(&command, StoreFault::Duplicate, [0, 1, 0, 0]).await;
        check_fault(&command, StoreFault::Change, [0, 0, 0, 1]).await;
        check_fault(&command, StoreFault::AddUnsent, [0, 0, 1, 0]).await;
    }
    // Tenants are scraped at different times.
    check_fault(METRICS_COMMAND, StoreFault::LeakToTenant, [0, 0, 1, 0]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn faults_in_spans_are_detected() {
    let command = "traces --tenants 2 --lanes 1 --batch 250 --trace-spans 100 --rate 5000 --verify";
    check_fault(command, StoreFault::None, [0, 0, 0, 0]).await;
    check_fault(command, StoreFault::Lose, [1, 0, 0, 0]).await;
    check_fault(command, StoreFault::Duplicate, [0, 1, 0, 0]).await;
    check_fault(command, StoreFault::Change, [0, 0, 0, 1]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pushes_are_retried_while_the_target_is_unavailable() {
    for command in [LOGS_COMMAND, METRICS_COMMAND] {
        // The store drops repeated pushes.
        check_fault(command, StoreFault::Busy { tries: 5 }, [0; 4]).await;
        check_fault(command, StoreFault::LateAnswer { tries: 3 }, [0; 4]).await;
        check_fault(command, StoreFault::CutResponse { tries: 3 }, [0; 4]).await;
    }
}

/// One of two URLs is unreachable, so every other attempt fails.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn urls_are_used_in_turn() {
    let closed_port = ports::free_port();
    for command in [LOGS_COMMAND, METRICS_COMMAND] {
        let store = FaultyStore::start(StoreFault::None).await;
        let dir = tempfile::tempdir().expect("a folder");
        let doors = |flag: &str| format!("--{flag} {} --{flag} http://127.0.0.1:{closed_port}", store.url);
        let command = format!("{command} --for 1s {} {}", doors("push"), doors("query"));
        let (success, result) = run_loadtest(&store, dir.path(), &command).await;
        assert!(success && result["rows"].as_u64() > Some(100), "{result:#}");
        assert!(result["errors"]["cannot connect"]["count"].as_u64() > Some(1), "{result:#}");
        assert!(result["verify"]["read_errors"]["cannot connect"]["count"].as_u64() > Some(1), "{result:#}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rows_without_a_response_may_be_stored() {
    let store = FaultyStore::start(StoreFault::LateAnswer { tries: u32::MAX }).await;
    let dir = tempfile::tempdir().expect("a folder");
    let (success, result) = run_loadtest(
        &store,
        dir.path(),
        &LOGS_COMMAND.replace("--give-up 60s", "--give-up 1s --for 1s --timeout 500ms"),
    )
    .await;
    assert!(!success, "nothing was acknowledged");
    let verify = &result["verify"];
    assert!(verify["maybe"].as_u64() > Some(100), "{result:#}");
    assert_eq!((verify["maybe"].as_u64(), verify["acked"].as_u64()), (verify["maybe_found"].as_u64(), Some(0)));
    assert!(result["errors"]["time-out"]["count"].as_u64() > Some(1), "{result:#}");
    assert!(result["errors"]["given up"]["count"].as_u64() > Some(0), "{result:#}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refused_rows_are_not_expected() {
    let store = FaultyStore::start(StoreFault::Refuse).await;
    let dir = tempfile::tempdir().expect("a folder");
    let (success, result) = run_loadtest(&store, dir.path(), &format!("{LOGS_COMMAND} --rows 1000")).await;
    assert!(!success);
    assert_eq!(result["errors"]["413"]["first"], "the body is too large");
    assert_eq!((result["verify"]["maybe"].as_u64(), result["verify"]["acked"].as_u64()), (Some(0), Some(0)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn saved_runs_are_verified_after_a_restart() {
    for command in [LOGS_COMMAND, METRICS_COMMAND] {
        let mut store = FaultyStore::start(StoreFault::None).await;
        let dir = tempfile::tempdir().expect("a folder");
        let state = dir.path().join("state.json");
        let command = format!("{} --for 3s --save {}", command.replace(" --verify", ""), state.display());
        let (done, restarts) = tokio::join!(run_loadtest(&store, dir.path(), &command), async {
            let restart = store.restarter();
            tokio::time::sleep(Duration::from_secs(1)).await;
            restart.stop();
            tokio::time::sleep(Duration::from_secs(1)).await;
            restart.start().await;
        });
        let () = restarts;
        assert!(done.0, "{:#}", done.1);
        assert!(done.1["errors"].as_object().is_some_and(|errors| !errors.is_empty()), "{:#}", done.1);
        let verify = format!("verify --file {}", state.display());
        let (success, result) = run_loadtest(&store, dir.path(), &verify).await;
        assert!(success, "{result:#}");
        assert_eq!(result["verify"]["acked"], done.1["rows"]);
        store.forget_one();
        let (success, result) = run_loadtest(&store, dir.path(), &verify).await;
        assert!(!success);
        assert_eq!(result["verify"]["missing"], 1);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_scenario_sends_and_verifies_spans() {
    let dir = tempfile::tempdir().expect("a folder");
    let store = FaultyStore::start(StoreFault::None).await;
    let (success, result) = run_loadtest(&store, dir.path(), "run spike --only traces --for 300ms --verify").await;
    assert!(success && result["verify"]["acked"].as_u64() > Some(0), "{result:#}");
}

/// The first answers take longer than the run. A closed loop would send fewer requests, and report the retries' latency.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stalled_target_gets_all_arrivals_and_misses_its_objective() {
    let dir = tempfile::tempdir().expect("a folder");
    let mut requests = Vec::new();
    for (fault, limit, misses) in [(StoreFault::None, "5m", 0), (StoreFault::LateAnswer { tries: 3 }, "500ms", 1)] {
        let command = format!("run community --only logs --for 300ms --timeout 500ms --verify --slo max<{limit}");
        let (success, result) = run_loadtest(&FaultyStore::start(fault).await, dir.path(), &command).await;
        assert_eq!((success, result["missed_objectives"].as_array().map(Vec::len)), (misses == 0, Some(misses)));
        assert!(result["verify"]["acked"].as_u64() > Some(100) && result["verify"]["missing"] == 0, "{result:#}");
        requests.push(result["sources"][0]["requests"].clone());
    }
    assert_eq!(requests[0], requests[1]);
}
