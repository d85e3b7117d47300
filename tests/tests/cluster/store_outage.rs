//! Outages of the object store of a single process: writes and reads of heads continue, and flushes catch up
//! afterwards.

use crate::new_home;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{PushGenerator, RowLedger};
use ouro_tests::s3::{ACCESS_KEY, BUCKET, FaultRule, S3Fault, S3Server, SECRET_KEY};
use std::path::Path;

pub fn s3_settings(s3: &S3Server) -> String {
    format!(
        "[objects]\nurl = \"s3://{BUCKET}/one/prefix\"\ntimeout = \"2s\"\n[objects.options]\nendpoint = \"{}\"\n\
         allow_http = \"true\"\nregion = \"local\"\naccess_key_id = \"{ACCESS_KEY}\"\n\
         secret_access_key = \"{SECRET_KEY}\"\n[ingester.flush]\nretry = \"500ms\"\n",
        s3.url
    )
}

fn count_segments(s3: &S3Server) -> usize {
    s3.keys(BUCKET).iter().filter(|key| key.starts_with("one/prefix/segments/")).count()
}

/// Waits until the process reports its store as away, in a metric and under `/ready`.
async fn wait_reported_away(client: &TestClient) {
    wait_until("the store is reported as away", async || {
        client.read_metric("ouro_object_store_unreachable").await == 1.0
    })
    .await;
    let ready = client.get_text("/ready").await;
    assert!(ready.contains("ready") && ready.contains("flushes cannot write to the object store"), "{ready}");
}

async fn wait_reported_back(client: &TestClient) {
    wait_until("the store is reported as back", async || {
        client.read_metric("ouro_object_store_unreachable").await == 0.0
    })
    .await;
    client.wait_readiness(200, "ready\n").await;
}

#[tokio::test]
async fn flushes_to_s3_can_be_read() {
    let s3 = S3Server::start();
    let home = new_home(&s3_settings(&s3));
    let generator = PushGenerator::new("s3");
    let mut ledger = RowLedger::default();
    let process = home.start();
    let config = process.client().get_text("/config").await;
    assert!(config.contains("<hidden>") && !config.contains(SECRET_KEY), "{config}");
    for round in 0..3 {
        ledger.send_many(&process.client(), &generator, 6).await;
        process.client().flush().await;
        ledger.check_rows(&process.client(), &format!("flush {round} to S3")).await;
    }
    assert!(s3.keys(BUCKET).iter().all(|key| key.starts_with("one/prefix/")), "{:?}", s3.keys(BUCKET));
    assert!(count_segments(&s3) >= 6, "{:?}", s3.keys(BUCKET));
    process.kill();
    let process = home.start();
    ledger.check_rows(&process.client(), "from S3, started again").await;
    assert_eq!(s3.open_uploads(), 0);
    assert_eq!(process.terminate().status.code(), Some(0));
}

#[tokio::test]
async fn an_unreachable_s3_delays_only_flushes() {
    let s3 = S3Server::start();
    let home = new_home(&s3_settings(&s3));
    let generator = PushGenerator::new("away");
    let mut ledger = RowLedger::default();
    let process = home.start();
    let client = process.client();
    ledger.send_many(&client, &generator, 6).await;
    s3.set_away(true);
    client.begin_flush().await;
    ledger.send_many(&client, &generator, 6).await;
    wait_reported_away(&client).await;
    ledger.check_rows(&client, "while S3 is away").await;
    // The process must also start without its store.
    process.kill();
    let process = home.start();
    let client = process.client();
    ledger.check_rows(&client, "started while S3 is away").await;
    ledger.send_many(&client, &generator, 6).await;
    client.begin_flush().await;
    wait_reported_away(&client).await;
    assert_eq!(count_segments(&s3), 0);
    s3.heal();
    wait_reported_back(&client).await;
    client.flush().await;
    assert!(count_segments(&s3) > 0);
    ledger.check_rows(&client, "once S3 is back").await;
    process.kill();
    ledger.check_rows(&home.start().client(), "once S3 is back, started again").await;
}

