//! Looks up texts in the filter of words and ids that older releases wrote for each row group.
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
use xxhash_rust::xxh3::xxh3_64;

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
fn is_word_byte(byte: u8) -> bool {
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

    pub fn is_empty(&self) -> bool {
        self.words.is_empty() && self.ids.is_empty()
    }

    /// Looks up all words and ids.
    pub fn look_up<E>(&self, mut may_contain: impl FnMut(u64) -> Result<bool, E>) -> Result<FilterVerdict, E> {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_words_and_ids_are_looked_up() {
        let uuid = "fa54e93b-85f4-4f0d-8e46-45530f6a2392";
        let id = parse_uuid(uuid.as_bytes()).expect("an id");
        for (needle, keys, verdict) in [
            ("a missing word", vec![], FilterVerdict::Absent),
            ("a known word", vec![xxh3_64(b"known")], FilterVerdict::Possible),
            ("missing w0rd face it", vec![], FilterVerdict::Possible),
            (uuid, vec![], FilterVerdict::Absent),
            (uuid, vec![hash_id(id)], FilterVerdict::OnlyInPool(id)),
            (uuid, text_id_keys(id).into(), FilterVerdict::Possible),
        ] {
            let mut probes = FilterProbes::default();
            probes.add(needle.as_bytes());
            assert_eq!(probes.look_up(|key| Ok::<_, ()>(keys.contains(&key))), Ok(verdict), "{needle}");
        }
    }
}
