//! Combines the lines of a stack trace into one entry: for Python, Java, Go, Ruby, Node.js, .NET, PHP and Rust.
//!
//! The text of an exception can have any lines, which look like ordinary ones. Such lines are held back. They join the
//! trace if a later line proves that it goes on, such as a frame, and otherwise become entries of their own.
//! A line with a time or a level never joins.

use super::LineEntry;
use crate::stack_trace_lines::{self, LineShape, is_indented, reports_error};

/// A longer stack trace is divided into several entries.
const MAX_TRACE_BYTES: usize = 128 << 10;
/// The most lines that wait for a proof that they are part of a trace.
const MAX_HELD_LINES: usize = 200;
/// The most lines of a logged message to which a trace is appended.
const MAX_MESSAGE_LINES: usize = 8;
/// Loggers pad levels and numbers with up to this many spaces. Lines of a trace are indented by as many or more.
pub(super) const MAX_PADDING: usize = 2;
/// The source code of a `raise` is searched for in this many bytes at the end of a traceback.
const MAX_RAISE_BYTES: usize = 512;

/// An entry that later lines may still change.
pub(super) struct PendingEntry {
    pub entry: LineEntry,
    /// Whether the first line has a time, readable or not.
    pub shows_time: bool,
    /// Whether a logger began the line with a time, a level or a syslog header.
    pub is_record: bool,
    /// Whether an empty line precedes it.
    pub follows_blank: bool,
}

/// Where in a stack trace the first pending entry ends.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum TraceState {
    /// It is a single line, and no trace so far.
    #[default]
    None,
    /// In the text of an exception, before its frames.
    Message,
    Frames,
    /// After `Traceback`, before the line with the exception.
    PythonFrames,
    PythonMessage,
    /// After the sentence that announces another traceback.
    PythonChain,
    GoMessage,
    GoFrames,
    /// After `panicked at src/main.rs:2:5:`, before the message.
    RustTitle,
    RustMessage,
    /// After the last line of a trace.
    Ended,
}

/// The pending entries from index `first` on and a new line become one entry, in this state. If `first` is the number
/// of pending entries, the line begins an entry.
struct TraceJoin {
    first: usize,
    state: TraceState,
}

/// Holds entries until it is known whether they are part of a stack trace.
#[derive(Default)]
pub(super) struct TraceAssembler {
    /// An entry in `state`, and the single lines that are held back after it.
    pending: Vec<PendingEntry>,
    state: TraceState,
    pending_bytes: usize,
    /// The index of the last pending single line that names an exception.
    exception: Option<usize>,
    /// The spaces before the last line that a logger began.
    record_padding: usize,
}

impl TraceAssembler {
    /// Whether a line is indented so far within a trace that a time or level in it does not begin a record.
    pub fn is_inside_trace(&self, line: &str) -> bool {
        let is_in_trace = self.state != TraceState::None && !self.pending.is_empty();
        is_in_trace && padding(line) > self.record_padding.max(MAX_PADDING)
    }

    /// Adds the entry of a single line, and passes the entries that are complete to `emit`.
    pub fn add(&mut self, next: PendingEntry, emit: &mut impl FnMut(PendingEntry)) {
        let line = next.entry.line.as_str();
        let shape = if next.shows_time { LineShape::Other } else { LineShape::of(line) };
        let is_exception = !next.is_record && stack_trace_lines::names_exception(line, shape);
        if next.is_record {
            self.record_padding = padding(line);
        }
        match self.find_join(&next, shape, is_exception) {
            Some(TraceJoin { first, state }) => {
                self.state = state;
                self.exception = (is_exception && state == TraceState::None).then_some(0);
                self.pending.drain(..first).for_each(emit);
                self.pending.push(next);
                self.join_pending();
            }
            None => {
                self.exception = is_exception.then_some(self.pending.len()).or(self.exception);
                self.pending_bytes += line.len() + "\n\n".len();
                self.pending.push(next);
            }
        }
    }

    /// Passes all pending entries to `emit`.
    pub fn flush(&mut self, emit: &mut impl FnMut(PendingEntry)) {
        self.pending.drain(..).for_each(emit);
    }

    fn join_pending(&mut self) {
        let Some((first, others)) = self.pending.split_first_mut() else { return };
        for other in others {
            first.entry.line.push_str(if other.follows_blank { "\n\n" } else { "\n" });
            first.entry.line.push_str(&other.entry.line);
            first.entry.end_offset = other.entry.end_offset;
        }
        self.pending_bytes = first.entry.line.len();
        self.pending.truncate(1);
    }

