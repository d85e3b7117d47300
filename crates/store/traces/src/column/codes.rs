//! Lists of positions in a dictionary.

use super::{ColumnOutput, numbers};
use crate::error::{TraceStoreError, require};
use block::EncodingForm;
use encoding::cursor::ByteCursor;

const LAYOUT_PLAIN: u8 = 0;
/// Each code is subtracted from the lowest one above all earlier codes, so that new values are zeros.
const LAYOUT_STEPS: u8 = 1;

/// All codes must be less than `distinct`.
pub fn put(out: &mut ColumnOutput, codes: &[u32], distinct: usize) -> Result<(), TraceStoreError> {
    if out.form == EncodingForm::Plain {
        out.bytes.push(LAYOUT_PLAIN);
        return numbers::put_bytes::<8>(out, codes, 0);
    }

    let is_mostly_new = distinct > 1 && distinct * 4 > codes.len();
    if is_mostly_new || distinct > 1 << 16 {
        return put_steps(out, codes);
    }

    let start = out.bytes.len();
    out.bytes.push(LAYOUT_PLAIN);
    if distinct == 1 {
        return numbers::put(out, &[0]);
    }
    if codes.len() < numbers::MIN_ANALYZED_NUMBERS {
        return numbers::put(out, &codes.iter().map(|code| i64::from(*code)).collect::<Vec<_>>());
    }
    if distinct <= 1 << 8 {
        return numbers::put_bytes::<1>(out, codes, 0);
    }

    // Plain codes are shorter if values return all the time, and steps if each is used for a while.
    numbers::put_bytes::<2>(out, codes, 0)?;
    let middle = out.bytes.len();
    put_steps(out, codes)?;
    let end = out.bytes.len();
    out.bytes.drain(if middle - start > end - middle { start..middle } else { middle..end });
    Ok(())
}

fn put_steps(out: &mut ColumnOutput, codes: &[u32]) -> Result<(), TraceStoreError> {
    let mut next = 0;
    let to_step = |code: &u32| {
        let step = next - i64::from(*code);
        next = next.max(i64::from(*code) + 1);
        step
    };
    out.bytes.push(LAYOUT_STEPS);
    numbers::put(out, &codes.iter().map(to_step).collect::<Vec<_>>())
}

/// `distinct` must fit into 32 bits.
pub fn read(cursor: &mut ByteCursor<'_>, count: usize, distinct: usize) -> Result<Vec<u32>, TraceStoreError> {
    let layout = cursor.read_u8()?;
    require(layout <= LAYOUT_STEPS, "a list of codes has an unknown layout")?;
    let mut codes = numbers::read(cursor, count)?;
    if layout == LAYOUT_STEPS {
        let mut next = 0i64;
        for code in &mut codes {
            *code = next.wrapping_sub(*code);
            next = next.max(code.wrapping_add(1));
        }
    }
    // One of the terms is negative for a code out of range. Unlike comparisons, this is vectorized on any CPU.
    let signs = codes.iter().fold(0, |all, code| all | code | (distinct as i64 - 1).wrapping_sub(*code));
    require(signs >= 0, "a code refers to an unknown value")?;
    Ok(codes.iter().map(|code| *code as u32).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_are_short_and_checked() {
        let check = |code: fn(u32) -> u32, layout: u8, max_bytes: usize| {
            let codes: Vec<u32> = (0..8000).map(code).collect();
            let distinct = *codes.iter().max().expect("codes") as usize + 1;
            let mut out = ColumnOutput::new(EncodingForm::Compact).expect("a context");
            put(&mut out, &codes, distinct).expect("encodes");
            assert_eq!(read(&mut ByteCursor::new(&out.bytes), 8000, distinct).expect("decodes"), codes);
            assert!(read(&mut ByteCursor::new(&out.bytes), 8000, distinct - 1).is_err());
            assert_eq!(out.bytes[0], layout);
            assert!(out.bytes.len() <= max_bytes, "{} bytes", out.bytes.len());
        };
        check(|_| 0, LAYOUT_PLAIN, 8);
        check(|row| row, LAYOUT_STEPS, 8);
        check(|row| row / 8, LAYOUT_STEPS, 400);
        check(|row| row * 7 % 50, LAYOUT_PLAIN, 400);
        check(|row| row * row % 499, LAYOUT_PLAIN, 1100);
    }
}
