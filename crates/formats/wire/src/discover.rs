//! Discovers the service and the level of log lines that do not name them explicitly.

mod json_formats;
mod level_marks;

pub use json_formats::{is_format_key, journal_level, journal_message};
pub use level_marks::{MAX_HEADER_WORDS, level_in_prefix, level_of_json_value};

use crate::data_record::find_record_data;
use crate::levels::{LevelUse, LogLevel, UNKNOWN_LEVEL};
use crate::stack_trace_lines::begins_crash_report;
use encoding::colors::strip_colors;
use level_marks::{find_header_end, level_in_mongodb, level_of_mark, list_marks};
use regex::bytes::Regex;
use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;
use std::fmt;
use std::sync::LazyLock;

pub const SERVICE_NAME: &str = "service_name";
pub const DETECTED_LEVEL: &str = "detected_level";

/// The service of a stream without any of the configured labels.
const UNKNOWN_SERVICE: &str = "unknown_service";

/// How deep nested JSON objects are searched for a level; 1 is the outermost object.
const MAX_JSON_DEPTH: u32 = 2;

/// The crate `regex` finds texts of this length without an automaton, in half the time.
const MAX_SEARCHED_BYTES: usize = 4;

static LEVEL_SEARCH: LazyLock<LevelSearch> = LazyLock::new(|| LevelSearch {
    words_and_marks: build_word_search(list_marks().collect()),
    words: build_word_search(Vec::new()),
});

thread_local! {
    /// Threads that share a regular expression take a lock for each search.
    static THREAD_LEVEL_SEARCH: LevelSearch = LEVEL_SEARCH.clone();
}

/// Marks count only in the header of a line. The rest is searched without them, which is much faster.
#[derive(Clone)]
struct LevelSearch {
    words_and_marks: Regex,
    words: Regex,
}

impl LevelSearch {
    /// Returns the offsets at which a level may begin, in ascending order.
    fn find_starts(&self, line: &[u8]) -> impl Iterator<Item = usize> {
        let header_end = find_header_end(line);
        let header = &line[..line.len().min(header_end + MAX_SEARCHED_BYTES)];
        let in_header = self.words_and_marks.find_iter(header).map(|found| found.start());
        let in_rest = self.words.find_iter(&line[header_end..]).map(move |found| header_end + found.start());
        in_header.take_while(move |start| *start < header_end).chain(in_rest)
    }
}

/// Finds the names of [`LevelUse::Word`] in lower case, capitalized and in upper case, and further `spellings`, also
/// within longer words.
fn build_word_search(mut spellings: Vec<String>) -> Regex {
    for (name, _) in LogLevel::names_in(LevelUse::Word) {
        let upper_case = name.to_uppercase();
        spellings.extend([name.to_owned(), format!("{}{}", &upper_case[..1], &name[1..]), upper_case]);
    }
    // Only the start of a match counts.
    for text in &mut spellings {
        text.truncate(MAX_SEARCHED_BYTES);
    }
    spellings.sort();
    spellings.dedup_by(|longer, shorter| longer.starts_with(shorter.as_str()));
    let escaped = Vec::from_iter(spellings.iter().map(|text| regex::escape(text)));
    Regex::new(&escaped.join("|")).expect("the texts are escaped")
}

/// Returns the service of a stream without the label `service_name`: the value of the first of `names` that is set,
/// where `get` looks up a label. `None` if `names` is empty.
pub fn service_name<'l>(names: &[String], get: impl Fn(&str) -> Option<&'l str>) -> Option<&'l str> {
    if names.is_empty() {
        return None;
    }
    let found = names.iter().filter_map(|name| get(name)).find(|value| !value.is_empty());
    Some(found.unwrap_or(UNKNOWN_SERVICE))
}

