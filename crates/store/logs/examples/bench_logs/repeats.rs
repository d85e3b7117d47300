//! Measures what removing duplicates costs if there are none: when reading a head, flushing and merging, with one and
//! with several agents per stream.

use block::MemorySections;
use bytes::Bytes;
use model::{BatchId, TenantId, TimeRange};
use ouro_logs::{LineSelection, LogHead, LogMerge, LogPartReader, LogStoreSettings};
use std::sync::Arc;
use std::time::{Duration, Instant};
use wire::batch::BatchHeader;

const MILLI: i64 = 1_000_000;
const BATCHES: i64 = 400;
const ROWS: i64 = 500;
const STREAMS: i64 = 10;
const RUNS: usize = 5;

/// A head with lines of `agents` agents per stream, whose batches cover the same times.
fn head(agents: i64, settings: &LogStoreSettings) -> LogHead {
    let head = LogHead::new(settings.clone());
    for batch in 0..BATCHES {
        let labels = format!("{{app=\"web\", pod=\"web-{}\"}}", batch % STREAMS);
        let mut builder = wire::loki::LokiPushBuilder::new();
        builder.begin_stream(&labels);
        let turn = batch / STREAMS;
        let start = turn / agents * agents * ROWS * MILLI;
        for row in 0..ROWS {
            let time = start + row * agents * MILLI + turn % agents * 1_000;
            let text = format!(
                "level=info method=GET path=/simple/pkg-{} took={}ms id={batch:04}{row:04}",
                row % 50,
                row % 977
            );
            builder.entry(time, &text, std::iter::empty());
        }
        let body = builder.finish();
        let header = BatchHeader::of_loki_push(BatchId(batch as u128), TenantId::anonymous(), &body).expect("a push");
        let payload: Bytes = encoding::snappy::compress(&body).into();
        head.apply(batch as u64 + 1, &header, &payload, Arc::new(payload.clone())).expect("applies");
    }
    head
}

/// Runs `work` several times and prints the shortest time.
fn measure(what: &str, mut work: impl FnMut() -> u64) {
    let mut best = Duration::MAX;
    for _ in 0..RUNS {
        let begun = Instant::now();
        assert_eq!(work(), (BATCHES * ROWS) as u64, "{what}");
        best = best.min(begun.elapsed());
    }
    let each = best.as_nanos() as f64 / (BATCHES * ROWS) as f64;
    println!("{:8.1} ms {each:7.0} ns a line  {what}", best.as_secs_f64() * 1e3);
}

pub fn main() {
    let settings = LogStoreSettings::default();
    let tenant = TenantId::anonymous();
    for agents in [1, 8] {
        let head = head(agents, &settings);
        let view = head.view();
        measure(&format!("a head is read, {agents} agents a stream"), || {
            view.pages(&tenant, &LineSelection::all()).map(|page| page.expect("a page").len() as u64).sum()
        });
        let frozen = head.freeze(BATCHES as u64);
        measure("… and flushed", || frozen.encode().map(|part| part.expect("encodes").rows).sum());
        let part = frozen.encode().next().expect("a part").expect("encodes");
        let reader = LogPartReader::open(Arc::new(MemorySections(part.sections))).expect("opens");
        measure("… and rewritten", || {
            let merge =
                LogMerge::new(tenant.clone(), std::slice::from_ref(&reader), TimeRange::ALL, u64::MAX, &settings);
            merge.expect("begins").map(|part| part.expect("merges").rows).sum()
        });
    }
}
