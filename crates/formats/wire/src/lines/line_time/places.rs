//! The places in a line of text at which programs write its time.

use crate::lines::levels::split_level;
use std::net::IpAddr;

/// A time is searched for in this many bytes of a line.
const MAX_HEAD_BYTES: usize = 256;
/// The most levels, threads and process ids before a time.
const MAX_HEADER_PARTS: usize = 4;
/// A time is searched for in this many columns after the first. In Fastly's default format, it is in the fourth.
const MAX_TIME_COLUMNS: usize = 4;
/// Lines that begin with the first text have their time after the second.
const MARKED_TIMES: [(&str, &str); 14] = [
    // The slow query log of MySQL and MariaDB
    ("# Time: ", "# Time: "),
    // W3C extended logs, as of IIS
    ("#Date: ", "#Date: "),
    // Rails
    ("Started GET ", " at "),
    ("Started HEAD ", " at "),
    ("Started POST ", " at "),
    ("Started PUT ", " at "),
    ("Started PATCH ", " at "),
    ("Started DELETE ", " at "),
    // auditd
    ("type=", " msg=audit("),
    ("node=", " msg=audit("),
    // uWSGI
    ("[pid: ", " bytes} ["),
    // Load balancers of AWS
    ("http ", " "),
    ("https ", " "),
    ("h2 ", " "),
];

/// Skips the padding, brackets and quotes before a time.
pub(super) fn skip_opening(text: &str) -> &str {
    text.trim_start_matches([' ', '\t', '[', '(', '<', '"', '\''])
}

/// Returns the text after a level, as in `INFO 2026-…`, `[error] 2026-…`, Ruby's `I, [2026-…` or Redis's `12:M 20 Dec`.
pub(super) fn after_level(line: &str) -> Option<&str> {
    let after_process = line.trim_start_matches(|c: char| c.is_ascii_digit());
    let rest = match (line.as_bytes(), after_process.as_bytes()) {
        ([b'A'..=b'Z', b',', b' ', b'[', ..], _) => &line[3..],
        ([b'0'..=b'9', ..], [b':', b'M' | b'S' | b'C' | b'X', b' ', ..]) => &after_process[3..],
        _ => split_level(line)?.1,
    };
    Some(skip_separators(rest))
}

/// Returns the texts after each level, bracket or process id at the start of a line, as in `INFO [main] 2026-…` or
/// `[Nest] 12  - 12/20/2026`.
pub(super) fn after_header_parts(line: &str) -> impl Iterator<Item = &str> {
    let first = after_level(line).or_else(|| after_brackets(line));
    let parts = std::iter::successors(first, |rest| {
        after_level(rest).or_else(|| after_brackets(rest)).or_else(|| after_number(rest))
    });
    parts.take(MAX_HEADER_PARTS)
}

fn after_brackets(text: &str) -> Option<&str> {
    let end = head(text.strip_prefix('[')?).find(']')?;
    Some(skip_separators(&text[1 + end..]))
}

fn after_number(text: &str) -> Option<&str> {
    let rest = text.trim_start_matches(|c: char| c.is_ascii_digit());
    (rest.len() < text.len() && rest.starts_with(' ')).then(|| skip_separators(rest))
}

fn skip_separators(text: &str) -> &str {
    text.trim_start_matches([']', '>', ':', ',', '|', '-', ' ', '\t'])
}

/// Returns the texts from the second column on, as in `download|Sun, 20 Dec …` or `10.0.0.1 "Sun, 20 Dec …"`. Spaces
/// separate columns only after an address or before a quote: a sentence has none.
pub(super) fn from_next_columns(line: &str) -> impl Iterator<Item = &str> {
    let head = head(line);
    let first_end = head.bytes().position(|byte| b" \t|,;".contains(&byte)).unwrap_or(0);
    let (first, rest) = head.split_at(first_end);
    let separator = rest.bytes().next().unwrap_or(0);
    let columns = match separator {
        _ if first.is_empty() => 0,
        b' ' if first.parse::<IpAddr>().is_ok() => MAX_TIME_COLUMNS,
        b' ' => usize::from(rest.starts_with(" \"") && !first.ends_with(':')),
        b',' | b';' if rest[1..].starts_with(' ') => 0,
        _ => MAX_TIME_COLUMNS,
    };
    memchr::memchr_iter(separator, head.as_bytes()).take(columns).map(move |at| &line[at + 1..])
}

/// Returns the text after the bracket in `10.0.0.1 - - [20/Dec/2026:08:54:04 +0000] "GET …"`.
pub(super) fn in_access_log(line: &str) -> Option<&str> {
    let head = head(line).as_bytes();
    let is_date = |text: &[u8]| matches!(text, [b'0'..=b'9', b'0'..=b'9', b'/', month, ..] | [b'0'..=b'9', b'/', month, ..] if month.is_ascii_alphanumeric());
    let at = memchr::memchr_iter(b'[', head).find(|at| is_date(&head[at + 1..]))?;
    Some(&line[at + 1..])
}

/// Returns the text at the time of the programs in [`MARKED_TIMES`].
pub(super) fn after_marker(line: &str) -> Option<&str> {
    let (_, marker) = MARKED_TIMES.iter().find(|(start, _)| line.starts_with(start))?;
    line.split_once(marker).map(|(_, rest)| rest)
}

/// Returns the line of a container without the `web-1  | ` that Docker Compose puts before it.
pub(super) fn after_container_name(line: &str) -> Option<&str> {
    let (name, rest) = line.split_once(' ')?;
    let service = name.trim_end_matches(|c: char| c.is_ascii_digit());
    let is_numbered = service.len() < name.len() && service.ends_with(['-', '_']);
    let is_structured = |rest: &str| ["{\"", "time=", "ts=", "level="].iter().any(|start| rest.starts_with(start));
    rest.trim_start()
        .strip_prefix("| ")
        .filter(|rest| is_numbered || is_structured(rest) && name.starts_with(|c: char| c.is_ascii_lowercase()))
}

/// Returns the texts from the start of each word in the first part of a line.
pub(super) fn from_each_word(line: &str) -> impl Iterator<Item = &str> {
    let is_start = |pair: &[u8]| b" \t[(<>\"'=|,;:".contains(&pair[0]) && pair[1].is_ascii_alphanumeric();
    let pairs = head(line).as_bytes().windows(2).enumerate();
    pairs.filter(move |(_, pair)| is_start(pair)).map(|(at, _)| &line[at + 1..])
}

/// Whether the first part of a line has something like `8:54:04` or `8.54.04`.
pub(super) fn has_clock(line: &str) -> bool {
    let head = head(line).as_bytes();
    memchr::memchr2_iter(b':', b'.', head)
        .any(|at| matches!(head[at + 1..], [b'0'..=b'5', b'0'..=b'9', b':' | b'.', b'0'..=b'5', b'0'..=b'9', ..]))
}

fn head(line: &str) -> &str {
    &line[..line.floor_char_boundary(MAX_HEAD_BYTES)]
}
