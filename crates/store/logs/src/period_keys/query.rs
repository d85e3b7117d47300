//! Turns the texts of a search into a condition that the keys of every row group with such a text meet.

use super::keys::{
    BulkMarker, CODED_BYTES, HASHED_LENGTHS, MAX_WORD_BYTES, MIN_NAME_BYTES, NAME_START, NO_UPPER_CASE, NameTerm,
    UNINDEXED, UUID_HEAD_BYTES, characters_of, count_letters, is_lower_case, piece_keys, suffix_keys, suffix_starts,
    uuid_keys, visit_names, word_characters, word_key,
};
use crate::search_index::{TextTerm, fold_case, visit_terms};
use crate::selection::LineSelection;
use block::period_index::KeyQuery;
use log_columns::{RequiredText, TextCondition};
use model::{CompactCollect, CompactSort};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::{Range, RangeInclusive};

/// Each lookup costs requests in every index, so only the longest terms of a text, and words of a name, are used.
const MAX_TERMS: usize = 3;
/// The rest of a longer text rules out nothing more.
const MAX_TEXT_BYTES: usize = 512;

/// Returns `None` if a period index cannot rule out any row of the selection.
pub fn period_query(selection: &LineSelection) -> Option<KeyQuery> {
    let of_exact =
        |text: &String| of_text(&RequiredText { text: text.clone(), is_whole: false, may_be_in_stream: false }, true);
    let query = match selection.hints.condition.as_deref() {
        Some(condition) => of_condition(condition, &selection.contains)?,
        None => all(selection.contains.iter().filter_map(of_exact))?,
    };
    Some(KeyQuery::Any(vec![KeyQuery::key(UNINDEXED), query]))
}

/// Every wanted line has the `exact` texts, in just this case.
fn of_condition(condition: &TextCondition, exact: &[String]) -> Option<KeyQuery> {
    let of_part = |part| of_condition(part, exact);
    match condition {
        TextCondition::Has(required) => of_text(required, !required.is_whole && exact.contains(&required.text)),
        TextCondition::All(parts) => all(parts.iter().filter_map(of_part)),
        TextCondition::Any(parts) => parts.iter().map(of_part).collect::<Option<_>>().map(KeyQuery::Any),
    }
}

fn all(parts: impl Iterator<Item = KeyQuery>) -> Option<KeyQuery> {
    Some(Vec::from_iter(parts)).filter(|parts| !parts.is_empty()).map(KeyQuery::All)
}

/// Takes conditions with the lengths of their terms.
fn all_of_longest(mut terms: Vec<(usize, KeyQuery)>) -> Option<KeyQuery> {
    terms.compact_sort_by_key(|(len, _)| Reverse(*len));
    all(terms.into_iter().take(MAX_TERMS).map(|(_, query)| query))
}

fn of_text(required: &RequiredText, is_exact: bool) -> Option<KeyQuery> {
    let text = &required.text.as_bytes()[..required.text.floor_char_boundary(MAX_TEXT_BYTES)];
    let mut terms = Vec::new();
    visit_names(text, |term| match term {
        NameTerm::Address(key) => terms.push((usize::MAX, KeyQuery::key(key))),
        NameTerm::Name(range) => {
            let name = SearchedName::new(required, range, is_exact);
            terms.extend(name.to_query().map(|query| (name.folded.len(), query)));
        }
    });
    all_of_longest(terms)
}

/// A name of a searched text. In a line, it may be a part of a longer one.
struct SearchedName {
    folded: Vec<u8>,
    /// Whether the name in the line is known to begin where this one does. Likewise for its end, and for words.
    starts_name: bool,
    ends_name: bool,
    starts_word: bool,
    ends_word: bool,
    /// Whether the line is known to have it in lower case.
    is_lower_case: bool,
}

