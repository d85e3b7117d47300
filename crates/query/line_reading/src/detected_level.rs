//! Gives the results of [`LevelDetector`] sooner, by passing it only the text that can decide them.

use wire::discover::LevelDetector;

const UNKNOWN: &str = "unknown";
/// The detector takes lines that start like this for errors, if no word has a level.
const TRACE_STARTS: [&str; 4] = ["Traceback ", "Exception ", "panic: ", "thread '"];

/// How the words that name a level start.
const WORD_STARTS: [[u8; 3]; 7] = [*b"inf", *b"err", *b"war", *b"deb", *b"tra", *b"cri", *b"fat"];
const BLOCK_BYTES: usize = 32;

fn known_level(level: &str) -> Option<&'static str> {
    ["info", "debug", "warn", "error", "trace", "critical", "fatal"].into_iter().find(|known| *known == level)
}

fn run_detector(line: &str, fields: &[String]) -> &'static str {
    LevelDetector::new(fields).detect(line).and_then(known_level).unwrap_or(UNKNOWN)
}

/// Whether the labels that a detector has seen decide its result, whatever the line is.
pub fn is_decided(detector: &LevelDetector<'_>) -> bool {
    // A label may have the value `unknown`.
    detector.detect("") != Some(UNKNOWN) || detector.detect("err") == Some(UNKNOWN)
}

/// The level that the value of one of `fields` names.
pub fn level_of_value(value: &str, fields: &[String]) -> Option<&'static str> {
    known_level(value).or_else(|| {
        let mut detector = LevelDetector::new(fields);
        detector.add_field(fields.first()?, value);
        detector.detect("").and_then(known_level)
    })
}

/// The level of a line whose labels state none.
pub fn level_in_line(line: &str, fields: &[String]) -> &'static str {
    let follows_field = |equals: usize| {
        let before = &line.as_bytes()[..equals];
        fields.iter().map(String::as_bytes).any(|field| before.last() == field.last() && before.ends_with(field))
    };
    if line.trim_start().starts_with('{') || memchr::memchr_iter(b'=', line.as_bytes()).any(follows_field) {
        return run_detector(line, fields);
    }
    level_in_words(line)
}

/// The level of a line whose labels and fields state none.
pub fn level_in_words(line: &str) -> &'static str {
    if TRACE_STARTS.iter().any(|start| line.starts_with(start)) {
        return run_detector(line, &[]);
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
            if (at == 0 || is_gap(bytes[at - 1])) && starts_with_level(&bytes[at..]) {
                // The detector looks at one byte before a word.
                return run_detector(&line[at.saturating_sub(1)..], &[]);
            }
        }
    }
    UNKNOWN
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

fn starts_with_level(text: &[u8]) -> bool {
    let word = &text[..text.iter().take_while(|byte| byte.is_ascii_alphanumeric()).count()];
    let names = ["info", "debug", "warn", "error", "warning", "err", "trace", "critical", "fatal"];
    names.iter().any(|name| word.eq_ignore_ascii_case(name.as_bytes()))
}