/// If the store executes a write and answers with an error or not at all, the flush is repeated without duplicates.
#[tokio::test]
async fn flushes_are_repeated_after_errors() {
    for fault in
        [S3Fault::DoneThenInternal, S3Fault::DoneThenCut, S3Fault::DoneThenHang, S3Fault::SlowDown, S3Fault::Hang]
    {
        let s3 = S3Server::start();
        let home = new_home(&s3_settings(&s3));
        let generator = PushGenerator::new("fault");
        let mut ledger = RowLedger::default();
        let process = home.start();
        let client = process.client();
        ledger.send_many(&client, &generator, 6).await;
        s3.inject(FaultRule::for_method("PUT", fault).times(3));
        client.flush().await;
        ledger.check_rows(&client, &format!("flushed through {fault:?}")).await;
        process.kill();
        ledger.check_rows(&home.start().client(), &format!("flushed through {fault:?}, started again")).await;
    }
}

/// Queries of segments fail while the store is away, with an error that names it. Rows in heads can be read.
#[tokio::test]
async fn queries_without_a_reachable_s3() {
    let s3 = S3Server::start();
    let home = new_home(&s3_settings(&s3));
    let generator = PushGenerator::new("reads");
    let mut ledger = RowLedger::default();
    let process = home.start();
    ledger.send_many(&process.client(), &generator, 6).await;
    process.client().flush().await;
    process.kill();
    // The outage starts before the process, since queriers read new segments ahead of queries.
    s3.set_away(true);
    let process = home.start();
    let client = process.client();
    let time = format!("{}", generator.base_ms / 1000 + 60);
    let result = client.get("reads", "/prometheus/api/v1/query", &[("query", "story_value"), ("time", &time)]).await;
    let answer = result.expect("an answer");
    assert!((500..600).contains(&answer.status), "{}: {}", answer.status, answer.text);
    assert!(answer.text.contains("object store"), "{}", answer.text);
    let other = PushGenerator::new("other");
    let mut other_ledger = RowLedger::default();
    other_ledger.send_many(&client, &other, 4).await;
    other_ledger.check_rows(&client, "rows of heads, while S3 is away").await;
    s3.heal();
    ledger.check_rows(&client, "once S3 is back").await;
}

/// The store is a folder, and unavailable for a while, like the folder of an unmounted disk.
#[tokio::test]
async fn an_unavailable_folder_delays_only_flushes() {
    let home = new_home("[ingester.flush]\nretry = \"500ms\"\n");
    let generator = PushGenerator::new("folder");
    let mut ledger = RowLedger::default();
    let process = home.start();
    let client = process.client();
    ledger.send_many(&client, &generator, 6).await;
    client.flush().await;
    let objects = home.data().join("objects");
    let hidden = home.sibling_path("hidden");
    std::fs::rename(&objects, &hidden).expect("renamed");
    std::fs::write(&objects, "not a folder").expect("written");
    ledger.send_many(&client, &generator, 6).await;
    client.begin_flush().await;
    wait_reported_away(&client).await;
    ledger.send_many(&client, &generator, 6).await;
    std::fs::remove_file(&objects).expect("removed");
    std::fs::rename(&hidden, &objects).expect("renamed");
    wait_reported_back(&client).await;
    client.flush().await;
    let segments = count_files(&objects.join("segments"));
    assert!(segments >= 4, "{segments} segments");
    ledger.check_rows(&client, "once the folder is back").await;
    process.kill();
    ledger.check_rows(&home.start().client(), "once the folder is back, started again").await;
}

fn count_files(folder: &Path) -> usize {
    let entries = std::fs::read_dir(folder).expect("listed").map(|entry| entry.expect("an entry").path());
    entries.map(|path| if path.is_dir() { count_files(&path) } else { 1 }).sum()
}
