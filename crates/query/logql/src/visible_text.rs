//! What a reader sees of a line: its text without colours, and with JSON's escapes resolved.

use encoding::json_scanner::decode_escape;
use std::borrow::Cow;

/// Begins each control sequence of a terminal.
pub(crate) const ESCAPE: &str = "\x1b";

/// Removes the sequences that the web interface does not show: colours, movements of the cursor, titles and hyperlinks.
#[inline]
pub(crate) fn without_colors(line: &str) -> Cow<'_, str> {
    if memchr::memchr(0x1b, line.as_bytes()).is_none() {
        return Cow::Borrowed(line);
    }

    let mut plain = String::with_capacity(line.len());
    let mut rest = line;
    while let Some((before, after)) = rest.split_once(ESCAPE) {
        plain.push_str(before);
        match sequence_len(after.as_bytes()) {
            Some(len) => rest = &after[len..],
            None => {
                plain.push_str(ESCAPE);
                rest = after;
            }
        }
    }
    plain.push_str(rest);
    Cow::Owned(plain)
}

/// Returns the length of a sequence after its escape character. The ranges of bytes are those of ECMA-48.
fn sequence_len(bytes: &[u8]) -> Option<usize> {
    let skip = |from: usize, test: fn(&u8) -> bool| from + bytes[from..].iter().take_while(|byte| test(byte)).count();
    match bytes.first()? {
        b'[' => {
            let parameters_end = skip(1, |byte| matches!(byte, b'0'..=b'?'));
            let end = skip(parameters_end, |byte| matches!(byte, b' '..=b'/'));
            matches!(bytes.get(end)?, b'@'..=b'~').then_some(end + 1)
        }
        b']' => {
            let end = skip(1, |byte| !matches!(byte, 0x07 | 0x1b));
            match bytes[end..] {
                [0x07, ..] => Some(end + 1),
                [0x1b, b'\\', ..] => Some(end + 2),
                _ => None,
            }
        }
        _ => None,
    }
}

/// Returns how the escapes begin that can hide a text in JSON. Encoders leave letters and digits of ASCII as they are.
pub(crate) fn escapes_that_hide(text: &str) -> Vec<&'static str> {
    let has_coded_character = !text.is_ascii() || text.contains(['<', '>', '&', '\'', '"', '+', '=', '`']);
    // The shorter one also begins an escaped colour, which can stand within any text.
    let mut escapes = vec![if has_coded_character { r"\u" } else { r"\u001" }];
    for (character, escape) in [('"', r#"\""#), ('/', r"\/"), ('\\', r"\\")] {
        if text.contains(character) {
            escapes.push(escape);
        }
    }
    escapes
}

/// Resolves the escapes of printable characters and of colours, and removes the colours.
///
/// An escape such as `\n` stays, since the index takes its letter for the beginning of the next word.
pub(crate) fn resolve_escapes(line: &str) -> String {
    let mut resolved = String::with_capacity(line.len());
    let mut rest = line;
    while let Some(backslash) = rest.find('\\') {
        let (before, escape) = rest.split_at(backslash);
        let (character, len) = match decode_escape(escape.as_bytes()) {
            Ok((character, len)) if character == '\x1b' || !character.is_control() => (character, len),
            _ => ('\\', 1),
        };
        resolved.push_str(before);
        resolved.push(character);
        rest = &escape[len..];
    }
    resolved.push_str(rest);
    without_colors(&resolved).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_sequences_are_removed() {
        for (line, want) in [
            ("␛[0;39ma␛[mb␛[2K", "ab"),
            ("␛]8;;http://a␛\\link␛]8;;\x07é", "linké"),
            ("a␛[31", "a␛[31"),
            ("␛é␛]title␛", "␛é␛]title␛"),
        ] {
            assert_eq!(without_colors(&line.replace('␛', ESCAPE)), want.replace('␛', ESCAPE));
        }
    }

    #[test]
    fn escapes_of_printable_characters_are_resolved() {
        assert_eq!(resolve_escapes(r#"\u001b[1mcaf\u00e9 \"a\/b\" \\u0041 \n \q \"#), r#"café "a/b" \u0041 \n \q \"#);
    }
}
