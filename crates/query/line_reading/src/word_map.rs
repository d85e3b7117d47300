//! Tables of fixed words. A lookup costs about as much as a `match`, because it hashes only two or three bytes.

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

/// Texts of at least two bytes with which others may begin.
pub struct PrefixList {
    pub all: Vec<&'static str>,
    by_start: Box<[Vec<&'static str>; 256]>,
}

impl PrefixList {
    pub fn new(all: Vec<&'static str>) -> PrefixList {
        let mut by_start: Box<[Vec<_>; 256]> = Box::new(std::array::from_fn(|_| Vec::new()));
        for prefix in &all {
            by_start[hash_start(prefix)].push(*prefix);
        }
        PrefixList { all, by_start }
    }

    /// Returns what is left of a text after each prefix that it has.
    #[inline]
    pub fn strip_from<'t>(&self, text: &'t str) -> impl Iterator<Item = &'t str> {
        self.by_start[hash_start(text)].iter().filter_map(move |prefix| text.strip_prefix(*prefix))
    }
}

#[inline]
fn hash_start(text: &str) -> usize {
    let [first, second, ..] = text.as_bytes() else { return 0 };
    usize::from(first.rotate_left(3) ^ second)
}

#[inline]
fn bucket_of(word: &[u8]) -> usize {
    let Some(last) = word.last() else { return 0 };
    let key = u32::from_le_bytes([word[0], word[word.len() / 2], *last, word.len() as u8]);
    (key.wrapping_mul(0x9e37_79b1) >> (u32::BITS - BUCKETS.ilog2())) as usize
}
