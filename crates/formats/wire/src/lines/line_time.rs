//! Determines the time of each line of an input, and reports the times that it cannot read or has to guess.
//!
//! [`search`] finds the text of a time, `timestamps` parses it, and [`resolver`] completes it to an instant.

mod fields;
mod places;
mod resolver;
mod search;

use super::LineOptions;
use super::notices::{LineNotices, NoticeKind};
use super::timestamps::WrittenTime;
use jiff::tz::TimeZone;
use resolver::TimeResolver;
use search::TimeSearch;
use std::borrow::Cow;

/// When this many lines near each other have a time in their middle, it is their time and not part of a message.
const MIN_LINES_WITH_INNER_TIME: u64 = 3;
/// The most lines from one of them to the next: a record may have several.
const MAX_INNER_TIME_DISTANCE: u64 = 8;

/// Where to find the time of a line.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum TimeSource {
    /// In a common field of JSON or logfmt, or at the start of the line.
    #[default]
    Detect,
    /// In this field of JSON or logfmt.
    Field(String),
    /// Not in the line: use the time of arrival.
    Arrival,
}

/// A text that is a time, looks like one, or is in the place of one.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct SeenTime<'l> {
    /// `None` if the text cannot be parsed.
    pub written: Option<WrittenTime>,
    /// The text from the start of the time, for notices.
    pub text: Cow<'l, str>,
}

impl<'l> SeenTime<'l> {
    pub fn parsed(written: WrittenTime, text: &'l str) -> SeenTime<'l> {
        SeenTime { written: Some(written), text: text.into() }
    }

    pub fn unreadable(text: &'l str) -> SeenTime<'l> {
        SeenTime { written: None, text: text.into() }
    }

    fn into_owned(self) -> SeenTime<'static> {
        SeenTime { written: self.written, text: self.text.into_owned().into() }
    }

    /// Whether the text has a date and a time of day.
    fn is_complete(&self) -> bool {
        self.written.as_ref().is_some_and(WrittenTime::has_date)
    }

    fn has_zone(&self) -> bool {
        self.written.as_ref().is_some_and(WrittenTime::has_zone)
    }
}

/// Reads the times of the lines of one input, in their order.
#[derive(Debug, Clone)]
pub(super) struct LineTimeReader {
    source: TimeSource,
    max_future_nanos: i64,
    search: TimeSearch,
    resolver: TimeResolver,
    has_read_time: bool,
    /// How many of the last lines had a time in their middle.
    inner_time_lines: u64,
    /// The number of the last of them.
    last_inner_time_line: u64,
    /// The notices about them, which wait for more such lines.
    inner_time_notices: LineNotices,
}

impl LineTimeReader {
    /// `now` is in Unix nanoseconds.
    pub fn new(options: &LineOptions, now: i64) -> LineTimeReader {
        LineTimeReader {
            source: options.times.clone(),
            max_future_nanos: options.max_future_nanos,
            search: TimeSearch::new(options.time_format.clone(), now),
            resolver: TimeResolver::new(options.timezone.clone()),
            has_read_time: false,
            inner_time_lines: 0,
            last_inner_time_line: 0,
            inner_time_notices: LineNotices::default(),
        }
    }

    pub fn set_now(&mut self, now: i64) {
        self.search.now = now;
    }

    /// The time zone of times without one.
    pub fn zone(&self) -> &TimeZone {
        &self.resolver.zone
    }

    pub fn set_zone(&mut self, zone: TimeZone) {
        self.resolver.zone = zone;
    }

    /// Notes the header of a W3C extended log, as of IIS or CloudFront. Its times are in UTC and do not say so.
    /// Returns whether the line has set the zone.
    pub fn read_directive(&mut self, line: &str) -> bool {
        let is_w3c = line.trim_end() == "#Version: 1.0" || line.starts_with("#Fields: date");
        let sets_zone = is_w3c && self.search.format.is_none();
        if sets_zone {
            self.set_zone(TimeZone::UTC);
        }
        sets_zone
    }

    /// Finds the time of a line, or else takes that of its syslog header.
    pub fn find<'l>(&mut self, line: &'l str, header: Option<SeenTime<'l>>) -> Option<SeenTime<'l>> {
        if let TimeSource::Field(name) = &self.source {
            return self.search.find_field(line, name).or(header);
        }
        let (own, header) = match (self.search.find(line), header) {
            (Some(own), Some(header)) if header.is_complete() => (own, header),
            (own, header) => return own.or(header),
        };
        // The line's own time is closer to the event, unless only the header tells the date or the zone.
        let is_better = own.is_complete() && (own.has_zone() || !header.has_zone() || self.search.format.is_some());
        Some(if is_better { own } else { header })
    }

    /// Converts a time to Unix nanoseconds.
    pub fn resolve(&mut self, seen: &SeenTime<'_>, line_number: u64, notices: &mut LineNotices) -> Option<i64> {
        if self.source == TimeSource::Arrival {
            return None;
        }
        // Only a configured format says that a time without a date is a recent one.
        if seen.written.is_some() && !seen.is_complete() && self.search.format.is_none() {
            notices.add(NoticeKind::NoDate, line_number, &seen.text);
            return None;
        }
        let now = self.search.now;
        let time = self.resolver.resolve(seen, line_number, now, notices)?;
        self.has_read_time = true;
        if self.source == TimeSource::Detect && time > now.saturating_add(self.max_future_nanos) {
            notices.add(NoticeKind::FutureTime, line_number, &seen.text);
            return None;
        }
        Some(time)
    }

    /// Reports an entry in which no time was found, if it should have one or seems to have one.
    pub fn report_missing(&mut self, entry: &str, line_number: u64, notices: &mut LineNotices) {
        match self.source {
            TimeSource::Arrival => {}
            TimeSource::Field(_) => notices.add(NoticeKind::NoTimeField, line_number, entry),
            TimeSource::Detect if self.has_read_time => {}
            TimeSource::Detect if self.search.format.is_some() => {
                notices.add(NoticeKind::UnreadableTime, line_number, entry);
            }
            TimeSource::Detect if entry.starts_with('{') => {
                if let Some(field) = self.search.find_other_field(entry) {
                    notices.add(NoticeKind::TimeInOtherField, line_number, &field);
                }
            }
            TimeSource::Detect => self.report_inner_time(entry, line_number, notices),
        }
    }

    fn report_inner_time(&mut self, entry: &str, line_number: u64, notices: &mut LineNotices) {
        let Some(text) = search::find_in_message(entry) else { return };
        if line_number - std::mem::replace(&mut self.last_inner_time_line, line_number) > MAX_INNER_TIME_DISTANCE {
            self.inner_time_lines = 0;
            self.inner_time_notices = LineNotices::default();
        }
        self.inner_time_lines += 1;
        self.inner_time_notices.add(NoticeKind::TimeInText, line_number, text);
        if self.inner_time_lines >= MIN_LINES_WITH_INNER_TIME {
            notices.append(&mut self.inner_time_notices);
        }
    }

    /// Ends the input, and reports the guesses that later lines could have confirmed.
    pub fn finish(&mut self, notices: &mut LineNotices) {
        self.resolver.finish(notices);
    }
}

#[cfg(test)]
mod tests;