/// Detects the level of a line from its labels, its structured metadata and its text.
#[derive(Debug, Clone, Copy)]
pub struct LevelDetector<'f> {
    fields: &'f [String],
    /// The line already has the metadata `detected_level`.
    has_level: bool,
    /// From a field whose value is a known level name.
    level_by_name: Option<LogLevel>,
    /// From OTLP's severity number.
    level_by_number: Option<LogLevel>,
    /// A field's value that is not a known level name, such as `notice`.
    unknown_level: Option<ShortText>,
}

/// A short text without an allocation, so that it can be copied.
#[derive(Debug, Clone, Copy)]
struct ShortText {
    bytes: [u8; 31],
    len: u8,
}

impl ShortText {
    /// Returns `None` if the text is longer than 31 bytes.
    fn new(text: &str) -> Option<ShortText> {
        let mut bytes = [0; 31];
        bytes.get_mut(..text.len())?.copy_from_slice(text.as_bytes());
        Some(ShortText { bytes, len: text.len() as u8 })
    }

    fn text(&self) -> &str {
        std::str::from_utf8(&self.bytes[..usize::from(self.len)]).unwrap_or_default()
    }
}

impl<'f> LevelDetector<'f> {
    pub fn new(fields: &'f [String]) -> LevelDetector<'f> {
        LevelDetector { fields, has_level: false, level_by_name: None, level_by_number: None, unknown_level: None }
    }

    /// Adds a label or a pair of structured metadata.
    pub fn add_field(&mut self, name: &str, value: &str) {
        if value.is_empty() {
            return;
        }
        if name == DETECTED_LEVEL {
            self.has_level = true;
        } else if name == "severity_number" {
            self.level_by_number = value.parse().ok().and_then(LogLevel::from_severity_number);
        } else if self.level_by_name.is_none() && self.fields.iter().any(|field| is_label_of_field(name, field)) {
            self.level_by_name = LogLevel::parse(value, LevelUse::Field);
            if self.level_by_name.is_none() && self.unknown_level.is_none() {
                self.unknown_level = ShortText::new(value);
            }
        }
    }

    /// Returns the level of the line; `None` if it already has one. Labels and metadata take precedence over the text.
    pub fn detect(&self, line: &str) -> Option<&str> {
        if self.has_level {
            return None;
        }
        let stated = self.stated_level();
        Some(stated.unwrap_or_else(|| level_in_line(line, self.fields).map_or(UNKNOWN_LEVEL, LogLevel::name)))
    }

    /// Whether the labels and metadata decide the result, whatever the line is.
    pub fn is_decided(&self) -> bool {
        self.has_level || self.stated_level().is_some()
    }

    fn stated_level(&self) -> Option<&str> {
        let known = self.level_by_name.or(self.level_by_number).map(LogLevel::name);
        known.or(self.unknown_level.as_ref().map(ShortText::text))
    }
}

/// Whether a label or a name of structured metadata stands for a level field. `log.level` is stored as `log_level`.
pub fn is_label_of_field(label: &str, field: &str) -> bool {
    label.len() == field.len() && label.bytes().zip(field.bytes()).all(|pair| pair.0 == pair.1 || pair == (b'_', b'.'))
}

/// Finds the level in a line: in a JSON or logfmt field, or else in its text.
pub fn level_in_line(line: &str, fields: &[String]) -> Option<LogLevel> {
    let line = &*strip_colors(line);
    let found = scan_fields(line, fields);
    if found.has_format_key {
        return json_formats::level_in_format(line, found.level, fields);
    }
    found.level.or_else(|| level_in_text(line))
}

/// Finds the level of a line whose fields state none.
pub fn level_in_text(line: &str) -> Option<LogLevel> {
    if let Some(level) = level_in_prefix(line).or_else(|| level_in_mongodb(line)) {
        return Some(level);
    }
    match THREAD_LEVEL_SEARCH.with(|search| level_in_words(line, search.find_starts(line.as_bytes()))) {
        None if begins_crash_report(line) => Some(LogLevel::Error),
        found => found,
    }
}

/// Finds the first mark or name of a level. Ignores parts of addresses, file names and longer words, the data of a
/// record, and names of fields with an empty value, such as `error=""`.
fn level_in_words(line: &str, starts: impl Iterator<Item = usize>) -> Option<LogLevel> {
    let bytes = line.as_bytes();
    let mut data_start = None;
    for start in starts {
        let (before, rest) = bytes.split_at(start);
        let length = rest.iter().take_while(|b| b.is_ascii_alphanumeric()).count();
        let after = &rest[length..];
        if is_word_start(before)
            && let Some(level) = line.get(before.len()..before.len() + length).and_then(level_from_word)
            && is_word_end(after)
            && !is_empty_field(after)
        {
            // Loggers mark a level by upper case or by padding.
            let is_marked = rest[1].is_ascii_uppercase() || before.last().is_none_or(|byte| *byte == b' ');
            if is_marked
                || data_start.get_or_insert_with(|| find_record_data(line)).is_none_or(|start| before.len() < start)
            {
                return Some(level);
            }
        } else if let Some(level) = level_of_mark(line, before.len()..before.len() + length)
            && !is_empty_field(after)
        {
            return Some(level);
        }
    }
    None
}

/// Parses a word of a sentence, more strictly than a field's value: `inf`, `trc` and `information` are not levels
/// there, and neither is mixed case like `eRRoR`.
fn level_from_word(word: &str) -> Option<LogLevel> {
    let (first, rest) = word.as_bytes().split_first()?;
    let level = LogLevel::parse(word, LevelUse::Word)?;
    let rest_is_lower = rest.iter().all(u8::is_ascii_lowercase);
    let is_upper = first.is_ascii_uppercase() && rest.iter().all(u8::is_ascii_uppercase);
    if rest_is_lower || is_upper { Some(level) } else { None }
}

fn is_word_start(before: &[u8]) -> bool {
    before.last().is_none_or(|b| b.is_ascii_whitespace() || b"[({<\"'`,;:|=*>".contains(b))
}

fn is_word_end(after: &[u8]) -> bool {
    match after {
        [b'.', rest @ ..] => rest.first().is_none_or(u8::is_ascii_whitespace),
        _ => after.first().is_none_or(|b| b.is_ascii_whitespace() || b"])}>\"'`,;:|=*<!?".contains(b)),
    }
}

/// Whether a word is the name of a field with an empty value, as in `"err":null` and `error=`.
fn is_empty_field(after: &[u8]) -> bool {
    const NOTHING: [&[u8]; 11] =
        [b"null", b"nil", b"<nil>", b"none", b"None", b"false", b"0", b"\"\"", b"''", b"[]", b"{}"];
    let after = after.strip_prefix(b"\"").unwrap_or(after).trim_ascii_start();
    let value = match after {
        [b':', value @ ..] => value.trim_ascii_start(),
        [b'=', value @ ..] if value.first().is_none_or(u8::is_ascii_whitespace) => return true,
        [b'=', value @ ..] => value,
        _ => return false,
    };
    let ends = |rest: &[u8]| rest.first().is_none_or(|b| b.is_ascii_whitespace() || b",;}])".contains(b));
    NOTHING.iter().any(|nothing| value.strip_prefix(*nothing).is_some_and(ends))
}

fn level_in_logfmt(line: &str, fields: &[String]) -> Option<LogLevel> {
    memchr::memchr_iter(b'=', line.as_bytes()).find_map(|at| {
        let before = &line[..at];
        let after = &line[at + 1..];
        if !fields.iter().any(|field| ends_with_key(before, field)) {
            return None;
        }
        let value = after.strip_prefix('"').unwrap_or(after);
        let end = value.find(|c: char| c.is_whitespace() || c == '"').unwrap_or(value.len());
        LogLevel::parse(&value[..end], LevelUse::Field)
    })
}

/// Whether the last word of a text is this key. The last byte rules out most keys.
fn ends_with_key(text: &str, key: &str) -> bool {
    text.as_bytes().last() == key.as_bytes().last()
        && text
            .strip_suffix(key)
            .is_some_and(|rest| rest.is_empty() || rest.ends_with(|c: char| c.is_ascii() && c.is_whitespace()))
}

fn scan_fields<'l>(line: &'l str, fields: &[String]) -> FoundLevel<'l> {
    let mut found = FoundLevel { line, level: None, depth: u32::MAX, has_format_key: false };
    if !line.trim_start().starts_with('{') {
        return FoundLevel { level: level_in_logfmt(line, fields), ..found };
    }
    let mut reader = serde_json::Deserializer::from_str(line);
    // Ignore errors: a truncated line may contain its level before the end.
    let _ = LevelScan { fields, depth: 1, found: &mut found }.deserialize(&mut reader);
    found
}

