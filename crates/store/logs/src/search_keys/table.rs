//! The sorted table of one row group's keys, with the stripes in which each of them is.

use super::collector::join_stripes;
use super::keys::{TOKEN_BITS, table_key};
use super::stripes::{STRIPES, Stripes};
use crate::error::LogStoreError;
use block::codecs::{frame, ints};
use block::period_index::KeyQuery;
use bytes::Bytes;
use encoding::cursor::ByteCursor;
use encoding::varint;
use std::ops::{Range, RangeInclusive};

/// An entry is a key times this, plus its stripe. The last value stands for all stripes.
const PLACES: u64 = STRIPES as u64 + 1;
/// A key that is in more stripes is stored once, for all.
const MAX_STRIPES_PER_KEY: u32 = 3;
const ENTRIES_PER_PAGE: usize = 512;
/// An entry this far from the one before begins a page, because one such gap makes many others take more bits.
const MAX_GAP: i64 = 1 << 30;
/// Keys of tokens have this many bits more than is needed to count them. A token that is absent then selects a stripe
/// in one of 64 to 128 row groups.
const SPARE_TOKEN_BITS: u32 = 6;
const MIN_TOKEN_BITS: u32 = 20;

pub struct EncodedKeyTable {
    pub bytes: Vec<u8>,
    /// The table begins with its directory.
    pub directory_len: u32,
}

/// Takes the result of a [`super::KeyCollector`] for a row group. Returns `None` if that is empty.
pub fn encode_key_table(mut keys: Vec<u64>) -> Result<Option<EncodedKeyTable>, LogStoreError> {
    let tokens = keys.partition_point(|key| key >> u8::BITS < 1 << TOKEN_BITS);
    let token_bits = (usize::BITS - tokens.leading_zeros() + SPARE_TOKEN_BITS).clamp(MIN_TOKEN_BITS, TOKEN_BITS);
    for key in &mut keys[..tokens] {
        *key = shorten(*key >> u8::BITS, token_bits) << u8::BITS | *key & u64::from(u8::MAX);
    }
    join_stripes(&mut keys);

    let mut entries = Vec::with_capacity(keys.len() + keys.len() / 4);
    for key in keys {
        let first = ((key >> u8::BITS) * PLACES) as i64;
        let mut stripes = key as u8;
        if stripes.count_ones() > MAX_STRIPES_PER_KEY {
            entries.push(first + STRIPES as i64);
            continue;
        }
        while stripes != 0 {
            entries.push(first + i64::from(stripes.trailing_zeros()));
            stripes &= stripes - 1;
        }
    }
    if entries.is_empty() { Ok(None) } else { write_entries(entries, token_bits).map(Some) }
}

fn write_entries(mut entries: Vec<i64>, token_bits: u32) -> Result<EncodedKeyTable, LogStoreError> {
    let mut firsts = Vec::new();
    let mut ends = Vec::new();
    for page in entries.chunk_by_mut(|a, b| b - a < MAX_GAP).flat_map(|near| near.chunks_mut(ENTRIES_PER_PAGE)) {
        firsts.push((page[0], page.len()));
        ends.push(ends.last().unwrap_or(&0) + page.len() as u32);
        let mut before = page[0];
        for entry in page {
            let gap = *entry - before;
            before = *entry;
            *entry = gap;
        }
    }
    let gaps = ints::encode(&entries, &ends)?;

    let mut bytes = vec![token_bits as u8];
    varint::put_bytes(&mut bytes, &gaps.descriptor);
    let mut before = 0;
    for (page, (first, count)) in firsts.into_iter().enumerate() {
        varint::put_varint(&mut bytes, (first - before) as u64);
        varint::put_varint(&mut bytes, count as u64);
        varint::put_varint(&mut bytes, gaps.pages.get(page).map_or(0, Vec::len) as u64);
        before = first;
    }
    frame::seal(&mut bytes, 0);

    let directory_len = bytes.len() as u32;
    for page in 0..ends.len() {
        let start = bytes.len();
        bytes.extend_from_slice(gaps.pages.get(page).map_or(&[], Vec::as_slice));
        frame::seal(&mut bytes, start);
    }
    Ok(EncodedKeyTable { bytes, directory_len })
}

