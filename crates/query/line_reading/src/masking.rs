//! Replaces the variable words of a text by `<_>`.

use crate::outcome::{MAX_CODE_BYTES, WorkOutcome};
use crate::stack_trace::is_exception_name;
use std::hint::select_unpredictable;

pub const WILDCARD: &str = "<_>";
/// The rest of a longer text becomes one wildcard.
const MAX_MASKED_BYTES: usize = 300;
const MAX_SEGMENT_BYTES: usize = 32;
const MAX_SEGMENTS: usize = 6;
const MAX_SITE_BYTES: usize = 128;
/// English has shorter words that consist of hexadecimal digits.
const MIN_HEX_ID_BYTES: usize = 7;

const DELIMITER: u8 = 1;
/// A digit, `/` or `@`.
const VARIABLE: u8 = 2;
const NOT_HEX: u8 = 4;
const QUESTION_MARK: u8 = 8;
const UPPER_CASE: u8 = 16;

/// A table is faster than a `match`, whose branches cannot be predicted in ids and paths.
const BYTE_FLAGS: [u8; 256] = {
    let mut table = [NOT_HEX; 256];
    let mut byte = 0u8;
    while byte < 128 {
        table[byte as usize] = match byte {
            0..=b' ' | b'"' | b'\'' | b'(' | b')' | b'[' | b']' | b'{' | b'}' | b':'..=b'>' | b',' | b'|' => {
                DELIMITER | NOT_HEX
            }
            b'0'..=b'9' => VARIABLE,
            b'/' | b'@' => VARIABLE | NOT_HEX,
            b'a'..=b'f' => 0,
            b'A'..=b'F' => UPPER_CASE,
            b'G'..=b'Z' => UPPER_CASE | NOT_HEX,
            b'?' => QUESTION_MARK | NOT_HEX,
            _ => NOT_HEX,
        };
        byte += 1;
    }
    table
};

fn is_delimiter(byte: u8) -> bool {
    BYTE_FLAGS[usize::from(byte)] & DELIMITER != 0
}

/// Appends `text` with its variable words masked. Neighbouring ones, such as the parts of a time, share a wildcard.
/// `values` gets a line for each wildcard. Returns the worst outcome among them.
pub fn mask_into<'t>(text: &'t str, out: &mut String, values: &mut String) -> Option<WorkOutcome<'t>> {
    let mut outcome = None;
    // The text between these offsets stays as it is, and is appended in one piece.
    let mut copied = 0;
    let mut at = 0usize;
    while at < text.len() {
        let fitting = (copied + MAX_MASKED_BYTES.saturating_sub(out.len())).clamp(at, text.len());
        at += skip_plain_words(&text.as_bytes()[at..fitting]);

        let start = at + text.as_bytes()[at..].iter().take_while(|byte| is_delimiter(**byte)).count();
        let (word, flags) = leading_word(&text[start..]);
        let mask = is_variable(word, flags).then(|| mask_of(word));
        if out.len() + (start - copied) + mask.unwrap_or(word).len() > MAX_MASKED_BYTES {
            values.push('\n');
            out.extend([&text[copied..at], " ", WILDCARD]);
            return outcome;
        }

        at = start + word.len();
        if let Some(mask) = mask {
            let gap = &text[copied..start];
            if mask == WILDCARD && copied > 0 && gap.bytes().all(|byte| matches!(byte, b' ' | b':' | b',')) {
                values.pop();
                values.push_str(&text[copied..at]);
            } else {
                if word.len() <= MAX_CODE_BYTES {
                    outcome = outcome.max(WorkOutcome::of_number(gap, word, &text[at..]));
                }
                out.push_str(gap);
                out.push_str(mask);
                values.push_str(&word[mask.len() - WILDCARD.len()..]);
            }
            if mask == WILDCARD && out.len() + 1 + WILDCARD.len() <= MAX_MASKED_BYTES {
                let end = skip_further_numbers(text.as_bytes(), at);
                values.push_str(&text[at..end]);
                at = end;
            }
            values.push('\n');
            copied = at;
        }
    }
    out.push_str(&text[copied..]);
    outcome
}

/// Returns the end of the numbers that directly follow a variable word at `end`, such as the parts of a time. They share
/// its wildcard, which the loop over words would find at several times the cost.
#[inline]
fn skip_further_numbers(text: &[u8], mut end: usize) -> usize {
    while let [b' ' | b':' | b',', b'0'..=b'9', rest @ ..] = &text[end..] {
        let length = rest.iter().take_while(|byte| matches!(byte, b'0'..=b'9' | b'.')).count();
        if rest.get(length).is_some_and(|byte| !is_delimiter(*byte)) {
            break;
        }
        end += 2 + length;
    }
    end
}

