//! The ranges of a time interval, such as `monday:friday`. Each serializes as it was written.

use jiff::civil::{Date, Time};
use serde::{Deserialize, Serialize, Serializer};

const WEEKDAYS: [&str; 7] = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];
const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];
const SHORTEST_MONTH_DAYS: i64 = 28;
const DAY_MINUTES: i64 = 24 * 60;

/// `first:last`, or one value. Both ends belong to it.
struct WrittenRange {
    text: String,
    first: i64,
    last: i64,
}

/// The week begins on Sunday.
#[derive(Deserialize, Serialize)]
#[serde(try_from = "String")]
pub struct WeekdayRange(WrittenRange);

/// Negative days count from the end of the month.
#[derive(Deserialize, Serialize)]
#[serde(try_from = "String")]
pub struct DayOfMonthRange(WrittenRange);

#[derive(Deserialize, Serialize)]
#[serde(try_from = "String")]
pub struct MonthRange(WrittenRange);

#[derive(Deserialize, Serialize)]
#[serde(try_from = "String")]
pub struct YearRange(WrittenRange);

/// The end does not belong to it.
#[derive(Deserialize, Serialize)]
#[serde(try_from = "TimeOfDayText")]
pub struct TimeOfDayRange {
    #[serde(flatten)]
    written: TimeOfDayText,
    #[serde(skip)]
    minutes: std::ops::Range<i64>,
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct TimeOfDayText {
    start_time: String,
    end_time: String,
}

impl WrittenRange {
    fn parse(text: String, example: &str, parse_end: impl Fn(&str) -> Option<i64>) -> Result<WrittenRange, String> {
        let lowercase = text.to_ascii_lowercase();
        let (first, last) = lowercase.split_once(':').unwrap_or((&lowercase, &lowercase));
        match parse_end(first).zip(parse_end(last)) {
            Some((first, last)) => Ok(WrittenRange { text, first, last }),
            None => Err(format!("{text:?} is not valid; write {example}")),
        }
    }

    fn require_ascending(self, advice: &str) -> Result<WrittenRange, String> {
        if self.first <= self.last { Ok(self) } else { Err(format!("{:?} ends before it starts; {advice}", self.text)) }
    }

    fn contains(&self, value: impl Into<i64>) -> bool {
        (self.first..=self.last).contains(&value.into())
    }
}

impl Serialize for WrittenRange {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.text)
    }
}

impl TryFrom<String> for WeekdayRange {
    type Error = String;

    fn try_from(text: String) -> Result<WeekdayRange, String> {
        let range = WrittenRange::parse(text, "monday or monday:friday", |name| find_name(&WEEKDAYS, name))?;
        range.require_ascending("the week begins on sunday, so list that day by itself").map(WeekdayRange)
    }
}

impl WeekdayRange {
    pub fn contains(&self, date: Date) -> bool {
        self.0.contains(date.weekday().to_sunday_zero_offset())
    }
}

impl TryFrom<String> for DayOfMonthRange {
    type Error = String;

    fn try_from(text: String) -> Result<DayOfMonthRange, String> {
        let parse_day = |day: &str| day.parse().ok().filter(|day| matches!(day, -31..=-1 | 1..=31));
        let range = WrittenRange::parse(text, "days from 1 to 31 or from -31 to -1, such as 1:5 or -1", parse_day)?;
        if range.first < 0 && range.last > 0 {
            return Err(format!("{:?} starts with a negative day, so it must end with one", range.text));
        }
        // Alertmanager's test, which also refuses `28:-1`.
        let position = |day: i64| if day < 0 { SHORTEST_MONTH_DAYS + day } else { day };
        if position(range.first) > position(range.last) {
            return Err(format!("{:?} can end before it starts; count both days from the same end", range.text));
        }
        Ok(DayOfMonthRange(range))
    }
}

impl DayOfMonthRange {
    pub fn contains(&self, date: Date) -> bool {
        let from_start = |day: i64| if day < 0 { i64::from(date.days_in_month()) + day + 1 } else { day };
        (from_start(self.0.first)..=from_start(self.0.last)).contains(&date.day().into())
    }
}

impl TryFrom<String> for MonthRange {
    type Error = String;

    fn try_from(text: String) -> Result<MonthRange, String> {
        let parse_month = |month: &str| find_name(&MONTHS, month).map(|index| index + 1).or_else(|| month.parse().ok());
        let range = WrittenRange::parse(text, "may, may:august or 5:8", parse_month)?;
        range.require_ascending("split it at the end of the year").map(MonthRange)
    }
}

impl MonthRange {
    pub fn contains(&self, date: Date) -> bool {
        self.0.contains(date.month())
    }
}

impl TryFrom<String> for YearRange {
    type Error = String;

    fn try_from(text: String) -> Result<YearRange, String> {
        let range = WrittenRange::parse(text, "2030 or 2030:2032", |year| year.parse().ok())?;
        range.require_ascending("put the earlier year first").map(YearRange)
    }
}

impl YearRange {
    pub fn contains(&self, date: Date) -> bool {
        self.0.contains(date.year())
    }
}

impl TryFrom<TimeOfDayText> for TimeOfDayRange {
    type Error = String;

    fn try_from(written: TimeOfDayText) -> Result<TimeOfDayRange, String> {
        let parse = |key: &str, text: &str| {
            parse_minute_of_day(text).ok_or_else(|| format!("{key}: {text:?} is not a time from 00:00 to 24:00"))
        };
        let minutes = parse("start_time", &written.start_time)?..parse("end_time", &written.end_time)?;
        if minutes.is_empty() {
            return Err("start_time must be before end_time; write a night as two ranges that meet at 24:00".into());
        }
        Ok(TimeOfDayRange { written, minutes })
    }
}

impl TimeOfDayRange {
    pub fn contains(&self, time: Time) -> bool {
        self.minutes.contains(&(i64::from(time.hour()) * 60 + i64::from(time.minute())))
    }
}

fn find_name(names: &[&str], name: &str) -> Option<i64> {
    names.iter().position(|known| *known == name).map(|index| index as i64)
}

/// Takes `HH:MM`.
fn parse_minute_of_day(text: &str) -> Option<i64> {
    let two_digits = |part: &str| match part.as_bytes() {
        [b'0'..=b'9', b'0'..=b'9'] => part.parse::<i64>().ok(),
        _ => None,
    };
    let (hour, minute) = text.split_once(':')?;
    let minute = two_digits(minute).filter(|minute| *minute < 60)?;
    Some(two_digits(hour)? * 60 + minute).filter(|total| *total <= DAY_MINUTES)
}
