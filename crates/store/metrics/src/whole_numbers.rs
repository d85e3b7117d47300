//! Finds floats that can be stored as integers.

/// Returns the integer that a float equals. `None` for fractions, magnitudes of 2^53 or more, and minus zero.
pub fn as_int(bits: u64) -> Option<i64> {
    const EXACT: i64 = 1 << 53;
    let whole = f64::from_bits(bits) as i64;
    ((whole as f64).to_bits() == bits && -EXACT < whole && whole < EXACT).then_some(whole)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integers_are_detected() {
        let cases = [
            (0.0, Some(0)),
            (-0.0, None),
            (3.0, Some(3)),
            (-7.0, Some(-7)),
            (0.5, None),
            (1e300, None),
            (f64::NAN, None),
        ];
        for (value, want) in cases {
            assert_eq!(as_int(value.to_bits()), want, "{value}");
        }
    }
}