    /// Decides where a line belongs. `None` holds it back.
    fn find_join(&self, next: &PendingEntry, shape: LineShape, is_exception: bool) -> Option<TraceJoin> {
        let line = next.entry.line.as_str();
        let alone = |state| Some(TraceJoin { first: self.pending.len(), state });
        let is_full = self.pending.len() > MAX_HELD_LINES || self.pending_bytes + line.len() >= MAX_TRACE_BYTES;
        if self.pending.is_empty() || is_full {
            return alone(opening_state(line, shape));
        }
        if next.is_record {
            let is_second_line = !next.shows_time && self.pending.len() == 1 && self.is_java_logging_record();
            return if is_second_line { None } else { alone(opening_state(line, shape)) };
        }
        if let Some(state) = self.continue_trace(next, shape) {
            return Some(TraceJoin { first: 0, state });
        }
        match self.begin_trace(next, shape) {
            None if !is_exception && !self.may_precede_frames() => alone(TraceState::None),
            join => join,
        }
    }

    /// Returns the state after a line that continues the trace of the first pending entry.
    fn continue_trace(&self, next: &PendingEntry, shape: LineShape) -> Option<TraceState> {
        use {LineShape as Shape, TraceState as State};
        let line = next.entry.line.as_str();
        let held = self.pending.len() - 1;
        let is_adjacent = held == 0 && !next.follows_blank;
        Some(match (self.state, shape) {
            (State::None | State::Ended, _) => return None,
            (State::PythonChain, Shape::Traceback | Shape::GroupTraceback) if held == 0 => opening_state(line, shape),
            (State::PythonMessage | State::Message | State::Frames, Shape::PythonChain) => State::PythonChain,
            (State::PythonMessage, Shape::PythonStack) if is_adjacent => State::Frames,
            (_, Shape::Traceback | Shape::GroupTraceback) if !is_indented(line) || shape == Shape::GroupTraceback => {
                return None;
            }
            (State::PythonFrames, _) if is_adjacent && stack_trace_lines::is_python_exception(line) => {
                State::PythonMessage
            }
            (State::PythonMessage, _) if self.continues_python_message(next) => State::PythonMessage,

            (State::Message, Shape::Frame | Shape::FramesEnd) => State::Frames,
            (State::Message, Shape::Cause) => State::Message,
            (State::Frames, Shape::Frame) if held == 0 => State::Frames,
            (State::Frames, Shape::FramesEnd) if self.exception.is_none() => State::Frames,
            (State::Frames, Shape::Cause) if self.exception.is_none() => State::Message,
            (State::Frames, Shape::RubyException) if is_adjacent && self.last_line().starts_with("\tfrom ") => {
                State::Message
            }
            (State::Frames, Shape::Closing) if is_adjacent => State::Frames,
            (State::Frames, Shape::NodeVersion) if held == 0 => State::Ended,

            (State::GoMessage, Shape::Goroutine) => State::GoFrames,
            (State::GoMessage, Shape::GoNote) => State::GoMessage,
            (State::GoMessage, Shape::GoPanic) if is_indented(line) => State::GoMessage,
            (State::GoFrames, Shape::Goroutine | Shape::GoNote) if held == 0 => State::GoFrames,
            (State::GoMessage | State::GoFrames, Shape::GoLocation) if held <= 1 => self.state,
            (State::GoMessage | State::GoFrames, Shape::GoExit) if is_adjacent => State::Ended,

            (State::RustTitle, _) if is_adjacent => State::RustMessage,
            (State::RustTitle | State::RustMessage, Shape::RustNote) => State::RustMessage,

            _ if is_adjacent && is_indented(line) => self.state,
            _ => return None,
        })
    }

    /// Nothing marks the end of the text of a Python exception, so each line needs a sign that it is part of it.
    fn continues_python_message(&self, next: &PendingEntry) -> bool {
        let trace = self.line(0);
        let line = next.entry.line.as_str();
        match self.pending.len() - 1 {
            _ if stack_trace_lines::is_python_detail(line) => true,
            0 => {
                // The traceback shows the source code of the `raise`, with `\n` between the lines of the text.
                let end = &trace[trace.floor_char_boundary(trace.len().saturating_sub(MAX_RAISE_BYTES))..];
                let is_quoted = end.split("\\n").skip(1).any(|source| starts_alike(source, line));
                is_quoted || !next.follows_blank && end.trim_end().ends_with([':', ',', '(', '[', '{'])
            }
            // Pydantic names each field on a line, and indents its errors.
            1 => is_indented(line) && !next.follows_blank && !self.line(1).contains(' '),
            _ => false,
        }
    }

