//! Wrong bytes with right checksums give an error or a consistent table.

#[path = "../../tests/contract/sample.rs"]
mod sample;

use super::column_id::SpanColumnId;
use super::header::SpanGroupHeader;
use super::{EncodedRowGroup, SpanGroupEntry, encode_row_group};
use crate::column::{ColumnOutput, read_packed};
use crate::error::TraceStoreError;
use crate::sections::SpanSection;
use crate::settings::TraceStoreSettings;
use block::codecs::frame;
use encoding::cursor::ByteCursor;
use spans::{GatheredSpans, OtlpWriter, SpanRun, SpanTable};

const HEADERS: usize = SpanSection::Headers as usize;

fn sample_group(spans: u64) -> EncodedRowGroup {
    encode_row_group(&spans::fixture::table_of(&sample::spans(spans)), &TraceStoreSettings::default()).expect("encodes")
}

/// Does what queries and merges do. They index without checks.
fn use_all_rows(group: &EncodedRowGroup) -> Result<(), TraceStoreError> {
    let table = group.spans()?;
    let writer = OtlpWriter::new(&*table)?;
    let descendants = &table.tree()?.descendants;
    let fragments = table.fragments()?;
    for fragment in fragments {
        assert!(fragment.rows.clone().all(|row| row + descendants[row as usize] < fragment.rows.end));
        writer.write_request(&mut Vec::new(), fragment.rows.clone().map(|row| (fragment.id, row)));
    }
    let runs = fragments.iter().map(|fragment| SpanRun::of_fragment(0, fragment)).collect();
    OtlpWriter::new(&GatheredSpans::new(vec![table.clone()], runs)?)?;
    Ok(())
}

/// Returns a value that is slightly wrong, or far too large.
fn change(byte: u8, position: usize) -> u8 {
    [byte.wrapping_add(1), byte.wrapping_sub(1), 0xff][position % 3]
}

#[test]
fn any_byte_of_a_header_can_be_wrong() {
    let mut group = sample_group(4);
    let content = read_packed(&mut ByteCursor::new(&group.sections[HEADERS])).expect("a header");
    let mut out = ColumnOutput::new().expect("a context");
    for position in 0..content.len() {
        let mut changed = content.clone();
        changed[position] = change(content[position], position);
        out.bytes.clear();
        out.put_packed(&changed).expect("packs");
        frame::seal(&mut out.bytes, 0);
        group.sections[HEADERS] = out.bytes.clone().into();
        let _ = use_all_rows(&group);
    }
}

#[test]
fn the_beginning_of_any_column_can_be_wrong() {
    let group = sample_group(130);
    let entry =
        SpanGroupEntry { meta: group.meta, ranges: group.sections.each_ref().map(|bytes| 0..bytes.len() as u64) };
    let header = SpanGroupHeader::decode(&group.sections[HEADERS], &entry).expect("a header");
    for location in SpanColumnId::all(header.keys.len()).map(|column| header.location(column)) {
        let Some(section) = location.section else { continue };
        let start = location.range.start as usize;
        let end = location.range.end as usize;
        for position in start..start + 20 {
            let stored = &group.sections[section as usize];
            let mut bytes = stored[..end - frame::CHECKSUM_BYTES].to_vec();
            bytes[position] = change(bytes[position], position);
            frame::seal(&mut bytes, start);
            bytes.extend_from_slice(&stored[end..]);
            let mut changed = group.clone();
            changed.sections[section as usize] = bytes.into();
            let _ = use_all_rows(&changed);
        }
    }
}
