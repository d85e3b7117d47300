//! Forms that YAML 1.2 forbids and libyaml takes. Files for Go's programs have them, and so do the rules and receivers
//! that tenants have saved as text.

use granit_parser::{ErrorKind, ScanError};
use std::borrow::Cow;
use std::ops::Range;

/// Pasted text can have these. They end a line in YAML 1.1 only.
const UNICODE_LINE_BREAKS: [char; 3] = ['\u{85}', '\u{2028}', '\u{2029}'];

pub fn unify_line_breaks(text: &str) -> Cow<'_, str> {
    if text.contains(UNICODE_LINE_BREAKS) { text.replace(UNICODE_LINE_BREAKS, "\n").into() } else { text.into() }
}

/// Returns a range of the text and a valid spelling of it, if the parser has stopped at such a form.
pub fn find_edit(text: &str, error: &ScanError) -> Option<(Range<usize>, &'static str)> {
    let offset = error.marker().byte_offset()?;
    let rest = text.get(offset..)?;
    match error.kind() {
        // `"a"#note`
        ErrorKind::CommentNotSeparated if rest.starts_with('#') => Some((offset..offset, " ")),
        // `{a: -}`
        ErrorKind::PlainScalarStartsWithDashFlowIndicator if rest.starts_with('-') => Some((offset..offset + 1, "'-'")),
        // `{a:[b]}`
        ErrorKind::FlowMappingValueAdjacentCollection if rest.starts_with(':') => Some((offset..offset + 1, ": ")),
        // The `|` of a block stands right below its key.
        ErrorKind::SimpleKeyExpected if rest.starts_with(['|', '>']) => Some((offset..offset, " ")),
        // `*a: b`
        ErrorKind::UnknownAnchor => {
            let colon = offset + rest.split_whitespace().next()?.find(':')?;
            Some((colon..colon, " "))
        }
        _ => None,
    }
}
