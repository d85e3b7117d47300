//! Tests that damage costs only its own element, and that valid arrays are split at their commas.

use super::WINDOW_BYTES;
use crate::lines::input_splitter::{InputSplitter, RawLine};
use crate::lines::{LineDecoder, LineOptions, NoticeKind, TextCharset};
use proptest::prelude::*;
use proptest::sample::Index;
use serde_json::{Value, json};

/// Returns each line and whether it is damaged. Small pieces must give the same.
fn split(text: &str) -> Vec<(String, bool)> {
    let [whole, in_pieces] = [usize::MAX, 1 + text.len() % 7].map(|piece_bytes| {
        let mut splitter = InputSplitter::new(TextCharset::Detect, true, usize::MAX);
        let mut lines = Vec::new();
        let mut each = |line: RawLine<'_>| {
            lines.push((String::from_utf8_lossy(line.bytes).into_owned(), line.is_damaged_json));
        };
        for piece in text.as_bytes().chunks(piece_bytes) {
            splitter.feed(piece, &mut each);
        }
        splitter.finish(&mut each);
        lines
    });
    assert!(whole == in_pieces, "the pieces change the result");
    whole
}

fn split_texts(text: &str) -> Vec<String> {
    split(text).into_iter().map(|(line, _)| line).collect()
}

#[test]
fn a_damaged_element_is_one_line() {
    for damaged in [
        r#"{"t":1,"a":"10" screen"}"#,
        r#"{"t":1,"a":"a "b" c""}"#,
        r#"{"t":1,"a":"C:\"}"#,
        r#"{"t":1,"a":"x"}"}"#,
        r#"{"t":1,"a":"x"}] y","b":2}"#,
        r#"{"t":1,"a":"x"{[ a[0][1]"}"#,
        r#"{"t":1,"a":"{"b":1}"}"#,
        r#"{"t":1,"a":"x"y","b":[{"c":1},{"c":2},{"c":3}],"d":{"t":1}}"#,
        r#"{"t":1,"b":[{"c":1},{"c":"x"y"},{"c":3}]}"#,
        r#"{"t":,"a":1}"#,
        r#"{"t":1}}"#,
        r#"{t":1}"#,
        r#"{"t":"cu"#,
        r#"{"t":1,"#,
        r#"{"t":{"a":1}"#,
        r#"{"t":[1,2"#,
        "{",
    ] {
        for sound in [r#"{"t":0}"#, r#"{"other":"]},{"}"#] {
            for separator in [",", ", ", ",\r\n  ", "\n"] {
                for elements in [[damaged, sound, sound], [sound, damaged, sound]] {
                    // Without commas between the elements, these could be read in two ways.
                    if separator == "\n" && damaged.ends_with(',') {
                        continue;
                    }
                    let text = format!("[{}]", elements.join(separator));
                    assert_eq!(split(&text), elements.map(|line| (line.to_owned(), line == damaged)), "{text}");
                }
            }
        }
    }
}

#[test]
fn text_after_damage_is_read() {
    for (text, want) in [
        ("[{'a':'x'y'},{'a':'z''}]\nplain, text\n", &["{'a':'x'y'}", "{'a':'z''}", "plain, text"][..]),
        ("[{'a':'x'y'}][{'b':1}]", &["{'a':'x'y'}", "{'b':1}"]),
        ("[{'a':'cu\n[{'b':1},{'b':2}]\n", &["{'a':'cu", "{'b':1}", "{'b':2}"]),
        ("[{'a':\n[{'b':1}]\n[{'b':2}]", &["{'a':", "{'b':1}", "{'b':2}"]),
        ("[{'a':1},\n[{'b':1},{'b':2}]\n", &["{'a':1}", "{'b':1}", "{'b':2}"]),
        ("[{'a':'cu{'a':1}]", &["{'a':'cu", "{'a':1}"]),
        ("[{'a':'cu\none line\nand another\n", &["{'a':'cu", "one line", "and another"]),
        ("[{'a':1}] said 'hi'\n[{'a':2}] left", &["{'a':1}", "said 'hi'", "[{'a':2}] left"]),
        ("[{main}] got {'a':1}", &["[{main}] got {'a':1}"]),
    ] {
        assert_eq!(split_texts(&text.replace('\'', "\"")).join("|"), want.join("|").replace('\'', "\""));
    }
}

