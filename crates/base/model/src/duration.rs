//! Parses and formats durations such as `1h30m`, for settings and for all query languages.
//!
//! LogQL parses one for each line, so parsing never allocates, not even for an error.

use std::time::Duration;

const MILLISECOND_NS: u64 = 1_000_000;
const SECOND_NS: u64 = 1_000 * MILLISECOND_NS;
const HOUR_NS: u64 = 3_600 * SECOND_NS;
const DAY_NS: u64 = 24 * HOUR_NS;

/// In the order of writing.
const UNITS: [&str; 9] = ["y", "w", "d", "h", "m", "s", "ms", "us", "ns"];

/// In every dialect, a duration is `0` or a sum of numbers with units.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DurationDialect {
    /// Whole numbers, with units in descending order from `y` to `ms`.
    Prometheus,
    /// An optional sign, then decimals with units from `h` to `ns` in any order.
    Go,
    /// Go's or else Prometheus's, with the errors of the latter.
    LogQl,
    /// Decimals with all units in any order.
    TraceQl,
    /// Like TraceQL's, but spaces may surround it, and parts of a nanosecond are rounded instead of dropped.
    Settings,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DurationParseError<'t> {
    #[error("invalid duration")]
    Invalid,
    #[error("missing unit in duration")]
    MissingUnit,
    #[error("unknown unit {0:?} in duration")]
    UnknownUnit(&'t str),
    #[error("duration out of range")]
    OutOfRange,
}

impl DurationDialect {
    /// The range is 292 years in both directions, as in Go.
    pub fn parse_nanos(self, text: &str) -> Result<i64, DurationParseError<'_>> {
        let nanos = i64::try_from(self.parse_magnitude(text)?).map_err(|_| DurationParseError::OutOfRange)?;
        Ok(if text.starts_with('-') { -nanos } else { nanos })
    }

    /// The range is from zero to 584 years.
    pub fn parse(self, text: &str) -> Result<Duration, DurationParseError<'_>> {
        match self.parse_magnitude(text)? {
            1.. if text.starts_with('-') => Err(DurationParseError::OutOfRange),
            nanos => Ok(Duration::from_nanos(nanos)),
        }
    }

    fn parse_magnitude(self, text: &str) -> Result<u64, DurationParseError<'_>> {
        match self {
            Self::Prometheus | Self::TraceQl => self.sum_terms(text),
            Self::Go => self.sum_terms(text.strip_prefix(['+', '-']).unwrap_or(text)),
            Self::LogQl => Self::Go.parse_magnitude(text).or_else(|_| Self::Prometheus.sum_terms(text)),
            Self::Settings => self.sum_terms(text.trim()),
        }
    }

    fn sum_terms(self, mut rest: &str) -> Result<u64, DurationParseError<'_>> {
        if rest == "0" {
            return Ok(0);
        }

        let mut total_ns = 0u64;
        let mut previous_unit_ns = u64::MAX;
        loop {
            let (whole, fraction) = self.take_number(&mut rest).ok_or(DurationParseError::Invalid)?;
            let unit_ns = self.take_unit(&mut rest)?;
            if self == Self::Prometheus && unit_ns >= previous_unit_ns {
                return Err(DurationParseError::Invalid);
            }
            previous_unit_ns = unit_ns;

            let sum = self.multiply(whole, fraction, unit_ns).and_then(|nanos| total_ns.checked_add(nanos));
            total_ns = sum.ok_or(DurationParseError::OutOfRange)?;
            if rest.is_empty() {
                return Ok(total_ns);
            }
        }
    }

    fn is_decimal_point(self, byte: u8) -> bool {
        byte == b'.' && self != Self::Prometheus
    }

    /// Returns the digits before and after the decimal point.
    fn take_number<'t>(self, rest: &mut &'t str) -> Option<(&'t str, &'t str)> {
        let whole = take_while(rest, |byte| byte.is_ascii_digit());
        let points = take_while(rest, |byte| self.is_decimal_point(byte));
        let fraction = take_while(rest, |byte| byte.is_ascii_digit());
        let has_second_point = points.len() > 1 || (points.len() == 1 && rest.starts_with('.'));
        (whole.len() + fraction.len() > 0 && !has_second_point).then_some((whole, fraction))
    }

    fn take_unit<'t>(self, rest: &mut &'t str) -> Result<u64, DurationParseError<'t>> {
        let allowed = match self {
            Self::Prometheus => MILLISECOND_NS..=u64::MAX,
            Self::Go => 1..=HOUR_NS,
            _ => 1..=u64::MAX,
        };
        match take_while(rest, |byte| !byte.is_ascii_digit() && !self.is_decimal_point(byte)) {
            "" => Err(DurationParseError::MissingUnit),
            unit => unit_nanos(unit).filter(|ns| allowed.contains(ns)).ok_or(DurationParseError::UnknownUnit(unit)),
        }
    }

    /// Uses integers, since a double has too few digits for the nanoseconds of a long duration.
    fn multiply(self, whole: &str, fraction: &str, unit_ns: u64) -> Option<u64> {
        let value = |digit: u8| u64::from(digit - b'0');
        let count = whole.bytes().try_fold(0u64, |count, digit| count.checked_mul(10)?.checked_add(value(digit)))?;

        // Long multiplication from the last digit is exact for any number of digits.
        let half_nanos = fraction.bytes().rfold(0u64, |carry, digit| (value(digit) * 2 * unit_ns + carry) / 10);
        let fraction_ns = if self == Self::Settings { half_nanos.div_ceil(2) } else { half_nanos / 2 };
        count.checked_mul(unit_ns)?.checked_add(fraction_ns)
    }
}

/// `is_taken` must have one answer for all bytes beyond ASCII.
fn take_while<'t>(rest: &mut &'t str, is_taken: impl Fn(u8) -> bool) -> &'t str {
    let (taken, tail) = rest.split_at(rest.bytes().take_while(|byte| is_taken(*byte)).count());
    *rest = tail;
    taken
}

fn unit_nanos(unit: &str) -> Option<u64> {
    Some(match unit {
        "ns" => 1,
        // The micro sign and the Greek letter.
        "us" | "\u{b5}s" | "\u{3bc}s" => 1_000,
        "ms" => MILLISECOND_NS,
        "s" => SECOND_NS,
        "m" => 60 * SECOND_NS,
        "h" => HOUR_NS,
        "d" => DAY_NS,
        "w" => 7 * DAY_NS,
        "y" => 365 * DAY_NS,
        _ => return None,
    })
}

/// Formats exactly, with units up to days, for example `1h30m`.
pub fn format(duration: Duration) -> String {
    format_terms(duration, &UNITS[2..])
}

/// Formats as Prometheus does: years and weeks are used only if they leave no remainder.
pub fn format_prometheus(millis: u64) -> String {
    format_terms(Duration::from_millis(millis), &UNITS)
}

fn format_terms(duration: Duration, units: &[&str]) -> String {
    let mut rest_ns = duration.as_nanos();
    let mut text = String::new();
    for (unit, unit_ns) in units.iter().filter_map(|unit| Some((unit, u128::from(unit_nanos(unit)?)))) {
        if rest_ns >= unit_ns && (unit_ns <= u128::from(DAY_NS) || rest_ns.is_multiple_of(unit_ns)) {
            text += &format!("{}{unit}", rest_ns / unit_ns);
            rest_ns %= unit_ns;
        }
    }
    if text.is_empty() { "0s".into() } else { text }
}

/// Returns the whole milliseconds, at most `i64::MAX`.
pub fn saturating_millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests;
