//! An export has each sample once, wherever responses are interrupted.

use super::*;
use crate::connection::ConnectionArgs;
use crate::export::parquet_table::ParquetTable;
use crate::export::parquet_table::tests::read_rows;
use crate::export::target::ExportTarget;
use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use encoding::protobuf::{ProtobufFields, put_bytes, put_uint};
use encoding::varint::put_varint;
use http::StatusCode;
use promql::parse_selector;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};
use wire::prometheus::write::put_labels;

const MINUTE: i64 = 60_000;

/// A server whose responses are interrupted.
#[derive(Debug, Default)]
struct FakeMetricStore {
    /// Series, and the minutes at which they have a sample.
    series: BTreeMap<Labels, BTreeSet<i64>>,
    /// The next responses end after this many frames; 0 returns status 503. Later responses are complete.
    ends: Mutex<VecDeque<usize>>,
}

/// Encodes an XOR chunk with one sample.
fn encode_chunk(minute: i64) -> Vec<u8> {
    let mut data = vec![0, 1];
    let mut out = Vec::new();
    put_varint(&mut data, (minute * MINUTE * 2) as u64);
    data.extend((minute as f64).to_be_bytes());
    put_uint(&mut out, 3, 1);
    put_bytes(&mut out, 4, &data);
    out
}

fn encode_frame(labels: &Labels, minutes: &[i64]) -> Vec<u8> {
    let mut series = Vec::new();
    let mut message = Vec::new();
    let mut out = Vec::new();
    put_labels(&mut series, labels);
    minutes.iter().for_each(|minute| put_bytes(&mut series, 2, &encode_chunk(*minute)));
    put_bytes(&mut message, 1, &series);
    put_varint(&mut out, message.len() as u64);
    out.extend(crc32c(&message).to_be_bytes());
    out.extend(message);
    out
}

/// CRC-32C, bit by bit.
fn crc32c(bytes: &[u8]) -> u32 {
    !bytes.iter().fold(!0, |sum, byte| {
        (0..8).fold(sum ^ u32::from(*byte), |sum, _| sum >> 1 ^ if sum & 1 == 1 { 0x82f6_3b78 } else { 0 })
    })
}

async fn answer_read(State(store): State<Arc<FakeMetricStore>>, body: Bytes) -> Response {
    let body = encoding::snappy::decompress(&body, 1000).expect("snappy");
    let query = ProtobufFields::new(&body).next().expect("a query").expect("a field").message().expect("a message");
    let numbers: Vec<i64> = query.take(2).map(|field| field.expect("a field").int().expect("a time")).collect();
    let end = store.ends.lock().expect("whole").pop_front();
    if end == Some(0) {
        return (StatusCode::SERVICE_UNAVAILABLE, "shard metrics-0 has no leader").into_response();
    }
    let mut parts: Vec<io::Result<Vec<u8>>> = Vec::new();
    for (labels, minutes) in &store.series {
        // Like Prometheus, also returns samples just outside of the range.
        let around = (numbers[0] / MINUTE - 1)..=(numbers[1] / MINUTE + 1);
        let minutes: Vec<i64> = minutes.iter().copied().filter(|minute| around.contains(minute)).collect();
        parts.extend(minutes.chunks(2).map(|minutes| Ok(encode_frame(labels, minutes))));
    }
    if let Some(end) = end.filter(|end| *end < parts.len()) {
        parts.truncate(end);
        parts.push(Err(io::Error::other("it breaks off")));
    }
    Body::from_stream(futures::stream::iter(parts)).into_response()
}

/// Exports the minutes 0 to 1000.
async fn run_export(store: FakeMetricStore, path: &Path, longest: Duration) -> anyhow::Result<Vec<String>> {
    let router = Router::new().route(READ_PATH, post(answer_read)).with_state(Arc::new(store));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let address = format!("http://{}", listener.local_addr()?);
    let server = tokio::spawn(async { axum::serve(listener, router).await });
    let client = ApiClient::new(&ConnectionArgs { address, tenant: Some("team".into()), ..Default::default() })?;
    let range = 0..1000 * MINUTE;
    let mut table = ParquetTable::new(ExportTarget::new(path, true)?, Vec::new());
    let mut progress = ExportProgress::without_pauses(&range, longest);
    let done = export_samples(&client, &parse_selector("up")?, &range, &mut table, &mut progress).await;
    server.abort();
    done?;
    table.finish().await?.persist()?;
    Ok(read_rows(path))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 50, failure_persistence: None, ..ProptestConfig::default() })]
    #[test]
    fn each_sample_is_exported_once(
        series in prop::collection::btree_map("[a-d]{1,2}", prop::collection::btree_set(0..1100i64, 0..60), 0..8),
        ends in prop::collection::vec(0..30usize, 0..40),
    ) {
        let series = series.into_iter().map(|(name, minutes)| (Labels::from_pairs([("__name__", "up"), ("job", &*name)]), minutes));
        let store = FakeMetricStore { series: series.collect(), ends: Mutex::new(ends.into()) };
        let mut want: Vec<(String, i64)> = Vec::new();
        for (labels, minutes) in &store.series {
            want.extend(minutes.iter().filter(|minute| **minute < 1000).map(|minute| (labels.value("job").to_owned(), *minute)));
        }
        let folder = tempfile::tempdir().expect("a folder");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let longest = Duration::from_secs(60);
        let rows = runtime.block_on(run_export(store, &folder.path().join("a"), longest)).expect("exported");
        let part = |row: &str, before: &str, after: char| {
            row.split_once(before).and_then(|(_, rest)| rest.split_once(after)).expect("a part").0.to_owned()
        };
        let row = |row: String| (part(&row, "\"job\" -> \"", '"'), part(&row, "value: ", ',').parse::<f64>().expect("a number") as i64);
        let mut got: Vec<(String, i64)> = rows.into_iter().map(row).collect();
        got.sort();
        want.sort();
        prop_assert_eq!(got, want);
    }
}

#[tokio::test]
async fn an_unavailable_server_is_an_error() {
    let folder = tempfile::tempdir().expect("a folder");
    let store = FakeMetricStore { ends: Mutex::new([0].into()), ..FakeMetricStore::default() };
    let error = run_export(store, &folder.path().join("a"), Duration::ZERO).await.expect_err("refused");
    assert!(format!("{error:#}").contains("503: shard metrics-0 has no leader"), "{error:#}");
    // A background thread may still create the temporary file, and then removes it.
    while std::fs::read_dir(folder.path()).expect("read").count() > 0 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// Responses that only repeat written samples are no progress.
#[tokio::test]
async fn repeated_interruptions_without_progress_are_an_error() {
    let folder = tempfile::tempdir().expect("a folder");
    let series = [(Labels::from_pairs([("__name__", "up")]), (0..9).collect())].into();
    let store = FakeMetricStore { series, ends: Mutex::new([2; 1000].into()) };
    let error = run_export(store, &folder.path().join("a"), Duration::from_millis(100)).await.expect_err("broken off");
    assert!(format!("{error:#}").contains("no progress for 100ms"), "{error:#}");
}
