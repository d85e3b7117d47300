//! Formats floating-point numbers as Go does.

/// `%v`: the shortest exact digits, with an exponent from 1e+06 on.
pub fn shortest(v: f64) -> String {
    if (1e-4..1e6).contains(&v.abs()) {
        return v.to_string();
    }
    special(v).unwrap_or_else(|| general(&format!("{v:e}"), 6))
}

/// `%.4g`, where `digits` is 4: significant digits without trailing zeros.
pub fn rounded(v: f64, digits: usize) -> String {
    let digits = digits.max(1);
    special(v).unwrap_or_else(|| general(&format!("{v:.*e}", digits - 1), digits as i32))
}

/// `%.3e`, where `decimals` is 3. `None` gives the shortest exact digits.
pub fn scientific(v: f64, decimals: Option<usize>) -> String {
    special(v).unwrap_or_else(|| {
        let text = decimals.map_or_else(|| format!("{v:e}"), |decimals| format!("{v:.decimals$e}"));
        let (digits, exponent) = split(&text);
        with_exponent(digits, exponent)
    })
}

/// `%.3f`, where `decimals` is 3.
pub fn fixed(v: f64, decimals: usize) -> String {
    special(v).unwrap_or_else(|| format!("{v:.decimals$}"))
}

fn special(v: f64) -> Option<String> {
    match v {
        _ if v.is_nan() => Some("NaN".into()),
        f64::INFINITY => Some("+Inf".into()),
        f64::NEG_INFINITY => Some("-Inf".into()),
        _ => None,
    }
}

/// Converts Rust's scientific notation (`-1.25e3`). Exponents below -4 and from `most` on are kept.
fn general(scientific: &str, most: i32) -> String {
    let (digits, exponent) = split(scientific);
    let digits = if digits.contains('.') { digits.trim_end_matches('0').trim_end_matches('.') } else { digits };
    if !(-4..most).contains(&exponent) {
        return with_exponent(digits, exponent);
    }
    let (sign, digits) = digits.strip_prefix('-').map_or(("", digits), |digits| ("-", digits));
    let digits = digits.replace('.', "");
    let Ok(point) = usize::try_from(exponent + 1) else {
        return format!("{sign}0.{}{digits}", "0".repeat(exponent.unsigned_abs() as usize - 1));
    };
    match digits.len() {
        _ if point == 0 => format!("{sign}0.{digits}"),
        length if length > point => format!("{sign}{}.{}", &digits[..point], &digits[point..]),
        length => format!("{sign}{digits}{}", "0".repeat(point - length)),
    }
}

fn split(text: &str) -> (&str, i32) {
    let (digits, exponent) = text.split_once('e').unwrap_or((text, "0"));
    (digits, exponent.parse().unwrap_or(0))
}

fn with_exponent(digits: &str, exponent: i32) -> String {
    let sign = if exponent < 0 { '-' } else { '+' };
    format!("{digits}e{sign}{:02}", exponent.abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_printed_as_go_does() {
        for (v, short, four, fixed_2, scientific_2) in [
            (0.0, "0", "0", "0.00", "0.00e+00"),
            (-0.5, "-0.5", "-0.5", "-0.50", "-5.00e-01"),
            (1_234_567.0, "1.234567e+06", "1.235e+06", "1234567.00", "1.23e+06"),
            (100_000.0, "100000", "1e+05", "100000.00", "1.00e+05"),
            (123.456, "123.456", "123.5", "123.46", "1.23e+02"),
            (0.000_123_4, "0.0001234", "0.0001234", "0.00", "1.23e-04"),
            (0.012_5, "0.0125", "0.0125", "0.01", "1.25e-02"),
            (-1e-7, "-1e-07", "-1e-07", "-0.00", "-1.00e-07"),
            (1e123, "1e+123", "1e+123", "", "1.00e+123"),
            (f64::INFINITY, "+Inf", "+Inf", "+Inf", "+Inf"),
            (f64::NAN, "NaN", "NaN", "NaN", "NaN"),
        ] {
            assert_eq!((shortest(v).as_str(), rounded(v, 4).as_str()), (short, four), "{v}");
            assert_eq!(scientific(v, Some(2)), scientific_2, "{v}");
            assert!(fixed_2.is_empty() || fixed(v, 2) == fixed_2, "{v}");
        }
    }
}
