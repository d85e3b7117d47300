//! Encodes runs of integers, with pco or with bit packing per group, whichever is smaller.

use crate::error::{MetricStoreError, corrupt};
use block::EncodingForm;
use block::codecs::ints;
use encoding::cursor::ByteCursor;
use encoding::varint::{put_bytes, put_signed};

const METHOD_PCO: u8 = 0;
const METHOD_PACKED: u8 = 1;

/// Equal numbers take no space. A page may have this many numbers, 256 MiB once decoded, and one more for each of its
/// bits. That bounds the memory of readers, but not the length of a series.
const MAX_FREE_NUMBERS: usize = 1 << 25;
/// A longer run takes at least a bit for each number. The other half is for the other runs of its page.
const MAX_FREE_RUN_NUMBERS: usize = MAX_FREE_NUMBERS / 2;

/// Compresses integers with reused buffers.
pub struct NumberEncoder {
    level: usize,
    packed: Vec<u8>,
}

impl NumberEncoder {
    pub fn new(level: usize) -> NumberEncoder {
        NumberEncoder { level: level.min(12), packed: Vec::new() }
    }

    /// Appends `numbers`. `groups` has the lengths of consecutive groups with similar numbers. Neither the total nor
    /// these lengths are written.
    pub fn put(
        &mut self,
        numbers: &[i64],
        groups: &[usize],
        form: EncodingForm,
        out: &mut Vec<u8>,
    ) -> Result<(), MetricStoreError> {
        if numbers.is_empty() {
            return Ok(());
        }
        self.packed.clear();
        let is_long = numbers.len() > MAX_FREE_RUN_NUMBERS;
        pack_groups(numbers, groups, u32::from(is_long), &mut self.packed);
        // The header of pco is larger than a short run.
        if form == EncodingForm::Compact && !is_long && self.packed.len() > 64 {
            let better = ints::compress_standalone(numbers, self.level)
                .map_err(|e| MetricStoreError::Compress { why: e.to_string() })?;
            if better.len() < self.packed.len() {
                out.push(METHOD_PCO);
                put_bytes(out, &better);
                return Ok(());
            }
        }
        out.push(METHOD_PACKED);
        put_bytes(out, &self.packed);
        Ok(())
    }
}

/// Returns how many numbers the runs of a page of this length may have together.
pub fn max_page_numbers(page_bytes: usize) -> usize {
    page_bytes.saturating_mul(8).saturating_add(MAX_FREE_NUMBERS).min(u32::MAX as usize)
}

/// Reads a run of `n` numbers without decoding it. Returns its method and data.
pub fn read_run<'a>(cursor: &mut ByteCursor<'a>, n: usize) -> Result<(u8, &'a [u8]), MetricStoreError> {
    if n == 0 {
        return Ok((METHOD_PACKED, &[]));
    }
    Ok((cursor.read_u8()?, cursor.read_bytes()?))
}

/// Replaces `out` with the numbers of a run that `read_run` returned.
pub fn decode_run((method, data): (u8, &[u8]), groups: &[usize], out: &mut Vec<i64>) -> Result<(), MetricStoreError> {
    let n = groups.iter().sum();
    match method {
        _ if n == 0 => out.clear(),
        METHOD_PCO => {
            // pco overwrites everything, so zeros are written only where `out` grows.
            out.resize(n, 0i64);
            if !ints::decompress_standalone(data, out) {
                return corrupt("a run of numbers does not decompress");
            }
        }
        METHOD_PACKED => {
            out.clear();
            out.reserve_exact(n);
            let mut cursor = ByteCursor::new(data);
            groups.iter().try_for_each(|&group| unpack_group(&mut cursor, group, out))?;
        }
        _ => return corrupt("a run of numbers has an unknown method"),
    }
    Ok(())
}

