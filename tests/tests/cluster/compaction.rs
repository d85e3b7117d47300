//! Compaction while queries run, and while compactors crash or pause: each acked row must be readable exactly once.

use crate::SINGLE_SHARDS;
use crate::object_tools::run_client;
use model::{Role, Signal};
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{LOKI_PUSH_PATH, PushGenerator, RowLedger, now_ms, read_lines, read_samples};
use ouro_tests::process::{ProgramHome, TestProcess};
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster, RunningMembers};
use ouro_tests::stored_rows::{count_stored_rows, list_pushed_parts};
use std::path::{Path, PathBuf};

/// Merges segments right after their flush, and deletes replaced objects after a few seconds. So queries meet every
/// step of a merge, without long grace periods that would hide errors.
pub const COMPACTOR_SETTINGS: &str = r#"
[compactor]
interval = "200ms"
segment_age = "0s"
window = "4s"
fan_in = 3
grace = "6s"
lease = "1s"
"#;
pub const QUERIER_SETTINGS: &str = "[querier]\ncatalog_age = \"200ms\"\n";

fn new_home() -> ProgramHome {
    crate::new_home(&format!("{COMPACTOR_SETTINGS}{QUERIER_SETTINGS}"))
}

/// Returns all objects below a folder. Leaves out names with `#`, which are unfinished writes of a crashed process.
pub fn object_files(folder: &Path) -> Vec<PathBuf> {
    let Ok(entries) = std::fs::read_dir(folder) else { return Vec::new() };
    let paths = entries.filter_map(|entry| Some(entry.ok()?.path()));
    let all = paths.flat_map(|path| if path.is_dir() { object_files(&path) } else { vec![path] });
    all.filter(|path| !path.to_string_lossy().contains('#')).collect()
}

pub fn has_text(folder: &Path, text: &str) -> bool {
    object_files(folder).iter().any(|file| std::fs::read_to_string(file).is_ok_and(|own| own.contains(text)))
}

/// Waits until the catalog has no segments, and the object store has no other objects than the catalog's blocks.
pub async fn wait_all_merged(client: &TestClient, objects: &Path) {
    wait_until("all segments are merged and deleted", async || {
        let segments = client.read_metric("ouro_compactor_objects{kind=\"segment\"}").await;
        let blocks = client.read_metric("ouro_compactor_objects{kind=\"block\"}").await;
        let found = [object_files(&objects.join("segments")), object_files(&objects.join("blocks"))].concat();
        println!("catalog: {segments} segments, {blocks} blocks; object store: {} objects", found.len());
        segments == 0.0 && blocks > 0.0 && found.len() as f64 == blocks
    })
    .await;
}

pub async fn has_merged_block(client: &TestClient, tenant: &str, signal: Signal) -> bool {
    list_pushed_parts(client, tenant, signal).await.iter().any(|part| part.object.starts_with("blocks/"))
}

/// Pushes rows of three tenants, and flushes them.
async fn write_segment(ledger: &mut RowLedger, generators: &[PushGenerator; 3], client: &TestClient) {
    for generator in generators {
        ledger.send_many(client, generator, 2).await;
    }
    client.flush().await;
}

