//! Collects the keys of a row group, and decides which names are bulk. No lookup depends on how it decides.

use super::keys::{
    BulkMarker, HAS_ALL_SYLLABLES, HAS_COLORS, HEX_DIGITS, IN_WORDY_NAME, KeyScope, MARKS_COLORS, MAX_MARKED_BYTES,
    MAX_WORD_BYTES, MIN_NAME_BYTES, NAME_START, NO_UPPER_CASE, characters_of, dotted_keys, is_like_uuid_group,
    piece_keys, suffix_keys, suffix_starts, table_key, token_key, uuid_keys, word_characters, word_key,
};
use super::stripes::Stripes;
use super::terms::{
    UUID_TAIL_BYTES, count_letters, find_dotted_numbers, find_syllables, find_uuids, fold_case, has_upper_case,
    is_lower_case, is_plain_word, names, resolve_escapes, runs, tokens, words,
};
use crate::column::dictionary::TextDictionary;
use hashbrown::HashMap;
use xxhash_rust::xxh3::xxh3_64;

/// A row group with more keys, as of random letters, is not indexed. The keys would be as large as the rows.
const MAX_KEYS: usize = 3 << 19;
/// A row group may have one suffix for this many raw bytes, within these bounds.
const RAW_BYTES_PER_SUFFIX: u64 = 32;
const MIN_SUFFIXES: u64 = 1 << 18;
const MAX_SUFFIXES: u64 = 1 << 20;
/// If bulk names have more syllables, they are mostly words, and none is kept.
const RAW_BYTES_PER_SYLLABLE: u64 = 64;
const MIN_SYLLABLES: u64 = 1 << 12;
/// One for this many raw bytes, within these bounds.
const RAW_BYTES_PER_RECENT_TERM: u64 = 256;
const MIN_RECENT_TERMS: u64 = 1 << 10;
const MAX_RECENT_TERMS: u64 = 1 << 15;
/// For reserving memory. A vector that grows is copied, while pages that stay untouched cost nothing.
const RAW_BYTES_PER_KEY: usize = 32;
/// Longer texts are added line by line, because the lines of stack traces repeat.
const MIN_DIVIDED_BYTES: usize = 256;

/// The ids of one generator have only a few forms, while other names have many.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct NameForm {
    len: u8,
    letters: u8,
    has_upper_case: bool,
    /// It has no digit and no upper case.
    is_plain: bool,
    has_several_words: bool,
}

