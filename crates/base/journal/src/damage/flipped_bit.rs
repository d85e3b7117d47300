//! Locates a single flipped bit by the difference between two crc32c sums.
//!
//! Two flipped bits never look like one. Wider damage does, with a chance of the number of bits in 2^32.

/// Keeps that chance below 1 in 8,000.
const MAX_SEARCHED_BYTES: usize = 64 << 10;
/// The polynomial of crc32c, least significant bit first.
const POLYNOMIAL: u32 = 0x82f6_3b78;

/// `difference` is the XOR of the stored and the computed sum of `len` bytes. Returns the number of the bit.
pub(crate) fn find_flipped_bit(len: usize, difference: u32) -> Option<usize> {
    if len > MAX_SEARCHED_BYTES {
        return None;
    }
    let mut effect = 1;
    (0..len * 8).rev().find(|_| {
        effect = (effect >> 1) ^ ((effect & 1) * POLYNOMIAL);
        effect == difference
    })
}

/// Returns the original of at most 64 KiB if exactly one bit has flipped. `difference` is the XOR of the stored and
/// the computed crc32c.
pub fn correct_flipped_bit(bytes: &[u8], difference: u32) -> Option<Vec<u8>> {
    let bit = find_flipped_bit(bytes.len(), difference)?;
    let mut corrected = bytes.to_vec();
    corrected[bit / 8] ^= 1 << (bit % 8);
    Some(corrected)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crc32c::crc32c;

    #[test]
    fn one_bit_is_corrected_and_two_are_not() {
        let good = b"a hard state".to_vec();
        let correct = |bytes: &[u8]| correct_flipped_bit(bytes, crc32c(bytes) ^ crc32c(&good));
        for first in 0..good.len() * 8 {
            let mut once = good.clone();
            once[first / 8] ^= 1 << (first % 8);
            assert_eq!(correct(&once).as_ref(), Some(&good));

            for second in 0..first {
                let mut twice = once.clone();
                twice[second / 8] ^= 1 << (second % 8);
                assert_eq!(correct(&twice), None);
            }
        }
    }
}
