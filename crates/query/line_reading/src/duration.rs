//! Reads the duration of a request, with or without a unit.

use crate::field_role::TimeUnit;
use crate::format_table::FORMATS;

/// No request is served in fewer nanoseconds, and few take more milliseconds.
const MIN_NANOS: f64 = 5e3;
const MAX_MILLIS: f64 = 2e5;

#[derive(Debug, Clone, Copy, PartialEq)]
pub struct LoggedDuration {
    pub seconds: f64,
    /// Neither the line nor its format tells the unit. The number can then be compared with others of its program, but
    /// must not be shown as a time.
    pub is_unit_guessed: bool,
}

impl LoggedDuration {
    pub fn known_seconds(self) -> Option<f64> {
        if self.is_unit_guessed { None } else { Some(self.seconds) }
    }
}

/// `unit` is what the name or the place of the value says, and `line` has the value.
pub fn read_duration(value: &str, unit: Option<TimeUnit>, line: &str) -> Option<LoggedDuration> {
    if value.ends_with('s') {
        return Some(LoggedDuration { seconds: parse_with_units(value)?, is_unit_guessed: false });
    }
    // A load balancer logs the times of a request's phases.
    let number = parse_number(value).or_else(|| value.split(' ').map(parse_number).sum())?;
    let has_fraction = value.contains(['.', 'e']);
    let known = unit.or_else(|| find_format_unit(number, has_fraction, line));
    let unit = known.unwrap_or_else(|| guess_unit(number, has_fraction));
    Some(LoggedDuration { seconds: number * unit.seconds(), is_unit_guessed: known.is_none() })
}

fn parse_number(text: &str) -> Option<f64> {
    text.parse::<f64>().ok().filter(|number| number.is_finite() && *number >= 0.0)
}

/// Parses `12ms`, `12 ms` and `1m2.5s` as seconds.
fn parse_with_units(mut text: &str) -> Option<f64> {
    let is_numeric = |byte: u8| byte.is_ascii_digit() || byte == b'.';
    let mut seconds = 0.0;
    while !text.is_empty() {
        let (number, rest) = text.split_at(text.bytes().position(|byte| !is_numeric(byte))?);
        let (unit, rest) = rest.split_at(rest.bytes().position(is_numeric).unwrap_or(rest.len()));
        seconds += TimeUnit::parse(unit.trim_ascii())?.seconds() * number.parse::<f64>().ok()?;
        text = rest;
    }
    Some(seconds)
}

/// Returns the unit in which the line's format writes durations, if the number has the form of one. A program can also
/// log a number of its own.
fn find_format_unit(number: f64, has_fraction: bool, line: &str) -> Option<TimeUnit> {
    if FORMATS.millis.find(line).is_some() {
        return Some(TimeUnit::Millis);
    }
    let (unit, _) = FORMATS.units.iter().find(|(_, layout)| layout.matches(line))?;
    let fits = match unit {
        TimeUnit::Seconds => has_fraction,
        TimeUnit::Nanos => !has_fraction && number >= MIN_NANOS,
        _ => has_fraction || number <= MAX_MILLIS,
    };
    if fits { Some(*unit) } else { None }
}

/// A slowdown is a ratio, so it matters more that all lines of a program get one unit than that it is the right one.
fn guess_unit(number: f64, has_fraction: bool) -> TimeUnit {
    match number {
        _ if has_fraction => TimeUnit::Seconds,
        ..=MAX_MILLIS => TimeUnit::Millis,
        _ => TimeUnit::Nanos,
    }
}
