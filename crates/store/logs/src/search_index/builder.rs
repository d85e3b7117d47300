//! Collects the keys of a row group.

use super::short_ids::HiddenIds;
use super::stripe_of;
use super::terms::{
    ANY_STRIPE, GRAM_BYTES, HEX_PIECE_DIGITS, IndexContents, IndexKey, KeyKind, MAX_HEX_DIGITS, RANDOM_WORD_STRIDE,
    TextTerm, fold_case, is_random_word, visit_terms,
};
use crate::column::form::{inner_address_text, parse_hex32};
use block::codecs::fuse;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// A row group with more keys, as of random letters, gets no index. It would be as large as the rows.
const MAX_KEYS: usize = 1 << 20;
/// A key that is in more stripes is stored once, for any stripe.
const MAX_STRIPES_PER_KEY: usize = 2;
const RECENT_TEXTS: usize = 1 << 14;
/// Longer texts are added line by line, because the lines of stack traces repeat.
const MIN_DIVIDED_BYTES: usize = 256;

pub struct SearchIndexBuilder {
    pages: usize,
    /// With their stripes.
    keys: Vec<u64>,
    /// They are left out if the other keys leave no room for them.
    short_ids: Vec<u64>,
    hidden_ids: HiddenIds,
    contents: IndexContents,
    has_too_many_keys: bool,
    /// Hashes of lines, words and keys that were added for a stripe. Most of them repeat.
    recent: Vec<u64>,
    folded: Vec<u8>,
}

impl SearchIndexBuilder {
    pub fn new(pages: usize) -> SearchIndexBuilder {
        SearchIndexBuilder {
            pages,
            keys: Vec::new(),
            short_ids: Vec::new(),
            hidden_ids: HiddenIds::default(),
            contents: IndexContents::default(),
            has_too_many_keys: false,
            recent: vec![0; RECENT_TEXTS],
            folded: Vec::new(),
        }
    }

    /// `has_hex_runs`: some are written without dashes.
    pub fn add_pool(&mut self, ids: &[u128], has_hex_runs: bool) {
        ids.iter().for_each(|id| self.add_key(IndexKey::of_pooled_id(*id), ANY_STRIPE));
        if !ids.is_empty() {
            self.hidden_ids.add_uuid();
        }
        if has_hex_runs {
            self.hidden_ids.add_long_hex_run();
            self.contents.longest_hex_run = MAX_HEX_DIGITS as u8;
        }
    }

    /// Adds a text of one page, or of any. No letter, digit, dash or full stop may touch it in its line.
    pub fn add_text(&mut self, text: &[u8], page: Option<usize>) {
        if text.len() < GRAM_BYTES || self.has_too_many_keys {
            return;
        }
        let stripe = page.map_or(ANY_STRIPE, |page| stripe_of(page, self.pages));
        let divided = if text.len() >= MIN_DIVIDED_BYTES { text } else { &[] };
        let mut start = 0;
        for end in memchr::memchr_iter(b'\n', divided).chain([text.len()]) {
            let line = &text[start..end];
            start = end + 1;
            if self.is_new(xxh3_64_with_seed(line, !(stripe as u64))) {
                self.add_terms(line, stripe);
                resolve_escapes(line).into_iter().for_each(|resolved| self.add_terms(&resolved, stripe));
            }
        }
    }

    /// Like `add_text` for the text of an IPv4 address.
    pub fn add_address(&mut self, address: i64, page: usize) {
        let stripe = stripe_of(page, self.pages);
        if self.is_new(xxh3_64_with_seed(&address.to_le_bytes(), (stripe as u64 + 1) << 32)) {
            let (text, len) = inner_address_text(address);
            self.add_key(IndexKey::new(KeyKind::Address, &text[..len]), stripe);
        }
    }

    #[inline]
    fn is_new(&mut self, hash: u64) -> bool {
        std::mem::replace(&mut self.recent[(hash >> 32) as usize % RECENT_TEXTS], hash) != hash
    }

