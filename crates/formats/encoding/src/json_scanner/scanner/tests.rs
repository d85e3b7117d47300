//! Values, errors and random input.

use super::*;
use proptest::prelude::*;
use serde_json::Value;

/// Reads an array of one element and returns the element as text.
fn text(json: &[u8]) -> JsonResult<String> {
    let mut scanner = JsonScanner::new(json);
    let mut found = String::new();
    scanner.read_array(|scanner| scanner.read_text().map(|text| found = text.into_owned()))?;
    scanner.expect_end().map(|()| found)
}

#[test]
fn values_are_read_as_text() {
    for (json, want) in [
        (&br#"["a\"\\\/\b\f\n\r\tb"]"#[..], "a\"\\/\u{8}\u{c}\n\r\tb"),
        (br#" [ "\u00e4\ud83d\ude00" ] "#, "ä😀"),
        (br#"["\ud83d!\ude00"]"#, "\u{fffd}!\u{fffd}"),
        (b"[\"a\xff\tb\nc\"]", "a\u{fffd}\tb\nc"),
        (b"[\"\\n\xff\"]", "\n\u{fffd}"),
        (b"[12345678901234567890.10]", "12345678901234567890.10"),
        (b"[-1e3]", "-1e3"),
        (b"[true]", "true"),
        (b"[NaN]", "NaN"),
        (br#"[{"a": [1, "]"]}]"#, r#"{"a": [1, "]"]}"#),
        (b"[]", ""),
    ] {
        assert_eq!(text(json).as_deref(), Ok(want), "{}", String::from_utf8_lossy(json));
    }
}

#[test]
fn errors_have_a_position() {
    for (json, want) in [
        ("", "an array is expected at byte 0"),
        ("{}", "an array is expected at byte 0"),
        ("[1 2]", "',' or ']' is expected at byte 3"),
        ("[1,]", "a value is expected at byte 3"),
        ("[x]", "a value is expected at byte 1"),
        ("[1] 2", "the end is expected at byte 4"),
        ("[\"a]", "a closing quote is expected at byte 4"),
        (r#"["\q"]"#, "one of JSON's escapes is expected at byte 2"),
        (r#"["\u12"]"#, "\\u with four hexadecimal digits is expected at byte 2"),
        ("[{a:1}]", "a name in quotes is expected at byte 2"),
        ("[{\"a\" 1}]", "':' is expected at byte 6"),
        ("[{\"a\":1", "',' or '}' is expected at byte 7"),
    ] {
        assert_eq!(text(json.as_bytes()).map_err(|error| error.to_string()), Err(want.to_owned()), "{json}");
    }
    assert!(text("[".repeat(100_000).as_bytes()).is_err_and(|error| error.to_string().contains("fewer levels")));
}

#[test]
fn raw_reading_leaves_contents_unchecked() {
    let json = r#"{"a\q": [1 x "]"}, "b":{ } }"#;
    let mut scanner = JsonScanner::new(json.as_bytes());
    let mut found = Vec::new();
    let read = scanner.read_raw_object(|scanner, name| {
        found.push((&json[name.range], name.has_escapes, &json[scanner.skip_nested()?]));
        Ok(())
    });
    assert_eq!(read, Ok(()));
    assert_eq!(found, [(r"a\q", true, r#"[1 x "]"}"#), ("b", false, "{ }")]);
}

fn values() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        any::<i64>().prop_map(Value::from),
        any::<f64>().prop_map(Value::from),
        any::<String>().prop_map(Value::from),
    ];
    leaf.prop_recursive(5, 40, 5, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..5).prop_map(Value::from),
            prop::collection::btree_map(any::<String>(), inner, 0..5)
                .prop_map(|map| Value::Object(map.into_iter().collect())),
        ]
    })
}

proptest! {
    #[test]
    fn valid_json_is_read(value in values(), pretty: bool, cut in any::<prop::sample::Index>()) {
        let written = if pretty { format!("{value:#}") } else { value.to_string() };
        let json = format!("[{written}]");
        let want = value.as_str().map_or(written, str::to_owned);
        prop_assert_eq!(text(json.as_bytes()), Ok(want));
        prop_assert!(text(&json.as_bytes()[..cut.index(json.len())]).is_err());
    }

    #[test]
    fn arbitrary_bytes_do_not_panic(bytes: Vec<u8>) {
        let _ = text(&bytes);
        let _ = JsonScanner::new(&bytes).skip_value();
    }
}
