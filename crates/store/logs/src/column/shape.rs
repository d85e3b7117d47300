//! The shapes of columns: stored for their texts, and derived for their numbers.

use super::form::ValueForm;
use crate::error::LogStoreError;
use crate::format::LogFormat;
use encoding::cursor::ByteCursor;
use encoding::varint;
use log_columns::{ByteSet, ValueShape};

/// `None` takes one byte.
pub fn write_shape(shape: Option<ValueShape>, out: &mut Vec<u8>) {
    let Some(shape) = shape else { return out.push(0) };
    let flags = [true, shape.can_be_empty(), shape.fits_in_quotes, shape.is_json_value, shape.fits_in_braces];
    out.push(flags.into_iter().zip(0..).map(|(flag, bit)| u8::from(flag) << bit).sum());
    out.push(shape.max_len);
    out.extend(shape.bytes.0.to_le_bytes());
    out.push(shape.min_len);
    let common: Vec<u8> = (0..127).filter(|byte| shape.common_bytes.contains(*byte)).collect();
    varint::put_bytes(out, &common);
}

pub fn read_shape(cursor: &mut ByteCursor<'_>, format: LogFormat) -> Result<Option<ValueShape>, LogStoreError> {
    let flags = cursor.read_u8()?;
    if flags == 0 {
        return Ok(None);
    }
    let [can_be_empty, fits_in_quotes, is_json_value, fits_in_braces] = [1, 2, 3, 4].map(|bit| flags >> bit & 1 == 1);
    let mut shape = ValueShape {
        max_len: cursor.read_u8()?,
        bytes: ByteSet(u128::from_le_bytes(cursor.read_array()?)),
        min_len: u8::from(!can_be_empty),
        common_bytes: ByteSet::default(),
        fits_in_quotes,
        is_json_value,
        fits_in_braces,
    };
    if format.has_columns() {
        shape.min_len = cursor.read_u8()?;
        shape.common_bytes = ByteSet::of(cursor.read_bytes()?);
    }
    Ok(Some(shape))
}

/// Returns the shape of all values of a form between a prefix and a suffix.
pub fn shape_of_form(form: ValueForm, prefix: &[u8], suffix: &[u8]) -> ValueShape {
    let min_len = match form {
        ValueForm::Padded(width) | ValueForm::Hex(width) => width,
        ValueForm::Time(_) => 19,
        ValueForm::Address | ValueForm::AddressPort => 7,
        ValueForm::Uuid => 36,
        ValueForm::Hex32 => 32,
        ValueForm::Int | ValueForm::Decimal(_) | ValueForm::Float => 1,
    };
    let (symbols, max_len) = match form {
        ValueForm::Int => (ByteSet::of(b"-"), 20),
        ValueForm::Padded(width) => (ByteSet::default(), width),
        ValueForm::Decimal(_) | ValueForm::Float => (ByteSet::of(b"-."), 22),
        ValueForm::Time(time) => (ByteSet::of(&[b'-', b':', b'Z', b'+', time.separator, time.point]), 35),
        ValueForm::Address => (ByteSet::of(b"."), 15),
        ValueForm::AddressPort => (ByteSet::of(b".:-"), 36),
        ValueForm::Hex(width) => (ByteSet::of(b"abcdef"), width),
        ValueForm::Uuid => (ByteSet::of(b"-abcdef"), 36),
        ValueForm::Hex32 => (ByteSet::of(b"abcdef"), 32),
    };
    // No form has quotes or brackets, so a letter can stand for any value within a string or an array.
    let is_number = form.is_decimal() && prefix.is_empty() && suffix.is_empty();
    let example = ValueShape::of([&[prefix, if is_number { b"0" } else { b"x" }, suffix].concat()[..]]);
    ValueShape {
        bytes: ByteSet::of(prefix).union(ByteSet::of(suffix)).union(ByteSet::DIGITS).union(symbols),
        min_len: example.min_len.saturating_add(min_len.saturating_sub(1)),
        max_len: example.max_len.saturating_add(max_len.saturating_sub(1)),
        ..example
    }
}
