//! Reads the last file record by record, finds its end, and distinguishes an incomplete round from corruption.

use crate::error::JournalError;
use crate::file_index::{self, TRAILER_BYTES};
use crate::group_log::RecordLocation;
use crate::index::JournalIndex;
use crate::journal_file::{FILE_HEADER_BYTES, JournalFile};
use crate::record::{FileSalt, HEADER_BYTES, JournalRecordHeader, RecordOp, RecordTag, u64_at};
use bytes::Bytes;
use std::ops::Range;

const MAX_WINDOW_BYTES: usize = 1 << 20;

/// The position for the next round.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ReplayEnd {
    pub offset: u32,
    /// The next unused attempt number in this file.
    pub attempt: u32,
    pub entries: u64,
    /// Size of the unacknowledged round that was removed from the end.
    pub torn: u64,
}

/// Applies the file's rounds to the index.
///
/// A round is applied completely or not at all. An invalid round is an incomplete write if no later round exists. Each
/// record contains the start of its round, and everything before that start was synced when the record was written. So
/// if a later round exists, the invalid bytes are corruption. Remains of a failed or incomplete round never look like a
/// later round, because they start no later than the current end.
pub(crate) fn replay(segment: &JournalFile, index: &mut JournalIndex) -> Result<ReplayEnd, JournalError> {
    let mut window = ReadWindow::new(segment);
    let mut end = ReplayEnd { offset: FILE_HEADER_BYTES, attempt: 0, entries: 0, torn: 0 };
    let bad = loop {
        match read_round(&mut window, end.offset)? {
            Err(bad) => break bad,
            Ok(round) => {
                end.attempt = end.attempt.max(round.attempt.wrapping_add(1));
                end.offset = round.end;
                for (op, place) in round.ops {
                    end.entries += u64::from(op.tag == RecordTag::Entry);
                    match op.tag {
                        RecordTag::Head => load_head(segment, index, op, place)?,
                        _ => index.apply(&op, place),
                    }
                }
            }
        }
    };
    if end.offset == FILE_HEADER_BYTES {
        return Err(JournalError::corrupt(segment.number(), bad, "its head is not valid"));
    }
    let tail = scan_tail(&mut window, end.offset)?;
    if let Some(proof) = tail.proof {
        let what = format!("a record is not valid, but the one at byte {proof} was written after it was synced");
        return Err(JournalError::corrupt(segment.number(), bad, what));
    }
    end.attempt = end.attempt.max(tail.attempt);
    end.torn = tail.end.saturating_sub(u64::from(end.offset));
    Ok(end)
}

fn load_head(
    segment: &JournalFile,
    index: &mut JournalIndex,
    op: RecordOp,
    place: RecordLocation,
) -> Result<(), JournalError> {
    let corrupt = || JournalError::corrupt(segment.number(), u64::from(place.offset), "its head does not decode");
    file_index::apply_groups(index, segment.number(), file_index::decode(op.payload).ok_or_else(corrupt)?);
    Ok(())
}

struct ParsedRound {
    ops: Vec<(RecordOp, RecordLocation)>,
    end: u32,
    attempt: u32,
}

/// Reads the round that starts at an offset, or returns the offset of its first invalid record.
fn read_round(window: &mut ReadWindow<'_>, start: u32) -> Result<Result<ParsedRound, u64>, JournalError> {
    let salt = window.segment.salt;
    let limit = window.segment.capacity.saturating_sub(TRAILER_BYTES as u64);
    let mut parsed = ParsedRound { ops: Vec::new(), end: start, attempt: 0 };
    loop {
        let at = u64::from(parsed.end);
        let Some(header) = JournalRecordHeader::decode(window.get(at, HEADER_BYTES)?, salt) else { return Ok(Err(at)) };
        if parsed.ops.is_empty() {
            parsed.attempt = header.attempt;
        }
        if header.round != start || header.attempt != parsed.attempt || at + header.size() > limit {
            return Ok(Err(at));
        }
        let payload = window.get(at + HEADER_BYTES as u64, header.len as usize)?;
        if payload.len() != header.len as usize || salt.checksum(payload) != header.payload_sum {
            return Ok(Err(at));
        }
        let payload = match header.tag {
            RecordTag::Entry => Bytes::new(),
            _ => Bytes::copy_from_slice(payload),
        };
        let JournalRecordHeader { tag, kind, group, index, term, .. } = header;
        let place = RecordLocation { segment: salt.number, offset: parsed.end, len: header.len };
        parsed.ops.push((RecordOp { tag, kind, group, index, term, payload }, place));
        parsed.end = (at + header.size()) as u32;
        if header.last {
            return Ok(Ok(parsed));
        }
    }
}

