//! Numbers label sets, without an allocation for each.
//!
//! A label set is known by a hash of 128 bits, as streams are. Finding a set therefore never reads its text, which in a
//! large table would wait for memory twice more.

use hashbrown::DefaultHashBuilder;
use model::Labels;
use std::cmp::Ordering;
use std::hash::BuildHasher;
use std::hint::select_unpredictable;
use std::sync::LazyLock;
use xxhash_rust::xxh3::{xxh3_64_with_seed, xxh3_128_with_seed};

/// Ends each name and each value. UTF-8 never contains it.
const TERMINATOR: u8 = 0xff;
/// The end of a key, its id, and its share of an index that has just doubled.
const BYTES_PER_KEY: usize = 8 + 16 + 26;
/// The index has fewer than 2^32 slots. Users of a table must not add more keys.
pub(super) const MAX_KEYS: usize = 1 << 30;
/// What [`SeriesKeys::find_all`] returns for an unknown id.
pub(super) const NOT_FOUND: usize = usize::MAX;
/// The slots of so many keys stay in the CPU cache.
pub(super) const KEYS_PER_LOOKUP: usize = 1024;
const MIN_SLOTS: usize = 16;
/// Keys lie in chunks, because one growing vector would be copied again and again.
const CHUNK_BYTES: usize = 128 << 10;

/// Is secret, so that nobody can write lines whose ids collide.
static ID_SEED: LazyLock<u64> = LazyLock::new(|| DefaultHashBuilder::default().hash_one(0));

/// Identifies a label set within this process. It is a sum, so each distinct value of a label is hashed only once.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct SeriesKeyId(u128);

impl SeriesKeyId {
    fn of_pairs<'t>(pairs: impl Iterator<Item = (&'t [u8], &'t [u8])>) -> SeriesKeyId {
        pairs.fold(SeriesKeyId::default(), |id, (name, value)| id.join(LabelHasher::new(name).hash(value)))
    }

    /// Returns the id of the labels of both.
    #[inline]
    pub(super) fn join(self, other: SeriesKeyId) -> SeriesKeyId {
        SeriesKeyId(self.0.wrapping_add(other.0))
    }

    fn tag(self) -> u32 {
        self.0 as u32
    }
}

/// Hashes the values of one label.
pub(super) struct LabelHasher(u64);

impl LabelHasher {
    pub(super) fn new(name: &[u8]) -> LabelHasher {
        LabelHasher(xxh3_64_with_seed(name, *ID_SEED))
    }

    /// A label with an empty value equals an absent one.
    #[inline]
    pub(super) fn hash(&self, value: &[u8]) -> SeriesKeyId {
        SeriesKeyId(if value.is_empty() { 0 } else { xxh3_128_with_seed(value, self.0) })
    }
}

/// An encoded label set. Has the order of [`Labels`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct SeriesKey<'k>(pub &'k [u8]);

impl<'k> SeriesKey<'k> {
    fn byte_pairs(self) -> impl Iterator<Item = (&'k [u8], &'k [u8])> + Clone {
        let mut texts = self.0.split(|byte| *byte == TERMINATOR);
        std::iter::from_fn(move || Some((texts.next()?, texts.next()?)))
    }

    pub(super) fn pairs(self) -> impl Iterator<Item = (&'k str, &'k str)> + Clone {
        let to_text = |bytes| str::from_utf8(bytes).unwrap_or_default();
        self.byte_pairs().map(move |(name, value)| (to_text(name), to_text(value)))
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
    chunks: Vec<Vec<u8>>,
    text_bytes: usize,
    ends: Vec<KeyEnd>,
    ids: Vec<SeriesKeyId>,
    /// A hash table with linear probing. Unlike that of a library, it lets many lookups wait for memory at once.
    slots: Vec<KeySlot>,
}

#[derive(Clone, Copy)]
struct KeyEnd {
    chunk: u32,
    offset: u32,
}

#[derive(Clone, Copy, Default)]
struct KeySlot {
    /// With this, the index grows without reading ids.
    tag: u32,
    /// The number of the key plus 1, or 0 if the slot is free.
    number: u32,
}

impl SeriesKeys {
    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }

