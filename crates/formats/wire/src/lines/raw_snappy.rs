//! Recognises snappy's raw format, which has no signature, so that such data is refused and not stored as text.
//!
//! The format is a length, followed by literals and by copies of earlier output. Text does not begin with several valid
//! copies: their distances would point before the start.

use encoding::cursor::ByteCursor;
use encoding_rs::Encoding;

/// The decision is made within this many bytes.
const MAX_HEAD_BYTES: usize = 2048;
/// So many valid copies are a proof.
const MIN_COPIES: usize = 4;
/// Encoders copy at least this many bytes.
const MIN_COPY_BYTES: u64 = 4;
/// A literal with a larger number in its tag has its length in the next bytes.
const MAX_INLINE_LITERAL: u64 = 59;
/// The tag of a literal of 61 to 256 bytes.
const LONG_LITERAL_TAG: u8 = 0xf0;

/// An element of the raw format.
enum RawElement {
    Literal { len: u64 },
    Copy { len: u64, distance: u64 },
}

/// Whether an input that begins with `head` is raw snappy. `None` if more bytes are needed. The length of fewer than
/// 128 bytes looks like a letter, so such data is recognised only if it begins with a long literal.
pub(super) fn is_raw_snappy(head: &[u8]) -> Option<bool> {
    let [first, second] = *head.first_chunk()?;
    if first.is_ascii() && second != LONG_LITERAL_TAG || Encoding::for_bom(head).is_some() {
        return Some(false);
    }
    let Some(length_end) = head.iter().take(5).position(u8::is_ascii) else {
        return if head.len() < 5 { None } else { Some(false) };
    };
    let (length, mut rest) = head.split_at(length_end + 1);
    let declared = ByteCursor::new(length).read_varint().unwrap_or(0);

    let mut produced = 0;
    let mut copies = 0;
    while let Some(element) = take_element(&mut rest) {
        match element {
            RawElement::Literal { len } if produced == 0 && len == declared => return Some(true),
            RawElement::Literal { len } => {
                produced += len;
                rest = rest.get(len as usize..).unwrap_or_default();
            }
            RawElement::Copy { len, distance } if (1..=produced).contains(&distance) => {
                produced += len;
                copies += 1;
            }
            _ => return Some(false),
        }
        if produced > declared {
            return Some(false);
        }
        if copies == MIN_COPIES || produced == declared && copies > 0 {
            return Some(true);
        }
    }
    if head.len() < MAX_HEAD_BYTES { None } else { Some(copies > 0) }
}

/// Takes the tag and the numbers of an element. `None` if they are incomplete.
fn take_element(rest: &mut &[u8]) -> Option<RawElement> {
    let tag = take_number(rest, 1)?;
    let high = tag >> 2;
    Some(match tag & 3 {
        0 if high <= MAX_INLINE_LITERAL => RawElement::Literal { len: high + 1 },
        0 => RawElement::Literal { len: take_number(rest, (high - MAX_INLINE_LITERAL) as usize)? + 1 },
        1 => RawElement::Copy { len: MIN_COPY_BYTES + (high & 7), distance: (high >> 3) << 8 | take_number(rest, 1)? },
        2 => RawElement::Copy { len: high + 1, distance: take_number(rest, 2)? },
        _ => RawElement::Copy { len: high + 1, distance: take_number(rest, 4)? },
    })
}

/// Takes a little-endian number.
fn take_number(rest: &mut &[u8], bytes: usize) -> Option<u64> {
    let digits = rest.split_off(..bytes)?;
    Some(digits.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte)))
}
