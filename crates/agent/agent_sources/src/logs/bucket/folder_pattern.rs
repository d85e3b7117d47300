//! The folders of a bucket whose names are times.

use jiff::Timestamp;
use jiff::fmt::strtime;
use std::str::FromStr;

const MINUTE: i64 = 60;
const HOUR: i64 = 60 * MINUTE;
pub const DAY: i64 = 24 * HOUR;
/// 2001-01-02T00:00:00Z, a Tuesday.
const SAMPLE_TIME: i64 = 978_393_600;

/// A pattern such as `%Y/%m/%d/%H/%M`. Times are in UTC, and in Unix seconds.
#[derive(Debug, Clone, Default)]
pub struct FolderPattern {
    format: String,
    /// How long a folder is in use; `None` if the pattern has no time.
    pub period_seconds: Option<i64>,
}

impl FolderPattern {
    /// Returns the start of the period that contains a time. Without folders by time, a period is an hour.
    pub fn period_of(&self, time: i64) -> i64 {
        time - time.rem_euclid(self.period_seconds.unwrap_or(HOUR))
    }

    pub fn folder_at(&self, time: i64) -> String {
        format_time(&self.format, time).unwrap_or_default()
    }

    /// Returns the pattern of the parent folders that hold a day each, or else this one.
    pub fn by_day(&self) -> FolderPattern {
        let parents = self.format.match_indices('/').filter_map(|(at, _)| self.format[..at].parse().ok());
        let mut days = parents.filter(|parent: &FolderPattern| parent.period_seconds == Some(DAY));
        days.next_back().unwrap_or_else(|| self.clone())
    }
}

impl FromStr for FolderPattern {
    type Err = String;

    fn from_str(text: &str) -> Result<FolderPattern, String> {
        let format = text.trim_matches('/').to_owned();
        let sample = format_time(&format, SAMPLE_TIME).map_err(|error| error.to_string())?;
        let changes_after = |seconds| format_time(&format, SAMPLE_TIME + seconds).is_ok_and(|name| name != sample);
        // With a unit missing, the names would repeat.
        let units = [1, MINUTE, HOUR, 12 * HOUR, DAY, 7 * DAY, 31 * DAY, 365 * DAY];
        let period_seconds = units.into_iter().find(|unit| changes_after(*unit));
        if let Some(period) = period_seconds
            && !([MINUTE, HOUR, DAY].contains(&period)
                && units.into_iter().all(|unit| unit < period || changes_after(unit)))
        {
            return Err("expected a new folder for each day, hour or minute, such as %Y/%m/%d/%H".to_owned());
        }
        Ok(FolderPattern { format, period_seconds })
    }
}

fn format_time(format: &str, time: i64) -> Result<String, jiff::Error> {
    strtime::format(format, Timestamp::from_second(time)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_period_follows_from_the_pattern() {
        for (text, period, folder) in [
            ("/%Y/%m/%d/%H/%M/", Some(MINUTE), "2001/01/02/00/00"),
            ("date=%F/hour=%H", Some(HOUR), "date=2001-01-02/hour=00"),
            ("%Y%j", Some(DAY), "2001002"),
            ("logs/", None, "logs"),
            ("", None, ""),
        ] {
            let pattern: FolderPattern = text.parse().unwrap();
            assert_eq!((pattern.period_seconds, pattern.folder_at(SAMPLE_TIME).as_str()), (period, folder));
        }
    }

    #[test]
    fn a_day_is_one_folder_if_the_pattern_allows() {
        for (text, want) in
            [("%Y/%m/%d/%H/%M", "2001/01/02"), ("%F/www/%H", "2001-01-02/www"), ("%F-%H", "2001-01-02-00")]
        {
            assert_eq!(text.parse::<FolderPattern>().unwrap().by_day().folder_at(SAMPLE_TIME), want);
        }
    }

    #[test]
    fn patterns_that_repeat_or_are_too_fine_are_refused() {
        for text in ["%H/%M", "%Y/%m", "%m/%d", "%F/%M", "%F/%I", "%F/%T", "%s", "%", "%!"] {
            assert!(text.parse::<FolderPattern>().is_err(), "{text}");
        }
    }
}
