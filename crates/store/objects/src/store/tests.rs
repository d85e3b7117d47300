//! Tests of a store in a local folder.

use super::*;
use futures::FutureExt;
use object_store::memory::InMemory;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

#[tokio::test]
async fn the_owner_is_checked_around_writes_and_before_deletes() {
    let dir = tempfile::tempdir().expect("a folder");
    let store = ObjectStorage::open(&ObjectStorageSettings::default(), dir.path()).expect("opens");
    let owned_for = |allowed: usize| {
        let checks = AtomicUsize::new(0);
        store.with_owner_check(move |max_age| {
            let earlier = checks.fetch_add(1, Relaxed);
            assert!(earlier == 0 || max_age.is_zero(), "the check after a write must read the marker");
            let is_owned = earlier < allowed;
            async move { is_owned.then_some(()).ok_or(ObjectStorageError::NotOwned { why: String::new() }) }.boxed()
        })
    };
    for (checks, is_written, succeeds) in [(0, false, false), (1, true, false), (2, true, true)] {
        assert_eq!(owned_for(checks).put("a", "-".into()).await.is_ok(), succeeds, "{checks}");
        assert_eq!(store.get("a").await.is_ok(), is_written, "{checks}");
    }
    owned_for(0).delete("a").await.expect_err("is refused");
    owned_for(0).get("a").await.expect("reads need no owner");
}

#[tokio::test(start_paused = true)]
async fn deletes_share_their_waits_and_stop_with_the_caller() {
    const ROUND_TRIP: Duration = Duration::from_millis(100);
    let store = ObjectStorage::from_client(Arc::new(InMemory::new()), None, Duration::from_secs(5));
    for index in 0..10 * MAX_CONCURRENT_DELETES {
        store.put(&format!("a/{index}"), "-".into()).await.expect("written");
    }
    let slow = store.with_owner_check(|_| tokio::time::sleep(ROUND_TRIP).map(Ok).boxed());
    let list = async || store.list("a").await.expect("listed");

    let start = tokio::time::Instant::now();
    let half = 5 * MAX_CONCURRENT_DELETES;
    let deleted: Vec<_> = slow.delete_all(list().await).take(half).try_collect().await.expect("deleted");
    assert_eq!(start.elapsed(), 5 * ROUND_TRIP);

    tokio::time::sleep(10 * ROUND_TRIP).await;
    let left = list().await;
    assert_eq!(left.len(), half);
    assert!(deleted.iter().all(|object| !left.contains(object)));
}

#[tokio::test]
async fn the_probe_names_a_missing_folder() {
    let dir = tempfile::tempdir().expect("a folder");
    let store = ObjectStorage::open(&ObjectStorageSettings::default(), dir.path()).expect("opens");
    store.probe().await.expect("the folder exists");
    drop(dir);
    assert_eq!(store.probe().await.unwrap_err().to_string(), format!("the folder {} does not exist", store.describe()));
}

#[tokio::test]
async fn a_folder_works_like_a_bucket() {
    let dir = tempfile::tempdir().expect("a folder");
    let store = ObjectStorage::open(&ObjectStorageSettings::default(), &dir.path().join("objects")).expect("opens");
    store.put("a/b", Bytes::from_static(b"0123456789")).await.expect("written");
    assert_eq!(store.get_range("a/b", 2..5).await.expect("read"), "234");
    assert!(matches!(store.get_range("a/b", 8..12).await, Err(ObjectStorageError::Failed { .. })));
    assert_eq!(store.size("a/b").await.expect("known"), 10);
    let object = store.object("a/b");
    let read = tokio::task::spawn_blocking(move || object.read(8..10)).await.expect("ran").expect("read");
    assert_eq!(read, "89");
    let names: Vec<_> = store.list("a").await.expect("listed").into_iter().map(|l| l.name).collect();
    assert_eq!(names, ["a/b"]);
    store.delete("a/b").await.expect("deleted");
    store.delete("a/b").await.expect("deleted twice");
    assert!(matches!(store.get("a/b").await, Err(ObjectStorageError::NotFound { .. })));
}

#[test]
fn errors_name_the_invalid_url() {
    for url in ["nonsense", "ftp://x/y", "file://relative"] {
        let settings = ObjectStorageSettings { url: url.into(), ..ObjectStorageSettings::default() };
        let error = ObjectStorage::open(&settings, std::path::Path::new("/unused")).expect_err("refused");
        assert!(error.to_string().contains(url), "{error}");
    }
}

#[tokio::test]
async fn listed_names_with_odd_characters_can_be_used() {
    let dir = tempfile::tempdir().expect("a folder");
    let store = ObjectStorage::open(&ObjectStorageSettings::default(), dir.path()).expect("opens");
    for name in ["a[1].log", "100%.log", "a%20b", "grün ~*?"] {
        std::fs::write(dir.path().join(name), name).expect("written");
        let listed: Vec<_> = store.list("").await.expect("listed").into_iter().map(|object| object.name).collect();
        assert_eq!(listed, [name]);
        assert_eq!(store.get(name).await.expect("read"), name);
        store.delete(name).await.expect("deleted");
    }
    store.put("../outside", "-".into()).await.expect("written");
    assert!(dir.path().join("%2E%2E/outside").exists());
}

#[tokio::test]
async fn pieces_and_files_are_written_whole() {
    let dir = tempfile::tempdir().expect("a folder");
    let folder = ObjectStorage::open(&ObjectStorageSettings::default(), dir.path()).expect("opens");
    let memory = Arc::new(object_store::memory::InMemory::new());
    let bucket =
        ObjectStorage { multipart: Some(memory.clone()), ..ObjectStorage::from_client(memory, None, folder.timeout) };

    for repeats in [0, 2, PART_BYTES / 7 + 2] {
        let data = Bytes::from("0123456".repeat(repeats));
        std::fs::write(dir.path().join("file"), &data).expect("written");
        let file = Arc::new(std::fs::File::open(dir.path().join("file")).expect("opens"));
        for store in [&folder, &bucket] {
            let pieces = UploadBody::Pieces(vec![data.slice(..repeats), Bytes::new(), data.slice(repeats..)]);
            for (name, body) in [("a", pieces), ("b", UploadBody::File(file.clone(), data.len()))] {
                store.put_body(name, body).await.expect("written");
                assert!(store.get(name).await.expect("read") == data, "{store:?} {name} {repeats}");
            }
        }
    }
}

#[tokio::test]
async fn only_abandoned_unfinished_files_are_deleted() {
    let dir = tempfile::tempdir().expect("a folder");
    let store = ObjectStorage::open(&ObjectStorageSettings::default(), dir.path()).expect("opens");
    store.put("a/whole", "-".into()).await.expect("written");
    let _abandoned = store.client.put_multipart(&object_path("a/abandoned")).await.expect("begins");
    let mut running = store.client.put_multipart(&object_path("a/running")).await.expect("begins");

    store.delete_unfinished_files("a", |name| name != "a/running");
    running.complete().await.expect("completes");
    assert_eq!(std::fs::read_dir(dir.path().join("a")).expect("a folder").count(), 2);
    assert_eq!(store.list("a").await.expect("listed").len(), 2);
}
