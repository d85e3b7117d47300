//! Gives an exception its frame if its stack trace arrives line by line.

use line_reading::{FrameFinder, LinePattern, LineReader};

/// The stack trace in which the lines of a stream have ended so far.
#[derive(Default)]
pub(super) struct OpenTrace {
    finder: FrameFinder,
    /// It is counted when the trace ends, because its frames may follow.
    exception: Option<HeldException>,
}

pub(super) struct HeldException {
    pub pattern: LinePattern,
    pub values: String,
    pub time_ns: i64,
}

impl OpenTrace {
    /// Begins with the line of an exception. `before` is the trace that this line ends.
    pub fn of_exception(line: &LineReader, time_ns: i64, before: Option<&OpenTrace>) -> OpenTrace {
        let endpoint = before.map_or("", |before| before.finder.frame_above()).to_owned();
        let pattern = LinePattern { title: line.pattern.title.clone(), endpoint, ..line.pattern };
        let exception = HeldException { pattern, values: line.values.clone(), time_ns };
        OpenTrace { finder: FrameFinder::default(), exception: Some(exception) }
    }

    pub fn add_lines(&mut self, text: &str) {
        for line in text.lines() {
            self.finder.add_line(line);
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
