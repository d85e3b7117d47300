//! Go string literals.

use std::fmt::Write;

/// Returns the value of a literal, which is passed without its quotes. `quote` is `"`, `'` or a backtick. Returns
/// `None` if an escape is not valid in Go.
pub fn unquote(inner: &str, quote: char) -> Option<String> {
    if quote == '`' {
        return Some(inner.replace('\r', ""));
    }
    let mut out: Vec<u8> = Vec::with_capacity(inner.len());
    let mut chars = inner.chars();
    while let Some(c) = chars.next() {
        if c != '\\' {
            push_char(&mut out, c);
            continue;
        }
        match chars.next()? {
            'a' => out.push(7),
            'b' => out.push(8),
            'f' => out.push(12),
            'n' => out.push(b'\n'),
            'r' => out.push(b'\r'),
            't' => out.push(b'\t'),
            'v' => out.push(11),
            '\\' => out.push(b'\\'),
            c if c == quote => push_char(&mut out, c),
            'x' => out.push(u8::try_from(parse_digits(&mut chars, 2, 16)?).ok()?),
            'u' => push_char(&mut out, char::from_u32(parse_digits(&mut chars, 4, 16)?)?),
            'U' => push_char(&mut out, char::from_u32(parse_digits(&mut chars, 8, 16)?)?),
            first @ '0'..='7' => {
                let rest = parse_digits(&mut chars, 2, 8)?;
                out.push(u8::try_from(first.to_digit(8)? * 64 + rest).ok()?);
            }
            _ => return None,
        }
    }
    // Lines and labels are valid UTF-8, so other bytes could never match. They are replaced.
    Some(String::from_utf8(out).unwrap_or_else(|e| String::from_utf8_lossy(e.as_bytes()).into_owned()))
}

fn push_char(out: &mut Vec<u8>, c: char) {
    out.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
}

fn parse_digits(chars: &mut std::str::Chars<'_>, count: usize, radix: u32) -> Option<u32> {
    let mut value = 0u32;
    for _ in 0..count {
        value = value.checked_mul(radix)?.checked_add(chars.next()?.to_digit(radix)?)?;
    }
    Some(value)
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
