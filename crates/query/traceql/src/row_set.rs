//! Sets of rows as bitmaps.

use std::ops::Range;

const WORD_BITS: usize = u64::BITS as usize;

/// A set of rows of one table. Rows beyond its words are absent, so sets of different sizes can be combined.
#[derive(Debug, Clone, Default)]
pub struct RowSet {
    words: Vec<u64>,
}

impl RowSet {
    /// An empty set with room for this many rows.
    pub fn none(rows: usize) -> RowSet {
        RowSet { words: vec![0; rows.div_ceil(WORD_BITS)] }
    }

    pub fn all(rows: usize) -> RowSet {
        let mut set = RowSet::none(rows);
        set.insert_range(0..rows as u32);
        set
    }

    pub fn from_rows(rows: usize, members: impl IntoIterator<Item = u32>) -> RowSet {
        let mut set = RowSet::none(rows);
        members.into_iter().for_each(|row| set.insert(row));
        set
    }

    /// Returns the positions of the values that pass a test.
    #[inline]
    pub fn from_values<T: Copy>(values: &[T], test: impl Fn(T) -> bool) -> RowSet {
        let pack = |chunk: &[T]| {
            // One byte for each verdict lets the compiler use vector instructions for the tests.
            let mut verdicts = [0; WORD_BITS];
            verdicts.iter_mut().zip(chunk).for_each(|(verdict, value)| *verdict = u8::from(test(*value)));
            verdicts.as_chunks().0.iter().rev().fold(0, |word, bytes| word << 8 | pack_flags(*bytes))
        };
        RowSet { words: values.chunks(WORD_BITS).map(pack).collect() }
    }

    pub fn is_empty(&self) -> bool {
        self.words.iter().all(|word| *word == 0)
    }

    pub fn count(&self) -> usize {
        self.words.iter().map(|word| word.count_ones() as usize).sum()
    }

    #[inline]
    pub fn contains(&self, row: u32) -> bool {
        self.word(row as usize / WORD_BITS) >> (row as usize % WORD_BITS) & 1 != 0
    }

    #[inline]
    pub fn insert(&mut self, row: u32) {
        let index = row as usize / WORD_BITS;
        self.grow(index + 1);
        self.words[index] |= 1 << (row as usize % WORD_BITS);
    }

    pub fn insert_range(&mut self, rows: Range<u32>) {
        self.grow((rows.end as usize).div_ceil(WORD_BITS));
        word_masks(rows).for_each(|(index, mask)| self.words[index] |= mask);
    }

    /// Ascending.
    pub fn iter(&self) -> impl Iterator<Item = u32> {
        self.words.iter().enumerate().flat_map(|(index, word)| rows_of_word(index, *word))
    }

    pub fn iter_range(&self, rows: Range<u32>) -> impl Iterator<Item = u32> {
        word_masks(rows).flat_map(|(index, mask)| rows_of_word(index, self.word(index) & mask))
    }

    pub fn has_any_in(&self, rows: Range<u32>) -> bool {
        word_masks(rows).any(|(index, mask)| self.word(index) & mask != 0)
    }

    pub fn to_vec(&self) -> Vec<u32> {
        let mut rows = Vec::with_capacity(self.count());
        self.iter().for_each(|row| rows.push(row));
        rows
    }

    pub fn intersect(&mut self, other: &RowSet) {
        self.words.truncate(other.words.len());
        self.words.iter_mut().zip(&other.words).for_each(|(word, other)| *word &= other);
    }

    pub fn unite(&mut self, other: &RowSet) {
        self.grow(other.words.len());
        self.words.iter_mut().zip(&other.words).for_each(|(word, other)| *word |= other);
    }

    pub fn subtract(&mut self, other: &RowSet) {
        self.words.iter_mut().zip(&other.words).for_each(|(word, other)| *word &= !other);
    }

    #[inline]
    fn word(&self, index: usize) -> u64 {
        self.words.get(index).copied().unwrap_or(0)
    }

    #[inline]
    fn grow(&mut self, words: usize) {
        if self.words.len() < words {
            self.words.resize(words, 0);
        }
    }
}

impl PartialEq for RowSet {
    fn eq(&self, other: &RowSet) -> bool {
        self.iter().eq(other.iter())
    }
}

/// Turns eight bytes that are 0 or 1 into eight bits. The product has byte `i` at bit `56 + i`.
#[inline]
fn pack_flags(bytes: [u8; 8]) -> u64 {
    u64::from_le_bytes(bytes).wrapping_mul(0x0102_0408_1020_4080) >> 56
}

/// Returns the words that a range of rows lies in, each with the bits of these rows.
fn word_masks(rows: Range<u32>) -> impl Iterator<Item = (usize, u64)> {
    let start = rows.start as usize;
    let end = rows.end as usize;
    (start / WORD_BITS..end.div_ceil(WORD_BITS)).map(move |index| {
        let skipped_low = start.saturating_sub(index * WORD_BITS);
        let skipped_high = ((index + 1) * WORD_BITS).saturating_sub(end);
        (index, (u64::MAX << skipped_low) & (u64::MAX >> skipped_high))
    })
}

#[inline]
fn rows_of_word(index: usize, mut word: u64) -> impl Iterator<Item = u32> {
    std::iter::from_fn(move || {
        let bit = (word != 0).then(|| word.trailing_zeros())?;
        word &= word - 1;
        Some((index * WORD_BITS) as u32 + bit)
    })
}

/// Finds the position of a row among the rows of a set in constant time.
pub(crate) struct RowPositions {
    set: RowSet,
    /// For each word, the number of rows in the words before it.
    rows_before: Vec<u32>,
}

impl RowPositions {
    pub fn new(set: RowSet) -> RowPositions {
        let counts = set.words.iter().map(|word| word.count_ones());
        let rows_before = counts.scan(0, |total, count| Some(std::mem::replace(total, *total + count))).collect();
        RowPositions { set, rows_before }
    }

    pub fn heap_bytes(&self) -> usize {
        size_of_val(&self.set.words[..]) + size_of_val(&self.rows_before[..])
    }

    #[inline]
    pub fn position_of(&self, row: u32) -> Option<usize> {
        let index = row as usize / WORD_BITS;
        let lower_bits = self.set.word(index) & ((1 << (row as usize % WORD_BITS)) - 1);
        self.set.contains(row).then(|| (self.rows_before[index] + lower_bits.count_ones()) as usize)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_and_positions_are_right_at_the_edges_of_words() {
        let numbers: Vec<u32> = (0..200).collect();
        let edges = [0, 1, 63, 64, 65, 127, 128, 200];
        for range in edges.into_iter().flat_map(|start| edges.map(|end| start..end)) {
            let want: Vec<u32> = range.clone().collect();
            let mut set = RowSet::default();
            set.insert_range(range.clone());
            assert_eq!((set.to_vec(), set.count()), (want.clone(), want.len()));
            assert_eq!(RowSet::from_values(&numbers, |number| range.contains(&number)), set);
            assert_eq!(RowSet::all(200).iter_range(range.clone()).collect::<Vec<_>>(), want);
            assert_eq!(set.has_any_in(64..128), want.iter().any(|row| (64..128).contains(row)));
            let positions = RowPositions::new(set);
            assert!((0..300).all(|row| positions.position_of(row) == want.binary_search(&row).ok()));
        }
    }
}
