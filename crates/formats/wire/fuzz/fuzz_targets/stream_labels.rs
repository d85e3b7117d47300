//! Parses arbitrary text as the labels of a stream. Parsed labels must be the same after formatting and parsing them
//! again.
#![no_main]

use libfuzzer_sys::fuzz_target;
use model::quote;
use wire::loki::parse_labels;

fuzz_target!(|raw: &str| {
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
});
