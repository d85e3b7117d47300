//! The stage `timestamp`. All times are in Unix nanoseconds.

use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use go_template::time_layout::parse_time;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

/// The layouts of Go's package `time`, but for RFC 3339.
const NAMED_LAYOUTS: [(&str, &str); 8] = [
    ("ANSIC", "Mon Jan _2 15:04:05 2006"),
    ("UnixDate", "Mon Jan _2 15:04:05 MST 2006"),
    ("RubyDate", "Mon Jan 02 15:04:05 -0700 2006"),
    ("RFC822", "02 Jan 06 15:04 MST"),
    ("RFC822Z", "02 Jan 06 15:04 -0700"),
    ("RFC850", "Monday, 02-Jan-06 15:04:05 MST"),
    ("RFC1123", "Mon, 02 Jan 2006 15:04:05 MST"),
    ("RFC1123Z", "Mon, 02 Jan 2006 15:04:05 -0700"),
];
/// With the number of decimal places down to a nanosecond.
const UNIX_FORMATS: [(&str, u32); 4] = [("Unix", 9), ("UnixMs", 6), ("UnixUs", 3), ("UnixNs", 0)];
/// A time without a year that would be further ahead belongs to last year.
const MAX_YEARLESS_LEAD: SignedDuration = SignedDuration::from_hours(48);
/// The number of streams of a run whose last time is kept.
const MAX_LAST_TIMES: usize = 32;

#[derive(Debug)]
pub(crate) struct TimestampStage {
    source: String,
    formats: Vec<TimeFormat>,
    zone: TimeZone,
    /// Whether a line without a valid time gets that of the line before it.
    fudges: bool,
}

#[derive(Debug)]
enum TimeFormat {
    Rfc3339,
    Unix {
        decimals: u32,
    },
    Layout(String),
    /// A layout to which a year was prepended.
    Yearless(String),
}

/// The last parsed time of each stream, by the hash of its labels. The stream that was used last is at the end.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct LastTimes(Vec<(u64, i64)>);

impl TimestampStage {
    pub fn read(config: &ConfigValue<'_>) -> Option<TimestampStage> {
        let source = config.get("source").required_text();
        let mut formats = vec![config.get("format")];
        formats.extend(config.get("fallback_formats").items());
        let formats = formats.iter().filter_map(TimeFormat::read).collect();
        let location = config.get("location");
        let zone = location.non_empty_text().and_then(|_| location.convert(find_zone)).unwrap_or(TimeZone::UTC);
        let fudges = config.get("action_on_failure").convert(|action| match action {
            "fudge" => Ok(true),
            "skip" => Ok(false),
            _ => Err(format!("expected fudge or skip, found {action:?}")),
        });
        Some(TimestampStage { source: source?.to_owned(), formats, zone, fudges: fudges.unwrap_or(true) })
    }

    pub fn apply(&self, entry: &mut StageEntry, last_times: &mut LastTimes) {
        let text = entry.extracted_value(&self.source);
        let mut time = text.and_then(|text| self.formats.iter().find_map(|format| format.parse(text, &self.zone)));
        if self.fudges {
            // The run adds the nanosecond that Promtail adds here, as it does for all repeated times.
            time = last_times.update(entry.source.labels.id().0 as u64, time);
        }
        entry.time = time.unwrap_or(entry.time);
    }
}

impl LastTimes {
    /// Records `time` if there is one, and returns the last time of the stream.
    fn update(&mut self, stream: u64, time: Option<i64>) -> Option<i64> {
        let before = self.0.iter().rposition(|(known, _)| *known == stream).map(|index| self.0.remove(index).1);
        let time = time.or(before)?;
        if self.0.len() >= MAX_LAST_TIMES {
            self.0.remove(0);
        }
        self.0.push((stream, time));
        Some(time)
    }
}

impl TimeFormat {
    fn read(value: &ConfigValue<'_>) -> Option<TimeFormat> {
        let format = value.required_text()?;
        if matches!(format, "RFC3339" | "RFC3339Nano") {
            return Some(TimeFormat::Rfc3339);
        }
        if let Some(&(_, decimals)) = UNIX_FORMATS.iter().find(|(name, _)| *name == format) {
            return Some(TimeFormat::Unix { decimals });
        }
        let layout = NAMED_LAYOUTS.iter().find(|(name, _)| *name == format).map_or(format, |(_, layout)| layout);
        if !layout.contains("06") && !layout.contains("04") {
            value.warn("this is neither a known name nor a Go layout such as `2006-01-02 15:04:05`");
        }
        Some(match layout.contains("06") {
            true => TimeFormat::Layout(layout.to_owned()),
            false => TimeFormat::Yearless(format!("2006 {layout}")),
        })
    }

    fn parse(&self, text: &str, zone: &TimeZone) -> Option<i64> {
        match self {
            TimeFormat::Rfc3339 => parse_rfc3339(text),
            TimeFormat::Unix { decimals } => parse_unix(text, *decimals),
            TimeFormat::Layout(layout) => to_nanos(parse_time(layout, text, zone)?.timestamp()),
            TimeFormat::Yearless(layout) => to_nanos(parse_yearless(layout, text, zone, Timestamp::now())?),
        }
    }
}

fn find_zone(name: &str) -> Result<TimeZone, String> {
    match name {
        "Local" => Ok(TimeZone::system()),
        _ => TimeZone::get(name).map_err(|_| format!("unknown time zone {name:?}; use a name such as Europe/Berlin")),
    }
}

pub(super) fn parse_rfc3339(text: &str) -> Option<i64> {
    to_nanos(text.parse().ok()?)
}

fn parse_unix(text: &str, decimals: u32) -> Option<i64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let mut nanos = i64::try_from(whole.parse::<u64>().ok()?).ok()?.checked_mul(10_i64.pow(decimals))?;
    let mut scale = 10_i64.pow(decimals);
    for digit in fraction.chars() {
        scale /= 10;
        nanos = nanos.checked_add(scale * i64::from(digit.to_digit(10)?))?;
    }
    Some(nanos)
}

fn parse_yearless(layout: &str, text: &str, zone: &TimeZone, now: Timestamp) -> Option<Timestamp> {
    let year = zone.to_datetime(now).year();
    let parse = |year| Some(parse_time(layout, &format!("{year} {text}"), zone)?.timestamp());
    parse(year).filter(|time| time.duration_since(now) <= MAX_YEARLESS_LEAD).or_else(|| parse(year - 1))
}

fn to_nanos(time: Timestamp) -> Option<i64> {
    i64::try_from(time.as_nanosecond()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_without_a_year_is_not_far_in_the_future() {
        let now = "2027-01-01T00:10:00Z".parse().unwrap();
        let parse = |text| parse_yearless("2006 Jan _2 15:04:05", text, &TimeZone::UTC, now).unwrap().to_string();
        assert_eq!(parse("Jan  1 00:09:00"), "2027-01-01T00:09:00Z");
        assert_eq!(parse("Jan  1 09:00:00"), "2027-01-01T09:00:00Z");
        assert_eq!(parse("Dec 31 23:59:00"), "2026-12-31T23:59:00Z");
    }
}