fn generators(name: &str) -> [PushGenerator; 3] {
    ["a", "b*(c)", "d"].map(|tenant| PushGenerator::new(&format!("{name}-{tenant}")))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn queries_during_merges_see_each_row_once() {
    let settings = format!("{COMPACTOR_SETTINGS}{QUERIER_SETTINGS}").replace("\"200ms\"", "\"10ms\"");
    // No compactor has to take over here. On a slow disk, renewals take too long for a short lease.
    let home = crate::new_home(&settings.replace("lease = \"1s\"", "lease = \"1m\""));
    let generators = generators("merge");
    let mut ledger = RowLedger::default();
    let process = home.start();
    let client = process.client();
    // Constant flushes and merges move rows while queries read heads first and objects later.
    let flushes = {
        let client = client.clone();
        tokio::spawn(async move {
            loop {
                client.flush().await;
            }
        })
    };
    for round in 0..30 {
        for generator in &generators {
            ledger.send_many(&client, generator, 2).await;
        }
        ledger.check_rows(&client, &format!("round {round}")).await;
    }
    flushes.abort();
    client.flush().await;
    let jobs = client.read_metric("ouro_compactor_jobs_total").await;
    assert!(jobs >= 4.0, "only {jobs} merges ran during the queries");
    wait_until("the last window is over", async || {
        ledger.check_rows(&client, "while the rest is merged").await;
        client.read_metric("ouro_compactor_objects{kind=\"segment\"}").await == 0.0
    })
    .await;
    wait_all_merged(&client, &home.data().join("objects")).await;
    ledger.check_rows(&client, "all merged").await;
    let rewritten = client.read_metric("ouro_compactor_rows_total").await;
    // Each row is rewritten a few times. On slow machines it is more, since more windows pass.
    let limit = 6.0 * client.read_metric("ouro_flush_rows_total").await;
    assert!(rewritten <= limit, "{rewritten} rows were rewritten; the limit is {limit}");
    process.kill();

    let process = home.start();
    ledger.check_rows(&process.client(), "all merged, and started again").await;
    write_segment(&mut ledger, &generators, &process.client()).await;
    ledger.check_rows(&process.client(), "with new segments beside blocks").await;
}

/// A flush hangs after its segment is in the catalog, and the segment is merged before the head drops its rows. Queries
/// must wait for the flush, and not return rows of both the head and the block.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_merge_during_a_flush_duplicates_no_row() {
    let settings = format!("{SINGLE_SHARDS}{COMPACTOR_SETTINGS}{QUERIER_SETTINGS}").replace("\"200ms\"", "\"10ms\"");
    let home = crate::new_home(&settings.replace("\"4s\"", "\"20ms\""));
    let generator = PushGenerator::new("overtake");
    let mut ledger = RowLedger::default();
    let process = home.start_with_failpoints("flush::after_catalog=1*sleep(1200)");
    let client = process.client();
    ledger.send_many(&client, &generator, 4).await;
    client.begin_flush().await;
    wait_until("both signals are flushed and merged", async || {
        ledger.check_rows(&client, "while a flush hangs").await;
        client.read_metric("ouro_flush_segments_total").await >= 2.0
            && has_merged_block(&client, "overtake", Signal::Logs).await
            && has_merged_block(&client, "overtake", Signal::Metrics).await
    })
    .await;
    ledger.check_rows(&client, "after the flush").await;
}

async fn crash_in_merge(point: &str) {
    let home = new_home();
    let generators = generators("die");
    let mut ledger = RowLedger::default();
    for skip in [0, 2] {
        let mut process = home.start_with_failpoints(&format!("{point}={skip}*off->panic"));
        // The process may crash during a push. Rows without an ack may be stored or not.
        for _ in 0..400 {
            for generator in &generators {
                let push = generator.next_push();
                ledger.try_send(&process.client(), &push).await;
            }
            drop(process.client().try_flush().await);
            if !process.is_running() {
                break;
            }
        }
        let end = process.wait();
        assert!(!end.status.success() && end.stderr.contains(point), "{point}: {end:?}");
    }
    let process = home.start();
    ledger.check_rows(&process.client(), &format!("after {point}")).await;
    write_segment(&mut ledger, &generators, &process.client()).await;
    wait_all_merged(&process.client(), &home.data().join("objects")).await;
    ledger.check_rows(&process.client(), &format!("after {point}, all merged")).await;
}

macro_rules! crash_tests {
    ($($name:ident: $point:literal,)*) => { $(
        #[tokio::test]
        async fn $name() {
            crash_in_merge($point).await;
        }
    )* };
}

crash_tests! {
    before_a_block_is_uploaded: "compact::before_upload",
    after_a_block_is_uploaded: "compact::after_upload",
    before_the_catalog_is_updated: "compact::before_replace",
    after_the_catalog_is_updated: "compact::after_replace",
    after_an_object_is_deleted: "compact::after_delete",
}

