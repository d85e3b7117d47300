//! Damaged parts give errors. The tests of row groups in the crate cover wrong bytes with right checksums.

use crate::{open, sample, write_part};
use block::TenantPart;
use block::codecs::frame;
use ouro_traces::{SpanSection, TraceStoreError, add_span_counts};
use spans::{NumberField, SpanColumns, TraceId};

const INDEX_SECTION: u8 = 1;
const TRACE_INDEX_SECTION: u8 = 7;

fn sample_part() -> TenantPart {
    let mut part = write_part(sample::spans(40).chunks(40));
    add_span_counts(&mut part, b"counts").expect("packs");
    assert_eq!(part.sections.len(), 8);
    part
}

fn change(part: &TenantPart, kind: u8, edit: impl FnOnce(&mut Vec<u8>)) -> TenantPart {
    let mut part = part.clone();
    let (_, section) = part.sections.iter_mut().find(|(other, _)| *other == kind).expect("a section");
    let mut bytes = section.to_vec();
    edit(&mut bytes);
    *section = bytes.into();
    part
}

/// Changes a byte of a section that is one frame, and corrects its checksum.
fn forge(part: &TenantPart, kind: u8, position: usize, byte: u8) -> TenantPart {
    change(part, kind, |bytes| {
        bytes[position] = byte;
        bytes.truncate(bytes.len() - frame::CHECKSUM_BYTES);
        frame::seal(bytes, 0);
    })
}

#[test]
fn every_changed_byte_and_every_shortened_section_is_detected() {
    let part = sample_part();
    for (kind, bytes) in &part.sections {
        let flipped = (0..bytes.len()).map(|position| change(&part, *kind, |bytes| bytes[position] ^= 4));
        let shortened = [0, bytes.len() - 1].map(|len| change(&part, *kind, |bytes| bytes.truncate(len)));
        for (case, damaged) in flipped.chain(shortened).enumerate() {
            let verified = open(&damaged).and_then(|reader| reader.verify());
            assert!(matches!(verified, Err(TraceStoreError::Corrupt { .. })), "{kind}, {case}: {verified:?}");
        }
    }
}

#[test]
fn a_damaged_column_fails_alone_and_is_not_copied() {
    let reader = open(&change(&sample_part(), SpanSection::SpanIds.kind(), |bytes| bytes[9] ^= 1)).expect("opens");
    let spans = reader.row_group(0).expect("a header");
    assert!(spans.numbers(NumberField::Start).is_ok());
    let error = spans.numbers(NumberField::ParentId).expect_err("needs the ids of spans");
    assert!(matches!(TraceStoreError::from(error), TraceStoreError::Corrupt { .. }));
    assert!(reader.copy_row_group(0).is_err());
}

#[test]
fn a_newer_version_is_refused() {
    let opened = open(&forge(&sample_part(), INDEX_SECTION, 0, 2));
    assert!(matches!(opened, Err(TraceStoreError::UnsupportedVersion { version: 2, newest: 1 })));
}

#[test]
fn wrong_indexes_with_right_checksums_cause_no_panic() {
    let part = sample_part();
    let ids: Vec<_> = sample::spans(40).iter().map(|span| TraceId(span.trace)).collect();
    for (kind, bytes) in part.sections.iter().filter(|(kind, _)| [INDEX_SECTION, TRACE_INDEX_SECTION].contains(kind)) {
        for (position, byte) in (0..bytes.len()).flat_map(|position| [0, 0x7f, 0xff].map(|byte| (position, byte))) {
            if let Ok(reader) = open(&forge(&part, *kind, position, byte)) {
                let found = reader.find_traces(&ids).unwrap_or_default();
                assert!(found.iter().all(|(_, group)| *group < reader.row_groups().len()));
                let _ = reader.verify();
            }
        }
    }
}
