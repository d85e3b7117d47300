//! Builds the symbol table of a remote write 2.0.

use encoding::protobuf::put_bytes;
use hashbrown::HashTable;
use std::hash::{BuildHasher, RandomState};

/// The index of a symbol in the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SymbolIndex(pub u32);

/// Unique strings. The first is empty, as the format requires.
#[derive(Debug)]
pub struct SymbolInterner {
    text: String,
    /// The end offset of each string in `text`.
    ends: Vec<usize>,
    table: HashTable<u32>,
    /// With a random seed, because clients choose the strings.
    hasher: RandomState,
}

impl SymbolInterner {
    pub const EMPTY: SymbolIndex = SymbolIndex(0);

    pub fn new() -> SymbolInterner {
        let mut symbols = SymbolInterner {
            text: String::new(),
            ends: Vec::new(),
            table: HashTable::new(),
            hasher: RandomState::new(),
        };
        symbols.intern("");
        symbols
    }

    pub fn intern(&mut self, text: &str) -> SymbolIndex {
        let SymbolInterner { text: all, ends, table, hasher } = self;
        let hash = hasher.hash_one(text);
        if let Some(at) = table.find(hash, |at| symbol_text(all, ends, *at) == text) {
            return SymbolIndex(*at);
        }
        let at = u32::try_from(ends.len()).unwrap_or(u32::MAX); // a request exceeds its size limit long before
        all.push_str(text);
        ends.push(all.len());
        table.insert_unique(hash, at, |at| hasher.hash_one(symbol_text(all, ends, *at)));
        SymbolIndex(at)
    }

    pub fn text(&self, symbol: SymbolIndex) -> &str {
        symbol_text(&self.text, &self.ends, symbol.0)
    }

    /// The approximate encoded size in bytes.
    pub fn len(&self) -> usize {
        self.text.len() + 3 * self.ends.len()
    }

    pub fn write(&self, out: &mut Vec<u8>, number: u32) {
        for at in 0..self.ends.len() as u32 {
            put_bytes(out, number, symbol_text(&self.text, &self.ends, at).as_bytes());
        }
    }
}

fn symbol_text<'t>(text: &'t str, ends: &[usize], at: u32) -> &'t str {
    let at = at as usize;
    let start = at.checked_sub(1).map_or(0, |before| ends[before]);
    &text[start..ends[at]]
}