#[test]
fn elements_can_be_longer_than_the_window() {
    let long = "x".repeat(WINDOW_BYTES);
    let sound = format!(r#"{{"t":"{}"}}"#, &long[..WINDOW_BYTES / 3]);
    for first in [
        format!(r#"{{"t":[{{"a":1}},{{"a":"{long}"}}]}}"#),
        format!(r#"{{"t":"{long}\"}}"#),
        format!(r#"{{"t":""{long}"}}"#),
        r#"{"t":[1"#.to_owned(),
    ] {
        let elements = [first.as_str(), &sound, &sound, &sound, &sound];
        assert!(split_texts(&format!("[{}]", elements.join(","))) == elements, "{first:.20}");
    }
}

/// In quadratic time, each of these would take many minutes.
#[test]
fn repeated_damage_takes_linear_time() {
    for unit in [r#"{"a":[1,"#, r#"[{"a":1},"#, r#"{"a":1}]x"#, "]x", "[", " ", "\"", r#",{""#] {
        assert!(!split(&format!(r#"[{{"a":1}},{}"#, unit.repeat(400_000 / unit.len()))).is_empty());
    }
}

#[test]
fn pauses_and_failures_release_held_elements() {
    let mut decoder = LineDecoder::new(LineOptions::default(), 0);
    let mut entries = Vec::new();
    for (piece, count) in [(r#"[{"a":1}"#, 1), (r#",{"a":"x"y"}]"#, 2), (r#"[{"a":[1,{"a":2},{"a":3}"#, 2)] {
        decoder.feed(piece.as_bytes(), &mut entries);
        decoder.flush(&mut entries);
        assert_eq!(entries.len(), count, "{piece}");
    }
    decoder.salvage(&mut entries);
    assert_eq!(entries.len(), 5);

    let notices = decoder.take_notices();
    let found = Vec::from_iter(notices.iter().map(|notice| (notice.kind, notice.lines, notice.first_line)));
    assert_eq!(found, [(NoticeKind::DamagedJson, 2, 2)]);
}

const PUNCTUATION: &str = r#"["\\\[\]{},: x]{0,6}"#;

fn any_json() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![Just(Value::Null), any::<i8>().prop_map(Value::from), PUNCTUATION.prop_map(Value::from)];
    leaf.prop_recursive(4, 16, 3, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            prop::collection::vec((PUNCTUATION, inner), 0..4).prop_map(Value::from_iter),
        ]
    })
}

/// Separators of arrays are no text.
fn without_separators(text: &str) -> String {
    text.replace(['[', ']', ',', ' '], "")
}

proptest! {
    #[test]
    fn valid_arrays_are_split_into_their_elements(mut values in prop::collection::vec(any_json(), 0..6), is_pretty: bool) {
        values.insert(0, json!({"x": 1}));
        let print = |value: &Value| if is_pretty { format!("{value:#}") } else { value.to_string() };
        let want = values.iter().map(|value| (print(value).lines().map(str::trim_start).collect::<String>(), false));
        prop_assert_eq!(split(&print(&json!(values))), Vec::from_iter(want));
    }

    #[test]
    fn damage_costs_only_its_element(drawn in prop::collection::vec((0..6, PUNCTUATION, any_json(), any::<Index>()), 1..12)) {
        let mut elements = Vec::new();
        let mut sound = Vec::new();
        for (number, (damage, text, value, place)) in drawn.iter().enumerate() {
            let mut element = format!(r#"{{"n":{number},"value":{value},"agent":"?"}}"#);
            match damage {
                0 => element = element.replace('?', text),
                1 => element.truncate(1 + place.index(element.len() - 1)),
                2 => element.insert_str(2 + place.index(element.len() - 2), text),
                _ => sound.push(element.clone()),
            }
            elements.push(element);
        }

        let text = format!("[{}]", elements.join(","));
        let mut lines = split_texts(&text);
        prop_assert_eq!(without_separators(&lines.concat()), without_separators(&text));
        lines.retain(|line| sound.contains(line));
        prop_assert_eq!(lines, sound, "{}", text);
    }
}
