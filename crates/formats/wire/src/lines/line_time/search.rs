//! Searches a line for the text of its time.

use super::fields::{json_path, json_time_text, logfmt_pairs, visit_json_fields};
use super::{SeenTime, places};
use crate::lines::timestamps::{
    SECOND_NANOS, WrittenTime, looks_like_time, parse_formatted_time, parse_leading_time, parse_whole_time,
};
use std::borrow::Cow;

/// Fields that may contain the time of a line, in any case and in order of preference.
const TIME_FIELDS: [&str; 23] = [
    "@timestamp",
    "timestamp",
    "time",
    "ts",
    "datetime",
    "asctime",
    "t",
    // Serilog
    "@t",
    // journald
    "__REALTIME_TIMESTAMP",
    "_SOURCE_REALTIME_TIMESTAMP",
    // Log4j 2
    "instant",
    "timeMillis",
    // nginx
    "time_iso8601",
    "time_local",
    // Traefik, Envoy and Cloudflare
    "StartUTC",
    "start_time",
    "EdgeStartTimestamp",
    // AWS and Azure
    "eventTime",
    "timestamp(ms)",
    "TimeGenerated",
    // Fastly
    "time_start",
    // Splunk and others
    "_time",
    "@time",
];
/// In logfmt, only this many of the [`TIME_FIELDS`] count.
const LOGFMT_TIME_FIELDS: usize = 7;
/// The time of a logfmt line is searched for in this many pairs.
const MAX_LOGFMT_PAIRS: usize = 16;
/// A configured format is tried at this many words of a line.
const MAX_FORMAT_ATTEMPTS: usize = 16;
/// 2010-01-01. Where a time is not certain to be, smaller numbers are more likely durations, sizes or ids.
const MIN_LIKELY_UNIX_TIME: i64 = 1_262_304_000 * SECOND_NANOS;
/// 1973-03-03, the first time with nine digits. Smaller numbers are no times even in the place of one.
const MIN_UNIX_TIME: i64 = 100_000_000 * SECOND_NANOS;
const DAY_NANOS: i64 = 86_400 * SECOND_NANOS;

/// Finds the times in the lines of one input.
#[derive(Debug, Clone)]
pub(super) struct TimeSearch {
    /// The format of times, as for strftime.
    pub format: Option<String>,
    /// Unix nanoseconds.
    pub now: i64,
    /// Whether a line began with its time. Times further on in other lines are then part of their messages.
    has_leading_times: bool,
    /// The last time that filled a column, and its text with the delimiter after it. Many lines have the same second.
    last_column: Option<(WrittenTime, String)>,
}

impl TimeSearch {
    pub fn new(format: Option<String>, now: i64) -> TimeSearch {
        TimeSearch { format, now, has_leading_times: false, last_column: None }
    }

