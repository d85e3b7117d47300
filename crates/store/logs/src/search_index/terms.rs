//! The keys of a text. They are stored, so a change needs a new kind of key.

use crate::column::form::parse_uuid;
use std::ops::Range;
use xxhash_rust::xxh3::xxh3_64_with_seed;

pub const GRAM_BYTES: usize = 5;
/// Grams with more digits are in numbers and times, and too many.
const MAX_GRAM_DIGITS: usize = 2;
/// A word of this length with two digits is taken for a random id. Only every third of its grams is a key.
const MIN_RANDOM_WORD_BYTES: usize = 16;
pub const RANDOM_WORD_STRIDE: usize = 3;
/// Runs of hexadecimal digits with a length between these are keys as a whole.
pub const MIN_HEX_DIGITS: usize = 16;
pub const MAX_HEX_DIGITS: usize = 32;
/// Longer runs are cut into pieces of this length.
pub const HEX_PIECE_DIGITS: usize = 10;
/// The place of a key that may be in any stripe.
pub const ANY_STRIPE: usize = 15;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyKind {
    Gram,
    RandomGram,
    /// Has no text. Marks the stripes with random words.
    RandomWord,
    Address,
    HexRun,
    HexPiece,
    /// An id of 128 bits within a text. The key of its lower half rules out a row group, that of the other stripes.
    IdHalf,
    PooledId,
    /// An index has either all keys of this kind, or none.
    ShortId,
}

/// The lowest four bits are 0. In the filter, they hold the stripe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IndexKey {
    pub kind: KeyKind,
    pub hash: u64,
}

impl IndexKey {
    #[inline]
    pub fn new(kind: KeyKind, bytes: &[u8]) -> IndexKey {
        IndexKey { kind, hash: xxh3_64_with_seed(bytes, kind as u64) << 4 }
    }

    pub fn of_pooled_id(id: u128) -> IndexKey {
        IndexKey::new(KeyKind::PooledId, &id.to_le_bytes())
    }

    pub fn of_id_halves(id: u128) -> [IndexKey; 2] {
        [id as u64, (id >> 64) as u64].map(|half| IndexKey::new(KeyKind::IdHalf, &half.to_le_bytes()))
    }

    /// Returns `None` unless the gram has a letter that no number, time or hexadecimal id can have.
    #[inline]
    pub fn of_gram(kind: KeyKind, gram: &[u8]) -> Option<IndexKey> {
        let is_indexed = gram.iter().any(|byte| *byte > b'f')
            && gram.iter().filter(|byte| byte.is_ascii_digit()).count() <= MAX_GRAM_DIGITS
            && !matches!(gram[0], 0x80..0xc0);
        is_indexed.then(|| IndexKey::new(kind, gram))
    }
}

/// What is known about an index without reading it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct IndexContents {
    /// One bit for each [`KeyKind`] that it has.
    pub kinds: u16,
    /// The length of the longest run of hexadecimal digits that is a key as a whole.
    pub longest_hex_run: u8,
}

impl IndexContents {
    pub fn from_bytes([kinds, more]: [u8; 2]) -> IndexContents {
        IndexContents { kinds: u16::from_le_bytes([kinds, more >> 6]), longest_hex_run: more & 63 }
    }

    pub fn to_bytes(self) -> [u8; 2] {
        let [kinds, more] = self.kinds.to_le_bytes();
        [kinds, more << 6 | self.longest_hex_run]
    }

    pub fn has(self, kind: KeyKind) -> bool {
        self.kinds >> kind as u8 & 1 == 1
    }
}

pub enum TextTerm<'t> {
    /// A maximal run of letters, digits and bytes beyond ASCII, unless it is within a UUID.
    Word(&'t [u8]),
    /// A maximal run of hexadecimal digits.
    HexRun(Range<usize>),
    Uuid(u128),
    /// An IPv4 address with only the inner digits of its outer numbers: `2.168.0.1` for `192.168.0.17`.
    Address(&'t [u8]),
}

pub fn is_random_word(word: &[u8]) -> bool {
    word.len() >= MIN_RANDOM_WORD_BYTES
        && word.is_ascii()
        && word.iter().filter(|byte| byte.is_ascii_digit()).count() >= 2
}

/// Replaces `out` with a text in lower case. Characters that any search takes for equal become equal.
pub fn fold_case(text: &[u8], out: &mut Vec<u8>) {
    out.clear();
    if text.is_ascii() {
        out.extend_from_slice(text);
        return out.make_ascii_lowercase();
    }
    for letter in String::from_utf8_lossy(text).chars() {
        let folded = match letter {
            'ſ' => 's',
            _ => letter.to_lowercase().next().unwrap_or(letter),
        };
        out.extend_from_slice(folded.encode_utf8(&mut [0; 4]).as_bytes());
    }
}

pub const WORD_BYTES: [bool; 256] = {
    let mut table = [true; 256];
    let mut byte = 0u8;
    while byte < 128 {
        table[byte as usize] = byte.is_ascii_alphanumeric();
        byte += 1;
    }
    table
};

/// Finds the terms of a text whose case is folded.
pub fn visit_terms<'t>(text: &'t [u8], mut visit: impl FnMut(TextTerm<'t>)) {
    let mut start = 0;
    let mut last_uuid = 0..0;
    while start < text.len() {
        let end = start + text[start..].iter().take_while(|byte| WORD_BYTES[usize::from(**byte)]).count();
        let word = &text[start..end];
        if word.len() >= MIN_HEX_DIGITS {
            let mut from = start;
            for run in word.split(|byte| *byte > b'f') {
                if run.len() >= MAX_HEX_DIGITS || run.len() >= MIN_HEX_DIGITS && !run.iter().all(u8::is_ascii_digit) {
                    visit(TextTerm::HexRun(from..from + run.len()));
                }
                from += run.len() + 1;
            }
        }

        let continued = match (word.last(), text.get(end)) {
            (Some(b'0'..=b'9'), Some(b'.')) => read_address(&text[end - 1..]).map(TextTerm::Address),
            (_, Some(b'-')) if word.len() >= 8 => text.get(end - 8..end + 28).and_then(parse_uuid).map(TextTerm::Uuid),
            _ => None,
        };
        if let Some(TextTerm::Uuid(_)) = continued {
            last_uuid = end - 8..end + 28;
        }
        continued.into_iter().for_each(&mut visit);
        if word.len() >= GRAM_BYTES && (start < last_uuid.start || last_uuid.end < end) {
            visit(TextTerm::Word(word));
        }
        start = end + 1;
    }
}

/// `text` begins with a digit and a full stop.
pub fn read_address(text: &[u8]) -> Option<&[u8]> {
    let mut at = 2;
    for _ in 0..2 {
        let digits = text[at..].iter().take(3).take_while(|byte| byte.is_ascii_digit()).count();
        if digits == 0 || text.get(at + digits) != Some(&b'.') {
            return None;
        }
        at += digits + 1;
    }
    text.get(at)?.is_ascii_digit().then(|| &text[..=at])
}
