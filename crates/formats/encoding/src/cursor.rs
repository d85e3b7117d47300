//! Reads numbers and slices from stored bytes, and never past their end.

use crate::varint::{VarintError, take_varint, unzigzag};

/// Why stored bytes cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CursorError {
    Truncated,
    NumberTooLarge,
    CountTooLarge,
    InvalidText,
}

impl CursorError {
    pub fn message(self) -> &'static str {
        match self {
            CursorError::Truncated => "the data ends too early",
            CursorError::NumberTooLarge => "a number is too large",
            CursorError::CountTooLarge => "a count is too large",
            CursorError::InvalidText => "a text is not UTF-8",
        }
    }
}

/// Reads from the front of a slice.
#[derive(Clone, Copy)]
pub struct ByteCursor<'a> {
    rest: &'a [u8],
}

impl<'a> ByteCursor<'a> {
    #[inline]
    pub fn new(bytes: &'a [u8]) -> ByteCursor<'a> {
        ByteCursor { rest: bytes }
    }

    /// Returns the bytes that were not read yet.
    #[inline]
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    #[inline]
    pub fn len(&self) -> usize {
        self.rest.len()
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    #[inline]
    pub fn read_u8(&mut self) -> Result<u8, CursorError> {
        self.read_array().map(u8::from_le_bytes)
    }

    #[inline]
    pub fn read_u32_le(&mut self) -> Result<u32, CursorError> {
        self.read_array().map(u32::from_le_bytes)
    }

    #[inline]
    pub fn read_u64_le(&mut self) -> Result<u64, CursorError> {
        self.read_array().map(u64::from_le_bytes)
    }

    #[inline]
    pub fn read_varint(&mut self) -> Result<u64, CursorError> {
        take_varint(&mut self.rest).map_err(|error| match error {
            VarintError::Truncated => CursorError::Truncated,
            VarintError::Overflow => CursorError::NumberTooLarge,
        })
    }

    /// Reads a varint in zigzag encoding.
    #[inline]
    pub fn read_signed(&mut self) -> Result<i64, CursorError> {
        self.read_varint().map(unzigzag)
    }

    /// Reads a varint of at most 32 bits.
    #[inline]
    pub fn read_u32(&mut self) -> Result<u32, CursorError> {
        u32::try_from(self.read_varint()?).map_err(|_| CursorError::NumberTooLarge)
    }

    /// Reads a count of at most `limit`.
    #[inline]
    pub fn read_at_most(&mut self, limit: usize) -> Result<usize, CursorError> {
        let count = usize::try_from(self.read_varint()?).ok();
        count.filter(|count| *count <= limit).ok_or(CursorError::CountTooLarge)
    }

    /// Reads a count of items that take at least `item_bytes` each. The bytes that follow must have room for them, so
    /// the caller may allocate that many.
    #[inline]
    pub fn read_count(&mut self, item_bytes: usize) -> Result<usize, CursorError> {
        let count = self.read_at_most(usize::MAX)?;
        let fits = count.checked_mul(item_bytes).is_some_and(|bytes| bytes <= self.rest.len());
        if fits { Ok(count) } else { Err(CursorError::CountTooLarge) }
    }

    #[inline]
    pub fn read_slice(&mut self, len: usize) -> Result<&'a [u8], CursorError> {
        let (slice, rest) = self.rest.split_at_checked(len).ok_or(CursorError::Truncated)?;
        self.rest = rest;
        Ok(slice)
    }

    #[inline]
    pub fn read_array<const N: usize>(&mut self) -> Result<[u8; N], CursorError> {
        let (array, rest) = self.rest.split_first_chunk().ok_or(CursorError::Truncated)?;
        self.rest = rest;
        Ok(*array)
    }

    /// Reads a length and that many bytes.
    #[inline]
    pub fn read_bytes(&mut self) -> Result<&'a [u8], CursorError> {
        let len = self.read_at_most(usize::MAX)?;
        self.read_slice(len)
    }

    /// Reads a length and that many bytes of UTF-8.
    pub fn read_text(&mut self) -> Result<&'a str, CursorError> {
        std::str::from_utf8(self.read_bytes()?).map_err(|_| CursorError::InvalidText)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_bytes_are_errors() {
        let largest = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1];
        assert_eq!(ByteCursor::new(&[]).read_u8(), Err(CursorError::Truncated));
        assert_eq!(ByteCursor::new(&[0x80]).read_varint(), Err(CursorError::Truncated));
        assert_eq!(ByteCursor::new(&[0xff; 11]).read_varint(), Err(CursorError::NumberTooLarge));
        assert_eq!(ByteCursor::new(&largest).read_u32(), Err(CursorError::NumberTooLarge));
        assert_eq!(ByteCursor::new(&largest).read_count(8), Err(CursorError::CountTooLarge));
        assert_eq!(ByteCursor::new(&[2, 0, 0, 0]).read_count(2), Err(CursorError::CountTooLarge));
        assert_eq!(ByteCursor::new(&[3]).read_at_most(2), Err(CursorError::CountTooLarge));
        assert_eq!(ByteCursor::new(&[5, 1]).read_bytes(), Err(CursorError::Truncated));
        assert_eq!(ByteCursor::new(&[1, 0xff]).read_text(), Err(CursorError::InvalidText));
    }
}
