//! Puts arbitrary text between the sound elements of a JSON array. No text may get lost, pieces must give the same
//! entries, valid JSON must be split into its elements, and the sound elements must stay entries of their own.

use serde_json::Value;
use wire::lines::{LineDecoder, LineOptions};

pub const SEEDS: &[&[u8]] = &[
    br#"{"n":1,"agent":"10" screen"}"#,
    br#"{"n":1,"path":"C:\"},{"n":2,"a":"x"}]"}"#,
    br#"{"n":1,"list":[{"a":1},{"a":2}"#,
    b"{\"n\":\n  [1, {}]}, 5, \"]\"",
];

const SOUND_ELEMENT: &str = r#"{"n":0}"#;
/// Longer lines could be truncated.
const MAX_INPUT_BYTES: usize = 1 << 19;

fn split(text: &str, piece_bytes: usize) -> Vec<String> {
    let mut options = LineOptions::default();
    options.set("detect", "arrays").expect("valid");
    let mut decoder = LineDecoder::new(options, 0);
    let mut entries = Vec::new();
    for piece in text.as_bytes().chunks(piece_bytes) {
        decoder.feed(piece, &mut entries);
    }
    decoder.finish(&mut entries);
    entries.into_iter().map(|entry| entry.line).collect()
}

fn without_separators(text: &str) -> String {
    text.replace(['[', ']', ',', ' ', '\n'], "")
}

pub fn run(data: &[u8]) {
    // The target `lines` covers encodings and control characters.
    let printable = data.iter().filter(|byte| matches!(byte, b' '..=b'~' | b'\n')).take(MAX_INPUT_BYTES);
    let middle: String = printable.map(|byte| char::from(*byte)).collect();
    let text = format!("[{SOUND_ELEMENT},{middle},{SOUND_ELEMENT}]");

    let lines = split(&text, usize::MAX);
    assert_eq!(split(&text, 1 + data.len() % 5), lines);
    assert_eq!(without_separators(&lines.concat()), without_separators(&text));
    assert_eq!(lines[0], SOUND_ELEMENT);
    // A bracket at the end of a line can close the array.
    if !middle.contains('\n') {
        assert_eq!(lines[lines.len() - 1], SOUND_ELEMENT);
    }
    if let Ok(values) = serde_json::from_str::<Vec<Value>>(&text) {
        let found: Vec<Value> = lines.iter().map(|line| serde_json::from_str(line).expect("an element")).collect();
        assert_eq!(found, values);
    }
}
