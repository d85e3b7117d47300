//! Numbers and dates for people. Times are UTC.

use jiff::Timestamp;

pub const DAY_SECONDS: i64 = 86_400;

/// `1,234,567`
pub fn format_exact(value: f64) -> String {
    let digits = format!("{:.0}", value.abs());
    let mut text = String::from(if value < -0.5 { "-" } else { "" });
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// `12,345` or `1.23 million`
pub fn format_count(value: f64) -> String {
    if value.abs() < 1e6 {
        return format_exact(value);
    }
    format_scaled(value, &["", " thousand", " million", " billion", " trillion"])
}

/// `1.23M`, for axes.
pub fn format_short(value: f64) -> String {
    format_scaled(value, &["", "k", "M", "B", "T"])
}

/// `1.23 GB`, in powers of 1,000.
pub fn format_bytes(bytes: f64) -> String {
    format_scaled(bytes, &[" B", " kB", " MB", " GB", " TB", " PB", " EB"])
}

/// Rounds down, so that only the whole is `100%`.
pub fn format_share(share: f64) -> String {
    let percent = share * 100.0;
    if percent > 0.0 && percent < 1.0 { "<1%".into() } else { format!("{}%", (percent + 1e-9).floor()) }
}

fn format_scaled(mut value: f64, units: &[&str]) -> String {
    let mut unit = 0;
    while value.abs() >= 999.5 && unit + 1 < units.len() {
        value /= 1000.0;
        unit += 1;
    }
    let precision = match value.abs() {
        ..10.0 => 100.0,
        10.0..100.0 => 10.0,
        _ => 1.0,
    };
    format!("{}{}", (value * precision).round() / precision, units[unit])
}

/// `99.95%` for 0.9995. Rounds down, so that only a time without failures has `100%`.
pub fn format_availability(share: f64) -> String {
    if share >= 1.0 {
        return "100%".into();
    }
    // The addend makes up for shares that a float holds as slightly less.
    let hundredths = (share * 10_000.0 + 1e-7).floor().clamp(0.0, 9999.0);
    format!("{:.2}%", hundredths / 100.0)
}

/// `5 Mar 2026`, for a day counted from 1970.
pub fn format_date(day: i64) -> String {
    format_utc(day.saturating_mul(DAY_SECONDS), "%-d %b %Y")
}

/// `5 Mar 2026, 14:02 UTC`
pub fn format_time(unix_seconds: i64) -> String {
    format_utc(unix_seconds, "%-d %b %Y, %H:%M UTC")
}

fn format_utc(unix_seconds: i64, format: &str) -> String {
    Timestamp::from_second(unix_seconds).unwrap_or(Timestamp::MAX).strftime(format).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_times_are_readable() {
        assert_eq!([0.0, 999.0, -1234567.0].map(format_exact), ["0", "999", "-1,234,567"]);
        assert_eq!([12345.0, 1234567.0, 999.9e6].map(format_count), ["12,345", "1.23 million", "1 billion"]);
        assert_eq!([0.0, 45_670.0, 2e15].map(format_bytes), ["0 B", "45.7 kB", "2 PB"]);
        assert_eq!([1.0, 0.9999999, 0.9995, 0.0].map(format_availability), ["100%", "99.99%", "99.95%", "0.00%"]);
        assert_eq!(format_time(86_400 + 3720), "2 Jan 1970, 01:02 UTC");
    }
}
