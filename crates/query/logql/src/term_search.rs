//! The `search` stage: finds terms in a line or in its structured metadata, in any case.
//!
//! It searches what a reader sees: colours do not count, and a text is also found behind JSON's escapes.

use crate::ast::{LineFilterExpr, LineMatch, LineOp, SearchTerm};
use crate::line_filter::{CompiledLineFilter, rows_containing};
use crate::regex_analysis::RequiredLiterals;
use crate::search_profile::SearchProfile;
use crate::visible_text::{escapes_that_hide, resolve_escapes};
use encoding::colors::{ESCAPE, strip_colors};
use log_columns::{ByteSet, TextEnds, is_word_character};
use memchr::memmem::Finder;
use model::{Labels, LogPage};
use std::net::Ipv4Addr;
use std::sync::OnceLock;

/// Stands for any text, as in the titles of patterns.
const WILDCARD: &str = "<_>";
/// Each term takes a pass over the text, and a bit of a `TermSet`.
const MAX_SEARCH_TERMS: usize = 64;
/// Queriers add this guess to the metadata of some queries only, so searching it would make their results disagree.
pub(crate) const DETECTED_LEVEL: &str = "detected_level";
/// OpenTelemetry splits the line `KeyError: 'id'` into this attribute and another.
pub(crate) const EXCEPTION_TYPE: &str = "exception_type";

/// The bytes that decide whether a term is a whole word.
const WORD_BYTES: ByteSet =
    ByteSet::of(b"0123456789.ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz").union(ByteSet::NON_ASCII);

/// Has one bit for each term.
type TermSet = u64;

#[derive(Debug)]
pub(crate) struct TermSearch {
    terms: Vec<CompiledTerm>,
    /// Of each set, a row must have a term.
    required: Vec<TermSet>,
    excluded: TermSet,
    /// Whether all terms are ASCII, so that the case of other letters does not matter.
    is_ascii: bool,
}

#[derive(Debug)]
pub(crate) struct CompiledTerm {
    pub is_excluded: bool,
    is_alternative: bool,
    /// Finds the lines with colours, or with escapes that can hide the term. In all others, the stored text decides.
    pub hiding_codes: CompiledLineFilter,
    text: String,
    profile: OnceLock<SearchProfile>,
    /// The texts between the wildcards, in lower case.
    parts: Vec<Finder<'static>>,
    /// Whether it is an IPv4 address. A search for 10.0.0.1 must not find 10.0.0.17.
    is_address: bool,
    is_whole: bool,
}

impl TermSearch {
    /// Compiles the stage. The error is a message for the user.
    pub(crate) fn new(terms: &[SearchTerm]) -> Result<TermSearch, String> {
        if terms.len() > MAX_SEARCH_TERMS {
            return Err(format!("search has {} terms; the limit is {MAX_SEARCH_TERMS}", terms.len()));
        }

        let mut required: Vec<TermSet> = Vec::new();
        let mut excluded = 0;
        for (at, term) in terms.iter().enumerate() {
            match required.last_mut() {
                _ if term.is_excluded => excluded |= 1 << at,
                Some(chain) if term.is_alternative => *chain |= 1 << at,
                _ => required.push(1 << at),
            }
        }
        Ok(TermSearch {
            terms: terms.iter().map(CompiledTerm::new).collect::<Result<_, _>>()?,
            required,
            excluded,
            is_ascii: terms.iter().all(|term| term.text.is_ascii()),
        })
    }

    /// Returns the chains of terms that `or` joins. Most have one term.
    pub(crate) fn chains(&self) -> impl Iterator<Item = &[CompiledTerm]> {
        self.terms.chunk_by(|_, next| next.is_alternative)
    }

    /// Returns whether a row passes.
    pub(crate) fn keeps(&self, line: &str, metadata: Option<&Labels>) -> bool {
        let mut buffer = String::new();
        let mut found = self.find_terms(&[&strip_colors(line)], &mut buffer);
        if line.contains('\\') {
            for (at, term) in self.terms.iter().enumerate() {
                found |= TermSet::from(term.is_behind_escapes(line)) << at;
            }
        }
        for texts in metadata.into_iter().flat_map(searched_values) {
            found |= self.find_terms(&texts, &mut buffer);
        }
        found & self.excluded == 0 && self.required.iter().all(|chain| found & chain != 0)
    }

