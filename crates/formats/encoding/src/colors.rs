//! The control sequences of terminals, such as the colour `\x1b[32m`.

use std::borrow::Cow;

/// Begins each control sequence of a terminal.
pub const ESCAPE: &str = "\x1b";

/// Removes whole sequences: colours, movements of the cursor, titles and hyperlinks.
#[inline]
pub fn strip_colors(line: &str) -> Cow<'_, str> {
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
        // `tput sgr0` also chooses a character set.
        b'(' | b')' => bytes.get(1)?.is_ascii_alphanumeric().then_some(2),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_sequences_are_removed() {
        for (line, want) in [
            ("␛[0;39ma␛[mb␛[2K", "ab"),
            ("␛]8;;http://a␛\\link␛]8;;\x07é", "linké"),
            ("a␛(B␛[mb", "ab"),
            ("a␛[31", "a␛[31"),
            ("␛é␛]title␛", "␛é␛]title␛"),
        ] {
            assert_eq!(strip_colors(&line.replace('␛', ESCAPE)), want.replace('␛', ESCAPE));
        }
    }
}