/// A changed retention applies to queries at once, and later to the object store.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_changed_retention_applies_without_a_restart() {
    let mut home = new_home();
    let mut kept = RowLedger::default();
    let short = PushGenerator::new("short");
    let long = PushGenerator::new("long");
    let process = home.start();
    let client = process.client();
    for _ in 0..4 {
        for _ in 0..4 {
            let push = short.next_push();
            assert_eq!(push.send(&client).await.expect("an answer").status, 204);
            if !push.is_logs() {
                kept.record_acked(&push);
            }
        }
        kept.send_many(&client, &long, 4).await;
        client.flush().await;
    }
    let span = (short.base_ms, short.base_ms + 1000);
    let lines = async || read_lines(&client, "short", (span.0 * 1_000_000, span.1 * 1_000_000)).await.len();
    assert_eq!(lines().await, 8 * 12);
    let both = format!("{COMPACTOR_SETTINGS}{QUERIER_SETTINGS}");
    // An invalid settings file is logged and changes nothing.
    home.write_test_settings(&format!("{both}[tenants.short]\nretention = {{ logs = \"soon\" }}\n"));
    wait_until("the error is logged", async || process.stderr().contains("earlier settings stay in effect")).await;
    assert!(process.stderr().contains("soon"), "{}", process.stderr());
    assert_eq!(lines().await, 8 * 12);

    home.write_test_settings(&format!("{both}[tenants.short]\nretention = {{ logs = \"10m\" }}\n"));
    wait_until("queries return no expired lines", async || lines().await == 0).await;
    kept.check_rows(&client, "with a shorter retention").await;
    let objects = home.data().join("objects");
    wait_all_merged(&client, &objects).await;
    kept.check_rows(&client, "with a shorter retention, all merged").await;
    run_client(&["compactor", "expired", "--confirm", "--of", "short", "--address", &process.url]).expect("confirmed");
    let left = |folder: &str| object_files(&objects.join("blocks").join(folder)).len();
    wait_until("the blocks of expired lines are deleted", async || left("short/logs") == 0).await;
    assert!(left("short/metrics") > 0 && left("long/logs") > 0, "{:?}", object_files(&objects));

    home.write_test_settings(&both);
    wait_until("the limit is gone", async || process.stderr().contains("tenants.short.retention: nothing")).await;
    assert_eq!(lines().await, 0, "deleted lines do not come back");
    assert_eq!(read_samples(&client, "short", span).await.len(), 8 * 5);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_misspelt_tenant_loses_no_rows_in_merges_or_restarts() {
    let settings = |name: &str| {
        format!(
            "{COMPACTOR_SETTINGS}{QUERIER_SETTINGS}[limits]\nretention = {{ logs = '6m', metrics = '6m' }}\n\
             [tenants.{name}]\nretention = {{ logs = '180d', metrics = '180d' }}\n"
        )
    };
    let mut home = crate::new_home(&settings("shop"));
    let mut ledger = RowLedger::default();
    let objects = home.data().join("objects");
    let process = home.start();
    wait_until("the retention is recorded", async || {
        !object_files(&objects.join("control/state/retention_ledger")).is_empty()
    })
    .await;
    ledger.send_many(&process.client(), &PushGenerator::new("shop"), 4).await;
    process.kill();

    home.write_test_settings(&settings("shpo"));
    let process = home.start();
    process.client().flush().await;
    wait_all_merged(&process.client(), &objects).await;
    let listed = run_client(&["compactor", "expired", "--address", &process.url]).expect("a list");
    assert!(listed.contains("retention 6m was 180d"), "{listed}");
    let (Ok(found) | Err(found)) = run_client(&["doctor", "--address", &process.url]);
    assert!(found.contains("about to be destroyed") && found.contains("tenants.shpo"), "{found}");
    process.kill();

    home.write_test_settings(&settings("shop"));
    let process = home.start();
    ledger.check_rows(&process.client(), "after the correction").await;
    assert_eq!(process.client().get_text("/compactor/held").await, "[]");
}

fn keeps_bucket(process: &TestProcess) -> bool {
    let log = process.stderr();
    log.matches("bucket maintenance started").count() > log.matches("bucket maintenance stopped").count()
}

const COMPACTORS: [&str; 2] = ["compactor-0", "compactor-1"];

fn cluster_with_compactors() -> ProcessCluster {
    let roles = &[(Role::Ingester, 1), (Role::Distributor, 1), (Role::Querier, 1), (Role::Compactor, 2)];
    let shape = ClusterSpec { roles, placement: "replicas = 1", ..ClusterSpec::default() };
    let mut cluster = ProcessCluster::new(env!("CARGO_BIN_EXE_ouro-under-test"), shape);
    cluster.write_settings(cluster.member_index("querier-0"), "", QUERIER_SETTINGS);
    COMPACTORS.iter().for_each(|name| cluster.write_settings(cluster.member_index(name), "", COMPACTOR_SETTINGS));
    cluster
}

