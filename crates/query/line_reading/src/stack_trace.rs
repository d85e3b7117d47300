//! Recognizes the lines of stack traces. Agents often send each as an entry of its own, so no test needs the line before.

use crate::text_search::has_byte;

/// Lines without indentation that only introduce or end frames.
const FRAME_STARTS: [&str; 11] = [
    "Traceback (most recent call last)",
    "During handling of the above exception",
    "The above exception was the direct cause",
    "(Background on this error",
    "Caused by: ",
    "Stack trace:",
    "stack backtrace:",
    "note: run with `RUST_BACKTRACE",
    "goroutine ",
    "created by ",
    "[signal ",
];

/// Whether a line belongs to the event of a neighbouring line.
pub fn is_frame(line: &str) -> bool {
    let is_go_call = || {
        line.ends_with(')')
            && line.split_once('(').is_some_and(|(name, _)| name.contains('.') && !name.contains([' ', ':']))
    };
    line.is_empty()
        || line.starts_with("  ")
        || line.starts_with('\t')
        || FRAME_STARTS.iter().any(|start| line.starts_with(start))
        || is_go_call()
}

fn is_name_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'$')
}

/// Matches `KeyError`, `java.io.IOException` and `django.core.exceptions.ImproperlyConfigured`.
pub fn is_exception_name(word: &str) -> bool {
    if !word.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_') || !word.bytes().all(is_name_byte) {
        return false;
    }
    let (module, class) = word.rsplit_once('.').unwrap_or(("", word));
    class.starts_with(|c: char| c.is_ascii_uppercase())
        && (["Error", "Exception", "DoesNotExist", "NotFound"].iter().any(|end| class.ends_with(end))
            || ["exceptions", "errors", ".exc"].iter().any(|end| module.ends_with(end)))
}

/// Whether a line states an exception or a panic.
pub fn is_exception(line: &str) -> bool {
    let (name, rest) = line.split_at(line.bytes().take_while(|byte| is_name_byte(*byte)).count());
    (matches!(rest.trim_ascii_start().as_bytes(), [] | [b':' | b'[', ..]) && is_exception_name(name))
        || ["panic: ", "Exception in thread "].iter().any(|start| line.starts_with(start))
        || line.contains("http: panic serving ")
        || (line.starts_with("thread '") && line.contains(" panicked at "))
}

/// Returns the line that names the exception of a text: in Python the one after the last frame, otherwise the first.
pub fn find_exception(text: &str) -> Option<&str> {
    if text.is_empty() {
        return None;
    }
    if !has_byte(text, b'\n') {
        return is_exception(text).then_some(text);
    }
    let header = memchr::memmem::find_iter(text.as_bytes(), FRAME_STARTS[0]).last();
    let python = header.and_then(|start| text[start..].lines().find(|line| !is_frame(line)));
    python.or_else(|| text.lines().find(|line| is_exception(line)))
}

/// Returns the consecutive lines that form one event with `lines[at]`.
pub fn event_lines<'l, 't>(lines: &'l [&'t str], at: usize) -> &'l [&'t str] {
    let is_header = |line: &&str| line.starts_with(FRAME_STARTS[0]);
    let is_chain = |line: &&str| FRAME_STARTS[1..3].iter().any(|start| line.starts_with(start));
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
    let mut end = at + 1;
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
        let header = FRAME_STARTS[0];
        let chain = FRAME_STARTS[1];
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
