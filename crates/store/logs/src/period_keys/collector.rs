//! Collects the keys of a row group, and decides which names are bulk. No lookup depends on how it decides.

use super::keys::{
    BulkMarker, HEX_DIGITS, MAX_MARKED_BYTES, MAX_WORD_BYTES, MIN_NAME_BYTES, NAME_START, NO_UPPER_CASE, NameTerm,
    UNINDEXED, UUID_BYTES, UUID_TAIL_BYTES, characters_of, count_letters, is_lower_case, piece_keys, suffix_keys,
    suffix_starts, uuid_keys, visit_names, word_characters, word_key,
};
use crate::error::LogStoreError;
use crate::reader::LogPartReader;
use crate::search_index::{TextTerm, fold_case, resolve_escapes, visit_terms};
use crate::selection::LineSelection;
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64;

/// A row group with more keys for ids is not indexed.
const MAX_ID_KEYS: usize = 1 << 21;
/// A row group may have one suffix for this many raw bytes, within these bounds.
const RAW_BYTES_PER_SUFFIX: u64 = 32;
const MIN_SUFFIXES: u64 = 1 << 18;
const MAX_SUFFIXES: u64 = 1 << 20;
const RECENT_TERMS: usize = 1 << 15;

/// Returns the keys of the lines, structured metadata and stream labels of a row group. It reads the rows, so it works
/// for all versions of the format.
///
/// # Panics
/// The part has no such row group.
pub fn period_keys(reader: &LogPartReader, group: usize) -> Result<Vec<u64>, LogStoreError> {
    let max_suffixes = reader.index().groups[group].raw_bytes / RAW_BYTES_PER_SUFFIX;
    let mut collector = KeyCollector::new(max_suffixes.clamp(MIN_SUFFIXES, MAX_SUFFIXES) as usize);
    for page in reader.pages_in_groups(&LineSelection::all(), group..group + 1) {
        let page = page?;
        (0..page.len()).for_each(|row| collector.add_text(page.line(row)));
        for labels in page.metadata.iter().chain([&page.labels]) {
            labels.iter().for_each(|(_, value)| collector.add_text(value));
        }
    }
    Ok(collector.finish())
}

/// The ids of one generator have only a few forms, while other names have many.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct NameForm {
    len: usize,
    letters: usize,
    has_upper_case: bool,
    /// It has no digit and no upper case.
    is_plain: bool,
    has_several_words: bool,
}

impl NameForm {
    fn new(name: &[u8], folded: &[u8]) -> NameForm {
        let has_upper_case = name.iter().any(u8::is_ascii_uppercase);
        NameForm {
            len: folded.len().min(MAX_MARKED_BYTES),
            letters: count_letters(folded),
            has_upper_case,
            is_plain: !has_upper_case && !name.iter().any(u8::is_ascii_digit),
            has_several_words: name.iter().any(|byte| matches!(byte, b'-' | b'_')),
        }
    }

    /// Returns how many of the suffixes of a row group one form may have. The likelier it is random, the fewer.
    fn share_of(self, suffixes: usize) -> usize {
        match self {
            NameForm { is_plain: true, .. } => suffixes / 2,
            NameForm { letters: 2, .. } => suffixes / 32,
            _ => suffixes / 1024,
        }
    }
}

#[derive(Default)]
struct FormNames {
    /// As they were written. Empty if they are bulk.
    names: BTreeSet<Box<[u8]>>,
    suffixes: usize,
    characters: u64,
    is_bulk: bool,
}

pub(super) struct KeyCollector {
    forms: BTreeMap<NameForm, FormNames>,
    suffixes: usize,
    max_suffixes: usize,
    /// For each length, the characters of the words of bulk names.
    word_characters: [u64; MAX_MARKED_BYTES + 1],
    id_keys: Vec<u64>,
    pub max_id_keys: usize,
    is_unindexed: bool,
    /// Hashes of names and keys of addresses. Most of them repeat.
    recent: Vec<u64>,
    folded: Vec<u8>,
}

impl KeyCollector {
    pub fn new(max_suffixes: usize) -> KeyCollector {
        KeyCollector {
            forms: BTreeMap::new(),
            suffixes: 0,
            max_suffixes,
            word_characters: [0; MAX_MARKED_BYTES + 1],
            id_keys: Vec::new(),
            max_id_keys: MAX_ID_KEYS,
            is_unindexed: false,
            recent: vec![u64::MAX; RECENT_TERMS],
            folded: Vec::new(),
        }
    }

