//! Finds the template of a text.
//!
//! Slots are the values of `key=value`, quoted strings, times, words with digits or slashes, fields between `|`, and all
//! lines after the first. Other words are literal, unless many texts differ only in them. A text may end with a JSON object.

use super::json::{self, NestedObjects};
use super::template::{LearnedSlot, SlotKind, TemplateDraft, WORD_DELIMITERS};
use crate::column::TextSpan;
use crate::column::form::{parse_hex32, parse_uuid};
use hashbrown::HashMap;
use xxhash_rust::xxh3::xxh3_64;

const MAX_WORDS: usize = 100;
const MAX_KEY_BYTES: usize = 48;
const MAX_SKELETONS: usize = 4096;
/// In further texts with the same skeleton, words that vary become slots.
const MAX_VARIANTS: usize = 32;
/// A text with more slots than this that are plain words is prose.
const MAX_WORD_SLOTS: u32 = 12;
/// How many runs of digits, of letters and of punctuation tell what kind of value a text is.
const CLASSIFIED_RUNS: usize = 8;

const DELIMITER: u8 = 0;
const DIGIT: u8 = 1;
const LETTER: u8 = 2;
/// Occurs in paths and addresses.
const SYMBOL: u8 = 4;
const BYTE_KINDS: [u8; 256] = {
    let mut kinds = [LETTER; 256];
    let mut byte = 0;
    while byte < 256 {
        kinds[byte] = match byte as u8 {
            _ if WORD_DELIMITERS[byte] => DELIMITER,
            b'0'..=b'9' => DIGIT,
            b'/' | b'@' | b'%' | b'\\' | 0x80.. => SYMBOL,
            _ => LETTER,
        };
        byte += 1;
    }
    kinds
};

/// Texts grouped by delimiters, keys and slots, to find out which of their literal words vary.
#[derive(Default)]
pub struct TextSkeletons {
    seen: HashMap<u64, TextSkeleton>,
    words: Vec<TextWord>,
}

struct TextSkeleton {
    /// Hashes of the first distinct texts. These keep their words.
    variants: Vec<u64>,
    /// Hash of each word of the first text.
    first_words: Vec<u64>,
    /// One bit for each word that has differed from the first text.
    varying_words: u128,
}

struct TextWord {
    span: TextSpan,
    /// `None` for a plain word.
    kind: Option<SlotKind>,
    /// Of a plain word, or of the key of a slot. 0 for a slot without a key.
    hash: u64,
}

impl TextSkeletons {
    pub fn clear(&mut self) {
        self.seen.clear();
    }
}

/// Replaces `draft` with the slots of a line. Returns false if it has too many words, or is prose.
pub fn draft_template(
    line: &[u8],
    nested: NestedObjects,
    draft: &mut TemplateDraft,
    skeletons: &mut TextSkeletons,
) -> bool {
    if let Some(start) = json::find_object(line)
        && draft_words(&line[..start], draft, skeletons)
        && json::draft_object(line, start, nested, draft)
    {
        return true;
    }
    // Older readers take the quoted slots of such a template for values of JSON.
    if line.starts_with(b"{") {
        return false;
    }

    let first_line = &line[..memchr::memchr(b'\n', line).unwrap_or(line.len())];
    if !draft_words(first_line, draft, skeletons) {
        return false;
    }
    if first_line.len() + 1 < line.len() {
        draft.add_slot(first_line.len() + 1, line.len(), SlotKind::Rest, 1);
    }
    true
}

fn draft_words(text: &[u8], draft: &mut TemplateDraft, skeletons: &mut TextSkeletons) -> bool {
    draft.clear();
    if text.is_empty() {
        return true;
    }
    let TextSkeletons { seen, words } = skeletons;
    let Some(skeleton) = split_words(text, words) else { return false };
    let varying = find_varying_words(seen, skeleton, words);
    if varying.count_ones() > MAX_WORD_SLOTS {
        return false;
    }

    for (position, word) in words.iter().enumerate() {
        let (start, end) = word.span;
        match word.kind {
            Some(kind) => draft.add_slot(start as usize, end as usize, kind, word.hash),
            None if varying >> position & 1 == 1 => draft.add_slot(start as usize, end as usize, SlotKind::Word, 0),
            None => {}
        }
    }
    true
}

