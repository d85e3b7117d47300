//! Lists of floating-point numbers. Prices and other short decimals are stored as integers.

use super::{ColumnOutput, numbers};
use crate::error::TraceStoreError;
use block::EncodingForm;
use encoding::cursor::ByteCursor;

const SCALES: [f64; 7] = [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6];
/// Stands in place of a number of digits if the bits are stored.
const UNSCALED: u8 = u8::MAX;

/// Takes the bits of each number.
pub fn put(out: &mut ColumnOutput, doubles: &[i64]) -> Result<(), TraceStoreError> {
    if out.form == EncodingForm::Compact {
        for (digits, scale) in SCALES.into_iter().enumerate() {
            if let Some(scaled) = doubles.iter().map(|bits| scale_exactly(*bits, scale)).collect::<Option<Vec<_>>>() {
                out.bytes.push(digits as u8);
                return numbers::put(out, &scaled);
            }
        }
    }
    out.bytes.push(UNSCALED);
    numbers::put(out, doubles)
}

fn scale_exactly(bits: i64, scale: f64) -> Option<i64> {
    let scaled = (f64::from_bits(bits as u64) * scale).round() as i64;
    (unscale(scaled, scale) == bits).then_some(scaled)
}

fn unscale(scaled: i64, scale: f64) -> i64 {
    (scaled as f64 / scale).to_bits() as i64
}

pub fn read(cursor: &mut ByteCursor<'_>, count: usize) -> Result<Vec<i64>, TraceStoreError> {
    let digits = cursor.read_u8()?;
    let stored = numbers::read(cursor, count)?;
    match SCALES.get(usize::from(digits)) {
        Some(scale) => Ok(stored.into_iter().map(|scaled| unscale(scaled, *scale)).collect()),
        None if digits == UNSCALED => Ok(stored),
        None => Err(TraceStoreError::corrupt("a list of decimals has too many digits")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bit_is_kept() {
        let cases: [(&[f64], u8); 6] = [
            (&[1.0, -7.0, 0.0], 0),
            (&[227.5, 19.99, 0.07], 2),
            (&[1.5, -0.0], UNSCALED),
            (&[0.1 + 0.2], UNSCALED),
            (&[f64::NAN], UNSCALED),
            (&[f64::INFINITY, f64::MAX, f64::MIN_POSITIVE], UNSCALED),
        ];
        for (doubles, digits) in cases {
            let bits: Vec<i64> = doubles.iter().map(|double| double.to_bits() as i64).collect();
            let mut out = ColumnOutput::new(EncodingForm::Compact).expect("a context");
            put(&mut out, &bits).expect("encodes");
            assert_eq!(out.bytes[0], digits, "{doubles:?}");
            assert_eq!(read(&mut ByteCursor::new(&out.bytes), bits.len()).expect("decodes"), bits);
        }
    }
}
