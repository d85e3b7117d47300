//! Parses arbitrary text as the labels of a stream. Parsed labels must be the same after formatting and parsing them
//! again.

use model::quote;
use wire::loki::parse_labels;

pub const SEEDS: &[&[u8]] = &[br#"{a="b", c="d\n"}"#];

pub fn run(data: &[u8]) {
    let Ok(raw) = str::from_utf8(data) else { return };
    let Ok(labels) = parse_labels(raw) else { return };
    let mut text = String::from("{");
    for (name, value) in &labels {
        text.push_str(name);
        text.push('=');
        quote(&mut text, value);
        text.push(',');
    }
    text.push('}');
    assert_eq!(parse_labels(&text), Ok(labels));
}
