//! Builds heads and parts for tests.

use block::TenantPart;
use logs::{AnnotatorFactory, LogHead};
use model::{BatchId, ByteSize, Labels, TenantId};
use std::sync::Arc;
use wire::batch::BatchHeader;

/// Stream labels, nanoseconds, line and structured metadata.
pub type TestRow = (&'static str, i64, String, Labels);

/// A number that looks random.
pub fn noise(seed: u64) -> u64 {
    model::labels::batch_id("", &seed.to_le_bytes()).0 as u64
}

/// Returns a head with small row groups.
pub fn fill_head(rows: &[TestRow], annotator: AnnotatorFactory) -> LogHead {
    let settings = logs::LogStoreSettings { row_group: ByteSize(64 << 10), page_rows: 50, ..Default::default() };
    fill_head_with(settings, rows, annotator)
}

pub fn fill_head_with(settings: logs::LogStoreSettings, rows: &[TestRow], annotator: AnnotatorFactory) -> LogHead {
    let tenant = TenantId::new("acme").expect("a tenant");
    let head = LogHead::new(settings).with_annotator(annotator);
    for (number, chunk) in (1u64..).zip(rows.chunks(64)) {
        let mut builder = wire::loki::LokiPushBuilder::new();
        for (labels, time, text, metadata) in chunk {
            builder.begin_stream(labels);
            builder.entry(*time, text, metadata.iter());
        }
        let body = builder.finish();
        let header = BatchHeader::of_loki_push(BatchId(number.into()), tenant.clone(), &body).expect("a push");
        let payload: bytes::Bytes = encoding::snappy::compress(&body).into();
        head.apply(number, &header, &payload, Arc::new(payload.clone())).expect("applies");
    }
    head
}

pub fn flush_head(head: &LogHead) -> TenantPart {
    head.freeze(u64::MAX).encode().next().expect("a part").expect("encodes")
}
