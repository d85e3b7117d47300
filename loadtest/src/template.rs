//! A body that is compressed only once. To send it again, it is copied and its placeholders are filled in the
//! compressed bytes.
//!
//! Compressing each body would take more CPU time than a good server needs to store it, so the load generator would
//! measure itself. In snappy's raw format, literals are uncompressed bytes. This encoder keeps placeholders within
//! literals and never refers to them, so they can be overwritten without changing anything else.

use crate::draft::{BodyDraft, BodyPlaceholder};
use bytes::Bytes;

/// A compressed body with placeholders.
#[derive(Debug, Clone)]
pub struct CompressedTemplate {
    compressed: Vec<u8>,
    /// Offsets are relative to `compressed`.
    placeholders: Vec<BodyPlaceholder>,
    /// The size after decompression in bytes.
    pub raw_len: usize,
}

const HASH_BITS: u32 = 14;
const MAX_OFFSET: usize = u16::MAX as usize;

impl CompressedTemplate {
    pub fn new(draft: &BodyDraft) -> CompressedTemplate {
        let mut writer = TemplateCompressor {
            raw: &draft.bytes,
            remaining: &draft.placeholders,
            placeholders: Vec::new(),
            out: Vec::new(),
            written_len: 0,
        };
        writer.compress();
        let TemplateCompressor { placeholders, out, .. } = writer;
        CompressedTemplate { compressed: out, placeholders, raw_len: draft.bytes.len() }
    }

    /// Returns a copy of the body with all placeholders filled.
    pub fn fill(&self, mut fill: impl FnMut(BodyPlaceholder, &mut [u8])) -> Bytes {
        let mut body = self.compressed.clone();
        for hole in &self.placeholders {
            let at = hole.offset as usize;
            fill(*hole, &mut body[at..at + usize::from(hole.len)]);
        }
        body.into()
    }

    pub fn compressed_len(&self) -> usize {
        self.compressed.len()
    }
}

struct TemplateCompressor<'a> {
    raw: &'a [u8],
    /// The placeholders in `raw` that are not written yet.
    remaining: &'a [BodyPlaceholder],
    placeholders: Vec<BodyPlaceholder>,
    out: Vec<u8>,
    /// The number of bytes of `raw` that are written.
    written_len: usize,
}

impl TemplateCompressor<'_> {
    fn compress(&mut self) {
        let room = free_lengths(self.raw, self.remaining);
        encoding::varint::put_varint(&mut self.out, self.raw.len() as u64);
        let mut table = vec![0u32; 1 << HASH_BITS]; // a position + 1
        let mut at = 0;
        while at < self.raw.len() {
            if room[at] < 4 {
                at += 1;
                continue;
            }
            let word = u32::from_le_bytes([self.raw[at], self.raw[at + 1], self.raw[at + 2], self.raw[at + 3]]);
            let slot = &mut table[(word.wrapping_mul(0x1e35_a7bd) >> (32 - HASH_BITS)) as usize];
            let from = (*slot as usize).wrapping_sub(1);
            *slot = at as u32 + 1;
            let matched = if from < at && at - from <= MAX_OFFSET { self.matching_len(from, at, &room) } else { 0 };
            if matched < 4 {
                at += 1;
                continue;
            }
            self.write_literal(at);
            self.write_copy(at - from, matched);
            at += matched;
            self.written_len = at;
        }
        self.write_literal(self.raw.len());
    }

    /// Returns the number of equal bytes at both offsets, up to the next placeholder.
    fn matching_len(&self, from: usize, at: usize, room: &[u16]) -> usize {
        let limit = usize::from(room[from].min(room[at]));
        let mut len = 0;
        while len < limit && self.raw[from + len] == self.raw[at + len] {
            len += 1;
        }
        len
    }

    /// Writes all remaining bytes up to `end` as a literal. Placeholders must not cross `end`.
    fn write_literal(&mut self, end: usize) {
        let text = &self.raw[self.written_len..end];
        let Some(len) = text.len().checked_sub(1) else { return };
        match len {
            0..60 => self.out.push((len as u8) << 2),
            60..0x100 => self.out.extend_from_slice(&[60 << 2, len as u8]),
            0x100..0x1_0000 => self.out.extend_from_slice(&[61 << 2, len as u8, (len >> 8) as u8]),
            _ => self.out.extend_from_slice(&[
                63 << 2,
                len as u8,
                (len >> 8) as u8,
                (len >> 16) as u8,
                (len >> 24) as u8,
            ]),
        }
        let inside = self.remaining.partition_point(|hole| (hole.offset as usize) < end);
        let (now, later) = self.remaining.split_at(inside);
        let start = self.out.len();
        let done = self.written_len;
        self.placeholders.extend(
            now.iter().map(|hole| BodyPlaceholder { offset: (hole.offset as usize - done + start) as u32, ..*hole }),
        );
        self.remaining = later;
        self.out.extend_from_slice(text);
        self.written_len = end;
    }

    fn write_copy(&mut self, offset: usize, mut len: usize) {
        while len > 0 {
            let part = len.min(64);
            if (4..12).contains(&part) && offset < 2048 {
                self.out.extend_from_slice(&[1 | (part as u8 - 4) << 2 | ((offset >> 8) as u8) << 5, offset as u8]);
            } else {
                self.out.extend_from_slice(&[2 | (part as u8 - 1) << 2, offset as u8, (offset >> 8) as u8]);
            }
            len -= part;
        }
    }
}