    /// Returns the terms that the concatenation of `texts` contains.
    fn find_terms(&self, texts: &[&str], buffer: &mut String) -> TermSet {
        buffer.clear();
        texts.iter().for_each(|text| push_lowercase(text, self.is_ascii, buffer));
        let found = self.terms.iter().enumerate().filter(|(_, term)| term.is_in(buffer));
        found.map(|(at, _)| 1 << at).sum()
    }

    /// Returns the rows that may pass: those with metadata, and those whose line has the longest required text. `None`
    /// if every row may pass.
    pub(crate) fn candidate_rows(&self, page: &LogPage) -> Option<Vec<usize>> {
        if self.terms.iter().any(|term| term.hiding_codes.has_match(&page.text)) {
            return None;
        }
        let required = self.terms.iter().enumerate().filter(|(at, _)| self.required.contains(&(1 << at)));
        let finder = required.flat_map(|(_, term)| &term.parts).max_by_key(|finder| finder.needle().len())?;
        let mut text = String::new();
        push_lowercase(&page.text, self.is_ascii, &mut text);
        let mut rows = rows_containing(finder, text.as_bytes(), &page.ends)?;
        if !page.metadata.is_empty() {
            rows.extend((0..page.len()).filter(|row| page.metadata(*row).is_some_and(|labels| !labels.is_empty())));
            rows.sort();
            rows.dedup();
        }
        Some(rows)
    }
}

impl CompiledTerm {
    fn new(SearchTerm { text, is_excluded, is_whole, is_alternative }: &SearchTerm) -> Result<CompiledTerm, String> {
        let codes = escapes_that_hide(text).into_iter().chain([ESCAPE]);
        let alternatives = codes.map(|code| LineMatch::Text(code.to_owned())).collect();
        let hiding_codes = CompiledLineFilter::new(&LineFilterExpr { op: LineOp::Contains, alternatives });

        let mut lowercase = String::new();
        push_lowercase(text, false, &mut lowercase);
        let parts = lowercase.split(WILDCARD).filter(|part| !part.is_empty());
        Ok(CompiledTerm {
            is_excluded: *is_excluded,
            is_alternative: *is_alternative,
            hiding_codes: hiding_codes.map_err(|error| error.to_string())?,
            text: text.clone(),
            profile: OnceLock::new(),
            parts: parts.map(|part| Finder::new(part).into_owned()).collect(),
            is_address: text.parse::<Ipv4Addr>().is_ok(),
            is_whole: *is_whole,
        })
    }

    pub(crate) fn profile(&self) -> &SearchProfile {
        self.profile.get_or_init(|| {
            let alphabet = match &self.parts[..] {
                [only] if self.is_whole => ByteSet::of(only.needle()).in_both_cases().union(WORD_BYTES),
                [_] if self.is_address => ByteSet::DIGITS.union(ByteSet::of(b".")),
                [only] => ByteSet::of(only.needle()).in_both_cases(),
                _ => ByteSet::ALL,
            };
            let is_literal = self.parts.len() == 1 && self.text.is_ascii() && !self.is_whole && !self.is_address;
            SearchProfile::new(Some(alphabet), &literals_of_term(&self.text), is_literal)
        })
    }

    /// Whether it has bytes that the columns of metadata escape.
    pub(crate) fn has_escaped_bytes(&self) -> bool {
        self.text.contains(['"', '\\'])
    }

    pub(crate) fn is_in_text(&self, text: &str) -> bool {
        let mut lowercase = String::new();
        push_lowercase(text, self.text.is_ascii(), &mut lowercase);
        self.is_in(&lowercase)
    }

    pub(crate) fn is_in_line(&self, line: &str) -> bool {
        self.is_in_text(&strip_colors(line)) || self.is_behind_escapes(line)
    }

    fn is_behind_escapes(&self, line: &str) -> bool {
        line.contains('\\') && self.hiding_codes.has_match(line) && self.is_in_text(&resolve_escapes(line))
    }

    pub(crate) fn is_in_metadata(&self, metadata: &Labels) -> bool {
        searched_values(metadata).any(|texts| self.is_in_text(&texts.concat()))
    }

