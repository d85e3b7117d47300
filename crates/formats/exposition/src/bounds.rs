//! The values of the labels `le` and `quantile`.

use std::fmt::Write;

pub const BUCKET_LABEL: &str = "le";
pub const QUANTILE_LABEL: &str = "quantile";

/// Appends a number in the canonical form of OpenMetrics: Go's `%g`, with `.0` after a whole number.
pub fn write_bound(out: &mut String, bound: f64) {
    // Writing to a string cannot fail.
    let _ = match bound {
        f64::INFINITY => write!(out, "+Inf"),
        f64::NEG_INFINITY => write!(out, "-Inf"),
        0.0 => write!(out, "0.0"),
        _ if bound.is_nan() || (1e-4..1e6).contains(&bound.abs()) => write!(out, "{bound:?}"),
        _ => write_with_exponent(out, bound),
    };
}

/// Go writes an exponent with a sign and at least two digits.
fn write_with_exponent(out: &mut String, bound: f64) -> std::fmt::Result {
    write!(out, "{bound:e}")?;
    let digits_at = out.rfind('e').map_or(out.len(), |at| at + 1);
    let exponent: i32 = out[digits_at..].parse().unwrap_or(0);
    out.truncate(digits_at);
    write!(out, "{exponent:+03}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_are_written_as_prometheus_writes_them() {
        let cases = ["0.0", "1.0", "-2.5", "0.0001", "1e-05", "100000.0", "1e+06", "1.5e+100", "+Inf", "-Inf", "NaN"];
        for case in cases {
            let mut text = "le".to_owned();
            write_bound(&mut text, case.parse().unwrap());
            assert_eq!(text, format!("le{case}"));
        }
    }
}
