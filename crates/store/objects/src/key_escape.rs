//! Names for the keys that a store allows, but its client does not.
//!
//! The client refuses a key with a segment that is empty, is `.` or `..`, or has a control character. In a name, such a
//! segment is in hexadecimal between two marks. These are letters, so no encoding of a URL changes them. The name of
//! any other key is the key itself.

use object_store::path::PathPart;

const START_MARK: &str = "OuroEscapedSegment";
const END_MARK: char = 'Z';

pub fn escape_key(key: &[u8]) -> String {
    let escape_segment = |segment: &[u8]| match str::from_utf8(segment) {
        Ok(text) if !text.is_empty() && !is_escaped(text) && PathPart::parse(text).is_ok() => text.to_owned(),
        _ => format!("{START_MARK}{}{END_MARK}", hex::encode(segment)),
    };
    key.split(|byte| *byte == b'/').map(escape_segment).collect::<Vec<_>>().join("/")
}

pub fn is_escaped(name: &str) -> bool {
    name.contains(START_MARK)
}

pub fn unescape_key(name: &str) -> Vec<u8> {
    unescape_with(name, Vec::push)
}

/// Restores the keys in a URL, in the percent-encoding that signatures require.
pub fn unescape_url(url: &str) -> Vec<u8> {
    unescape_with(url, |out, byte| out.extend(model::percent::encode([byte]).bytes()))
}

fn unescape_with(text: &str, push: fn(&mut Vec<u8>, u8)) -> Vec<u8> {
    let mut parts = text.split(START_MARK);
    let mut out = Vec::from(parts.next().unwrap_or_default());
    for part in parts {
        let (digits, rest) = part.split_once(END_MARK).unwrap_or(("", part));
        hex::decode(digits).unwrap_or_default().into_iter().for_each(|byte| push(&mut out, byte));
        out.extend(rest.bytes());
    }
    out
}
