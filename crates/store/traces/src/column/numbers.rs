//! Lists of numbers. The encoder chooses a layout from their range and their distribution.

use super::{ColumnOutput, read_packed};
use crate::error::{TraceStoreError, require};
use block::EncodingForm;
use block::codecs::ints::{self, IntDecoder};
use encoding::cursor::ByteCursor;
use encoding::varint;
use hashbrown::HashMap;
use spans::is_constant;

/// A constant, runs or packed bits.
const LAYOUT_PAGE: u8 = 0;
/// Whole bytes, compressed. Unlike pco, zstd finds the sequences that repeat from trace to trace.
const LAYOUT_BYTES: u8 = 1;
/// A column of `block::codecs`, usually pco.
const LAYOUT_INTS: u8 = 2;
/// The distinct numbers, and the position of each number among them.
const LAYOUT_FEW: u8 = 3;
/// Quotients and remainders, for times from clocks that count microseconds or milliseconds.
const LAYOUT_THOUSANDS: u8 = 4;

/// Shorter lists gain nothing from the other layouts.
pub const MIN_ANALYZED_NUMBERS: usize = 64;
/// The limit of pco.
const MAX_PCO_NUMBERS: usize = 1 << 24;
const MAX_FEW_NUMBERS: usize = 256;
const MAX_DIVISIONS: u32 = 2;
/// Divisions, and [`LAYOUT_FEW`] within them.
const MAX_NESTING: u32 = MAX_DIVISIONS + 1;
const SAMPLE_SIZE: usize = 256;

pub fn put(out: &mut ColumnOutput, numbers: &[i64]) -> Result<(), TraceStoreError> {
    match out.form {
        EncodingForm::Compact => put_dividing(out, numbers, MAX_DIVISIONS),
        EncodingForm::Plain => put_bytes::<8>(out, numbers, 0),
    }
}

fn put_dividing(out: &mut ColumnOutput, numbers: &[i64], divisions: u32) -> Result<(), TraceStoreError> {
    // The page of a constant does not depend on its length.
    let numbers = if is_constant(numbers) { &numbers[..1] } else { numbers };
    if numbers.len() < MIN_ANALYZED_NUMBERS {
        put_page(out, numbers);
        return Ok(());
    }

    let (min, max) = numbers.iter().fold((i64::MAX, i64::MIN), |(min, max), n| (min.min(*n), max.max(*n)));
    if max.abs_diff(min) <= u8::MAX.into() {
        return put_bytes::<1>(out, numbers, min);
    }
    if let Some((distinct, positions)) = find_few(numbers) {
        out.bytes.push(LAYOUT_FEW);
        out.put_count(distinct.len());
        put_page(out, &distinct);
        return put_bytes::<1>(out, &positions, 0);
    }
    // Such numbers are random ids.
    if numbers.len() > MAX_PCO_NUMBERS || percent_of(numbers, |number| number.unsigned_abs() >> 60 != 0) > 50 {
        return put_bytes::<8>(out, numbers, 0);
    }
    if divisions > 0 && percent_of(numbers, |number| number != 0 && number % 1000 == 0) > 25 {
        let quotients: Vec<i64> = numbers.iter().map(|number| number.div_euclid(1000)).collect();
        let remainders: Vec<i64> = numbers.iter().map(|number| number.rem_euclid(1000)).collect();
        out.bytes.push(LAYOUT_THOUSANDS);
        put_dividing(out, &quotients, divisions - 1)?;
        return put_dividing(out, &remainders, 0);
    }
    let encoded = ints::encode(numbers, &[numbers.len() as u32])?;
    out.bytes.push(LAYOUT_INTS);
    varint::put_bytes(&mut out.bytes, &encoded.descriptor);
    varint::put_bytes(&mut out.bytes, encoded.pages.first().map_or(&[], |page| page));
    Ok(())
}

fn put_page(out: &mut ColumnOutput, numbers: &[i64]) {
    out.bytes.push(LAYOUT_PAGE);
    varint::put_bytes(&mut out.bytes, &ints::pack_page(numbers));
}

/// Each number minus `base` must fit into `WIDTH` bytes, which is 1, 2 or 8.
pub fn put_bytes<const WIDTH: usize>(
    out: &mut ColumnOutput,
    numbers: &[impl Copy + Into<i64>],
    base: i64,
) -> Result<(), TraceStoreError> {
    let mut bytes = vec![0; numbers.len() * WIDTH];
    for (stored, number) in bytes.as_chunks_mut::<WIDTH>().0.iter_mut().zip(numbers) {
        let number: i64 = (*number).into();
        stored.copy_from_slice(&number.wrapping_sub(base).to_le_bytes()[..WIDTH]);
    }
    out.bytes.extend([LAYOUT_BYTES, WIDTH as u8]);
    varint::put_signed(&mut out.bytes, base);
    out.put_packed(&bytes)
}

/// Returns the distinct numbers and the position of each number among them, unless there are many.
fn find_few(numbers: &[i64]) -> Option<(Vec<i64>, Vec<i64>)> {
    let limit = MAX_FEW_NUMBERS.min(numbers.len() / 4);
    let mut distinct = Vec::new();
    let mut known = HashMap::new();
    let mut positions = Vec::new();
    for run in numbers.chunk_by(|a, b| a == b) {
        let position = *known.entry(run[0]).or_insert_with(|| {
            distinct.push(run[0]);
            distinct.len() as i64 - 1
        });
        if distinct.len() > limit {
            return None;
        }
        positions.resize(positions.len() + run.len(), position);
    }
    Some((distinct, positions))
}

