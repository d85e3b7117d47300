//! Damages a part of spans and reads everything in it. Errors are fine; panics and excessive memory use are not. In
//! fuzzing builds, the reader does not check checksums.

#[path = "../../../../crates/store/traces/tests/contract/sample.rs"]
mod sample;

use block::{MemorySections, TenantPart};
use model::TenantId;
use spans::fixture::table_of;
use spans::{OtlpWriter, SpanColumns, SpanTable};
use std::sync::{Arc, LazyLock};
use traces::{TracePartReader, TracePartWriter, TraceStoreError, encode_row_group};

pub const SEEDS: &[&[u8]] = &[b"\0\x10\0\xff"];

/// The first row group has columns of their own, and the second has most of them in its header.
static PART: LazyLock<TenantPart> = LazyLock::new(|| {
    let mut writer = TracePartWriter::new();
    for spans in sample::spans(304).chunks(300) {
        writer.push(encode_row_group(&table_of(spans)).expect("encodes"));
    }
    writer.finish(TenantId::new("fuzz").expect("a tenant")).expect("a part")
});

fn read_row_group(reader: &TracePartReader, group: usize) -> Result<(), TraceStoreError> {
    let table = reader.row_group(group)?;
    table.may_have_text("cart")?;
    let fragments = table.fragments()?;
    let writer = OtlpWriter::new(&*table)?;
    for fragment in fragments {
        writer.write_request(&mut Vec::new(), fragment.rows.clone().map(|row| (fragment.id, row)));
    }
    reader.find_traces(&fragments.iter().map(|fragment| fragment.id).collect::<Vec<_>>()).map(drop)
}

/// Every four input bytes replace one byte: one for its section, two for its position, one for its value.
pub fn run(data: &[u8]) {
    let mut sections = PART.sections.clone();
    for [section, low, high, value] in data.as_chunks::<4>().0 {
        let (_, stored) = &mut sections[usize::from(*section) % PART.sections.len()];
        let mut bytes = stored.to_vec();
        let position = usize::from(u16::from_le_bytes([*low, *high]));
        let Some(position) = position.checked_rem(bytes.len()) else { continue };
        bytes[position] = *value;
        *stored = bytes.into();
    }
    let Ok(reader) = TracePartReader::open(Arc::new(MemorySections(sections))) else { return };
    let _ = reader.verify();
    for group in 0..reader.row_groups().len() {
        let _ = read_row_group(&reader, group);
    }
}
