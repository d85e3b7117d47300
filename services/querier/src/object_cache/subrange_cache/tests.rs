//! Subranges are read once, prefetched for sequential reads, and cached on disk when they are reused.

use super::cached_object::CachedObject;
use super::*;
use crate::settings::DiskCacheSettings;
use block::ObjectSource;
use model::ByteSize;
use transport::v1::ranges_server::Ranges as Service;

const OBJECT_NAME: &str = "segments/logs-0/1-2-3.seg";
const OBJECT_BYTES: u64 = 10 * SUBRANGE_BYTES + 10;

fn expected_bytes(range: Range<u64>) -> Bytes {
    range.map(|at| (at / 1000) as u8).collect()
}

async fn new_cache(settings: QuerierSettings) -> SubrangeCache {
    let store = objects::ObjectStorageSettings { url: "memory:///".into(), ..Default::default() };
    let store = ObjectStorage::open(&store, std::path::Path::new("/unused")).expect("opens");
    store.put(OBJECT_NAME, expected_bytes(0..OBJECT_BYTES)).await.expect("written");
    SubrangeCache::new(store, &settings, Arc::default())
}

fn store_reads(ranges: &SubrangeCache) -> u64 {
    ranges.state.counters.store_reads.load(Relaxed)
}

/// Reads like a new query.
async fn read_object(
    ranges: &SubrangeCache,
    range: Range<u64>,
) -> (Result<Bytes, objects::ObjectStorageError>, Arc<ReadCosts>) {
    let tally = Arc::new(ReadCosts::default());
    let object = CachedObject::open(ranges, OBJECT_NAME, None, tally.clone());
    let read = tokio::task::spawn_blocking(move || object.read(range)).await.expect("ran");
    (read, tally)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subrange_is_read_once() {
    let ranges = new_cache(QuerierSettings::default()).await;
    let all = futures::future::join_all((0..20).map(|_| read_object(&ranges, 2..5))).await;
    assert!(all.iter().all(|(read, _)| *read.as_ref().expect("read") == expected_bytes(2..5)));
    assert_eq!(store_reads(&ranges), 1);
    let (requests, fetched, cached) = all.iter().fold((0, 0, 0), |(requests, fetched, cached), (_, tally)| {
        (requests + tally.requests(), fetched + tally.bytes(), cached + tally.cached_bytes())
    });
    assert_eq!((requests, fetched, cached), (1, SUBRANGE_BYTES, 19 * SUBRANGE_BYTES));
    // Missing subranges on both sides of cached ones need one request per side.
    assert_eq!(
        read_object(&ranges, 3 * SUBRANGE_BYTES..3 * SUBRANGE_BYTES + 1).await.0.expect("read"),
        expected_bytes(3 * SUBRANGE_BYTES..3 * SUBRANGE_BYTES + 1)
    );
    let (all, tally) = read_object(&ranges, 7..OBJECT_BYTES - 7).await;
    assert!(all.expect("read") == expected_bytes(7..OBJECT_BYTES - 7));
    assert_eq!((store_reads(&ranges), tally.requests(), tally.bytes()), (4, 2, OBJECT_BYTES - 2 * SUBRANGE_BYTES));
    // Failures are not cached.
    assert!(read_object(&ranges, OBJECT_BYTES - 2..OBJECT_BYTES + 2).await.0.is_err());
    assert!(read_object(&ranges, OBJECT_BYTES - 2..OBJECT_BYTES + 2).await.0.is_err());
    assert_eq!(store_reads(&ranges), 6);
}

#[tokio::test(flavor = "multi_thread")]
async fn sequential_reads_find_prefetched_subranges() {
    let ranges = new_cache(QuerierSettings::default()).await;
    let tally = Arc::new(ReadCosts::default());
    let object = CachedObject::open(&ranges, OBJECT_NAME, Some(OBJECT_BYTES), tally.clone());
    let read_all = move || {
        for at in (0..OBJECT_BYTES).step_by(1000) {
            let range = at..OBJECT_BYTES.min(at + 1000);
            assert_eq!(object.read(range.clone()).expect("read"), expected_bytes(range));
        }
    };
    tokio::task::spawn_blocking(read_all).await.expect("ran");
    assert_eq!((tally.bytes(), tally.cached_bytes()), (OBJECT_BYTES, 0));
    assert!((3..7).contains(&tally.requests()), "{}", tally.requests());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_end_of_an_object_is_prefetched() {
    let ranges = new_cache(QuerierSettings::default()).await;
    ranges.prefetch_end(OBJECT_NAME, OBJECT_BYTES, 2 * SUBRANGE_BYTES).await;
    assert_eq!(store_reads(&ranges), 1);
    assert_eq!(
        read_object(&ranges, OBJECT_BYTES - 2 * SUBRANGE_BYTES..OBJECT_BYTES).await.0.expect("read"),
        expected_bytes(OBJECT_BYTES - 2 * SUBRANGE_BYTES..OBJECT_BYTES)
    );
    assert_eq!(store_reads(&ranges), 1);
    // Errors are ignored; the next reader gets them.
    ranges.prefetch_end("segments/logs-0/2-3-4.seg", 5, 9).await;
    assert_eq!(store_reads(&ranges), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_segments_and_blocks_are_served_to_peers() {
    let ranges = new_cache(QuerierSettings::default()).await;
    let ask = async |object: &str, start, end| {
        let request = RangeRequest { object: object.into(), start, end };
        let reply = Service::read(&ranges, Request::new(request)).await;
        reply.map(|reply| reply.into_inner()).map_err(|status| status::status_reason(&status))
    };
    let given = ask(OBJECT_NAME, 0, 2 * SUBRANGE_BYTES).await.expect("given");
    assert_eq!(
        (given.data, given.requests, given.fetched),
        (expected_bytes(0..2 * SUBRANGE_BYTES), 1, 2 * SUBRANGE_BYTES)
    );
    let given = ask(OBJECT_NAME, SUBRANGE_BYTES, 2 * SUBRANGE_BYTES).await.expect("given");
    assert_eq!((given.data, given.requests, given.fetched), (expected_bytes(SUBRANGE_BYTES..2 * SUBRANGE_BYTES), 0, 0));
    for (object, start, end, want) in [
        ("control/first/ingester-0", 0, 3, Reason::BadInput),
        (OBJECT_NAME, 3, 2, Reason::BadInput),
        (OBJECT_NAME, 0, MAX_CACHED_READ_BYTES + 1, Reason::BadInput),
        ("segments/logs-0/1-2-4.seg", 0, 3, Reason::NotFound),
    ] {
        assert_eq!(ask(object, start, end).await.expect_err("refused"), want, "{object} {start}..{end}");
    }
}

/// Waits until a condition holds.
async fn wait_until(what: &str, mut is_so: impl FnMut() -> bool) {
    for _ in 0..500 {
        if is_so() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("{what}: not after five seconds");
}

#[tokio::test(flavor = "multi_thread")]
async fn reused_subranges_survive_a_restart() {
    let dir = tempfile::tempdir().expect("a folder");
    let after = Duration::from_millis(200);
    let disk_cache = DiskCacheSettings { folder: dir.path().to_owned(), size: ByteSize::mib(16), after };
    let settings = QuerierSettings { disk_cache, ..QuerierSettings::default() };
    let open = async || {
        let ranges = new_cache(settings.clone()).await;
        wait_until("the folder is open", || ranges.state.disk.as_ref().is_some_and(SubrangeDiskCache::is_open)).await;
        ranges
    };
    let first = open().await;
    // One query reads everything, and another reads a part again later.
    read_object(&first, 0..OBJECT_BYTES).await.0.expect("read");
    read_object(&first, 0..OBJECT_BYTES).await.0.expect("read");
    tokio::time::sleep(after).await;
    read_object(&first, SUBRANGE_BYTES..2 * SUBRANGE_BYTES).await.0.expect("read");
    wait_until("a tile is written", || first.state.disk.as_ref().is_some_and(|disk| disk.write_count() == 1)).await;
    drop(first);
    let second = open().await;
    let (all, tally) = read_object(&second, 0..OBJECT_BYTES).await;
    assert!(all.expect("read") == expected_bytes(0..OBJECT_BYTES));
    assert_eq!((tally.bytes(), tally.cached_bytes()), (OBJECT_BYTES - SUBRANGE_BYTES, SUBRANGE_BYTES));
}
