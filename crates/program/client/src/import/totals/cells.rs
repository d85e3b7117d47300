//! The times and numbers in the cells of a table.

use super::TotalPeriod;
use anyhow::{Context, bail, ensure};
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};

/// Larger whole numbers are not exact as floats.
const MAX_TOTAL: f64 = (1u64 << 53) as f64;

/// Returns the start and the end of the period that begins at the time of a cell, in Unix milliseconds.
pub fn parse_period_end(text: &str, period: Option<TotalPeriod>) -> anyhow::Result<(i64, i64)> {
    let first_day = match text.as_bytes() {
        [_, _, _, _, b'-', _, _] => Some(format!("{text}-01")),
        [_, _, _, _, _, _] => Some(format!("{text}01")),
        _ => None,
    };
    let is_month = first_day.is_some();
    let start = first_day.map_or_else(|| parse_time(text), |day| day.parse().ok());
    let start: DateTime =
        start.with_context(|| format!("{text:?} is no time such as 2026-03-01; write the year first"))?;

    ensure!(
        start.year() != 1970,
        "{text} is an empty time, as in the row of WITH TOTALS or ROLLUP; leave that row out"
    );

    let midnight = start.date().at(0, 0, 0, 0);
    let (name, whole, length) = match period.unwrap_or(if is_month { TotalPeriod::Month } else { TotalPeriod::Day }) {
        TotalPeriod::Hour => ("an hour", start.date().at(start.hour(), 0, 0, 0), 1.hour()),
        TotalPeriod::Day => ("a day", midnight, 1.day()),
        TotalPeriod::Month => ("a month", midnight.first_of_month(), 1.month()),
    };
    ensure!(start == whole && start.year() >= 1970, "{text} is not the start of {name} in UTC; see --period");
    let to_millis = |time: DateTime| anyhow::Ok(TimeZone::UTC.to_timestamp(time)?.as_millisecond());
    Ok((to_millis(start)?, to_millis(start.checked_add(length)?)?))
}

fn parse_time(text: &str) -> Option<DateTime> {
    // Snowflake writes a space before the zone, and BigQuery its name.
    let text = text.strip_suffix(" UTC").unwrap_or(text).replace(" Z", "Z").replace(" +", "+").replace(" -", "-");
    let time = match text.parse::<i128>() {
        // Unix seconds, or a smaller unit of them. Eight digits are a date.
        Ok(number) if matches!(text.len(), 10 | 13 | 16 | 19) => {
            Timestamp::from_nanosecond(number * 10i128.pow(19 - text.len() as u32))
        }
        _ => text.parse::<Timestamp>(),
    };
    time.map(|time| TimeZone::UTC.to_datetime(time)).or_else(|_| text.replace('/', "-").parse()).ok()
}

/// `1.234` is a thousand in some spreadsheets, so only whole numbers are accepted.
pub fn parse_total(text: &str) -> anyhow::Result<f64> {
    let has_thousands = text
        .split_once('.')
        .is_some_and(|(whole, rest)| whole.len() <= 3 && rest.len() == 3 && !text.contains(['e', 'E']));
    match text.parse::<f64>() {
        Ok(total) if !has_thousands && total.fract() == 0.0 && (0.0..=MAX_TOTAL).contains(&total) => Ok(total),
        _ => bail!("the total {text:?} is no whole number; write it without separators of thousands"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MARCH_MS: i64 = 1_772_323_200_000;
    const HOUR_MS: i64 = 3_600_000;

    #[test]
    fn each_warehouse_writes_the_same_day() {
        for text in [
            "2026-03-01",
            "2026/03/01",
            "20260301",
            "2026-03-01 00:00:00",
            "2026-03-01 00:00:00 UTC",
            "2026-03-01 00:00:00.000000 UTC",
            "2026-03-01 00:00:00+00",
            "2026-03-01 00:00:00.000 Z",
            "2026-02-28 16:00:00.000 -0800",
            "2026-03-01T00:00:00Z",
            "1772323200",
            "1772323200000000000",
        ] {
            assert_eq!(parse_period_end(text, None).expect(text), (MARCH_MS, MARCH_MS + 24 * HOUR_MS), "{text}");
        }
    }

    #[test]
    fn a_total_has_the_end_of_its_period() {
        let hours = |text, period| parse_period_end(text, period).ok().map(|(_, end)| (end - MARCH_MS) / HOUR_MS);
        assert_eq!([hours("2026-03", None), hours("202603", None)], [Some(31 * 24); 2]);
        assert_eq!(hours("2026-03-01", Some(TotalPeriod::Month)), Some(31 * 24));
        assert_eq!(hours("2026-03-01 05:00", Some(TotalPeriod::Hour)), Some(6));
        for text in ["2026-03-01 05:00", "03/01/2026", "", "1969-12-31", "1970-01-01"] {
            assert_eq!(hours(text, None), None, "{text}");
        }
    }

    #[test]
    fn separators_of_thousands_are_refused() {
        for (text, total) in
            [("1200", Some(1200.0)), ("1200.0", Some(1200.0)), ("1.2e3", Some(1200.0)), ("1.200", None)]
        {
            assert_eq!(parse_total(text).ok(), total, "{text}");
        }
        assert!(["1,200", "12.000", "-1", "NaN", ""].iter().all(|text| parse_total(text).is_err()));
    }
}
