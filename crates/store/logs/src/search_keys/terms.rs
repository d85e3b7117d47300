//! Divides texts into what has keys. The keys are stored, so a change needs a new format and a new kind of index.
//!
//! A *word* is a maximal run of letters, digits and bytes beyond ASCII. A *token* is a word, or several that full stops
//! join between digits. A *name* is a maximal run of words, `-` and `_`. A *run* is a maximal run of tokens and names.

use crate::column::form::parse_uuid;
use crate::short_text::{VECTOR_BYTES, find_in_vector};
use log_columns::is_word_character;
use std::ops::Range;

/// As many as the table of a row group keeps of a suffix.
const SYLLABLE_BYTES: usize = 5;
pub const UUID_BYTES: usize = 36;
pub const UUID_HEAD_BYTES: usize = 8;
pub const UUID_TAIL_BYTES: usize = 12;

const WORD_BYTES: [bool; 256] = byte_table(false);
const NAME_BYTES: [bool; 256] = byte_table(true);

/// Has no branches.
#[inline(always)]
const fn is_member(byte: u8, has_joiners: bool) -> bool {
    let is_word_byte = byte.is_ascii_digit() | (byte | 0x20).is_ascii_lowercase() | !byte.is_ascii();
    is_word_byte | (has_joiners & ((byte == b'-') | (byte == b'_')))
}

const fn byte_table(has_joiners: bool) -> [bool; 256] {
    let mut table = [true; 256];
    let mut byte = 0u8;
    while byte < 128 {
        table[byte as usize] = is_member(byte, has_joiners);
        byte += 1;
    }
    table
}

/// Replaces `out` with a text in lower case. Characters that any search takes for equal become equal, and punctuation
/// beyond ASCII becomes a space.
#[inline]
pub fn fold_case(text: &[u8], out: &mut Vec<u8>) {
    out.clear();
    if text.is_ascii() {
        out.extend_from_slice(text);
        if has_upper_case(text) {
            out.make_ascii_lowercase();
        }
    } else {
        fold_unicode(text, out);
    }
}

fn fold_unicode(text: &[u8], out: &mut Vec<u8>) {
    for letter in String::from_utf8_lossy(text).chars() {
        let folded = match letter {
            'ſ' => 's',
            _ if !letter.is_ascii() && !is_word_character(letter) => ' ',
            _ => letter.to_lowercase().next().unwrap_or(letter),
        };
        out.extend_from_slice(folded.encode_utf8(&mut [0; 4]).as_bytes());
    }
}

/// Returns the text that a parser makes of JSON's escapes, if that may have other words.
pub fn resolve_escapes(text: &[u8]) -> Option<Vec<u8>> {
    memchr::memchr_iter(b'\\', text).find(|at| text.get(at + 1) == Some(&b'u'))?;
    let mut resolved = Vec::with_capacity(text.len());
    let mut rest = text;
    while let Some(backslash) = memchr::memchr(b'\\', rest) {
        let (letter, len) = encoding::json_scanner::decode_escape(&rest[backslash..]).unwrap_or((' ', 1));
        resolved.extend_from_slice(&rest[..backslash]);
        resolved.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
        rest = &rest[backslash + len..];
    }
    resolved.extend_from_slice(rest);
    Some(resolved)
}

/// The maximal runs of some bytes.
pub struct TermIter<'t> {
    text: &'t [u8],
    at: usize,
    /// Whether `-` and `_` are members.
    has_joiners: bool,
    joins_numbers: bool,
}

pub fn words(text: &[u8]) -> TermIter<'_> {
    TermIter { text, at: 0, has_joiners: false, joins_numbers: false }
}

pub fn tokens(text: &[u8]) -> TermIter<'_> {
    TermIter { text, at: 0, has_joiners: false, joins_numbers: true }
}

pub fn runs(text: &[u8]) -> TermIter<'_> {
    TermIter { text, at: 0, has_joiners: true, joins_numbers: true }
}

/// Leaves out the beginning of a version at the end of a name. With the `-2` of `requests-2.32.3.tar.gz`, each package
/// would have many names.
pub fn names(text: &[u8]) -> impl Iterator<Item = Range<usize>> {
    TermIter { text, at: 0, has_joiners: true, joins_numbers: false }.map(|name| {
        let version_bytes = match text[name.clone()] {
            [.., b'-'] => 1,
            [.., b'-', b'0'..=b'9'] => 2,
            [.., b'-', b'0'..=b'9', b'0'..=b'9'] => 3,
            _ => 0,
        };
        name.start..name.end - version_bytes
    })
}

