//! The encodings of pages of postings, and of the lists that locate pages and directories.

use super::error::{PeriodIndexError, require};
use crate::codecs::frame::{self, FrameCompressor};
use crate::codecs::ints;
use encoding::cursor::ByteCursor;
use encoding::varint;
use std::ops::{Range, RangeInclusive};

/// About 28 KiB of random keys. Pages are cut by number, not by key, so that no key can make one large.
pub const PAGE_POSTINGS: usize = 8192;
pub const MAX_GROUPS: usize = 1 << 22;
pub const MAX_FRAME_BYTES: usize = 1 << 20;
pub const MAGIC: [u8; 8] = *b"OUROIDX1";

/// A key that a row group has. Row groups are numbered through all sources.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Posting {
    pub key: u64,
    pub group: u32,
}

/// Locates a page, or a directory of pages.
#[derive(Clone)]
pub struct FrameEntry {
    pub first_key: u64,
    pub range: Range<u64>,
}

pub fn encode_entries(entries: &[FrameEntry], out: &mut Vec<u8>) {
    varint::put_varint(out, entries.len() as u64);
    let mut key = 0;
    let mut end = 0;
    for FrameEntry { first_key, range } in entries {
        varint::put_varint(out, first_key - key);
        varint::put_varint(out, range.start - end);
        varint::put_varint(out, range.end - range.start);
        key = *first_key;
        end = range.end;
    }
}

/// The frames of the result ascend without overlap, and end at `max_end` or before.
pub fn decode_entries(cursor: &mut ByteCursor<'_>, max_end: u64) -> Result<Vec<FrameEntry>, PeriodIndexError> {
    let mut entries = Vec::new();
    let mut first_key = 0u64;
    let mut end = 0u64;
    for _ in 0..cursor.read_count(3)? {
        first_key = first_key.saturating_add(cursor.read_varint()?);
        let start = end.saturating_add(cursor.read_varint()?);
        end = start.saturating_add(cursor.read_at_most(MAX_FRAME_BYTES)? as u64);
        entries.push(FrameEntry { first_key, range: start..end });
    }
    require(end <= max_end, "a frame ends after the list that names it")?;
    Ok(entries)
}

/// Returns the frames that can have some of the keys.
pub fn entries_with<'e>(entries: &'e [FrameEntry], keys: &RangeInclusive<u64>) -> &'e [FrameEntry] {
    let entries = &entries[..entries.partition_point(|entry| entry.first_key <= *keys.end())];
    // The postings of a key can begin in the frame before the first one that begins with it.
    &entries[entries.partition_point(|entry| entry.first_key < *keys.start()).saturating_sub(1)..]
}

/// `postings` ascend, and are not empty.
pub fn encode_page(postings: &[Posting], compressor: &mut FrameCompressor) -> Result<Vec<u8>, PeriodIndexError> {
    let mut key_gaps = Vec::with_capacity(postings.len());
    let mut first_groups = Vec::with_capacity(postings.len());
    let mut group_gaps = Vec::with_capacity(postings.len());
    let mut key = postings[0].key;
    for same in postings.chunk_by(|a, b| a.key == b.key) {
        key_gaps.push((same[0].key - key) as i64);
        key = same[0].key;
        first_groups.push(i64::from(same[0].group));
        same.windows(2).for_each(|pair| varint::put_varint(&mut group_gaps, (pair[1].group - pair[0].group).into()));
        group_gaps.push(0);
    }

    let mut page = Vec::new();
    varint::put_varint(&mut page, key_gaps.len() as u64);
    varint::put_bytes(&mut page, &ints::pack_page(&key_gaps));
    varint::put_bytes(&mut page, &ints::pack_page(&first_groups));
    compressor.pack(&mut page, &group_gaps)?;
    Ok(page)
}

/// Passes the postings of a page. Their row groups are below `groups`.
pub fn decode_page(
    page: &[u8],
    first_key: u64,
    groups: usize,
    mut visit: impl FnMut(Posting),
) -> Result<(), PeriodIndexError> {
    let mut cursor = ByteCursor::new(page);
    let keys = cursor.read_at_most(PAGE_POSTINGS)?;
    let mut key_gaps = Vec::new();
    let mut first_groups = Vec::new();
    ints::unpack_page(cursor.read_bytes()?, (keys, keys), &mut key_gaps)?;
    ints::unpack_page(cursor.read_bytes()?, (keys, keys), &mut first_groups)?;
    require(frame::unpacked_len(cursor.rest()) <= PAGE_POSTINGS * size_of::<u32>(), "a page is too large")?;
    let group_gaps = frame::unpack(cursor.rest())?;

    let mut group_gaps = ByteCursor::new(&group_gaps);
    let mut key = first_key;
    for (key_gap, first_group) in key_gaps.into_iter().zip(first_groups) {
        key = key.wrapping_add(key_gap as u64);
        let mut group = first_group as u64;
        loop {
            require(group < groups as u64, "a page refers to an unknown row group")?;
            visit(Posting { key, group: group as u32 });
            match group_gaps.read_varint()? {
                0 => break,
                gap => group = group.saturating_add(gap),
            }
        }
    }
    Ok(())
}
