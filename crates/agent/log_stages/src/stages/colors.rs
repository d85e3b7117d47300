//! The stage `decolorize`.

use super::buffers::StageBuffers;
use crate::dialect::StageDialect;
use crate::entry::StageEntry;

/// ESC, and the single character for `ESC [`.
const SEQUENCE_STARTS: [char; 2] = ['\x1b', '\u{9b}'];
const MAX_PARAMETER_DIGITS: usize = 4;

pub(super) fn decolorize(entry: &mut StageEntry, buffers: &mut StageBuffers, dialect: StageDialect) {
    let plain = &mut buffers.output;
    plain.clear();
    let mut copied = 0;
    for last_byte in memchr::memchr2_iter(0x1b, 0x9b, entry.line.as_bytes()) {
        let Some((before, after)) = entry.line.split_at_checked(last_byte + 1) else { continue };
        let Some(before) = before.strip_suffix(SEQUENCE_STARTS) else { continue };
        let rest = if dialect.is_alloy() { skip_alloy_sequence(after) } else { skip_sequence(after) };
        if let Some(rest) = rest {
            plain.push_str(&before[copied..]);
            copied = entry.line.len() - rest.len();
        }
    }
    if copied > 0 {
        entry.line.replace_range(..copied, plain);
    }
}

/// Skips a control sequence of ECMA-48, or the choice of ASCII that `tput sgr0` writes.
fn skip_sequence(text: &str) -> Option<&str> {
    let Some(parameters) = text.strip_prefix('[') else { return text.strip_prefix("(B") };
    parameters.trim_start_matches(|c| matches!(c, '0'..='?')).strip_prefix(|c| matches!(c, '@'..='~'))
}

/// A sequence ends with a bell, with one of some letters, or else with the last digit of its parameters.
fn skip_alloy_sequence(text: &str) -> Option<&str> {
    let text = text.trim_start_matches(['[', ']', '(', ')', '#', ';', '?']);
    if let Some(rest) = text.trim_start_matches(|c: char| c == ';' || c.is_ascii_alphanumeric()).strip_prefix('\x07') {
        return Some(rest);
    }

    let mut digits = 0;
    let mut after_last_digit = None;
    for (index, byte) in text.bytes().enumerate() {
        match byte {
            b';' => digits = 0,
            b'0'..=b'9' if digits < MAX_PARAMETER_DIGITS => {
                digits += 1;
                after_last_digit = text.get(index + 1..);
            }
            b'0'..=b'9' | b'A'..=b'P' | b'f'..=b'n' => return text.get(index + 1..),
            _ if b"RZcqrty<=>~".contains(&byte) => return text.get(index + 1..),
            _ => break,
        }
    }
    after_last_digit
}