/// The outermost level found so far.
struct FoundLevel<'l> {
    line: &'l str,
    level: Option<LogLevel>,
    depth: u32,
    /// See [`is_format_key`].
    has_format_key: bool,
}

/// Searches a JSON value without storing its strings.
struct LevelScan<'a, 'l> {
    fields: &'a [String],
    depth: u32,
    found: &'a mut FoundLevel<'l>,
}

impl<'de> DeserializeSeed<'de> for LevelScan<'_, '_> {
    type Value = ();
    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        match self.depth > MAX_JSON_DEPTH {
            true => deserializer.deserialize_ignored_any(IgnoredAny).map(drop),
            false => deserializer.deserialize_any(self),
        }
    }
}

impl<'de> Visitor<'de> for LevelScan<'_, '_> {
    type Value = ();
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }
    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let LevelScan { fields, depth, found } = self;
        while let Some(is_level) = map.next_key_seed(LevelKeySeed { fields, found })? {
            match is_level && depth < found.depth {
                true => {
                    map.next_value_seed(LevelValueSeed { depth, found })?;
                    // Only a wrapped record overrules the outermost level, so most lines need not be read to their end.
                    if found.depth == 1 && !json_formats::may_wrap_record(found.line) {
                        break;
                    }
                }
                false => map.next_value_seed(LevelScan { fields, depth: depth + 1, found })?,
            }
        }
        Ok(())
    }
    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<(), A::Error> {
        while seq.next_element::<IgnoredAny>()?.is_some() {}
        Ok(())
    }
    fn visit_bool<E>(self, _: bool) -> Result<(), E> {
        Ok(())
    }
    fn visit_i64<E>(self, _: i64) -> Result<(), E> {
        Ok(())
    }
    fn visit_u64<E>(self, _: u64) -> Result<(), E> {
        Ok(())
    }
    fn visit_f64<E>(self, _: f64) -> Result<(), E> {
        Ok(())
    }
    fn visit_str<E>(self, _: &str) -> Result<(), E> {
        Ok(())
    }
    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }
}

/// Deserializes a key and returns whether it is one of the level fields.
struct LevelKeySeed<'a, 'l> {
    fields: &'a [String],
    found: &'a mut FoundLevel<'l>,
}

impl<'de> DeserializeSeed<'de> for LevelKeySeed<'_, '_> {
    type Value = bool;
    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<bool, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl<'de> Visitor<'de> for LevelKeySeed<'_, '_> {
    type Value = bool;
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a key")
    }
    fn visit_str<E>(self, key: &str) -> Result<bool, E> {
        self.found.has_format_key |= is_format_key(key);
        Ok(self.fields.iter().any(|field| field == key))
    }
}

/// Deserializes the value of a level field.
struct LevelValueSeed<'a, 'l> {
    depth: u32,
    found: &'a mut FoundLevel<'l>,
}

impl<'de> DeserializeSeed<'de> for LevelValueSeed<'_, '_> {
    type Value = ();
    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        let value: &RawValue = serde::Deserialize::deserialize(deserializer)?;
        let text = value.get().trim_matches('"');
        if let Some(level) = level_of_json_value(text, self.found.line) {
            self.found.level = Some(level);
            self.found.depth = self.depth;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
