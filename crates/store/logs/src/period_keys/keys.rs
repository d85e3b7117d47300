//! The keys of names, ids and markers. They are stored, so a change needs a new kind of index.
//!
//! Except for `visit_names` and `is_lower_case`, all functions take texts whose case is folded.

use crate::search_index::{IndexKey, KeyKind, WORD_BYTES, letters_of_ids, read_address};
use std::ops::{Range, RangeInclusive};
use xxhash_rust::xxh3::xxh3_64;

/// Shorter names and suffixes have no keys.
pub const MIN_NAME_BYTES: usize = 5;
/// The key of a suffix has a code for each of its first bytes,
pub const CODED_BYTES: usize = 10;
const CODE_BITS: usize = 5;
/// and a few bits of the hashes of its beginnings with these lengths.
pub const HASHED_LENGTHS: [usize; 3] = [13, 16, 20];
const HASH_BITS: usize = 4;
/// Is set in the key of the suffix that is the whole name.
pub const NAME_START: u64 = 1;

/// Of 35 billion ids, one has the key of a given other id in 3 of 100 cases.
const ID_BITS: u32 = 40;
/// Shorter numbers are mostly sizes and durations.
const MIN_NUMBER_DIGITS: usize = 10;
/// A longer word has no key as a whole, but one for a piece of each part of this length.
pub const MAX_WORD_BYTES: usize = 32;
const PIECE_BYTES: usize = 16;
pub const UUID_BYTES: usize = 36;
pub const UUID_HEAD_BYTES: usize = 8;
pub const UUID_TAIL_BYTES: usize = 12;
pub const HEX_DIGITS: &[u8; 16] = b"0123456789abcdef";

/// Markers count longer texts as this long.
pub const MAX_MARKED_BYTES: usize = 255;
/// Is set among the characters of a marker if its names have no upper case.
pub const NO_UPPER_CASE: u64 = 1 << 39;
/// Is set among those of a marker of words if one is in a wordy name.
const IN_WORDY_NAME: u64 = 1 << 39;
/// The only key of a row group that would have too many.
pub const UNINDEXED: u64 = u64::MAX;

#[derive(Clone, Copy)]
pub enum BulkMarker {
    Word,
    Name,
}

impl BulkMarker {
    pub fn key(self, len: usize, characters: u64) -> u64 {
        1 << 63 | (self as u64) << 48 | (len.min(MAX_MARKED_BYTES) as u64) << 40 | characters
    }

    pub fn keys(self, lengths: RangeInclusive<usize>) -> RangeInclusive<u64> {
        self.key(*lengths.start(), 0)..=self.key(*lengths.end(), (1 << 40) - 1)
    }
}

/// For each byte that a name can have, its bit in a set of characters.
static CHARACTER_BITS: [u64; 256] = {
    let mut table = [0; 256];
    let mut at = 0;
    while at < table.len() {
        table[at] = match (at as u8).to_ascii_lowercase() {
            digit @ b'0'..=b'9' => 1 << (digit - b'0'),
            letter @ b'a'..=b'z' => 1 << (letter - b'a' + 10),
            b'-' => 1 << 36,
            b'_' => 1 << 37,
            _ => (WORD_BYTES[at] as u64) << 38,
        };
        at += 1;
    }
    table
};

pub fn characters_of(name: &[u8]) -> u64 {
    name.iter().fold(0, |set, byte| set | CHARACTER_BITS[usize::from(*byte)])
}

/// Returns what the marker of a word has.
pub fn word_characters(word: &[u8], name: &[u8]) -> u64 {
    characters_of(word) | if count_letters(name) == 2 { IN_WORDY_NAME } else { 0 }
}

pub enum NameTerm {
    /// A maximal run of words, `-` and `_`, without the beginning of a version at its end.
    Name(Range<usize>),
    /// The key of an IPv4 address.
    Address(u64),
}

/// Leaves out most names that are too short for keys.
pub fn visit_names(text: &[u8], mut visit: impl FnMut(NameTerm)) {
    let mut start = 0;
    while start < text.len() {
        let end = start + text[start..].iter().take_while(|byte| CHARACTER_BITS[usize::from(**byte)] != 0).count();
        // Folding the case can make a name of four bytes longer.
        if end - start >= MIN_NAME_BYTES - 1 {
            visit(NameTerm::Name(start..end - version_bytes(&text[start..end])));
        }
        if start < end
            && let [b'0'..=b'9', b'.', ..] = text[end - 1..]
            && let Some(address) = read_address(&text[end - 1..])
        {
            visit(NameTerm::Address(id_key(KeyKind::Address, address)));
        }
        start = end + 1;
    }
}

