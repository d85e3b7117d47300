//! Assigns numbers to the distinct texts of a column.

use super::text_arena::TextArena;
use crate::short_text::are_equal;
use xxhash_rust::xxh3::xxh3_64;

/// Distinct texts, numbered in order of their first use.
#[derive(Default)]
pub struct TextDictionary {
    texts: TextArena,
    hashes: Vec<u32>,
    /// Open-addressing hash table: number + 1 of a text, or 0 if free. Its length is a power of two, and at most half
    /// of it is used.
    table: Vec<u32>,
    last_number: u32,
}

impl TextDictionary {
    pub fn clear(&mut self) {
        self.texts.clear();
        self.hashes.clear();
        self.table.iter_mut().for_each(|position| *position = 0);
        self.last_number = 0;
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
    #[inline(always)]
    pub fn intern(&mut self, text: &[u8]) -> u32 {
        if (self.last_number as usize) < self.texts.len() && are_equal(self.get(self.last_number), text) {
            return self.last_number;
        }
        self.look_up(text)
    }

    fn look_up(&mut self, text: &[u8]) -> u32 {
        if self.table.len() < self.texts.len() * 2 + 16 {
            self.grow();
        }
        let hash = xxh3_64(text) as u32;
        let mask = self.table.len() - 1;
        let mut at = hash as usize & mask;
        loop {
            match self.table[at] {
                0 => break,
                number => {
                    let number = number - 1;
                    if self.hashes[number as usize] == hash && are_equal(self.get(number), text) {
                        self.last_number = number;
                        return number;
                    }
                }
            }
            at = (at + 1) & mask;
        }
        let number = self.texts.len() as u32;
        self.table[at] = number + 1;
        self.texts.push(text);
        self.hashes.push(hash);
        self.last_number = number;
        number
    }

    fn grow(&mut self) {
        let len = (self.table.len() * 2).max(64);
        self.table.clear();
        self.table.resize(len, 0);
        for (number, hash) in self.hashes.iter().enumerate() {
            let mut at = *hash as usize & (len - 1);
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
}