impl TermIter<'_> {
    /// Returns the position of the first byte from `at` on that is no member.
    #[inline(always)]
    fn find_end(&self, mut at: usize) -> usize {
        // The end of a loop over single bytes could not be predicted.
        while let Some(bytes) = self.text[at..].first_chunk::<VECTOR_BYTES>() {
            match find_in_vector(|at| !is_member(bytes[at], self.has_joiners)) {
                Some(found) => return at + found,
                None => at += VECTOR_BYTES,
            }
        }
        at + self.text[at..].iter().take_while(|byte| self.members()[usize::from(**byte)]).count()
    }

    #[inline(always)]
    fn members(&self) -> &'static [bool; 256] {
        if self.has_joiners { &NAME_BYTES } else { &WORD_BYTES }
    }
}

impl Iterator for TermIter<'_> {
    type Item = Range<usize>;

    #[inline(always)]
    fn next(&mut self) -> Option<Range<usize>> {
        let text = self.text;
        let start = self.at + text[self.at..].iter().position(|byte| self.members()[usize::from(*byte)])?;
        let mut end = start;
        loop {
            end = self.find_end(end);
            if !self.joins_numbers || !matches!(text[end - 1..], [b'0'..=b'9', b'.', b'0'..=b'9', ..]) {
                break;
            }
            end += 1;
        }
        self.at = end;
        Some(start..end)
    }
}

/// Returns the position and the value of each UUID in a text whose case is folded. Any character may touch it.
pub fn find_uuids(text: &[u8]) -> impl Iterator<Item = (Range<usize>, u128)> {
    let starts = 0..(text.len() + 1).saturating_sub(UUID_BYTES);
    let starts = starts.filter(|start| text[start + UUID_HEAD_BYTES] == b'-');
    starts.filter_map(|start| Some((start..start + UUID_BYTES, parse_uuid(&text[start..start + UUID_BYTES])?)))
}

/// Three numbers that full stops join, and what follows them.
pub struct DottedNumbers<'t> {
    /// From the last digit of the first number to the first digit of the third: `2.168.1` in `192.168.10.7`.
    pub beginning: &'t [u8],
    pub third: &'t [u8],
    /// The rest of the text.
    pub after: &'t [u8],
}

pub fn find_dotted_numbers(text: &[u8]) -> impl Iterator<Item = DottedNumbers<'_>> {
    let number_end = |start: usize| start + text[start..].iter().take_while(|byte| byte.is_ascii_digit()).count();
    let is_joint = |at: usize| matches!(text[at - 1..], [b'0'..=b'9', b'.', b'0'..=b'9', ..]);
    let first_stops = (1..text.len()).filter(move |at| text[*at] == b'.' && is_joint(*at));
    first_stops.filter_map(move |first| {
        let second = number_end(first + 1);
        if !is_joint(second) {
            return None;
        }
        let end = number_end(second + 1);
        Some(DottedNumbers {
            beginning: &text[first - 1..second + 2],
            third: &text[second + 1..end],
            after: &text[end..],
        })
    })
}

/// Whether a text has only digits and ASCII's lower case. Without an early exit, the compiler uses vector instructions.
pub fn is_plain_word(text: &[u8]) -> bool {
    text.iter().fold(true, |all, byte| all & (byte.is_ascii_digit() | byte.is_ascii_lowercase()))
}

/// Returns the parts of a folded text that could be spoken: five letters, of which two are vowels. Nearly every word and
/// personal name has one, and a random id has few. They are wordy, so no hexadecimal id has any.
pub fn find_syllables(folded: &[u8]) -> impl Iterator<Item = &[u8; SYLLABLE_BYTES]> {
    // One sum counts all three kinds of bytes, in four bits each.
    const WEIGHTS: [u16; 256] = {
        let mut weights = [0; 256];
        let mut letter = b'a';
        while letter <= b'z' {
            let is_vowel = matches!(letter, b'a' | b'e' | b'i' | b'o' | b'u' | b'y');
            weights[letter as usize] = 1 << 8 | (is_vowel as u16) << 4 | (letter > b'f') as u16;
            letter += 1;
        }
        weights
    };
    folded.array_windows().filter(|part: &&[u8; SYLLABLE_BYTES]| {
        let sum: u16 = part.iter().map(|byte| WEIGHTS[usize::from(*byte)]).sum();
        (usize::from(sum >> 8) == SYLLABLE_BYTES) & (sum >> 4 & 15 >= 2) & (sum & 15 >= 2)
    })
}

pub fn has_upper_case(text: &[u8]) -> bool {
    text.iter().fold(false, |any, byte| any | byte.is_ascii_uppercase())
}

pub fn is_lower_case(byte: &u8) -> bool {
    matches!(byte, b'a'..=b'z' | b'-' | b'_')
}

/// Counts the bytes that no number or hexadecimal id has, up to two. A name with two is *wordy*.
pub fn count_letters(name: &[u8]) -> usize {
    name.iter().filter(|byte| **byte > b'f').take(2).count()
}
