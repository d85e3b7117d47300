//! Writes and reads Go's string literals, as queries, templates and Loki's pushes have them.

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
    push_escaped(out, value);
    out.push('"');
}

/// Appends what [`quoted`] has between its quotes.
#[inline]
pub fn push_escaped(out: &mut String, value: &str) {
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
}

/// Returns the bytes of a literal, which is passed without its quotes. `mark` is `"`, `'` or a backtick. Returns `None`
/// if an escape is invalid.
pub fn unquote(inner: &str, mark: u8) -> Option<Vec<u8>> {
    if mark == b'`' {
        return Some(inner.replace('\r', "").into_bytes());
    }
    let mut out = Vec::with_capacity(inner.len());
    let mut rest = inner;
    while let Some((plain, escape)) = rest.split_once('\\') {
        out.extend_from_slice(plain.as_bytes());
        rest = &escape[read_escape(escape.as_bytes(), &[mark], &mut out)?..];
    }
    out.extend_from_slice(rest.as_bytes());
    Some(out)
}

/// Reads what follows a backslash: `n`, `377`, `xff`, `u1234`, `U00012345` or one of the quotes `marks`. Appends its
/// value, and returns its length.
pub fn read_escape(text: &[u8], marks: &[u8], out: &mut Vec<u8>) -> Option<usize> {
    let number = |start: usize, end: usize, radix: u32| {
        text.get(start..end)?.iter().try_fold(0, |sum, digit| Some(sum * radix + char::from(*digit).to_digit(radix)?))
    };
    let (code, len) = match *text.first()? {
        letter if letter == b'\\' || marks.contains(&letter) => (u32::from(letter), 1),
        b'x' => (number(1, 3, 16)?, 3),
        b'0'..=b'7' => (number(0, 3, 8)?, 3),
        letter @ (b'u' | b'U') => {
            let len = if letter == b'u' { 5 } else { 9 };
            out.extend_from_slice(char::from_u32(number(1, len, 16)?)?.encode_utf8(&mut [0; 4]).as_bytes());
            return Some(len);
        }
        // These letters stand for the codes 7 to 13.
        letter => (7 + "abtnvfr".find(char::from(letter))? as u32, 1),
    };
    out.push(u8::try_from(code).ok()?);
    Some(len)
}
