//! IPv4 addresses as numbers. No branch depends on the lengths of their parts, which cannot be predicted.

use super::digits::count_leading_digits;
use crate::short_text::append_first;

/// Each number of an address with a full stop after it, and the length of that.
const ADDRESS_PARTS: [([u8; 4], u8); 256] = {
    let mut parts = [([0; 4], 0); 256];
    let mut n = 0;
    while n < 256 {
        let padded =
            u32::from_le_bytes([b'0' + (n / 100) as u8, b'0' + (n / 10 % 10) as u8, b'0' + (n % 10) as u8, b'.']);
        let zeros = (n < 10) as u8 + (n < 100) as u8;
        parts[n] = ((padded >> (8 * zeros)).to_le_bytes(), 4 - zeros);
        n += 1;
    }
    parts
};

/// Returns the address at the start of a text, and the rest.
#[inline(always)]
pub fn split_address(text: &[u8]) -> Option<(i64, &[u8])> {
    // Each half has at most eight bytes, with its full stop.
    let (high, middle) = read_half(word_at(text, 0))?;
    if text.get(middle) != Some(&b'.') {
        return None;
    }
    let (low, len) = read_half(word_at(text, middle + 1))?;
    Some((i64::from(high << 16 | low), text.get(middle + 1 + len..)?))
}

/// Returns eight bytes, with zeros for those beyond the text.
#[inline(always)]
fn word_at(text: &[u8], at: usize) -> u64 {
    let start = at.min(text.len().saturating_sub(8));
    let word = match text[start..].first_chunk() {
        Some(bytes) => u64::from_le_bytes(*bytes),
        None => text.iter().rfold(0, |word, byte| word << 8 | u64::from(*byte)),
    };
    word.unbounded_shr(8 * (at - start) as u32)
}

/// Reads two parts with a full stop between them. Returns their 16 bits and the length of their text.
#[inline(always)]
fn read_half(word: u64) -> Option<(u32, usize)> {
    let (first, first_len) = read_part(word)?;
    let rest = word >> (8 * first_len);
    let (second, second_len) = read_part(rest >> 8)?;
    (rest as u8 == b'.').then_some((first << 8 | second, first_len + 1 + second_len))
}

#[inline(always)]
fn read_part(word: u64) -> Option<(u32, usize)> {
    let len = count_leading_digits(word | 0xff << 32);
    let [_, hundreds, tens, ones] = (((word & 0x0f0f_0f0f) << (32 - 8 * len)) as u32).to_le_bytes().map(u32::from);
    let number = hundreds * 100 + tens * 10 + ones;
    (usize::from(ADDRESS_PARTS.get(number as usize)?.1) == len + 1).then_some((number, len))
}

/// Returns the text of two parts, each with a full stop, and its length.
#[inline(always)]
fn format_half(parts: [u8; 2]) -> (u64, usize) {
    let [(first, first_len), (second, second_len)] = parts.map(|part| ADDRESS_PARTS[usize::from(part)]);
    let text = u64::from(u32::from_le_bytes(first)) | u64::from(u32::from_le_bytes(second)) << (8 * first_len);
    (text, usize::from(first_len + second_len))
}

#[inline]
pub fn write_address(value: i64, out: &mut Vec<u8>) {
    let [a, b, c, d] = (value as u32).to_be_bytes();
    let (high, high_len) = format_half([a, b]);
    let (low, low_len) = format_half([c, d]);
    append_first(&high.to_le_bytes(), high_len, out);
    append_first(&low.to_le_bytes(), low_len - 1, out);
}
