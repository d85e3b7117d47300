//! Recognizes records: lines of many delimited values, as CDNs and proxies write them for each event.
//!
//! Their values are not variable words of a sentence. Masking would leave each country, name and client in the title,
//! and give thousands of patterns for one kind of event.

use crate::format_table::{FORMATS, TitleMeaning};
use crate::masking::is_variable_word;
use crate::stack_trace::is_exception_name;
use crate::text_search::has_byte;
use crate::title_signs::TitleSigns;
use wire::data_record::{MIN_RECORD_VALUES, begins_sentence, find_record_data};
use xxhash_rust::xxh3::xxh3_64;

const MIN_OUTCOME_BYTES: usize = 5;
const MAX_KIND_BYTES: usize = 64;
const MAX_VALUE_BYTES: usize = 1024;
/// Longer variable words, such as ids and paths, seldom repeat, and would displace the values that do.
const MAX_KNOWN_VARIABLE_BYTES: usize = 32;
const KNOWN_VALUES: usize = 1 << 15;

/// For recent values with their delimiters, whether a record may have them.
#[derive(Debug, Default)]
pub struct KnownRecordValues {
    /// Each slot has the hash of a value, with the answer in place of its lowest bit. The texts would not fit into the
    /// processor's cache. Empty until the first record.
    slots: Vec<u64>,
}

impl KnownRecordValues {
    fn is_plain(&mut self, value: &str, delimited: &str) -> bool {
        if self.slots.is_empty() {
            self.slots = vec![0; KNOWN_VALUES];
        }
        let hash = xxh3_64(delimited.as_bytes());
        let slot = &mut self.slots[hash as usize % KNOWN_VALUES];
        if *slot >> 1 == hash >> 1 {
            return *slot & 1 == 1;
        }

        let value = value.trim_ascii();
        let is_masked = value.is_empty() || is_variable_word(value);
        if delimited.len() > if is_masked { MAX_KNOWN_VARIABLE_BYTES } else { MAX_VALUE_BYTES } {
            return is_masked;
        }
        let is_plain = is_masked || is_plain_text(value, delimited);
        *slot = hash & !1 | u64::from(is_plain);
        is_plain
    }
}

/// Returns the start of a record: the word that names its kind, and the delimiter. `None` for any other line, and for
/// a record with a sentence, a pair, a level, an outcome or a sign of a fault, whose title must show these. The records
/// of the table have none of these, whatever their values are.
pub fn find_record_kind<'l>(line: &'l str, known: &mut KnownRecordValues) -> Option<&'l str> {
    let name_len = line.bytes().position(|byte| !byte.is_ascii_alphabetic() && !matches!(byte, b'_' | b'-'))?;
    let delimiter = line.as_bytes()[name_len];
    if name_len == 0 || name_len > MAX_KIND_BYTES || !matches!(delimiter, b'|' | b'\t' | b',') {
        return None;
    }
    if FORMATS.records.find(line).is_some() {
        return Some(&line[..=name_len]);
    }

    let mut ends = memchr::memchr_iter(delimiter, line.as_bytes());
    let mut first_ends = [0; MIN_RECORD_VALUES];
    for end in &mut first_ends {
        *end = ends.next()?;
    }
    if is_variable_word(&line[..name_len]) {
        return None;
    }

    let mut start = 0usize;
    let mut data_start = None;
    for end in first_ends.into_iter().chain(ends).chain([line.len()]) {
        // The delimiters beside a word decide whether it is a level.
        let delimited = &line[start.saturating_sub(1)..line.len().min(end + 1)];
        let value = &line[start..end];
        if !value.is_empty() && !known.is_plain(value, delimited) {
            if !is_unmarked_level(value) {
                return None;
            }
            if start < (*data_start.get_or_insert_with(|| find_record_data(line)))? {
                return None;
            }
        }
        start = end + 1;
    }
    Some(&line[..=name_len])
}

/// Matches `error` and `Error`, which can be the name of anything, but not `ERROR`.
fn is_unmarked_level(value: &str) -> bool {
    FORMATS.levels.get(value).is_some() && value.bytes().any(|byte| byte.is_ascii_lowercase())
}

fn is_plain_text(value: &str, delimited: &str) -> bool {
    !has_byte(value, b'=')
        && !begins_sentence(value)
        && !is_outcome(value)
        && TitleSigns::read(delimited, None).is_empty()
}

/// Matches `TIMEOUT`, `OOMKilled`, `denied` and `java.io.IOException`, but not the code of a country.
fn is_outcome(value: &str) -> bool {
    if value.len() < MIN_OUTCOME_BYTES || has_byte(value, b' ') {
        return false;
    }
    let is_upper_case = value.as_bytes()[..3].iter().all(u8::is_ascii_uppercase);
    is_upper_case || is_exception_name(value) || TitleMeaning::Complaint.is_in(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_values_keep_their_answers_when_they_share_slots() {
        let mut known = KnownRecordValues::default();
        let cases = [("hit|1", true), ("denied|1", false), ("WARN|1", false), ("a=b|1", false), (" |1", true)];
        for (end, is_record) in cases.repeat(2) {
            let line = format!("get|US|1|2|3||5|{end}");
            assert_eq!(find_record_kind(&line, &mut known).is_some(), is_record, "{line}");
        }

        for number in 0..KNOWN_VALUES {
            assert!(known.is_plain(&number.to_string(), &format!("|{number}|")));
            assert!(!known.is_plain(&format!("a={number}"), &format!("|a={number}|")));
        }
    }
}
