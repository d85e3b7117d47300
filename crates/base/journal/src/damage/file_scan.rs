//! Reads all records of a file that can still be identified, also those after damaged ones.

use super::flipped_bit::find_flipped_bit;
use crate::error::JournalError;
use crate::file_index;
use crate::group_log::RecordLocation;
use crate::index::JournalIndex;
use crate::journal_file::{FILE_HEADER_BYTES, JournalFile};
use crate::last_file::ReadWindow;
use crate::record::{HEADER_BYTES, JournalRecordHeader, RecordOp, RecordTag};
use bytes::Bytes;
use std::ops::Range;

/// An incomplete write that lacks only so few bytes of a payload may differ from it in a single bit.
const TORN_END_BYTES: usize = 8;

pub(super) struct FileScan {
    /// The end of the last durable round.
    pub end: u32,
    /// Durable bytes whose records are unknown.
    pub gaps: Vec<Range<u32>>,
    /// No record before `end` differs from what was written.
    pub is_intact: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum RecordCondition {
    Intact,
    Corrected,
    /// The payload is unusable, but was written completely.
    FlippedBit,
    /// The payload is damaged or incomplete.
    Invalid,
}

struct ScannedRecord {
    offset: u32,
    header: JournalRecordHeader,
    /// Empty for entries.
    payload: Bytes,
    condition: RecordCondition,
}

impl ScannedRecord {
    fn end(&self) -> u32 {
        self.offset.saturating_add(self.header.size() as u32)
    }

    /// Returns false if the record's effect is unknown. That of an entry follows from its header.
    fn apply(self, segment: u32, index: &mut JournalIndex) -> bool {
        let JournalRecordHeader { tag, kind, group, term, len, .. } = self.header;
        let has_payload = matches!(self.condition, RecordCondition::Intact | RecordCondition::Corrected);
        if tag != RecordTag::Entry && !has_payload {
            return false;
        }
        if tag == RecordTag::Head {
            let Some(groups) = file_index::decode(self.payload) else { return false };
            file_index::apply_groups(index, segment, groups);
        } else {
            let op = RecordOp { tag, kind, group, index: self.header.index, term, payload: self.payload };
            index.apply(&op, RecordLocation { segment, offset: self.offset, len });
        }
        true
    }
}

/// Applies the file's durable records to the index. The bytes before `synced` are known to be durable.
pub(super) fn scan_file(
    file: &JournalFile,
    synced: u32,
    is_newest: bool,
    index: &mut JournalIndex,
) -> Result<FileScan, JournalError> {
    let records = read_records(file)?;
    let end = find_durable_end(&records, synced, is_newest);
    let mut scan = FileScan { end, gaps: Vec::new(), is_intact: true };

    let mut known_until = FILE_HEADER_BYTES;
    for record in records.into_iter().take_while(|record| record.offset < end) {
        let range = record.offset..record.end();
        scan.is_intact &= record.condition == RecordCondition::Intact;
        if record.apply(file.number(), index) {
            scan.gaps.extend((known_until < range.start).then_some(known_until..range.start));
            known_until = range.end;
        }
    }
    scan.gaps.extend((known_until < end).then_some(known_until..end));
    Ok(scan)
}

/// A record proves that all rounds before its own were durable, and a head always is. One more round counts if it is
/// complete.
fn find_durable_end(records: &[ScannedRecord], synced: u32, is_newest: bool) -> u32 {
    let head = records.first().filter(|record| record.header.tag == RecordTag::Head);
    let head_end = head.map_or(FILE_HEADER_BYTES + HEADER_BYTES as u32, ScannedRecord::end);
    let proven = records.iter().map(|record| record.header.round).fold(synced.max(head_end), u32::max);

    let tail = &records[records.partition_point(|record| record.offset < proven)..];
    let mut end = proven;
    for record in tail {
        let is_same_round = record.header.round == proven && record.header.attempt == tail[0].header.attempt;
        // Sealing overwrites an incomplete round, so an invalid entry of an older file was written whole.
        let is_damaged_entry = !is_newest && record.header.tag == RecordTag::Entry;
        let is_torn = record.condition == RecordCondition::Invalid && !is_damaged_entry;
        if record.offset != end || !is_same_round || is_torn {
            break;
        }
        end = record.end();
        if record.header.last {
            return end;
        }
    }
    proven
}

fn read_records(file: &JournalFile) -> Result<Vec<ScannedRecord>, JournalError> {
    let mut window = ReadWindow::new(file);
    let mut records = Vec::new();
    let mut from = u64::from(FILE_HEADER_BYTES);
    while let Some((offset, header)) = window.find_header(from, JournalRecordHeader::decode_corrected)? {
        let is_header_intact = window.get(offset, HEADER_BYTES)? == header.encode(file.salt);
        let stored = window.get(offset + HEADER_BYTES as u64, header.len as usize)?;
        let difference = file.salt.checksum(stored) ^ header.payload_sum;
        let corrected = header.correct_payload(stored, difference);
        let has_flipped_bit =
            || find_flipped_bit(stored.len(), difference).is_some_and(|bit| bit / 8 + TORN_END_BYTES < stored.len());

        let condition = match difference {
            _ if stored.len() != header.len as usize => RecordCondition::Invalid,
            0 if is_header_intact => RecordCondition::Intact,
            0 => RecordCondition::Corrected,
            _ if corrected.is_some() => RecordCondition::Corrected,
            _ if header.tag == RecordTag::Entry && has_flipped_bit() => RecordCondition::FlippedBit,
            _ => RecordCondition::Invalid,
        };
        let payload = match header.tag {
            RecordTag::Entry => Bytes::new(),
            _ => corrected.unwrap_or_else(|| stored.to_vec()).into(),
        };
        records.push(ScannedRecord { offset: offset as u32, header, payload, condition });
        from = offset + header.size();
    }
    Ok(records)
}
