//! Parses and formats durations, byte sizes and numbers as Go and Prometheus do.

use go_template::quote::quote;
use model::duration::{self, DurationDialect, DurationParseError};

/// Parses a duration as Go's `time.ParseDuration` does. Returns nanoseconds, or Go's error message.
pub(crate) fn parse_go_duration(text: &str) -> Result<i64, String> {
    DurationDialect::Go.parse_nanos(text).map_err(|error| match error {
        DurationParseError::MissingUnit => format!("time: missing unit in duration {}", quote(text)),
        DurationParseError::UnknownUnit(unit) => {
            format!("time: unknown unit {} in duration {}", quote(unit), quote(text))
        }
        _ => format!("time: invalid duration {}", quote(text)),
    })
}

/// Parses a duration in a query. Returns nanoseconds, or Prometheus' error message.
pub(crate) fn parse_duration(text: &str) -> Result<i64, String> {
    DurationDialect::LogQl.parse_nanos(text).map_err(|error| match error {
        _ if text.is_empty() => "empty duration string".into(),
        DurationParseError::OutOfRange => "duration out of range".into(),
        DurationParseError::UnknownUnit(unit) => format!("unknown unit {} in duration {}", quote(unit), quote(text)),
        _ => format!("not a valid duration string: {}", quote(text)),
    })
}

/// Formats a duration as Prometheus' `Duration.String` does, in whole milliseconds.
pub(crate) fn format_prometheus_duration(ns: i64) -> String {
    duration::format_prometheus(ns.unsigned_abs() / 1_000_000)
}

/// Parses a byte size as `humanize.ParseBytes` does: decimal and binary units in any case, with optional spaces.
pub(crate) fn parse_bytes(text: &str) -> Result<u64, String> {
    let number = text.bytes().take_while(|b| b.is_ascii_digit() || matches!(b, b'.' | b',')).count();
    let (digits, unit) = text.split_at(number);
    let digits = digits.replace(',', "");
    let value = parse_number(&digits)?;
    let unit = unit.trim();
    let scale = model::size::unit_bytes(unit).ok_or_else(|| format!("unhandled size name: {}", unit.to_lowercase()))?;
    let size = value * scale as f64;
    if size >= u64::MAX as f64 { Err(format!("too large: {text}")) } else { Ok(size as u64) }
}

/// Like [`parse_float`], with Go's error message.
pub(crate) fn parse_number(text: &str) -> Result<f64, String> {
    parse_float(text).ok_or_else(|| format!("strconv.ParseFloat: parsing {}: invalid syntax", quote(text)))
}

/// Returns whether LogQL accepts the unit directly after a number. Only these spellings are valid in a query.
pub(crate) fn is_byte_unit(unit: &str) -> bool {
    const UNITS: [&str; 20] = [
        "B", "kB", "KB", "MB", "GB", "TB", "PB", "EB", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB", "Ki", "Mi", "Gi",
        "Ti", "Pi", "Ei",
    ];
    UNITS.contains(&unit)
}

/// Formats a byte size as `humanize.Bytes` does, without the space. Values below 10 have one decimal.
pub(crate) fn format_bytes(size: u64) -> String {
    if size < 10 {
        return format!("{size}B");
    }
    let mut scaled = size as f64;
    let mut unit = 0;
    const UNITS: [&str; 7] = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];
    while scaled >= 1000.0 && unit < UNITS.len() - 1 {
        scaled /= 1000.0;
        unit += 1;
    }
    let value = (scaled * 10.0 + 0.5).floor() / 10.0;
    if value < 10.0 { format!("{value:.1}{}", UNITS[unit]) } else { format!("{value:.0}{}", UNITS[unit]) }
}