/// Drops the lowest bits of the key of a token.
fn shorten(key: u64, token_bits: u32) -> u64 {
    if key < 1 << TOKEN_BITS { key >> (TOKEN_BITS - token_bits) } else { key }
}

/// An opened table. `read` returns a range of it.
pub struct KeyTable<R> {
    read: R,
    token_bits: u32,
    gaps: ints::IntDecoder,
    pages: Vec<TablePage>,
    /// The page that was read last, and its entries.
    page: Option<usize>,
    entries: Vec<i64>,
}

struct TablePage {
    first_entry: u64,
    entry_count: usize,
    bytes: Range<u64>,
}

impl<R: Fn(Range<u64>) -> Result<Bytes, LogStoreError>> KeyTable<R> {
    pub fn open(directory_len: u32, read: R) -> Result<KeyTable<R>, LogStoreError> {
        let directory = read(0..directory_len.into())?;
        let mut cursor = ByteCursor::new(frame::open(&directory)?);
        let token_bits = u32::from(cursor.read_u8()?).min(TOKEN_BITS);
        let gaps = ints::IntDecoder::new(cursor.read_bytes()?)?;

        let mut pages = Vec::new();
        let mut first_entry = 0u64;
        let mut end = u64::from(directory_len);
        while !cursor.is_empty() {
            first_entry = first_entry.saturating_add(cursor.read_varint()?);
            let entry_count = cursor.read_at_most(ENTRIES_PER_PAGE)?;
            let start = end;
            end = start.saturating_add(cursor.read_varint()?).saturating_add(frame::CHECKSUM_BYTES as u64);
            pages.push(TablePage { first_entry, entry_count, bytes: start..end });
        }
        Ok(KeyTable { read, token_bits, gaps, pages, page: None, entries: Vec::new() })
    }

    /// Returns those of some stripes in which the condition may hold.
    pub fn find_stripes(&mut self, query: &KeyQuery, among: Stripes) -> Result<Stripes, LogStoreError> {
        match query {
            _ if among == Stripes::NONE => Ok(among),
            KeyQuery::Range { keys, bits } => Ok(self.find_keys(keys, *bits)?.intersect(among)),
            KeyQuery::All(parts) => parts.iter().try_fold(among, |kept, part| self.find_stripes(part, kept)),
            KeyQuery::Any(parts) => parts.iter().try_fold(Stripes::NONE, |found, part| {
                Ok(found.union(self.find_stripes(part, Stripes(among.0 & !found.0))?))
            }),
        }
    }

    fn find_keys(&mut self, keys: &RangeInclusive<u64>, bits: u64) -> Result<Stripes, LogStoreError> {
        let first = shorten(table_key(*keys.start()), self.token_bits) * PLACES;
        let end = (shorten(table_key(*keys.end()), self.token_bits) + 1) * PLACES;
        let first_page = self.pages.partition_point(|page| page.first_entry <= first).saturating_sub(1);
        let end_page = self.pages.partition_point(|page| page.first_entry < end);

        let mut found = Stripes::NONE;
        for page in first_page..end_page {
            let entries = self.read_page(page)?;
            let from_first = &entries[entries.partition_point(|entry| (*entry as u64) < first)..];
            for entry in from_first.iter().map(|entry| *entry as u64).take_while(|entry| *entry < end) {
                if (entry / PLACES) & bits == bits {
                    found = found.union(1u8.checked_shl((entry % PLACES) as u32).map_or(Stripes::ALL, Stripes));
                }
            }
            if found == Stripes::ALL {
                break;
            }
        }
        Ok(found)
    }

    fn read_page(&mut self, page: usize) -> Result<&[i64], LogStoreError> {
        if self.page.take() != Some(page) {
            let TablePage { first_entry, entry_count, bytes } = &self.pages[page];
            let bytes = (self.read)(bytes.clone())?;
            self.gaps.decode_page(frame::open(&bytes)?, *entry_count, &mut self.entries)?;
            let mut entry = *first_entry as i64;
            for gap in &mut self.entries {
                entry = entry.wrapping_add(*gap);
                *gap = entry;
            }
        }
        self.page = Some(page);
        Ok(&self.entries)
    }

    /// Reads all pages.
    pub fn verify(&mut self) -> Result<(), LogStoreError> {
        for page in 0..self.pages.len() {
            self.read_page(page)?;
        }
        Ok(())
    }
}
