//! Recognizes an attribute by its bytes. Most spans repeat those of earlier ones, which then need no parsing or lookups.

use std::array;

const WINDOW_BYTES: usize = 16;
const WINDOWS: usize = 4;
const SLOT_BITS: u32 = 11;
/// 2^64 divided by the golden ratio.
const HASH_FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;

/// A message `KeyValue` in a form that is hashed and compared without branches on its length.
struct AttributeBytes {
    /// They cover the message. The last ones overlap.
    windows: [[u8; WINDOW_BYTES]; WINDOWS],
    len: u8,
    owner: u8,
}

impl AttributeBytes {
    /// `owner` tells apart the kinds of messages that have attributes. Returns `None` for a very short or a long message.
    #[inline(always)]
    fn new(owner: u8, message: &[u8]) -> Option<AttributeBytes> {
        let len = message.len();
        if !(WINDOW_BYTES..=WINDOWS * WINDOW_BYTES).contains(&len) {
            return None;
        }
        let windows = array::from_fn(|window| {
            let start = (window * WINDOW_BYTES).min(len - WINDOW_BYTES);
            message[start..].first_chunk().copied().unwrap_or_default()
        });
        Some(AttributeBytes { windows, len: len as u8, owner })
    }

    #[inline(always)]
    fn slot(&self) -> usize {
        let ends =
            u128::from_le_bytes(self.windows[0]) ^ u128::from_le_bytes(self.windows[WINDOWS - 1]).rotate_left(21);
        let hash = (ends as u64).wrapping_mul(HASH_FACTOR).rotate_left(32) ^ (ends >> 64) as u64;
        (hash.wrapping_mul(HASH_FACTOR) >> (u64::BITS - SLOT_BITS)) as usize
    }
}

/// An attribute replaces the one in its slot, so chosen collisions cost no more than distinct values do.
pub struct AttributeCache<V> {
    /// Positions in `entries`, or `u16::MAX`.
    slots: Box<[u16; 1 << SLOT_BITS]>,
    entries: Vec<(AttributeBytes, V)>,
}

impl<V> Default for AttributeCache<V> {
    fn default() -> AttributeCache<V> {
        AttributeCache { slots: Box::new([u16::MAX; 1 << SLOT_BITS]), entries: Vec::new() }
    }
}

impl<V: Copy> AttributeCache<V> {
    #[inline(always)]
    pub fn get(&self, owner: u8, message: &[u8]) -> Option<V> {
        let bytes = AttributeBytes::new(owner, message)?;
        let (known, value) = self.entries.get(usize::from(self.slots[bytes.slot()]))?;
        // Comparing all windows at once would call `memcmp`.
        let has_windows = known.windows.iter().zip(&bytes.windows).all(|(a, b)| a == b);
        (has_windows && known.len == bytes.len && known.owner == owner).then_some(*value)
    }

    pub fn insert(&mut self, owner: u8, message: &[u8], value: V) {
        let Some(bytes) = AttributeBytes::new(owner, message) else { return };
        let slot = &mut self.slots[bytes.slot()];
        match self.entries.get_mut(usize::from(*slot)) {
            Some(entry) => *entry = (bytes, value),
            None => {
                *slot = self.entries.len() as u16;
                self.entries.push((bytes, value));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_bytes_of_the_same_owner_are_found() {
        let mut cache = AttributeCache::default();
        for len in 0..80 {
            let message = vec![7; len];
            assert_eq!(cache.get(0, &message), None);
            cache.insert(0, &message, len);
            assert_eq!(cache.get(0, &message), (16..=64).contains(&len).then_some(len));
            assert_eq!(cache.get(1, &message), None);

            for position in 0..len {
                let mut other = message.clone();
                other[position] = 8;
                assert_eq!(cache.get(0, &other), None);
            }
        }
    }
}
