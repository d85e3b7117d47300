//! Go string literals.

use std::fmt::Write;

/// Returns the value of a literal, which is passed without its quotes. `quote` is `"`, `'` or a backtick. Returns
/// `None` if an escape is not valid in Go.
pub fn unquote(inner: &str, quote: char) -> Option<String> {
    let out = model::quoting::unquote(inner, quote as u8)?;
    // Lines and labels are valid UTF-8, so other bytes could never match. They are replaced.
    Some(String::from_utf8(out).unwrap_or_else(|e| String::from_utf8_lossy(e.as_bytes()).into_owned()))
}

/// Quotes a string as Go's `strconv.Quote` does.
pub fn quote(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\x07' => out.push_str("\\a"),
            '\x08' => out.push_str("\\b"),
            '\x0c' => out.push_str("\\f"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '\x0b' => out.push_str("\\v"),
            c if (c as u32) < 0x20 || c == '\x7f' => drop(write!(out, "\\x{:02x}", c as u32)),
            c if c.is_control() => drop(write!(out, "\\u{:04x}", c as u32)),
            c => out.push(c),
        }
    }
    out.push('"');
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals() {
        for (inner, want) in [
            (r"a\nb", Some("a\nb")),
            (r"\x41\101\u00e9", Some("AAé")),
            (r"\\w+\t", Some("\\w+\t")),
            (r"\a\b\t\n\v\f\r\U0001f600", Some("\x07\x08\t\n\x0b\x0c\r😀")),
            (r"\Uffffffff", None),
            (r"\é", None),
            (r"\q", None),
            (r"\x4", None),
            (r"\", None),
        ] {
            assert_eq!(unquote(inner, '"').as_deref(), want, "{inner}");
        }
        assert_eq!(unquote(r"\w", '`').as_deref(), Some(r"\w"));
        assert_eq!(quote("a\"\\\n\x1b é"), r#""a\"\\\n\x1b é""#);
    }
}
