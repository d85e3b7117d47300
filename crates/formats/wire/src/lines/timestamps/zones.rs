//! Parses the time zone after a time, and tells it from the first word of a message.

use super::cursor::TextCursor;
use super::dates::LIKELY_YEARS;
use crate::lines::levels::is_level;
use jiff::tz::{Offset, TimeZone};

/// Abbreviations with one common meaning, and their minutes east of UTC. These are the ones of the IANA database, and
/// those that Java and older systems still write.
#[rustfmt::skip]
const ABBREVIATIONS: [(&str, i32); 72] = [
    // Europe and Africa
    ("WET", 0), ("WEST", 60), ("CET", 60), ("CEST", 120), ("MET", 60), ("MEST", 120), ("MEZ", 60), ("MESZ", 120),
    ("EET", 120), ("EEST", 180), ("MSK", 180), ("MSD", 240), ("TRT", 180), ("WAT", 60), ("CAT", 120), ("SAST", 120),
    ("EAT", 180),
    // Asia
    ("IDT", 180), ("IRST", 210), ("IRDT", 270), ("AZT", 240), ("PKT", 300), ("UZT", 300), ("YEKT", 300), ("NPT", 345),
    ("BDT", 360), ("MMT", 390), ("ICT", 420), ("WIB", 420), ("WITA", 480), ("WIT", 540), ("HKT", 480), ("SGT", 480),
    ("MYT", 480), ("PHT", 480), ("JST", 540), ("KST", 540),
    // Australia and the Pacific
    ("AWST", 480), ("AWDT", 540), ("ACWST", 525), ("ACST", 570), ("ACDT", 630), ("AEST", 600), ("AEDT", 660),
    ("ChST", 600), ("NZST", 720), ("NZDT", 780), ("CHAST", 765), ("CHADT", 825), ("FJT", 720), ("HST", -600),
    ("HDT", -540),
    // The Americas
    ("NST", -210), ("NDT", -150), ("ADT", -180), ("EST", -300), ("EDT", -240), ("CDT", -300), ("MST", -420),
    ("MDT", -360), ("PST", -480), ("PDT", -420), ("AKST", -540), ("AKDT", -480), ("BRT", -180), ("BRST", -120),
    ("UYT", -180), ("CLT", -240), ("CLST", -180), ("PYT", -240), ("COT", -300), ("VET", -240),
];
/// Abbreviations that several zones use, such as India, Ireland and Israel.
const AMBIGUOUS_ABBREVIATIONS: [&str; 8] = ["IST", "CST", "BST", "AST", "SST", "GST", "AMT", "ECT"];
/// Abbreviations that are more likely the name of a host after a time of syslog.
const HOST_NAMES: [&str; 8] = ["WEST", "WET", "MET", "CAT", "EAT", "WIT", "COT", "VET"];
/// Words that have the shape of an abbreviation.
const ORDINARY_WORDS: [&str; 36] = [
    "GET", "PUT", "SET", "OUT", "NET", "NAT", "JWT", "BOT", "DST", "RST", "TST", "POST", "TEST", "HOST", "LIST",
    "REST", "LAST", "LOST", "FAST", "MUST", "COST", "EAST", "RUST", "DIST", "INST", "UPDT", "INIT", "EXIT", "QUIT",
    "BOOT", "MQTT", "FIRST", "GUEST", "START", "AUDIT", "EVENT",
];
/// The first parts of names in the IANA database.
const IANA_AREAS: [&str; 16] = [
    "Africa",
    "America",
    "Antarctica",
    "Arctic",
    "Asia",
    "Atlantic",
    "Australia",
    "Brazil",
    "Canada",
    "Chile",
    "Etc",
    "Europe",
    "Indian",
    "Mexico",
    "Pacific",
    "US",
];
const MAX_NAME_CHARS: usize = 40;
const MAX_POSTGRES_PREFIX_BYTES: usize = 100;

/// A time zone as written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WrittenZone {
    Offset(Offset),
    /// An abbreviation, a name of the IANA database, or an unknown text in the place of a zone.
    Name(String),
}

/// Returns the offset of an abbreviation that has one common meaning.
pub fn abbreviation_offset(name: &str) -> Option<Offset> {
    let (_, minutes) = ABBREVIATIONS.iter().find(|(known, _)| *known == name)?;
    Offset::from_seconds(minutes * 60).ok()
}