    fn is_in(&self, text: &str) -> bool {
        if self.is_whole {
            return self.parts.iter().try_fold(0, |from, part| find_whole(part, text, from)).is_some();
        }
        let text = text.as_bytes();
        if let [address] = self.parts.as_slice()
            && self.is_address
        {
            let digits_touch = |start: usize| {
                let neighbours = [text[..start].last(), text.get(start + address.needle().len())];
                neighbours.into_iter().flatten().any(u8::is_ascii_digit)
            };
            return !address.find_iter(text).all(digits_touch);
        }
        self.parts.iter().try_fold(text, |rest, part| Some(&rest[part.find(rest)? + part.needle().len()..])).is_some()
    }
}

/// Returns the end of the first match from an offset on that splits no word, and no number with a full stop.
fn find_whole(part: &Finder<'_>, text: &str, mut from: usize) -> Option<usize> {
    let bytes = text.as_bytes();
    loop {
        let start = from + part.find(bytes.get(from..)?)?;
        let end = start + part.needle().len();
        let continues_word =
            |before: &str, after: &str| before.ends_with(is_word_character) && after.starts_with(is_word_character);
        let is_joint =
            |stop: usize| matches!(bytes.get(stop.wrapping_sub(1)..), Some([b'0'..=b'9', b'.', b'0'..=b'9', ..]));
        let splits_at =
            |at: usize| continues_word(&text[..at], &text[at..]) || is_joint(at) || is_joint(at.wrapping_sub(1));
        if !splits_at(start) && !splits_at(end) {
            return Some(end);
        }
        from = start + 1;
    }
}

/// Returns the texts that a row with a term has, and what touches them.
pub(crate) fn texts_of_term(term: &SearchTerm) -> impl Iterator<Item = (&str, TextEnds)> {
    let ends = if term.is_whole { TextEnds::Words } else { TextEnds::Open };
    term.text.split(WILDCARD).map(move |part| (part, ends))
}

fn literals_of_term(text: &str) -> RequiredLiterals {
    RequiredLiterals::All(text.split(WILDCARD).map(|part| RequiredLiterals::of_text(part, true)).collect())
}

/// Returns each value that is searched, in parts.
fn searched_values(metadata: &Labels) -> impl Iterator<Item = [&str; 3]> {
    metadata.iter().filter_map(|(name, value)| match name {
        DETECTED_LEVEL => None,
        EXCEPTION_TYPE => Some([value, ": ", metadata.value("exception_message")]),
        _ => Some([value, "", ""]),
    })
}

/// Appends `text` in lower case. Every character keeps its length in bytes, so that positions in `text` stay valid.
fn push_lowercase(text: &str, only_ascii: bool, out: &mut String) {
    if only_ascii || text.is_ascii() {
        let start = out.len();
        out.push_str(text);
        out[start..].make_ascii_lowercase();
    } else {
        let lowercase = |c: char| c.to_lowercase().next().filter(|lower| lower.len_utf8() == c.len_utf8()).unwrap_or(c);
        out.extend(text.chars().map(lowercase));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const TEXT: &str = "([aAbäÄİ\u{212a}k ]|<_>|\x1b\\[m){0,4}";

    proptest! {
        #[test]
        fn every_row_that_passes_is_a_candidate(
            terms in prop::collection::vec((TEXT, any::<bool>()), 1..3),
            is_whole: bool,
            rows in prop::collection::vec((TEXT, prop::option::of(TEXT)), 0..12),
        ) {
            let terms: Vec<_> = terms.into_iter().map(|(text, is_excluded)| SearchTerm { is_excluded, is_whole, ..SearchTerm::required(&text) }).collect();
            let search = TermSearch::new(&terms).expect("a few terms");
            let mut page = LogPage::new(Labels::empty());
            for (line, value) in rows {
                page.push(0, &line, Labels::from_pairs(value.map(|value| ("name", value))));
            }
            let passes = |row: &usize| search.keeps(page.line(*row), page.metadata(*row));
            let all = || (0..page.len()).collect::<Vec<_>>();
            let found: Vec<_> = search.candidate_rows(&page).unwrap_or_else(all).into_iter().filter(passes).collect();
            prop_assert_eq!(found, all().into_iter().filter(passes).collect::<Vec<_>>());
        }
    }

    #[test]
    fn the_number_of_terms_is_limited() {
        let terms = vec![SearchTerm::required("a"); MAX_SEARCH_TERMS + 1];
        assert!(TermSearch::new(&terms[1..]).expect("within the limit").keeps("A", None));
        assert_eq!(TermSearch::new(&terms).err().as_deref(), Some("search has 65 terms; the limit is 64"));
    }
}
