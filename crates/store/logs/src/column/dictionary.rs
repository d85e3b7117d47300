//! Assigns numbers to the distinct texts of a column.

use super::text_arena::TextArena;
use crate::short_text::{MAX_PACKED_BYTES, are_equal, pack_range};
use hashbrown::DefaultHashBuilder;
use std::hash::BuildHasher;
use std::ops::Range;

/// No key of a short text has this bit.
const LONG_TEXT_KEY: u128 = 1 << 127;
/// Most columns have a few dozen values, which then seldom collide.
const MIN_TABLE_LEN: usize = 256;

/// Distinct texts, numbered in order of their first use.
#[derive(Default)]
pub struct TextDictionary {
    texts: TextArena,
    /// For each text, [`pack_range`] if it is short, as most are. Otherwise its hash and [`LONG_TEXT_KEY`].
    keys: Vec<u128>,
    /// Open-addressing hash table: number + 1 of a text, or 0 if free. Its length is a power of two, and at most half
    /// of it is used.
    table: Vec<u32>,
    hasher: DefaultHashBuilder,
}

impl TextDictionary {
    pub fn clear(&mut self) {
        self.texts.clear();
        self.keys.clear();
        self.table.fill(0);
    }

    pub fn len(&self) -> usize {
        self.texts.len()
    }

    pub fn text_bytes(&self) -> usize {
        self.texts.text_bytes()
    }

    #[inline]
    pub fn get(&self, number: u32) -> &[u8] {
        self.texts.get(number as usize)
    }

    pub fn iter(&self) -> impl Iterator<Item = &[u8]> + Clone {
        self.texts.iter()
    }

    /// Returns the number of a text. Adds the text if it is new.
    pub fn intern(&mut self, text: &[u8]) -> u32 {
        self.intern_range(text, 0..text.len())
    }

    /// Like `intern` for `raw[range]`, but faster if more bytes follow it.
    #[inline(always)]
    pub fn intern_range(&mut self, raw: &[u8], range: Range<usize>) -> u32 {
        let text = &raw[range.clone()];
        let is_short = text.len() <= MAX_PACKED_BYTES;
        let key = if is_short { pack_range(raw, range) } else { self.long_key(text) };

        let mask = self.table.len().wrapping_sub(1);
        let mut at = self.hasher.hash_one(key) as usize;
        while let Some(number) = self.table.get(at & mask).and_then(|entry| entry.checked_sub(1)) {
            if self.keys[number as usize] == key && (is_short || are_equal(self.get(number), text)) {
                return number;
            }
            at = at.wrapping_add(1);
        }
        self.add(at & mask, key, text)
    }

    #[inline(never)]
    fn long_key(&self, text: &[u8]) -> u128 {
        LONG_TEXT_KEY | u128::from(self.hasher.hash_one(text))
    }

    /// `free` is where the search for the key has ended.
    #[inline(never)]
    fn add(&mut self, free: usize, key: u128, text: &[u8]) -> u32 {
        let number = self.texts.len() as u32;
        self.texts.push(text);
        self.keys.push(key);
        if self.table.len() < self.keys.len() * 2 {
            self.grow();
        } else {
            self.table[free] = number + 1;
        }
        number
    }

    fn grow(&mut self) {
        let len = (self.table.len() * 2).max(MIN_TABLE_LEN);
        self.table.clear();
        self.table.resize(len, 0);
        for (number, key) in self.keys.iter().enumerate() {
            let mut at = self.hasher.hash_one(key) as usize & (len - 1);
            while self.table[at] != 0 {
                at = (at + 1) & (len - 1);
            }
            self.table[at] = number as u32 + 1;
        }
    }
}

/// Returns the codes with the most frequent first, and the position of each code in that order.
pub fn rank_by_frequency(counts: &[u32]) -> (Vec<u32>, Vec<i64>) {
    let mut order: Vec<u32> = (0..counts.len() as u32).collect();
    order.sort_by_key(|code| std::cmp::Reverse(counts[*code as usize]));
    let mut ranks = vec![0; counts.len()];
    order.iter().zip(0..).for_each(|(code, rank)| ranks[*code as usize] = rank);
    (order, ranks)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_texts_have_one_number() {
        let mut dictionary = TextDictionary::default();
        let texts: Vec<String> = (0..3000).map(|n| format!("{:0>1$}", n % 1000, (n % 23) as usize)).collect();
        let numbers: Vec<u32> = texts.iter().map(|text| dictionary.intern(text.as_bytes())).collect();
        for (text, number) in texts.iter().zip(&numbers) {
            assert_eq!(dictionary.get(*number), text.as_bytes());
            assert_eq!(dictionary.intern(text.as_bytes()), *number);
        }
        dictionary.clear();
        assert_eq!(dictionary.intern(b""), 0);
        assert_eq!(dictionary.intern(b"x"), 1);
        assert_eq!(dictionary.len(), 2);
    }

    #[test]
    fn the_bytes_behind_a_text_do_not_count() {
        for raw in [[0; 40], std::array::from_fn(|at| 255 - at as u8)] {
            let mut dictionary = TextDictionary::default();
            for len in 0..raw.len() {
                assert_eq!(dictionary.intern_range(&raw, 0..len), len as u32);
                assert_eq!(dictionary.intern(&raw[..len]), len as u32);
            }
        }
    }
}
