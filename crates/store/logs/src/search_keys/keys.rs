//! The keys of tokens, dotted numbers, suffixes and markers. Each kind has a range of its own, in this order.
//!
//! They are stored, so a change needs a new format and a new kind of index. All texts have their case folded.

use super::terms::{DottedNumbers, UUID_TAIL_BYTES, count_letters};
use std::ops::RangeInclusive;
use xxhash_rust::xxh3::xxh3_64;

/// Of 35 billion ids, one has the key of a given other id in 3 of 100 cases.
pub const TOKEN_BITS: u32 = 40;
/// Numbers with up to this many digits are their own keys. They lie close together, and take few bits in an index.
const MAX_PLAIN_DIGITS: usize = 9;
pub const MAX_PLAIN_NUMBER: i64 = 999_999_999;
/// Numbers with so many decimals are times and measurements.
const MIN_UNKEYED_DECIMALS: usize = 3;

const FIRST_DOTTED_KEY: u64 = 1 << TOKEN_BITS;
/// The bits of a dotted key after those of its beginning: for the third number, and for the digit after it.
const THIRD_NUMBER_BITS: u32 = 14;
const NEXT_DIGIT_BITS: u32 = 4;
const DOTTED_BITS: u32 = 36;
const THIRD_NUMBER_DIGITS: usize = 4;

/// The fingerprints of row groups in a period index. They lie between dotted keys and suffixes, where no search looks.
pub const FINGERPRINT_KEYS: RangeInclusive<u64> = FIRST_SUFFIX_KEY / 2..=FIRST_SUFFIX_KEY - 1;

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
const FIRST_SUFFIX_KEY: u64 = 1 << (63 - CODE_BITS);

/// A longer word of a bulk name also has a key for a piece of each part of this length.
pub const MAX_WORD_BYTES: usize = 32;
/// The shorter the pieces, the more parts share one. Twelve hexadecimal digits still have more bits than a key.
const PIECE_BYTES: usize = 12;
pub const HEX_DIGITS: &[u8; 16] = b"0123456789abcdef";

const FIRST_MARKER_KEY: u64 = 1 << 63;
const MARKER_BITS: u32 = 49;
/// Markers count longer texts as this long.
pub const MAX_MARKED_BYTES: usize = 255;
/// Is set among the characters of a marker if its names have no upper case.
pub const NO_UPPER_CASE: u64 = 1 << 39;
/// Is set among those of a marker of words if one is in a wordy name.
pub const IN_WORDY_NAME: u64 = 1 << 39;
/// In the table of a row group, it says that each syllable has the key of a suffix, even in bulk names. It is the marker
/// of an empty word, for which no search looks.
pub const HAS_ALL_SYLLABLES: u64 = FIRST_MARKER_KEY;
/// Rows with an escape character have it. A colour code joins or divides words, so their other keys say nothing about the
/// text that remains without colours.
pub const HAS_COLORS: u64 = FIRST_MARKER_KEY + 1;
/// The table of a row group without this key was written before [`HAS_COLORS`], so any of its rows may have colours.
pub const MARKS_COLORS: u64 = FIRST_MARKER_KEY + 2;
/// The only key of a row group that would have too many.
pub const UNINDEXED: u64 = u64::MAX;

const MIXING_FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;

/// Where keys are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyScope {
    RowGroup,
    Period,
}

/// Returns the key in the table of a row group, which has fewer bits. A range of keys stays a range.
///
/// Keys of tokens are mixed, so that a table can drop any number of their lowest bits.
#[inline]
pub fn table_key(key: u64) -> u64 {
    const DROPPED_DOTTED_BITS: u32 = 10;
    match key {
        ..FIRST_DOTTED_KEY => key.wrapping_mul(MIXING_FACTOR) >> (u64::BITS - TOKEN_BITS),
        FIRST_DOTTED_KEY..FIRST_SUFFIX_KEY => FIRST_DOTTED_KEY | (key - FIRST_DOTTED_KEY) >> DROPPED_DOTTED_BITS,
        FIRST_SUFFIX_KEY..FIRST_MARKER_KEY => 2 << TOKEN_BITS | key >> (63 - MIN_NAME_BYTES * CODE_BITS),
        FIRST_MARKER_KEY.. => (1 << MARKER_BITS) | (key % (1 << MARKER_BITS)),
    }
}

#[inline]
fn hashed_key(text: &[u8]) -> u64 {
    xxh3_64(text) >> (u64::BITS - TOKEN_BITS)
}

#[inline]
pub fn word_key(word: &[u8]) -> u64 {
    let is_plain_number =
        word.len() <= MAX_PLAIN_DIGITS && (word.len() == 1 || word[0] != b'0') && word.iter().all(u8::is_ascii_digit);
    if !is_plain_number {
        return hashed_key(word);
    }
    word.iter().fold(0, |number, digit| number * 10 + u64::from(digit - b'0'))
}

/// Returns `None` for a token with several full stops, or with many decimals.
pub fn token_key(token: &[u8]) -> Option<u64> {
    let Some(stop) = token.iter().position(|byte| *byte == b'.') else { return Some(word_key(token)) };
    let fraction = &token[stop + 1..];
    let decimals = fraction.iter().take_while(|byte| byte.is_ascii_digit()).count();
    if decimals >= MIN_UNKEYED_DECIMALS || fraction.contains(&b'.') { None } else { Some(hashed_key(token)) }
}

