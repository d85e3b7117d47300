//! Gives an exception its frame if its stack trace arrives line by line, and notes the error that precedes it.

use line_reading::{FrameFinder, LinePattern, LineReader, PrecedingError, chains_exceptions};

/// A logger writes the lines of one entry within this time.
const MAX_ENTRY_NS: u64 = 2_000_000_000;

/// The stack trace in which the lines of a stream have ended so far.
#[derive(Default)]
pub(super) struct OpenTrace {
    finder: FrameFinder,
    /// It is counted when the trace ends, because its frames may follow.
    exception: Option<HeldException>,
    /// The error that the next exception may belong to, and its time.
    preceding: Option<(PrecedingError, i64)>,
}

pub(super) struct HeldException {
    pub pattern: LinePattern,
    pub values: String,
    pub time_ns: i64,
}

impl OpenTrace {
    /// Begins below a message that may be the header of an exception.
    pub fn below_error(time_ns: i64) -> OpenTrace {
        OpenTrace { preceding: Some((PrecedingError::Header, time_ns)), ..OpenTrace::default() }
    }

    /// Returns the error of the same failure that a line follows, if the line is an exception.
    pub fn find_preceding(&self, line: &LineReader, time_ns: i64) -> Option<PrecedingError> {
        let (error, error_ns) = self.preceding?;
        let is_same_entry = line.is_bare_exception && time_ns.abs_diff(error_ns) <= MAX_ENTRY_NS;
        if is_same_entry && line.pattern.is_error() { Some(error) } else { None }
    }

    /// Begins with the line of an exception. `before` is the trace that this line ends.
    pub fn of_exception(line: &LineReader, time_ns: i64, before: Option<&OpenTrace>) -> OpenTrace {
        let endpoint = before.map_or("", |before| before.finder.frame_above()).to_owned();
        let preceded_by = before.and_then(|before| before.find_preceding(line, time_ns));
        let pattern = LinePattern { title: line.pattern.title.clone(), endpoint, preceded_by, ..line.pattern };
        let exception = HeldException { pattern, values: line.values.clone(), time_ns };
        OpenTrace { finder: FrameFinder::default(), exception: Some(exception), preceding: None }
    }

    pub fn add_lines(&mut self, text: &str) {
        for line in text.lines() {
            self.finder.add_line(line);
            if let Some(held) = &self.exception
                && chains_exceptions(line)
            {
                self.preceding = Some((PrecedingError::Cause, held.time_ns));
            }
        }
    }

    pub fn finish(self) -> Option<HeldException> {
        let mut exception = self.exception?;
        if exception.pattern.frame().is_empty() {
            exception.pattern.endpoint.push_str(self.finder.frame_below());
        }
        Some(exception)
    }
}
