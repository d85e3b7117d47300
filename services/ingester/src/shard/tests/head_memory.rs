//! Tenants that fill the memory of heads, and their neighbours.

use super::*;
use crate::head_memory::HeadMemory;
use crate::open_shards::OpenShards;
use futures::FutureExt;
use model::{ByteSize, Labels, TimeRange};
use signals::SeriesMemory;
use wire::prometheus::{self, RemoteWriteVersion};

const LIMIT: ByteSize = ByteSize(1 << 20);

/// A shard of logs and one of metrics that lead without a log.
struct TestHeads {
    memory: HeadMemory,
    logs: Arc<LocalShard>,
    metrics: Arc<LocalShard>,
}

impl TestHeads {
    fn new() -> TestHeads {
        let series = SeriesMemory::new(LIMIT);
        let context = HeadContext { series_memory: series.clone(), ..new_context(ByteSize::mib(64)) };
        let shards = Arc::new(OpenShards::default());
        let [logs, metrics] = [Signal::Logs, Signal::Metrics].map(|signal| {
            let store = builtin_signals::default_registry().get(signal).expect("built in").clone();
            let shard = LocalShard::new(ShardId::new(signal, 0), NodeId(1), store, &context, &FlushSettings::default());
            shard.change_leadership(Some(1));
            shards.add(shard.clone());
            shard
        });
        TestHeads { memory: HeadMemory { shards, series }, logs, metrics }
    }

    fn admits(&self, shard: &LocalShard, name: &str) -> bool {
        self.memory.admit_rows(shard, &tenant(name)).is_ok()
    }
}

fn tenant(name: &str) -> TenantId {
    TenantId::new(name).expect("a name")
}

fn apply_entry(shard: &LocalShard, data: Bytes) {
    let index = shard.lock().applied + 1;
    shard.apply(CommittedEntry { index, term: 1, data, handle: None });
}

fn apply_body(shard: &LocalShard, header: BatchHeader, body: &[u8]) {
    let header = BatchHeader { id: model::labels::batch_id(header.tenant.as_str(), body), ..header };
    let batch = ShardBatch { header, payload: encoding::snappy::compress(body).into() };
    apply_entry(shard, ShardLogEntry::encode_batches(&[batch]));
}

fn apply_streams(shard: &LocalShard, name: &str, numbers: std::ops::Range<u32>) {
    let mut builder = LokiPushBuilder::new();
    for number in numbers {
        builder.begin_stream(&format!("{{path=\"{number:0500}\"}}"));
        builder.entry(1, "line", []);
    }
    let body = builder.finish();
    apply_body(shard, BatchHeader::of_loki_push(BatchId(0), tenant(name), &body).expect("a push"), &body);
}

/// The samples are from 1970, so their series are idle at once.
fn apply_series(shard: &LocalShard, name: &str, count: u32) {
    let mut body = Vec::new();
    for number in 0..count {
        encoding::protobuf::put_message(&mut body, 1, |out| {
            prometheus::write::put_labels(out, &Labels::from_pairs([("__name__", &*format!("m{number:02000}"))]));
            prometheus::write::put_sample(out, 1000, 1.0);
        });
    }
    apply_write(shard, name, count, &body);
}

fn apply_write(shard: &LocalShard, name: &str, rows: u32, body: &[u8]) {
    let header = BatchHeader {
        id: BatchId(0),
        tenant: tenant(name),
        format: RemoteWriteVersion::V1.format(),
        rows,
        body_len: body.len() as u32,
        times: TimeRange::EMPTY,
        streams: Vec::new(),
    };
    apply_body(shard, header, body);
}

fn flush(shard: &LocalShard) {
    let through = shard.next_to_flush().expect("serves").expect("has rows").through;
    apply_entry(shard, ShardLogEntry::Flushed { through, version: 1 }.encode());
}

fn takes_flush_request(shard: &LocalShard) -> bool {
    shard.flush_requested.notified().now_or_never().is_some()
}

#[tokio::test]
async fn a_flood_of_streams_is_flushed_early_and_refused_alone() {
    // The large batches overrun the limit.
    for batch_streams in [20, 1500] {
        let heads = TestHeads::new();
        apply_streams(&heads.logs, "small", 0..2);
        let mut sent = 0;
        while heads.memory.shards.serving_row_bytes() < LIMIT.0 / 3 * 2 {
            apply_streams(&heads.logs, "flood", sent..sent + batch_streams);
            sent += batch_streams;
        }
        heads.memory.relieve();
        assert!(takes_flush_request(&heads.logs) && !takes_flush_request(&heads.metrics));

        while heads.admits(&heads.logs, "flood") {
            assert!(heads.logs.memory_bytes() < LIMIT.0);
            apply_streams(&heads.logs, "flood", sent..sent + batch_streams);
            sent += batch_streams;
        }
        assert!(heads.logs.memory_bytes() > LIMIT.0 / 4 * 3 && takes_flush_request(&heads.logs));
        assert!(heads.admits(&heads.logs, "small") && heads.admits(&heads.metrics, "flood"));

        heads.logs.next_to_flush().expect("serves");
        assert!(!heads.admits(&heads.logs, "flood"), "frozen rows count");
        flush(&heads.logs);
        assert!(heads.admits(&heads.logs, "flood"));
    }
}

#[tokio::test(start_paused = true)]
async fn replayed_series_above_the_limit_stop_nobody_and_leave_without_a_push() {
    let heads = TestHeads::new();
    heads.metrics.change_leadership(None);
    apply_series(&heads.metrics, "flood", 600);
    heads.metrics.change_leadership(Some(2));
    assert!(heads.memory.series.used() > LIMIT);
    assert!(heads.admits(&heads.logs, "small") && heads.admits(&heads.metrics, "small"));

    tokio::spawn(heads.memory.clone().sweep_periodically());
    tokio::time::sleep(Duration::from_secs(11)).await;
    assert!(takes_flush_request(&heads.metrics));
    flush(&heads.metrics);
    tokio::time::sleep(Duration::from_secs(11)).await;
    assert!(heads.metrics.memory_bytes() < LIMIT.0 / 100 && !heads.memory.series.is_short());
}

#[tokio::test(start_paused = true)]
async fn a_standby_drops_idle_series_on_a_timer() {
    let heads = TestHeads::new();
    apply_series(&heads.metrics, "small", 5);
    flush(&heads.metrics);
    heads.metrics.leading_term.send_replace(None);
    assert_eq!(heads.metrics.stats().series, 5);

    tokio::spawn(heads.memory.clone().sweep_periodically());
    tokio::time::sleep(Duration::from_secs(70)).await;
    assert_eq!(heads.metrics.stats().series, 0);
}

#[tokio::test]
async fn metadata_without_samples_is_flushed() {
    let heads = TestHeads::new();
    // The field `metadata`, of the family "up".
    apply_write(&heads.metrics, "small", 0, b"\x1a\x06\x08\x01\x12\x02up");
    let frozen = heads.metrics.next_to_flush().expect("serves").expect("something to flush");
    assert_eq!(frozen.rows.encode().expect("encodes").len(), 1);
}
