//! Turns the text of a log into lines, and passes them through the stages.

use super::line_splitter::LineSplitter;
use crate::finder::LogDescription;
use log_stages::PipelineRun;
use memchr::memmem;
use model::clock::unix_nanos;
use source_context::LogWriter;
use wire::loki::TRUNCATED_FROM;

/// In a line of Docker's files. The quotes of a message are escaped, so it cannot contain this.
const STDERR_FIELD: &[u8] = br#""stream":"stderr""#;

/// The stages of a log whose tenant and labels are known.
pub struct LogLines {
    pub description: LogDescription,
    pub run: PipelineRun,
    /// Since they were last taken.
    pub lines: u64,
    pub cut_bytes: u64,
}

impl LogLines {
    pub fn new(description: LogDescription, run: PipelineRun) -> LogLines {
        LogLines { description, run, lines: 0, cut_bytes: 0 }
    }

    pub fn has_room(&self, writer: &LogWriter) -> bool {
        // A stage may send all lines to other tenants, whose queues then count too.
        writer.has_room(self.description.streams.tenant()) && self.run.has_room(writer)
    }

    pub fn push_text(&mut self, text: &[u8], splitter: &mut LineSplitter, writer: &mut LogWriter) {
        let now = unix_nanos();
        splitter.feed(text, |line, cut_bytes| self.push_line(line, cut_bytes, now, writer));
    }

    /// Pushes a last line that has no newline.
    pub fn push_rest(&mut self, splitter: &mut LineSplitter, writer: &mut LogWriter) {
        splitter.finish(|line, cut_bytes| self.push_line(line, cut_bytes, unix_nanos(), writer));
    }

    fn push_line(&mut self, line: &[u8], cut_bytes: u64, time: i64, writer: &mut LogWriter) {
        let Some(stream) = self.description.streams.select(|| memmem::rfind(line, STDERR_FIELD).is_some()) else {
            return;
        };
        self.lines += 1;
        if cut_bytes == 0 {
            return self.run.push_bytes(stream, time, line, &[], writer);
        }
        self.cut_bytes += cut_bytes;
        let length = (line.len() as u64 + cut_bytes).to_string();
        self.run.push_bytes(stream, time, line, &[(TRUNCATED_FROM, &length)], writer);
    }
}
