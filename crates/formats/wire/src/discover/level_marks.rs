//! The marks by which loggers state a level without a word such as `warning`. `line_reading` shares the rules for
//! colors and prefixes, and a test there compares the others with its reading of each sample.

use crate::levels::{LevelUse, LogLevel};
use std::ops::Range;

/// A time, a host, a thread and the name of a logger can come before the level.
pub const MAX_HEADER_WORDS: usize = 12;
const MAX_HEADER_BYTES: usize = u8::MAX as usize;

/// Those of web servers, MySQL, Loguru and PostgreSQL. As words of a sentence, they are no levels.
const PUNCTUATED_MARKS: [(&str, LogLevel); 12] = [
    ("notice]", LogLevel::Info),
    ("crit]", LogLevel::Critical),
    ("alert]", LogLevel::Critical),
    ("emerg]", LogLevel::Fatal),
    ("Note]", LogLevel::Info),
    ("System]", LogLevel::Info),
    ("SUCCESS  |", LogLevel::Info),
    ("LOG:", LogLevel::Info),
    ("STATEMENT:", LogLevel::Info),
    ("DETAIL:", LogLevel::Info),
    ("HINT:", LogLevel::Info),
    ("CONTEXT:", LogLevel::Info),
];

/// Reads the `E0301 ` of Kubernetes' programs, the `<3>` of systemd's services, Log4j's `[10:00:00] [main/WARN]`, and the
/// like. A title masks most of these.
#[inline]
pub fn level_in_prefix(text: &str) -> Option<LogLevel> {
    match text.as_bytes() {
        [b'<', b'0'..=b'3', b'>', ..] => Some(LogLevel::Error),
        [b'<', b'4', b'>', ..] => Some(LogLevel::Warn),
        [b'<', b'5' | b'6', b'>', ..] => Some(LogLevel::Info),
        [b'<', b'7', b'>', ..] => Some(LogLevel::Debug),
        [b'[', _, _, b':', _, _, b':', _, _, b']', b' ', b'[', ..] => level_after_thread(text),
        [letter @ b'A'..=b'Z', b'0' | b'1', b'0'..=b'9', b'0'..=b'3', b'0'..=b'9', b' ', ..] => parse_letter(*letter),
        // Tornado
        [b'[', letter, b' ', b'0'..=b'9', ..] => parse_letter(*letter),
        // .NET
        [b'f', b'a', b'i', b'l', b':', b' ', ..] => Some(LogLevel::Error),
        [b'c', b'r', b'i', b't', b':', b' ', ..] => Some(LogLevel::Critical),
        _ => None,
    }
}

fn level_after_thread(text: &str) -> Option<LogLevel> {
    let (_, name) = text.split(']').nth(1)?.rsplit_once('/')?;
    LogLevel::parse(name, LevelUse::Class)
}

/// MongoDB's JSON has a letter in the field `s`.
pub(super) fn level_in_mongodb(line: &str) -> Option<LogLevel> {
    let (_, rest) = line.strip_prefix(r#"{"t":{"$date""#)?.split_once(r#""s":""#)?;
    parse_letter(rest.bytes().next()?)
}

fn parse_letter(letter: u8) -> Option<LogLevel> {
    match letter {
        b'D' => Some(LogLevel::Debug),
        b'I' => Some(LogLevel::Info),
        b'W' => Some(LogLevel::Warn),
        b'E' => Some(LogLevel::Error),
        b'C' => Some(LogLevel::Critical),
        b'F' => Some(LogLevel::Fatal),
        _ => None,
    }
}

/// Parses the value of a level field in a `line` of JSON. It can be a number of pino, Bunyan or Nextcloud.
#[inline]
pub fn level_of_json_value(value: &str, line: &str) -> Option<LogLevel> {
    use LogLevel::{Debug, Error, Fatal, Info, Trace, Warn};
    match value.as_bytes() {
        [tens @ b'1'..=b'6', b'0'] => Some([Trace, Debug, Info, Warn, Error, Fatal][usize::from(tens - b'1')]),
        // Programs disagree on which end of a small scale is the severe one.
        [digit @ b'0'..=b'4'] if line.starts_with(r#"{"reqId":""#) => {
            Some([Debug, Info, Warn, Error, Fatal][usize::from(digit - b'0')])
        }
        _ => LogLevel::parse(value, LevelUse::Field),
    }
}

/// Lists the texts with which [`level_of_mark`] can find one.
pub(super) fn list_marks() -> impl Iterator<Item = String> {
    let names = LogLevel::names_in(LevelUse::Class).map(|(name, _)| name.to_uppercase());
    names.chain(PUNCTUATED_MARKS.map(|(mark, _)| mark.to_owned()))
}

/// Reads a mark such as `WRN`, `shop.ERROR:` or `[crit]`, whose word is at a place in a line. It must be in the header,
/// which ends with the first pair, quote or path.
pub(super) fn level_of_mark(line: &str, place: Range<usize>) -> Option<LogLevel> {
    let before = &line[..place.start];
    let rest = &line[place.start..];
    let (word, after) = rest.split_at(place.len());
    let is_upper_case = !word.bytes().any(|byte| byte.is_ascii_lowercase());
    let is_bracketed = after.starts_with(']') && before.ends_with(['[', ':']);
    if !is_upper_case && !is_bracketed {
        return None;
    }
    if before.ends_with(|c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '/' | '\'' | '-')) {
        return None;
    }

    // The first byte rules out most marks.
    let mut marks = PUNCTUATED_MARKS.iter().filter(|(mark, _)| mark.as_bytes().first() == word.as_bytes().first());
    let level = match marks.find(|(mark, _)| rest.starts_with(mark)) {
        Some((_, level)) => *level,
        None if !is_upper_case || after.starts_with(['_', '=', '.', '-']) => return None,
        None => LogLevel::parse(word, LevelUse::Class)?,
    };
    is_header(before).then_some(level)
}

/// Returns an offset from which on [`level_of_mark`] finds none.
pub(super) fn find_header_end(line: &[u8]) -> usize {
    let head = &line[..line.len().min(MAX_HEADER_BYTES + 1)];
    memchr::memchr2(b'"', b'=', head).unwrap_or(head.len())
}

fn is_header(text: &str) -> bool {
    let bytes = text.as_bytes();
    let Some(first) = bytes.first() else { return true };
    if bytes.len() > MAX_HEADER_BYTES || memchr::memchr2(b'"', b'=', bytes).is_some() {
        return false;
    }

    // Without an early exit, the compiler uses vector instructions.
    let mut words = u8::from(first.is_ascii_alphabetic());
    let mut has_path = *first == b'/';
    for (previous, byte) in bytes.iter().zip(&bytes[1..]) {
        words += u8::from(byte.is_ascii_alphabetic() & !previous.is_ascii_alphabetic());
        has_path |= (*byte == b'/') & (*previous <= b' ');
    }
    usize::from(words) < MAX_HEADER_WORDS && !has_path
}
