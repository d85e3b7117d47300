//! A map of a few hundred fixed words. A lookup costs about as much as a `match`, because it hashes only three bytes.

const BUCKETS: usize = 2048;

pub struct WordMap<T> {
    buckets: Box<[Vec<(String, T)>; BUCKETS]>,
}

impl<T> Default for WordMap<T> {
    fn default() -> WordMap<T> {
        WordMap { buckets: Box::new(std::array::from_fn(|_| Vec::new())) }
    }
}

impl<T: Copy> WordMap<T> {
    /// A later value of a word wins.
    pub fn insert(&mut self, word: String, value: T) {
        self.buckets[bucket_of(word.as_bytes())].insert(0, (word, value));
    }

    #[inline]
    pub fn get(&self, word: &str) -> Option<T> {
        self.buckets[bucket_of(word.as_bytes())].iter().find(|(known, _)| known == word).map(|(_, value)| *value)
    }
}

#[inline]
fn bucket_of(word: &[u8]) -> usize {
    let Some(last) = word.last() else { return 0 };
    let key = u32::from_le_bytes([word[0], word[word.len() / 2], *last, word.len() as u8]);
    (key.wrapping_mul(0x9e37_79b1) >> (u32::BITS - BUCKETS.ilog2())) as usize
}
