//! Parses the date before a time of day.

use super::cursor::TextCursor;
use std::ops::Range;

const WEEKDAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];
/// More than the longest name of a month or weekday.
const MAX_NAME_CHARS: usize = 10;
/// The numbers that count as years where another number may stand.
pub(super) const LIKELY_YEARS: Range<i16> = 1970..2100;
/// Some devices write a year after a time of syslog. Elsewhere a message may begin there with `2000` or `2048`.
pub(super) const SYSLOG_YEARS: Range<i16> = 2010..2048;

/// A date as written. Its numbers are not checked against the calendar.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WrittenDate {
    Full {
        year: i16,
        month: i16,
        day: i16,
    },
    NoYear {
        month: i16,
        day: i16,
    },
    /// `03/04/2026`: day and month in either order.
    Unordered {
        first: i16,
        second: i16,
        year: i16,
    },
    Missing,
}

impl WrittenDate {
    pub(super) fn new(year: Option<i16>, month: i16, day: i16) -> WrittenDate {
        match year {
            Some(year) => WrittenDate::Full { year, month, day },
            None => WrittenDate::NoYear { month, day },
        }
    }
}

impl TextCursor<'_> {
    /// Takes a date in any of the forms below.
    pub(super) fn take_date(&mut self) -> Option<WrittenDate> {
        self.attempt(|cursor| {
            match cursor.count_digits() {
                0 => cursor.attempt(TextCursor::take_klog_date).or_else(|| cursor.take_month_first()),
                1 | 2 => cursor.attempt(TextCursor::take_day_first).or_else(|| cursor.take_year_last()),
                4 => cursor.take_year_first(),
                // MySQL and MariaDB: `261220  8:54:04`.
                6 if cursor.rest.get(6..10).is_some_and(|clock| clock.ends_with(':')) => cursor.take_compact_date(2),
                8 | 14 => cursor.take_compact_date(4),
                _ => None,
            }
        })
    }

    /// Takes the year of `Sun Dec 20 08:54:04 2026`.
    pub(super) fn take_trailing_year(&mut self, years: Range<i16>) -> Option<i16> {
        self.attempt(|cursor| {
            cursor.take_any(b" ")?;
            cursor.take_number(4, 4).filter(|year| years.contains(year) && cursor.is_at_boundary())
        })
    }

    pub(super) fn take_weekday(&mut self) -> Option<()> {
        is_weekday(self.take_while(MAX_NAME_CHARS, |c| c.is_ascii_alphabetic())).then_some(())?;
        self.take_any(b",");
        self.take_spaces()
    }

    fn take_month_name(&mut self) -> Option<i16> {
        self.attempt(|cursor| {
            let month = find_month(cursor.take_while(MAX_NAME_CHARS, char::is_alphabetic))?;
            if !cursor.peek(1).is_ascii_digit() {
                cursor.take_any(b".");
            }
            Some(month)
        })
    }

    /// Takes `2026-12-20`, `2026/12/20`, `2026-Dec-20` or `2026 Dec 20`.
    fn take_year_first(&mut self) -> Option<WrittenDate> {
        let year = self.take_number(4, 4)?;
        let separator = self.take_any(b"-/.: ")?;
        let number = if separator == b' ' { None } else { self.take_padded_number() };
        let month = number.or_else(|| self.take_month_name())?;
        self.take_any(&[separator])?;
        Some(WrittenDate::Full { year, month, day: self.take_padded_number()? })
    }

    /// Takes `20/Dec/2026`, `20-Dec-2026`, `20 Dec 2026` or `20 Dec`.
    fn take_day_first(&mut self) -> Option<WrittenDate> {
        let day = self.take_number(1, 2)?;
        let separator = self.take_any(b"/- .")?;
        let month = self.take_month_name()?;
        let year = self.attempt(|cursor| cursor.take_any(&[separator]).and_then(|_| cursor.take_number(4, 4)));
        // In `20-Dec-26`, either number may be the year.
        (year.is_some() || separator == b' ').then(|| WrittenDate::new(year, month, day))
    }

    /// Takes `20.12.2026`, `12/20/2026` or `20-12-2026`, or the `12-20` of Android's logcat.
    fn take_year_last(&mut self) -> Option<WrittenDate> {
        let first = self.take_number(1, 2)?;
        let separator = self.take_any(b"/-.")?;
        let second = self.take_padded_number()?;
        if self.take_any(&[separator]).is_none() {
            let is_logcat = separator == b'-' && self.peek(0) == b' ' && self.peek(" 08:54:04".len()) == b'.';
            return is_logcat.then_some(WrittenDate::NoYear { month: first, day: second });
        }
        let year = self.take_number(4, 4)?;
        Some(match separator {
            b'.' => WrittenDate::Full { year, month: second, day: first },
            _ => WrittenDate::Unordered { first, second, year },
        })
    }

    /// Takes `Dec 20`, `Dec  5`, `December 20, 2026` or `Dec/20/2026`.
    fn take_month_first(&mut self) -> Option<WrittenDate> {
        let month = self.take_month_name()?;
        let separator = self.take_any(b" /-")?;
        let day = self.take_padded_number()?;
        let year = self.attempt(|cursor| {
            cursor.take_any(b",");
            cursor.take_any(&[separator])?;
            cursor.take_number(4, 4)
        });
        (year.is_some() || separator == b' ').then(|| WrittenDate::new(year, month, day))
    }

    /// Takes the `I1220` of Kubernetes components, or the `I20261220` of glog.
    fn take_klog_date(&mut self) -> Option<WrittenDate> {
        self.take_any(b"IWEF")?;
        if self.count_digits() == 8 {
            return self.take_compact_date(4);
        }
        let date = self.take_number(4, 4)?;
        Some(WrittenDate::NoYear { month: date / 100, day: date % 100 })
    }

    /// Takes `20261220` or `261220`, if it can be a date: other numbers are as long.
    pub(super) fn take_compact_date(&mut self, year_digits: usize) -> Option<WrittenDate> {
        let year = self.take_digits(year_digits)? + if year_digits == 2 { 2000 } else { 0 };
        let month = self.take_digits(2)?;
        let day = self.take_digits(2)?;
        let is_date = LIKELY_YEARS.contains(&year) && (1..=12).contains(&month) && (1..=31).contains(&day);
        is_date.then_some(WrittenDate::Full { year, month, day })
    }

    fn take_padded_number(&mut self) -> Option<i16> {
        self.attempt(|cursor| {
            cursor.take_any(b" ");
            cursor.take_number(1, 2)
        })
    }
}