/// Two compactors merge in parallel. One of them pauses in each merge for longer than its lease, so the other takes the
/// merge over, and the result of the first one is discarded.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_merge_moves_to_another_compactor_when_its_lease_expires() {
    let cluster = cluster_with_compactors();
    let mut running = cluster.start_all().await;
    let push = cluster.distributor_client();
    let read = cluster.querier_client();
    let generator = PushGenerator::new("side");
    let mut ledger = RowLedger::default();
    let flush = cluster.client("ingester-0");
    let mut both = async |running: &RunningMembers, what: &str, said: [&str; 2]| {
        wait_until(what, async || {
            ledger.send_many(&push, &generator, 2).await;
            flush.flush().await;
            ledger.check_rows(&read, what).await;
            COMPACTORS.iter().zip(said).all(|(name, said)| running[*name].stderr().contains(said))
        })
        .await;
    };
    both(&running, "both merge", [" merged "; 2]).await;
    cluster.stop(&mut running, COMPACTORS[0]);
    cluster.start_with(&mut running, COMPACTORS[0], "compact::before_replace=sleep(2500)");
    let said = ["merge stopped, its lease was lost", "lease of a failed compactor ended"];
    both(&running, "one takes over from the other", said).await;
    cluster.stop(&mut running, COMPACTORS[0]);
    cluster.start(&mut running, COMPACTORS[0]);
    both(&running, "both merge again", [" merged "; 2]).await;
    COMPACTORS.iter().for_each(|name| cluster.stop(&mut running, name));
}

/// Only one of two compactors does the bucket maintenance. When it crashes or pauses, the other takes over, and a
/// paused one notices that.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bucket_maintenance_moves_to_another_compactor() {
    let cluster = cluster_with_compactors();
    let names = COMPACTORS;
    let mut running = cluster.start_all().await;
    let push = cluster.distributor_client();
    let read = cluster.querier_client();
    let generator = PushGenerator::new("two");
    let mut ledger = RowLedger::default();
    // Queriers write blocks of metrics too.
    let blocks = cluster.objects_folder().join("blocks/two/logs");
    let mut merged = Vec::new();
    for round in 0..3 {
        wait_until("one compactor does the bucket maintenance", async || {
            names.iter().filter(|name| keeps_bucket(&running[**name])).count() == 1
        })
        .await;
        wait_until("rows are merged", async || {
            ledger.send_many(&push, &generator, 4).await;
            ledger.check_rows(&read, &format!("round {round}")).await;
            object_files(&blocks).iter().any(|block| !merged.contains(block))
        })
        .await;
        let leader = usize::from(keeps_bucket(&running[names[1]]));
        let other = names[1 - leader];
        let leader = names[leader];
        if round == 1 {
            running[leader].pause();
            wait_until("the other one takes over", async || keeps_bucket(&running[other])).await;
            ledger.send_many(&push, &generator, 4).await;
            running[leader].resume();
            wait_until("the first one notices that", async || !keeps_bucket(&running[leader])).await;
            ledger.check_rows(&read, "after one was paused").await;
        }
        running.remove(leader).expect("it runs").kill();
        merged = object_files(&blocks);
        cluster.start(&mut running, leader);
    }
    ledger.check_rows(&read, "at the end").await;
    for name in names {
        let end = running.remove(name).expect("it runs").terminate();
        assert_eq!(end.status.code(), Some(0), "{}", end.stderr);
    }
}

