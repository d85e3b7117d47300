//! Replaces the variable words of a text by `<_>`.

use crate::stack_trace::is_exception_name;

pub const WILDCARD: &str = "<_>";
/// The rest of a longer text becomes one wildcard.
const MAX_MASKED_BYTES: usize = 300;
const MAX_ROUTE_BYTES: usize = 48;
/// English has shorter words that consist of hexadecimal digits.
const MIN_HEX_ID_BYTES: usize = 7;

const DELIMITER: u8 = 1;
/// A digit, `/` or `@`.
const VARIABLE: u8 = 2;
const NOT_HEX: u8 = 4;
const QUESTION_MARK: u8 = 8;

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
            b'a'..=b'f' | b'A'..=b'F' => 0,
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
pub fn mask_into(text: &str, out: &mut String) {
    // The text between these offsets stays as it is, and is appended in one piece.
    let mut copied = 0;
    let mut at = 0usize;
    while at < text.len() {
        let start = at + text.as_bytes()[at..].iter().take_while(|byte| is_delimiter(**byte)).count();
        let (word, flags) = leading_word(&text[start..]);
        let mask = is_variable_with(word, flags).then(|| mask_of(word));
        if out.len() + (start - copied) + mask.unwrap_or(word).len() > MAX_MASKED_BYTES {
            return out.extend([&text[copied..at], " ", WILDCARD]);
        }

        at = start + word.len();
        if let Some(mask) = mask {
            let gap = &text[copied..start];
            if !(mask == WILDCARD
                && gap.bytes().all(|byte| matches!(byte, b' ' | b':' | b','))
                && out.ends_with(WILDCARD))
            {
                out.push_str(gap);
                out.push_str(mask);
            }
            copied = at;
        }
    }
    out.push_str(&text[copied..]);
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

fn is_variable(word: &str) -> bool {
    is_variable_with(word, word.bytes().fold(0, |flags, byte| flags | BYTE_FLAGS[usize::from(byte)]))
}

#[inline]
fn is_variable_with(word: &str, flags: u8) -> bool {
    if flags & VARIABLE != 0 {
        return !(is_exception_name(word) || (is_variable_name(word) && word.contains('_')));
    }
    (word.as_bytes().first().is_some_and(u8::is_ascii_uppercase) && is_date_word(word))
        || (flags & NOT_HEX == 0 && word.len() >= MIN_HEX_ID_BYTES)
}

fn is_date_word(word: &str) -> bool {
    matches!(word, "Mon" | "Tue" | "Wed" | "Thu" | "Fri" | "Sat" | "Sun" | "AM" | "PM")
        || matches!(word, "Jan" | "Feb" | "Mar" | "Apr" | "May" | "Jun" | "Jul" | "Aug" | "Sep" | "Oct" | "Nov" | "Dec")
}

/// Matches `S3_BUCKET`, but not `ORDER_20391`.
fn is_variable_name(word: &str) -> bool {
    word.starts_with(|c: char| c.is_ascii_uppercase())
        && word.bytes().all(|byte| matches!(byte, b'A'..=b'Z' | b'0'..=b'9' | b'_'))
        && word.bytes().filter(u8::is_ascii_digit).count() <= 2
}

/// Appends the route of a path or URL: its first segment after `/api` and a version, as in `/api/v2/orders/<_>`.
pub fn route_into(target: &str, out: &mut String) {
    let mut segments = path_segments(target).skip(if target.starts_with("http") { 3 } else { 1 });
    let limit = out.len() + MAX_ROUTE_BYTES;
    while let Some(segment) = segments.next() {
        let is_prefix = matches!(segment.as_bytes(), b"api" | [b'v', b'0'..=b'9']);
        if out.len() + segment.len() > limit || (!is_prefix && is_variable(segment)) {
            return out.extend(["/", WILDCARD]);
        }
        out.push('/');
        out.push_str(segment);
        if !is_prefix {
            return out.extend(segments.next().filter(|next| !next.is_empty()).map(|_| "/<_>"));
        }
    }
}

/// Splits at slashes, up to the query or a delimiter. Scans only the segments that are asked for.
fn path_segments(target: &str) -> impl Iterator<Item = &str> {
    let ends_segment = |byte: u8| matches!(byte, b'/' | b'?') || (is_delimiter(byte) && byte != b':');
    let mut remaining = Some(target);
    std::iter::from_fn(move || {
        let text = remaining?;
        let (segment, rest) = text.split_at(text.bytes().position(ends_segment).unwrap_or(text.len()));
        remaining = rest.strip_prefix('/');
        Some(segment)
    })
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
            mask_into,
            &[
                ("Dec  5 10:11:12,345 job 17 of a@b.org took 3ms", "<_> job <_> of <_> took <_>"),
                ("KeyError: 'S3_BUCKET' ORDER_20391", "KeyError: 'S3_BUCKET' <_>"),
                ("psycopg2.OperationalError: at deadbeef", "psycopg2.OperationalError: at <_>"),
                ("at \"GET /s?q=red+hat&page=b HTTP\" or /s?a[]=b:c", "at \"GET <_> HTTP\" or <_>"),
                ("[10:11:12,345: ERROR/ForkPoolWorker-1] ok?=yes", "[<_>: ERROR/<_>] ok?=yes"),
                (&format!("long {}", "é".repeat(500)), "long <_>"),
            ],
        );
    }

    #[test]
    fn routes_are_the_first_segment() {
        check(
            route_into,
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
