//! Builds heads and parts for tests.

use block::TenantPart;
use logs::{AnnotatorFactory, LogHead, StoredPayload};
use model::{BatchId, ByteSize, Labels, TenantId, TimeRange};
use std::sync::Arc;
use wire::batch::{BatchHeader, BodyFormat, StreamHeader};

/// Stream labels, nanoseconds, line and structured metadata.
pub type TestRow = (&'static str, i64, String, Labels);

struct LinePayload(bytes::Bytes);

impl StoredPayload for LinePayload {
    fn read(&self) -> std::io::Result<bytes::Bytes> {
        Ok(self.0.clone())
    }
}

/// A number that looks random.
pub fn noise(seed: u64) -> u64 {
    model::labels::batch_id("", &seed.to_le_bytes()).0 as u64
}

/// Returns a head with small row groups.
pub fn fill_head(rows: &[TestRow], annotator: AnnotatorFactory) -> LogHead {
    let settings =
        logs::LogStoreSettings { row_group: ByteSize(64 << 10), page_rows: 50, verify: true, ..Default::default() };
    fill_head_with(settings, rows, annotator)
}

pub fn fill_head_with(settings: logs::LogStoreSettings, rows: &[TestRow], annotator: AnnotatorFactory) -> LogHead {
    let tenant = TenantId::new("acme").expect("a tenant");
    let head = LogHead::new(settings).with_annotator(annotator);
    for (number, chunk) in (1u64..).zip(rows.chunks(64)) {
        let mut builder = wire::loki::LokiPushBuilder::new();
        let mut all = TimeRange::EMPTY;
        let mut streams = Vec::new();
        for (labels, time, text, metadata) in chunk {
            builder.begin_stream(labels);
            builder.entry(*time, text, metadata.iter());
            let times = TimeRange::new(*time, *time);
            all = all.union(times);
            streams.push(StreamHeader { key: wire::loki::stream_key(labels), rows: 1, times });
        }
        let body = builder.finish();
        let header = BatchHeader {
            id: BatchId(number.into()),
            tenant: tenant.clone(),
            format: BodyFormat::LokiPush,
            rows: chunk.len() as u32,
            body_len: body.len() as u32,
            times: all,
            streams,
        };
        let payload: bytes::Bytes = encoding::snappy::compress(&body).into();
        head.apply(number, &header, &payload, Arc::new(LinePayload(payload.clone()))).expect("applies");
    }
    head
}

pub fn flush_head(head: &LogHead) -> TenantPart {
    head.freeze(u64::MAX).encode().next().expect("a part").expect("encodes")
}