/// For each byte, the number of bytes from it to the next placeholder or the end. 0 within a placeholder.
fn free_lengths(raw: &[u8], holes: &[BodyPlaceholder]) -> Vec<u16> {
    let mut room = vec![0u16; raw.len()];
    let starts = std::iter::once(0).chain(holes.iter().map(|hole| hole.offset as usize + usize::from(hole.len)));
    let ends = holes.iter().map(|hole| hole.offset as usize).chain([raw.len()]);
    for (start, end) in starts.zip(ends) {
        let mut free = end - start;
        for length in &mut room[start..end] {
            *length = u16::try_from(free).unwrap_or(u16::MAX);
            free -= 1;
        }
    }
    room
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn check(draft: &BodyDraft) {
        let fill = |hole: BodyPlaceholder, slot: &mut [u8]| slot.fill(hole.row as u8 ^ hole.kind);
        let template = CompressedTemplate::new(draft);
        let body = snap::raw::Decoder::new().decompress_vec(&template.fill(fill)).expect("is snappy");
        assert_eq!(body.len(), template.raw_len);
        assert_eq!(body, draft.clone().fill(fill));
    }

    #[test]
    fn repetitive_text_is_compressed() {
        let mut draft = BodyDraft::default();
        for row in 0..500 {
            draft.add_text("{\"level\":\"info\",\"path\":\"/simple/requests/\",\"id\":\"");
            draft.add_placeholder(row, 1, 36);
            draft.add_text("\"}\n");
        }
        check(&draft);
        let raw = draft.bytes.len();
        let packed = CompressedTemplate::new(&draft).compressed_len();
        assert!(packed < raw * 6 / 10, "{raw} bytes became {packed}");
        let long = BodyDraft { bytes: vec![b'a'; 200_000], placeholders: vec![] };
        check(&long);
        check(&BodyDraft {
            bytes: crate::seed::SeededRng::new(&[1]).hex_digits(150_000).into_bytes(),
            placeholders: vec![],
        });
        let mut noise = crate::seed::SeededRng::new(&[2]);
        let mut literal =
            BodyDraft { bytes: (0..70_000).map(|_| noise.next_u64() as u8).collect(), placeholders: vec![] };
        literal.add_placeholder(9, 9, 20);
        check(&literal);
        check(&BodyDraft::default());
    }

    proptest! {
        #[test]
        fn placeholders_can_be_filled(parts in prop::collection::vec(("[ab]{0,40}", 0usize..40), 0..60)) {
            let mut draft = BodyDraft::default();
            for (row, (text, hole)) in parts.iter().enumerate() {
                draft.add_text(text);
                if *hole > 0 {
                    draft.add_placeholder(row as u32, 3, *hole);
                }
            }
            check(&draft);
        }
    }
}
