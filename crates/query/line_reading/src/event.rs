//! Joins the lines of one event, such as an exception and its frames.

use crate::line_fields::{LineFields, strip_runtime_prefix, unescape};
use crate::line_pattern::{PatternKind, split_frame};
use crate::line_reader::LineReader;
use crate::stack_trace::strip_margin;
use model::LogPage;
use wire::stack_trace_lines::PYTHON_TRACEBACK;

const PYTHON_CHAINS: [&str; 2] = ["During handling of the above exception", "The above exception was the direct cause"];

/// Returns the text of the event at `time_ns` among consecutive lines of one stream, with its stack trace. Of several
/// lines with that time, the one with this [full title](crate::LinePattern::full_title) is meant.
pub fn fold_event(page: &LogPage, time_ns: i64, title: &str) -> Option<String> {
    let (title, frame) = split_frame(title);
    let mut reader = LineReader::default();
    let at = (0..page.len()).filter(|row| page.times[*row] == time_ns).max_by_key(|row| {
        reader.read_line(page.line(*row), page.metadata(*row), None);
        let pattern = &reader.pattern;
        let equal_words = pattern.title.split(' ').zip(title.split(' ')).filter(|(a, b)| a == b).count();
        (pattern.title == title, equal_words, pattern.frame() == frame)
    })?;
    let lines: Vec<&str> = (0..page.len()).map(|row| strip_runtime_prefix(page.line(row))).collect();
    let fields = LineFields::parse(lines[at]);
    let escaped = fields.values().map(unescape).find(|value| value.trim_ascii().contains('\n'));
    let attached = page.metadata(at).and_then(|metadata| metadata.get("exception_stacktrace"));
    Some(match attached.or(escaped.as_deref()) {
        Some(trace) => trace.to_owned(),
        None => event_lines(&lines, at).join("\n"),
    })
}

/// Whether a line says that the exception below it has followed from the one above.
pub fn chains_exceptions(line: &str) -> bool {
    PYTHON_CHAINS.iter().any(|start| strip_margin(line).starts_with(start))
}

fn kind_of(line: &str) -> PatternKind {
    let mut reader = LineReader::default();
    reader.read_line(line, None, None);
    reader.pattern.kind
}

fn is_frame(line: &str) -> bool {
    kind_of(line) == PatternKind::Untitled
}

/// Returns the consecutive lines that form one event with `lines[at]`.
fn event_lines<'l, 't>(lines: &'l [&'t str], at: usize) -> &'l [&'t str] {
    let is_header = |line: &&str| strip_margin(line).starts_with(PYTHON_TRACEBACK);
    let is_chain = |line: &&str| chains_exceptions(line);
    let frames_before = |end: usize| end - lines[..end].iter().rev().take_while(|line| is_frame(line)).count();
    let frames_after = |start: usize| start + lines[start..].iter().take_while(|line| is_frame(line)).count();
    let mut start = at;
    loop {
        let first = frames_before(start);
        if first == 0 || !lines[first..start].iter().any(is_chain) {
            start = lines[first..start].iter().rposition(is_header).map_or(start, |header| first + header);
            break;
        }
        start = first - 1;
    }

    let has_message_below = lines[at].ends_with(':') && kind_of(lines[at]) == PatternKind::Exception;
    let mut end = lines.len().min(at + 1 + usize::from(has_message_below));
    loop {
        let last = frames_after(end);
        let has_traceback = lines[start..end].iter().any(is_header);
        let frames = &lines[end..last];
        match frames.iter().position(is_header) {
            None => return &lines[start..last],
            Some(header) if has_traceback && !frames.iter().any(is_chain) => return &lines[start..end + header],
            Some(_) => end = (last + 1).min(lines.len()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_end_where_the_next_begins() {
        let header = PYTHON_TRACEBACK;
        let chain = PYTHON_CHAINS[0];
        let python =
            ["ERROR x", header, "  a", "AError", "", chain, header, "  b", "BError", header, "  c", "CError", "ok"];
        let java = ["ok", "java.io.IOException: x", "\tat a", "Caused by: y", "\tat b", "ok"];
        for (lines, at, want) in [
            (&python[..], 0, 0..9),
            (&python, 3, 1..9),
            (&python, 8, 1..9),
            (&python, 11, 9..12),
            (&python, 12, 12..13),
            (&python[..3], 0, 0..3),
            (&java, 1, 1..5),
            (&java, 5, 5..6),
        ] {
            assert_eq!(event_lines(lines, at), &lines[want], "{}", lines[at]);
        }
    }
}
