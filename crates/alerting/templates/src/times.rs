//! Go's `time.Time` and `time.Duration`: formatting and methods.

use crate::value::TemplateValue;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::fmt::strtime;
use jiff::tz::Offset;
use std::cmp::Ordering;

const SECOND: i64 = 1_000_000_000;
const MINUTE: i64 = 60 * SECOND;
const HOUR: i64 = 60 * MINUTE;

/// Elements of Go's layouts and their `strftime` equivalents. The first match is used.
const LAYOUT: [(&str, &str); 33] = [
    ("January", "%B"),
    ("Jan", "%b"),
    ("Monday", "%A"),
    ("Mon", "%a"),
    ("MST", "UTC"),
    ("2006", "%Y"),
    ("__2", "%j"),
    ("_2", "%e"),
    ("002", "%j"),
    ("01", "%m"),
    ("02", "%d"),
    ("03", "%I"),
    ("04", "%M"),
    ("05", "%S"),
    ("06", "%y"),
    ("15", "%H"),
    ("PM", "%p"),
    ("pm", "%P"),
    ("Z07:00:00", "Z"),
    ("Z070000", "Z"),
    ("Z07:00", "Z"),
    ("Z0700", "Z"),
    ("Z07", "Z"),
    ("-07:00:00", "+00:00:00"),
    ("-070000", "+000000"),
    ("-07:00", "+00:00"),
    ("-0700", "+0000"),
    ("-07", "+00"),
    ("1", "%-m"),
    ("2", "%-d"),
    ("3", "%-I"),
    ("4", "%-M"),
    ("5", "%-S"),
];

fn civil(ns: i64) -> DateTime {
    Offset::UTC.to_datetime(Timestamp::from_nanosecond(i128::from(ns)).unwrap_or(Timestamp::UNIX_EPOCH))
}

/// Formats a time by a layout such as `2006-01-02 15:04`.
pub(crate) fn format(layout: &str, ns: i64) -> String {
    let time = civil(ns);
    let mut out = String::new();
    let mut rest = layout;
    while let Some(letter) = rest.chars().next() {
        if let Some((text, length)) = fraction(rest, ns) {
            out += &text;
            rest = &rest[length..];
        } else if let Some((part, directive)) = LAYOUT.iter().find(|(part, _)| rest.starts_with(part)) {
            out += &strtime::format(directive, time).unwrap_or_default();
            rest = &rest[part.len()..];
        } else {
            out.push(letter);
            rest = &rest[letter.len_utf8()..];
        }
    }
    out
}

/// Fractions of a second: `.000` has three digits, `.999` up to three without trailing zeros.
fn fraction(layout: &str, ns: i64) -> Option<(String, usize)> {
    let point = layout.chars().next().filter(|c| matches!(c, '.' | ','))?;
    let digit = layout[1..].chars().next().filter(|c| matches!(c, '0' | '9'))?;
    let count = layout[1..].chars().take_while(|c| *c == digit).count();
    if layout[1 + count..].starts_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    let digits = format!("{:09}", ns.rem_euclid(SECOND));
    let digits = &digits[..count.min(9)];
    let digits = if digit == '9' { digits.trim_end_matches('0') } else { digits };
    Some((if digits.is_empty() { String::new() } else { format!("{point}{digits}") }, 1 + count))
}

/// `time.Time.String`.
pub(crate) fn show(ns: i64) -> String {
    format("2006-01-02 15:04:05.999999999 -0700 MST", ns)
}

/// `time.Duration.String`: `1h30m0s`, `1.5ms`.
pub(crate) fn show_duration(ns: i64) -> String {
    let sign = if ns < 0 { "-" } else { "" };
    let ns = ns.unsigned_abs();
    let decimal = |unit: u64| {
        let text = format!("{}.{:0width$}", ns / unit, ns % unit, width = unit.ilog10() as usize);
        if unit == 1 { ns.to_string() } else { text.trim_end_matches('0').trim_end_matches('.').to_owned() }
    };
    match ns {
        0 => "0s".into(),
        1..1_000 => format!("{sign}{}ns", decimal(1)),
        1_000..1_000_000 => format!("{sign}{}µs", decimal(1_000)),
        1_000_000..1_000_000_000 => format!("{sign}{}ms", decimal(1_000_000)),
        _ => {
            let hours = ns / HOUR as u64;
            let minutes = ns / MINUTE as u64 % 60;
            let seconds = format!("{}.{:09}", ns / SECOND as u64 % 60, ns % SECOND as u64);
            let seconds = seconds.trim_end_matches('0').trim_end_matches('.');
            match (hours, minutes) {
                (0, 0) => format!("{sign}{seconds}s"),
                (0, _) => format!("{sign}{minutes}m{seconds}s"),
                _ => format!("{sign}{hours}h{minutes}m{seconds}s"),
            }
        }
    }
}

/// Calls a method of a time or a duration. Returns `None` if there is no such method.
pub(crate) fn method(
    value: &TemplateValue,
    name: &str,
    args: &[TemplateValue],
) -> Option<Result<TemplateValue, String>> {
    let result = match (value, args) {
        (TemplateValue::Time(ns), []) => time_part(*ns, name),
        (TemplateValue::Time(ns), [arg]) => time_with(*ns, name, arg),
        (TemplateValue::Duration(ns), []) => duration_part(*ns, name),
        (TemplateValue::Duration(ns), [TemplateValue::Duration(unit)]) => match name {
            "Truncate" => Some(TemplateValue::Duration(ns - ns.checked_rem(*unit).unwrap_or(0))),
            "Round" => Some(TemplateValue::Duration(round(*ns, *unit))),
            _ => None,
        },
        _ => None,
    };
    let (known, kind) = match value {
        TemplateValue::Time(_) => (&TIME_METHODS[..], "time"),
        TemplateValue::Duration(_) => (&DURATION_METHODS[..], "duration"),
        _ => return None,
    };
    match result {
        Some(value) => Some(Ok(value)),
        None if known.contains(&name) => Some(Err(format!("wrong arguments for {name} of a {kind}"))),
        None => None,
    }
}

