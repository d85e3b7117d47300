//! What the matches of a line filter have in common, so that it can run on the parts of lines.

use crate::regex_analysis::{RequiredLiteral, RequiredLiterals};
use log_columns::{ByteSet, ValueShape};
use memchr::memmem::Finder;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Each takes a pass over the texts.
const MAX_NEEDLES: usize = 12;
/// These bytes are next to the values in most lines.
const DELIMITERS: ByteSet = ByteSet::BLANKS.union(ByteSet::of(b"\"'()[]{}<>=,;|:"));
/// In any case, a regular expression takes these characters for ASCII letters.
pub(crate) const LETTER_VARIANTS: [(char, char); 2] = [('k', '\u{212a}'), ('s', 'ſ')];

static NEXT_ID: AtomicUsize = AtomicUsize::new(0);

#[derive(Debug)]
pub(crate) struct SearchProfile {
    pub id: usize,
    /// A line matches if one of its longest runs of these bytes does. `None` if only whole lines can be tested.
    pub alphabet: Option<ByteSet>,
    /// Every match has one of them. Empty if none are known.
    pub needles: Vec<SearchNeedle>,
    /// A search for words of the needles, if matches can span several values. It finds the rows that are worth a test.
    pub words: Option<Box<SearchProfile>>,
}

#[derive(Debug, Clone)]
pub(crate) struct SearchNeedle {
    /// In lower case if the case is ignored.
    finder: Finder<'static>,
    ignores_case: bool,
    /// For each member of a [`ByteSet`], its positions among the first 64 bytes.
    positions: Box<[u64; 128]>,
}

/// Bit `n` says that a text may end with the first `n + 1` bytes of a needle.
pub(crate) type MatchedPrefixes = u64;

impl SearchProfile {
    pub(crate) fn new(alphabet: Option<ByteSet>, required: &RequiredLiterals) -> SearchProfile {
        let mut literals = required.best_alternatives(MAX_NEEDLES).unwrap_or_default();
        for (letter, variant) in LETTER_VARIANTS {
            let is_possible = alphabet.is_none_or(|alphabet| alphabet.intersects(ByteSet::NON_ASCII));
            if is_possible
                && literals
                    .iter()
                    .any(|literal| literal.ignores_case && literal.text.to_ascii_lowercase().contains(letter))
            {
                literals.push(RequiredLiteral { text: variant.into(), ignores_case: false });
            }
        }

        let spans_values = alphabet.is_none_or(|alphabet| alphabet.intersects(DELIMITERS));
        let words: Option<Vec<_>> = literals.iter().map(longest_word).collect();
        let words = words.filter(|words| spans_values && !words.is_empty()).map(|words| {
            let bytes = words.iter().fold(ByteSet::default(), |all, word| all.union(ByteSet::of(word.text.as_bytes())));
            Box::new(SearchProfile::of_literals(Some(bytes.in_both_cases()), &words))
        });
        SearchProfile { words, ..SearchProfile::of_literals(alphabet, &literals) }
    }

    fn of_literals(alphabet: Option<ByteSet>, literals: &[RequiredLiteral]) -> SearchProfile {
        let needles = literals.iter().map(|literal| SearchNeedle::new(&literal.text, literal.ignores_case)).collect();
        SearchProfile { id: NEXT_ID.fetch_add(1, Ordering::Relaxed), alphabet, needles, words: None }
    }

    /// Returns the ascending offsets of all needles in a text, or `None` if there are no needles.
    pub(crate) fn find_needles(&self, text: &[u8]) -> Option<Vec<usize>> {
        let mut lowercase = None;
        let mut offsets = Vec::new();
        for needle in &self.needles {
            let text =
                if needle.ignores_case { lowercase.get_or_insert_with(|| text.to_ascii_lowercase()) } else { text };
            let mut from = 0;
            while let Some(found) = needle.finder.find(&text[from..]) {
                offsets.push(from + found);
                from += found + 1;
                // Testing each value is cheaper than so many matches.
                if offsets.len() * needle.finder.needle().len().max(8) > text.len() {
                    return None;
                }
            }
        }
        offsets.sort();
        (!self.needles.is_empty()).then_some(offsets)
    }

    pub(crate) fn has_needle(&self, text: &str) -> bool {
        self.needles.iter().any(|needle| match needle.ignores_case {
            true => needle.finder.find(&text.as_bytes().to_ascii_lowercase()).is_some(),
            false => needle.finder.find(text.as_bytes()).is_some(),
        })
    }
}

fn longest_word(literal: &RequiredLiteral) -> Option<RequiredLiteral> {
    let words = literal.text.split(|letter: char| letter.is_ascii() && DELIMITERS.contains(letter as u8));
    let longest = words.filter(|word| !word.is_empty()).max_by_key(|word| word.len())?;
    Some(RequiredLiteral { text: longest.to_owned(), ..*literal })
}

impl SearchNeedle {
    /// The text must not be empty. Only the case of ASCII letters can be ignored.
    pub(crate) fn new(text: &str, ignores_case: bool) -> SearchNeedle {
        let text = if ignores_case { text.to_ascii_lowercase() } else { text.to_owned() };
        let mut positions = Box::new([0; 128]);
        for (byte, position) in text.bytes().zip(0..u64::BITS) {
            let other = if ignores_case { byte.to_ascii_uppercase() } else { byte };
            [byte, other].into_iter().for_each(|byte| positions[usize::from(byte.min(127))] |= 1 << position);
        }
        SearchNeedle { finder: Finder::new(&text).into_owned(), ignores_case, positions }
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        self.finder.needle()
    }

    /// Does not ignore the case.
    pub(crate) fn find_exact(&self, text: &[u8]) -> Option<usize> {
        self.finder.find(text)
    }

    fn tracked_bytes(&self) -> &[u8] {
        let needle = self.finder.needle();
        &needle[..needle.len().min(u64::BITS as usize)]
    }

    #[inline]
    pub(crate) fn is_complete(&self, matched: MatchedPrefixes) -> bool {
        matched >> (self.tracked_bytes().len() - 1) == 1
    }

    #[inline]
    pub(crate) fn after_byte(&self, matched: MatchedPrefixes, byte: u8) -> MatchedPrefixes {
        (matched << 1 | 1) & self.positions[usize::from(byte.min(127))]
    }

    /// The result is also complete if a match may end within the value.
    pub(crate) fn after_value(&self, mut matched: MatchedPrefixes, shape: &ValueShape) -> MatchedPrefixes {
        let bytes = if self.ignores_case { shape.bytes.in_both_cases() } else { shape.bytes };
        let needle = self.tracked_bytes();
        if matched == 0 && !bytes.contains(needle[0]) {
            return 0;
        }
        let possible: u64 = needle.iter().zip(0..).map(|(byte, at)| u64::from(bytes.contains(*byte)) << at).sum();

        let mut after = if shape.can_be_empty { matched } else { 0 };
        for _ in 0..needle.len().min(shape.max_len.into()) {
            let next = (matched << 1 | 1) & possible;
            after |= next;
            if std::mem::replace(&mut matched, next) == next {
                break;
            }
        }
        after
    }
}
