//! Wrong bytes with right checksums give an error or a consistent table, and reading back finds wrong values.

#[path = "../../tests/contract/sample.rs"]
mod sample;

use super::column_id::SpanColumnId;
use super::encoder::encode_in_form;
use super::header::SpanGroupHeader;
use super::verify::compare_tables;
use super::{EncodedRowGroup, SpanGroupEntry, encode_row_group};
use crate::column::{ColumnOutput, read_packed};
use crate::error::TraceStoreError;
use crate::sections::SpanSection;
use block::EncodingForm;
use block::codecs::frame;
use encoding::cursor::ByteCursor;
use spans::fixture::{PlainSpan, PlainValue, table_of};
use spans::{GatheredSpans, OtlpWriter, SpanRun, SpanTable};

const HEADERS: usize = SpanSection::Headers as usize;

fn sample_group(spans: u64) -> EncodedRowGroup {
    encode_row_group(&table_of(&sample::spans(spans))).expect("encodes")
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
    let mut out = ColumnOutput::new(EncodingForm::Compact).expect("a context");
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

#[test]
fn both_forms_read_back() {
    for spans in [0, 1, 1200] {
        for form in [EncodingForm::Compact, EncodingForm::Plain] {
            let encoded = encode_in_form(&table_of(&sample::spans(spans)), form);
            assert_eq!(encoded.expect("reads back").meta.spans, spans as u32);
        }
    }
}

#[test]
fn reading_back_names_the_first_difference() {
    let compare = |change: fn(&mut PlainSpan), group: &EncodedRowGroup| {
        let mut spans = sample::spans(6);
        change(&mut spans[1]);
        match compare_tables(&table_of(&spans), &group.spans().expect("opens")) {
            Err(TraceStoreError::ReadBackDiffers { content }) => content,
            other => format!("{other:?}"),
        }
    };
    let mut group = sample_group(6);
    assert_eq!(compare(|_| {}, &group), "Ok(())");
    assert_eq!(compare(|span| span.trace += 1, &group), "TraceIds");
    assert_eq!(compare(|span| span.events[0].0 += 1, &group), "EventOffset");
    assert_eq!(compare(|span| span.name.push('s'), &group), "Name");
    assert_eq!(compare(|span| span.attributes.swap(0, 1), &group), "Shapes(Span)");
    assert_eq!(compare(|span| span.attributes[1].1 = PlainValue::Int(1), &group), "Span code (Int)");

    // The spans of this filter lack the texts of the second one.
    group.sections[SpanSection::Filters as usize] = sample_group(1).sections[SpanSection::Filters as usize].clone();
    assert_eq!(compare(|_| {}, &group), "the filter");
}