    fn add_terms(&mut self, text: &[u8], stripe: usize) {
        let mut folded = std::mem::take(&mut self.folded);
        fold_case(text, &mut folded);
        visit_terms(&folded, |term| match term {
            TextTerm::Word(word) => self.add_word(word, stripe),
            TextTerm::HexRun(run) => self.add_hex_run(&folded[run], stripe),
            TextTerm::Uuid(id) => self.add_id(id, stripe),
            TextTerm::Address(address) => self.add_key(IndexKey::new(KeyKind::Address, address), stripe),
        });
        self.folded = folded;
    }

    fn add_word(&mut self, word: &[u8], stripe: usize) {
        if !self.is_new(xxh3_64_with_seed(word, stripe as u64)) {
            return;
        }
        let id = self.hidden_ids.add_word(word).filter(|_| self.short_ids.len() < MAX_KEYS);
        self.short_ids.extend(id.map(|key| key.hash | stripe as u64));
        if word.iter().all(|byte| *byte <= b'f') {
            return;
        }

        let (kind, stride) = if is_random_word(word) {
            self.add_key(IndexKey::new(KeyKind::RandomWord, &[]), stripe);
            (KeyKind::RandomGram, RANDOM_WORD_STRIDE)
        } else {
            (KeyKind::Gram, 1)
        };
        for key in word.windows(GRAM_BYTES).step_by(stride).filter_map(|gram| IndexKey::of_gram(kind, gram)) {
            self.add_key(key, stripe);
        }
    }

    fn add_hex_run(&mut self, run: &[u8], stripe: usize) {
        if run.len() > MAX_HEX_DIGITS {
            let pieces = run.chunks_exact(HEX_PIECE_DIGITS);
            return pieces.for_each(|piece| self.add_key(IndexKey::new(KeyKind::HexPiece, piece), stripe));
        }
        self.contents.longest_hex_run = self.contents.longest_hex_run.max(run.len() as u8);
        match parse_hex32(run) {
            Some(id) => self.add_id(id, stripe),
            None => self.add_key(IndexKey::new(KeyKind::HexRun, run), stripe),
        }
    }

    fn add_id(&mut self, id: u128, stripe: usize) {
        self.hidden_ids.add_uuid();
        let [low, high] = IndexKey::of_id_halves(id);
        self.add_key(low, ANY_STRIPE);
        self.add_key(high, stripe);
    }

    #[inline]
    fn add_key(&mut self, key: IndexKey, stripe: usize) {
        self.contents.kinds |= 1 << key.kind as u8;
        self.keys.push(key.hash | stripe as u64);
        if self.keys.len() == 2 * MAX_KEYS {
            self.merge_keys();
        }
    }

    fn merge_keys(&mut self) {
        merge_stripes(&mut self.keys);
        self.has_too_many_keys |= self.keys.len() > MAX_KEYS;
        if self.has_too_many_keys {
            self.keys.clear();
        }
    }

    /// Returns the filter, unless there are no keys or too many.
    pub fn finish(mut self) -> Option<(Vec<u8>, IndexContents)> {
        self.merge_keys();
        if !self.has_too_many_keys && self.keys.len() + self.short_ids.len() < MAX_KEYS {
            self.contents.kinds |= 1 << KeyKind::ShortId as u8;
            self.short_ids.extend(self.hidden_ids.keys().map(|key| key.hash | ANY_STRIPE as u64));
            merge_stripes(&mut self.short_ids);
            self.keys.extend(self.short_ids);
            // This sort merges the two sorted runs.
            self.keys.sort();
        }
        Some((fuse::build_filter(&mut self.keys)?, self.contents))
    }
}

/// Sorts keys, removes repeated ones, and replaces those that are in many stripes.
fn merge_stripes(keys: &mut Vec<u64>) {
    keys.sort_unstable();
    keys.dedup();
    for same in keys.chunk_by_mut(|a, b| a >> 4 == b >> 4) {
        let anywhere = same[0] | ANY_STRIPE as u64;
        if same.len() > MAX_STRIPES_PER_KEY || same.last() == Some(&anywhere) {
            same.fill(anywhere);
        }
    }
    keys.dedup();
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
