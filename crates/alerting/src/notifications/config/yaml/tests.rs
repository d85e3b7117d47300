//! Spellings that mean the same, and the places of errors.

use super::*;
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Sample {
    flag: bool,
    count: u32,
    name: String,
    text: String,
    optional: Option<String>,
    labels: BTreeMap<String, String>,
    items: Vec<Sample>,
    receivers: Vec<Sample>,
    free: serde_json::Value,
}

#[test]
fn scalars_take_the_types_of_their_fields() {
    for (yaml, json) in [
        ("", "{}"),
        ("# only a comment", "{}"),
        ("{flag: ~, count: null, text: Null, optional: , labels: ~, items: null}", "{}"),
        ("{items: [~], labels: {a: ~}}", r#"{"items": [{}], "labels": {"a": ""}}"#),
        ("items: [flag: yes, flag: ON, flag: True]", r#"{"items": [{"flag": true}, {"flag": true}, {"flag": true}]}"#),
        ("items: [flag: no, flag: Off, flag: N]", r#"{"items": [{}, {}, {}]}"#),
        ("items: [count: 0x10, count: 1e1, count: 1_0]", r#"{"items": [{"count": 16}, {"count": 10}, {"count": 10}]}"#),
        ("{text: 012345, optional: 'null', name: null}", r#"{"text": "012345", "optional": "null"}"#),
        ("receivers: [name: null, name: NULL]", r#"{"receivers": [{"name": "null"}, {"name": "NULL"}]}"#),
        ("free: [1.10, 0x1F, -2]", r#"{"free": ["1.10", "0x1F", -2]}"#),
        ("labels: {500: 1.10, on: True, <<: {a: 0x1F}}", r#"{"labels": {"500": "1.10", "on": "True", "a": "0x1F"}}"#),
        ("text: 123456789012345678901234567890", r#"{"text": "123456789012345678901234567890"}"#),
        ("free: [1, '1', 1.5, true, ~, {a: b}]", r#"{"free": [1, "1", 1.5, true, null, {"a": "b"}]}"#),
        ("text: !vault x", r#"{"text": "x"}"#),
        ("text: |\r\n  a\r\n  b\r\n", r#"{"text": "a\nb\n"}"#),
        ("---\ntext: first\n---\nother: document", r#"{"text": "first"}"#),
        (
            "items: [&a {text: a, count: 1}, &b {<<: *a, text: b}, {<<: [*b, *a], <<: {flag: on}}]",
            r#"{"items": [{"text": "a", "count": 1}, {"text": "b", "count": 1}, {"text": "b", "count": 1, "flag": true}]}"#,
        ),
    ] {
        assert_eq!(parse::<Sample>(yaml).expect(yaml), serde_json::from_str(json).expect(json), "{yaml}");
    }
}

#[test]
fn errors_have_key_and_line() {
    for (yaml, start, end) in [
        ("text: a\nflag: hush", "flag: expected true or false, found a text", "line 2 column 7"),
        ("items:\n- &a {text: a}\n- <<: *a\n  colour: ~", "items[1]: unknown field `colour`", "line 4 column 3"),
        ("items:\n- <<:\n    count: -1", "items[0].count: invalid value", "line 3 column 12"),
        ("text: !tag a\nitems: hush", "items: expected a list, found a text", "line 2 column 8"),
        ("labels:\n  a: [hush]", "labels.a: expected a text, found a list", "line 2 column 6"),
        ("items:\n- {text: a, text: b}", "items[0]: duplicate field `text`", "line 2 column 3"),
        ("text: a\n<<: hush", "`<<` needs a mapping", "line 2 column 5"),
        ("text: *missing", "unknown anchor", "line 1 column 7"),
        ("&a [*a]", "recursion limit", ""),
        ("hush", "expected a mapping, found a text", ""),
    ] {
        let error = parse::<Sample>(yaml).expect_err(yaml).to_string();
        assert!(error.starts_with(start) && error.ends_with(end) && !error.contains("hush"), "{yaml}: {error}");
    }
}
