//! Formats of JSON that have their level in no ordinary level field: those of PostgreSQL, CloudNativePG, the journal,
//! CloudFront and AWS's balancers. `line_reading`'s table has samples of each, and a test compares both readings.

use super::level_marks::MAX_HEADER_WORDS;
use crate::levels::{LevelUse, LogLevel};
use encoding::colors::strip_colors;
use memchr::memmem;
use serde::Deserialize;
use std::borrow::Cow;
use std::sync::LazyLock;

/// By the journal's `PRIORITY`.
const PRIORITY_LEVELS: [LogLevel; 8] = [
    LogLevel::Fatal,
    LogLevel::Critical,
    LogLevel::Critical,
    LogLevel::Error,
    LogLevel::Warn,
    LogLevel::Info,
    LogLevel::Info,
    LogLevel::Debug,
];

static RECORD_KEY: LazyLock<memmem::Finder<'static>> = LazyLock::new(|| memmem::Finder::new(r#""record""#));

/// Whether an object with this key may have one of these formats, so that its level fields alone do not decide.
pub fn is_format_key(key: &str) -> bool {
    matches!(key, "error_severity" | "record" | "PRIORITY" | "sc-status" | "elb_status_code")
}

/// Returns the level of an object with a [format's key](is_format_key). `named` is that of its level fields.
pub(super) fn level_in_format(line: &str, named: Option<LogLevel>, fields: &[String]) -> Option<LogLevel> {
    let stated = find_wrapped_level(line).or(named).or_else(|| find_database_level(line, r#""error_severity""#));
    if let Some(level) = stated.or_else(|| journal_level(line)) {
        return Some(level);
    }

    if let Some(message) = journal_message(line) {
        let message = strip_colors(&message);
        return super::scan_fields(&message, fields).level.or_else(|| super::level_in_text(&message));
    }
    // CloudFront's result is `Error` also for a missing page.
    if let Some(status) = find_scalar(line, r#""sc-status""#).or_else(|| find_scalar(line, r#""elb_status_code""#)) {
        return status.starts_with('5').then_some(LogLevel::Error);
    }
    super::level_in_text(line)
}

pub(super) fn may_wrap_record(line: &str) -> bool {
    RECORD_KEY.find(line.as_bytes()).is_some()
}

/// CloudNativePG passes on the records of PostgreSQL and PgBouncer in lines whose own level is always `info`.
fn find_wrapped_level(line: &str) -> Option<LogLevel> {
    if find_scalar(line, r#""msg""#)? != "record" {
        return None;
    }
    let record = find_value(line, r#""record""#)?;
    find_database_level(record, r#""error_severity""#).or_else(|| find_database_level(record, r#""level""#))
}

fn find_database_level(object: &str, key: &str) -> Option<LogLevel> {
    match find_scalar(object, key)?.trim_end_matches(|c: char| c.is_ascii_digit()) {
        "LOG" => Some(LogLevel::Info),
        name => LogLevel::parse(name, LevelUse::Class),
    }
}

/// Returns the level that an entry of `journalctl -o json` states by its priority. `None` if that is only a default,
/// so that the message decides.
pub fn journal_level(line: &str) -> Option<LogLevel> {
    let priority: usize = find_scalar(line, r#""PRIORITY""#)?.parse().ok()?;
    let message = find_value(line, r#""MESSAGE""#)?;

    // All output of a service has 6. Docker gives a container's stdout 6, and its stderr 3.
    let is_container = || find_value(line, r#""CONTAINER_ID""#).is_some();
    let is_default = match priority {
        3 => is_container(),
        6 => find_scalar(line, r#""_TRANSPORT""#) == Some("stdout") || is_container() || marks_own_level(message),
        _ => false,
    };
    if is_default { None } else { PRIORITY_LEVELS.get(priority).copied() }
}

/// Some programs send all lines to syslog with one priority. `value` begins with the message in JSON.
fn marks_own_level(value: &str) -> bool {
    let Some(message) = split_string(value) else { return false };
    let words = message.split(|c: char| !c.is_ascii_alphabetic()).filter(|word| !word.is_empty());
    words.take(MAX_HEADER_WORDS).any(is_level_mark)
}

fn is_level_mark(word: &str) -> bool {
    if word.bytes().all(|byte| byte.is_ascii_uppercase()) {
        return LogLevel::parse(word, LevelUse::Class).is_some();
    }
    let class = word.strip_suffix("Error").or(word.strip_suffix("Exception"));
    matches!(word, "level" | "Traceback") || class.is_some_and(|start| !start.is_empty())
}

/// Returns the message of an entry of the journal. One with control characters, such as colors, is a list of bytes.
pub fn journal_message(line: &str) -> Option<Cow<'_, str>> {
    let value = find_value(line, r#""MESSAGE""#)?;
    let mut reader = serde_json::Deserializer::from_str(value);
    if value.starts_with('[') {
        let bytes = Vec::<u8>::deserialize(&mut reader).ok()?;
        return Some(Cow::Owned(String::from_utf8_lossy(&bytes).into_owned()));
    }
    let text = split_string(value)?;
    if text.contains('\\') { String::deserialize(&mut reader).ok().map(Cow::Owned) } else { Some(Cow::Borrowed(text)) }
}

/// Returns the line from the value of a key on, at any depth. `key` has its quotes, so no string can contain it.
fn find_value<'l>(line: &'l str, key: &str) -> Option<&'l str> {
    let mut ends = memmem::find_iter(line.as_bytes(), key).map(|start| start + key.len());
    ends.find_map(|end| line[end..].trim_ascii_start().strip_prefix(':')).map(str::trim_ascii_start)
}

/// Returns a value that is a single word or number. Of a list, which the journal writes for a repeated field, it is the first.
fn find_scalar<'l>(line: &'l str, key: &str) -> Option<&'l str> {
    let value = find_value(line, key)?.trim_start_matches(['[', ' ']);
    split_string(value).or_else(|| value.split([',', '}', ']', ' ']).next())
}

/// Returns the content of the string with which a text begins, with its escapes. The line may be cut off.
fn split_string(text: &str) -> Option<&str> {
    let content = text.strip_prefix('"')?;
    let end = encoding::json_scanner::find_closing_quote(content.as_bytes(), 0);
    Some(&content[..end.unwrap_or(content.len())])
}
