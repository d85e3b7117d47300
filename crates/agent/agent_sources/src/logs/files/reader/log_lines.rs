//! Turns the text of a log into lines, and passes them through the stages.

use crate::logs::files::finder::LogDescription;
use crate::logs::files::line_splitter::LineSplitter;
use agent_core::context::LogWriter;
use encoding_rs::{Encoding, UTF_8};
use follow::LogFollower;
use log_stages::PipelineRun;
use memchr::memmem;
use model::clock::unix_nanos;
use std::borrow::Cow;
use wire::loki::TRUNCATED_FROM;

/// In a line of Docker's files. The quotes of a message are escaped, so it cannot contain this.
const STDERR_FIELD: &[u8] = br#""stream":"stderr""#;
/// This much text is searched for the first or the last time.
const TIME_SAMPLE_BYTES: usize = 16 << 10;

/// The stages of a log whose tenant and labels are known.
pub struct LogLines {
    pub description: LogDescription,
    pub run: PipelineRun,
    /// Since they were last taken.
    pub lines: u64,
    pub cut_bytes: u64,
    /// Replaced characters count as one byte each.
    pub invalid_bytes: u64,
    /// The modification time of the current file when the clock last saw its end.
    pub sampled_version: Option<i64>,
}

impl LogLines {
    pub fn new(description: LogDescription, run: PipelineRun) -> LogLines {
        LogLines { description, run, lines: 0, cut_bytes: 0, invalid_bytes: 0, sampled_version: None }
    }

    pub fn has_room(&self, writer: &LogWriter) -> bool {
        // A stage may send all lines to other tenants, whose queues then count too.
        writer.has_room(self.description.streams.tenant()) && self.run.has_room(writer)
    }

    /// Shows the clock the first and the last lines of the current file. If they cannot be read, neither can the others.
    pub fn sample_times(&mut self, follower: &LogFollower, encoding: &'static Encoding) {
        let Some((clock, file)) = self.run.clock().zip(follower.current_file()) else { return };
        let sampled = self.sampled_version.replace(file.modified);
        if sampled == Some(file.modified) {
            return;
        }
        if sampled.is_none() {
            clock.read_head(&decode_line(&follower.read_head().unwrap_or_default(), encoding).0);
        }

        let bytes = follower.read_tail(TIME_SAMPLE_BYTES as u64).unwrap_or_default();
        let (tail, _) = decode_line(&bytes, encoding);
        let whole_lines = match bytes.len() < TIME_SAMPLE_BYTES {
            true => &*tail,
            false => tail.split_once('\n').map_or("", |(_, lines)| lines),
        };
        clock.read_tail(whole_lines, file.modified);
    }

    pub fn push_text(&mut self, text: &[u8], splitter: &mut LineSplitter, writer: &mut LogWriter) {
        let now = unix_nanos();
        let encoding = splitter.encoding;
        if let Some(clock) = self.run.clock().filter(|clock| clock.previous.is_none()) {
            let (start, _) = decode_line(&text[..text.len().min(TIME_SAMPLE_BYTES)], encoding.unwrap_or(UTF_8));
            let lines = start.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n'));
            clock.look_ahead(lines.skip(usize::from(splitter.held_bytes() > 0)), now);
        }
        splitter.feed(text, |line, cut_bytes| self.push_line(line, encoding, cut_bytes, now, writer));
    }

    /// Pushes a last line that has no newline.
    pub fn push_rest(&mut self, splitter: &mut LineSplitter, writer: &mut LogWriter) {
        let encoding = splitter.encoding;
        splitter.finish(|line, cut_bytes| self.push_line(line, encoding, cut_bytes, unix_nanos(), writer));
    }

    fn push_line(
        &mut self,
        line: &[u8],
        encoding: Option<&'static Encoding>,
        cut_bytes: u64,
        now: i64,
        writer: &mut LogWriter,
    ) {
        let Some(stream) = self.description.streams.select(|| memmem::rfind(line, STDERR_FIELD).is_some()) else {
            return;
        };
        self.lines += 1;
        self.cut_bytes += cut_bytes;
        let length = (cut_bytes > 0).then(|| (line.len() as u64 + cut_bytes).to_string());
        let metadata = length.as_deref().map(|length| (TRUNCATED_FROM, length));

        // A container runtime may split a character between two lines, which the stages join.
        let Some(encoding) = encoding else {
            return self.run.push_bytes(stream, now, line, metadata.as_slice(), writer);
        };
        let (text, is_damaged) = decode_line(line, encoding);
        if is_damaged && cut_bytes == 0 {
            self.invalid_bytes += text.matches(char::REPLACEMENT_CHARACTER).count() as u64;
        }
        let time = self.run.read_time(&text, now);
        self.run.push(stream, time, &text, metadata.as_slice(), writer);
    }
}

/// Also returns whether bytes were invalid.
fn decode_line<'a>(line: &'a [u8], encoding: &'static Encoding) -> (Cow<'a, str>, bool) {
    if encoding == UTF_8
        && let Ok(text) = str::from_utf8(line)
    {
        return (Cow::Borrowed(text), false);
    }
    encoding.decode_without_bom_handling(line)
}
