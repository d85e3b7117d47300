//! Numbers label sets, without an allocation for each.

use hashbrown::hash_table::Entry;
use hashbrown::{DefaultHashBuilder, HashTable};
use model::Labels;
use std::cmp::Ordering;
use std::hash::{BuildHasher, Hasher};

/// Ends each name and each value. UTF-8 never contains it.
const TERMINATOR: u8 = 0xff;
/// The end of a key, and its share of an index that has just doubled.
const BYTES_PER_KEY: usize = 8 + 21;
/// Keys are numbered in 32 bits. Users of a table must not add more.
pub(super) const MAX_KEYS: usize = u32::MAX as usize;

/// An encoded label set. Has the order of [`Labels`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct SeriesKey<'k>(&'k [u8]);

impl<'k> SeriesKey<'k> {
    pub(super) fn pairs(self) -> impl Iterator<Item = (&'k str, &'k str)> {
        let mut texts = self.0.split(|byte| *byte == TERMINATOR).map(|text| str::from_utf8(text).unwrap_or_default());
        std::iter::from_fn(move || Some((texts.next()?, texts.next()?)))
    }

    pub(super) fn to_labels(self) -> Labels {
        Labels::from_sorted(self.pairs()).unwrap_or_else(|| Labels::from_pairs(self.pairs()))
    }
}

impl Ord for SeriesKey<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        match self.0.iter().zip(other.0).find(|(a, b)| a != b) {
            // The terminator wraps to 0, so a text sorts before those that begin with it.
            Some((a, b)) => a.wrapping_add(1).cmp(&b.wrapping_add(1)),
            None => self.0.len().cmp(&other.0.len()),
        }
    }
}

impl PartialOrd for SeriesKey<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Distinct keys, numbered from 0 in the order in which they were added.
#[derive(Default)]
pub(super) struct SeriesKeys {
    arena: Vec<u8>,
    ends: Vec<usize>,
    index: HashTable<IndexEntry>,
    hasher: DefaultHashBuilder,
}

struct IndexEntry {
    /// With this, the index grows without reading keys.
    hash: u32,
    number: u32,
}

impl SeriesKeys {
    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }

    /// Spare capacity of the vectors is not written to, and is not counted.
    pub(super) fn memory_bytes(&self) -> usize {
        self.arena.len() + BYTES_PER_KEY * self.len()
    }

    #[inline]
    pub(super) fn get(&self, number: usize) -> SeriesKey<'_> {
        SeriesKey(key_bytes(&self.arena, &self.ends, number))
    }

    /// Returns the number of a label set, which must be sorted. A label with an empty value equals an absent one.
    #[inline]
    pub(super) fn intern_pairs<'t>(&mut self, pairs: impl Iterator<Item = (&'t str, &'t str)>) -> usize {
        let start = self.arena.len();
        for (name, value) in pairs.filter(|(_, value)| !value.is_empty()) {
            self.arena.extend_from_slice(name.as_bytes());
            self.arena.push(TERMINATOR);
            self.arena.extend_from_slice(value.as_bytes());
            self.arena.push(TERMINATOR);
        }
        self.intern_tail(start)
    }

    /// Returns the number of a key from another table.
    pub(super) fn intern_key(&mut self, key: SeriesKey<'_>) -> usize {
        let start = self.arena.len();
        self.arena.extend_from_slice(key.0);
        self.intern_tail(start)
    }

    /// Looks up the key at the end of the arena, and leaves it there if it is new.
    #[inline]
    fn intern_tail(&mut self, start: usize) -> usize {
        let SeriesKeys { arena, ends, index, hasher } = self;
        let key = &arena[start..];
        let mut state = hasher.build_hasher();
        state.write(key);
        let hash = state.finish() as u32;

        let is_equal = |entry: &IndexEntry| entry.hash == hash && key_bytes(arena, ends, entry.number as usize) == key;
        match index.entry(widen_hash(hash), is_equal, |entry| widen_hash(entry.hash)) {
            Entry::Occupied(entry) => {
                arena.truncate(start);
                entry.get().number as usize
            }
            Entry::Vacant(entry) => {
                entry.insert(IndexEntry { hash, number: ends.len() as u32 });
                ends.push(arena.len());
                ends.len() - 1
            }
        }
    }
}

#[inline]
fn key_bytes<'k>(arena: &'k [u8], ends: &[usize], number: usize) -> &'k [u8] {
    let start = number.checked_sub(1).map_or(0, |before| ends[before]);
    &arena[start..ends[number]]
}

/// The index takes a position from the lowest bits of a hash, and a tag from the highest.
#[inline]
fn widen_hash(hash: u32) -> u64 {
    (u64::from(hash) << 32) | u64::from(hash)
}