    /// Finds the value of a field of JSON or logfmt.
    pub fn find_field<'l>(&self, line: &'l str, name: &str) -> Option<SeenTime<'l>> {
        let text = match line.trim_start().starts_with('{') {
            true => json_time_text(json_path(line, name)?),
            false => logfmt_pairs(line).find(|(key, _)| *key == name)?.1.into(),
        };
        let written = match &self.format {
            Some(format) => parse_formatted_time(text.trim_start(), format),
            None => parse_whole_time(&text).filter(WrittenTime::has_date),
        };
        Some(SeenTime { written, text })
    }

    /// Finds a time in the common places.
    pub fn find<'l>(&mut self, line: &'l str) -> Option<SeenTime<'l>> {
        match encoding::colors::strip_colors(line) {
            Cow::Borrowed(line) => self.find_in_plain_line(line),
            Cow::Owned(line) => self.find_in_plain_line(&line).map(SeenTime::into_owned),
        }
    }

    fn find_in_plain_line<'l>(&mut self, line: &'l str) -> Option<SeenTime<'l>> {
        let line = places::after_container_name(line).unwrap_or(line).trim_start();
        if line.starts_with('{') {
            return self.find_in_json(line).or_else(|| self.parse_with_format(line));
        }
        if self.format.is_none() {
            return self.find_in_text(line);
        }
        // A time in another format is reported, not read.
        self.find_formatted(line).or_else(|| Some(SeenTime { written: None, ..self.find_in_text(line)? }))
    }

    fn find_formatted<'l>(&mut self, line: &'l str) -> Option<SeenTime<'l>> {
        let start = places::skip_opening(line);
        if let Some(seen) = self.parse_with_format(line).or_else(|| self.parse_with_format(start)) {
            self.has_leading_times = true;
            return Some(seen);
        }
        let attempts = if self.has_leading_times { 0 } else { MAX_FORMAT_ATTEMPTS };
        places::from_each_word(line).take(attempts).find_map(|text| self.parse_with_format(text))
    }

    fn parse_with_format<'l>(&self, text: &'l str) -> Option<SeenTime<'l>> {
        let written = parse_formatted_time(text, self.format.as_ref()?).filter(is_possible)?;
        Some(SeenTime::parsed(written, text))
    }

    fn find_in_text<'l>(&mut self, line: &'l str) -> Option<SeenTime<'l>> {
        let start = places::skip_opening(line);
        let parsed = parse_leading_time(start).map(|(written, _)| written);
        let is_parsed = parsed.is_some();
        let leading = parsed.filter(|written| self.is_likely(written)).map(|written| SeenTime::parsed(written, start));
        if leading.as_ref().is_some_and(SeenTime::is_complete) {
            self.has_leading_times |= self.format.is_none();
            return leading;
        }
        // The first incomplete time is reported, unless a later place has a complete one.
        let mut incomplete = leading;
        let mut keep_complete = |seen: Option<SeenTime<'l>>| match seen {
            Some(seen) if seen.is_complete() => Some(seen),
            seen => {
                incomplete = incomplete.take().or(seen);
                None
            }
        };
        let complete = keep_complete(self.find_after_header(line))
            .or_else(|| self.find_in_columns(line))
            .or_else(|| keep_complete(places::in_access_log(line).and_then(|text| self.find_in_access_log(text))))
            .or_else(|| keep_complete(places::after_marker(line).and_then(|text| self.parse_at(text))))
            .or_else(|| keep_complete(self.find_in_logfmt(line)));
        // Most lines have a complete time, and are spared this test.
        if complete.is_none() && !is_parsed && looks_like_time(start) {
            return Some(SeenTime::unreadable(start));
        }
        complete.or(incomplete)
    }

    fn find_after_header<'l>(&self, line: &'l str) -> Option<SeenTime<'l>> {
        match places::after_level(line) {
            Some(text) if let Some(seen) = self.parse_at(text) => return Some(seen),
            None if self.has_leading_times || !line.starts_with('[') => return None,
            _ => {}
        }
        let mut times = places::after_header_parts(line).filter_map(|text| self.parse_at(text));
        times.find(|seen| !matches!(seen.written, Some(WrittenTime::Unix { .. })))
    }

    /// Finds a time in the first columns, before those that a visitor controls. Other text may stand there, so only a
    /// time with a date and a zone counts.
    fn find_in_columns<'l>(&mut self, line: &'l str) -> Option<SeenTime<'l>> {
        if self.has_leading_times {
            return None;
        }
        for text in places::from_next_columns(line) {
            let text = places::skip_opening(text);
            if let Some((written, column)) = &self.last_column
                && text.starts_with(column)
            {
                return Some(SeenTime::parsed(written.clone(), text));
            }
            if let Some((written @ WrittenTime::Civil { .. }, rest)) = parse_leading_time(text)
                && written.has_date()
                && written.has_zone()
            {
                // No zone continues after these delimiters.
                if rest.starts_with(['|', '"']) {
                    self.last_column = Some((written.clone(), text[..=text.len() - rest.len()].to_owned()));
                }
                return Some(SeenTime::parsed(written, text));
            }
        }
        None
    }

    /// Reads the date in the brackets of an access log, whose month may be in any language.
    fn find_in_access_log<'l>(&self, text: &'l str) -> Option<SeenTime<'l>> {
        let is_time = || text.split(']').next().is_some_and(places::has_clock);
        self.parse_at(text).or_else(|| is_time().then(|| SeenTime::unreadable(text)))
    }

    /// Reads what starts like a time, also after an opening bracket or quote.
    fn parse_at<'l>(&self, text: &'l str) -> Option<SeenTime<'l>> {
        let text = places::skip_opening(text);
        match parse_leading_time(text) {
            Some((written, _)) => self.is_likely(&written).then(|| SeenTime::parsed(written, text)),
            None => looks_like_time(text).then(|| SeenTime::unreadable(text)),
        }
    }

    fn find_in_json<'l>(&self, line: &'l str) -> Option<SeenTime<'l>> {
        let mut values = [None; TIME_FIELDS.len()];
        let mut date = None;
        let mut is_w3c = false;
        visit_json_fields(line, |key, value| {
            is_w3c |= key == "sc-status";
            if key == "date" {
                date = Some(value);
            } else if let Some(rank) = TIME_FIELDS.iter().position(|name| name.eq_ignore_ascii_case(key)) {
                // Of `Time` and `time`, the usual spelling is the logger's own.
                if values[rank].is_none() || key == TIME_FIELDS[rank] {
                    values[rank] = Some(value);
                }
            }
        });
        let fields = TIME_FIELDS.iter().zip(values).filter_map(|(name, value)| Some((*name, json_time_text(value?))));
        // CloudFront has the date in a field of its own. Its times are in UTC and do not say so.
        let date = if is_w3c { date.map(json_time_text) } else { None };
        self.choose_field(fields.map(|(name, text)| match &date {
            Some(date) if name == "time" => (name, format!("{date}T{text}Z").into()),
            _ => (name, text),
        }))
    }

    fn find_in_logfmt<'l>(&self, line: &'l str) -> Option<SeenTime<'l>> {
        let names = &TIME_FIELDS[..LOGFMT_TIME_FIELDS];
        let pairs = logfmt_pairs(line).take(MAX_LOGFMT_PAIRS);
        let fields = pairs.filter(|(key, _)| names.iter().any(|name| name.eq_ignore_ascii_case(key)));
        self.choose_field(fields.map(|(key, value)| (key, value.into())))
    }

    /// Returns the first field with a complete time, or else the first that looks like a time.
    fn choose_field<'l>(&self, fields: impl Iterator<Item = (&'l str, Cow<'l, str>)>) -> Option<SeenTime<'l>> {
        let mut incomplete = None;
        for seen in fields.filter_map(|(name, text)| self.parse_field(name, text)) {
            if seen.is_complete() {
                return Some(seen);
            }
            incomplete = incomplete.or(Some(seen));
        }
        incomplete
    }

    fn parse_field<'l>(&self, name: &str, text: Cow<'l, str>) -> Option<SeenTime<'l>> {
        if let Some(SeenTime { written, .. }) = self.parse_with_format(&text) {
            return Some(SeenTime { written, text });
        }
        // A field such as `time` or `t` may also hold a duration.
        let is_timestamp =
            name.get(name.len().saturating_sub(5)..).is_some_and(|end| end.eq_ignore_ascii_case("stamp"));
        let written = parse_whole_time(&text)
            .filter(|written| if is_timestamp { is_possible(written) } else { self.is_likely(written) });
        if written.as_ref().is_some_and(WrittenTime::has_date) {
            return Some(SeenTime { written, text });
        }
        let is_set = !matches!(&*text, "" | "-" | "null");
        let is_time = written.is_some() || is_timestamp && is_set || looks_like_time(&text);
        is_time.then_some(SeenTime { written: None, text })
    }

    /// Whether a time is plausible in a place that may also hold other numbers.
    fn is_likely(&self, written: &WrittenTime) -> bool {
        match written {
            WrittenTime::Unix { time, .. } => {
                (MIN_LIKELY_UNIX_TIME..=self.now.saturating_add(DAY_NANOS)).contains(time)
            }
            WrittenTime::Civil { .. } => true,
        }
    }

    /// Returns the name of a field of a JSON line that is named like a time and contains one.
    pub fn find_other_field(&self, line: &str) -> Option<String> {
        let mut found = None;
        visit_json_fields(line, |key, value| {
            let is_named = ["ime", "ate", "_at", "At", "TIME"].iter().any(|part| key.contains(part));
            let is_time = |written: WrittenTime| written.has_date() && self.is_likely(&written);
            if found.is_none() && is_named && parse_whole_time(&json_time_text(value)).is_some_and(is_time) {
                found = Some(key.to_owned());
            }
        });
        found
    }
}

/// Returns the text from a date and time in the middle of a line.
pub(super) fn find_in_message(line: &str) -> Option<&str> {
    let is_time = |text: &&str| match parse_leading_time(text) {
        Some((time, _)) => time.has_date() && !matches!(time, WrittenTime::Unix { .. }),
        None => looks_like_time(text),
    };
    places::has_clock(line).then(|| places::from_each_word(line).find(is_time))?
}

fn is_possible(written: &WrittenTime) -> bool {
    !matches!(written, WrittenTime::Unix { time, .. } if *time < MIN_UNIX_TIME)
}
