//! Installations that meet the bucket of another one, or one without their objects.

use crate::compaction::{COMPACTOR_SETTINGS, object_files};
use crate::object_tools::{run_client, start_client};
use crate::{new_cluster, new_home};
use model::Role;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{PushGenerator, RowLedger};
use ouro_tests::ports::free_port;
use ouro_tests::process::{ProgramHome, TestProcess};
use ouro_tests::process_cluster::ClusterSpec;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Child;
use tempfile::TempDir;

const FAULT: &str = "bucket_owner";

/// A single process that is not expected to become ready. Dropping it kills it.
pub struct WaitingProcess {
    child: Child,
    pub client: TestClient,
}

impl WaitingProcess {
    pub fn start(home: &ProgramHome) -> WaitingProcess {
        let listen = format!("127.0.0.1:{}", free_port());
        let config = home.settings_path();
        let child = start_client(&["--data", text(home.data()), "--config", text(&config), "--listen", &listen]);
        WaitingProcess { child, client: TestClient::new(&format!("http://{listen}")) }
    }
}

impl Drop for WaitingProcess {
    fn drop(&mut self) {
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}

/// A single process with the rows that it has acknowledged.
struct TestInstallation {
    home: ProgramHome,
    generator: PushGenerator,
    ledger: RowLedger,
}

impl TestInstallation {
    fn new(tenant: &str) -> TestInstallation {
        TestInstallation { home: new_home(""), generator: PushGenerator::new(tenant), ledger: RowLedger::default() }
    }

    fn use_bucket(&mut self, bucket: &TempDir, settings: &str) -> &ProgramHome {
        let objects = format!("[objects]\n{}[ingester.flush]\nretry = \"200ms\"\n", objects_table(bucket.path()));
        self.home.write_test_settings(&format!("{objects}{settings}"));
        &self.home
    }

    /// Starts with a compactor that merges and deletes at once.
    fn start(&mut self, bucket: &TempDir) -> TestProcess {
        self.use_bucket(bucket, &COMPACTOR_SETTINGS.replace("\"6s\"", "\"1s\"")).start()
    }

    async fn push(&mut self, process: &TestProcess) {
        self.ledger.send_many(&process.client(), &self.generator, 4).await;
    }

    /// Starts with a compactor that does nothing, and stores rows.
    async fn fill(&mut self, bucket: &TempDir, flushes: usize) -> TestProcess {
        // Tests count its objects, and require that its bucket stays unchanged while it runs.
        let turned_off = "[observe]\nenabled = false\n[web]\nusage_by_application = false\n";
        let process = self.use_bucket(bucket, turned_off).start();
        wait_until("the state is copied", async || bucket.path().join("alerting/documents.json").exists()).await;
        for _ in 0..flushes {
            self.push(&process).await;
            process.client().flush().await;
        }
        process
    }

    /// Checks that the process reports the conflict, accepts rows, and neither flushes nor compacts.
    async fn check_refused(&mut self, process: &TestProcess, conflict: &str) {
        process.wait_fault(FAULT, conflict).await;
        self.push(process).await;
        process.client().try_flush().await.expect("an answer").assert_status("a flush", 503, &[conflict]);
    }

