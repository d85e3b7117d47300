//! Writes and reads integers: varints, zigzag encoding, and a cursor that never reads past its end.

use crate::error::{MetricStoreError, corrupt};

pub fn put_varint(out: &mut Vec<u8>, mut n: u64) {
    while n >= 0x80 {
        out.push(n as u8 | 0x80);
        n >>= 7;
    }
    out.push(n as u8);
}

/// Removes a varint from the front of `data`. Returns `None` if it is incomplete or has more than ten bytes.
#[inline]
pub fn take_varint(data: &mut &[u8]) -> Option<u64> {
    let mut n = 0u64;
    for (at, &byte) in data.iter().enumerate().take(10) {
        n |= u64::from(byte & 0x7f) << (7 * at);
        if byte < 0x80 {
            *data = &data[at + 1..];
            return Some(n);
        }
    }
    None
}

/// Maps signed numbers to unsigned ones, so that small magnitudes stay small.
pub fn zigzag(n: i64) -> u64 {
    ((n << 1) ^ (n >> 63)) as u64
}

#[inline]
pub fn unzigzag(n: u64) -> i64 {
    (n >> 1) as i64 ^ -((n & 1) as i64)
}

pub fn put_signed(out: &mut Vec<u8>, n: i64) {
    put_varint(out, zigzag(n));
}

pub fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

/// Returns the integer that a float equals. `None` for fractions, magnitudes of 2^53 or more, and minus zero.
pub fn as_int(bits: u64) -> Option<i64> {
    const EXACT: i64 = 1 << 53;
    let whole = f64::from_bits(bits) as i64;
    ((whole as f64).to_bits() == bits && -EXACT < whole && whole < EXACT).then_some(whole)
}

/// Reads from the front of a slice.
#[derive(Clone, Copy)]
pub struct ByteCursor<'a> {
    data: &'a [u8],
}

impl<'a> ByteCursor<'a> {
    pub fn new(data: &'a [u8]) -> ByteCursor<'a> {
        ByteCursor { data }
    }

    pub fn len(&self) -> usize {
        self.data.len()
    }

    pub fn is_empty(&self) -> bool {
        self.data.is_empty()
    }

    pub fn read_u8(&mut self) -> Result<u8, MetricStoreError> {
        match self.data.split_first() {
            Some((&byte, rest)) => {
                self.data = rest;
                Ok(byte)
            }
            None => corrupt("the data ends too early"),
        }
    }

    pub fn read_varint(&mut self) -> Result<u64, MetricStoreError> {
        match take_varint(&mut self.data) {
            Some(n) => Ok(n),
            None => corrupt("a number has more than ten bytes"),
        }
    }

    pub fn read_signed(&mut self) -> Result<i64, MetricStoreError> {
        self.read_varint().map(unzigzag)
    }

    pub fn read_u32(&mut self) -> Result<u32, MetricStoreError> {
        u32::try_from(self.read_varint()?).map_err(|_| MetricStoreError::Corrupt { why: "a number is too large" })
    }

    /// Reads a count of things that take at least `each` bytes each, so it is limited by the bytes that follow.
    pub fn read_count(&mut self, each: usize) -> Result<usize, MetricStoreError> {
        let n = self.read_varint()?;
        match usize::try_from(n) {
            Ok(n) if n.checked_mul(each).is_some_and(|bytes| bytes <= self.data.len()) => Ok(n),
            _ => corrupt("a count is larger than what follows"),
        }
    }

    pub fn read_slice(&mut self, len: usize) -> Result<&'a [u8], MetricStoreError> {
        match self.data.split_at_checked(len) {
            Some((taken, rest)) => {
                self.data = rest;
                Ok(taken)
            }
            None => corrupt("the data ends too early"),
        }
    }

    pub fn read_array<const N: usize>(&mut self) -> Result<[u8; N], MetricStoreError> {
        let mut out = [0; N];
        out.copy_from_slice(self.read_slice(N)?);
        Ok(out)
    }

    pub fn read_u64_le(&mut self) -> Result<u64, MetricStoreError> {
        self.read_array().map(u64::from_le_bytes)
    }

    pub fn read_u32_le(&mut self) -> Result<u32, MetricStoreError> {
        self.read_array().map(u32::from_le_bytes)
    }

    /// Reads a length and that many bytes.
    pub fn read_bytes(&mut self) -> Result<&'a [u8], MetricStoreError> {
        let len = self.read_count(1)?;
        self.read_slice(len)
    }

    pub fn read_text(&mut self) -> Result<&'a str, MetricStoreError> {
        std::str::from_utf8(self.read_bytes()?).map_err(|_| MetricStoreError::Corrupt { why: "a text is not UTF-8" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_round_trip() {
        for n in [0, 1, -1, 63, -64, 64, 300, i64::MAX, i64::MIN] {
            let mut out = Vec::new();
            put_signed(&mut out, n);
            let mut cursor = ByteCursor::new(&out);
            assert_eq!(cursor.read_signed().expect("reads"), n);
            assert!(cursor.is_empty());
        }
    }

    #[test]
    fn invalid_bytes_are_errors() {
        assert!(ByteCursor::new(&[0xff; 11]).read_varint().is_err());
        assert!(ByteCursor::new(&[0x80]).read_varint().is_err());
        assert!(ByteCursor::new(&[5, 1]).read_bytes().is_err());
        assert!(ByteCursor::new(&[0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1]).read_count(8).is_err());
        assert!(ByteCursor::new(&[1, 0xff]).read_text().is_err());
    }

    #[test]
    fn integers_are_detected() {
        let cases = [
            (0.0, Some(0)),
            (-0.0, None),
            (3.0, Some(3)),
            (-7.0, Some(-7)),
            (0.5, None),
            (1e300, None),
            (f64::NAN, None),
        ];
        for (value, want) in cases {
            assert_eq!(as_int(value.to_bits()), want, "{value}");
        }
    }
}