    /// Returns the join for a line that shows the start of another trace, in itself or in the pending lines.
    fn begin_trace(&self, next: &PendingEntry, shape: LineShape) -> Option<TraceJoin> {
        let line = next.entry.line.as_str();
        let last = self.pending.len() - 1;
        let end = self.pending.len();
        let is_after_line = self.is_single_line(last) && !next.follows_blank;
        let is_after_error = || is_after_line && reports_error(self.line(last));
        let (first, state) = match shape {
            LineShape::Traceback | LineShape::GroupTraceback | LineShape::PythonFrame | LineShape::Goroutine => {
                (self.find_message(end, next.follows_blank), opening_state(line, shape))
            }
            LineShape::GoPanic | LineShape::RustPanic => {
                (if is_after_error() { last } else { end }, opening_state(line, shape))
            }
            LineShape::Exception if last == 0 && self.pending[0].is_record && is_after_error() => {
                (0, TraceState::Message)
            }
            LineShape::PythonStack if is_after_line => (last, TraceState::Frames),
            LineShape::Frame => {
                let is_certain = is_after_line && (is_indented(line) || line.ends_with([':', ']']));
                (self.find_trace_start().or(is_certain.then_some(last))?, TraceState::Frames)
            }
            LineShape::FramesEnd => (self.find_trace_start()?, TraceState::Frames),
            LineShape::Cause => (self.find_trace_start()?, TraceState::Message),
            LineShape::PythonChain => (self.find_trace_start()?, TraceState::PythonChain),
            // zap writes functions and their locations directly below the message.
            LineShape::GoLocation if last == 1 && self.state == TraceState::None => (0, TraceState::GoFrames),
            _ => return None,
        };
        Some(TraceJoin { first, state })
    }

    /// Returns the index of the first pending line of the entry to which a frame belongs.
    fn find_trace_start(&self) -> Option<usize> {
        let after_source = self.exception.unwrap_or(self.pending.len() - 1);
        if let Some(location) = after_source.checked_sub(3)
            && stack_trace_lines::is_source_location(self.line(location))
            && stack_trace_lines::is_caret(self.line(after_source - 1))
        {
            return Some(location);
        }
        match self.exception {
            Some(exception) => Some(self.find_message(exception, self.pending[exception].follows_blank)),
            None => self.is_error_record().then_some(0),
        }
    }

    /// Returns the index of the logged message to which the trace at index `start` belongs, or else `start`.
    fn find_message(&self, start: usize, follows_blank: bool) -> usize {
        match start.checked_sub(1) {
            _ if start <= MAX_MESSAGE_LINES && self.is_error_record() => 0,
            Some(before) if !follows_blank && self.is_single_line(before) && reports_error(self.line(before)) => before,
            _ => start,
        }
    }

    /// Whether a later line could still join the pending entries with the next one.
    fn may_precede_frames(&self) -> bool {
        self.state != TraceState::None
            || self.pending.len() > 1
            || self.pending[0].is_record
            || self.exception.is_some()
            || stack_trace_lines::is_source_location(self.line(0))
    }

    /// Whether the pending entries begin with a logger's report of an error, and not with a trace.
    fn is_error_record(&self) -> bool {
        let message = usize::from(self.pending.len() > 1 && self.is_java_logging_record());
        self.state == TraceState::None && self.pending[0].is_record && reports_error(self.line(message))
    }

    fn is_java_logging_record(&self) -> bool {
        self.state == TraceState::None
            && self.pending[0].shows_time
            && stack_trace_lines::is_java_logging_header(self.line(0))
    }

    fn is_single_line(&self, index: usize) -> bool {
        index > 0 || self.state == TraceState::None
    }

    fn last_line(&self) -> &str {
        self.line(self.pending.len() - 1).rsplit('\n').next().unwrap_or("")
    }

    fn line(&self, index: usize) -> &str {
        &self.pending[index].entry.line
    }
}

/// Returns the state after the first line of a trace.
fn opening_state(line: &str, shape: LineShape) -> TraceState {
    match shape {
        LineShape::GroupTraceback => TraceState::Frames,
        LineShape::Traceback | LineShape::PythonFrame => TraceState::PythonFrames,
        LineShape::GoPanic => TraceState::GoMessage,
        LineShape::Goroutine => TraceState::GoFrames,
        LineShape::RustPanic if line.ends_with(':') => TraceState::RustTitle,
        LineShape::RustPanic => TraceState::RustMessage,
        _ if stack_trace_lines::ends_with_traceback(line) => TraceState::PythonFrames,
        _ => TraceState::None,
    }
}

/// Returns the width of the white space before a line, with 8 columns for a tab.
pub(super) fn padding(line: &str) -> usize {
    line.bytes().take_while(|byte| matches!(byte, b' ' | b'\t')).map(|byte| if byte == b'\t' { 8 } else { 1 }).sum()
}

/// Whether the source code of a string begins like a line of output, up to the string's first escape or placeholder.
fn starts_alike(source: &str, line: &str) -> bool {
    let literal = source.split(['"', '\'', '\\', '{', '%', '\n']).next().unwrap_or("");
    !literal.trim().is_empty() && line.starts_with(literal)
}

#[cfg(test)]
mod tests;
