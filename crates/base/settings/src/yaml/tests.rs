//! Spellings that mean the same, the places of errors, and the limits.

use super::*;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};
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
    free: serde_json::Value,
}

fn read_sample(text: &str) -> Result<Sample, YamlError> {
    parse_first(text, YamlLimits::FILE)?.deserialize()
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
        ("\u{feff}labels: {null: a}\ntext: !!str null", r#"{"labels": {"null": "a"}, "text": "null"}"#),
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
        assert_eq!(read_sample(yaml).expect(yaml), serde_json::from_str(json).expect(json), "{yaml}");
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
        ("text: *missing", "while parsing node, found unknown anchor", "line 1 column 7"),
        ("&a [*a]", "an anchor contains its own alias", "line 1 column 5"),
        ("a: 'hush\nb: 1", "unclosed quote", "line 1 column 4"),
        ("é: 1\nb: \0", "unexpected character", "line 2 column 4"),
        ("text: é\r\nitems:\r\n-\r\n- {text: é, flag: hush}", "items[1].flag", "line 4 column 19"),
        ("flag:\n  !tag |\n    hush", "flag: expected true or false", "line 2 column 3"),
        ("text: a\nflag: >\n\n  hush", "flag: expected true or false", "line 2 column 7"),
        ("free: {{ hush }}", "free: a key must be a text; is this a template", "line 1 column 8"),
        ("hush", "expected a mapping, found a text", ""),
    ] {
        let error = read_sample(yaml).expect_err(yaml).to_string();
        assert!(error.starts_with(start) && error.ends_with(end) && !error.contains("hush"), "{yaml}: {error}");
    }
}

fn to_json(text: &str) -> String {
    serde_json::to_string(&parse(text, YamlLimits::FILE).expect(text).to_value()).expect(text)
}

#[test]
fn numbers_differ_from_ids() {
    let numbers = "[0, -0, +1, -2, 0x1F, -0o17, 0b11, 1.5, .5, 1e3, 010.5, 18446744073709551615]";
    assert_eq!(to_json(numbers), "[0,0,1,-2,31,-15,3,1.5,0.5,1000.0,10.5,18446744073709551615]");
    assert_eq!(from_str::<Vec<f64>>("[.inf, -.Inf]").expect("numbers"), [f64::INFINITY, f64::NEG_INFINITY]);
    for text in ["007", "-007", "18446744073709551616", "0x", "0x-1", "+-1", "+", "1_000", "1e999", "-inf", "-.nan"] {
        assert_eq!(to_json(text), format!("{text:?}"));
    }
}

