//! Gives the results of [`LevelDetector`] sooner, by passing it only the text that can decide them.

use wire::discover::LevelDetector;

const UNKNOWN: &str = "unknown";
/// The detector takes lines that start like this for errors, if no word has a level.
const TRACE_STARTS: [&str; 4] = ["Traceback ", "Exception ", "panic: ", "thread '"];

/// How the words that name a level start. A space stands for any ASCII byte that is not part of a word or path.
const WORD_STARTS: [&[u8; 4]; 7] = [b" inf", b" err", b" war", b" deb", b" tra", b" cri", b" fat"];

/// For a shift-or search: bit `8 * position + word` is clear if a byte fits that position of one of [`WORD_STARTS`].
const MISMATCHES: [u32; 256] = {
    let mut table = [u32::MAX; 256];
    let mut byte = 0u8;
    while byte < 128 {
        let is_in_word = byte.is_ascii_alphanumeric() || matches!(byte, b'/' | b'-' | b'_' | b'.');
        let folded = if is_in_word { byte.to_ascii_lowercase() } else { b' ' };
        let mut bit = 0;
        while bit < 32 {
            if bit % 8 < WORD_STARTS.len() && WORD_STARTS[bit % 8][bit / 8] == folded {
                table[byte as usize] &= !(1 << bit);
            }
            bit += 1;
        }
        byte += 1;
    }
    table
};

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

    let mut state = MISMATCHES[usize::from(b' ')];
    for (at, byte) in line.bytes().enumerate() {
        state = (state << 8) | MISMATCHES[usize::from(byte)];
        if state < 0xff00_0000 && starts_with_level(&line.as_bytes()[at - 2..]) {
            // The detector looks at one byte before a word.
            return run_detector(&line[at.saturating_sub(3)..], &[]);
        }
    }
    UNKNOWN
}

fn starts_with_level(text: &[u8]) -> bool {
    let word = &text[..text.iter().take_while(|byte| byte.is_ascii_alphanumeric()).count()];
    let names = ["info", "debug", "warn", "error", "warning", "err", "trace", "critical", "fatal"];
    names.iter().any(|name| word.eq_ignore_ascii_case(name.as_bytes()))
}
