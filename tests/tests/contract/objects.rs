//! Tests Ouro's object store client against an S3 server with faults.

use bytes::Bytes;
use objects::{ObjectStorage, ObjectStorageError, ObjectStorageSettings};
use ouro_tests::client::wait_until;
use ouro_tests::s3::{ACCESS_KEY, BUCKET, FaultRule, S3Fault, S3Server, SECRET_KEY};
use std::path::Path;
use std::time::Duration;
use telemetry::Exposition;

const LARGE_OBJECT_BYTES: usize = 20 << 20;

fn open_store(s3: &S3Server, timeout: Duration) -> ObjectStorage {
    let options = [
        ("endpoint", s3.url.as_str()),
        ("region", "local"),
        ("access_key_id", ACCESS_KEY),
        ("secret_access_key", SECRET_KEY),
        ("allow_http", "true"),
    ];
    let options = options.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let settings = ObjectStorageSettings { url: format!("s3://{BUCKET}/in"), options, timeout };
    ObjectStorage::open(&settings, Path::new("/unused")).expect("opens")
}

fn large_object() -> Bytes {
    (0..LARGE_OBJECT_BYTES).map(|at| (at >> 12) as u8).collect()
}

fn read_metric(store: &ObjectStorage, name: &str, labels: &str) -> f64 {
    let mut out = Exposition::default();
    store.write_metrics(&mut out);
    let text = out.to_text();
    let line = text.lines().find_map(|line| line.strip_prefix(&format!("{name}{labels} ")));
    line.unwrap_or_else(|| panic!("no {name}{labels} in\n{text}")).parse().expect("a number")
}

/// Uploads a large object while some requests fail. Checks that the upload succeeds if `want` is set, and that the
/// bucket has the complete object or nothing.
async fn check_upload(rule: FaultRule, timeout: Duration, want: bool) {
    let s3 = S3Server::start();
    let store = open_store(&s3, timeout);
    let data = large_object();
    s3.inject(rule.clone());
    let put = store.put("a/b", data.clone()).await;
    assert_eq!(put.is_ok(), want, "{rule:?}: {put:?}");
    let stored = s3.object(BUCKET, "in/a/b");
    assert_eq!(stored.is_some(), want, "{rule:?}");
    assert!(stored.is_none_or(|stored| stored == data), "{rule:?}");
    s3.heal();
    wait_until("no upload is open", async || s3.open_uploads() == 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_parts_of_an_upload_are_retried() {
    let long = Duration::from_secs(30);
    let short = Duration::from_secs(2);
    let part = |fault| FaultRule::for_method("PUT", fault).containing("partNumber=2").times(1);
    check_upload(FaultRule::for_method("PUT", S3Fault::Internal).times(0), long, true).await;
    for fault in [S3Fault::SlowDown, S3Fault::DoneThenCut, S3Fault::DoneThenInternal] {
        check_upload(part(fault), long, true).await;
    }
    // A hanging connection delays the upload by the timeout of one part.
    check_upload(part(S3Fault::Hang), short, true).await;
    // The response to the last request is lost. When it is repeated, the upload is unknown, since it was completed.
    check_upload(FaultRule::for_method("POST", S3Fault::DoneThenCut).containing("uploadId=").times(1), long, true)
        .await;
    // If the upload fails, its parts are deleted.
    check_upload(FaultRule::for_method("PUT", S3Fault::Internal).containing("partNumber=3"), short, false).await;
    check_upload(FaultRule::for_method("POST", S3Fault::SlowDown).containing("uploadId="), short, false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cancelled_upload_is_aborted() {
    let s3 = S3Server::start();
    let store = open_store(&s3, Duration::from_secs(30));
    s3.inject(FaultRule::for_method("PUT", S3Fault::Hang).containing("partNumber=3"));
    let put = store.put("a", large_object());
    tokio::time::timeout(Duration::from_millis(500), put).await.expect_err("it hangs");
    wait_until("no upload is open", async || s3.open_uploads() == 0).await;
    assert!(s3.keys(BUCKET).is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retries_stop_while_the_store_is_overloaded() {
    let s3 = S3Server::start();
    let store = open_store(&s3, Duration::from_secs(10));
    store.put("k", "0123456789".into()).await.expect("written");
    s3.inject(FaultRule::always(S3Fault::SlowDown).times(2));
    assert_eq!(store.get_range("k", 2..5).await.expect("read"), "234");
    assert_eq!(read_metric(&store, "ouro_object_store_requests_total", "{operation=\"read\",outcome=\"failed\"}"), 2.0);
    s3.inject(FaultRule::always(S3Fault::SlowDown));
    s3.take_requests();
    for _ in 0..20 {
        let reads = (0..50).map(|_| store.get_range("k", 2..5));
        let failed = futures::future::join_all(reads).await;
        assert!(failed.iter().all(Result::is_err));
        let names_status =
            |read: &_| matches!(read, Err(ObjectStorageError::Failed { why, .. }) if why.contains("503"));
        assert!(failed.iter().any(names_status), "{:?}", failed[0]);
    }
    let requests = s3.take_requests().len();
    assert!((1000..1500).contains(&requests), "{requests} requests for 1000 reads");
    s3.heal();
    assert_eq!(store.get("k").await.expect("read"), "0123456789");
    assert_eq!(read_metric(&store, "ouro_object_store_bytes_total", "{operation=\"get\"}"), 10.0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn broken_connections_are_retried() {
    let s3 = S3Server::start();
    let store = open_store(&s3, Duration::from_secs(10));
    store.put("k", "x".into()).await.expect("written");
    for fault in [S3Fault::DoneThenCut, S3Fault::Truncate(0), S3Fault::Unavailable] {
        s3.inject(FaultRule::for_method("GET", fault).times(3));
        assert_eq!(store.get("k").await.expect("answered"), "x", "{fault:?}");
    }
    assert!(matches!(store.get("other").await, Err(ObjectStorageError::NotFound { .. })));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hanging_read_is_hedged() {
    let s3 = S3Server::start();
    let store = open_store(&s3, Duration::from_secs(20));
    store.put("k", "0123456789".into()).await.expect("written");
    for _ in 0..64 {
        store.get_range("k", 0..4).await.expect("read");
    }
    s3.inject(FaultRule::for_method("GET", S3Fault::Hang).times(1));
    let begun = std::time::Instant::now();
    assert_eq!(store.get_range("k", 4..8).await.expect("read"), "4567");
    assert!(begun.elapsed() < Duration::from_secs(10), "{:?}", begun.elapsed());
    assert_eq!(read_metric(&store, "ouro_object_store_hedges_won_total", ""), 1.0);
    assert_eq!(read_metric(&store, "ouro_object_store_requests_total", "{operation=\"read\",outcome=\"left\"}"), 1.0);
}
