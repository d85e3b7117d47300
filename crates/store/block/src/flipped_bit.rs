//! Locates a single flipped bit by the CRC-32C of its frame.

/// The polynomial of CRC-32C, reflected.
const POLYNOMIAL: u32 = 0x82f6_3b78;
/// Two flipped bits never look like one. Wider damage does once in `2^32 / bits` cases, which is once in 512 at this
/// length, and must then still decode.
pub(crate) const MAX_CORRECTED_BYTES: u64 = 1 << 20;

/// Bits are counted from the lowest one of the first byte.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum FrameState {
    Intact,
    FlippedInData(u64),
    FlippedInChecksum(u64),
    Unusable,
}

pub(crate) fn find_flipped_bit(data: &[u8], checksum: u32) -> FrameState {
    let difference = crc32c::crc32c(data) ^ checksum;
    match difference.count_ones() {
        0 => return FrameState::Intact,
        1 => return FrameState::FlippedInChecksum(difference.trailing_zeros().into()),
        _ if data.len() as u64 > MAX_CORRECTED_BYTES => return FrameState::Unusable,
        _ => {}
    }

    // A CRC is linear: the change that a bit causes depends only on its distance from the end.
    let mut change = POLYNOMIAL;
    for bit in (0..8 * data.len() as u64).rev() {
        if change == difference {
            return FrameState::FlippedInData(bit);
        }
        change = (change >> 1) ^ ((change & 1) * POLYNOMIAL);
    }
    FrameState::Unusable
}

pub(crate) fn flip_bit(data: &mut [u8], bit: u64) {
    data[(bit / 8) as usize] ^= 1 << (bit % 8);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_bit_is_found_and_two_are_refused() {
        let intact = *b"some bytes";
        let checksum = crc32c::crc32c(&intact);
        assert_eq!(find_flipped_bit(&intact, checksum), FrameState::Intact);
        assert_eq!(find_flipped_bit(&intact, checksum ^ 8), FrameState::FlippedInChecksum(3));
        for first in 0..80 {
            let mut once = intact;
            flip_bit(&mut once, first);
            assert_eq!(find_flipped_bit(&once, checksum), FrameState::FlippedInData(first));
            for second in 0..first {
                let mut twice = once;
                flip_bit(&mut twice, second);
                assert_eq!(find_flipped_bit(&twice, checksum), FrameState::Unusable);
            }
        }
    }
}