/// Lines that match a selector can have a shorter retention. They are hidden at once, and deleted later.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_selector_has_a_shorter_retention() {
    let mut home = new_home();
    let process = home.start();
    let client = process.client();
    let old = (now_ms() - 600_000) * 1_000_000;
    for batch in 0..4 {
        let of = |app: &str| {
            let lines: Vec<_> =
                (0..5).map(|n| serde_json::json!([(old + batch * 10 + n).to_string(), format!("line {n}")])).collect();
            serde_json::json!({"stream": {"app": app}, "values": lines})
        };
        let body = serde_json::json!({"streams": [of("debug"), of("audit")]}).to_string();
        let headers = [("content-type", "application/json"), ("x-scope-orgid", "short")];
        client.send("POST", LOKI_PUSH_PATH, &headers, body).await.expect("an answer").assert_status("lines", 204, &[]);
        client.flush().await;
    }
    let count = async |app: &str| {
        let query = format!("sum(count_over_time({{app=\"{app}\"}}[1h]))");
        let found = client.get_complete("short", "/loki/api/v1/query", &[("query", &query)]).await;
        found["data"]["result"][0]["value"][1].as_str().unwrap_or("0").to_owned()
    };
    assert_eq!((count("debug").await, count("audit").await), ("20".into(), "20".into()));
    let both = format!("{COMPACTOR_SETTINGS}{QUERIER_SETTINGS}");
    let shorter = |selector: &str| {
        format!("{both}[tenants.short]\nretention = {{ shorter = [{{ logs = '{selector}', keep = \"5m\" }}] }}\n")
    };
    home.write_test_settings(&shorter("{app=}"));
    wait_until("the error is logged", async || process.stderr().contains("tenants.short.retention.shorter")).await;
    assert_eq!(count("debug").await, "20");

    home.write_test_settings(&shorter("{app=\"debug\"}"));
    wait_until("queries do not return them", async || count("debug").await == "0").await;
    assert_eq!(count("audit").await, "20");
    let objects = home.data().join("objects");
    wait_all_merged(&client, &objects).await;
    let confirm = ["compactor", "expired", "--confirm", "--address", &process.url];
    run_client(&confirm).expect_err("names no tenant");
    let confirmed = run_client(&[&confirm[..], &["--of", "short"]].concat()).expect("confirmed");
    assert!(confirmed.contains("keep 5m is new"), "{confirmed}");
    wait_until("they are deleted", async || count_stored_rows(&client, "short", Signal::Logs).await == 20).await;
    home.write_test_settings(&both);
    wait_until("the limit is gone", async || process.stderr().contains("tenants.short.retention: nothing")).await;
    assert_eq!((count("debug").await, count("audit").await), ("0".into(), "20".into()));
}

/// Before the inputs of a merge are deleted, its blocks are read back. Damaged and lost ones are rebuilt.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damaged_blocks_are_rebuilt() {
    // These settings cause one merge of three flushes of two shards, and no other.
    let settings = COMPACTOR_SETTINGS.replace("\"4s\"", "\"1h\"").replace("\"6s\"", "\"8s\"").replace("= 3", "= 6");
    // Ouro's own rows would add segments, and no merge joins segments that the figures have counted with others.
    let turned_off = "observe.enabled = false\nweb.usage_by_application = false\n";
    let home = crate::new_home(&format!("{turned_off}{settings}{QUERIER_SETTINGS}"));
    let generators = generators("mend");
    let mut ledger = RowLedger::default();
    let process = home.start();
    let client = process.client();
    for _ in 0..3 {
        write_segment(&mut ledger, &generators, &client).await;
    }
    let objects = home.data().join("objects");
    let blocks = async || client.read_metric("ouro_compactor_objects{kind=\"block\"}").await as usize;
    wait_until("all is merged", async || blocks().await == 6).await;
    let old = object_files(&objects.join("blocks"));
    let (first, rest) = old.split_first().expect("blocks");
    std::fs::remove_file(first).expect("deleted");
    for block in rest.iter().step_by(2) {
        let mut data = std::fs::read(block).expect("read");
        let middle = data.len() / 2;
        data[middle] ^= 1;
        std::fs::write(block, data).expect("written");
    }
    let mended = 1 + rest.len().div_ceil(2);
    wait_until("they are rebuilt", async || {
        client.read_metric("ouro_compactor_repaired_blocks_total").await as usize == mended
    })
    .await;
    wait_all_merged(&client, &objects).await;
    ledger.check_rows(&client, "after they were damaged").await;
    let whole = crate::object_tools::run_client(&["verify", "--data", home.data().to_str().expect("a name")])
        .expect("all are whole");
    assert!(whole.contains("6 of 6 objects are whole"), "{whole}");
}
