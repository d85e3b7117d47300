//! Reads and writes protobuf fields, without a schema and without allocation.
//!
//! Groups, field number 0, varints of over ten bytes, and lengths past the end are errors. Callers ignore the fields
//! that they do not know.

use crate::error::DecodeError;
use crate::varint::{VarintError, put_varint, take_varint, unzigzag, zigzag};

/// Reads the fields of a message one after another.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct ProtobufFields<'a> {
    rest: &'a [u8],
}

/// One field of a message.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct ProtobufField<'a> {
    pub number: u32,
    pub value: WireValue<'a>,
}

/// The value of a field by its wire type.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum WireValue<'a> {
    Varint(u64),
    Fixed64(u64),
    Bytes(&'a [u8]),
    Fixed32(u32),
}

const WRONG_TYPE: DecodeError = DecodeError::Protobuf { why: "a field has the wrong wire type" };

impl<'a> ProtobufFields<'a> {
    pub fn new(message: &'a [u8]) -> ProtobufFields<'a> {
        ProtobufFields { rest: message }
    }

    /// Returns the bytes that are not read yet.
    #[inline]
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// Skips the fields that have another number. Errors in them are still returned.
    pub fn with_number(mut self, number: u32) -> impl Iterator<Item = Result<ProtobufField<'a>, DecodeError>> {
        std::iter::from_fn(move || self.next_with_number(number))
    }

    fn next_with_number(&mut self, number: u32) -> Option<Result<ProtobufField<'a>, DecodeError>> {
        self.find(|field| !matches!(field, Ok(field) if field.number != number))
    }

    /// Returns the next field, or `None` at the end. After an error, the reader is at the end.
    // A call returns the field through memory, which costs more than reading it.
    #[inline(always)]
    pub fn read(&mut self) -> Result<Option<ProtobufField<'a>>, DecodeError> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        let field = self.read_field();
        if field.is_err() {
            self.rest = &[];
        }
        field.map(Some)
    }

    #[inline(always)]
    fn read_field(&mut self) -> Result<ProtobufField<'a>, DecodeError> {
        let tag = read_varint(&mut self.rest)?;
        let number = u32::try_from(tag >> 3).ok().filter(|n| (1..1 << 29).contains(n));
        let number = number.ok_or(DecodeError::Protobuf { why: "a field number is out of range" })?;
        let value = match tag & 7 {
            0 => WireValue::Varint(read_varint(&mut self.rest)?),
            1 => WireValue::Fixed64(u64::from_le_bytes(read_array(&mut self.rest)?)),
            2 => WireValue::Bytes(read_delimited(&mut self.rest)?),
            5 => WireValue::Fixed32(u32::from_le_bytes(read_array(&mut self.rest)?)),
            3 | 4 => return Err(DecodeError::Protobuf { why: "groups are not supported" }),
            _ => return Err(DecodeError::Protobuf { why: "unknown wire type" }),
        };
        Ok(ProtobufField { number, value })
    }
}

/// Iterates over the fields. Ends after the first error.
impl<'a> Iterator for ProtobufFields<'a> {
    type Item = Result<ProtobufField<'a>, DecodeError>;
    #[inline(always)]
    fn next(&mut self) -> Option<Result<ProtobufField<'a>, DecodeError>> {
        self.read().transpose()
    }
}

impl<'a> ProtobufField<'a> {
    #[inline]
    pub fn varint(&self) -> Result<u64, DecodeError> {
        match self.value {
            WireValue::Varint(value) => Ok(value),
            _ => Err(WRONG_TYPE),
        }
    }

    /// Reads an `int64`.
    #[inline]
    pub fn int(&self) -> Result<i64, DecodeError> {
        self.varint().map(|value| value as i64)
    }

    /// Reads a `uint32`. As protobuf specifies, only the low 32 bits of a longer varint are used.
    #[inline]
    pub fn uint32(&self) -> Result<u32, DecodeError> {
        self.varint().map(|value| value as u32)
    }

    /// Reads a `sint32`.
    pub fn sint32(&self) -> Result<i32, DecodeError> {
        self.varint().map(|value| unzigzag(u64::from(value as u32)) as i32)
    }

    #[inline]
    pub fn double(&self) -> Result<f64, DecodeError> {
        self.fixed64().map(f64::from_bits)
    }

