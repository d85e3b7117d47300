//! Converts single lines to entries: decodes them, and reads their syslog headers, times and stack traces.

use super::charset::DecodeQuality;
use super::input_splitter::RawLine;
use super::levels::starts_with_level;
use super::line_time::LineTimeReader;
use super::notices::{LineNotices, NoticeKind};
use super::stack_traces::{PendingEntry, TraceAssembler};
use super::syslog::{SyslogMessage, read_syslog};
use super::w3c_columns::W3cColumns;
use super::{LineDetection, LineEntry, LineOptions};

/// Combines the lines of one input into entries.
pub(super) struct EntryAssembler {
    detect: LineDetection,
    times: LineTimeReader,
    traces: TraceAssembler,
    columns: W3cColumns,
    /// The number of lines read.
    line_number: u64,
    /// Whether the last line was empty.
    follows_blank: bool,
    notices: LineNotices,
}

impl EntryAssembler {
    pub fn new(options: &LineOptions, now: i64) -> EntryAssembler {
        EntryAssembler {
            detect: options.detect,
            times: LineTimeReader::new(options, now),
            traces: TraceAssembler::default(),
            columns: W3cColumns::default(),
            line_number: 0,
            follows_blank: false,
            notices: LineNotices::default(),
        }
    }

    /// Reads what the first bytes of a file say about its later lines.
    pub fn read_file_head(&mut self, head: &[u8]) {
        for line in String::from_utf8_lossy(head).lines() {
            self.times.read_directive(line);
            self.columns.read_directive(line);
        }
    }

    pub fn set_now(&mut self, now: i64) {
        self.times.set_now(now);
    }

    pub fn take_notices(&mut self) -> LineNotices {
        std::mem::take(&mut self.notices)
    }

    pub fn add_line(&mut self, raw: RawLine<'_>, out: &mut Vec<LineEntry>) {
        self.line_number += 1;
        let (text, quality) = raw.charset.decode(raw.bytes);
        let text = text.trim_matches('\0');
        if text.trim().is_empty() {
            self.follows_blank = true;
            return;
        }
        match quality {
            DecodeQuality::Exact => {}
            DecodeQuality::Windows1252 => self.notices.add(NoticeKind::Windows1252, self.line_number, text),
            DecodeQuality::Damaged => self.notices.add(NoticeKind::InvalidBytes, self.line_number, text),
        }
        if raw.dropped_bytes > 0 {
            self.notices.add(NoticeKind::TruncatedLine, self.line_number, text);
        }
        if raw.is_damaged_json {
            self.notices.add(NoticeKind::DamagedJson, self.line_number, text);
        }
        let pending = self.read_line(text, raw.end_offset);
        let mut emit = |pending| out.push(complete_entry(pending, &mut self.times, &mut self.notices));
        match self.detect.traces {
            true => self.traces.add(pending, &mut emit),
            false => emit(pending),
        }
    }

    /// Returns the entries that are held back.
    pub fn flush(&mut self, out: &mut Vec<LineEntry>) {
        self.traces.flush(&mut |pending| out.push(complete_entry(pending, &mut self.times, &mut self.notices)));
    }

    /// Ends the input.
    pub fn finish(&mut self, out: &mut Vec<LineEntry>) {
        self.flush(out);
        self.times.finish(&mut self.notices);
    }

    fn read_line(&mut self, text: &str, end_offset: u64) -> PendingEntry {
        self.times.read_directive(text);
        self.columns.read_directive(text);
        let header = self.detect.syslog.then(|| read_syslog(text)).flatten();
        let has_header = header.is_some();
        let (header_time, mut metadata, line) = match header {
            // A message may consist of its header, as with structured data.
            Some(SyslogMessage { time, metadata, text: "" }) => (time, metadata, text),
            Some(SyslogMessage { time, metadata, text }) => (time, metadata, text),
            None => (None, Vec::new(), text),
        };
        self.columns.add_metadata(line, &mut metadata);
        let may_be_record = !self.traces.is_inside_trace(text);
        let seen = may_be_record.then(|| self.times.find(line, header_time)).flatten();
        let time = seen.as_ref().and_then(|seen| self.times.resolve(seen, self.line_number, &mut self.notices));
        let written = seen.as_ref().and_then(|seen| seen.written.as_ref());
        let precision_nanos = written.map_or(1, |written| written.precision_nanos());
        PendingEntry {
            entry: LineEntry {
                time,
                precision_nanos,
                line: line.to_owned(),
                metadata,
                end_offset,
                line_number: self.line_number,
            },
            shows_time: seen.is_some(),
            is_record: has_header || seen.is_some() || may_be_record && starts_with_level(line),
            follows_blank: std::mem::take(&mut self.follows_blank),
        }
    }
}

/// A line without a time is reported only when it is known not to be part of a stack trace.
fn complete_entry(pending: PendingEntry, times: &mut LineTimeReader, notices: &mut LineNotices) -> LineEntry {
    let PendingEntry { entry, shows_time, .. } = pending;
    if !shows_time {
        times.report_missing(&entry.line, entry.line_number, notices);
    }
    entry
}
