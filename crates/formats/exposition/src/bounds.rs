//! The values of the labels `le` and `quantile`.

use std::fmt::Write;

pub const BUCKET_LABEL: &str = "le";
pub const QUANTILE_LABEL: &str = "quantile";

/// Appends a number in the canonical form of OpenMetrics: Go's `%g`, with `.0` after a whole number.
pub fn write_bound(out: &mut String, bound: f64) {
    // Writing to a string cannot fail.
    let _ = match bound {
        0.0 => write!(out, "0.0"),
        _ if (1e-4..1e6).contains(&bound.abs()) => write!(out, "{bound:?}"),
        _ => out.write_str(&model::go_float::scientific(bound, None)),
    };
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