    pub fn add_text(&mut self, text: &str) {
        if self.is_unindexed {
            return;
        }
        let resolved = resolve_escapes(text.as_bytes());
        for text in resolved.as_deref().into_iter().chain([text.as_bytes()]) {
            visit_names(text, |term| match term {
                NameTerm::Name(name) if self.is_new(xxh3_64(&text[name.clone()])) => self.add_name(&text[name]),
                NameTerm::Address(key) if self.is_new(key) => self.id_keys.push(key),
                _ => {}
            });
        }

        if self.id_keys.len() > 2 * self.max_id_keys {
            self.id_keys.sort_unstable();
            self.id_keys.dedup();
            self.is_unindexed = self.id_keys.len() > self.max_id_keys;
        }
    }

    #[inline]
    fn is_new(&mut self, hash: u64) -> bool {
        std::mem::replace(&mut self.recent[hash as usize % RECENT_TERMS], hash) != hash
    }

    fn add_name(&mut self, name: &[u8]) {
        fold_case(name, &mut self.folded);
        if self.folded.len() < MIN_NAME_BYTES {
            return;
        }
        let form = NameForm::new(name, &self.folded);
        let known = self.forms.entry(form).or_default();
        known.characters |= characters_of(&self.folded);
        if known.is_bulk {
            return self.add_bulk_name(name, form);
        }
        if !known.names.insert(name.into()) {
            return;
        }

        let suffixes = suffix_starts(&self.folded).count();
        known.suffixes += suffixes;
        self.suffixes += suffixes;
        if known.suffixes > form.share_of(self.max_suffixes) {
            self.make_bulk(form);
        } else if self.suffixes > self.max_suffixes {
            let largest = self.forms.iter().max_by_key(|(_, known)| known.suffixes);
            self.make_bulk(largest.map_or(form, |(form, _)| *form));
        }
    }

    fn make_bulk(&mut self, form: NameForm) {
        let known = self.forms.entry(form).or_default();
        known.is_bulk = true;
        self.suffixes -= std::mem::take(&mut known.suffixes);
        std::mem::take(&mut known.names).iter().for_each(|name| self.add_name(name));
    }

    /// `self.folded` has the name.
    fn add_bulk_name(&mut self, name: &[u8], form: NameForm) {
        visit_terms(&self.folded, |term| match term {
            TextTerm::Word(word) => {
                self.word_characters[word.len().min(MAX_MARKED_BYTES)] |= word_characters(word, &self.folded);
                self.id_keys.extend(word_key(word, &self.folded));
                if word.len() > MAX_WORD_BYTES {
                    self.id_keys.extend(piece_keys(word));
                }
            }
            TextTerm::Uuid(id) => {
                self.word_characters[UUID_TAIL_BYTES] |= word_characters(HEX_DIGITS, &self.folded);
                self.id_keys.extend(uuid_keys(id));
            }
            TextTerm::HexRun(_) | TextTerm::Address(_) => {}
        });

        // Ids in base62 could contain any word, but few have a run in lower case. Such runs count as names, so a search
        // for exactly lower case can ignore these ids.
        if form.has_upper_case {
            let runs = name.split(|byte| !is_lower_case(byte));
            runs.filter(|run| run.len() >= MIN_NAME_BYTES).for_each(|run| self.add_name(run));
        }
    }

    /// Returns the keys in any order. Some may repeat.
    pub fn finish(mut self) -> Vec<u64> {
        if self.is_unindexed {
            return vec![UNINDEXED];
        }
        let mut keys = self.id_keys;
        for name in self.forms.values().flat_map(|known| &known.names) {
            fold_case(name, &mut self.folded);
            add_name_keys(&self.folded, &mut keys);
        }

        for (form, known) in self.forms.iter().filter(|(_, known)| known.is_bulk) {
            let case = if form.has_upper_case { 0 } else { NO_UPPER_CASE };
            keys.push(BulkMarker::Name.key(form.len, known.characters | case));
        }
        let words = self.word_characters.into_iter().enumerate().filter(|(_, characters)| *characters != 0);
        keys.extend(words.map(|(len, characters)| BulkMarker::Word.key(len, characters)));
        keys
    }
}

fn add_name_keys(name: &[u8], keys: &mut Vec<u64>) {
    let key_at = |start: usize| suffix_keys(&name[start..]).start() | if start == 0 { NAME_START } else { 0 };
    keys.extend(suffix_starts(name).map(key_at));
    // A UUID has the same keys as in a bulk name, so that one lookup finds it in both.
    if name.len() >= UUID_BYTES {
        visit_terms(name, |term| {
            if let TextTerm::Uuid(id) = term {
                keys.extend(uuid_keys(id));
            }
        });
    }
}
