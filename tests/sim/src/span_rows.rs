//! Rows as spans. The text of a row is the name of its span.

use anyhow::Result;
use block::SegmentReader;
use bytes::Bytes;
use integrity::LoadedObject;
use model::labels::batch_id;
use model::{Signal, TenantId, TimeRange};
use spans::fixture::{PlainSpan, encode_request};
use spans::{SpanColumns, TextField};
use traces::TracePartReader;
use wire::batch::{BatchHeader, BodyFormat, ShardBatch};

/// Each batch adds to the same few traces. `start` is in Unix nanoseconds.
pub fn build_span_batch(tenant: TenantId, rows: &[String], start: i64) -> ShardBatch {
    let to_span = |(trace, name): (u128, &String)| PlainSpan::new(trace, start as u64, 0, name).at(start, 1);
    let body = encode_request(&(1..).zip(rows).map(to_span).collect::<Vec<_>>());
    let header = BatchHeader {
        id: batch_id(tenant.as_str(), &body),
        tenant,
        format: BodyFormat::Opaque(Signal::Traces),
        rows: rows.len() as u32,
        body_len: body.len() as u32,
        times: TimeRange::new(start, start),
        streams: Vec::new(),
    };
    ShardBatch { header, payload: encoding::snappy::compress(&body).into() }
}

/// Returns the names of a tenant's spans in some segments and head parts.
pub fn read_span_names(objects: Vec<Bytes>, tenant: &TenantId) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for data in objects {
        let object = SegmentReader::open(LoadedObject { name: "spans".to_owned(), data })?;
        let Some(sections) = object.tenant_sections(tenant) else { continue };
        let reader = TracePartReader::open(sections)?;
        for group in 0..reader.row_groups().len() {
            let table = reader.row_group(group)?;
            let column = table.texts(TextField::Name)?;
            names.extend((0..column.codes.len()).map(|row| column.text_at(row).to_owned()));
        }
    }
    Ok(names)
}