struct TornTail {
    /// The offset of a record whose round started after the end; it proves that the end was synced.
    proof: Option<u64>,
    /// Greater than the attempt number of all records after the end.
    attempt: u32,
    /// The end of the last write after the end, as far as it can be determined.
    end: u64,
}

/// Searches for record headers after the end of the valid rounds.
fn scan_tail(window: &mut ReadWindow<'_>, end: u32) -> Result<TornTail, JournalError> {
    let capacity = window.segment.capacity;
    // A file that was cut ends with its last bytes.
    let held = window.segment.len()?;
    let mut tail = TornTail { proof: None, attempt: 0, end: if held < capacity { held } else { 0 } };
    let mut from = u64::from(end);
    while let Some((place, header)) = window.find_header(from, JournalRecordHeader::decode)? {
        tail.attempt = tail.attempt.max(header.attempt.wrapping_add(1));
        tail.end = tail.end.max(place + header.size());
        if header.round > end {
            tail.proof = tail.proof.or(Some(place));
        }
        from = place + 8;
    }
    Ok(tail)
}

/// A part of the file in memory.
pub(crate) struct ReadWindow<'a> {
    segment: &'a JournalFile,
    written: Vec<Range<u64>>,
    start: u64,
    bytes: Vec<u8>,
}

impl ReadWindow<'_> {
    pub(crate) fn new(segment: &JournalFile) -> ReadWindow<'_> {
        ReadWindow { segment, written: segment.written_ranges(), start: 0, bytes: Vec::new() }
    }

    /// The first record header at or after `from` that `decode` accepts, and its offset.
    pub(crate) fn find_header(
        &mut self,
        mut from: u64,
        decode: fn(&[u8], FileSalt) -> Option<JournalRecordHeader>,
    ) -> Result<Option<(u64, JournalRecordHeader)>, JournalError> {
        let salt = self.segment.salt;
        loop {
            from = self.written_from(from);
            if self.get(from, HEADER_BYTES)?.len() < HEADER_BYTES {
                return Ok(None);
            }

            let bytes = &self.bytes[(from - self.start) as usize..];
            for start in (0..=bytes.len() - HEADER_BYTES).step_by(8) {
                // At most one bit differs. Counting the bits would take several times as long.
                let difference = u64_at(bytes, start) ^ salt.mark;
                let resembles_mark = difference & difference.wrapping_sub(1) == 0;
                if resembles_mark && let Some(header) = decode(&bytes[start..], salt) {
                    return Ok(Some((from, header)));
                }
                from += 8;
            }
        }
    }

    /// The next multiple of eight at or after `offset` in a written part of the file; the capacity if there is none.
    fn written_from(&self, offset: u64) -> u64 {
        let part = self.written.iter().find(|part| part.end > offset);
        part.map_or(self.segment.capacity, |part| part.start.max(offset).next_multiple_of(8))
    }

    /// How many bytes to read at `offset`: at most one window, and not much more than was written.
    fn part(&self, offset: u64) -> usize {
        let part = self.written.iter().find(|part| part.contains(&offset));
        let left = part.map_or(0, |part| part.end - offset);
        left.clamp(HEADER_BYTES as u64, MAX_WINDOW_BYTES as u64) as usize
    }

    /// Returns bytes of the file; fewer than `len` only at its end.
    pub(crate) fn get(&mut self, offset: u64, len: usize) -> Result<&[u8], JournalError> {
        let held = self.start..self.start + self.bytes.len() as u64;
        if !held.contains(&offset) || offset + len as u64 > held.end {
            let left = self.segment.capacity.saturating_sub(offset);
            let wanted = (len.max(self.part(offset)) as u64).min(left) as usize;
            self.bytes = self.segment.read(offset, wanted)?;
            self.start = offset;
        }
        let from = (offset - self.start) as usize;
        let to = from.saturating_add(len).min(self.bytes.len());
        Ok(&self.bytes[from..to])
    }
}
