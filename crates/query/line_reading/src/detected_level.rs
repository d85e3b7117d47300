//! Gives the results of [`wire::discover`] sooner, by passing it only the text that can decide them.

use wire::discover;
use wire::levels::{LevelUse, LogLevel};
use wire::stack_trace_lines::begins_crash_report;

/// How the names of [`LevelUse::Word`] start. As a constant, the search for them compiles to vector instructions.
const WORD_STARTS: [[u8; 3]; 7] = [*b"inf", *b"err", *b"war", *b"deb", *b"tra", *b"cri", *b"fat"];
const BLOCK_BYTES: usize = 32;

/// The level of a line whose labels state none.
pub fn level_in_line(line: &str, fields: &[String]) -> Option<LogLevel> {
    let follows_field = |equals: usize| {
        let before = &line.as_bytes()[..equals];
        fields.iter().map(String::as_bytes).any(|field| before.last() == field.last() && before.ends_with(field))
    };
    if line.trim_start().starts_with('{') || memchr::memchr_iter(b'=', line.as_bytes()).any(follows_field) {
        return discover::level_in_line(line, fields);
    }
    level_in_text(line)
}

/// The level of a line whose labels and fields state none.
pub fn level_in_text(line: &str) -> Option<LogLevel> {
    if begins_crash_report(line) {
        return discover::level_in_text(line);
    }

    let bytes = line.as_bytes();
    let is_gap =
        |byte: u8| byte.is_ascii() && !byte.is_ascii_alphanumeric() && !matches!(byte, b'/' | b'-' | b'_' | b'.');
    for start in (0..bytes.len()).step_by(BLOCK_BYTES) {
        let marks = mark_word_starts(&bytes[start..]);
        if marks == [0; BLOCK_BYTES] {
            continue;
        }
        for at in memchr::memchr_iter(1, &marks).map(|offset| start + offset) {
            if (at == 0 || is_gap(bytes[at - 1])) && starts_with_level(&line[at..]) {
                // The detector looks at one byte before a word.
                return discover::level_in_text(&line[at.saturating_sub(1)..]);
            }
        }
    }
    None
}

/// Has a 1 wherever one of [`WORD_STARTS`] is in the first block of a text. Compiles to vector instructions.
#[inline(never)]
fn mark_word_starts(text: &[u8]) -> [u8; BLOCK_BYTES] {
    let mut padded = [0; BLOCK_BYTES + 2];
    let block: &[u8; BLOCK_BYTES + 2] = match text.first_chunk() {
        Some(block) => block,
        None => {
            padded[..text.len()].copy_from_slice(text);
            &padded
        }
    };

    let mut marks = [0; BLOCK_BYTES];
    for (at, mark) in marks.iter_mut().enumerate() {
        let has = |offset: usize, letter: u8| u8::from((block[at + offset] | 0x20) == letter);
        for [a, b, c] in &WORD_STARTS {
            *mark |= has(0, *a) & has(1, *b) & has(2, *c);
        }
    }
    marks
}

fn starts_with_level(text: &str) -> bool {
    let word = &text[..text.bytes().take_while(u8::is_ascii_alphanumeric).count()];
    LogLevel::parse(word, LevelUse::Word).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_word_of_the_table_is_found() {
        for (name, level) in LogLevel::names_in(LevelUse::Word) {
            assert_eq!(level_in_text(&format!("12:00 [{name}] text")), Some(level), "{name}");
        }
    }
}
