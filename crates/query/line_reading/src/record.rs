//! Recognizes records: lines of many delimited values, as CDNs and proxies write them for each event.
//!
//! Their values are not variable words of a sentence. Masking would leave each country, name and client in the title,
//! and give thousands of patterns for one kind of event.

use crate::format_table::FORMATS;
use crate::masking::is_variable_word;
use crate::text_search::has_byte;
use crate::title_signs::KnownTitles;

/// Formats with a time, a level, a thread, a logger and a message have fewer.
const MIN_VALUES: usize = 8;
const MAX_KIND_BYTES: usize = 64;
/// Bounds the memory of [`KnownTitles`].
const MAX_VALUE_BYTES: usize = 1024;

/// Returns the start of a record: the word that names its kind, and the delimiter. `None` for any other line, and for
/// a record with a sentence, a pair, a level or a sign of a fault, whose title must show these.
pub fn find_record_kind<'l>(line: &'l str, titles: &mut KnownTitles) -> Option<&'l str> {
    let name_len = line.bytes().position(|byte| !byte.is_ascii_alphabetic() && !matches!(byte, b'_' | b'-'))?;
    let delimiter = line.as_bytes()[name_len];
    if name_len == 0 || name_len > MAX_KIND_BYTES || !matches!(delimiter, b'|' | b'\t') {
        return None;
    }
    if is_variable_word(&line[..name_len]) || memchr::memchr_iter(delimiter, line.as_bytes()).count() < MIN_VALUES {
        return None;
    }

    let is_plain = line.split(char::from(delimiter)).all(|value| is_plain_value(value.trim_ascii(), titles));
    is_plain.then(|| &line[..=name_len])
}

fn is_plain_value(value: &str, titles: &mut KnownTitles) -> bool {
    if value.is_empty() || is_variable_word(value) {
        return true;
    }
    let is_pair = has_byte(value, b'=') || value.ends_with(':');
    if value.len() > MAX_VALUE_BYTES || is_pair || begins_sentence(value) || FORMATS.levels.get(value).is_some() {
        return false;
    }
    titles.find_signs(value, None).is_empty()
}

fn begins_sentence(value: &str) -> bool {
    let word_len = value.bytes().take_while(u8::is_ascii_alphabetic).count();
    matches!(value.as_bytes()[word_len..], [b' ', next, ..] if next.is_ascii_lowercase())
}