/// With the `-2` of `requests-2.32.3.tar.gz`, each package would have many names.
fn version_bytes(run: &[u8]) -> usize {
    match run {
        [.., b'-'] => 1,
        [.., b'-', b'0'..=b'9'] => 2,
        [.., b'-', b'0'..=b'9', b'0'..=b'9'] => 3,
        _ => 0,
    }
}

pub fn is_lower_case(byte: &u8) -> bool {
    matches!(byte, b'a'..=b'z' | b'-' | b'_')
}

/// Counts the bytes that no number or hexadecimal id has, up to two. A name with two is *wordy*.
pub fn count_letters(name: &[u8]) -> usize {
    name.iter().filter(|byte| **byte > b'f').take(2).count()
}

/// Returns the keys of all suffixes that begin with a text. The first is that of the text itself.
pub fn suffix_keys(text: &[u8]) -> RangeInclusive<u64> {
    let mut key = 0;
    let mut free_bits = 63;
    for byte in text.iter().take(CODED_BYTES) {
        free_bits -= CODE_BITS;
        key |= u64::from(byte % 31 + 1) << free_bits;
    }
    for beginning in HASHED_LENGTHS.iter().filter_map(|len| text.get(..*len)) {
        free_bits -= HASH_BITS;
        key |= (xxh3_64(beginning) % (1 << HASH_BITS)) << free_bits;
    }
    key..=key | ((1 << free_bits) - 1)
}

/// Returns the positions of those suffixes of a name that are keys.
pub fn suffix_starts(name: &[u8]) -> impl DoubleEndedIterator<Item = usize> {
    (0..(name.len() + 1).saturating_sub(MIN_NAME_BYTES)).filter(|start| !matches!(name[*start], 0x80..0xc0))
}

fn id_key(kind: KeyKind, text: &[u8]) -> u64 {
    IndexKey::new(kind, text).hash >> (u64::BITS - ID_BITS)
}

/// Returns the key of a word of a bulk name. If it has one within a part of that name, it has one within all of it.
pub fn word_key(word: &[u8], name: &[u8]) -> Option<u64> {
    let is_long = word.len() > MIN_NUMBER_DIGITS || word.len() == MIN_NUMBER_DIGITS && count_letters(word) == 0;
    let has_key =
        word.len() <= MAX_WORD_BYTES && (is_long || count_letters(name) == 2 || letters_of_ids(word).is_some());
    has_key.then(|| id_key(KeyKind::ShortId, word))
}

/// Returns a key for each part of a word with [`MAX_WORD_BYTES`]. It is that of the piece with the lowest hash, so
/// most neighbouring parts have the same.
pub fn piece_keys(word: &[u8]) -> Vec<u64> {
    let hashes: Vec<u64> = word.windows(PIECE_BYTES).map(xxh3_64).collect();
    let lowest = hashes.windows(MAX_WORD_BYTES - PIECE_BYTES + 1).filter_map(|part| part.iter().min());
    let mut keys: Vec<u64> = lowest.map(|hash| hash % (1 << ID_BITS)).collect();
    keys.dedup();
    keys
}

/// Returns the key of the last word of a UUID, so that a search for twelve digits finds it. If that word may be the
/// same in many UUIDs, a key for all digits comes first.
pub fn uuid_keys(id: u128) -> impl Iterator<Item = u64> {
    let tail = id as u64 % (1 << 48);
    let digits: [u8; UUID_TAIL_BYTES] = std::array::from_fn(|at| HEX_DIGITS[(tail >> (44 - 4 * at)) as usize % 16]);
    let ends_with_node = matches!((id >> 76) % 16, 1 | 2 | 6) && (id >> 62) % 4 == 2;
    let whole = (ends_with_node || tail.count_ones() < 12).then(|| id_key(KeyKind::PooledId, &id.to_le_bytes()));
    whole.into_iter().chain([id_key(KeyKind::ShortId, &digits)])
}
