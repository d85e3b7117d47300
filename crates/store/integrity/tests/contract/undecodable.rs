//! Bytes that a decoder refuses are told from damage by their checksums.

use crate::bit_flips::{encode_lines, encode_samples, encode_spans, scatter};
use block::{SegmentMeta, TenantPart};
use control::catalog::ObjectName;
use model::{ShardId, Signal};
use ouro_integrity::{
    IntegrityError, LoadedObject, PartCondition, PartFinding, SalvagedObject, is_as_written, verify_object,
};

/// In three row groups or pages.
const ROWS: u64 = 60;
/// The polynomial of CRC-32C. Adding it to a frame leaves the checksum as it is.
const SAME_CHECKSUM: &[u8] = &[0x80, 0x78, 0x3b, 0xf6, 0x82];
const WRONG_CHECKSUM: &[u8] = &[0xff; 5];

/// A section, an offset from its start or, if negative, from its end, and the bits that are inverted there.
type SectionChange = (u8, isize, &'static [u8]);

fn write_changed(signal: Signal, mut part: TenantPart, changes: &[SectionChange]) -> (LoadedObject, Vec<PartFinding>) {
    for (kind, offset, bits) in changes {
        let (_, data) = part.sections.iter_mut().find(|(own, _)| own == kind).expect("a section");
        let mut changed = data.to_vec();
        let start = offset.rem_euclid(changed.len().cast_signed()).cast_unsigned();
        for (byte, bits) in changed[start..].iter_mut().zip(*bits) {
            *byte ^= bits;
        }
        *data = changed.into();
    }

    let shard = ShardId::new(signal, 0);
    let name = ObjectName::Segment { shard, after: 0, through: 1, term: 1 }.to_string();
    let meta = SegmentMeta { shard, level: 0, after: 0, through: 1, term: 1, created: 0 };
    let (data, directory) = block::write_segment(meta, vec![part]);
    let listed = PartFinding::list_stored_parts(&directory, &name);
    (LoadedObject { name, data }, listed)
}

/// `index` is the section that opens the part and where its encoded content begins. `rows` has all row groups or pages.
fn check(signal: Signal, encode: fn(&[(i64, u64)]) -> TenantPart, index: (u8, isize), rows: u8) {
    let signals = builtin_signals::default_registry();
    let part = encode(&Vec::from_iter((0..ROWS).map(|row| (1000 + row as i64, scatter(row)))));
    let cases: [(&[SectionChange], _, _); 5] = [
        (&[(rows, 0, SAME_CHECKSUM)], PartCondition::Undecodable, ROWS / 3),
        (&[(rows, 0, WRONG_CHECKSUM)], PartCondition::Damaged, ROWS / 3),
        (&[(rows, 0, SAME_CHECKSUM), (rows, -5, WRONG_CHECKSUM)], PartCondition::DamagedAndUndecodable, 2 * ROWS / 3),
        (&[(index.0, index.1, SAME_CHECKSUM)], PartCondition::Undecodable, ROWS),
        (&[(index.0, index.1, WRONG_CHECKSUM)], PartCondition::Damaged, ROWS),
    ];
    for (changes, condition, unreadable_rows) in cases {
        let (object, listed) = write_changed(signal, part.clone(), changes);
        let finding = SalvagedObject::examine(object.clone(), listed, &signals).expect("examined").findings.remove(0);
        assert_eq!((finding.condition, finding.unreadable_rows), (condition, unreadable_rows), "{changes:?}");

        let error = verify_object(object, None, &signals).expect_err("refused");
        let is_intact = matches!(error, IntegrityError::Undecodable { .. });
        assert_eq!(is_intact, condition == PartCondition::Undecodable, "{changes:?}: {error}");
    }
}

#[test]
fn logs() {
    check(Signal::Logs, encode_lines, (1, 1), 3);
}

#[test]
fn metrics() {
    check(Signal::Metrics, encode_samples, (1, 5), 4);
}

#[test]
fn traces() {
    check(Signal::Traces, encode_spans, (1, 1), traces::SpanSection::Headers.kind());
}

#[test]
fn samples_whose_times_are_damaged_are_not_undecodable() {
    let part = encode_samples(&Vec::from_iter((0..ROWS).map(|row| (1000 + row as i64, scatter(row)))));
    let times_section = 3;
    let (object, listed) = write_changed(Signal::Metrics, part, &[(times_section, 0, WRONG_CHECKSUM)]);
    let salvaged = SalvagedObject::examine(object, listed, &builtin_signals::default_registry()).expect("examined");
    assert_eq!(salvaged.findings[0].condition, PartCondition::Damaged);
}

#[test]
fn only_the_written_bytes_under_their_own_name_need_no_decoding() {
    let (object, _) = write_changed(Signal::Logs, encode_lines(&[(1, 1)]), &[]);
    assert!(is_as_written(object.clone()));
    assert!(!is_as_written(LoadedObject { name: object.name.replace("logs-0", "logs-1"), ..object.clone() }));

    // Releases up to 0.4.0 wrote zeros in place of the hash, and did not read their rows back.
    let mut data = object.data.to_vec();
    let end = data.len() - 8;
    data[end - 6..end].fill(0);
    assert!(!is_as_written(LoadedObject { data: data.into(), ..object }));
}