impl NameForm {
    /// `characters` are those of `folded`.
    fn new(name: &[u8], folded: &[u8], characters: u64) -> NameForm {
        let has_upper_case = has_upper_case(name);
        let is_hexadecimal = characters & !characters_of(b"0123456789abcdef-_") == 0;
        NameForm {
            len: folded.len().min(MAX_MARKED_BYTES) as u8,
            letters: if is_hexadecimal { 0 } else { count_letters(folded) as u8 },
            has_upper_case,
            is_plain: !has_upper_case && characters & characters_of(b"0123456789") == 0,
            has_several_words: characters & characters_of(b"-_") != 0,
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
    /// As they were written, and where they are. Empty if they are bulk.
    names: TextDictionary,
    stripes: Vec<Stripes>,
    suffixes: usize,
    characters: u64,
    is_bulk: bool,
}

pub struct KeyCollector {
    scope: KeyScope,
    /// For a row group, each is a [`table_key`] followed by eight bits for its stripes.
    keys: Vec<u64>,
    pub(super) max_keys: usize,
    is_unindexed: bool,
    forms: HashMap<NameForm, FormNames>,
    suffixes: usize,
    pub(super) max_suffixes: usize,
    /// For each length, the characters of bulk names that are not in `forms`, and of words without a key of their own
    /// or within bulk names.
    name_characters: [u64; MAX_MARKED_BYTES + 1],
    word_characters: [u64; MAX_MARKED_BYTES + 1],
    /// The keys of the syllables in bulk names. `None` for a period, or if they are too many.
    syllables: Option<Vec<(u64, Stripes)>>,
    max_syllables: usize,
    /// Hashes of the lines, runs and numbers that were added. Most of them repeat. Its length is a power of two. The
    /// position of a hash tells its lowest byte, which is replaced by the stripes for which it was added.
    recent: Vec<u64>,
    folded: Vec<u8>,
}

impl KeyCollector {
    pub fn new(scope: KeyScope, raw_bytes: u64) -> KeyCollector {
        let recent = (raw_bytes / RAW_BYTES_PER_RECENT_TERM).clamp(MIN_RECENT_TERMS, MAX_RECENT_TERMS);
        KeyCollector {
            scope,
            keys: Vec::with_capacity(MAX_KEYS.min(raw_bytes as usize / RAW_BYTES_PER_KEY)),
            max_keys: MAX_KEYS,
            is_unindexed: false,
            forms: HashMap::new(),
            suffixes: 0,
            max_suffixes: (raw_bytes / RAW_BYTES_PER_SUFFIX).clamp(MIN_SUFFIXES, MAX_SUFFIXES) as usize,
            name_characters: [0; MAX_MARKED_BYTES + 1],
            word_characters: [0; MAX_MARKED_BYTES + 1],
            syllables: (scope == KeyScope::RowGroup).then(Vec::new),
            max_syllables: (raw_bytes / RAW_BYTES_PER_SYLLABLE).max(MIN_SYLLABLES) as usize,
            recent: vec![0; recent.next_power_of_two() as usize],
            folded: Vec::new(),
        }
    }

    /// No run may continue from the text into the rest of its line.
    pub fn add_text(&mut self, text: &[u8], stripes: Stripes) {
        if self.is_unindexed {
            return;
        }
        if text.len() < MIN_DIVIDED_BYTES {
            return self.add_line(text, stripes);
        }
        let mut start = 0;
        for end in memchr::memchr_iter(b'\n', text).chain([text.len()]) {
            let line = &text[start..end];
            start = end + 1;
            // A line that is one run must not pass for that run.
            if self.is_new(!xxh3_64(line), stripes) {
                self.add_line(line, stripes);
            }
        }
    }

    fn add_line(&mut self, line: &[u8], stripes: Stripes) {
        let resolved = resolve_escapes(line);
        if memchr::memchr(0x1b, resolved.as_deref().unwrap_or(line)).is_some() && self.is_new(HAS_COLORS, stripes) {
            self.add_key(HAS_COLORS, stripes);
        }
        for text in resolved.as_deref().into_iter().chain([line]) {
            for run in runs(text) {
                let run = &text[run];
                if self.is_new(xxh3_64(run), stripes) {
                    self.add_run(run, stripes);
                }
            }
        }
    }

    /// Returns false if the term with this hash was recently added for each of the stripes.
    #[inline]
    pub(super) fn is_new(&mut self, hash: u64, stripes: Stripes) -> bool {
        let position = hash as usize & (self.recent.len() - 1);
        let entry = &mut self.recent[position];
        let added = if *entry >> u8::BITS == hash >> u8::BITS { *entry as u8 } else { 0 };
        *entry = hash >> u8::BITS << u8::BITS | u64::from(added | stripes.0);
        stripes.0 & !added != 0
    }

    fn add_run(&mut self, run: &[u8], stripes: Stripes) {
        // Most runs are their own only token and name.
        if is_plain_word(run) {
            self.add_key(word_key(run), stripes);
            return self.add_name(run, stripes);
        }

        let mut folded = std::mem::take(&mut self.folded);
        fold_case(run, &mut folded);
        self.add_tokens(&folded, stripes);
        self.folded = folded;

        for name in names(run) {
            // Folding the case can make a name of four bytes longer.
            if name.len() >= MIN_NAME_BYTES - 1 {
                self.add_name(&run[name], stripes);
            }
        }
    }

    /// Adds the keys of the tokens, UUIDs and dotted numbers of a text whose case is folded.
    pub(super) fn add_tokens(&mut self, folded: &[u8], stripes: Stripes) {
        let mut uuids = find_uuids(folded).peekable();
        let mut last_uuid = 0..0;
        for token in tokens(folded) {
            while let Some((range, id)) = uuids.next_if(|(range, _)| range.start < token.end) {
                self.add_uuid(id, stripes);
                last_uuid = range;
            }
            let is_in_uuid = last_uuid.start <= token.start && token.end <= last_uuid.end;
            let token = &folded[token];
            if is_in_uuid && (token.len() == UUID_TAIL_BYTES || is_like_uuid_group(token)) {
                continue;
            }

            if let Some(key) = token_key(token) {
                self.add_key(key, stripes);
            }
            if token.contains(&b'.') {
                self.add_dotted_token(token, stripes);
            }
        }
    }

    pub(super) fn add_uuid(&mut self, id: u128, stripes: Stripes) {
        for key in uuid_keys(id) {
            self.add_key(key, stripes);
        }
    }

    fn add_dotted_token(&mut self, token: &[u8], stripes: Stripes) {
        for numbers in find_dotted_numbers(token) {
            self.add_key(*dotted_keys(&numbers, false).start(), stripes);
        }
        // Its words have no keys of their own, like those within longer words.
        for word in words(token).filter(|word| word.len() >= MIN_NAME_BYTES) {
            let word = &token[word];
            self.mark_word(word.len() + 1, characters_of(word) | IN_WORDY_NAME);
            if word.len() == MAX_WORD_BYTES {
                self.add_piece_keys(word, stripes);
            }
        }
    }

    fn add_piece_keys(&mut self, word: &[u8], stripes: Stripes) {
        for key in piece_keys(word) {
            self.add_key(key, stripes);
        }
    }

    #[inline]
    pub(super) fn add_key(&mut self, key: u64, stripes: Stripes) {
        self.keys.push(match self.scope {
            KeyScope::RowGroup => table_key(key) << u8::BITS | u64::from(stripes.0),
            KeyScope::Period => key,
        });
        if self.keys.len() > self.max_keys + self.max_keys / 4 {
            self.remove_repeated_keys();
        }
    }

    #[cold]
    fn remove_repeated_keys(&mut self) {
        self.keys.sort_unstable();
        match self.scope {
            KeyScope::RowGroup => join_stripes(&mut self.keys),
            KeyScope::Period => self.keys.dedup(),
        }
        self.is_unindexed |= self.keys.len() > self.max_keys;
        if self.is_unindexed {
            self.keys.clear();
        }
    }

    pub(super) fn mark_word(&mut self, len: usize, characters: u64) {
        self.word_characters[len.min(MAX_MARKED_BYTES)] |= characters;
    }

    /// Records bulk names without upper case.
    pub(super) fn mark_name(&mut self, len: usize, characters: u64) {
        self.name_characters[len.min(MAX_MARKED_BYTES)] |= characters | NO_UPPER_CASE;
    }

    fn add_name(&mut self, name: &[u8], stripes: Stripes) {
        fold_case(name, &mut self.folded);
        if self.folded.len() < MIN_NAME_BYTES {
            return;
        }
        let characters = characters_of(&self.folded);
        let form = NameForm::new(name, &self.folded, characters);
        let known = self.forms.entry(form).or_default();
        known.characters |= characters;
        if known.is_bulk {
            return self.add_bulk_name(name, form, characters, stripes);
        }
        let number = known.names.intern(name) as usize;
        if let Some(earlier) = known.stripes.get_mut(number) {
            *earlier = earlier.union(stripes);
            return;
        }

        known.stripes.push(stripes);
        let suffixes = self.folded.len() + 1 - MIN_NAME_BYTES;
        known.suffixes += suffixes;
        self.suffixes += suffixes;
        if known.suffixes > form.share_of(self.max_suffixes) {
            self.make_bulk(form);
        } else if self.suffixes > self.max_suffixes {
            let largest = self.forms.iter().max_by_key(|(form, known)| (known.suffixes, **form));
            self.make_bulk(largest.map_or(form, |(form, _)| *form));
        }
    }

    fn make_bulk(&mut self, form: NameForm) {
        let known = self.forms.entry(form).or_default();
        known.is_bulk = true;
        self.suffixes -= std::mem::take(&mut known.suffixes);
        let names = std::mem::take(&mut known.names);
        for (name, stripes) in names.iter().zip(std::mem::take(&mut known.stripes)) {
            self.add_name(name, stripes);
        }
    }

    fn add_bulk_word(&mut self, word: &[u8], form: NameForm, characters: u64, stripes: Stripes) {
        self.mark_word(word.len(), characters | if form.letters == 2 { IN_WORDY_NAME } else { 0 });
        if word.len() > MAX_WORD_BYTES {
            self.add_piece_keys(word, stripes);
        }
    }

    /// `self.folded` has the name, which has these `characters`.
    fn add_bulk_name(&mut self, name: &[u8], form: NameForm, characters: u64, stripes: Stripes) {
        let folded = std::mem::take(&mut self.folded);
        // Folding replaces some characters beyond ASCII with spaces.
        if !form.has_several_words && name.is_ascii() {
            self.add_bulk_word(&folded, form, characters, stripes);
        } else {
            for word in words(&folded).filter(|word| word.len() >= MIN_NAME_BYTES) {
                let word = &folded[word];
                self.add_bulk_word(word, form, characters_of(word), stripes);
            }
        }
        if form.letters == 2 {
            self.add_syllables(&folded, stripes);
        }
        // The first word of a UUID has no key. The marker of its last word stands for it.
        if form.has_several_words && find_uuids(&folded).next().is_some() {
            self.mark_word(UUID_TAIL_BYTES, word_characters(HEX_DIGITS, &folded));
        }
        self.folded = folded;

        // Ids in base62 could contain any word, but few have a run in lower case. Such runs count as names, so a search
        // for exactly lower case can ignore these ids.
        if form.has_upper_case {
            for run in name.split(|byte| !is_lower_case(byte)).filter(|run| run.len() >= MIN_NAME_BYTES) {
                self.add_name(run, stripes);
            }
        }
    }

    fn add_syllables(&mut self, folded: &[u8], stripes: Stripes) {
        let Some(syllables) = &mut self.syllables else { return };
        syllables.extend(find_syllables(folded).map(|syllable| (*suffix_keys(syllable).start(), stripes)));
        if syllables.len() > self.max_syllables {
            self.syllables = None;
        }
    }

    /// Returns the distinct keys in ascending order, or `None` if they are too many.
    pub fn finish(mut self) -> Option<Vec<u64>> {
        if self.scope == KeyScope::RowGroup {
            self.add_key(MARKS_COLORS, Stripes::ALL);
        }
        let has_wordy_bulk = self.forms.iter().any(|(form, known)| known.is_bulk && form.letters == 2);
        if has_wordy_bulk && let Some(syllables) = self.syllables.take() {
            self.add_key(HAS_ALL_SYLLABLES, Stripes::ALL);
            for (key, stripes) in syllables {
                self.add_key(key, stripes);
            }
        }

        for (form, known) in std::mem::take(&mut self.forms) {
            for (name, stripes) in known.names.iter().zip(known.stripes) {
                self.add_suffixes(name, stripes);
            }
            if known.is_bulk {
                let case = if form.has_upper_case { 0 } else { NO_UPPER_CASE };
                self.add_key(BulkMarker::Name.key(form.len.into(), known.characters | case), Stripes::ALL);
            }
        }
        for (marker, by_length) in [(BulkMarker::Name, self.name_characters), (BulkMarker::Word, self.word_characters)]
        {
            for (len, characters) in by_length.into_iter().enumerate().filter(|(_, characters)| *characters != 0) {
                self.add_key(marker.key(len, characters), Stripes::ALL);
            }
        }

        self.remove_repeated_keys();
        if self.is_unindexed { None } else { Some(self.keys) }
    }

    fn add_suffixes(&mut self, name: &[u8], stripes: Stripes) {
        let mut folded = std::mem::take(&mut self.folded);
        fold_case(name, &mut folded);
        for start in suffix_starts(&folded) {
            // A row group's table keeps no more of a suffix.
            let end = if self.scope == KeyScope::RowGroup { start + MIN_NAME_BYTES } else { folded.len() };
            let key = suffix_keys(&folded[start..end]).start() | if start == 0 { NAME_START } else { 0 };
            self.add_key(key, stripes);
        }
        self.folded = folded;
    }
}

/// Replaces sorted entries that have the same key with one that has all their stripes.
pub fn join_stripes(entries: &mut Vec<u64>) {
    entries.dedup_by(|later, earlier| {
        let is_same_key = *later >> u8::BITS == *earlier >> u8::BITS;
        if is_same_key {
            *earlier |= *later;
        }
        is_same_key
    });
}
