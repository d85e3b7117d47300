//! Parses literals: numbers, durations and quoted strings.

/// Parses a number: decimal, hexadecimal, with an exponent, with underscores between digits, `Inf` or `NaN`. As in Go,
/// a whole number with a leading zero is octal.
pub fn parse_number(text: &str) -> Option<f64> {
    if text.eq_ignore_ascii_case("inf") {
        return Some(f64::INFINITY);
    }
    if text.eq_ignore_ascii_case("nan") {
        return Some(f64::NAN);
    }
    if text.starts_with('_') || text.ends_with('_') || text.contains("__") || text.contains("_.") || text.contains("._")
    {
        return None;
    }
    let digits = text.replace('_', "");
    if let Some(hex) = digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")) {
        return u64::from_str_radix(hex, 16).ok().filter(|_| !hex.starts_with('+')).map(|n| n as f64);
    }
    if digits.len() > 1 && digits.starts_with('0') && digits.bytes().all(|b| (b'0'..=b'7').contains(&b)) {
        return u64::from_str_radix(&digits, 8).ok().map(|n| n as f64);
    }
    let first = digits.bytes().next()?;
    if !(first.is_ascii_digit() || first == b'.') || !digits.bytes().any(|b| b.is_ascii_digit()) {
        return None;
    }
    digits.parse().ok()
}

/// Parses a duration such as `1h30m` and returns its seconds. Units must be in descending order, each at most once.
pub fn parse_duration_seconds(text: &str) -> Option<f64> {
    let millis = model::DurationDialect::Prometheus.parse_nanos(text).ok()? / 1_000_000;
    Some(millis as f64 / 1000.0)
}

/// Returns the bytes of a string literal. `text` includes the quotes. Escapes are those of Go.
pub fn unquote(text: &str) -> Option<Vec<u8>> {
    let mark = text.bytes().next()?;
    model::quoting::unquote(text.get(1..text.len() - 1)?, mark)
}

/// Quotes bytes as Go's `%q` does.
pub fn go_quote(bytes: &[u8]) -> String {
    let mut out = String::from("\"");
    for chunk in bytes.utf8_chunks() {
        model::quoting::push_escaped(&mut out, chunk.valid());
        for byte in chunk.invalid() {
            out += &format!("\\x{byte:02x}");
        }
    }
    out.push('"');
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers() {
        for (text, want) in [
            ("1", 1.0),
            ("017", 15.0),
            ("0x1F", 31.0),
            ("1_000", 1000.0),
            (".5", 0.5),
            ("5.", 5.0),
            ("1e3", 1000.0),
            ("1.5e-3", 0.0015),
            ("Inf", f64::INFINITY),
            ("08", 8.0),
        ] {
            assert_eq!(parse_number(text), Some(want), "{text}");
        }
        for bad in ["", ".", "1m", "0x", "1__0", "1_", "e5", "0x+1"] {
            assert_eq!(parse_number(bad), None, "{bad}");
        }
    }

    #[test]
    fn durations() {
        for (text, want) in
            [("1h30m", 5400.0), ("5m", 300.0), ("1ms", 0.001), ("1y2w3d4h5m6s7ms", 33_019_506.007), ("0s", 0.0)]
        {
            assert_eq!(parse_duration_seconds(text), Some(want), "{text}");
        }
        for bad in ["", "5", "m", "1m1h", "1m1m", "1.5m", "99999999999y"] {
            assert_eq!(parse_duration_seconds(bad), None, "{bad}");
        }
    }

    #[test]
    fn strings() {
        for (text, want) in
            [(r#""a\n\x41\101\u00e4""#, "a\nAAä"), (r"'it\'s'", "it's"), ("`a\\n`", "a\\n"), (r#""""#, "")]
        {
            assert_eq!(unquote(text).as_deref(), Some(want.as_bytes()), "{text}");
        }
        for bad in [r#""\z""#, r#""\x4""#, r#""\777""#, r#""\ud800""#, r#""\'""#] {
            assert!(unquote(bad).is_none(), "{bad}");
        }
        assert_eq!(go_quote(b"a\xc5z\"\n"), r#""a\xc5z\"\n""#);
    }
}
