//! Writes label values as selectors and Loki's pushes have them.

use std::fmt::Write;

/// Returns a value in double quotes with Go's escapes. PromQL and LogQL cannot read all of those that `{:?}` writes.
pub fn quoted(value: &str) -> String {
    let mut text = String::new();
    quote(&mut text, value);
    text
}

/// Appends what [`quoted`] returns.
pub fn quote(out: &mut String, value: &str) {
    out.push('"');
    for c in value.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            c if c < ' ' || c == '\x7f' => {
                let _ = write!(out, "\\x{:02x}", c as u32); // writing to a string does not fail
            }
            c => out.push(c),
        }
    }
    out.push('"');
}
