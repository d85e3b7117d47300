//! Reads plain logs: lines or JSON arrays in common encodings, with their times and stack traces.
//!
//! [`StreamInflater`] decompresses input that arrives in pieces, [`LineDecoder`] converts it to entries, and
//! [`EntryBatch`] builds pushes from them. The route for plain lines and `ouro push` both use this. The result does not
//! depend on the sizes of the pieces. The agent splits lines itself, and takes their times from a [`LineClock`].

mod charset;
mod entry_assembler;
mod entry_batch;
mod inflate;
mod input_offset;
mod input_splitter;
mod json_array;
mod levels;
mod line_clock;
mod line_time;
mod notices;
mod repeat_window;
mod stack_traces;
mod syslog;
mod timestamps;
mod w3c_columns;

pub use charset::TextCharset;
pub use entry_batch::{EntryBatch, MAX_ENTRIES_PER_PUSH};
pub use inflate::{FILE_WINDOW_LOG, HTTP_WINDOW_LOG, InputCompression, StreamInflater, is_compressed};
pub use input_offset::{InputOffset, OBJECT_HEAD_LINES};
pub use line_clock::LineClock;
pub use line_time::TimeSource;
pub use notices::{LineNotice, LineNotices, NoticeKind};
pub use repeat_window::{REPEAT_METADATA, RepeatWindow, WINDOW_LINES, WindowLine, WindowSummary};
pub use syslog::{SyslogFields, SyslogParser};
pub use w3c_columns::{COLUMNS_METADATA, split_columns};

use encoding::error::DecodeError;
use entry_assembler::EntryAssembler;
use input_splitter::InputSplitter;
use jiff::tz::TimeZone;
use model::InvalidSetting;
use std::str::FromStr;

/// How lines are converted to entries.
#[derive(Debug, Clone)]
pub struct LineOptions {
    pub charset: TextCharset,
    pub times: TimeSource,
    /// The format of times, as for strftime. Without it, common formats are detected.
    pub time_format: Option<String>,
    /// The time zone of times without one. It also decides what an ambiguous abbreviation such as `IST` means.
    pub timezone: TimeZone,
    pub detect: LineDetection,
    /// Longer lines are truncated to this many bytes.
    pub max_line_bytes: usize,
    /// Nanoseconds that a detected time may be in the future. Lines with later times are treated as lines without a
    /// time.
    pub max_future_nanos: i64,
}

impl Default for LineOptions {
    fn default() -> LineOptions {
        LineOptions {
            charset: TextCharset::Detect,
            times: TimeSource::Detect,
            time_format: None,
            timezone: TimeZone::UTC,
            detect: LineDetection::default(),
            max_line_bytes: 1 << 20,
            max_future_nanos: 600_000_000_000,
        }
    }
}

impl LineOptions {
    /// Sets an option by its name in requests and on the command line. Returns `false` if the name is unknown.
    pub fn set(&mut self, name: &str, value: &str) -> Result<bool, InvalidSetting> {
        let invalid = |text| InvalidSetting { key: name.to_owned(), text };
        match name {
            "time_field" => self.times = TimeSource::Field(value.to_owned()),
            "times" => {
                self.times = match value {
                    "detect" => TimeSource::Detect,
                    "arrival" => TimeSource::Arrival,
                    _ => return Err(invalid(format!("unknown times={value:?}: write detect or arrival"))),
                }
            }
            "time_format" => self.time_format = Some(value.to_owned()),
            "timezone" => {
                let error = |_| format!("unknown time zone {value:?}: write a name such as Europe/Berlin, or UTC");
                self.timezone = TimeZone::get(value).map_err(error).map_err(invalid)?;
            }
            "encoding" => {
                let error = || format!("unknown encoding {value:?}: write a name such as utf-8 or windows-1252");
                self.charset = TextCharset::from_name(value).ok_or_else(error).map_err(invalid)?;
            }
            "detect" => self.detect = value.parse().map_err(invalid)?,
            _ => return Ok(false),
        }
        Ok(true)
    }
}

/// What is detected in lines, other than their encoding and times.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LineDetection {
    /// `traces`: combine a stack trace into one entry.
    pub traces: bool,
    /// `syslog`: convert the header of a line that begins with `<134>` to metadata.
    pub syslog: bool,
    /// `arrays`: make an entry of each element of a JSON array.
    pub arrays: bool,
}