    /// Spare capacity of the vectors is not written to, and is not counted.
    pub(super) fn memory_bytes(&self) -> usize {
        self.text_bytes + BYTES_PER_KEY * self.len()
    }

    #[inline]
    pub(super) fn get(&self, number: usize) -> SeriesKey<'_> {
        let end = self.ends[number];
        let start = match self.ends[..number].last() {
            Some(before) if before.chunk == end.chunk => before.offset,
            _ => 0,
        };
        SeriesKey(&self.chunks[end.chunk as usize][start as usize..end.offset as usize])
    }

    pub(super) fn ids(&self) -> &[SeriesKeyId] {
        &self.ids
    }

    /// Returns the number of each of `ids`, and the positions of the ids that were not found. Their numbers mean nothing.
    /// They are the new keys and a few others, and must be interned. No lookup waits for another, so this is several
    /// times as fast as one by one.
    pub(super) fn find_most(&self, ids: &[SeriesKeyId]) -> (Vec<usize>, Vec<usize>) {
        if self.slots.is_empty() {
            return (vec![0; ids.len()], (0..ids.len()).collect());
        }
        // Without branches, which could not be predicted.
        let numbers = Vec::from_iter(ids.iter().map(|id| {
            let at = first_slot(id.tag(), self.slots.len());
            let [first, second] = [at, (at + 1) & (self.slots.len() - 1)].map(|at| self.slots[at]);
            let number = select_unpredictable(second.tag == id.tag(), second.number, 0);
            select_unpredictable(first.tag == id.tag(), first.number, number).saturating_sub(1) as usize
        }));
        let mut missing = vec![0; ids.len()];
        let mut count = 0;
        for (at, (id, number)) in ids.iter().zip(&numbers).enumerate() {
            missing[count] = at;
            count += usize::from(self.ids[*number] != *id);
        }
        missing.truncate(count);
        (numbers, missing)
    }

    /// Returns the number of each of `ids`, or [`NOT_FOUND`].
    pub(super) fn find_all(&self, ids: &[SeriesKeyId]) -> Vec<usize> {
        if self.slots.is_empty() {
            return vec![NOT_FOUND; ids.len()];
        }
        let (mut numbers, missing) = self.find_most(ids);
        for at in missing {
            numbers[at] = self.probe(ids[at]).unwrap_or(NOT_FOUND);
        }
        numbers
    }

    /// Returns the number of a key, or else the slot for it. There must be slots.
    #[inline]
    fn probe(&self, id: SeriesKeyId) -> Result<usize, usize> {
        let mut at = first_slot(id.tag(), self.slots.len());
        while let Some(number) = (self.slots[at].number as usize).checked_sub(1) {
            if self.slots[at].tag == id.tag() && self.ids[number] == id {
                return Ok(number);
            }
            at = (at + 1) & (self.slots.len() - 1);
        }
        Err(at)
    }

    /// Returns the number of a label set, which must be sorted.
    pub(super) fn intern_pairs<'t>(&mut self, pairs: impl Iterator<Item = (&'t str, &'t str)> + Clone) -> usize {
        let pairs = pairs.map(|(name, value)| (name.as_bytes(), value.as_bytes()));
        self.intern_hashed_pairs(SeriesKeyId::of_pairs(pairs.clone()), pairs)
    }

    /// Like `intern_pairs`, but reads them only if their id is new.
    #[inline]
    pub(super) fn intern_hashed_pairs<'t>(
        &mut self,
        id: SeriesKeyId,
        pairs: impl Iterator<Item = (&'t [u8], &'t [u8])>,
    ) -> usize {
        self.intern(id, |chunk| {
            for (name, value) in pairs.filter(|(_, value)| !value.is_empty()) {
                chunk.extend_from_slice(name);
                chunk.push(TERMINATOR);
                chunk.extend_from_slice(value);
                chunk.push(TERMINATOR);
            }
        })
    }

    pub(super) fn intern_key(&mut self, key: SeriesKey<'_>) -> usize {
        self.intern(SeriesKeyId::of_pairs(key.byte_pairs()), |chunk| chunk.extend_from_slice(key.0))
    }

    /// Like `intern_key`, for a key of another table, which has its id.
    pub(super) fn intern_from(&mut self, other: &SeriesKeys, number: usize) -> usize {
        self.intern(other.ids[number], |chunk| chunk.extend_from_slice(other.get(number).0))
    }

    #[inline]
    fn intern(&mut self, id: SeriesKeyId, write_key: impl FnOnce(&mut Vec<u8>)) -> usize {
        // Linear probing slows down quickly beyond five eighths.
        if self.len() * 8 >= self.slots.len() * 5 {
            self.grow();
        }
        let at = match self.probe(id) {
            Ok(number) => return number,
            Err(free) => free,
        };

        match self.chunks.last() {
            None => self.chunks.push(Vec::new()),
            // The last key of a chunk mostly fits into the extra room.
            Some(last) if last.len() >= CHUNK_BYTES => self.chunks.push(Vec::with_capacity(CHUNK_BYTES * 5 / 4)),
            Some(_) => {}
        }
        let last = self.chunks.len() - 1;
        let chunk = &mut self.chunks[last];
        let start = chunk.len();
        write_key(chunk);
        self.text_bytes += chunk.len() - start;
        self.ends.push(KeyEnd { chunk: last as u32, offset: chunk.len() as u32 });
        self.ids.push(id);
        self.slots[at] = KeySlot { tag: id.tag(), number: self.len() as u32 };
        self.len() - 1
    }

    #[cold]
    fn grow(&mut self) {
        let mut slots = vec![KeySlot::default(); (2 * self.slots.len()).max(MIN_SLOTS)];
        for slot in self.slots.iter().filter(|slot| slot.number != 0) {
            let mut at = first_slot(slot.tag, slots.len());
            while slots[at].number != 0 {
                at = (at + 1) & (slots.len() - 1);
            }
            slots[at] = *slot;
        }
        self.slots = slots;
    }
}

