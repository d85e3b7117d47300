//! Data records: lines of many values between `|`, commas or tabs, as CDNs and proxies write them for each event.
//!
//! Anyone can give a package the name `error`, so the name of a level is no level among such values.

/// Formats with a time, a level, a thread, a logger and a message have fewer.
pub const MIN_RECORD_VALUES: usize = 8;
/// A time and a host can come before a level.
const MAX_HEADER_VALUES: usize = 3;

/// Returns the offset from which the values of a record are data: after its header, or after its first path. `None`
/// for other lines.
///
/// A record begins with its name. One that begins with a date counts if it reports a request that has not failed.
pub fn find_record_data(text: &str) -> Option<usize> {
    let name_len = text.bytes().position(|byte| !byte.is_ascii_alphanumeric() && !matches!(byte, b'_' | b'-'))?;
    let delimiter = char::from(text.as_bytes()[name_len]);
    if name_len == 0 || !matches!(delimiter, '|' | '\t' | ',') {
        return None;
    }
    let line = text.lines().next()?;
    let has_sentence = || line.split(delimiter).any(|value| begins_sentence(value.trim_ascii()));
    if line.matches(delimiter).count() < MIN_RECORD_VALUES || has_sentence() {
        return None;
    }

    let has_name = !line[..name_len].contains(|c: char| c.is_ascii_digit());
    let mut end = 0;
    for (position, value) in line.split(delimiter).enumerate() {
        end += value.len() + 1;
        if has_name && (position == MAX_HEADER_VALUES || value.starts_with('/')) {
            return Some(end);
        }
        if value.starts_with('/') {
            let status = line.get(end..)?.split(delimiter).next()?;
            return matches!(status.as_bytes(), [b'0'..=b'4', b'0'..=b'9', b'0'..=b'9']).then_some(end);
        }
    }
    None
}

pub fn begins_sentence(value: &str) -> bool {
    let word_len = value.bytes().take_while(u8::is_ascii_alphabetic).count();
    matches!(value.as_bytes()[word_len..], [b' ', next, ..] if next.is_ascii_lowercase())
}