    #[inline]
    pub fn fixed64(&self) -> Result<u64, DecodeError> {
        match self.value {
            WireValue::Fixed64(bits) => Ok(bits),
            _ => Err(WRONG_TYPE),
        }
    }

    #[inline]
    pub fn fixed32(&self) -> Result<u32, DecodeError> {
        match self.value {
            WireValue::Fixed32(bits) => Ok(bits),
            _ => Err(WRONG_TYPE),
        }
    }

    #[inline]
    pub fn bytes(&self) -> Result<&'a [u8], DecodeError> {
        match self.value {
            WireValue::Bytes(bytes) => Ok(bytes),
            _ => Err(WRONG_TYPE),
        }
    }

    #[inline]
    pub fn text(&self) -> Result<&'a str, DecodeError> {
        std::str::from_utf8(self.bytes()?).map_err(|_| DecodeError::Utf8)
    }

    /// Returns the fields of a nested message.
    #[inline]
    pub fn message(&self) -> Result<ProtobufFields<'a>, DecodeError> {
        self.bytes().map(ProtobufFields::new)
    }

    /// Calls `each` for every value of a repeated varint field, packed or not.
    pub fn varints(&self, mut each: impl FnMut(u64) -> Result<(), DecodeError>) -> Result<(), DecodeError> {
        match self.value {
            WireValue::Varint(value) => each(value),
            WireValue::Bytes(mut packed) => {
                while !packed.is_empty() {
                    each(read_varint(&mut packed)?)?;
                }
                Ok(())
            }
            _ => Err(WRONG_TYPE),
        }
    }

    /// Calls `each` for every value of a repeated double field, packed or not.
    pub fn doubles(&self, mut each: impl FnMut(f64)) -> Result<(), DecodeError> {
        self.fixed64s(|bits| each(f64::from_bits(bits)))
    }

    /// Calls `each` for every value of a repeated fixed64 field, packed or not.
    pub fn fixed64s(&self, mut each: impl FnMut(u64)) -> Result<(), DecodeError> {
        match self.value {
            WireValue::Fixed64(bits) => each(bits),
            WireValue::Bytes(mut packed) => {
                while !packed.is_empty() {
                    each(u64::from_le_bytes(read_array(&mut packed)?));
                }
            }
            _ => return Err(WRONG_TYPE),
        }
        Ok(())
    }
}

/// Calls `each` with every field and its bytes, including the tag. Stops at the end or at the first invalid field.
pub fn for_each_field<'a>(message: &'a [u8], mut each: impl FnMut(ProtobufField<'a>, &'a [u8])) {
    let mut fields = ProtobufFields::new(message);
    let mut before = fields.rest();
    while let Ok(Some(field)) = fields.read() {
        let raw = &before[..before.len() - fields.rest().len()];
        each(field, raw);
        before = fields.rest();
    }
}

/// Reads a varint of at most ten bytes and 64 bits.
#[inline]
pub fn read_varint(rest: &mut &[u8]) -> Result<u64, DecodeError> {
    take_varint(rest).map_err(|error| match error {
        VarintError::Truncated => DecodeError::Truncated,
        VarintError::Overflow => DecodeError::Protobuf { why: "a varint has more than 64 bits" },
    })
}

#[inline]
fn read_delimited<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8], DecodeError> {
    let len = usize::try_from(read_varint(rest)?).map_err(|_| DecodeError::Truncated)?;
    let (bytes, tail) = rest.split_at_checked(len).ok_or(DecodeError::Truncated)?;
    *rest = tail;
    Ok(bytes)
}

#[inline]
fn read_array<const N: usize>(rest: &mut &[u8]) -> Result<[u8; N], DecodeError> {
    let (bytes, tail) = rest.split_first_chunk::<N>().ok_or(DecodeError::Truncated)?;
    *rest = tail;
    Ok(*bytes)
}

/// Writes a varint field, even if it is zero.
pub fn put_uint(out: &mut Vec<u8>, number: u32, value: u64) {
    put_varint(out, u64::from(number) << 3);
    put_varint(out, value);
}

/// Writes a `sint32` or `sint64` field, even if it is zero.
pub fn put_sint(out: &mut Vec<u8>, number: u32, value: i64) {
    put_uint(out, number, zigzag(value));
}

/// Writes a double field, even if it is zero.
pub fn put_double(out: &mut Vec<u8>, number: u32, value: f64) {
    put_fixed64(out, number, value.to_bits());
}