/// Returns the end of the leading words that cannot be variable. Unlike a loop over words, this has only one branch that
/// cannot be predicted.
#[inline]
fn skip_plain_words(text: &[u8]) -> usize {
    let mut end = 0;
    let mut hex_digits = 0;
    let mut flags_before = DELIMITER;
    for (at, byte) in text.iter().enumerate() {
        let flags = BYTE_FLAGS[usize::from(*byte)];
        hex_digits = select_unpredictable(flags & NOT_HEX == 0, hex_digits + 1, 0);
        if flags & (VARIABLE | UPPER_CASE) != 0 || hex_digits == MIN_HEX_ID_BYTES {
            break;
        }
        end = select_unpredictable(flags & !flags_before & DELIMITER != 0, at, end);
        flags_before = flags;
    }
    end
}

/// Returns the first word and the flags of its bytes. A path and its query string are one word, with the path's flags.
#[inline]
fn leading_word(text: &str) -> (&str, u8) {
    let mut flags = 0u8;
    let mut len = 0usize;
    for byte in text.bytes().take_while(|byte| !is_delimiter(*byte)) {
        flags |= BYTE_FLAGS[usize::from(byte)];
        len += 1;
    }
    if flags & QUESTION_MARK != 0 && text[len..].starts_with(['=', '[']) && text[..len].contains('/') {
        len = text.find([' ', '\t', '"', '\'']).unwrap_or(text.len());
    }
    (&text[..len], flags)
}

/// Celery writes the level and the name of the process as one word.
fn mask_of(word: &str) -> &'static str {
    if !word.starts_with(|c: char| c.is_ascii_uppercase()) {
        return WILDCARD;
    }
    let masks = ["CRITICAL/<_>", "ERROR/<_>", "WARNING/<_>", "INFO/<_>", "DEBUG/<_>"];
    masks.into_iter().find(|mask| word.starts_with(&mask[..mask.len() - WILDCARD.len()])).unwrap_or(WILDCARD)
}

/// Whether a text is a single word that [`mask_into`] replaces by a plain wildcard.
pub fn is_variable_word(text: &str) -> bool {
    // A loop without an early exit is faster, and only a query string can have a delimiter.
    let all = text.bytes().fold(0, |flags, byte| flags | BYTE_FLAGS[usize::from(byte)]);
    let (word, flags) = if all & DELIMITER == 0 { (text, all) } else { leading_word(text) };
    word.len() == text.len() && is_variable(word, flags) && mask_of(word) == WILDCARD
}

#[inline(always)]
fn is_variable(word: &str, flags: u8) -> bool {
    if flags & VARIABLE != 0 {
        return flags & UPPER_CASE == 0 || !names_exception_or_variable(word);
    }
    (flags & NOT_HEX == 0 && word.len() >= MIN_HEX_ID_BYTES) || (flags & UPPER_CASE != 0 && is_date_word(word))
}

#[inline(never)]
fn names_exception_or_variable(word: &str) -> bool {
    is_exception_name(word) || (is_variable_name(word) && word.contains('_'))
}

#[inline]
fn is_date_word(word: &str) -> bool {
    // Patterns of bytes become a tree of comparisons, and those of texts a list.
    matches!(word.as_bytes(), b"Mon" | b"Tue" | b"Wed" | b"Thu" | b"Fri" | b"Sat" | b"Sun" | b"AM" | b"PM")
        || matches!(word.as_bytes(), b"Jan" | b"Feb" | b"Mar" | b"Apr" | b"May" | b"Jun")
        || matches!(word.as_bytes(), b"Jul" | b"Aug" | b"Sep" | b"Oct" | b"Nov" | b"Dec")
}

/// Matches `S3_BUCKET`, but not `ORDER_20391`.
fn is_variable_name(word: &str) -> bool {
    word.starts_with(|c: char| c.is_ascii_uppercase())
        && word.bytes().all(|byte| matches!(byte, b'A'..=b'Z' | b'0'..=b'9' | b'_'))
        && word.bytes().filter(u8::is_ascii_digit).count() <= 2
}

