//! Backup and restore: both are killed halfway, and the compactor deletes what a backup is about to copy.

use crate::compaction::{COMPACTOR_SETTINGS, object_files};
use crate::object_tools::{run_client, start_client, wait_client};
use crate::objectives::{OBJECTIVES_PATH, SHOP_OBJECTIVE};
use crate::status_pages::{PAGE_API, page_of};
use crate::store_outage::s3_settings;
use crate::{PROGRAM, new_home};
use model::Role;
use ouro_tests::access::{admin_token, cluster_with_tokens, create_token, revoke_token};
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{PushGenerator, RowLedger};
use ouro_tests::s3::{FaultRule, S3Fault, S3Server};
use std::fs;
use std::path::Path;
use std::process::Child;

const ROLES: &[(Role, usize)] =
    &[(Role::Ingester, 3), (Role::Distributor, 1), (Role::Querier, 1), (Role::Compactor, 1)];
const DASHBOARD_PATH: &str = "/api/v1/ouro/dashboards/shop";
const LARGE_CATALOG_BLOCKS: usize = 40_000;
const GROUPS_PATH: &str = "/api/v1/ouro/groups";

fn text(path: &Path) -> &str {
    path.to_str().expect("UTF-8")
}

fn assert_fails(args: &[&str], words: &str) {
    let error = run_client(args).expect_err("it fails");
    assert!(error.contains(words), "{error}");
}

async fn put(client: &TestClient, path: &str, body: &'static str) {
    let answer = client.send("PUT", path, &[], body).await.expect("an answer");
    assert!(answer.status < 300, "{}", answer.text);
}

/// Starts a command, and returns when it has transferred one object and hangs at further ones.
async fn start_until_stuck(s3: &S3Server, method: &str, args: &[&str]) -> Child {
    s3.heal();
    s3.take_requests();
    s3.inject(FaultRule::for_method(method, S3Fault::Hang).containing("/backups/backup-objects/").after(1));
    let child = start_client(args);
    let mut transfers = 0;
    wait_until("the command hangs", async || {
        transfers += s3.take_requests().iter().filter(|request| request.path.contains("backup-objects/")).count();
        transfers > 1
    })
    .await;
    child
}

