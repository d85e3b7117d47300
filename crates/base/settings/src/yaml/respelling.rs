//! Rewrites forms that YAML 1.2 allows and libyaml does not, such as `[:9100]`, `{a:}`, `&a.b` and a tab in an empty
//! line. The agent's files may have them.
//!
//! Only the character at which the parser stops is changed, so valid texts and line numbers stay as they are.

use super::error::{YamlError, YamlProblem};
use std::ops::Range;

/// Stands for the character whose code follows in six hexadecimal digits. It is valid in scalars and in anchors.
const ESCAPE: &str = "ouro-escaped-character-";

/// Returns a range of the text and its replacement.
pub fn find_edit(text: &str, error: &YamlError) -> Option<(Range<usize>, String)> {
    let YamlProblem::Syntax { offset, .. } = *error.problem() else { return None };
    let (before, rest) = text.split_at_checked(offset)?;
    let found = rest.chars().next()?;
    let after = rest[found.len_utf8()..].lines().next().unwrap_or_default();

    let is_in_name = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    let is_in_anchor = before.trim_end_matches(is_in_name).ends_with(['&', '*']);
    let starts_line = before.rsplit('\n').next().unwrap_or_default().trim().is_empty();
    let ends_line = matches!(after.trim_start().chars().next(), None | Some('#'));
    let escaped = format!("{ESCAPE}{:06x}", u32::from(found));

    let replacement = match found {
        '\t' if !starts_line || ends_line => " ".to_owned(),
        ':' if after.starts_with([',', '[', ']', '{', '}']) => ": ".to_owned(),
        ':' | '?' if after.starts_with(|next: char| !next.is_whitespace()) => escaped,
        '\0' | '\t' | '\n' | '\r' | ' ' | ':' | ',' | '[' | ']' | '{' | '}' => return None,
        _ if is_in_anchor || found.is_control() => escaped,
        _ => return None,
    };
    Some((offset..offset + found.len_utf8(), replacement))
}

pub fn unescape(scalar: &str) -> String {
    let mut parts = scalar.split(ESCAPE);
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (code, rest) = part.split_at_checked(6).unwrap_or(("", part));
        text.extend(u32::from_str_radix(code, 16).ok().and_then(char::from_u32));
        text.push_str(rest);
    }
    text
}
