//! Binary fuse filters: sets of 64-bit hashes with false positives (0.4 %) but no false negatives.

use std::ops::Range;
use xorf::{BinaryFuse8, DmaSerializable};

const DESCRIPTOR_BYTES: usize = BinaryFuse8::DESCRIPTOR_LEN;

/// Builds a binary fuse filter with 8 bits per key: the descriptor (seed u64, segment length u32, its mask u32, length
/// of all segments u32; little-endian), then the fingerprints. Returns `None` if there are no keys, or in the very rare
/// case that the construction fails.
pub fn build_filter(keys: &mut Vec<u64>) -> Option<Vec<u8>> {
    if keys.is_empty() {
        return None;
    }
    keys.sort_unstable();
    keys.dedup();
    let filter = BinaryFuse8::try_from(&*keys).ok()?;
    let mut out = vec![0; DESCRIPTOR_BYTES];
    filter.dma_copy_descriptor_to(&mut out);
    out.extend_from_slice(filter.dma_fingerprints());
    Some(out)
}

/// What the descriptor at the start of a filter says.
#[derive(Debug)]
pub struct FilterLayout {
    seed: u64,
    segment_length: u32,
    mask: u32,
    segment_count_length: u32,
}

/// The bytes of a filter that decide about a key. They are in adjacent segments.
pub struct KeyProbe {
    offsets: [usize; 3],
    fingerprint: u8,
}

impl FilterLayout {
    pub fn new(filter: &[u8]) -> Option<FilterLayout> {
        let head = filter.get(..DESCRIPTOR_BYTES)?;
        let word = |at: usize| head.get(at..at + 4)?.first_chunk().map(|b| u32::from_le_bytes(*b));
        Some(FilterLayout {
            seed: u64::from_le_bytes(*head.first_chunk()?),
            segment_length: word(8)?,
            mask: word(12)?,
            segment_count_length: word(16)?,
        })
    }

    /// As in "Binary Fuse Filters" by Graf and Lemire, with the mixing function of the `xorf` crate.
    pub fn probe(&self, key: u64) -> KeyProbe {
        let hash = mix_hash(key.wrapping_add(self.seed));
        let first = ((u128::from(hash) * u128::from(self.segment_count_length)) >> 64) as u32;
        let second = first.wrapping_add(self.segment_length) ^ ((hash >> 18) as u32 & self.mask);
        let third = first.wrapping_add(self.segment_length.wrapping_mul(2)) ^ (hash as u32 & self.mask);
        KeyProbe {
            offsets: [first, second, third].map(|position| DESCRIPTOR_BYTES + position as usize),
            fingerprint: (hash ^ hash >> 32) as u8,
        }
    }
}

impl KeyProbe {
    /// The range of the filter that has these bytes.
    pub fn range(&self) -> Range<usize> {
        let [first, second, third] = self.offsets;
        first.min(second).min(third)..first.max(second).max(third) + 1
    }

    /// Whether the filter may contain the key. `bytes` are a piece of it from `start` on; true if they are too few.
    pub fn matches(&self, bytes: &[u8], start: usize) -> bool {
        let add = |sum: u8, offset: &usize| Some(sum ^ bytes.get(offset.checked_sub(start)?)?);
        self.offsets.iter().try_fold(self.fingerprint, add).is_none_or(|sum| sum == 0)
    }
}

fn mix_hash(mut key: u64) -> u64 {
    key ^= key >> 33;
    key = key.wrapping_mul(0xff51_afd7_ed55_8ccd);
    key ^= key >> 33;
    key = key.wrapping_mul(0xc4ce_b9fe_1a85_ec53);
    key ^ key >> 33
}
