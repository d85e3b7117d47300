//! Turns the texts of a search into a condition that the keys of every row group with such a text meet.

use super::keys::{
    BulkMarker, CODED_BYTES, HAS_COLORS, HASHED_LENGTHS, KeyScope, MAX_WORD_BYTES, MIN_NAME_BYTES, NAME_START,
    NO_UPPER_CASE, UNINDEXED, characters_of, dotted_keys, is_like_uuid_group, piece_keys, suffix_keys, suffix_starts,
    token_key, uuid_keys, word_characters, word_key,
};
use super::terms::{find_dotted_numbers, find_syllables, find_uuids, fold_case, is_lower_case, names, tokens, words};
use crate::selection::LineSelection;
use block::period_index::KeyQuery;
use log_columns::{RequiredText, TextCondition, TextEnds};
use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::{Range, RangeInclusive};

/// Each lookup costs requests in every period index, so only the longest terms of each kind are used.
const MAX_TERMS: usize = 3;
/// Each is in about one of a hundred stripes of random ids.
const MAX_SYLLABLES: usize = 8;
/// The rest of a longer text rules out nothing more.
const MAX_TEXT_BYTES: usize = 512;

/// Returns the texts that every wanted row of a selection has.
pub fn required_texts(selection: &LineSelection) -> Option<Cow<'_, TextCondition>> {
    if let Some(condition) = &selection.hints.condition {
        return Some(Cow::Borrowed(condition));
    }
    let in_line = |text: &String| RequiredText { text: text.clone(), ends: TextEnds::Open, may_be_in_stream: false };
    TextCondition::all(selection.contains.iter().map(|text| Some(TextCondition::Has(in_line(text))))).map(Cow::Owned)
}

/// Returns `None` if a period index cannot rule out any row of the selection.
pub fn period_query(selection: &LineSelection) -> Option<KeyQuery> {
    let query = of_condition(&*required_texts(selection)?, selection)?;
    Some(KeyQuery::Any(vec![KeyQuery::key(UNINDEXED), query]))
}

fn of_condition(condition: &TextCondition, selection: &LineSelection) -> Option<KeyQuery> {
    let of_part = |part| of_condition(part, selection);
    match condition {
        TextCondition::Has(required) => query_for_text(required, selection, KeyScope::Period),
        TextCondition::All(parts) => all(parts.iter().filter_map(of_part)),
        TextCondition::Any(parts) => parts.iter().map(of_part).collect::<Option<_>>().map(KeyQuery::Any),
        TextCondition::WithoutColors(inner) => Some(KeyQuery::Any(vec![of_part(inner)?, KeyQuery::key(HAS_COLORS)])),
    }
}

fn all(parts: impl IntoIterator<Item = KeyQuery>) -> Option<KeyQuery> {
    Some(Vec::from_iter(parts)).filter(|parts| !parts.is_empty()).map(KeyQuery::All)
}

/// Takes conditions with the lengths of their terms.
fn longest(mut terms: Vec<(usize, KeyQuery)>) -> impl Iterator<Item = KeyQuery> {
    terms.sort_by_key(|(len, _)| Reverse(*len));
    terms.into_iter().take(MAX_TERMS).map(|(_, query)| query)
}

/// Returns `None` if any row may have the text.
pub fn query_for_text(required: &RequiredText, selection: &LineSelection, scope: KeyScope) -> Option<KeyQuery> {
    let kept = &required.text[..required.text.floor_char_boundary(MAX_TEXT_BYTES)];
    let mut text = SearchedText {
        folded: Vec::new(),
        ends: if kept.len() == required.text.len() { required.ends } else { TextEnds::Open },
        is_label: required.may_be_in_stream,
        scope,
    };
    fold_case(kept.as_bytes(), &mut text.folded);

    // The same text may also be required of a label, whose value can come from escapes.
    let is_exact = !required.may_be_in_stream && kept.is_ascii() && selection.contains.contains(&required.text);
    let mut of_names = Vec::new();
    for name in names(&text.folded) {
        let is_lower_case = is_exact && kept.as_bytes()[name.clone()].iter().all(is_lower_case);
        of_names.extend(text.of_name(name.clone(), is_lower_case).map(|query| (name.len(), query)));
    }

    let of_uuids = find_uuids(&text.folded).filter_map(|(_, id)| uuid_keys(id).next()).map(KeyQuery::key);
    let of_numbers = find_dotted_numbers(&text.folded)
        .map(|numbers| KeyQuery::Range { keys: dotted_keys(&numbers, text.ends == TextEnds::Open), bits: 0 });
    let of_tokens = tokens(&text.folded).filter_map(|token| Some((token.len(), text.of_token(token)?)));
    let of_ids = of_uuids.take(MAX_TERMS).chain(of_numbers.take(MAX_TERMS));
    all(of_ids.chain(longest(of_tokens.collect())).chain(longest(of_names)))
}

/// Returns a further condition for the tables that have [`super::HAS_ALL_SYLLABLES`].
pub fn query_for_syllables(required: &RequiredText) -> Option<KeyQuery> {
    let mut folded = Vec::new();
    fold_case(required.text.as_bytes(), &mut folded);
    let keys = find_syllables(&folded).map(|syllable| KeyQuery::key(*suffix_keys(syllable).start()));
    all(keys.take(MAX_SYLLABLES))
}

struct SearchedText {
    folded: Vec<u8>,
    ends: TextEnds,
    is_label: bool,
    scope: KeyScope,
}