impl TextCursor<'_> {
    /// Takes the zone after a time. `may_be_host` says that a host name commonly follows this kind of time.
    pub(super) fn take_zone(&mut self, may_be_host: bool) -> Option<WrittenZone> {
        self.attempt(|cursor| {
            let is_apart = cursor.take_spaces().is_some();
            match cursor.peek(0) {
                b'+' | b'-' => cursor.take_numeric_zone(is_apart),
                b'(' => cursor.take_enclosed_zone(b")"),
                b'[' if !is_apart => cursor.take_enclosed_zone(b"]"),
                _ => cursor.take_named_zone(is_apart, may_be_host),
            }
        })
    }

    /// Takes `(CEST)` or `[Europe/Berlin]`. Unknown words in brackets are no zones: many loggers put threads there.
    fn take_enclosed_zone(&mut self, end: &[u8]) -> Option<WrittenZone> {
        self.take_any(b"([")?;
        let zone = self.take_named_zone(true, true)?;
        self.take_any(end).map(|_| zone)
    }

    fn take_numeric_zone(&mut self, is_apart: bool) -> Option<WrittenZone> {
        let start = self.rest;
        let name = |end: &Self| WrittenZone::Name(start[..start.len() - end.rest.len()].to_owned());
        if let Some(offset) = self.take_full_offset() {
            return Some(WrittenZone::Offset(offset));
        }
        if self.take_impossible_offset().is_some() {
            return Some(name(self));
        }
        let offset = self.take_hour_offset(if is_apart { 2 } else { 1 })?;
        // `+10 points` may be the message.
        let is_doubtful = is_apart && offset.seconds().abs() >= 10 * 3600 && self.is_before_lower_case_word();
        Some(if is_doubtful { name(self) } else { WrittenZone::Offset(offset) })
    }

    /// Takes `+0530`, `+05:30`, `+5:30` or `+05:30:00`.
    fn take_full_offset(&mut self) -> Option<Offset> {
        self.attempt(|cursor| {
            let sign = cursor.take_any(b"+-")?;
            let (hours, minutes) = match cursor.take_number(4, 4) {
                Some(number) => Some((number / 100, number % 100)).filter(|(_, minutes)| minutes % 15 == 0)?,
                None => (cursor.take_number(1, 2)?, cursor.take_any(b":").and_then(|_| cursor.take_number(2, 2))?),
            };
            cursor.attempt(|cursor| cursor.take_prefix(":00").filter(|()| cursor.is_at_boundary()));
            make_offset(sign, hours, minutes).filter(|_| cursor.is_at_boundary())
        })
    }

    /// Takes `+25:00` or `+2500`. A number such as `-2500` is more likely a process id after a dash.
    fn take_impossible_offset(&mut self) -> Option<()> {
        self.attempt(|cursor| {
            let sign = cursor.take_any(b"+-")?;
            cursor.take_digits(2)?;
            let has_colon = cursor.take_any(b":").is_some();
            cursor.take_number(2, 2)?;
            ((has_colon || sign == b'+') && cursor.is_at_boundary()).then_some(())
        })
    }

    /// Takes `-03`, or `+2` if `least_digits` is 1.
    fn take_hour_offset(&mut self, least_digits: usize) -> Option<Offset> {
        self.attempt(|cursor| {
            let sign = cursor.take_any(b"+-")?;
            let hours = cursor.take_number(least_digits, 2)?;
            let ends = b"\0 \t]):,;|\"'[".contains(&cursor.peek(0)) || cursor.is_before_dash_and_process();
            make_offset(sign, hours, 0).filter(|_| ends)
        })
    }

    fn take_named_zone(&mut self, is_apart: bool, may_be_host: bool) -> Option<WrittenZone> {
        if let Some(name) =
            self.attempt(TextCursor::take_iana_name).or_else(|| self.attempt(TextCursor::take_long_name))
        {
            return Some(WrittenZone::Name(name));
        }
        let word = self.take_while(MAX_NAME_CHARS, |c| c.is_ascii_alphanumeric());
        if matches!(word, "Z" | "z") {
            let is_word = is_apart && (word == "z" || self.is_before_lower_case_word());
            return (!is_word).then_some(WrittenZone::Offset(Offset::UTC));
        }
        let is_utc = matches!(word, "UTC" | "GMT" | "UCT" | "utc" | "gmt");
        if !is_utc && !self.is_zone_name(word, is_apart, may_be_host) {
            return None;
        }
        // In `GMT+0200`, `UTC+2` and `CST +0800`, the number counts.
        let offset = self.attempt(|cursor| {
            cursor.take_any(b" ");
            cursor.take_full_offset()
        });
        match offset {
            Some(offset) => Some(WrittenZone::Offset(offset)),
            None if is_utc => Some(WrittenZone::Offset(self.take_hour_offset(1).unwrap_or(Offset::UTC))),
            None => self.ends_name().then(|| WrittenZone::Name(word.to_owned())),
        }
    }

    /// Whether the word that ends here names a zone, known or not.
    fn is_zone_name(&self, word: &str, is_apart: bool, may_be_host: bool) -> bool {
        if !word.starts_with(|c: char| c.is_ascii_uppercase()) || is_level(word) {
            return false;
        }
        if abbreviation_offset(word).is_some() || AMBIGUOUS_ABBREVIATIONS.contains(&word) {
            return !(may_be_host && HOST_NAMES.contains(&word));
        }
        let is_abbreviation = (3..=5).contains(&word.len())
            && word.bytes().all(|byte| byte.is_ascii_uppercase())
            && !ORDINARY_WORDS.contains(&word);
        if may_be_host {
            // As `date` writes it, before the year.
            return is_abbreviation && { *self }.take_trailing_year(LIKELY_YEARS).is_some();
        }
        if is_abbreviation
            && (!is_apart || word.ends_with("ST") || word.ends_with("DT") || self.is_before_postgres_message())
        {
            return true;
        }
        // The database also has names such as `PRC` and `EST5EDT`.
        let may_be_in_database = self.peek(0) == b']' || word.ends_with("DT");
        is_abbreviation && word.ends_with('T') && self.is_at_end_of_header()
            || may_be_in_database && TimeZone::get(word).is_ok()
    }

    /// PHP closes a bracket after its zone, and PostgreSQL writes its process id.
    fn is_at_end_of_header(&self) -> bool {
        self.peek(0) == b']' || self.rest.starts_with(" [") && self.peek(2).is_ascii_digit()
    }

    /// PostgreSQL always writes a zone, and two spaces after its level.
    fn is_before_postgres_message(&self) -> bool {
        let head = &self.rest[..self.rest.floor_char_boundary(MAX_POSTGRES_PREFIX_BYTES)];
        self.peek(0) == b' ' && [" LOG:  ", " ERROR:  ", " FATAL:  "].iter().any(|level| head.contains(level))
    }

    /// Matches the `-4711` of `CEST-4711`.
    fn is_before_dash_and_process(&self) -> bool {
        self.peek(0) == b'-' && (1..=3).all(|ahead| self.peek(ahead).is_ascii_digit())
    }

    /// Whether a name ends here, unlike that in `EST_QUEUE`, `CAT-01` or `CAT=5`.
    fn ends_name(&self) -> bool {
        let is_compound = matches!(self.peek(0), b'-' | b'.' | b'/') && self.peek(1).is_ascii_alphanumeric();
        self.is_before_dash_and_process() || !is_compound && !matches!(self.peek(0), b'_' | b'=')
    }

    /// Takes `Europe/Berlin`, `America/Port-au-Prince` or `Etc/GMT+3`, whether or not the zone exists.
    fn take_iana_name(&mut self) -> Option<String> {
        let area = self.take_while(MAX_NAME_CHARS, |c| c.is_ascii_alphabetic());
        self.take_any(b"/")?;
        let place = self.take_while(MAX_NAME_CHARS, |c| c.is_ascii_alphanumeric() || "/_-+".contains(c));
        let is_name =
            IANA_AREAS.contains(&area) || is_capitalized(area) && is_capitalized(place) && self.is_at_end_of_header();
        (is_name && !is_level(area)).then(|| format!("{area}/{place}"))
    }

    /// Takes a name of Windows, such as `W. Europe Daylight Time`.
    fn take_long_name(&mut self) -> Option<String> {
        let start = self.rest;
        for _ in 0..4 {
            is_capitalized(self.rest)
                .then(|| self.take_while(MAX_NAME_CHARS, |c| c.is_ascii_alphabetic() || c == '.'))?;
            self.take_any(b" ")?;
            if ["Standard Time", "Daylight Time", "Summer Time"].iter().any(|end| self.take_prefix(end).is_some()) {
                return Some(start[..start.len() - self.rest.len()].to_owned());
            }
        }
        None
    }

    fn is_before_lower_case_word(&self) -> bool {
        self.peek(0) == b' ' && self.peek(1).is_ascii_lowercase()
    }
}

fn is_capitalized(text: &str) -> bool {
    matches!(text.as_bytes(), [first, second, ..] if first.is_ascii_uppercase() && !second.is_ascii_uppercase())
}

fn make_offset(sign: u8, hours: i16, minutes: i16) -> Option<Offset> {
    let seconds = i32::from(hours) * 3600 + i32::from(minutes) * 60;
    let offset = Offset::from_seconds(if sign == b'-' { -seconds } else { seconds }).ok()?;
    (hours <= 14 && minutes < 60).then_some(offset)
}
