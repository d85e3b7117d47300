//! Variable-length integers, as protobuf and the stored formats write them: seven bits per byte, lowest first. The
//! high bit of a byte says that more follow.

const MAX_VARINT_BYTES: usize = 10;

/// Why bytes do not begin with a varint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VarintError {
    Truncated,
    /// The number has more than 64 bits.
    Overflow,
}

#[inline]
pub fn put_varint(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Appends a signed number in [`zigzag`] encoding.
#[inline]
pub fn put_signed(out: &mut Vec<u8>, value: i64) {
    put_varint(out, zigzag(value));
}

/// Appends a length and the bytes.
#[inline]
pub fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

/// Removes a varint from the front of `rest`.
#[inline]
pub fn take_varint(rest: &mut &[u8]) -> Result<u64, VarintError> {
    let (value, tail) = match *rest {
        [byte, tail @ ..] if *byte < 0x80 => (u64::from(*byte), tail),
        [low, high, tail @ ..] if *high < 0x80 => (u64::from(*low & 0x7f) | u64::from(*high) << 7, tail),
        bytes => split_long_varint(bytes)?,
    };
    *rest = tail;
    Ok(value)
}

fn split_long_varint(bytes: &[u8]) -> Result<(u64, &[u8]), VarintError> {
    let mut value = 0;
    for (at, byte) in bytes.iter().take(MAX_VARINT_BYTES).enumerate() {
        if at == MAX_VARINT_BYTES - 1 && *byte > 1 {
            return Err(VarintError::Overflow);
        }
        value |= u64::from(byte & 0x7f) << (7 * at);
        if *byte < 0x80 {
            return Ok((value, &bytes[at + 1..]));
        }
    }
    Err(VarintError::Truncated)
}

/// Maps signed numbers to unsigned ones, so that small magnitudes of either sign stay small.
#[inline]
pub fn zigzag(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)) as u64
}

#[inline]
pub fn unzigzag(value: u64) -> i64 {
    (value >> 1) as i64 ^ -((value & 1) as i64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn numbers_have_the_bytes_of_protobuf() {
        for (value, want) in [(0, &[0][..]), (-1, &[1]), (63, &[126]), (-65, &[0x81, 1]), (1 << 13, &[0x80, 0x80, 1])] {
            let mut out = Vec::new();
            put_signed(&mut out, value);
            assert_eq!(out, want, "{value}");
        }
    }

    #[test]
    fn invalid_numbers_are_errors() {
        for (mut bytes, want) in [
            (&[][..], VarintError::Truncated),
            (&[0x80; 9], VarintError::Truncated),
            (&[0x80; 11], VarintError::Overflow),
            (&[0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 2], VarintError::Overflow),
        ] {
            assert_eq!(take_varint(&mut bytes), Err(want), "{bytes:?}");
        }
    }

    proptest! {
        #[test]
        fn numbers_round_trip(bits: i64, shift in 0..64) {
            let value = bits >> shift;
            let mut out = Vec::new();
            put_signed(&mut out, value);
            put_varint(&mut out, value as u64);
            let mut rest = &out[..];
            prop_assert_eq!(take_varint(&mut rest).map(unzigzag), Ok(value));
            prop_assert_eq!(take_varint(&mut rest), Ok(value as u64));
            prop_assert!(rest.is_empty());
        }
    }
}
