//! Recognises the levels that loggers write at the start of a line or after its time.

use crate::levels::{LevelUse, LogLevel};

/// Whether a word is a level, in any case.
pub(super) fn is_level(word: &str) -> bool {
    LogLevel::parse(word, LevelUse::LineStart).is_some()
}

/// Splits `INFO x`, `[error] x` or `<warn> x` into the level and the text after it.
pub(super) fn split_level(line: &str) -> Option<(&str, &str)> {
    let line = line.strip_prefix(['[', '<']).unwrap_or(line).trim_start_matches(' ');
    let len = line.bytes().take_while(u8::is_ascii_alphanumeric).count();
    Some(line.split_at(len)).filter(|(word, _)| is_level(word))
}

/// Whether a logger has put a level before the line, as in `WARNING:root:x`, `info: x` or `level=info`. The first word
/// of a sentence or of an exception, as in `Error: x`, does not count.
pub(super) fn starts_with_level(line: &str) -> bool {
    let Some((level, rest)) = split_level(line) else { return line.starts_with("level=") };
    let is_upper_case = level.bytes().all(|byte| byte.is_ascii_uppercase());
    match rest.bytes().next() {
        Some(b']' | b'>') => true,
        Some(b':') => level != "Error" && !line.starts_with(' '),
        Some(b' ' | b'\t' | b'[' | b'|') => is_upper_case,
        _ => false,
    }
}
