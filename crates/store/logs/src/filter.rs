//! A filter of the words and ids in the lines of a row group. It has false positives but no false negatives.
//!
//! A search text is looked up only by words and ids that a matching line must contain as a whole. A *word* is a maximal
//! run of letters, digits, `_` and bytes above 127. The filter has only words without digits and with a letter beyond
//! `f`, because numbers, times, addresses and ids cannot contain these. A word of the search text counts only if the
//! search text continues on both sides of it. Slots begin and end between words or next to a digit, so each such word
//! of a line is whole in some stored text.
//!
//! Ids (`8-4-4-4-12` lower-case hexadecimal digits) are added wherever they occur in a line, also within longer words.
//! Ids in texts have other keys than those in the id pool, so that a reader knows where to look.

use crate::column::form::parse_uuid;
use codecs::fuse::{self, FilterLayout};
use hashbrown::HashSet;
use std::convert::Infallible;
use xxhash_rust::xxh3::xxh3_64;

/// Hashes of the words and ids in a row group.
#[derive(Default)]
pub struct FilterKeys {
    keys: Vec<u64>,
    words: HashSet<u64>,
}

impl FilterKeys {
    pub fn clear(&mut self) {
        self.keys.clear();
        self.words.clear();
    }

    pub fn add_id(&mut self, id: u128) {
        self.keys.push(hash_id(id));
    }

    /// Adds all words and ids in a text.
    pub fn add_text(&mut self, text: &[u8]) {
        let mut start = 0;
        while start < text.len() {
            let mut flags = 0u8;
            let mut end = start;
            while end < text.len() {
                let kind = BYTE_KINDS[usize::from(text[end])];
                if kind == SEPARATOR {
                    break;
                }
                flags |= kind;
                end += 1;
            }
            if end - start >= MIN_WORD_BYTES && flags & DIGIT == 0 && flags & OTHER_LETTER != 0 {
                self.words.insert(xxh3_64(&text[start..end]));
            }
            start = end + 1;
        }
        if text.len() >= 36 {
            for_each_id(text, |id| self.words.extend(text_id_keys(id)));
        }
    }
}

const MIN_WORD_BYTES: usize = 3;

const SEPARATOR: u8 = 0;
const HEX_LETTER: u8 = 1;
const DIGIT: u8 = 2;
const OTHER_LETTER: u8 = 4;
const BYTE_KINDS: [u8; 256] = {
    let mut kinds = [SEPARATOR; 256];
    let mut byte = 0;
    while byte < 256 {
        kinds[byte] = match byte as u8 {
            b'0'..=b'9' => DIGIT,
            b'a'..=b'f' | b'A'..=b'F' => HEX_LETTER,
            b'g'..=b'z' | b'G'..=b'Z' | b'_' | 128.. => OTHER_LETTER,
            _ => SEPARATOR,
        };
        byte += 1;
    }
    kinds
};

/// Returns whether a byte belongs to a word.
pub fn is_word_byte(byte: u8) -> bool {
    BYTE_KINDS[usize::from(byte)] != SEPARATOR
}

fn hash_id(id: u128) -> u64 {
    xxh3_64(&id.to_le_bytes())
}

/// Finds ids by their dashes.
fn for_each_id(text: &[u8], mut found: impl FnMut(u128)) {
    for dash in memchr::memchr_iter(b'-', text) {
        let Some(start) = dash.checked_sub(8) else { continue };
        let Some(window) = text.get(start..start + 36) else { return };
        if window[13] == b'-'
            && window[18] == b'-'
            && let Some(id) = parse_uuid(window)
        {
            found(id);
        }
    }
}

/// Words and ids that a matching line must contain. Empty if there are none.
#[derive(Default, Debug, Clone)]
pub struct FilterProbes {
    words: Vec<u64>,
    ids: Vec<u128>,
}

/// Result of looking up a search text.
#[derive(Debug, PartialEq)]
pub enum FilterVerdict {
    /// No line contains the text.
    Absent,
    /// Matching lines have this id in the pool, not in a text.
    OnlyInPool(u128),
    Possible,
}

impl FilterProbes {
    /// Adds the words and ids that every line with this text contains.
    pub fn add(&mut self, needle: &[u8]) {
        let mut start = 0;
        while start < needle.len() {
            let len = needle[start..].iter().position(|b| !is_word_byte(*b));
            let end = len.map_or(needle.len(), |len| start + len);
            let flags = needle[start..end].iter().fold(0, |all, b| all | BYTE_KINDS[usize::from(*b)]);
            let inner = start > 0 && end < needle.len();
            if inner && end - start >= MIN_WORD_BYTES && flags & DIGIT == 0 && flags & OTHER_LETTER != 0 {
                self.words.push(xxh3_64(&needle[start..end]));
            }
            start = end + 1;
        }
        for_each_id(needle, |id| self.ids.push(id));
    }

    /// Returns probes for an id in the pool, whether it is in a line or in structured metadata.
    pub fn for_pooled_id(id: u128) -> FilterProbes {
        FilterProbes { words: vec![hash_id(id)], ids: Vec::new() }
    }

