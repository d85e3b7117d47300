//! Times in Alertmanager's API, as Unix milliseconds. Zero means "none".

use jiff::Timestamp;
use jiff::civil::{DateTime, Time};
use jiff::fmt::temporal::Pieces;
use serde::{Deserialize, Deserializer, Serializer};

/// What programs in Go send for a time that they have not set.
const GO_ZERO_TIME: &str = "0001-01-01T00:00:00Z";
const GO_ZERO_TIME_MS: i64 = -62_135_596_800_000;
const UNIX_EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);
/// The length of `2006-01-02T`.
const HOUR_POSITION: usize = 11;
const MAX_FRACTION_DIGITS: usize = 9;

/// Formats as RFC 3339. Zero becomes Go's zero time.
pub fn format_time(millis: i64) -> String {
    if millis == 0 { GO_ZERO_TIME.into() } else { to_timestamp(millis).to_string() }
}

/// Like [`format_time`], but always with three decimals, as clients of Alertmanager's API expect.
pub fn format_api_time(millis: i64) -> String {
    if millis == 0 { GO_ZERO_TIME.into() } else { format!("{:.3}", to_timestamp(millis)) }
}

fn to_timestamp(millis: i64) -> Timestamp {
    Timestamp::from_millisecond(millis).unwrap_or(Timestamp::MAX)
}

/// Parses ISO 8601, in UTC unless the text has an offset. Times before 1970 and in the last day of the year 9999 become
/// the nearest that can be stored.
pub(crate) fn parse_api_time(text: &str) -> Option<i64> {
    if text.is_empty() {
        return Some(0);
    }
    let text = to_strict_form(text);
    let pieces = Pieces::parse(&text).ok()?;
    let local = pieces.date().to_datetime(pieces.time().unwrap_or(Time::midnight()));
    let offset_seconds = pieces.to_numeric_offset().map_or(0, |offset| offset.seconds());
    let millis = local.duration_since(UNIX_EPOCH).as_millis() as i64 - i64::from(offset_seconds) * 1000;
    Some(if millis == GO_ZERO_TIME_MS { 0 } else { millis.clamp(1, Timestamp::MAX.as_second() * 1000) })
}

/// Go also reads an hour of one digit, and any number of decimals.
fn to_strict_form(text: &str) -> String {
    let mut text = text.to_owned();
    if text.get(HOUR_POSITION..).is_some_and(|time| time.find(':') == Some(1)) {
        text.insert(HOUR_POSITION, '0');
    }
    if let Some(start) = text.find(['.', ',']).map(|point| point + 1) {
        let digits = text[start..].bytes().take_while(u8::is_ascii_digit).count();
        text.replace_range(start + digits.min(MAX_FRACTION_DIGITS)..start + digits, "");
    }
    text
}

pub(crate) mod rfc3339 {
    use super::*;

    pub fn serialize<S: Serializer>(millis: &i64, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&format_api_time(*millis))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<i64, D::Error> {
        let Some(text) = Option::<String>::deserialize(deserializer)? else { return Ok(0) };
        Ok(text.parse::<Timestamp>().map_err(serde::de::Error::custom)?.as_millisecond().max(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_in_all_forms_of_alertmanager() {
        for (text, want) in [
            ("2020-01-02T03:04:05Z", "2020-01-02T03:04:05.000Z"),
            ("2020-01-02T03:04:05.1234567891234+02:00", "2020-01-02T01:04:05.123Z"),
            ("2020-01-02T03:04:05,5-0130", "2020-01-02T04:34:05.500Z"),
            ("2020-01-02T03:04:05.123456", "2020-01-02T03:04:05.123Z"),
            ("2020-01-02 3:04:05", "2020-01-02T03:04:05.000Z"),
            ("2020-01-02T03:04", "2020-01-02T03:04:00.000Z"),
            ("2020-01-02", "2020-01-02T00:00:00.000Z"),
            ("9999-12-31T23:59:59Z", "9999-12-30T22:00:00.000Z"),
            ("1970-01-01T00:00:00Z", "1970-01-01T00:00:00.001Z"),
            ("1960-01-01T00:00:00Z", "1970-01-01T00:00:00.001Z"),
            ("0001-01-01T01:00:00.000+01:00", GO_ZERO_TIME),
            ("", GO_ZERO_TIME),
        ] {
            let millis = parse_api_time(text).expect(text);
            assert_eq!(format_api_time(millis), want);
            assert_eq!(rfc3339::deserialize(serde_json::json!(want)).ok(), Some(millis));
        }
        for text in ["now", "1700000000", "2020-02-30T00:00:00Z", "2020-01-02é3:04", "2020-01-02T03:04:05.Z", "."] {
            assert_eq!(parse_api_time(text), None, "{text}");
        }
    }
}