/// Estimates from a sample how many numbers have a property.
fn percent_of(numbers: &[i64], has_property: impl Fn(i64) -> bool) -> usize {
    let sample = numbers.iter().step_by(numbers.len().div_ceil(SAMPLE_SIZE));
    let size = sample.len();
    sample.filter(|number| has_property(**number)).count() * 100 / size
}

pub fn read(cursor: &mut ByteCursor<'_>, count: usize) -> Result<Vec<i64>, TraceStoreError> {
    read_nested(cursor, count, 0)
}

fn read_nested(cursor: &mut ByteCursor<'_>, count: usize, depth: u32) -> Result<Vec<i64>, TraceStoreError> {
    require(depth <= MAX_NESTING, "a list of numbers is nested too deeply")?;
    let mut numbers = Vec::new();
    match cursor.read_u8()? {
        LAYOUT_PAGE => ints::unpack_page(cursor.read_bytes()?, (count, count), &mut numbers)?,
        LAYOUT_BYTES => numbers = read_bytes(cursor)?,
        LAYOUT_INTS => IntDecoder::new(cursor.read_bytes()?)?.decode_page(cursor.read_bytes()?, count, &mut numbers)?,
        LAYOUT_FEW => {
            let distinct_count = cursor.read_at_most(MAX_FEW_NUMBERS)?;
            let distinct = read_nested(cursor, distinct_count, depth + 1)?;
            numbers = read_nested(cursor, count, depth + 1)?;
            for number in &mut numbers {
                let Some(found) = distinct.get(*number as usize) else {
                    return Err(TraceStoreError::corrupt("a list refers to an unknown number"));
                };
                *number = *found;
            }
        }
        LAYOUT_THOUSANDS => {
            numbers = read_nested(cursor, count, depth + 1)?;
            for (number, remainder) in numbers.iter_mut().zip(read_nested(cursor, count, depth + 1)?) {
                *number = number.wrapping_mul(1000).wrapping_add(remainder);
            }
        }
        _ => return Err(TraceStoreError::corrupt("a list of numbers has an unknown layout")),
    }
    require(numbers.len() == count, "a list has more or fewer numbers than stated")?;
    Ok(numbers)
}

fn read_bytes(cursor: &mut ByteCursor<'_>) -> Result<Vec<i64>, TraceStoreError> {
    let width = cursor.read_u8()?;
    let base = cursor.read_signed()?;
    let bytes = read_packed(cursor)?;
    match width {
        1 => Ok(widen(&bytes, base, |[byte]| byte.into())),
        2 => Ok(widen(&bytes, base, |pair| u16::from_le_bytes(pair).into())),
        8 => Ok(widen(&bytes, base, i64::from_le_bytes)),
        _ => Err(TraceStoreError::corrupt("a list of numbers has an unknown width")),
    }
}

fn widen<const WIDTH: usize>(bytes: &[u8], base: i64, read: impl Fn([u8; WIDTH]) -> i64) -> Vec<i64> {
    bytes.as_chunks().0.iter().map(|stored| base.wrapping_add(read(*stored))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn random(seed: i64) -> i64 {
        xxhash_rust::xxh3::xxh3_64(&seed.to_le_bytes()) as i64
    }

    #[test]
    fn each_kind_of_numbers_gets_a_fitting_layout() {
        let check = |number: fn(i64) -> i64, layout: u8, max_bits: usize| {
            let numbers: Vec<i64> = (0..4000).map(number).collect();
            let mut out = ColumnOutput::new(EncodingForm::Compact).expect("a context");
            put(&mut out, &numbers).expect("encodes");
            assert_eq!(read(&mut ByteCursor::new(&out.bytes), numbers.len()).expect("decodes"), numbers);
            assert_eq!(out.bytes[0], layout);
            assert!(out.bytes.len() * 8 <= max_bits * numbers.len(), "{} bytes in layout {layout}", out.bytes.len());
        };
        check(|_| i64::MIN, LAYOUT_PAGE, 1);
        check(|n| (random(n % 40) & 127) - 60, LAYOUT_BYTES, 1);
        check(random, LAYOUT_BYTES, 65);
        check(|n| [200, 404, i64::MIN, i64::MAX][random(n) as usize % 4], LAYOUT_FEW, 3);
        check(|n| random(n) & 0xf_ffff, LAYOUT_INTS, 21);
        check(|n| (random(n) >> 52) * 1000, LAYOUT_THOUSANDS, 13);
        check(|n| (random(n) >> 52) * 1_000_000, LAYOUT_THOUSANDS, 13);
        check(|n| if n == 7 { i64::MIN } else { (random(n) >> 52) * 1_000_000_000 }, LAYOUT_THOUSANDS, 24);
    }

    #[test]
    fn deep_nesting_is_refused() {
        assert!(read(&mut ByteCursor::new(&[LAYOUT_THOUSANDS; 100_000]), 1).is_err());
    }
}