    pub fn is_empty(&self) -> bool {
        self.words.is_empty() && self.ids.is_empty()
    }

    /// Looks up all words and ids. A malformed or missing filter contains everything.
    pub fn look_up(&self, filter: &[u8]) -> FilterVerdict {
        let Some(layout) = FilterLayout::new(filter) else { return FilterVerdict::Possible };
        let Ok(verdict) = self.look_up_with(|key| Ok::<_, Infallible>(layout.probe(key).matches(filter, 0)));
        verdict
    }

    /// Like `look_up`, with a function that tells whether the filter may contain a key.
    pub fn look_up_with<E>(&self, mut may_contain: impl FnMut(u64) -> Result<bool, E>) -> Result<FilterVerdict, E> {
        let mut may_contain_all = |keys: &[u64]| keys.iter().try_fold(true, |all, key| Ok(all && may_contain(*key)?));
        if !may_contain_all(&self.words)? {
            return Ok(FilterVerdict::Absent);
        }
        let mut verdict = FilterVerdict::Possible;
        for id in &self.ids {
            if may_contain_all(&text_id_keys(*id))? {
                continue;
            }
            if !may_contain_all(&[hash_id(*id)])? {
                return Ok(FilterVerdict::Absent);
            }
            verdict = FilterVerdict::OnlyInPool(*id);
        }
        Ok(verdict)
    }
}

/// Ids in texts have three keys each, to make false positives rare: these are few ids, and mistaking a pooled id for
/// one in a text makes a reader search the whole row group.
fn text_id_keys(id: u128) -> [u64; 3] {
    let hash = hash_id(id);
    [!hash, hash.rotate_left(21), !hash.rotate_left(42)]
}

/// See [`fuse::build_filter`].
pub fn build_filter(keys: &mut FilterKeys) -> Option<Vec<u8>> {
    keys.keys.extend(keys.words.drain());
    fuse::build_filter(&mut keys.keys)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filter(texts: &[&str], pool: &[u128]) -> Vec<u8> {
        let mut keys = FilterKeys::default();
        texts.iter().for_each(|text| keys.add_text(text.as_bytes()));
        pool.iter().for_each(|id| keys.add_id(*id));
        build_filter(&mut keys).expect("has words")
    }

    fn look_up(filter: &[u8], needle: &str) -> FilterVerdict {
        let mut probes = FilterProbes::default();
        probes.add(needle.as_bytes());
        probes.look_up(filter)
    }

    #[test]
    fn filters_have_no_false_negatives_and_few_false_positives() {
        let words: Vec<String> = (0..20_000u32)
            .map(|n| (0..5).map(|at| char::from(b'g' + (n / 17u32.pow(at) % 17) as u8)).collect::<String>() + "_x")
            .collect();
        let texts: Vec<&str> = words.iter().map(String::as_str).collect();
        let filter = filter(&texts, &[]);
        for word in &words {
            assert_eq!(look_up(&filter, &format!(" {word} ")), FilterVerdict::Possible, "{word}");
        }
        let absent = |n: &usize| look_up(&filter, &format!(" absent_{}y ", "z".repeat(*n))) == FilterVerdict::Absent;
        assert!((0..1000).filter(absent).count() > 970);
    }

    #[test]
    fn only_whole_words_and_ids_are_looked_up() {
        for (needle, words, ids) in [
            ("timeout", 0, 0),
            (" timeout ", 1, 0),
            ("a timeout", 0, 0),
            (" 404 ", 0, 0),
            (" deadbeef ", 0, 0),
            (" worker14 ", 0, 0),
            ("x request finished y", 2, 0),
            ("4abf32a3-ba90-483a-a3a9-64828d31284f", 0, 1),
            ("id=4abf32a3-ba90-483a-a3a9-64828d31284f0", 0, 1),
            ("4ABF32A3-ba90-483a-a3a9-64828d31284f", 0, 0),
        ] {
            let mut probes = FilterProbes::default();
            probes.add(needle.as_bytes());
            assert_eq!((probes.words.len(), probes.ids.len()), (words, ids), "{needle}");
        }
    }

    #[test]
    fn pooled_ids_differ_from_ids_in_texts() {
        let id = |text: &str| parse_uuid(text.as_bytes()).expect("an id");
        let text = "4abf32a3-ba90-483a-a3a9-64828d31284f";
        let pooled = "5abf32a3-ba90-483a-a3a9-64828d31284f";
        let filter = filter(&["path/4abf32a3-ba90-483a-a3a9-64828d31284f.txt"], &[id(pooled)]);
        assert_eq!(look_up(&filter, text), FilterVerdict::Possible);
        assert_eq!(look_up(&filter, pooled), FilterVerdict::OnlyInPool(id(pooled)));
        assert_eq!(look_up(&filter, "6abf32a3-ba90-483a-a3a9-64828d31284f"), FilterVerdict::Absent);
        assert_eq!(look_up(&filter[..10], "6abf32a3-ba90-483a-a3a9-64828d31284f"), FilterVerdict::Possible);
    }
}
