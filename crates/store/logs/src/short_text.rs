//! Compares, searches and copies texts of a few bytes. A call of `memcmp` or `memcpy` costs more than the work itself.

use std::ops::Range;

/// A text that has this many bytes after its start is copied in one piece.
pub const COPIED_BYTES: usize = 32;
/// The width of the vectors that all supported CPUs have.
pub const VECTOR_BYTES: usize = 16;
pub const MAX_PACKED_BYTES: usize = 15;

#[inline(always)]
pub fn are_equal(a: &[u8], b: &[u8]) -> bool {
    a.len() == b.len()
        && match a.len() {
            0 => true,
            len @ 1..4 => have_equal_ends::<1>(a, b) && a[len / 2] == b[len / 2],
            4..8 => have_equal_ends::<4>(a, b),
            8..16 => have_equal_ends::<8>(a, b),
            16..=32 => have_equal_ends::<16>(a, b),
            _ => a == b,
        }
}

#[inline(always)]
fn have_equal_ends<const N: usize>(a: &[u8], b: &[u8]) -> bool {
    a.first_chunk::<N>() == b.first_chunk::<N>() && a.last_chunk::<N>() == b.last_chunk::<N>()
}

/// Returns the first position below [`VECTOR_BYTES`] that passes a test, which should have no branches.
#[inline(always)]
pub fn find_in_vector(test: impl Fn(usize) -> bool) -> Option<usize> {
    let mut marks = [0u8; VECTOR_BYTES];
    for (at, mark) in marks.iter_mut().enumerate() {
        *mark = u8::from(test(at)).wrapping_neg();
    }
    // The compiler uses vector instructions only if it has to store the marks.
    std::hint::black_box(&mut marks);
    let marks = u128::from_le_bytes(marks);
    (marks != 0).then(|| marks.trailing_zeros() as usize / 8)
}

/// Returns a number that no other text has, for a text of up to [`MAX_PACKED_BYTES`]: its bytes, and its length in the
/// highest one. It reads on behind the range, so that no branch depends on the length.
#[inline(always)]
pub fn pack_range(text: &[u8], range: Range<usize>) -> u128 {
    const MASKS: [u128; MAX_PACKED_BYTES + 1] = {
        let mut masks = [0; MAX_PACKED_BYTES + 1];
        let mut len = 0;
        while len < masks.len() {
            masks[len] = (1 << (8 * len)) - 1;
            len += 1;
        }
        masks
    };
    let len = range.end - range.start;
    let bytes = match text[range.start..].first_chunk() {
        Some(chunk) => u128::from_le_bytes(*chunk) & MASKS[len],
        None => text[range].iter().rfold(0, |bytes, byte| bytes << 8 | u128::from(*byte)),
    };
    bytes | (len as u128) << (8 * MAX_PACKED_BYTES)
}

/// Copies `text[range]` to `out[at..]`, and returns the end of the copy. May overwrite [`COPIED_BYTES`] bytes.
#[inline(always)]
pub fn copy_range(text: &[u8], range: &Range<u32>, out: &mut [u8], at: u32) -> u32 {
    let to = at as usize;
    let start = range.start as usize;
    let len = (range.end - range.start) as usize;
    match text.get(start..start + COPIED_BYTES) {
        Some(chunk) if len <= COPIED_BYTES => out[to..to + COPIED_BYTES].copy_from_slice(chunk),
        _ => copy_long(&text[start..start + len], &mut out[to..]),
    }
    at + len as u32
}

/// If it were inlined, the compiler would use one call of `memcpy` for short texts too.
#[inline(never)]
fn copy_long(text: &[u8], out: &mut [u8]) {
    out[..text.len()].copy_from_slice(text);
}

/// Appends `text[range]`.
#[inline(always)]
pub fn append_range(text: &[u8], range: Range<usize>, out: &mut Vec<u8>) {
    match text[range.start..].first_chunk::<COPIED_BYTES>() {
        Some(chunk) if range.len() <= COPIED_BYTES => append_first(chunk, range.len(), out),
        _ => out.extend_from_slice(&text[range]),
    }
}

/// Appends `chunk[..len]`.
#[inline(always)]
pub fn append_first<const N: usize>(chunk: &[u8; N], len: usize, out: &mut Vec<u8>) {
    let end = out.len() + len;
    out.extend_from_slice(chunk);
    out.truncate(end);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_byte_of_each_length_counts() {
        let text: Vec<u8> = (0..40).collect();
        for len in 0..text.len() {
            assert!(are_equal(&text[..len], &text[..len]) && !are_equal(&text[..len], &text));
            for at in 0..len {
                let mut copy = vec![];
                append_range(&text, 0..at, &mut copy);
                append_range(&text, at..len, &mut copy);
                assert_eq!(copy, text[..len]);
                copy[at] += 1;
                assert!(!are_equal(&copy, &text[..len]));
            }
        }
    }
}
