//! Reads and searches the dictionary of a column, chunk by chunk. `column::shared_texts` describes its order.

use super::group_data::ColumnBytes;
use crate::column::text_list::TextList;
use crate::error::LogStoreError;
use block::codecs::{frame, ints};
use encoding::cursor::ByteCursor;
use hashbrown::HashMap;
use log_columns::{DictionaryCodes, TextSpans, ValueSearch};
use std::cell::OnceCell;
use std::ops::Range;
use std::sync::Arc;

const UNKNOWN_ENTRY: LogStoreError = LogStoreError::Corrupt { why: "a value refers to an unknown dictionary entry" };
const MAX_CHUNK_BITS: u32 = 30;
const MAX_ENTRIES: usize = 1 << MAX_CHUNK_BITS;

/// What the descriptor of a column says about its dictionary.
pub struct DictionaryLayout {
    pub codes: ints::IntDecoder,
    pub count: usize,
    /// The entries before this one have codes.
    pub repeated: usize,
    /// The code of the first entry.
    first_code: i64,
    /// For each page and the end, the next entry that occurs once. Empty if there are none.
    next_singles: Vec<u32>,
    /// Each chunk but the last has 2 to the power of this entries.
    chunk_bits: u32,
    chunk_ends: Vec<u64>,
}

impl DictionaryLayout {
    pub fn read(cursor: &mut ByteCursor<'_>) -> Result<DictionaryLayout, LogStoreError> {
        let repeated = cursor.read_at_most(MAX_ENTRIES)?;
        let codes = ints::IntDecoder::new(cursor.read_bytes()?)?;
        let mut count = repeated;
        let mut next_singles = Vec::new();
        for _ in 0..cursor.read_count(1)? {
            next_singles.push(count as u32);
            count += cursor.read_at_most(MAX_ENTRIES - count)?;
        }
        if !next_singles.is_empty() {
            next_singles.push(count as u32);
        }

        let chunk_bits = u32::from(cursor.read_u8()?).min(MAX_CHUNK_BITS);
        let mut chunk_ends = Vec::new();
        let mut end = 0u64;
        for _ in 0..count.div_ceil(1 << chunk_bits) {
            end = end.saturating_add(cursor.read_varint()?);
            chunk_ends.push(end);
        }
        Ok(DictionaryLayout { codes, count, repeated, first_code: 1, next_singles, chunk_bits, chunk_ends })
    }

    /// Up to version 5, a dictionary is one frame of `len` bytes, and every entry has a code.
    pub fn read_small(cursor: &mut ByteCursor<'_>, len: u64) -> Result<DictionaryLayout, LogStoreError> {
        let count = cursor.read_at_most(MAX_ENTRIES)?;
        Ok(DictionaryLayout {
            codes: ints::IntDecoder::new(cursor.read_bytes()?)?,
            count,
            repeated: count,
            first_code: 0,
            next_singles: Vec::new(),
            chunk_bits: MAX_CHUNK_BITS,
            chunk_ends: vec![len],
        })
    }

    pub fn memory_bytes(&self) -> usize {
        self.codes.memory_bytes() + size_of_val(&self.next_singles[..]) + size_of_val(&self.chunk_ends[..])
    }

    /// The entries that occur only in one row, of this page.
    fn singles_of(&self, page: usize) -> Range<usize> {
        match self.next_singles.get(page..page + 2) {
            Some([start, end]) => *start as usize..*end as usize,
            _ => self.count..self.count,
        }
    }

    /// `entries` are those of some consecutive values of a page, or of all.
    pub fn possible_codes(&self, page: usize, entries: &[u32], are_all: bool) -> DictionaryCodes {
        let of_page = self.singles_of(page);
        let mut singles = of_page.start as u32..of_page.end as u32;
        if !are_all && !singles.is_empty() {
            // Single entries have the order of their rows.
            let mut own = entries.iter().copied().filter(|entry| of_page.contains(&(*entry as usize)));
            singles = own.next().map_or(0..0, |first| first..own.next_back().unwrap_or(first).max(first) + 1);
        }
        DictionaryCodes { repeated: self.repeated as u32, singles }
    }

    fn chunks_of(&self, entries: &Range<usize>) -> Range<usize> {
        if entries.is_empty() {
            0..0
        } else {
            entries.start >> self.chunk_bits..entries.end.div_ceil(1 << self.chunk_bits)
        }
    }

    /// Relative to the beginning of the column.
    fn bytes_of(&self, chunks: Range<usize>) -> Range<u64> {
        let end_before = |chunk: usize| chunk.checked_sub(1).map_or(0, |before| self.chunk_ends[before]);
        end_before(chunks.start)..end_before(chunks.end)
    }

    /// Returns the bytes that some pages can need, relative to the beginning of the column.
    pub fn locate_entries(&self, pages: &Range<usize>) -> [Range<u64>; 2] {
        let singles = self.singles_of(pages.start).start..self.singles_of(pages.end.saturating_sub(1)).end;
        [0..self.repeated, singles].map(|entries| self.bytes_of(self.chunks_of(&entries)))
    }

    /// Replaces the codes of a page with the numbers of their entries.
    pub fn resolve_codes(&self, page: usize, codes: &mut [i64]) {
        let singles = self.singles_of(page);
        if singles.is_empty() {
            for code in codes {
                *code = code.wrapping_sub(self.first_code);
            }
            return;
        }
        let mut next = singles.start as i64;
        for code in codes {
            let is_single = *code == 0;
            *code = if is_single { next } else { code.wrapping_sub(1) };
            next += i64::from(is_single);
        }
    }
}

