//! Hashes of numbers. Their values never change.

/// Mixes 64 bits (the finalizer of SplitMix64).
pub fn mix_bits(mut x: u64) -> u64 {
    x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ (x >> 31)
}

/// Hashes several numbers into one.
pub fn hash_parts(parts: &[u64]) -> u64 {
    parts.iter().fold(0x9e37_79b9_7f4a_7c15, |state, part| {
        mix_bits(state.rotate_left(23) ^ part.wrapping_mul(0xff51_afd7_ed55_8ccd))
    })
}

/// Converts the upper bits of a hash to a number in [0, 1).
pub fn unit_fraction(hash: u64) -> f64 {
    (hash >> 11) as f64 / (1u64 << 53) as f64
}
