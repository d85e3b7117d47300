//! Columns that hold each distinct value once.

use hashbrown::{DefaultHashBuilder, HashTable};
use std::hash::BuildHasher;
use std::sync::LazyLock;

/// Byte strings, one after the other.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PackedValues {
    pub bytes: Vec<u8>,
    /// The end of each value in `bytes`.
    pub ends: Vec<usize>,
}

impl PackedValues {
    pub fn len(&self) -> usize {
        self.ends.len()
    }

    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    #[inline]
    pub fn get(&self, code: u32) -> &[u8] {
        let start = code.checked_sub(1).map_or(0, |before| self.ends[before as usize]);
        &self.bytes[start..self.ends[code as usize]]
    }

    /// Distributors replace invalid UTF-8. Should a value have any, its text is empty.
    pub fn text(&self, code: u32) -> &str {
        std::str::from_utf8(self.get(code)).unwrap_or_default()
    }

    pub fn iter(&self) -> impl ExactSizeIterator<Item = &[u8]> + Clone {
        (0..self.len() as u32).map(|code| self.get(code))
    }

    /// Returns the code of the new value.
    pub fn push(&mut self, value: &[u8]) -> u32 {
        self.bytes.extend_from_slice(value);
        self.ends.push(self.bytes.len());
        self.ends.len() as u32 - 1
    }
}

/// The values are distinct, and some row has each of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DictionaryColumn {
    pub values: PackedValues,
    /// For each row, the position of its value.
    pub codes: Vec<u32>,
}

impl DictionaryColumn {
    pub fn bytes_at(&self, row: usize) -> &[u8] {
        self.values.get(self.codes[row])
    }

    pub fn text_at(&self, row: usize) -> &str {
        self.values.text(self.codes[row])
    }
}

/// Gives distinct values consecutive codes.
#[derive(Debug, Default)]
pub struct DictionaryBuilder {
    values: PackedValues,
    codes: HashTable<u32>,
    /// Neighbouring rows often have the same value.
    last_code: Option<u32>,
}

impl DictionaryBuilder {
    #[inline]
    pub fn intern(&mut self, value: &[u8]) -> u32 {
        let repeated = self.last_code.filter(|code| is_equal(self.values.get(*code), value));
        repeated.unwrap_or_else(|| self.find_or_add(value))
    }

    fn find_or_add(&mut self, value: &[u8]) -> u32 {
        let DictionaryBuilder { values, codes, last_code } = self;
        let hash = hash_value(value);
        let code = codes.find(hash, |code| is_equal(values.get(*code), value)).copied().unwrap_or_else(|| {
            let code = values.push(value);
            codes.insert_unique(hash, code, |code| hash_value(values.get(*code)));
            code
        });
        *last_code.insert(code)
    }

    pub fn values(&self) -> &PackedValues {
        &self.values
    }

    pub fn finish(self) -> PackedValues {
        self.values
    }
}

/// Most texts of a span are empty. `memcmp` with AVX-512 takes hundreds of cycles for their dangling pointers.
#[inline]
fn is_equal(a: &[u8], b: &[u8]) -> bool {
    a.len() == b.len() && (a.is_empty() || a == b)
}

/// Its key is random, so that a sender cannot choose values that collide.
fn hash_value(value: &[u8]) -> u64 {
    static HASHER: LazyLock<DefaultHashBuilder> = LazyLock::new(DefaultHashBuilder::default);
    HASHER.hash_one(value)
}
