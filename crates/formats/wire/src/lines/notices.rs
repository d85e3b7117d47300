//! Collects unusual properties of lines for the sender: a count for each kind, with the first example.

use std::fmt;

/// An unusual property of a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoticeKind {
    /// A text in the place of a time cannot be parsed.
    UnreadableTime,
    /// Day and month can be in either order.
    AmbiguousDate,
    /// A time of day has no date.
    NoDate,
    /// A time zone is unknown, or its abbreviation has several meanings.
    UnknownZone,
    /// A local time occurs twice because clocks go back, and the order of the lines does not tell which is meant.
    RepeatedHour,
    /// A local time does not occur because clocks go forward.
    SkippedHour,
    /// Line after line has a time in a place where none is expected.
    TimeInText,
    /// A line of JSON has a time in a field that is not known.
    TimeInOtherField,
    /// The configured field is missing.
    NoTimeField,
    /// The time is in the future, so the line would be refused.
    FutureTime,
    Windows1252,
    InvalidBytes,
    /// The line is longer than the limit.
    TruncatedLine,
    /// An element of a JSON array has stray quotes or brackets, or is cut off.
    DamagedJson,
}

/// All notices of one kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LineNotice {
    pub kind: NoticeKind,
    pub lines: u64,
    /// The number of the first line, starting at 1.
    pub first_line: u64,
    /// The relevant text of the first line.
    pub text: String,
}

/// One notice for each kind, in the order of their first lines.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LineNotices(Vec<LineNotice>);

impl LineNotices {
    pub(super) fn add(&mut self, kind: NoticeKind, line: u64, text: &str) {
        match self.0.iter_mut().find(|notice| notice.kind == kind) {
            Some(notice) => notice.lines += 1,
            None => {
                let text = text[..text.floor_char_boundary(60)].to_owned();
                self.0.push(LineNotice { kind, lines: 1, first_line: line, text });
            }
        }
    }

    /// Moves all notices of `other` here.
    pub(super) fn append(&mut self, other: &mut LineNotices) {
        for added in other.0.drain(..) {
            match self.0.iter_mut().find(|notice| notice.kind == added.kind) {
                Some(notice) => notice.lines += added.lines,
                None => self.0.insert(self.0.partition_point(|notice| notice.first_line <= added.first_line), added),
            }
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = &LineNotice> {
        self.0.iter()
    }
}

impl fmt::Display for LineNotice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let LineNotice { kind, lines, first_line, text } = self;
        let (what, so) = match kind {
            NoticeKind::UnreadableTime => (
                "with a time that cannot be read",
                "stored with the time of the previous line or of arrival; set time_format to the format of the times",
            ),
            NoticeKind::AmbiguousDate => (
                "with a date whose day and month can be in either order",
                "stored with the time of the previous line or of arrival; set time_format, such as \
                 \"%d/%m/%Y %H:%M:%S\" or \"%m/%d/%Y %H:%M:%S\"",
            ),
            NoticeKind::NoDate => (
                "with a time but no date",
                "stored with the time of the previous line or of arrival; set time_format to \"%H:%M:%S\" if the lines \
                 are of the last 24 hours, or times to arrival",
            ),
            NoticeKind::UnknownZone => (
                "with an unknown or ambiguous time zone",
                "read as local time; set timezone to the zone of the log, such as Asia/Kolkata",
            ),
            NoticeKind::RepeatedHour => (
                "with a local time that occurs twice when clocks go back",
                "may be stored an hour off; log times with an offset, or set timezone if the log has another zone",
            ),
            NoticeKind::SkippedHour => (
                "with a local time that is skipped when clocks go forward",
                "read with the offset before the change; set timezone to the zone of the log",
            ),
            NoticeKind::TimeInText => (
                "with a time that is not at the start",
                "stored with the time of arrival; set time_format to use that time, or times to arrival",
            ),
            NoticeKind::TimeInOtherField => (
                "with a time in an unknown field",
                "stored with the time of arrival; set time_field to use that field, or times to arrival",
            ),
            NoticeKind::NoTimeField => {
                ("without the time field", "stored with the time of the previous line or of arrival")
            }
            NoticeKind::FutureTime => (
                "with a time in the future",
                "stored with the time of the previous line or of arrival; set timezone if the times have no offset",
            ),
            NoticeKind::Windows1252 => ("not in UTF-8", "read as Windows-1252; set encoding if that is wrong"),
            NoticeKind::InvalidBytes => {
                ("with invalid bytes", "replaced by U+FFFD; set encoding if the text is not UTF-8")
            }
            NoticeKind::TruncatedLine => ("over the length limit", "truncated"),
            NoticeKind::DamagedJson => {
                ("of a JSON array with invalid syntax", "stored as text; check that the sender escapes every field")
            }
        };
        let count = if *lines == 1 { "1 line".to_owned() } else { format!("{lines} lines") };
        write!(f, "{count} {what} (line {first_line}: {text:?}): {so}")
    }
}
