//! Label names and values, each stored once for all series of a head.

use crate::slot_table::SlotTable;
use hashbrown::{HashMap, HashTable};
use xxhash_rust::xxh3::xxh3_64;

const NO_OWNER: u32 = u32::MAX;

/// Assigns numbers to texts, with reference counts. A number is reused once nothing refers to its text.
///
/// The memory of a text counts for one of the tenants that use it, its owner. When the owner drops a reference, it may
/// have had no other one, so the text has no owner until a tenant acquires or adopts it.
#[derive(Default)]
pub struct SymbolTable {
    table: HashTable<u32>,
    entries: SlotTable<SymbolEntry>,
    /// By owner.
    owned_bytes: HashMap<u32, usize>,
    total_bytes: usize,
}

#[derive(Default)]
struct SymbolEntry {
    text: Box<str>,
    references: u32,
    owner: u32,
}

/// Estimates the memory of a text: the allocator rounds up its size, and the hash table is partly empty.
pub fn symbol_bytes(text: &str) -> usize {
    text.len() + 12 + size_of::<SymbolEntry>() + 8
}

impl SymbolTable {
    /// Returns the number of a text and adds a reference to it.
    pub fn acquire(&mut self, text: &str, tenant: u32) -> u32 {
        let hash = xxh3_64(text.as_bytes());
        if let Some(&found) = self.table.find(hash, |&at| *self.entries[at].text == *text) {
            self.entries[found].references += 1;
            self.adopt(found, tenant);
            return found;
        }

        let at = self.entries.insert(SymbolEntry { text: text.into(), references: 1, owner: tenant });
        self.total_bytes += symbol_bytes(text);
        *self.owned_bytes.entry(tenant).or_default() += symbol_bytes(text);
        let entries = &self.entries;
        self.table.insert_unique(hash, at, |&at| xxh3_64(entries[at].text.as_bytes()));
        at
    }

    /// Removes a reference.
    pub fn release(&mut self, at: u32, tenant: u32) {
        let symbol = &mut self.entries[at];
        symbol.references -= 1;
        if symbol.references > 0 {
            if symbol.owner == tenant {
                self.change_owner(at, NO_OWNER);
            }
            return;
        }

        let SymbolEntry { text, owner, .. } = self.entries.remove(at);
        self.total_bytes -= symbol_bytes(&text);
        *self.owned_bytes.entry(owner).or_default() -= symbol_bytes(&text);
        if let Ok(found) = self.table.find_entry(xxh3_64(text.as_bytes()), |&other| other == at) {
            found.remove();
        }
    }

    /// Gives a text without an owner to a tenant that uses it.
    pub fn adopt(&mut self, at: u32, tenant: u32) {
        if self.entries[at].owner == NO_OWNER {
            self.change_owner(at, tenant);
        }
    }

    fn change_owner(&mut self, at: u32, owner: u32) {
        let symbol = &mut self.entries[at];
        let bytes = symbol_bytes(&symbol.text);
        *self.owned_bytes.entry(symbol.owner).or_default() -= bytes;
        *self.owned_bytes.entry(owner).or_default() += bytes;
        symbol.owner = owner;
    }

    /// Returns the number of a text, if any series uses it.
    pub fn find(&self, text: &str) -> Option<u32> {
        self.table.find(xxh3_64(text.as_bytes()), |&at| *self.entries[at].text == *text).copied()
    }

    #[inline]
    pub fn text(&self, at: u32) -> &str {
        &self.entries[at].text
    }

    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Frees the room of texts that are gone.
    pub fn shrink(&mut self) {
        self.entries.shrink();
        let entries = &self.entries;
        self.table.shrink_to(2 * entries.len(), |&at| xxh3_64(entries[at].text.as_bytes()));
    }

    pub fn owned_bytes(&self, tenant: u32) -> usize {
        self.owned_bytes.get(&tenant).copied().unwrap_or(0)
    }

    pub fn unowned_bytes(&self) -> usize {
        self.owned_bytes(NO_OWNER)
    }

    pub fn memory_bytes(&self) -> usize {
        self.total_bytes + self.entries.spare_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_shared_and_reused() {
        let mut symbols = SymbolTable::default();
        let a = symbols.acquire("a", 0);
        let b = symbols.acquire("b", 0);
        assert_eq!(symbols.acquire("a", 0), a);
        symbols.release(a, 0);
        assert_eq!(symbols.find("a"), Some(a));
        symbols.release(a, 0);
        assert_eq!(symbols.find("a"), None);
        assert_eq!(symbols.acquire("c", 0), a);
        assert_eq!((symbols.text(a), symbols.text(b), symbols.len()), ("c", "b", 2));
    }
}
