//! Finds the level that a program states, in a value or at the start of a text.

use crate::format_table::FORMATS;
use crate::severity::LineSeverity;
use model::Labels;
use wire::discover::{MAX_HEADER_WORDS, level_in_prefix};

/// Some loggers write the time and the source on lines of their own, above the level.
pub const MAX_HEADER_LINES: usize = 4;

impl LineSeverity {
    /// The level that stream labels or structured metadata state. `detected_level` is only a guess.
    pub fn of_labels(labels: &Labels) -> Option<LineSeverity> {
        labels.iter().find_map(|(name, value)| LineSeverity::of_label(name, value))
    }

    #[inline]
    pub(crate) fn of_label(name: &str, value: &str) -> Option<LineSeverity> {
        if matches!(name, "level" | "severity" | "severity_text") { LineSeverity::parse(value) } else { None }
    }

    /// Also reads the finer steps of a level, such as `ERROR+2` and `DEBUG3`.
    pub(crate) fn parse(level: &str) -> Option<LineSeverity> {
        let name = || &level[..level.bytes().take_while(u8::is_ascii_alphabetic).count()];
        FORMATS.levels.get(level).or_else(|| FORMATS.levels.get(name()))
    }

    #[inline]
    pub(crate) fn of_prefix(text: &str) -> Option<LineSeverity> {
        level_in_prefix(text).map(LineSeverity::from)
    }

    /// The level with which a line begins after its indentation and time. Source code and dumps of objects have none.
    pub(crate) fn of_first_word(line: &str) -> Option<LineSeverity> {
        let is_time = |word: &&str| word.trim_start_matches('[').starts_with(|c: char| c.is_ascii_digit());
        let mut words = line.split_ascii_whitespace().skip_while(is_time);
        let word = words.next()?;
        let name = word.trim_matches(['[', ']', ':']);
        let is_marked = word.starts_with('[') || name.bytes().all(|byte| byte.is_ascii_uppercase());
        if name.len() < 3 || !is_marked || words.next()?.starts_with('=') || line.ends_with(',') {
            return None;
        }
        FORMATS.levels.get(name)
    }

    /// The level in the lines of a text above its exception.
    pub(crate) fn of_introduction(text: &str, exception: &str) -> Option<LineSeverity> {
        let mut lines = text.lines().take(MAX_HEADER_LINES).take_while(|line| !line.ends_with(exception));
        // A list of tags that ends with "error" outweighs the word before it.
        let first = lines.next().filter(|first| !first.trim_ascii_end().ends_with(", error"))?;
        LineSeverity::of_header(first).or_else(|| lines.find_map(LineSeverity::of_first_word))
    }

    /// The first of the leading words that names a level, and is not part of a sentence.
    pub(crate) fn of_header(text: &str) -> Option<LineSeverity> {
        let bytes = text.as_bytes();
        let mut end = 0;
        for position in 0..MAX_HEADER_WORDS {
            let start = end + bytes[end..].iter().position(u8::is_ascii_alphabetic)?;
            end = start + bytes[start..].iter().take_while(|byte| byte.is_ascii_alphabetic()).count();
            if let Some(level) = FORMATS.levels.get(&text[start..end])
                && is_set_apart(&bytes[..start], &bytes[start..end], &bytes[end..], position == 0)
            {
                return Some(level);
            }
        }
        None
    }
}

fn is_set_apart(before: &[u8], word: &[u8], after: &[u8], is_first: bool) -> bool {
    match (before, word, after) {
        // `[E]`, `[E 261229 …]`, `E!`
        ([.., b'['], [_], [b']', ..]) => true,
        ([.., b'['], [_], [b' ', ..]) | (_, [_], [b'!', ..]) => is_first,
        (_, [_], _) => false,
        // A part of a name or a path, a value, or the name of a value
        ([.., b'_' | b'/' | b'=' | b'"' | b'\''], _, _) | (_, _, [b'_' | b'=' | b'.', ..]) => false,
        _ if word.iter().all(u8::is_ascii_uppercase) => true,
        // `warn:`, also behind the header of syslog
        (_, _, [b':', ..]) => is_first || before.ends_with(b"]: "),
        ([.., b'\t'], _, [b'\t', ..]) => true,
        // `[warn ]`, `[core:warn]`, `| warn |`
        _ => matches!(
            (before.trim_ascii_end(), after.trim_ascii_start()),
            ([.., b'[' | b':' | b'<' | b'|'], [b']' | b'>' | b'|', ..])
        ),
    }
}
