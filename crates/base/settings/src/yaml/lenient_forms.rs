//! Forms that YAML 1.2 forbids and libyaml takes. Files for Go's programs have them, and so do the rules and receivers
//! that tenants have saved as text.

use granit_parser::{ErrorKind, Parser, ScanError};
use std::borrow::Cow;
use std::ops::Range;

/// Pasted text can have these. They end a line in YAML 1.1 only.
const UNICODE_LINE_BREAKS: [char; 3] = ['\u{85}', '\u{2028}', '\u{2029}'];

/// The parser refuses control characters, even in comments. It gets private ones from this code point on instead.
const FIRST_STAND_IN: u32 = 0x10_ff00;

/// Also empties blank lines that begin with a tab, which would end a block of text, and drops the byte order marks of
/// files that were joined.
pub fn normalize_lines(text: &str) -> Cow<'_, str> {
    if !text.contains(UNICODE_LINE_BREAKS) && !text.contains("\n\t") && !text.contains('\u{feff}') {
        return text.into();
    }
    let text = text.replace(UNICODE_LINE_BREAKS, "\n");
    let mut normalized = String::with_capacity(text.len());
    for line in text.split_inclusive('\n') {
        let line = line.trim_start_matches('\u{feff}');
        let is_blank = line.starts_with('\t') && line.trim_ascii().is_empty();
        normalized += if is_blank { line.trim_start_matches(['\t', ' ']) } else { line };
    }
    normalized.into()
}

/// A zero stays an error, since it is the sign of UTF-16.
fn needs_stand_in(character: char) -> bool {
    character.is_control() && !matches!(character, '\0' | '\t' | '\n' | '\r')
}

/// Returns `None` if the text has no control characters.
pub fn hide_controls(text: &str) -> Option<String> {
    if !text.contains(needs_stand_in) {
        return None;
    }
    Some(text.chars().map(|character| find_stand_in(character).unwrap_or(character)).collect())
}

/// Undoes [`hide_controls`] for a part of its result.
pub fn restore_controls(text: &str) -> String {
    text.chars().map(|character| find_control(character).unwrap_or(character)).collect()
}

fn find_stand_in(character: char) -> Option<char> {
    if needs_stand_in(character) { char::from_u32(FIRST_STAND_IN + u32::from(character)) } else { None }
}

fn find_control(stand_in: char) -> Option<char> {
    char::from_u32(u32::from(stand_in).checked_sub(FIRST_STAND_IN)?).filter(|control| needs_stand_in(*control))
}

/// Returns a range of the text and a valid spelling of it, if the parser has stopped at such a form.
pub fn find_edit(text: &str, error: &ScanError) -> Option<(Range<usize>, &'static str)> {
    let offset = error.marker().byte_offset()?;
    let (before, rest) = text.split_at_checked(offset)?;
    match error.kind() {
        // `"a"#note`
        ErrorKind::CommentNotSeparated if rest.starts_with('#') => Some((offset..offset, " ")),
        // `{a: -}`
        ErrorKind::PlainScalarStartsWithDashFlowIndicator if rest.starts_with('-') => Some((offset..offset + 1, "'-'")),
        // `{a:[b]}`
        ErrorKind::FlowMappingValueAdjacentCollection if rest.starts_with(':') => Some((offset..offset + 1, ": ")),
        // The `|` of a block stands right below its key.
        ErrorKind::SimpleKeyExpected if rest.starts_with(['|', '>']) => Some((offset..offset, " ")),
        // JSON that is indented with tabs. In a block, the width of a tab would be a guess.
        ErrorKind::TabInBlockIndentation if ends_within_brackets(before) => {
            Some((before.trim_end_matches([' ', '\t']).len()..offset, " "))
        }
        // `*a: b`
        ErrorKind::UnknownAnchor | ErrorKind::SimpleKeyExpected if rest.starts_with('*') => {
            let colon = offset + rest.split_whitespace().next()?.find(':')?;
            Some((colon..colon, " "))
        }
        _ => None,
    }
}

fn ends_within_brackets(text: &str) -> bool {
    let error = Parser::new_from_str(text).find_map(Result::err);
    error.is_some_and(|error| matches!(error.kind(), ErrorKind::UnclosedFlowCollection { .. }))
}
