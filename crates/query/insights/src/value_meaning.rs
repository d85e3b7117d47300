//! Tells the values that say what went wrong, or where, from those that only name one occurrence.

use std::net::{IpAddr, SocketAddr};

/// A value with so many hexadecimal digits in a row is an id, a hash or an address in memory.
const MIN_ID_DIGITS: usize = 6;
/// So is a word of this length that mixes digits with both cases.
const MIN_RANDOM_BYTES: usize = 12;
/// As long as `ORA-00942`.
const MAX_CODE_BYTES: usize = 9;
/// A longer number that no word calls a code is an id, a size or a duration.
const MAX_UNNAMED_DIGITS: usize = 3;
/// A word that ends in one of these is followed by a code.
const CODE_WORDS: [&str; 9] = ["status", "code", "errno", "error", "sqlstate", "signal", "exit", "http", "returned"];
/// These are followed by an id, even if it looks like a status.
const ID_WORDS: [&str; 13] = [
    "id", "pid", "number", "order", "invoice", "ticket", "user", "customer", "account", "job", "line", "row", "attempt",
];

/// Includes those of nginx and Cloudflare.
pub fn is_error_status(value: &str) -> bool {
    matches!(value.trim_end_matches('.').parse::<u16>(), Ok(400..=431 | 444 | 451 | 499..=511 | 520..=530))
}

pub fn is_id(value: &str) -> bool {
    value.split(|c: char| !c.is_ascii_hexdigit()).any(|digits| digits.len() >= MIN_ID_DIGITS)
        || value.split(|c: char| !c.is_ascii_alphanumeric()).any(is_random)
}

fn is_random(word: &str) -> bool {
    let count = |test: fn(&u8) -> bool| word.bytes().filter(test).count();
    let digit_runs = word.split(|c: char| !c.is_ascii_digit()).filter(|digits| !digits.is_empty()).count();
    word.len() >= MIN_RANDOM_BYTES
        && digit_runs > 1
        && count(u8::is_ascii_uppercase) > 0
        && count(u8::is_ascii_lowercase) > 0
}

/// Whether a value says what went wrong, even if it occurs once. `before` and `after` are the title around it.
pub fn is_code(before: &str, value: &str, after: &str) -> bool {
    // Loggers put the ids of processes and threads in brackets.
    if before.ends_with('[') || value.len() > MAX_CODE_BYTES || follows_id_word(before) {
        return false;
    }
    if is_error_status(value) || is_numbered_code(value) {
        return true;
    }
    let word = trim_punctuation(before);
    // At the start of a title, `error` is the level. MySQL writes `ERROR 1062 (23000)`.
    let is_level = word.trim_start_matches('[') == "error" && !after.starts_with(" (");
    !is_level && !is_id(value) && CODE_WORDS.iter().any(|code_word| word.ends_with(code_word))
}

/// Matches `E11000`.
fn is_numbered_code(value: &str) -> bool {
    value.strip_prefix('E').is_some_and(|digits| digits.len() > 3 && digits.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Whether a value tells causes apart if it repeats. A retried task repeats its id, its user and its timeout too.
pub fn may_be_cause(before: &str, value: &str) -> bool {
    if is_id(value) || follows_id_word(before) || (value.contains('@') && !value.ends_with(".service")) {
        return false;
    }
    if value.starts_with(|c: char| c.is_ascii_digit()) {
        let is_small_number = value.len() <= MAX_UNNAMED_DIGITS && value.bytes().all(|byte| byte.is_ascii_digit());
        return is_small_number || value.parse::<IpAddr>().is_ok() || value.parse::<SocketAddr>().is_ok();
    }
    !value.split('/').skip(1).any(|part| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Matches a host or a unit, but no time and no place in the code.
pub fn is_subject(value: &str) -> bool {
    let is_place =
        value.rsplit_once(':').is_some_and(|(file, _)| file.rsplit_once('.').is_some_and(|(_, end)| end.len() <= 2));
    value.starts_with(char::is_alphabetic) && !value.contains(' ') && !is_place
}

fn follows_id_word(before: &str) -> bool {
    let text = trim_punctuation(before);
    let word = text.rsplit(|c: char| !c.is_ascii_alphabetic()).next().unwrap_or_default();
    ID_WORDS.contains(&word)
}

fn trim_punctuation(before: &str) -> String {
    before.trim_end_matches([' ', ':', '=', '"', '\'', '(', '#']).to_ascii_lowercase()
}