pub fn mix_hash(hash: u64, more: u64) -> u64 {
    (hash.rotate_left(23) ^ more).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

/// Returns the end of the word at `start`, and the kinds of its bytes.
#[inline]
fn scan_word(text: &[u8], start: usize) -> (usize, u8) {
    let mut end = start;
    let mut kinds = 0;
    while let Some(kind) = text.get(end).map(|byte| BYTE_KINDS[usize::from(*byte)]).filter(|kind| *kind != DELIMITER) {
        kinds |= kind;
        end += 1;
    }
    (end, kinds)
}

/// Replaces `words` with those of a text. Returns a hash of its skeleton, or `None` if there are too many.
fn split_words(text: &[u8], words: &mut Vec<TextWord>) -> Option<u64> {
    words.clear();
    let mut skeleton = 0;
    let mut at = 0;
    // The hash of the key that ends just before.
    let mut next_key = 0;
    let mut quotes = 0;
    while let Some(byte) = text.get(at).copied() {
        let key = std::mem::take(&mut next_key);
        let (word_end, kinds) = scan_word(text, at);
        if key == 0 && is_key(text, at, word_end, kinds) {
            next_key = xxh3_64(&text[at..word_end]);
            skeleton = mix_hash(skeleton, next_key);
            at = word_end + 1;
            continue;
        }

        let word = if kinds == DELIMITER {
            skeleton = mix_hash(skeleton, byte.into());
            at += 1;
            // Each search for a closing quote may read the rest of the text.
            quotes += usize::from(matches!(byte, b'"' | b'\''));
            let Some(word) = read_quoted(text, at - 1, key, quotes <= MAX_WORDS) else { continue };
            word
        } else {
            read_word(text, at..word_end, kinds, key)
        };
        at = word.span.1 as usize + usize::from(matches!(word.kind, Some(SlotKind::Phrase | SlotKind::SingleQuoted)));
        skeleton = mix_hash(skeleton, word.kind.map_or(256, |kind| 257 + kind as u64));
        words.push(word);
        if words.len() > MAX_WORDS {
            return None;
        }
    }
    Some(skeleton)
}

/// Whether a word names the value after it. The padding of Base64 does not make it one.
#[inline]
fn is_key(text: &[u8], start: usize, end: usize, kinds: u8) -> bool {
    let has_value = || text.get(end + 1).is_some_and(|byte| !matches!(byte, b'=' | b' '));
    text.get(end) == Some(&b'=')
        && end - start <= MAX_KEY_BYTES
        && (kinds == LETTER || kinds == LETTER | DIGIT && !text[start].is_ascii_digit() && has_value())
}

/// Returns the slot that begins after an opening quote at `quote`.
#[inline]
fn read_quoted(text: &[u8], quote: usize, key: u64, may_search: bool) -> Option<TextWord> {
    let kinds: &[SlotKind] = match text[quote] {
        // The first word of a request is its method.
        b'"' => &[SlotKind::Phrase, SlotKind::Word],
        b'\'' => &[SlotKind::SingleQuoted],
        _ => return None,
    };
    let is_opening = text[..quote].last().is_none_or(|byte| !byte.is_ascii_alphanumeric());
    kinds.iter().filter(|_| is_opening && may_search).find_map(|kind| {
        let end = kind.find_end(text, quote + 1)?;
        Some(TextWord { span: (quote as u32 + 1, end as u32), kind: Some(*kind), hash: key })
    })
}

#[inline]
fn read_word(text: &[u8], word: std::ops::Range<usize>, kinds: u8, key: u64) -> TextWord {
    let slot = |kind, end: usize| TextWord { span: (word.start as u32, end as u32), kind: Some(kind), hash: key };
    let ends_word = |end: &usize| text.get(*end).is_none_or(|byte| WORD_DELIMITERS[usize::from(*byte)]);
    let is_in_list = matches!(text.get(word.end), Some(b',' | b';' | b')' | b']' | b'}' | b'>' | b'|' | b'\''));
    let is_field = text[..word.start].ends_with(b"|") && text.get(word.end) == Some(&b'|');

    if kinds == DIGIT | LETTER
        && let Some(end) = SlotKind::Time.find_end(text, word.start).filter(ends_word)
    {
        slot(SlotKind::Time, end)
    } else if (key != 0 || text[word.start] == b'/') && !is_in_list {
        slot(SlotKind::Token, SlotKind::Token.find_end(text, word.end).unwrap_or(word.end))
    } else if kinds == DIGIT && !is_field {
        slot(SlotKind::Number, word.end)
    } else if kinds != LETTER || key != 0 || is_field {
        slot(SlotKind::Word, word.end)
    } else {
        TextWord { span: (word.start as u32, word.end as u32), kind: None, hash: xxh3_64(&text[word.clone()]) }
    }
}

/// Records a text. Returns which of its literal words become slots, one bit each.
fn find_varying_words(seen: &mut HashMap<u64, TextSkeleton>, skeleton: u64, words: &[TextWord]) -> u128 {
    if seen.len() >= MAX_SKELETONS {
        seen.clear();
    }
    let known = seen.entry(skeleton).or_insert_with(|| TextSkeleton {
        variants: Vec::new(),
        first_words: words.iter().map(|word| word.hash).collect(),
        varying_words: 0,
    });
    let variant = words.iter().fold(0, |hash, word| mix_hash(hash, word.hash));
    if known.variants.contains(&variant) {
        return 0;
    }

    for (position, (word, first)) in words.iter().zip(&known.first_words).enumerate() {
        known.varying_words |= u128::from(word.hash != *first) << position;
    }
    if known.variants.len() < MAX_VARIANTS {
        known.variants.push(variant);
        return 0;
    }
    known.varying_words
}

/// Returns a number that is equal for the values of slots that compress well in one column.
pub fn classify_value(slot: LearnedSlot, value: &[u8]) -> u64 {
    let kind = slot.kind as u64;
    if parse_uuid(value).or_else(|| parse_hex32(value)).is_some() {
        return value.len() as u64;
    }
    match slot.kind {
        SlotKind::Time => mix_hash(kind, value.len().min(27) as u64),
        SlotKind::Word if slot.key == 0 => {
            let runs = value.chunk_by(|a, b| a.is_ascii_alphanumeric() && b.is_ascii_alphanumeric());
            runs.take(CLASSIFIED_RUNS).fold(kind, |class, run| match run {
                _ if run.iter().all(u8::is_ascii_digit) => mix_hash(class, 1),
                [symbol] if symbol.is_ascii_punctuation() => mix_hash(class, (*symbol).into()),
                _ => mix_hash(class, 2),
            })
        }
        SlotKind::Token => mix_hash(kind, value.iter().all(u8::is_ascii_digit).into()),
        _ => kind,
    }
}
