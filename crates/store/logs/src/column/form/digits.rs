//! Reads and writes decimal digits, eight at a time.

use crate::short_text::append_first;

const ZEROS: u64 = u64::from_le_bytes([b'0'; 8]);
const EIGHT_DIGITS: u64 = 100_000_000;

pub const DIGIT_PAIRS: [[u8; 2]; 100] = {
    let mut pairs = [[0; 2]; 100];
    let mut n = 0;
    while n < 100 {
        pairs[n] = [b'0' + (n / 10) as u8, b'0' + (n % 10) as u8];
        n += 1;
    }
    pairs
};

/// Parses 1 to 18 digits.
#[inline(always)]
pub fn parse_digits(text: &[u8]) -> Option<i64> {
    match text.len() {
        1..=8 => parse_short(text),
        len @ 9..=16 => Some(parse_short(&text[..len - 8])? * EIGHT_DIGITS as i64 + parse_short(&text[len - 8..])?),
        17..=18 => text.rchunks(8).rev().try_fold(0, |high, low| Some(high * EIGHT_DIGITS as i64 + parse_short(low)?)),
        _ => None,
    }
}

/// Returns how many of the lowest bytes of a word are digits.
#[inline(always)]
pub fn count_leading_digits(word: u64) -> usize {
    let values = word ^ ZEROS;
    // The sum has the high bit in each byte above 9.
    ((values | values.wrapping_add(0x7676_7676_7676_7676)) & 0x8080_8080_8080_8080).trailing_zeros() as usize / 8
}

/// Parses 1 to 8 digits.
#[inline(always)]
fn parse_short(text: &[u8]) -> Option<i64> {
    let len = text.len();
    // The pieces may overlap.
    let word = match (text.first_chunk(), text.last_chunk()) {
        (Some(head), Some(tail)) => {
            u64::from(u32::from_le_bytes(*head)) | u64::from(u32::from_le_bytes(*tail)) << (8 * (len - 4))
        }
        _ => [0, len / 2, len - 1].into_iter().fold(0, |word, at| word | u64::from(text[at]) << (8 * at)),
    };
    let digits = (word ^ ZEROS) << (8 * (8 - len));
    if count_leading_digits(word) < len {
        return None;
    }

    let pairs = (digits * 10 + (digits >> 8)) & 0x00ff_00ff_00ff_00ff;
    let quads = (pairs * 100 + (pairs >> 16)) & 0x0000_ffff_0000_ffff;
    Some(((quads * 10_000 + (quads >> 32)) & 0xffff_ffff) as i64)
}

#[inline]
pub fn count_digits(value: u64) -> usize {
    value.checked_ilog10().unwrap_or(0) as usize + 1
}

#[inline]
pub fn write_int(value: i64, out: &mut Vec<u8>) {
    if value < 0 {
        out.push(b'-');
    }
    write_digits(value.unsigned_abs(), count_digits(value.unsigned_abs()), out);
}

/// Writes the last `width` digits of a number, and at least one.
#[inline]
pub fn write_digits(value: u64, width: usize, out: &mut Vec<u8>) {
    if width > 8 {
        write_digits(value / EIGHT_DIGITS, width - 8, out);
    }
    let low = (value % EIGHT_DIGITS) as u32;
    let pairs = [low % 100, low / 100 % 100, low / 10_000 % 100, low / 1_000_000];
    let word =
        pairs.into_iter().fold(0, |word, pair| word << 16 | u64::from(u16::from_le_bytes(DIGIT_PAIRS[pair as usize])));
    let len = width.clamp(1, 8);
    append_first(&(word >> (8 * (8 - len))).to_le_bytes(), len, out);
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn digits_are_read_as_by_the_standard_library(text in "[0-9]{0,10}[/:a\u{b0}]?[0-9]{0,10}") {
            let number = parse_digits(text.as_bytes());
            prop_assert_eq!(number, text.parse().ok().filter(|_| text.len() <= 18));
            if let Some(number) = number {
                let mut written = Vec::new();
                write_digits(number as u64, text.len(), &mut written);
                write_int(-number, &mut written);
                prop_assert_eq!(written, format!("{text}{}", -number).into_bytes());
            }
        }
    }
}