impl SearchedName {
    fn new(required: &RequiredText, range: Range<usize>, is_exact: bool) -> SearchedName {
        let text = required.text.as_bytes();
        let mut folded = Vec::new();
        fold_case(&text[range.clone()], &mut folded);

        // In the value of a label, a control character may stand for an escape such as `\n`, and a space for U+FFFD.
        // Both have bytes of names.
        let is_delimiter = |byte: &u8| match byte {
            b'-' | b'_' => false,
            b' ' => !required.may_be_in_stream,
            _ => byte.is_ascii_punctuation(),
        };
        let starts_name = text[..range.start].last().is_some_and(is_delimiter);
        let ends_name = text.get(range.end).is_some_and(is_delimiter);
        SearchedName {
            folded,
            starts_name,
            ends_name,
            starts_word: starts_name || required.is_whole && range.start == 0,
            ends_word: ends_name || required.is_whole && range.end == text.len(),
            is_lower_case: is_exact && text[range].iter().all(is_lower_case),
        }
    }

    fn to_query(&self) -> Option<KeyQuery> {
        let len = self.folded.len();
        if len < MIN_NAME_BYTES {
            return None;
        }
        let mut uuid = None;
        let mut words = Vec::new();
        visit_terms(&self.folded, |term| match term {
            TextTerm::Uuid(id) => uuid = uuid_keys(id).next(),
            TextTerm::Word(word) => words.extend(self.of_bulk_word(word).map(|query| (word.len(), query))),
            TextTerm::HexRun(_) | TextTerm::Address(_) => {}
        });
        if let Some(key) = uuid {
            return Some(KeyQuery::key(key));
        }

        let max_len = if self.starts_name && self.ends_name { len } else { usize::MAX };
        let case = if self.is_lower_case { NO_UPPER_CASE } else { 0 };
        let marker = of_marker(BulkMarker::Name, len..=max_len, characters_of(&self.folded) | case);
        let in_bulk_name = KeyQuery::All([marker].into_iter().chain(all_of_longest(words)).collect());
        Some(KeyQuery::Any(vec![in_bulk_name, self.of_suffixes()]))
    }

    /// A key says little about the later bytes of its suffix, and names that are made of the same words share keys. So
    /// the suffixes whose hashes or codes reach just to the end are looked up too, and one from the middle.
    fn of_suffixes(&self) -> KeyQuery {
        let name = &self.folded[..];
        // The code after the last byte shows whether a name ends there.
        let last = (name.len() + usize::from(self.ends_name)).saturating_sub(CODED_BYTES);
        let hashed = HASHED_LENGTHS.iter().map(|len| name.len().saturating_sub(*len));
        let start_near = |at: usize| suffix_starts(name).rfind(|start| *start <= at);
        let starts: BTreeSet<usize> = hashed.chain([0, last / 2, last]).filter_map(start_near).compact_collect();

        let of_suffix = |start: usize| {
            let keys = suffix_keys(&name[start..]);
            let keys = if self.ends_name { *keys.start()..=keys.start() | NAME_START } else { keys };
            KeyQuery::Range { keys, bits: if start == 0 && self.starts_name { NAME_START } else { 0 } }
        };
        KeyQuery::All(starts.into_iter().map(of_suffix).collect())
    }

    /// `word` is a slice of `self.folded`.
    fn of_bulk_word(&self, word: &[u8]) -> Option<KeyQuery> {
        let mut pieces = piece_keys(word);
        if word.len() > MAX_WORD_BYTES {
            return all(pieces.pop().into_iter().chain(pieces.first().copied()).map(KeyQuery::key));
        }
        let whole = KeyQuery::key(word_key(word, &self.folded)?);

        let name = self.folded.as_ptr_range();
        let own = word.as_ptr_range();
        let is_whole = (self.starts_word || own.start != name.start) && (self.ends_word || own.end != name.end);
        // The first word of a UUID has no key. The marker of its last word stands for it.
        let may_begin_uuid = word.len() == UUID_HEAD_BYTES && count_letters(word) == 0;
        if is_whole && !may_begin_uuid {
            return Some(whole);
        }
        let marker = of_marker(BulkMarker::Word, word.len() + 1..=usize::MAX, word_characters(word, &self.folded));
        let in_longer_word = KeyQuery::All([marker].into_iter().chain(pieces.pop().map(KeyQuery::key)).collect());
        Some(KeyQuery::Any(vec![in_longer_word, whole]))
    }
}

fn of_marker(marker: BulkMarker, lengths: RangeInclusive<usize>, characters: u64) -> KeyQuery {
    KeyQuery::Range { keys: marker.keys(lengths), bits: characters }
}
