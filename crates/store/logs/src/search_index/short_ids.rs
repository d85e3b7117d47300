//! Short ids such as `3fa9c1e07b52` and `ord4821337` have too many digits for grams, and are keys as a whole.
//!
//! A searched one may also be a part of a longer word, so further keys tell which letters such words have.

use super::terms::{IndexKey, KeyKind, MIN_HEX_DIGITS};

const MIN_ID_BYTES: usize = 6;
const MAX_ID_BYTES: usize = MIN_HEX_DIGITS - 1;
const MIN_ID_DIGITS: usize = 3;
/// The longest group of digits in a UUID.
const UUID_GROUP_BYTES: usize = 12;

/// One bit for each of the letters from `a` to `z`.
type LetterSet = u32;

const HEX_LETTERS: LetterSet = 0b11_1111;

/// Returns the letters of a word in lower case that is a short id, or may contain one.
#[inline]
pub fn letters_of_ids(word: &[u8]) -> Option<LetterSet> {
    if word.len() < MIN_ID_BYTES {
        return None;
    }
    let digits = word.iter().filter(|byte| byte.is_ascii_digit()).count();
    let is_quantity = matches!(word[digits..], [] | [b'g'..=b'z'] | [b'g'..=b'z', b'a'..=b'z']);
    let add_letter =
        |set: LetterSet, byte: &u8| set | LetterSet::from(byte.is_ascii_lowercase()) << (byte.wrapping_sub(b'a') % 32);
    (digits >= MIN_ID_DIGITS && !is_quantity).then(|| word.iter().fold(0, add_letter))
}

fn key_of_id(word: &[u8]) -> Option<IndexKey> {
    (word.len() <= MAX_ID_BYTES && word.is_ascii()).then(|| IndexKey::new(KeyKind::ShortId, word))
}

/// Each key says that an id of this length with one of the letters may be there without a key of its own.
fn keys_of_hidden_ids(letters: LetterSet, len: usize) -> impl Iterator<Item = IndexKey> {
    let letters = (b'a'..=b'z').filter(move |letter| letters >> (letter - b'a') & 1 == 1);
    letters.map(move |letter| IndexKey::new(KeyKind::ShortId, &[letter, len as u8]))
}

/// Returns the key of a searched word that is a short id, and the keys that an index has if it is within another.
pub fn keys_to_look_up(word: &[u8]) -> Option<(IndexKey, impl Iterator<Item = IndexKey>)> {
    Some((key_of_id(word)?, keys_of_hidden_ids(letters_of_ids(word)?, word.len())))
}

/// For each length, the letters of the words that can contain an id of up to that length.
#[derive(Default)]
pub struct HiddenIds([LetterSet; MAX_ID_BYTES + 1]);

impl HiddenIds {
    /// Returns the key of the word itself, if it is a short id.
    #[inline]
    pub fn add_word(&mut self, word: &[u8]) -> Option<IndexKey> {
        let letters = letters_of_ids(word)?;
        self.0[MAX_ID_BYTES.min(word.len() - 1)] |= letters;
        key_of_id(word)
    }

    pub fn add_uuid(&mut self) {
        self.0[UUID_GROUP_BYTES] |= HEX_LETTERS;
    }

    pub fn add_long_hex_run(&mut self) {
        self.0[MAX_ID_BYTES] |= HEX_LETTERS;
    }

    pub fn keys(&self) -> impl Iterator<Item = IndexKey> {
        (MIN_ID_BYTES..=MAX_ID_BYTES)
            .flat_map(|len| keys_of_hidden_ids(self.0[len..].iter().fold(0, |all, own| all | own), len))
    }
}
