//! Recognizes records: lines of many delimited values, as CDNs and proxies write them for each event.
//!
//! Their values are not variable words of a sentence. Masking would leave each country, name and client in the title,
//! and give thousands of patterns for one kind of event.

use crate::format_table::TitleMeaning;
use crate::masking::is_variable_word;
use crate::stack_trace::is_exception_name;
use crate::text_search::has_byte;
use crate::title_signs::KnownTitles;

/// Formats with a time, a level, a thread, a logger and a message have fewer.
const MIN_VALUES: usize = 8;
const MIN_OUTCOME_BYTES: usize = 5;
const MAX_KIND_BYTES: usize = 64;
/// Bounds the memory of [`KnownTitles`].
const MAX_VALUE_BYTES: usize = 1024;

/// Returns the start of a record: the word that names its kind, and the delimiter. `None` for any other line, and for
/// a record with a sentence, a pair, a level, an outcome or a sign of a fault, whose title must show these.
pub fn find_record_kind<'l>(line: &'l str, titles: &mut KnownTitles) -> Option<&'l str> {
    let name_len = line.bytes().position(|byte| !byte.is_ascii_alphabetic() && !matches!(byte, b'_' | b'-'))?;
    let delimiter = line.as_bytes()[name_len];
    if name_len == 0 || name_len > MAX_KIND_BYTES || !matches!(delimiter, b'|' | b'\t') {
        return None;
    }
    if is_variable_word(&line[..name_len]) || memchr::memchr_iter(delimiter, line.as_bytes()).count() < MIN_VALUES {
        return None;
    }

    let mut start = 0usize;
    for end in memchr::memchr_iter(delimiter, line.as_bytes()).chain([line.len()]) {
        // The delimiters beside a word decide whether it is a level.
        let delimited = &line[start.saturating_sub(1)..line.len().min(end + 1)];
        if !is_plain_value(line[start..end].trim_ascii(), delimited, titles) {
            return None;
        }
        start = end + 1;
    }
    Some(&line[..=name_len])
}

fn is_plain_value(value: &str, delimited: &str, titles: &mut KnownTitles) -> bool {
    if value.is_empty() || is_variable_word(value) {
        return true;
    }
    if delimited.len() > MAX_VALUE_BYTES || has_byte(value, b'=') || begins_sentence(value) {
        return false;
    }
    !is_outcome(value) && titles.find_signs(delimited, None).is_empty()
}

/// Matches `TIMEOUT`, `OOMKilled`, `denied` and `java.io.IOException`, but not the code of a country.
fn is_outcome(value: &str) -> bool {
    if value.len() < MIN_OUTCOME_BYTES || has_byte(value, b' ') {
        return false;
    }
    let is_upper_case = value.as_bytes()[..3].iter().all(u8::is_ascii_uppercase);
    is_upper_case || is_exception_name(value) || TitleMeaning::Complaint.is_in(value)
}

fn begins_sentence(value: &str) -> bool {
    let word_len = value.bytes().take_while(u8::is_ascii_alphabetic).count();
    matches!(value.as_bytes()[word_len..], [b' ', next, ..] if next.is_ascii_lowercase())
}