fn kill(mut child: Child) {
    child.kill().and_then(|()| child.wait()).expect("killed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_comes_back_with_rows_tokens_and_dashboards() {
    let s3 = S3Server::start();
    let folder = tempfile::tempdir().expect("a folder");
    let [options, token_file] = ["repository.toml", "token"].map(|name| folder.path().join(name));
    fs::write(&options, s3_settings(&s3).replace("\"2s\"", "\"2m\"")).expect("written");
    let repository = ["s3://ouro/backups", "--repository-config", text(&options)];

    let mut old = cluster_with_tokens(PROGRAM, ROLES);
    let new = cluster_with_tokens(PROGRAM, ROLES);
    let mut running = old.start_all().await;
    let admin = admin_token(&old.data_folder("ingester-0")).await;
    fs::write(&token_file, &admin).expect("written");
    let operator = old.client("ingester-0").with_token(&admin);
    let token = create_token(&operator, "team", &["read", "write", "manage"], None).await;
    let revoked = create_token(&operator, "team", &["read"], None).await;
    revoke_token(&operator, &revoked).await;
    put(&operator, &format!("{GROUPS_PATH}/on-call"), r#"{"admin": true}"#).await;
    put(&old.querier_client().with_token(&token), DASHBOARD_PATH, r#"{"title": "Shop", "panels": []}"#).await;
    let saved = old.querier_client().with_token(&token).send("POST", OBJECTIVES_PATH, &[], SHOP_OBJECTIVE).await;
    saved.expect("an answer").assert_status("an objective", 204, &[]);
    let saved =
        old.querier_client().with_token(&token).send("PUT", PAGE_API, &[], page_of(&["team"]).to_string()).await;
    saved.expect("an answer").assert_status("a status page", 204, &[]);
    let generator = PushGenerator::new("team");
    let mut ledger = RowLedger::default();
    for _ in 0..6 {
        operator.flush().await;
        ledger.send_many(&old.distributor_client().with_token(&token), &generator, 2).await;
    }

    let source = old.settings_path("ingester-0");
    let target = new.settings_path("ingester-0");
    let address = old.member("ingester-1").url();
    let server = ["--config", text(&source), "--address", &address, "--token-file", text(&token_file)];
    let backup = [&["backup"][..], &repository, &server].concat();
    let restore = [&["restore"][..], &repository, &["--config", text(&target)]].concat();
    kill(start_until_stuck(&s3, "PUT", &backup).await);
    assert_fails(&restore, "no complete backup");

    let overtaken = start_until_stuck(&s3, "PUT", &backup).await;
    old.stop(&mut running, "compactor-0");
    let hasty = COMPACTOR_SETTINGS.replace("\"6s\"", "\"1s\"").replace("\"4s\"", "\"1s\"");
    old.write_settings(old.member_index("compactor-0"), "", &hasty);
    old.start(&mut running, "compactor-0");
    let segments = old.objects_folder().join("segments");
    wait_until("all segments are merged and deleted", async || object_files(&segments).is_empty()).await;
    // Closing the connections makes the backup retry the uploads that hang.
    s3.set_away(true);
    wait_until("connections are closed", async || TestClient::new(&s3.url).get("", "/", &[]).await.is_err()).await;
    s3.heal();
    let output = wait_client(overtaken).expect("a backup");
    assert!(output.contains("newer snapshot"), "{output}");
    drop(running);

    kill(start_until_stuck(&s3, "GET", &restore).await);
    s3.heal();
    fs::create_dir_all(new.data_folder("ingester-0").join("raft")).expect("as if it was started too early");
    run_client(&restore).expect("restored");
    let _running = new.start_all().await;
    let querier = new.querier_client();
    ledger.send_many(&new.distributor_client().with_token(&token), &generator, 2).await;
    new.client("ingester-0").with_token(&admin).flush().await;
    ledger.check_rows(&querier.with_token(&token), "after the restore").await;
    assert!(querier.with_token(&token).get_text(DASHBOARD_PATH).await.contains("Shop"));
    assert!(querier.with_token(&token).get_text(OBJECTIVES_PATH).await.contains("99.9"));
    assert!(querier.with_token(&token).get_text(PAGE_API).await.contains(r#""is_public":true"#));
    wait_until("the group is back", async || {
        querier.with_token(&admin).get_text(GROUPS_PATH).await.contains("on-call")
    })
    .await;
    assert_eq!(querier.with_token(&revoked).get("", DASHBOARD_PATH, &[]).await.expect("an answer").status, 401);
    assert!(object_files(&new.objects_folder().join("control/restore")).is_empty());
}

#[tokio::test]
async fn a_single_process_is_backed_up_to_a_folder() {
    let old = new_home("");
    let new = new_home("");
    let mut ledger = RowLedger::default();
    let process = old.start();
    let backups = old.sibling_path("backups");
    ledger.send_many(&process.client(), &PushGenerator::new("team"), 4).await;
    let backup = |data| ["backup", text(&backups), "--address", &process.url, "--data", text(data)];
    fs::create_dir_all(new.data().join("objects")).expect("created");
    assert_fails(&backup(new.data()), "names the store of this server");
    wait_until("no backup is recorded", async || {
        process.client().get_text("/metrics").await.contains("\nouro_backup_recorded 0")
    })
    .await;
    run_client(&backup(old.data())).expect("a backup");
    let (Ok(found) | Err(found)) = run_client(&["doctor", "--address", &process.url]);
    assert!(found.contains("the last one was completed"), "{found}");
    assert_fails(&["restore", text(&backups), "--data", text(old.data())], "empty data folder");
    assert_fails(&["restore", text(&backups), "--id", "yesterday"], "has no backup yesterday");
    run_client(&["restore", text(&backups), "--data", text(new.data())]).expect("restored");
    ledger.check_rows(&new.start().client(), "after the restore").await;
}

#[tokio::test]
async fn an_empty_server_holds_the_backup_of_the_lost_one_until_it_is_deleted() {
    let homes = [new_home(""), new_home("")];
    let backups = homes[0].sibling_path("backups");
    let mut ids = Vec::new();
    for home in &homes {
        let process = home.start();
        RowLedger::default().send_many(&process.client(), &PushGenerator::new("team"), 2).await;
        let backup = ["backup", text(&backups), "--keep", "1", "--address", &process.url, "--data", text(home.data())];
        for _ in 0..2 {
            let output = run_client(&backup).expect("a backup");
            ids.push(output.split(' ').nth(1).expect("an id").to_owned());
        }
        assert!(process.client().get_text("/snapshot").await.contains("backup_marks"));
    }

    let are_listed = || {
        let listed = run_client(&["restore", text(&backups), "--list"]).expect("listed");
        Vec::from_iter(ids.iter().map(|id| listed.contains(id)))
    };
    assert_eq!(are_listed(), [false, true, false, true]);
    let empty = tempfile::tempdir().expect("a folder");
    let restore = ["restore", text(&backups), "--data", text(empty.path())];
    assert_fails(&restore, &format!("does not continue backup {}", ids[1]));
    run_client(&["restore", text(&backups), "--check"]).expect("intact");
    run_client(&["restore", text(&backups), "--delete", &ids[1]]).expect("deleted");
    assert_eq!(are_listed(), [false, false, false, true]);
    run_client(&["restore", text(&backups), "--check"]).expect("intact");
}

/// Some 26 MB of JSON, which is more than one log entry holds. The objects do not exist.
fn large_catalog() -> String {
    let block = |number: usize| {
        let tenant = format!("{}-{}", "t".repeat(100), number / 100);
        let name = format!("blocks/{}/logs/{number:016x}-00000000.blk", "t".repeat(100));
        format!(
            r#""{name}": {{"name": "{name}", "signal": "logs", "tenant": "{tenant}", "level": 5, "created": 0, "rows": 1,
            "place": {{"order": 1, "after": 0, "shard": {{"signal": "logs", "index": 0}}}}, "raw_bytes": 1, "bytes": 1,
            "min": 0, "max": 1, "flushed": []}}"#
        )
    };
    let blocks = Vec::from_iter((0..LARGE_CATALOG_BLOCKS).map(block)).join(",");
    format!(r#"{{"version": 1, "shards": [], "segments": {{}}, "blocks": {{{blocks}}}}}"#)
}

#[tokio::test]
async fn a_large_catalog_is_restored_although_the_process_is_killed_between_pages() {
    let home = new_home("");
    let copies = home.data().join("objects/catalog");
    fs::create_dir_all(&copies).expect("created");
    let copy = zstd::encode_all(large_catalog().as_bytes(), 1).expect("compressed");
    fs::write(copies.join("0000000000000001.json.zst"), copy).expect("written");
    assert!(home.try_start("restore::after_page=30*off->panic").is_err());
    let snapshot = home.start().client().get_text("/snapshot").await;
    assert_eq!(snapshot.matches(r#""level":5"#).count(), LARGE_CATALOG_BLOCKS);
}