impl SearchedText {
    /// Whether a byte is the same in the line. In a label, a control character may stand for an escape such as `\n`,
    /// which ends with a letter.
    fn is_literal(&self, byte: u8) -> bool {
        !self.is_label || !byte.is_ascii_control()
    }

    /// Whether a word of the text begins in the line too.
    fn starts_word(&self, start: usize) -> bool {
        self.folded[..start].last().map_or(self.ends != TextEnds::Open, |byte| self.is_literal(*byte))
    }

    fn ends_word(&self, end: usize) -> bool {
        end < self.folded.len() || self.ends != TextEnds::Open
    }

    /// Whether a token of the text is one in the line too.
    fn is_whole_token(&self, token: &Range<usize>) -> bool {
        let may_follow_digit = matches!(self.folded[..=token.start], [b'.', b'0'..=b'9']);
        let may_precede_digit = matches!(self.folded[token.end - 1..], [b'0'..=b'9', b'.']);
        self.starts_word(token.start) && self.ends_word(token.end) && !may_follow_digit && !may_precede_digit
    }

    fn of_token(&self, token: Range<usize>) -> Option<KeyQuery> {
        let may_precede_dash = self.folded.get(token.end).map_or(self.ends != TextEnds::Value, |byte| *byte == b'-');
        let own = &self.folded[token.clone()];
        if !self.is_whole_token(&token) || may_precede_dash && is_like_uuid_group(own) {
            return None;
        }
        token_key(own).map(KeyQuery::key)
    }

    /// In a line, the name may be a part of a longer one. `is_lower_case`: the line is known to have it in lower case.
    fn of_name(&self, range: Range<usize>, is_lower_case: bool) -> Option<KeyQuery> {
        let name = &self.folded[range.clone()];
        if name.len() < MIN_NAME_BYTES || find_uuids(name).next().is_some() {
            return None;
        }
        if tokens(&self.folded).any(|token| token == range) && self.of_token(range.clone()).is_some() {
            return None;
        }

        // A space may stand for punctuation beyond ASCII, which is a part of names.
        let is_delimiter = |byte: &u8| byte.is_ascii_punctuation() && !matches!(byte, b'-' | b'_');
        let starts_name = self.folded[..range.start].last().is_some_and(is_delimiter);
        let ends_name = self.folded.get(range.end).is_some_and(is_delimiter);
        let max_len = if starts_name && ends_name { name.len() } else { usize::MAX };
        let case = if is_lower_case { NO_UPPER_CASE } else { 0 };
        let marker = of_marker(BulkMarker::Name, name.len()..=max_len, characters_of(name) | case);

        let long_words = words(name).filter(|word| word.len() >= MIN_NAME_BYTES);
        let of_words = long_words.map(|word| (word.len(), of_bulk_word(&name[word], name)));
        let in_bulk_name = KeyQuery::All([marker].into_iter().chain(longest(of_words.collect())).collect());
        let of_suffixes = match self.scope {
            KeyScope::RowGroup => of_short_suffixes(name),
            KeyScope::Period => of_suffixes(name, starts_name, ends_name),
        };
        Some(KeyQuery::Any(vec![in_bulk_name, of_suffixes]))
    }
}

fn of_short_suffixes(name: &[u8]) -> KeyQuery {
    let key_at = |start: usize| KeyQuery::key(*suffix_keys(&name[start..start + MIN_NAME_BYTES]).start());
    KeyQuery::All(suffix_starts(name).map(key_at).collect())
}

/// A key says little about the later bytes of its suffix, and names that are made of the same words share keys. So the
/// suffixes whose hashes or codes reach just to the end are looked up too, and one from the middle.
fn of_suffixes(name: &[u8], starts_name: bool, ends_name: bool) -> KeyQuery {
    // The code after the last byte shows whether a name ends there.
    let last = (name.len() + usize::from(ends_name)).saturating_sub(CODED_BYTES);
    let hashed = HASHED_LENGTHS.iter().map(|len| name.len().saturating_sub(*len));
    let start_near = |at: usize| suffix_starts(name).rfind(|start| *start <= at);
    let starts: BTreeSet<usize> = hashed.chain([0, last / 2, last]).filter_map(start_near).collect();

    let of_suffix = |start: usize| {
        let keys = suffix_keys(&name[start..]);
        let keys = if ends_name { *keys.start()..=keys.start() | NAME_START } else { keys };
        KeyQuery::Range { keys, bits: if start == 0 && starts_name { NAME_START } else { 0 } }
    };
    KeyQuery::All(starts.into_iter().map(of_suffix).collect())
}

/// The word is either a token of the line, or within a longer word.
fn of_bulk_word(word: &[u8], name: &[u8]) -> KeyQuery {
    let pieces = piece_keys(word);
    let of_pieces = pieces.last().into_iter().chain(pieces.first()).copied().map(KeyQuery::key);
    if word.len() > MAX_WORD_BYTES {
        return KeyQuery::All(of_pieces.collect());
    }
    let marker = of_marker(BulkMarker::Word, word.len() + 1..=usize::MAX, word_characters(word, name));
    let in_longer_word = KeyQuery::All([marker].into_iter().chain(of_pieces.take(1)).collect());
    KeyQuery::Any(vec![in_longer_word, KeyQuery::key(word_key(word))])
}

fn of_marker(marker: BulkMarker, lengths: RangeInclusive<usize>, characters: u64) -> KeyQuery {
    KeyQuery::Range { keys: marker.keys(lengths), bits: characters }
}