/// Slots are nearly sorted by tag, so a growing index is written from its start to its end.
#[inline]
fn first_slot(tag: u32, slots: usize) -> usize {
    ((u64::from(tag) * slots as u64) >> 32) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_label_sets_have_one_number() {
        let values: Vec<String> = (0..5000).map(|number| format!("{number:0>100}")).collect();
        let mut keys = SeriesKeys::default();
        for (number, value) in values.iter().enumerate() {
            assert_eq!(keys.intern_pairs([("a", value.as_str()), ("b", "x")].into_iter()), 2 * number);
            assert_eq!(keys.intern_pairs([("a", "x"), ("b", value)].into_iter()), 2 * number + 1);
        }
        assert!(keys.chunks.len() > 2);

        let mut copy = SeriesKeys::default();
        for (number, value) in values.iter().enumerate() {
            assert_eq!(keys.intern_pairs([("a", value.as_str()), ("b", "x"), ("c", "")].into_iter()), 2 * number);
            assert_eq!(copy.intern_from(&keys, 2 * number), number);
            assert_eq!(keys.intern_key(copy.get(number)), 2 * number);
            assert_eq!(Vec::from_iter(copy.get(number).pairs()), [("a", value.as_str()), ("b", "x")]);
        }

        let (numbers, missing) = copy.find_most(keys.ids());
        assert!(missing.len() < values.len() * 3 / 2);
        assert!(numbers.iter().enumerate().all(|(at, number)| at == 2 * number || missing.binary_search(&at).is_ok()));

        let expected = Vec::from_iter((0..values.len()).flat_map(|number| [number, NOT_FOUND]));
        assert_eq!(copy.find_all(keys.ids()), expected);
    }
}