const TIME_METHODS: [&str; 21] = [
    "Add",
    "After",
    "Before",
    "Day",
    "Equal",
    "Format",
    "Hour",
    "Local",
    "Minute",
    "Month",
    "Nanosecond",
    "Second",
    "String",
    "Sub",
    "UTC",
    "Unix",
    "UnixMilli",
    "UnixNano",
    "Weekday",
    "Year",
    "YearDay",
];
const DURATION_METHODS: [&str; 10] = [
    "Abs",
    "Hours",
    "Microseconds",
    "Milliseconds",
    "Minutes",
    "Nanoseconds",
    "Round",
    "Seconds",
    "String",
    "Truncate",
];

fn time_part(ns: i64, name: &str) -> Option<TemplateValue> {
    let time = civil(ns);
    let int = |value: i64| Some(TemplateValue::Int(value));
    match name {
        "Year" => int(time.year().into()),
        "Month" => Some(TemplateValue::text(format("January", ns))),
        "Day" => int(time.day().into()),
        "Hour" => int(time.hour().into()),
        "Minute" => int(time.minute().into()),
        "Second" => int(time.second().into()),
        "Nanosecond" => int(ns.rem_euclid(SECOND)),
        "Weekday" => Some(TemplateValue::text(format("Monday", ns))),
        "YearDay" => int(time.day_of_year().into()),
        "Unix" => int(ns.div_euclid(SECOND)),
        "UnixMilli" => int(ns.div_euclid(1_000_000)),
        "UnixNano" => int(ns),
        "UTC" | "Local" => Some(TemplateValue::Time(ns)),
        "String" => Some(TemplateValue::text(show(ns))),
        _ => None,
    }
}

fn time_with(ns: i64, name: &str, arg: &TemplateValue) -> Option<TemplateValue> {
    match (name, arg) {
        ("Format", TemplateValue::Text(layout)) => Some(TemplateValue::text(format(layout, ns))),
        ("Add", TemplateValue::Duration(other)) => Some(TemplateValue::Time(ns.saturating_add(*other))),
        ("Sub", TemplateValue::Time(other)) => Some(TemplateValue::Duration(ns.saturating_sub(*other))),
        ("Before" | "After" | "Equal", TemplateValue::Time(other)) => {
            let wanted = match name {
                "Before" => Ordering::Less,
                "After" => Ordering::Greater,
                _ => Ordering::Equal,
            };
            Some(TemplateValue::Bool(ns.cmp(other) == wanted))
        }
        _ => None,
    }
}

fn duration_part(ns: i64, name: &str) -> Option<TemplateValue> {
    let float = |unit: i64| Some(TemplateValue::Float(ns as f64 / unit as f64));
    match name {
        "Hours" => float(HOUR),
        "Minutes" => float(MINUTE),
        "Seconds" => float(SECOND),
        "Milliseconds" => Some(TemplateValue::Int(ns / 1_000_000)),
        "Microseconds" => Some(TemplateValue::Int(ns / 1_000)),
        "Nanoseconds" => Some(TemplateValue::Int(ns)),
        "Abs" => Some(TemplateValue::Duration(ns.saturating_abs())),
        "String" => Some(TemplateValue::text(show_duration(ns))),
        _ => None,
    }
}

/// Rounds to the nearest multiple of `unit`, halves away from zero.
fn round(ns: i64, unit: i64) -> i64 {
    if unit <= 0 {
        return ns;
    }
    let rest = ns % unit;
    let whole = ns - rest;
    match rest.unsigned_abs() * 2 >= unit.unsigned_abs() {
        true => whole.saturating_add(unit * rest.signum()),
        false => whole,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_formatted_by_layout() {
        // 2015-06-23 13:19:44.128
        let ns = 1_435_065_584_128_000_000;
        for (layout, want) in [
            ("2006-01-02T15:04:05Z07:00", "2015-06-23T13:19:44Z"),
            ("Mon, 2 Jan 2006 3:04 PM -0700", "Tue, 23 Jun 2015 1:19 PM +0000"),
            ("Monday January _2 06 .000 .000000", "Tuesday June 23 15 .128 .128000"),
            ("1/2 5.9 day 002, às 4h", "6/23 44.1 day 174, às 19h"),
            ("", ""),
        ] {
            assert_eq!(format(layout, ns), want, "{layout}");
        }
        assert_eq!(show(ns), "2015-06-23 13:19:44.128 +0000 UTC");
        assert_eq!(show(-1_000_000_000), "1969-12-31 23:59:59 +0000 UTC");
    }

    #[test]
    fn durations_are_formatted_as_in_go() {
        for (ns, want) in [
            (0, "0s"),
            (1, "1ns"),
            (1_500, "1.5µs"),
            (100_000_000, "100ms"),
            (1_500_000_000, "1.5s"),
            (1_800 * SECOND, "30m0s"),
            (-(25 * HOUR + 1), "-25h0m0.000000001s"),
            (i64::MIN, "-2562047h47m16.854775808s"),
        ] {
            assert_eq!(show_duration(ns), want);
        }
        assert_eq!((round(1_500, 1_000), round(-1_499, 1_000), round(5, 0)), (2_000, -1_000, 5));
    }
}
