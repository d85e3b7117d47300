//! Takes UUIDs and long hexadecimal numbers out of texts. As bytes they are a fifth shorter than zstd makes their digits,
//! and the texts around them compress better.

use crate::error::TraceStoreError;

/// Stands for 16 digits. Neither marker occurs in UTF-8.
const HEX_MARKER: u8 = 0xfe;
const UUID_MARKER: u8 = 0xff;

/// The digits of each group. Dashes separate the groups.
const HEX_GROUPS: &[usize] = &[HEX_DIGITS];
const UUID_GROUPS: &[usize] = &[8, 4, 4, 4, 12];
const HEX_DIGITS: usize = 16;
const UUID_CHARACTERS: usize = 36;

const DIGITS: &[u8; 16] = b"0123456789abcdef";
const DASH: u8 = 16;
const OTHER: u8 = 32;
/// For each byte, its value as a digit, [`DASH`] or [`OTHER`].
const BYTE_VALUES: [u8; 256] = {
    let mut values = [OTHER; 256];
    let mut digit = 0;
    while digit < DIGITS.len() {
        values[DIGITS[digit] as usize] = digit as u8;
        digit += 1;
    }
    values[b'-' as usize] = DASH;
    values
};

pub struct ExtractedIds {
    /// The text with a marker in place of each id.
    pub rest: Vec<u8>,
    pub ids: Vec<u8>,
}

/// Returns `None` if the text has no ids, or has the bytes of markers.
pub fn extract(text: &[u8]) -> Option<ExtractedIds> {
    if memchr::memchr2(HEX_MARKER, UUID_MARKER, text).is_some() {
        return None;
    }
    let mut rest = Vec::new();
    let mut ids = Vec::new();
    let mut copied = 0;
    let mut position = 0;
    while let Some(window) = text[position..].first_chunk::<HEX_DIGITS>() {
        // In ordinary text, this skips almost the whole window after looking at a byte or two.
        if let Some(other) = window.iter().rposition(|byte| value_of(*byte) == OTHER) {
            position += other + 1;
            continue;
        }
        let Some((marker, id)) = find_id(&text[position..]) else {
            position += 1;
            continue;
        };
        rest.extend_from_slice(&text[copied..position]);
        rest.push(marker);
        for group in id.split(|byte| *byte == b'-') {
            ids.extend(group.as_chunks().0.iter().map(|[high, low]| value_of(*high) << 4 | value_of(*low)));
        }
        position += id.len();
        copied = position;
    }
    if ids.is_empty() {
        return None;
    }
    rest.extend_from_slice(&text[copied..]);
    Some(ExtractedIds { rest, ids })
}

fn value_of(byte: u8) -> u8 {
    BYTE_VALUES[usize::from(byte)]
}

/// Returns the marker and the characters of the id that a text begins with.
fn find_id(text: &[u8]) -> Option<(u8, &[u8])> {
    let is_digit = |byte: &u8| value_of(*byte) < DASH;
    if let Some(digits) = text.get(..HEX_DIGITS).filter(|digits| digits.iter().all(is_digit)) {
        return Some((HEX_MARKER, digits));
    }
    let uuid = text.get(..UUID_CHARACTERS)?;
    let fits = |(position, byte)| if matches!(position, 8 | 13 | 18 | 23) { byte == &b'-' } else { is_digit(byte) };
    uuid.iter().enumerate().all(fits).then_some((UUID_MARKER, uuid))
}

/// Reverses [`extract`].
pub fn restore(ExtractedIds { rest, ids }: &ExtractedIds) -> Result<Vec<u8>, TraceStoreError> {
    let mut text = Vec::with_capacity(rest.len() + ids.len() * UUID_CHARACTERS / 16);
    let mut ids = &ids[..];
    let mut copied = 0;
    for position in memchr::memchr2_iter(HEX_MARKER, UUID_MARKER, rest) {
        text.extend_from_slice(&rest[copied..position]);
        copied = position + 1;
        for digits in if rest[position] == UUID_MARKER { UUID_GROUPS } else { HEX_GROUPS } {
            let Some(group) = ids.split_off(..digits / 2) else {
                return Err(TraceStoreError::corrupt("a list of texts has too few ids"));
            };
            for byte in group {
                text.extend_from_slice(&[DIGITS[usize::from(byte >> 4)], DIGITS[usize::from(byte & 15)]]);
            }
            text.push(b'-');
        }
        text.pop();
    }
    text.extend_from_slice(&rest[copied..]);
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_found_anywhere_and_restored() {
        let cases: [(&[u8], usize); 9] = [
            (b"4abf32a3-ba90-483a-a3a9-64828d31284f", 16),
            (b"HGET cafe4abf32a3-ba90-483a-a3a9-64828d31284f-1", 16),
            (b"4abf32a3-ba90-483a-a3a9-64828d31284f0123456789abcdef", 24),
            (b"/blobs/0123456789abcdef0123456789abcdef012/raw", 16),
            (b"4abf32a3-ba90-483a-a3a9-64828d31284", 0),
            (b"0123456789ABCDEF0123456789ABCDEF", 0),
            (b"----------------------------------------", 0),
            (b"\xff0123456789abcdef", 0),
            (b"", 0),
        ];
        for (text, id_bytes) in cases {
            let extracted = extract(text);
            assert_eq!(extracted.as_ref().map_or(0, |found| found.ids.len()), id_bytes, "{}", text.escape_ascii());
            if let Some(mut extracted) = extracted {
                assert_eq!(restore(&extracted).expect("restores"), text);
                extracted.ids.pop();
                assert!(restore(&extracted).is_err());
            }
        }
    }
}
