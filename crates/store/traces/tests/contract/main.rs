//! The head and the stored format of spans: what goes in comes out, damage is reported, and queries read little.

mod damage;
mod head;
mod reads;
mod round_trip;
mod sample;

use block::{MemorySections, TenantPart};
use model::TenantId;
use ouro_traces::{TracePartReader, TracePartWriter, TraceStoreError, encode_row_group};
use spans::fixture::{PlainSpan, encode_request, table_of};
use spans::{OtlpWriter, SpanTable};
use std::sync::Arc;

fn finish(writer: TracePartWriter) -> TenantPart {
    writer.finish(TenantId::new("a").expect("a tenant")).expect("a part")
}

/// Each list of spans becomes a row group.
fn write_part<'s>(groups: impl IntoIterator<Item = &'s [PlainSpan]>) -> TenantPart {
    let mut writer = TracePartWriter::new();
    for spans in groups {
        writer.push(encode_row_group(&table_of(spans)).expect("encodes"));
    }
    finish(writer)
}

fn open(part: &TenantPart) -> Result<TracePartReader, TraceStoreError> {
    TracePartReader::open(Arc::new(MemorySections(part.sections.clone())))
}

fn stored_bytes(part: &TenantPart) -> usize {
    part.sections.iter().map(|(_, bytes)| bytes.len()).sum()
}

/// Asserts that a part has exactly these spans, byte for byte.
fn assert_has_spans(reader: &TracePartReader, spans: &[PlainSpan]) {
    let mut stored = Vec::new();
    for group in 0..reader.row_groups().len() {
        let table = reader.row_group(group).expect("a header");
        let writer = OtlpWriter::new(&*table).expect("columns");
        for fragment in table.fragments().expect("fragments") {
            for row in fragment.rows.clone() {
                let mut request = Vec::new();
                writer.write_request(&mut request, [(fragment.id, row)]);
                stored.push(request);
            }
        }
    }
    let mut sent: Vec<_> = spans.chunks(1).map(encode_request).collect();
    for requests in [&mut stored, &mut sent] {
        requests.sort();
        requests.dedup();
    }
    assert!(stored == sent, "{} spans were sent, and {} others are stored", sent.len(), stored.len());
    reader.verify().expect("is consistent");
}
