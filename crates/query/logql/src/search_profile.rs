//! What the matches of a line filter have in common, so that it can run on the parts of lines.

use crate::regex_analysis::{RequiredLiteral, RequiredLiterals};
use log_columns::{ByteSet, ValueShape};
use memchr::memmem::Finder;
use std::cmp::Reverse;
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Each takes a pass over the texts.
const MAX_NEEDLES: usize = 12;
const MAX_WORD_SEARCHES: usize = 3;
/// These bytes are next to the values in most lines.
const DELIMITERS: ByteSet = ByteSet::BLANKS.union(ByteSet::of(b"\"'()[]{}<>=,;|:"));
/// In any case, a regular expression takes these characters for ASCII letters.
pub(crate) const LETTER_VARIANTS: [(char, char); 2] = [('k', '\u{212a}'), ('s', 'ſ')];

static NEXT_ID: AtomicUsize = AtomicUsize::new(0);

/// See [`log_columns::ValueSearch::id`].
pub(crate) fn new_search_id() -> usize {
    NEXT_ID.fetch_add(1, Ordering::Relaxed)
}

#[derive(Debug)]
pub(crate) struct SearchProfile {
    pub id: usize,
    /// A line matches if one of its longest runs of these bytes does. `None` if only whole lines can be tested.
    pub alphabet: Option<ByteSet>,
    /// Every match has one of them. Empty if none are known.
    pub needles: Vec<SearchNeedle>,
    /// Whether a text matches exactly if it has the only needle.
    pub is_literal: bool,
    /// Searches for words that every match has, if matches can span several values. They find the rows that are worth
    /// a test. The longest words come first.
    pub words: Vec<SearchProfile>,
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
    /// `is_literal`: a text matches exactly if it has the required literal.
    pub(crate) fn new(alphabet: Option<ByteSet>, required: &RequiredLiterals, is_literal: bool) -> SearchProfile {
        let literals =
            SearchProfile::with_variants(alphabet, required.best_alternatives(MAX_NEEDLES).unwrap_or_default());
        let mut profile = SearchProfile::of_literals(alphabet, &literals);
        profile.is_literal = is_literal && literals.len() == 1;
        if alphabet.is_some_and(|alphabet| !alphabet.intersects(DELIMITERS)) {
            return profile;
        }

        let mut choices: Vec<Vec<RequiredLiteral>> = Vec::new();
        for literals in required.all_alternatives(MAX_NEEDLES) {
            choices.extend(
                SearchProfile::with_variants(alphabet, literals).iter().map(longest_word).collect::<Option<Vec<_>>>(),
            );
        }
        choices.retain(|words| !words.is_empty());
        choices.sort_by_key(|words| Reverse(words.iter().map(|word| word.text.len()).min()));
        for words in choices.iter().take(MAX_WORD_SEARCHES) {
            let bytes = words.iter().fold(ByteSet::default(), |all, word| all.union(ByteSet::of(word.text.as_bytes())));
            profile.words.push(SearchProfile::of_literals(Some(bytes.in_both_cases()), words));
        }
        profile
    }

    /// Adds the characters that can stand for letters of the literals.
    fn with_variants(alphabet: Option<ByteSet>, mut literals: Vec<RequiredLiteral>) -> Vec<RequiredLiteral> {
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
        literals
    }

    fn of_literals(alphabet: Option<ByteSet>, literals: &[RequiredLiteral]) -> SearchProfile {
        let needles = literals.iter().map(|literal| SearchNeedle::new(&literal.text, literal.ignores_case)).collect();
        SearchProfile { id: new_search_id(), alphabet, needles, is_literal: false, words: Vec::new() }
    }

    /// Returns a search for a part of the only needle, or without a needle if that part is empty or splits a character.
    pub(crate) fn of_part(&self, part: Range<usize>) -> SearchProfile {
        let needle = &self.needles[0];
        let text =
            needle.bytes().get(part).and_then(|bytes| str::from_utf8(bytes).ok()).filter(|text| !text.is_empty());
        let literal = text.map(|text| RequiredLiteral { text: text.to_owned(), ignores_case: needle.ignores_case });
        SearchProfile::of_literals(None, literal.as_slice())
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
        self.needles.iter().any(|needle| needle.is_in(text.as_bytes()))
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

    pub(crate) fn is_in(&self, text: &[u8]) -> bool {
        match self.ignores_case {
            true => self.finder.find(&text.to_ascii_lowercase()).is_some(),
            false => self.finder.find(text).is_some(),
        }
    }

    /// Whether a text equals a range of the needle.
    pub(crate) fn has_at(&self, range: Range<usize>, text: &[u8]) -> bool {
        if self.ignores_case { self.bytes()[range].eq_ignore_ascii_case(text) } else { self.bytes()[range] == *text }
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

        let mut after = if shape.can_be_empty() { matched } else { 0 };
        let complete = 1 << (needle.len() - 1);
        let steps = needle.len().min(shape.max_len.into());
        for len in 1..=steps {
            let next = (matched << 1 | 1) & possible;
            // After the last step, longer values leave the same prefixes.
            let is_last = next == matched || len == steps;
            after |= if is_last || len >= shape.min_len.into() { next } else { next & complete };
            if is_last {
                break;
            }
            matched = next;
        }
        after
    }
}