impl Default for LineDetection {
    fn default() -> LineDetection {
        LineDetection { traces: true, syslog: true, arrays: true }
    }
}

impl FromStr for LineDetection {
    type Err = String;
    /// Parses `none`, or a list of `traces,syslog,arrays`.
    fn from_str(text: &str) -> Result<LineDetection, String> {
        let mut detection = LineDetection { traces: false, syslog: false, arrays: false };
        for word in text.split(',').map(str::trim).filter(|word| *word != "none") {
            match word {
                "traces" => detection.traces = true,
                "syslog" => detection.syslog = true,
                "arrays" => detection.arrays = true,
                _ => return Err(format!("unknown detection {word:?}: write none, or some of traces,syslog,arrays")),
            }
        }
        Ok(detection)
    }
}

/// A line, or the lines of a stack trace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LineEntry {
    /// Unix nanoseconds, if the line has a time.
    pub time: Option<i64>,
    /// The unit of the last digit of the time as it was written, from 1 to a second.
    pub precision_nanos: i64,
    pub line: String,
    /// From a syslog header, or from the header of a W3C log.
    pub metadata: Vec<(&'static str, String)>,
    /// The offset in the input at which the entry ends.
    pub end_offset: u64,
    /// The number of the first line, starting at 1.
    pub line_number: u64,
}

/// Converts bytes that arrive in pieces of any size to entries.
pub struct LineDecoder {
    splitter: InputSplitter,
    assembler: EntryAssembler,
}

impl LineDecoder {
    /// `now` is in Unix nanoseconds. It completes times without a year, and excludes numbers that would be times in the
    /// future.
    pub fn new(options: LineOptions, now: i64) -> LineDecoder {
        let splitter = InputSplitter::new(options.charset, options.detect.arrays, options.max_line_bytes);
        LineDecoder { splitter, assembler: EntryAssembler::new(&options, now) }
    }

    /// Continues at offset `at` of a file that begins with `head`.
    pub fn resume(options: LineOptions, now: i64, head: &[u8], at: u64) -> LineDecoder {
        if at == 0 {
            return LineDecoder::new(options, now);
        }
        let splitter = InputSplitter::resume(options.charset, options.max_line_bytes, head, at);
        let mut assembler = EntryAssembler::new(&options, now);
        assembler.read_file_head(head);
        LineDecoder { splitter, assembler }
    }

    /// Updates the current time. Call this during long inputs.
    pub fn set_now(&mut self, now: i64) {
        self.assembler.set_now(now);
    }

    /// Call this before [`Self::feed`] with the same bytes. Refuses an input that begins with binary data, unless its
    /// encoding is set. Unlike the entries, the verdict depends on how much the first piece shows.
    pub fn check_text(&self, bytes: &[u8]) -> Result<(), DecodeError> {
        if self.splitter.is_charset_unknown() && charset::is_binary(bytes) {
            return Err(DecodeError::NotText);
        }
        Ok(())
    }

    /// Reads more bytes. The last entries are held back, because the next line may show that they are one stack trace.
    pub fn feed(&mut self, bytes: &[u8], out: &mut Vec<LineEntry>) {
        let LineDecoder { splitter, assembler } = self;
        splitter.feed(bytes, &mut |line| assembler.add_line(line, out));
    }

    /// Returns the entries that are held back. An incomplete last line remains.
    pub fn flush(&mut self, out: &mut Vec<LineEntry>) {
        let LineDecoder { splitter, assembler } = self;
        splitter.flush_complete_lines(&mut |line| assembler.add_line(line, out));
        assembler.flush(out);
    }

    /// Like [`Self::flush`], for an input that has failed. An array ends here, because its open element can hide others.
    pub fn salvage(&mut self, out: &mut Vec<LineEntry>) {
        let LineDecoder { splitter, assembler } = self;
        splitter.finish_array(&mut |line| assembler.add_line(line, out));
        self.flush(out);
    }

    /// Ends the input and returns the remaining entries.
    pub fn finish(&mut self, out: &mut Vec<LineEntry>) {
        let LineDecoder { splitter, assembler } = self;
        splitter.finish(&mut |line| assembler.add_line(line, out));
        assembler.finish(out);
    }

    /// Returns the notices since the last call.
    pub fn take_notices(&mut self) -> LineNotices {
        self.assembler.take_notices()
    }
}

#[cfg(test)]
mod tests;