    async fn check_works(&mut self, process: &TestProcess, when: &str) {
        self.push(process).await;
        process.client().flush().await;
        process.wait_fault_cleared(FAULT).await;
        self.ledger.check_rows(&process.client(), when).await;
    }
}

fn text(path: &Path) -> &str {
    path.to_str().expect("UTF-8")
}

fn new_bucket() -> TempDir {
    tempfile::tempdir().expect("a folder")
}

fn objects_table(bucket: &Path) -> String {
    format!("url = \"file://{}\"\n", bucket.display())
}

fn read_owner(bucket: &Path) -> String {
    let marker = fs::read(bucket.join("control/owner.json")).expect("a marker");
    let marker: serde_json::Value = serde_json::from_slice(&marker).expect("JSON");
    marker["installation"].as_str().expect("an id").to_owned()
}

/// All objects but the challenges to the owner and its answers.
fn read_objects(bucket: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let files = object_files(bucket).into_iter().filter(|path| !path.starts_with(bucket.join("control/challenges")));
    files.map(|path| (path.clone(), fs::read(path).expect("read"))).collect()
}

fn check_unchanged(bucket: &Path, before: &BTreeMap<PathBuf, Vec<u8>>, when: &str) {
    let after = read_objects(bucket);
    let changed: Vec<_> =
        before.keys().chain(after.keys()).filter(|path| before.get(*path) != after.get(*path)).collect();
    assert!(changed.is_empty(), "{when}: {changed:?}");
}

fn adopt(process: &TestProcess) -> Result<String, String> {
    run_client(&["catalog", "adopt", "--force", "--address", &process.url])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_bucket_is_left_alone_until_the_url_is_corrected() {
    let [first_bucket, second_bucket, empty, unmarked, copy] = [(); 5].map(|()| new_bucket());
    let [mut first, mut second] = ["first", "second"].map(TestInstallation::new);
    let owner = first.fill(&first_bucket, 1).await;
    second.fill(&second_bucket, 3).await.kill();
    // This is how older versions leave a bucket.
    TestInstallation::new("older").fill(&unmarked, 3).await.kill();
    fs::remove_dir_all(unmarked.path().join("control")).expect("removed");

    let ids = [&first_bucket, &second_bucket].map(|bucket| read_owner(bucket.path()));
    let foreign = format!("belongs to installation {}. This is installation {}", ids[0], ids[1]);
    for (bucket, conflict) in [(&first_bucket, &*foreign), (&empty, "lacks 6 of the 6 objects"), (&unmarked, "")] {
        let before = read_objects(bucket.path());
        let process = second.start(bucket);
        second.check_refused(&process, &format!("{} {conflict}", text(bucket.path()))).await;
        wait_until("the compactor has tried", async || process.stderr().contains("bucket maintenance failed")).await;
        if *conflict == foreign {
            assert!(adopt(&process).expect_err("the owner runs").contains("was seen running"));
        }
        check_unchanged(bucket.path(), &before, conflict);
    }
    first.check_works(&owner, "in the first installation").await;
    let process = second.start(&second_bucket);
    second.check_works(&process, "with the right URL").await;
    process.kill();
    fs::rename(second_bucket.path(), copy.path()).expect("moved");
    let process = second.start(&copy);
    second.check_works(&process, "after the bucket has moved").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_installation_replaces_only_an_owner_that_is_silent() {
    let bucket = new_bucket();
    let [mut old, mut new] = ["old", "new"].map(TestInstallation::new);
    let former = old.fill(&bucket, 2).await;
    let before = read_objects(bucket.path());
    let running = format!("belongs to installation {}, which was seen running", read_owner(bucket.path()));
    WaitingProcess::start(new.use_bucket(&bucket, "")).client.wait_readiness(503, &running).await;
    let objects = Some(objects_table(bucket.path()));
    let cluster = new_cluster(ClusterSpec { roles: &[(Role::Ingester, 1)], objects, ..ClusterSpec::default() });
    let child = start_client(&["run", "ingester", "--config", text(&cluster.settings_path("ingester-0"))]);
    let ingester = WaitingProcess { child, client: cluster.client("ingester-0") };
    ingester.client.wait_readiness(503, &running).await;
    drop(ingester);
    check_unchanged(bucket.path(), &before, "while the owner runs");

    former.pause();
    let successor = new.fill(&bucket, 1).await;
    old.ledger.check_rows(&successor.client(), "after the takeover").await;
    // It is about to copy its catalog, and every change must be the former owner's.
    successor.pause();
    let before = read_objects(bucket.path());
    former.resume();
    old.check_refused(&former, &format!("belongs to installation {}", read_owner(bucket.path()))).await;
    check_unchanged(bucket.path(), &before, "after the takeover");

    successor.kill();
    assert!(adopt(&former).expect("the successor has stopped").contains("now belongs to this installation"));
    old.check_works(&former, "after it has taken the bucket back").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_operator_accepts_the_loss_of_objects() {
    let bucket = new_bucket();
    let mut installation = TestInstallation::new("lost");
    installation.fill(&bucket, 2).await.kill();
    fs::remove_dir_all(bucket.path().join("segments")).expect("lost");
    let process = installation.start(&bucket);
    installation.check_refused(&process, "lacks 4 of the 4 objects").await;
    run_client(&["catalog", "adopt", "--address", &process.url]).expect_err("it needs --force");
    adopt(&process).expect("adopted");
    process.kill();
    installation.fill(&bucket, 1).await.wait_fault_cleared(FAULT).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_claim_survives_a_crash_and_the_loss_of_the_marker() {
    let bucket = new_bucket();
    let mut installation = TestInstallation::new("claim");
    assert!(installation.use_bucket(&bucket, "").try_start("claim::before_marker=panic").is_err());
    let process = installation.fill(&bucket, 1).await;
    let owner = read_owner(bucket.path());
    let marker = bucket.path().join("control/owner.json");
    fs::remove_file(&marker).expect("removed");
    wait_until("the marker is back", async || marker.exists()).await;
    assert_eq!(read_owner(bucket.path()), owner);
    installation.check_works(&process, "with a new marker").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_members_of_a_cluster_that_was_declared_lost_stop_writing() {
    let roles = &[(Role::Ingester, 1), (Role::Querier, 1), (Role::Compactor, 1)];
    let placement = "replicas = 1\ninterval = \"200ms\"";
    let cluster = new_cluster(ClusterSpec { roles, placement, ..ClusterSpec::default() });
    let running = cluster.start_all().await;
    let save_dashboard = async |title: &str| {
        let path = "/api/v1/ouro/dashboards/shop";
        let body = format!(r#"{{"title": "{title}", "panels": []}}"#);
        cluster.querier_client().send("PUT", path, &[("x-scope-orgid", "team")], body).await.expect("an answer")
    };
    assert!(save_dashboard("Shop").await.status < 300);
    run_client(&["catalog", "rebuild", "--lost", "--config", text(&cluster.settings_path("ingester-0"))])
        .expect("done");
    save_dashboard("Changed").await.assert_status("a dashboard", 503, &["object store"]);
    // Rulers do not use the bucket.
    for name in ["ingester-0", "querier-0", "compactor-0"] {
        running[name].wait_fault(FAULT, "ouro catalog rebuild --lost").await;
    }
    adopt(&running["ingester-0"]).expect("adopted");
    assert!(save_dashboard("Adopted").await.status < 300);
}
