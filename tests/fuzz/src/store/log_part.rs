//! Encodes lines as one tenant's part.

use block::TenantPart;
use bytes::Bytes;
use logs::{LogHead, LogStoreSettings, StoredPayload};
use model::{BatchId, ByteSize, TenantId, TimeRange};
use std::sync::Arc;
use wire::batch::{BatchHeader, BodyFormat, StreamHeader};

struct MemoryPayload(Bytes);

impl StoredPayload for MemoryPayload {
    fn read(&self) -> std::io::Result<Bytes> {
        Ok(self.0.clone())
    }
}

/// Times repeat and are not sorted.
const TIMES: i64 = 1009;

/// Encodes these lines in each of the streams. The encoder verifies the result.
pub fn encode(streams: &[&str], lines: &[&str], page_rows: u32) -> TenantPart {
    let mut builder = wire::loki::LokiPushBuilder::new();
    for labels in streams {
        builder.begin_stream(labels);
        for (n, line) in lines.iter().enumerate() {
            builder.entry(n as i64 * 31 % TIMES, line, []);
        }
    }
    let body = builder.finish();
    let rows = lines.len() as u32;
    let times = TimeRange::new(0, TIMES);
    let headers = streams.iter().map(|labels| StreamHeader { key: wire::loki::stream_key(labels), rows, times });
    let header = BatchHeader {
        id: BatchId(0),
        tenant: TenantId::anonymous(),
        format: BodyFormat::LokiPush,
        rows: rows * streams.len() as u32,
        body_len: body.len() as u32,
        times,
        streams: headers.collect(),
    };
    let payload: Bytes = encoding::snappy::compress(&body).into();
    let settings = LogStoreSettings { row_group: ByteSize(1 << 20), page_rows, ..LogStoreSettings::default() };
    let head = LogHead::new(settings);
    head.apply(1, &header, &payload, Arc::new(MemoryPayload(payload.clone()))).expect("a good batch");
    head.freeze(1).encode().next().expect("a part").expect("comes back")
}
