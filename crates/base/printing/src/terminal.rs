//! Makes external text safe to print. Log lines and labels may contain control sequences for the terminal.

use std::borrow::Cow;
use std::fmt::Write;

const ESCAPE: char = '\u{1b}';

/// Removes color codes, and escapes all other control characters, for example as `\x1b`. The result cannot move the
/// cursor, rename the window or change the text direction. Tabs and line breaks are kept. The escapes are
/// those of the query languages, so a printed query can be pasted.
pub fn printable(text: &str) -> Cow<'_, str> {
    if !text.contains(is_control) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find(is_control) {
        out.push_str(&rest[..at]);
        rest = &rest[at..];
        if let Some(after) = after_colour(rest) {
            rest = after;
            continue;
        }
        let control = rest.chars().next().unwrap_or_default();
        rest = &rest[control.len_utf8()..];
        let written = match control {
            // A line break of Windows.
            '\r' if rest.is_empty() || rest.starts_with('\n') => Ok(()),
            '\r' => write!(out, "\\r"),
            control if control.is_ascii() => write!(out, "\\x{:02x}", u32::from(control)),
            control => write!(out, "\\u{:04x}", u32::from(control)),
        };
        debug_assert!(written.is_ok(), "writing to a String does not fail");
    }
    out.push_str(rest);
    Cow::Owned(out)
}

/// Like [`printable`], for a name or a cell: it also escapes tabs and line breaks, which could imitate other rows.
pub fn single_line(text: &str) -> String {
    printable(text).replace('\n', "\\n").replace('\t', "\\t")
}

/// Escapes the control characters that JSON allows in strings. The value stays the same.
pub fn printable_json(json: &str) -> String {
    let mut out = String::with_capacity(json.len());
    for character in json.chars() {
        if character > ' ' && is_control(character) {
            out += &format!("\\u{:04x}", u32::from(character));
        } else {
            out.push(character);
        }
    }
    out
}

/// Returns whether the character is a control character or changes the text direction.
fn is_control(c: char) -> bool {
    (c.is_control() && c != '\t' && c != '\n') || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Returns the text after a color code such as `ESC[1;31m`. Returns `None` for other sequences.
fn after_colour(text: &str) -> Option<&str> {
    let numbers = text.strip_prefix(ESCAPE)?.strip_prefix('[')?;
    numbers.trim_start_matches(|c: char| c.is_ascii_digit() || matches!(c, ';' | ':')).strip_prefix('m')
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn control_characters_are_escaped_and_colors_removed() {
        for (text, want) in [
            ("plain, with a tab\tand\nlines é", "plain, with a tab\tand\nlines é"),
            ("\u{1b}[1;31merror\u{1b}[0m: x", "error: x"),
            ("\u{1b}[38:5:9mred", "red"),
            ("a\u{1b}[2Jb", "a\\x1b[2Jb"),
            ("\u{1b}]0;title\u{7}", "\\x1b]0;title\\x07"),
            ("\u{9b}2J\u{7f}", "\\u009b2J\\x7f"),
            ("over\rwritten\r\nnext\r", "over\\rwritten\nnext"),
            ("\u{202e}txt.exe", "\\u202etxt.exe"),
            ("\u{1b}", "\\x1b"),
            ("\u{1b}[", "\\x1b["),
        ] {
            assert_eq!(printable(text), want, "{text:?}");
        }
    }

    #[test]
    fn names_stay_on_their_line_and_json_keeps_its_value() {
        assert_eq!(single_line("a\r\nb\tc\u{7}"), r"a\nb\tc\x07");
        assert_eq!(printable_json("[\r\n\"é\u{7f}\u{9b}\u{202e}\"]"), "[\r\n\"é\\u007f\\u009b\\u202e\"]");
    }

    proptest! {
        #[test]
        fn no_control_character_is_left(text in "(\\PC|\u{1b}|\\[|[0-9;]|m|\r|\n|\t|[\u{80}-\u{9f}]|\u{202e}){0,40}") {
            let shown = printable(&text);
            prop_assert!(!shown.contains(is_control), "{shown:?}");
        }
    }
}
