//! The disk cache of queriers: it survives a crash, and a broken one fails no query.

use crate::new_home;
use crate::store_outage::s3_settings;
use ouro_tests::client::{TestClient, wait_until};
use ouro_tests::ledger::{PushGenerator, RowLedger};
use ouro_tests::s3::S3Server;

const DISK_CACHE_SETTINGS: &str = "[querier.disk_cache]\nsize = \"64MiB\"\nafter = \"0s\"\n";

/// Runs a query in each language, and returns its statistics of the object store: requests, bytes read, bytes from
/// caches.
async fn read_object_stats(client: &TestClient, generator: &PushGenerator) -> [[u64; 3]; 2] {
    let start = format!("{}", generator.base_ms / 1000 - 60);
    let end = format!("{}", generator.base_ms / 1000 + 600);
    let prometheus = [("query", "story_value"), ("start", &start), ("end", &end), ("step", "15"), ("stats", "all")];
    let loki = [("query", "sum(count_over_time({job=\"story\"}[10m]))"), ("time", &*end)];
    let queries = [("/prometheus/api/v1/query_range", &prometheus[..]), ("/loki/api/v1/query", &loki[..])];
    let mut all = [[0; 3]; 2];
    for (all, (path, parameters)) in all.iter_mut().zip(queries) {
        let objects = &client.get_json("cached", path, parameters).await["data"]["stats"]["objects"];
        *all = ["requests", "bytes", "bytesCached"].map(|name| objects[name].as_u64().expect(name));
    }
    all
}

#[tokio::test]
async fn the_disk_cache_survives_a_crash() {
    let s3 = S3Server::start();
    // Figures and verdicts would read each segment into the caches before the test's queries do.
    let turned_off = "web.usage_by_application = false\nruler.health.enabled = false\n";
    let home = new_home(&format!("{turned_off}{}{DISK_CACHE_SETTINGS}", s3_settings(&s3)));
    let generator = PushGenerator::new("cached");
    let mut ledger = RowLedger::default();
    let process = home.start();
    let client = process.client();
    wait_until("the disk cache is ready", async || client.read_metric("ouro_querier_disk_cache_enabled").await == 1.0)
        .await;
    // Queriers may read a new segment before the first query does, but not always.
    wait_until("queries report what they read from the object store", async || {
        ledger.send_many(&client, &generator, 6).await;
        client.flush().await;
        read_object_stats(&client, &generator).await.iter().all(|[requests, bytes, _]| *requests > 0 && *bytes > 0)
    })
    .await;
    for _ in 0..3 {
        ledger.check_rows(&client, "over S3, with a disk").await;
    }
    wait_until("subranges are on the disk", async || {
        client.read_metric("ouro_querier_disk_cache_writes_total").await >= 2.0
    })
    .await;
    assert!(client.read_metric("ouro_object_store_requests_total").await > 0.0);
    process.kill();
    let process = home.start();
    let client = process.client();
    wait_until("the disk cache is ready", async || client.read_metric("ouro_querier_disk_cache_enabled").await == 1.0)
        .await;
    let second = read_object_stats(&client, &generator).await;
    assert!(second.iter().any(|[_, _, cached]| *cached > 0), "{second:?}");
    assert!(client.read_metric("ouro_querier_disk_cache_hits_total").await > 0.0);
    ledger.check_rows(&client, "from the disk, after a kill").await;
}

#[tokio::test]
async fn queries_succeed_without_a_usable_cache_folder() {
    let s3 = S3Server::start();
    let home = new_home(&format!("{}{DISK_CACHE_SETTINGS}", s3_settings(&s3)));
    std::fs::create_dir_all(home.data()).expect("made");
    std::fs::write(home.data().join("cache"), "no folder").expect("written");
    let generator = PushGenerator::new("cached");
    let mut ledger = RowLedger::default();
    let process = home.start();
    ledger.send_many(&process.client(), &generator, 6).await;
    process.client().flush().await;
    process.kill();
    let process = home.start();
    ledger.check_rows(&process.client(), "without the disk").await;
    assert_eq!(process.client().read_metric("ouro_querier_disk_cache_enabled").await, 0.0);
}
