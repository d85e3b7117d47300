//! Recognizes the fields of a span as SDKs and collectors encode them, by their first byte and without errors.
//!
//! This takes a fraction of the time of the general parser, which gets every field that is not recognized.

use super::span_field;
use crate::fields::NumberField;
use encoding::varint::take_varint;

const fn varint_tag(number: u32) -> u8 {
    (number << 3) as u8
}

const fn fixed64_tag(number: u32) -> u8 {
    varint_tag(number) | 1
}

const fn bytes_tag(number: u32) -> u8 {
    varint_tag(number) | 2
}

const TRACE_ID: u8 = bytes_tag(span_field::TRACE_ID);
const SPAN_ID: u8 = bytes_tag(span_field::SPAN_ID);
const PARENT_SPAN_ID: u8 = bytes_tag(span_field::PARENT_SPAN_ID);
const NAME: u8 = bytes_tag(span_field::NAME);
const KIND: u8 = varint_tag(span_field::KIND);
const START_TIME: u8 = fixed64_tag(span_field::START_TIME);
const END_TIME: u8 = fixed64_tag(span_field::END_TIME);
const ATTRIBUTES: u8 = bytes_tag(span_field::ATTRIBUTES);
const DROPPED_ATTRIBUTES: u8 = varint_tag(span_field::DROPPED_ATTRIBUTES);
const DROPPED_EVENTS: u8 = varint_tag(span_field::DROPPED_EVENTS);
const DROPPED_LINKS: u8 = varint_tag(span_field::DROPPED_LINKS);
const STATUS: u8 = bytes_tag(span_field::STATUS);
/// The first of two bytes. The second is 1.
const FLAGS: u8 = varint_tag(span_field::FLAGS) | 5;

const STATUS_CODE: u8 = varint_tag(3);
const KEY: u8 = bytes_tag(1);
const VALUE: u8 = bytes_tag(2);
const STRING_VALUE: u8 = bytes_tag(1);
const BOOL_VALUE: u8 = varint_tag(2);
const INT_VALUE: u8 = varint_tag(3);
const DOUBLE_VALUE: u8 = fixed64_tag(4);