/// Writes a `fixed64` field, even if it is zero.
pub fn put_fixed64(out: &mut Vec<u8>, number: u32, value: u64) {
    put_varint(out, u64::from(number) << 3 | 1);
    out.extend_from_slice(&value.to_le_bytes());
}

/// Writes a `fixed32` field, even if it is zero.
pub fn put_fixed32(out: &mut Vec<u8>, number: u32, value: u32) {
    put_varint(out, u64::from(number) << 3 | 5);
    out.extend_from_slice(&value.to_le_bytes());
}

/// Writes a message field whose fields `write` appends. They are moved once if they have 128 bytes or more.
pub fn put_message(out: &mut Vec<u8>, number: u32, write: impl FnOnce(&mut Vec<u8>)) {
    put_header(out, number, 0);
    let start = out.len();
    write(out);
    let len = out.len() - start;
    if len < 0x80 {
        out[start - 1] = len as u8;
    } else {
        put_varint(out, len as u64);
        out[start - 1] = out.remove(start + len);
        out[start..].rotate_right(varint_len(len as u64) - 1);
    }
}

/// Writes a packed field of doubles. Writes nothing if there are none.
pub fn put_doubles(out: &mut Vec<u8>, number: u32, values: &[f64]) {
    if !values.is_empty() {
        put_header(out, number, 8 * values.len());
        values.iter().for_each(|value| out.extend_from_slice(&value.to_bits().to_le_bytes()));
    }
}

/// Writes a string, bytes or message field.
pub fn put_bytes(out: &mut Vec<u8>, number: u32, bytes: &[u8]) {
    put_header(out, number, bytes.len());
    out.extend_from_slice(bytes);
}

/// Writes the start of a string, bytes or message field. Its `len` bytes must follow.
#[inline]
pub fn put_header(out: &mut Vec<u8>, number: u32, len: usize) {
    put_varint(out, u64::from(number) << 3 | 2);
    put_varint(out, len as u64);
}

/// The size of a string, bytes or message field of `len` bytes, if its number is below 16.
#[inline]
pub fn field_len(len: usize) -> usize {
    1 + varint_len(len as u64) + len
}

/// The number of bytes of a varint.
#[inline]
pub fn varint_len(value: u64) -> usize {
    (value | 1).ilog2() as usize / 7 + 1
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn malformed_fields_are_refused() {
        for (bytes, why) in [
            (&[0x08][..], "ends too early"),
            (&[0x80], "ends too early"),
            (&[0x0a, 2, 1], "ends too early"),
            (&[0x0a, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1], "ends too early"),
            (&[0x09, 1, 2, 3, 4, 5, 6, 7], "ends too early"),
            (&[0x0d, 1, 2, 3], "ends too early"),
            (&[0x00, 1], "field number"),
            (&[0x0b], "groups"),
            (&[0x0c], "groups"),
            (&[0x0e], "wire type"),
            (&[0x08, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 2], "64 bits"),
            (&[0x08, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80], "64 bits"),
        ] {
            let mut fields = ProtobufFields::new(bytes);
            let error = fields.read().expect_err("refused").to_string();
            assert!(error.contains(why), "{bytes:?}: {error}");
            assert_eq!(fields.read(), Ok(None), "{bytes:?}: the reader ends after an error");
        }
    }

    proptest! {
        #[test]
        fn fields_are_decoded_as_encoded(number in 1u32..1000, varint: u64, bits: u64, bytes: Vec<u8>) {
            let mut out = Vec::new();
            put_uint(&mut out, number, varint);
            put_double(&mut out, number, f64::from_bits(bits));
            put_bytes(&mut out, number, &bytes);
            let mut fields = ProtobufFields::new(&out);
            prop_assert_eq!(fields.read(), Ok(Some(ProtobufField { number, value: WireValue::Varint(varint) })));
            prop_assert_eq!(fields.read(), Ok(Some(ProtobufField { number, value: WireValue::Fixed64(bits) })));
            prop_assert_eq!(fields.read(), Ok(Some(ProtobufField { number, value: WireValue::Bytes(&bytes) })));
            prop_assert_eq!(fields.read(), Ok(None));
        }

        #[test]
        fn arbitrary_bytes_do_not_panic(bytes: Vec<u8>) {
            prop_assert!(ProtobufFields::new(&bytes).count() <= bytes.len());
        }
    }
}