pub(super) fn is_month_or_weekday(word: &str) -> bool {
    find_month(word).is_some() || is_weekday(word)
}

fn is_weekday(word: &str) -> bool {
    WEEKDAYS.iter().any(|name| name.eq_ignore_ascii_case(word) || name[..3].eq_ignore_ascii_case(word))
}

/// Knows the names in English, and as `journalctl` and Java abbreviate them in western Europe.
fn find_month(word: &str) -> Option<i16> {
    // This sees the first word of most lines. A match is much faster than a search of a table.
    let mut buffer = [0; MAX_NAME_CHARS];
    let name = buffer.get_mut(..word.len()).filter(|name| name.len() >= 3)?;
    name.copy_from_slice(word.as_bytes());
    name.make_ascii_lowercase();
    Some(match std::str::from_utf8(name).ok()? {
        "jan" | "january" | "janv" | "jän" | "ene" | "gen" => 1,
        "feb" | "february" | "févr" | "fev" => 2,
        "mar" | "march" | "mär" | "märz" | "mrz" | "mars" | "mrt" => 3,
        "apr" | "april" | "avr" | "avril" | "abr" => 4,
        "may" | "mai" | "mag" | "mei" | "maj" => 5,
        "jun" | "june" | "juni" | "juin" | "giu" => 6,
        "jul" | "july" | "juli" | "juil" | "lug" => 7,
        "aug" | "august" | "août" | "ago" => 8,
        "sep" | "september" | "sept" | "set" => 9,
        "oct" | "october" | "okt" | "ott" | "out" => 10,
        "nov" | "november" => 11,
        "dec" | "december" | "dez" | "déc" | "dic" => 12,
        _ => return None,
    })
}
