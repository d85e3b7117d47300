//! Date functions, in UTC.

use model::calendar::{civil_from_days, days_from_civil, days_in_month};

/// Returns the function with this name. It converts Unix seconds to a part of the date.
pub fn by_name(name: &str) -> Option<fn(f64) -> f64> {
    Some(match name {
        "year" => |t| civil_date(t).map_or(f64::NAN, |d| d.year as f64),
        "month" => |t| civil_date(t).map_or(f64::NAN, |d| d.month as f64),
        "day_of_month" => |t| civil_date(t).map_or(f64::NAN, |d| d.day as f64),
        "day_of_week" => |t| days_since_epoch(t).map_or(f64::NAN, |days| (days + 4).rem_euclid(7) as f64),
        "day_of_year" => |t| civil_date(t).map_or(f64::NAN, |d| (d.days - days_from_civil(d.year, 1, 1) + 1) as f64),
        "days_in_month" => |t| civil_date(t).map_or(f64::NAN, |d| days_in_month(d.year, d.month) as f64),
        "hour" => |t| second_of_day(t).map_or(f64::NAN, |s| (s / 3600) as f64),
        "minute" => |t| second_of_day(t).map_or(f64::NAN, |s| (s % 3600 / 60) as f64),
        _ => return None,
    })
}

struct CivilDate {
    /// Since 1970-01-01.
    days: i64,
    year: i64,
    month: i64,
    day: i64,
}

/// Truncates to whole seconds. Returns `None` for NaN, infinities and times that are too far away.
fn whole_seconds(seconds: f64) -> Option<i64> {
    (seconds.is_finite() && seconds.abs() < 1e17).then_some(seconds as i64)
}

fn days_since_epoch(seconds: f64) -> Option<i64> {
    Some(whole_seconds(seconds)?.div_euclid(86_400))
}

fn second_of_day(seconds: f64) -> Option<i64> {
    Some(whole_seconds(seconds)?.rem_euclid(86_400))
}

fn civil_date(seconds: f64) -> Option<CivilDate> {
    let days = days_since_epoch(seconds)?;
    let (year, month, day) = civil_from_days(days);
    Some(CivilDate { days, year, month, day })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn date_functions() {
        let check = |name: &str, seconds: f64, want: f64| {
            assert_eq!(by_name(name).map(|f| f(seconds)), Some(want), "{name} {seconds}")
        };
        check("year", 0.0, 1970.0);
        check("year", -1.0, 1969.0);
        check("month", 1_136_239_445.0, 1.0);
        check("day_of_month", 1_136_239_445.0, 2.0);
        check("day_of_week", 1_136_239_445.0, 1.0);
        check("hour", 1_136_239_445.0, 22.0);
        check("minute", 1_136_239_445.0, 4.0);
        check("days_in_month", 951_782_400.0, 29.0); // February 2000
        check("day_of_year", 951_782_400.0, 60.0);
        check("day_of_year", 0.0, 1.0);
        assert!(by_name("year").is_some_and(|f| f(f64::NAN).is_nan()));
    }
}