/// Parses a number as Go's `strconv.ParseFloat` does, including hexadecimal floats, `Inf` and `NaN` in any case.
pub(crate) fn parse_float(text: &str) -> Option<f64> {
    let (sign, body) = match text.as_bytes().first()? {
        b'-' => (-1.0, &text[1..]),
        b'+' => (1.0, &text[1..]),
        _ => (1.0, text),
    };
    if let Some(hex) = body.strip_prefix("0x").or_else(|| body.strip_prefix("0X")) {
        return Some(sign * parse_hex_float(hex)?);
    }
    if body.eq_ignore_ascii_case("inf") || body.eq_ignore_ascii_case("infinity") {
        return Some(sign * f64::INFINITY);
    }
    if body.eq_ignore_ascii_case("nan") {
        return Some(f64::NAN);
    }
    let plain = body.bytes().all(|b| b.is_ascii_digit() || matches!(b, b'.' | b'e' | b'E' | b'-' | b'+'));
    if !plain || matches!(body.as_bytes().first(), Some(b'-' | b'+')) {
        return None;
    }
    body.parse::<f64>().ok().map(|value| sign * value)
}

fn parse_hex_float(text: &str) -> Option<f64> {
    let at = text.find(['p', 'P'])?; // Go requires an exponent here
    let exponent: i32 = text[at + 1..].parse().ok()?;
    let mut value = 0f64;
    let mut scale = 0i32;
    let mut digits = 0;
    let mut point = false;
    for c in text[..at].chars() {
        if c == '.' && !point {
            point = true;
            continue;
        }
        value = value * 16.0 + f64::from(c.to_digit(16)?);
        digits += 1;
        scale -= if point { 4 } else { 0 };
    }
    if digits == 0 {
        return None;
    }
    Some(value * 2f64.powi(exponent.clamp(-2000, 2000).saturating_add(scale)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use go_template::time_layout::format_go_duration;

    const DAY_NANOS: i64 = 86_400_000_000_000;

    #[test]
    fn durations() {
        for (text, want) in [
            ("1h0.0m0s", Ok(3_600_000_000_000)),
            ("250ms", Ok(250_000_000)),
            ("-1.5s", Ok(-1_500_000_000)),
            ("5d", Ok(5 * DAY_NANOS)),
            ("1w2d", Ok(9 * DAY_NANOS)),
            ("0", Ok(0)),
            ("5minutes", Err("unknown unit \"minutes\" in duration \"5minutes\"")),
            ("5", Err("not a valid duration string: \"5\"")),
            ("", Err("empty duration string")),
            ("99999999999999999999h", Err("duration out of range")),
        ] {
            assert_eq!(parse_duration(text), want.map_err(String::from), "{text}");
        }
        assert_eq!(parse_go_duration("90"), Err("time: missing unit in duration \"90\"".into()));
        assert_eq!(parse_go_duration("nope"), Err("time: invalid duration \"nope\"".into()));
        for (ns, go, prometheus) in [
            (120 * 3_600_000_000_000, "120h0m0s", "5d"),
            (250_000_000, "250ms", "250ms"),
            (1_500_000_000, "1.5s", "1s500ms"),
            (300_000_000_000, "5m0s", "5m"),
            (0, "0s", "0s"),
        ] {
            assert_eq!((format_go_duration(ns).as_str(), format_prometheus_duration(ns).as_str()), (go, prometheus));
        }
    }

    #[test]
    fn sizes() {
        for (text, want) in [
            ("3 kB", Ok(3_000)),
            ("3mb", Ok(3_000_000)),
            ("2.5KiB", Ok(2_560)),
            ("42", Ok(42)),
            ("2qb", Err("unhandled size name: qb")),
            ("oops", Err("strconv.ParseFloat: parsing \"\": invalid syntax")),
        ] {
            assert_eq!(parse_bytes(text), want.map_err(String::from), "{text}");
        }
        assert_eq!(format_bytes(2_560), "2.6kB");
        assert_eq!(format_bytes(1_000_000_000), "1.0GB");
        assert_eq!(format_bytes(42_000), "42kB");
    }

    #[test]
    fn numbers() {
        for (text, want) in [
            ("1e3", Some(1e3)),
            ("0x1.8p3", Some(12.0)),
            ("+Inf", Some(f64::INFINITY)),
            ("0x1A", None),
            ("1_0", None),
            ("", None),
            ("--1", None),
        ] {
            assert_eq!(parse_float(text), want, "{text}");
        }
    }
}