/// The chunks of a dictionary that one reader has unpacked, and what its searches have found in them.
pub struct DictionaryReader {
    pub layout: Arc<DictionaryLayout>,
    chunks: Vec<OnceCell<Arc<TextList>>>,
    /// By the id of a search.
    searches: HashMap<usize, FoundEntries>,
}

struct FoundEntries {
    is_searched: Vec<bool>,
    /// Up to the last matching entry.
    flags: Vec<bool>,
    has_repeated: bool,
}

impl DictionaryReader {
    pub fn new(layout: &Arc<DictionaryLayout>) -> DictionaryReader {
        let chunks = layout.chunk_ends.iter().map(|_| OnceCell::new()).collect();
        DictionaryReader { layout: layout.clone(), chunks, searches: HashMap::new() }
    }

    /// Frees the chunks that only other pages need.
    pub fn select_page(&mut self, page: usize) {
        let own = self.layout.chunks_of(&self.layout.singles_of(page));
        let shared = self.layout.chunks_of(&(0..self.layout.repeated)).end.max(1);
        for (number, chunk) in self.chunks.iter_mut().enumerate().skip(shared) {
            if !own.contains(&number) {
                chunk.take();
            }
        }
    }

    pub fn chunk_count(&self) -> usize {
        self.chunks.len()
    }

    #[inline]
    pub fn chunk(&self, number: usize, bytes: &ColumnBytes) -> Result<&TextList, LogStoreError> {
        let Some(chunk) = self.chunks.get(number) else { return Err(UNKNOWN_ENTRY) };
        match chunk.get() {
            Some(chunk) => Ok(chunk),
            None => self.load_chunk(number, bytes),
        }
    }

    #[cold]
    fn load_chunk(&self, number: usize, bytes: &ColumnBytes) -> Result<&TextList, LogStoreError> {
        let layout = &self.layout;
        let own = layout.bytes_of(number..number + 1);
        let range = own.start.saturating_add(bytes.place.bytes.start)..own.end.saturating_add(bytes.place.bytes.start);
        let count = (layout.count - (number << layout.chunk_bits)).min(1 << layout.chunk_bits);
        let read = || TextList::unpack(frame::open(&bytes.read(range.clone())?)?, count);
        let chunk = match &bytes.data.cache {
            Some(cache) => cache.get_or_read_chunk(bytes.data.group, range.start, read)?,
            None => Arc::new(read()?),
        };
        Ok(self.chunks[number].get_or_init(|| chunk))
    }

    /// Returns the chunk of an entry, and its position in that.
    #[inline(always)]
    pub fn locate(&self, entry: i64, bytes: &ColumnBytes) -> Result<(&TextList, usize), LogStoreError> {
        let bits = self.layout.chunk_bits;
        Ok((self.chunk(entry as usize >> bits, bytes)?, entry as usize & ((1 << bits) - 1)))
    }

    #[inline(always)]
    pub fn append(&self, entry: i64, bytes: &ColumnBytes, out: &mut Vec<u8>) -> Result<(), LogStoreError> {
        let (chunk, position) = self.locate(entry, bytes)?;
        chunk.append(position, out).ok_or(UNKNOWN_ENTRY)
    }

    /// See [`log_columns::StoredRows::read_entries`].
    pub fn read_entries(
        &self,
        entries: Range<usize>,
        bytes: &ColumnBytes,
        out: &mut TextSpans,
    ) -> Result<bool, LogStoreError> {
        for number in self.layout.chunks_of(&entries) {
            let chunk = self.chunk(number, bytes)?;
            if !chunk.is_utf8() {
                return Ok(false);
            }
            let first = number << self.layout.chunk_bits;
            let own = entries.start.saturating_sub(first)..(entries.end - first).min(1 << self.layout.chunk_bits);
            out.extend(chunk.text(), chunk.spans().get(own).ok_or(UNKNOWN_ENTRY)?);
        }
        Ok(true)
    }

    /// Searches the entries that a page can have, each once in all. Returns whether one matches.
    pub fn search(
        &mut self,
        page: usize,
        search: &dyn ValueSearch,
        bytes: &ColumnBytes,
    ) -> Result<bool, LogStoreError> {
        let layout = &self.layout;
        let mut found = self.searches.remove(&search.id()).unwrap_or_else(|| FoundEntries {
            is_searched: vec![false; self.chunks.len()],
            flags: Vec::new(),
            has_repeated: false,
        });
        let singles = layout.singles_of(page);
        for number in layout.chunks_of(&(0..layout.repeated)).chain(layout.chunks_of(&singles)) {
            if found.is_searched[number] {
                continue;
            }
            found.is_searched[number] = true;
            for position in self.chunk(number, bytes)?.find_matches(search) {
                let entry = (number << layout.chunk_bits) + position as usize;
                found.flags.resize(found.flags.len().max(entry + 1), false);
                found.flags[entry] = true;
                found.has_repeated |= entry < layout.repeated;
            }
        }

        let of_singles = &found.flags[singles.start.min(found.flags.len())..singles.end.min(found.flags.len())];
        let has_match = found.has_repeated || of_singles.contains(&true);
        self.searches.insert(search.id(), found);
        Ok(has_match)
    }

    /// Returns a flag for each entry up to the last one that a search has found.
    pub fn found_entries(&self, search: &dyn ValueSearch) -> &[bool] {
        self.searches.get(&search.id()).map_or(&[], |found| &found.flags)
    }
}