/// Appends the site and the masked path of a request, and returns that path. `target` is a path or a URL.
pub fn endpoint_into<'o>(site: Option<&str>, target: &str, out: &'o mut String) -> &'o str {
    let url = target.strip_prefix("http://").or(target.strip_prefix("https://")).unwrap_or(target);
    let (host, mut path) = url.split_at(url.bytes().position(|byte| byte == b'/').unwrap_or(url.len()));
    if let Some(site) = site.or((url.len() < target.len()).then_some(host)).and_then(site_name) {
        out.push_str(site);
    }

    let start = out.len();
    for position in 0..MAX_SEGMENTS {
        let Some(rest) = path.strip_prefix('/') else { break };
        let (segment, flags) = leading_segment(rest);
        if segment.is_empty() && position > 0 {
            break;
        }
        let is_masked = segment.len() > MAX_SEGMENT_BYTES || (!is_api_prefix(segment) && is_variable(segment, flags));
        out.push('/');
        out.push_str(if is_masked { WILDCARD } else { segment });
        path = &rest[segment.len()..];
    }
    &out[start..]
}

/// Removes the port. An address names no site, and is often that of the client.
fn site_name(site: &str) -> Option<&str> {
    let (name, rest) = site.split_at(site.bytes().take_while(|byte| !is_delimiter(*byte) && *byte != b'/').count());
    let is_whole = rest.strip_prefix(':').unwrap_or(rest).bytes().all(|byte| byte.is_ascii_digit());
    (is_whole && name.len() <= MAX_SITE_BYTES && name.bytes().any(|byte| byte.is_ascii_alphabetic())).then_some(name)
}

/// Returns the text up to a slash, the query or a delimiter, and the flags of its bytes.
#[inline]
fn leading_segment(path: &str) -> (&str, u8) {
    let mut flags = 0;
    for (at, byte) in path.bytes().enumerate() {
        let own = BYTE_FLAGS[usize::from(byte)];
        if byte == b'/' || (own & (DELIMITER | QUESTION_MARK) != 0 && byte != b':') {
            return (&path[..at], flags);
        }
        flags |= own;
    }
    (path, flags)
}

fn is_api_prefix(segment: &str) -> bool {
    matches!(segment.as_bytes(), b"api" | [b'v', b'0'..=b'9'])
}

/// Appends the route of a masked path: its first segment after `/api` and a version, as in `/api/v2/orders/<_>`.
pub fn route_into(path: &str, out: &mut String) {
    let mut end = 0;
    while end < path.len() {
        let start = end + 1;
        end = start + path[start..].bytes().take_while(|byte| *byte != b'/').count();
        if !is_api_prefix(&path[start..end]) {
            break;
        }
    }
    out.push_str(&path[..end]);
    if end < path.len() && !out.ends_with(WILDCARD) {
        out.push_str("/<_>");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(append: fn(&str, &mut String), cases: &[(&str, &str)]) {
        for (text, want) in cases {
            let mut out = String::new();
            append(text, &mut out);
            assert_eq!(out, *want, "{text}");
        }
    }

    #[test]
    fn variable_words_are_masked() {
        check(
            |text, out| _ = mask_into(text, out, &mut String::new()),
            &[
                ("Dec  5 10:11:12,345 job 17 of a@b.org took 3ms", "<_> job <_> of <_> took <_>"),
                ("KeyError: 'S3_BUCKET' ORDER_20391", "KeyError: 'S3_BUCKET' <_>"),
                ("psycopg2.OperationalError: at deadbeef", "psycopg2.OperationalError: at <_>"),
                ("at \"GET /s?q=red+hat&page=b HTTP\" or /s?a[]=b:c", "at \"GET <_> HTTP\" or <_>"),
                ("[10:11:12,345: ERROR/ForkPoolWorker-1] ok?=yes", "[<_>: ERROR/<_>] ok?=yes"),
                (&format!("long {}", "é".repeat(500)), "long <_>"),
                (&"abcd, ".repeat(60), &format!("{}abcd <_>", "abcd, ".repeat(49))),
                (&format!("7 {}", "wxyz ".repeat(70)), &format!("<_> {}<_>", "wxyz ".repeat(59))),
                ("the facade is effaced, or so", "the facade is <_>, or so"),
            ],
        );
    }

    #[test]
    fn routes_are_the_first_segment() {
        check(
            |target, out| route_into(endpoint_into(None, target, &mut String::new()), out),
            &[
                ("/", "/"),
                ("/cart/?next=/a", "/cart"),
                ("/simple/requests/", "/simple/<_>"),
                ("https://example.org:8443/api/v2/orders/17", "/api/v2/orders/<_>"),
                ("/2026/03", "/<_>"),
                ("/a b/c", "/a"),
                ("/a?next=/b", "/a"),
                ("*", ""),
            ],
        );
    }
}
