//! What a reader sees of a line: its text without colours, and with JSON's escapes resolved.

use encoding::colors::strip_colors;
use encoding::json_scanner::decode_escape;

/// The last digit of the escape character may have either case.
pub(crate) const ESCAPED_COLOR_START: &str = r"\u001";

/// Returns how the escapes begin that can hide a text in JSON. Encoders leave letters and digits of ASCII as they are.
pub(crate) fn escapes_that_hide(text: &str) -> Vec<&'static str> {
    let has_coded_character = !text.is_ascii() || text.contains(['<', '>', '&', '\'', '"', '+', '=', '`']);
    // The shorter one also begins an escaped colour, which can stand within any text.
    let mut escapes = vec![if has_coded_character { r"\u" } else { ESCAPED_COLOR_START }];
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
    strip_colors(&resolved).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_of_printable_characters_are_resolved() {
        assert_eq!(resolve_escapes(r#"\u001b[1mcaf\u00e9 \"a\/b\" \\u0041 \n \q \"#), r#"café "a/b" \u0041 \n \q \"#);
    }
}