#[test]
fn values_are_written_in_order_and_without_null_fields() {
    let query = "a + ".repeat(50) + "b";
    let text = format!("z:\n- b: 1.5\n  a: []\n- null\nlines: |\n  one\n  two\nexpr: {query}\n");
    assert_eq!(to_string(&from_str::<YamlValue>(&format!("{text}empty: ~")).expect(&text)), text);
    assert_eq!(to_json("{a: 1, b: 2, a: 3}"), r#"{"a":3,"b":2}"#);
    assert!(from_str::<YamlValue>("{a: 1, a: 2}").is_err());
}

#[test]
fn an_alias_has_the_last_value_of_its_anchor() {
    for (text, want) in [
        ("[&a x, *a, &b y, *b]", "x x y y"),
        ("[&a x, *a, &a y, &b z, *a, *b]", "x x y z y z"),
        ("[é, &a '&a *a', &a y, &a-1 z, *a, *a-1] # &a", "é &a *a y z y z"),
    ] {
        assert_eq!(from_str::<Vec<String>>(text).expect(text).join(" "), want);
    }
    assert_eq!(to_json("[&a [&a x], *a]"), r#"[["x"],"x"]"#);
}

#[test]
fn forms_of_yaml_1_2_and_of_libyaml_are_read() {
    for (yaml, json) in [
        ("{a: [:9100, ::1], b: :80, c: ?x}", r#"{"a":[":9100","::1"],"b":":80","c":"?x"}"#),
        ("{a:[1], b: '[:x:]', c:}", r#"{"a":[1],"b":"[:x:]","c":null}"#),
        ("[&a.b x, &größe y, *a.b, *größe]", r#"["x","y","x","y"]"#),
        ("a: 1\r\n\t\t\r\n\t# note\r\nb:\r\n-\tx", r#"{"a":1,"b":["x"]}"#),
        ("a:\tb\t# note\nc: [\n\td\n]", r#"{"a":"b","c":["d"]}"#),
        ("a:\n  b: 'c\nd'\n  e: [\nf,\n]", r#"{"a":{"b":"c d","e":["f"]}}"#),
        ("a: |\n  no line break", r#"{"a":"no line break"}"#),
        ("a: 'b'#note\nc: [d]#note\ne: |#note\n  f#g\n", r#"{"a":"b","c":["d"],"e":"f#g\n"}"#),
        ("{a: -, b: [-]}", r#"{"a":"-","b":["-"]}"#),
        ("a:\n|\n b\nc: 'd'\u{2028}e: f\u{85}", r#"{"a":"b\n","c":"d","e":"f"}"#),
        ("a: |\n  b\n\t\n  c\nd:\n- {\n\t'e': [ # note\n\t\t'f'\n\t]}", r#"{"a":"b\n\nc\n","d":[{"e":["f"]}]}"#),
        ("a: &a b\n*a: c", r#"{"a":"b","b":"c"}"#),
        ("---\n\u{feff}# note\na: b\r\n\u{feff}c: d\u{feff}e", "{\"a\":\"b\",\"c\":\"d\u{feff}e\"}"),
        ("# \u{80}\na: \u{1b}[m\nb: '\u{1}' # \u{7}\nc: |\n  \u{8}", r#"{"a":"\u001b[m","b":"\u0001","c":"\b"}"#),
        ("a: \u{10ff01}", "{\"a\":\"\u{10ff01}\"}"),
    ] {
        assert_eq!(to_json(yaml), json);
        assert!(parse(yaml, YamlLimits::for_request(0)).is_ok(), "{yaml}");
    }
    for yaml in ["a:\n\tb: 1", "a:\n  b: [c]\n\td: 1", "a: b: c", "a: *.log", "a: 'b':c"] {
        assert!(parse(yaml, YamlLimits::FILE).is_err(), "{yaml}");
    }
}

#[test]
fn repeated_keys_have_both_lines() {
    for (text, want) in [
        ("limits:\n  shards: 1\ndata: x\nlimits:\n  max_tails: 2\n", Some(("limits", 1, 4))),
        ("# a\nlimits:\n  shards: 1\n\n  \"shards\": 2\n", Some(("limits.shards", 3, 5))),
        ("a:\n  b:\n    c: 1\n  d: 1\n  b: 2\n", Some(("a.b", 2, 5))),
        ("tenants:\n  a:\n    shards: 1\n  b:\n    shards: 1\n", None),
        ("list:\n  - url: a\n    queue: 1\n  - url: b\n    queue: 2\n", None),
        ("list:\n- url: a\n- url: b\n  url: c\n", Some(("list.url", 3, 4))),
        ("text: |\n  a: 1\n  a: 2\nother: >-\n  b: 1\n  b: 2\n", None),
        ("a: 1\n---\na: 2\n", None),
        ("a: {b: 1, b: 2}\n", Some(("a.b", 1, 1))),
        ("{a: 1, <<: {a: 2}}", None),
        ("", None),
    ] {
        let want =
            want.map(|(key, first, second)| YamlProblem::RepeatedKey { key: key.into(), first, second }.to_string());
        let found = parse_first(text, YamlLimits::FILE).expect(text).check_keys();
        assert_eq!(found.err().map(|error| error.to_string()), want, "{text}");
    }
}

#[test]
fn costly_texts_are_refused() {
    let keys: String = (0..2000).map(|n| format!("k{n},")).collect();
    for (text, words) in [
        ("[".repeat(200), "nests deeper"),
        (r#"["]","#.repeat(200), "nests deeper"),
        ("['}', ".repeat(200), "nests deeper"),
        ("[ # ]\n".repeat(200), "nests deeper"),
        ("[".repeat(100_000), "nests deeper"),
        ("[!<]> ".repeat(200), "nests deeper"),
        (format!("a: it's\nb: |\n  \"\nc: {}", "{a: ".repeat(200)), "nests deeper"),
        ("- ".repeat(128), ""),
        ("- ".repeat(129), "nests deeper"),
        ("? ".repeat(200), "nests deeper"),
        (format!("a: &a\n{0}x\nb:\n{0}*a", "- ".repeat(100)), "nests deeper"),
        (format!("%TAG ! {}\n--- [!a x]", "x".repeat(2000)), "directive"),
        ("- ''#\n".repeat(1000), "comments must be separated"),
        (format!("[{}]", "a,".repeat(50_000)), "keys and values"),
        (format!("{}{{{keys}}}{}", "{<<: ".repeat(50), "}".repeat(50)), "keys and values"),
        ("x".repeat(600_000), "its values have"),
        ("---\n".repeat(100_000), "keys and values"),
        (format!("[&a {}, {}]", "x".repeat(10_000), "*a,".repeat(200)), "aliases expanded"),
        (format!("[&a {}, {}]", "1".repeat(10_000), "*a,".repeat(200)), "aliases expanded"),
        (format!("[&a x, &a y, &b {}, {}]", "x".repeat(10_000), "*a,".repeat(200)), ""),
        (format!("a: '{0}'\nb: |\n  {0}\nc: x{0} # {0}", "[{".repeat(20_000)), ""),
        (format!("[{}]", "[],".repeat(200)), ""),
    ] {
        let error =
            parse_all(&text, YamlLimits::for_request(0)).err().map(|error| error.to_string()).unwrap_or_default();
        assert!(error.contains(words) && error.is_empty() == words.is_empty(), "{text:.40}: {error}");
    }
}

proptest! {
    #![proptest_config(Config { cases: 5000, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

    #[test]
    fn written_texts_are_read_back(
        text in "(a: |- |\n|\n  |\r\n|0x1F|007|1e3|null|True|on|---|[-+.:,?!#&*~%@|>1é\u{85}\u{2028}\u{1b}\\[\\]{}\"'\t \\\\]){0,8}",
    ) {
        let value = vec![BTreeMap::from([(text.clone(), vec![text.clone()]), ("key".to_owned(), Vec::new())])];
        let written = to_string(&value);
        let read = parse(&written, YamlLimits::FILE).expect(&written).to_value();
        prop_assert_eq!(serde_json::json!(read), serde_json::json!(value), "{}", written);
    }
}