/// Whether a word has no key if it is within a UUID. That spares four keys for each.
#[inline]
pub fn is_like_uuid_group(word: &[u8]) -> bool {
    matches!(word.len(), 4 | 8) && word.iter().all(u8::is_ascii_hexdigit) && !word.iter().all(u8::is_ascii_digit)
}

/// Returns the key of the last word of a UUID, so that a search for twelve digits finds it. If that word may be the
/// same in many UUIDs, a key for all digits comes first.
pub fn uuid_keys(id: u128) -> impl Iterator<Item = u64> {
    let tail = id as u64 % (1 << 48);
    let digits: [u8; UUID_TAIL_BYTES] = std::array::from_fn(|at| HEX_DIGITS[(tail >> (44 - 4 * at)) as usize % 16]);
    let ends_with_node = matches!((id >> 76) % 16, 1 | 2 | 6) && (id >> 62) % 4 == 2;
    let whole = if ends_with_node || tail.count_ones() < 12 { Some(hashed_key(&id.to_le_bytes())) } else { None };
    whole.into_iter().chain([hashed_key(&digits)])
}

/// Returns a key for each part of a word with [`MAX_WORD_BYTES`]. It is that of the piece with the lowest hash, so
/// most neighbouring parts have the same.
pub fn piece_keys(word: &[u8]) -> Vec<u64> {
    const PIECES_PER_PART: usize = MAX_WORD_BYTES - PIECE_BYTES + 1;
    let hashes: Vec<u64> = word.array_windows::<PIECE_BYTES>().map(|piece| xxh3_64(piece)).collect();
    let mut keys = Vec::new();
    let mut lowest = None;
    for (start, part) in hashes.windows(PIECES_PER_PART).enumerate() {
        let last = start + PIECES_PER_PART - 1;
        let next = match lowest {
            Some(known) if known >= start && hashes[known] <= hashes[last] => continue,
            Some(known) if known >= start => last,
            _ => start + (0..PIECES_PER_PART).min_by_key(|at| part[*at]).unwrap_or(0),
        };
        lowest = Some(next);
        keys.push(hashes[next] % (1 << TOKEN_BITS));
    }
    keys
}

/// Returns the keys that three numbers can have. `is_open`: more can follow the end of their text. Otherwise the
/// range has one key.
pub fn dotted_keys(numbers: &DottedNumbers<'_>, is_open: bool) -> RangeInclusive<u64> {
    const NO_DIGIT: u64 = 10;
    let later_bits = THIRD_NUMBER_BITS + NEXT_DIGIT_BITS;
    let mut key =
        FIRST_DOTTED_KEY | xxh3_64(numbers.beginning) >> (u64::BITS - DOTTED_BITS) >> later_bits << later_bits;
    if is_open && numbers.after.is_empty() && numbers.third.len() < THIRD_NUMBER_DIGITS {
        return key..=key | ((1 << later_bits) - 1);
    }

    // The lowest bits come first, because the table of a row group keeps only eight.
    let third = numbers.third.iter().take(THIRD_NUMBER_DIGITS).fold(0, |all, digit| all * 10 + u64::from(digit - b'0'));
    key |= third.reverse_bits() >> (u64::BITS - THIRD_NUMBER_BITS) << NEXT_DIGIT_BITS;
    match numbers.after {
        [] | [b'.'] if is_open => return key..=key | ((1 << NEXT_DIGIT_BITS) - 1),
        [b'.', digit @ b'0'..=b'9', ..] => key |= u64::from(digit - b'0'),
        _ => key |= NO_DIGIT,
    }
    key..=key
}

/// For each byte, its code in the key of a suffix. A lookup takes less time than the division.
static BYTE_CODES: [u8; 256] = {
    let mut codes = [0; 256];
    let mut byte = 0;
    while byte < codes.len() {
        codes[byte] = (byte % 31 + 1) as u8;
        byte += 1;
    }
    codes
};

/// Returns the keys of all suffixes that begin with a text. The first is that of the text itself.
#[inline]
pub fn suffix_keys(text: &[u8]) -> RangeInclusive<u64> {
    let mut key = 0;
    let mut free_bits = 63;
    for byte in text.iter().take(CODED_BYTES) {
        free_bits -= CODE_BITS;
        key |= u64::from(BYTE_CODES[usize::from(*byte)]) << free_bits;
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

#[derive(Clone, Copy)]
pub enum BulkMarker {
    Word,
    Name,
}

impl BulkMarker {
    pub fn key(self, len: usize, characters: u64) -> u64 {
        FIRST_MARKER_KEY | (self as u64) << 48 | (len.min(MAX_MARKED_BYTES) as u64) << 40 | characters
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
        table[at] = match at as u8 {
            digit @ b'0'..=b'9' => 1 << (digit - b'0'),
            letter @ b'a'..=b'z' => 1 << (letter - b'a' + 10),
            b'-' => 1 << 36,
            b'_' => 1 << 37,
            0x80.. => 1 << 38,
            _ => 0,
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