/// A well-formed field of a `Span`.
pub enum UsualSpanField<'a> {
    TraceId(&'a [u8; 16]),
    SpanId(&'a [u8; 8]),
    Name(&'a [u8]),
    Start(u64),
    End(u64),
    /// A `KeyValue`, which is not checked yet.
    Attribute(&'a [u8]),
    /// The code of a status without a message.
    Status(u8),
    /// Any other field, as its column has it.
    Number(NumberField, i64),
}

/// Returns the first field of `span` and what follows it.
#[inline(always)]
pub fn split_span_field(span: &[u8]) -> Option<(UsualSpanField<'_>, &[u8])> {
    use UsualSpanField::{Attribute, End, Name, Number, SpanId, Start, Status, TraceId};
    match span {
        [ATTRIBUTES, rest @ ..] => split_bytes(rest).map(|(attribute, rest)| (Attribute(attribute), rest)),
        [TRACE_ID, 16, rest @ ..] => rest.split_first_chunk().map(|(id, rest)| (TraceId(id), rest)),
        [SPAN_ID, 8, rest @ ..] => rest.split_first_chunk().map(|(id, rest)| (SpanId(id), rest)),
        [PARENT_SPAN_ID, 8, rest @ ..] => {
            rest.split_first_chunk().map(|(id, rest)| (Number(NumberField::ParentId, i64::from_be_bytes(*id)), rest))
        }
        [PARENT_SPAN_ID, 0, rest @ ..] => Some((Number(NumberField::ParentId, 0), rest)),
        [NAME, rest @ ..] => split_bytes(rest).map(|(name, rest)| (Name(name), rest)),
        [START_TIME, rest @ ..] => split_fixed64(rest).map(|(time, rest)| (Start(time), rest)),
        [END_TIME, rest @ ..] => split_fixed64(rest).map(|(time, rest)| (End(time), rest)),
        [FLAGS, 1, rest @ ..] => {
            let (flags, rest) = rest.split_first_chunk()?;
            Some((Number(NumberField::Flags, u32::from_le_bytes(*flags).into()), rest))
        }
        [STATUS, 0, rest @ ..] => Some((Status(0), rest)),
        [STATUS, 2, STATUS_CODE, code @ 0..=0x7f, rest @ ..] => Some((Status(*code), rest)),
        [tag, value @ 0..=0x7f, rest @ ..] => Some((Number(varint_column(*tag)?, (*value).into()), rest)),
        _ => None,
    }
}

#[inline(always)]
fn varint_column(tag: u8) -> Option<NumberField> {
    match tag {
        KIND => Some(NumberField::Kind),
        DROPPED_ATTRIBUTES => Some(NumberField::DroppedAttributes),
        DROPPED_EVENTS => Some(NumberField::DroppedEvents),
        DROPPED_LINKS => Some(NumberField::DroppedLinks),
        _ => None,
    }
}

/// A well-formed `KeyValue` with a text, a boolean or a number.
pub struct ScalarAttribute<'a> {
    pub name: &'a [u8],
    /// The number of the field in its `AnyValue`.
    pub value_type: u32,
    /// Empty for the other types.
    pub text: &'a [u8],
    /// The varint or the bits of a double. Zero for a text.
    pub number: u64,
}

impl<'a> ScalarAttribute<'a> {
    #[inline(always)]
    pub fn read(message: &'a [u8]) -> Option<ScalarAttribute<'a>> {
        let (first_tag, rest) = message.split_first()?;
        let (first, rest) = split_bytes(rest)?;
        let (second_tag, rest) = rest.split_first()?;
        let second = read_last_bytes(rest)?;
        // Encoders that fill their buffer from its end write the fields in descending order.
        let (name, value) = match [*first_tag, *second_tag] {
            [KEY, VALUE] => (first, second),
            [VALUE, KEY] => (second, first),
            _ => return None,
        };
        let (value_tag, rest) = value.split_first()?;
        let (text, number): (&[u8], u64) = match *value_tag {
            STRING_VALUE => (read_last_bytes(rest)?, 0),
            BOOL_VALUE | INT_VALUE => (&[], read_last_varint(rest)?),
            DOUBLE_VALUE => (&[], u64::from_le_bytes(rest.try_into().ok()?)),
            _ => return None,
        };
        Some(ScalarAttribute { name, value_type: u32::from(*value_tag >> 3), text, number })
    }
}

#[inline(always)]
fn read_last_varint(mut bytes: &[u8]) -> Option<u64> {
    take_varint(&mut bytes).ok().filter(|_| bytes.is_empty())
}

#[inline(always)]
fn split_fixed64(bytes: &[u8]) -> Option<(u64, &[u8])> {
    bytes.split_first_chunk().map(|(value, rest)| (u64::from_le_bytes(*value), rest))
}

/// Returns the value that follows its length, and the rest.
#[inline(always)]
fn split_bytes(mut bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    if let [len @ 0..=0x7f, rest @ ..] = bytes {
        return rest.split_at_checked(usize::from(*len));
    }
    let len = take_varint(&mut bytes).ok()?;
    bytes.split_at_checked(usize::try_from(len).ok()?)
}

/// Like [`split_bytes`], if nothing follows the value.
#[inline(always)]
fn read_last_bytes(bytes: &[u8]) -> Option<&[u8]> {
    split_bytes(bytes).and_then(|(value, rest)| rest.is_empty().then_some(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_scalar_attributes_are_recognized() {
        let check = |message: &[u8], want: Option<(u32, &str)>| {
            let found = ScalarAttribute::read(message).map(|found| (found.name, found.value_type, found.text));
            assert_eq!(found, want.map(|(number, text)| ("k".as_bytes(), number, text.as_bytes())), "{message:?}");
        };
        check(b"\x0a\x01k\x12\x03\x0a\x01v", Some((1, "v")));
        check(b"\x12\x03\x0a\x01v\x0a\x01k", Some((1, "v")));
        check(b"\x0a\x01k\x12\x03\x18\xc8\x01", Some((3, "")));
        check(b"\x0a\x01k\x12\x09\x21doubling", Some((4, "")));
        check(b"\x0a\x01k\x12\x02\x18\xc8", None);
        check(b"\x0a\x01k\x12\x04\x18\x01\x10\x01", None);
        check(b"\x0a\x01k\x12\x03\x0a\x01v\x0a\x00", None);
        check(b"\x0a\x01k\x12\x02\x2a\x00", None);
    }

    #[test]
    fn the_fields_of_a_usual_span_are_recognized() {
        let span = b"\x0a\x100123456789abcdef\x12\x0801234567\x22\x0801234567\x2a\x01n\x30\x02\x3901234567\x4101234567\
            \x4a\x00\x50\x00\x7a\x00\x7a\x02\x18\x01\x85\x01\x00\x01\x00\x00";
        let mut rest = &span[..];
        while !rest.is_empty() {
            rest = split_span_field(rest).expect("recognized").1;
        }
    }
}