/// Writes for each group its minimum, the bit width, and the differences to the minimum, lowest bit first.
fn pack_groups(mut numbers: &[i64], groups: &[usize], min_width: u32, out: &mut Vec<u8>) {
    for &group in groups {
        let (own, rest) = numbers.split_at(group.min(numbers.len()));
        numbers = rest;
        let (Some(&min), Some(&max)) = (own.iter().min(), own.iter().max()) else { continue };
        let width = (64 - (max.wrapping_sub(min) as u64).leading_zeros()).max(min_width);
        put_signed(out, min);
        out.push(width as u8);
        let mut word = 0u128;
        let mut filled = 0;
        for &number in own {
            word |= u128::from(number.wrapping_sub(min) as u64) << filled;
            filled += width;
            while filled >= 32 {
                out.extend_from_slice(&(word as u32).to_le_bytes());
                word >>= 32;
                filled -= 32;
            }
        }
        let left = filled.div_ceil(8) as usize;
        out.extend_from_slice(&word.to_le_bytes()[..left]);
    }
}

fn unpack_group(cursor: &mut ByteCursor<'_>, n: usize, out: &mut Vec<i64>) -> Result<(), MetricStoreError> {
    if n == 0 {
        return Ok(());
    }
    let min = cursor.read_signed()?;
    let width = u32::from(cursor.read_u8()?);
    if width > 64 {
        return corrupt("a group of numbers has more than 64 bits per number");
    }
    if width == 0 {
        out.extend(std::iter::repeat_n(min, n));
        return Ok(());
    }
    let bytes = n.checked_mul(width as usize).map(|bits| bits.div_ceil(8));
    let data = cursor.read_slice(bytes.unwrap_or(usize::MAX))?;
    let mask = if width == 64 { u64::MAX } else { (1 << width) - 1 };
    let mut word = 0u128;
    let mut filled = 0;
    let mut at = 0;
    for _ in 0..n {
        while filled < width {
            let next = match data.get(at..at + 8) {
                Some(eight) => (8, u64::from_le_bytes(eight.try_into().unwrap_or_default())),
                None => (1, u64::from(data.get(at).copied().unwrap_or(0))),
            };
            word |= u128::from(next.1) << filled;
            filled += 8 * next.0;
            at += next.0 as usize;
        }
        out.push(min.wrapping_add((word as u64 & mask) as i64));
        word >>= width;
        filled -= width;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn check(numbers: &[i64], groups: &[usize]) {
        let mut out = Vec::new();
        NumberEncoder::new(6).put(numbers, groups, EncodingForm::Compact, &mut out).expect("compresses");
        let mut cursor = ByteCursor::new(&out);
        let run = read_run(&mut cursor, numbers.len()).expect("reads");
        for before in [0, numbers.len() / 2, numbers.len() + 3] {
            let mut out = vec![77; before];
            decode_run(run, groups, &mut out).expect("decodes");
            assert_eq!(out, numbers);
        }
        assert!(cursor.is_empty());
        for len in 0..out.len() {
            if let Ok(run) = read_run(&mut ByteCursor::new(&out[..len]), numbers.len()) {
                let _ = decode_run(run, groups, &mut Vec::new());
            }
        }
    }

    #[test]
    fn extreme_numbers_round_trip() {
        check(&[], &[]);
        check(&[i64::MIN, i64::MAX, 0, -1], &[4]);
        check(&[5; 1000], &[1000]);
        check(&[1, 2, 3, 1 << 40], &[3, 1]);
        check(&(0..5000).map(|n| n * n % 977).collect::<Vec<_>>(), &[2000, 3000]);
    }

    #[test]
    fn a_long_run_of_equal_numbers_is_within_the_limit_of_readers() {
        let numbers = vec![0; MAX_FREE_RUN_NUMBERS + 1];
        let mut out = Vec::new();
        NumberEncoder::new(6).put(&numbers, &[numbers.len()], EncodingForm::Compact, &mut out).expect("packs");
        assert!(max_page_numbers(out.len()) >= MAX_FREE_NUMBERS + numbers.len());
    }

    proptest! {
        #[test]
        fn runs_round_trip(groups in prop::collection::vec(prop::collection::vec(any::<i64>().prop_map(|n| n >> 40), 0..50), 0..20)) {
            let lens: Vec<usize> = groups.iter().map(Vec::len).collect();
            check(&groups.concat(), &lens);
        }

        #[test]
        fn arbitrary_bytes_never_panic(method in 0u8..3, bytes in prop::collection::vec(any::<u8>(), 0..100), n in 0usize..300) {
            let _ = decode_run((method, &bytes), &[n], &mut Vec::new());
        }
    }
}
