//! Tests reading, building and converting Loki pushes.

use super::*;
use encoding::protobuf::{put_bytes, put_uint};
use proptest::prelude::*;

type TestRow = (i64, String, Vec<(String, String)>);
type TestStreams = Vec<(String, Vec<TestRow>)>;

/// Encodes a push independently of `LokiPushBuilder`. `late_labels` writes the label text after the entries.
fn encode(push: &TestStreams, late_labels: bool) -> Vec<u8> {
    let mut body = Vec::new();
    for (labels, rows) in push {
        let mut stream = Vec::new();
        if !late_labels {
            put_bytes(&mut stream, 1, labels.as_bytes());
        }
        for (time, line, metadata) in rows {
            let mut stamp = Vec::new();
            let mut entry = Vec::new();
            put_uint(&mut stamp, 1, time.div_euclid(1_000_000_000) as u64);
            put_uint(&mut stamp, 2, time.rem_euclid(1_000_000_000) as u64);
            put_bytes(&mut entry, 1, &stamp);
            put_bytes(&mut entry, 2, line.as_bytes());
            for (name, value) in metadata {
                let mut pair = Vec::new();
                put_bytes(&mut pair, 1, name.as_bytes());
                put_bytes(&mut pair, 2, value.as_bytes());
                put_bytes(&mut entry, 3, &pair);
            }
            put_bytes(&mut stream, 2, &entry);
        }
        if late_labels {
            put_bytes(&mut stream, 1, labels.as_bytes());
        }
        put_uint(&mut stream, 3, 99);
        put_bytes(&mut body, 1, &stream);
    }
    body
}

fn decode(body: &[u8]) -> Result<TestStreams, DecodeError> {
    let row = |entry: Result<PushEntry<'_>, DecodeError>| {
        let entry = entry?;
        let metadata: Result<Vec<_>, _> = entry.metadata().map(|m| m.map(|(n, v)| (n.into(), v.into()))).collect();
        let metadata = metadata?;
        assert_eq!(entry.has_metadata(), !metadata.is_empty());
        Ok((entry.time, entry.line.to_owned(), metadata))
    };
    let stream = |stream: Result<PushStream<'_>, DecodeError>| {
        let stream = stream?;
        Ok((stream.labels.to_owned(), stream.entries().map(row).collect::<Result<_, DecodeError>>()?))
    };
    streams(body).map(stream).collect()
}

fn sample_push() -> TestStreams {
    vec![
        (
            r#"{app="web"}"#.into(),
            vec![
                (1_700_000_000_123_456_789, "GET /".into(), vec![("trace".into(), "abc".into())]),
                (-1, "before 1970".into(), vec![]),
            ],
        ),
        ("{}".into(), vec![]),
        ("".into(), vec![(0, "".into(), vec![])]),
    ]
}

#[test]
fn truncated_pushes_give_an_error_or_complete_streams() {
    let body = encode(&sample_push(), false);
    for len in 0..body.len() {
        match decode(&body[..len]) {
            Err(_) => {}
            Ok(push) => assert_eq!(push[..], sample_push()[..push.len()], "cut at {len}"),
        }
    }
}

#[test]
fn flipped_bits_do_not_panic() {
    let body = encode(&sample_push(), false);
    for at in 0..body.len() {
        for bit in 0..8 {
            let mut body = body.clone();
            body[at] ^= 1 << bit;
            let _ = decode(&body);
            let _ = sanitize(&body);
        }
    }
}

#[test]
fn an_error_is_the_last_item() {
    let mut body = encode(&sample_push(), false);
    body.extend([0x0b, 0x0a, 0]);
    let items: Vec<bool> = streams(&body).map(|s| s.is_ok()).collect();
    assert_eq!(items, [true, true, true, false]);
}

#[test]
fn invalid_pushes_are_refused() {
    let stream = |fields: &dyn Fn(&mut Vec<u8>)| {
        let mut stream = Vec::new();
        let mut body = Vec::new();
        fields(&mut stream);
        put_bytes(&mut body, 1, &stream);
        decode(&body).expect_err("refused").to_string()
    };
    let twice = stream(&|s| {
        put_bytes(s, 1, b"{}");
        put_bytes(s, 1, b"{a=\"1\"}");
    });
    assert!(twice.contains("two label texts"), "{twice}");
    assert!(stream(&|s| put_bytes(s, 1, b"\xff")).contains("UTF-8"));
    assert!(stream(&|s| put_bytes(s, 2, b"\x12\x01\xff")).contains("UTF-8"));
    assert!(stream(&|s| put_uint(s, 2, 1)).contains("wire type"));
}

#[test]
fn out_of_range_times_become_the_first_or_last() {
    for (seconds, want) in [(1_700_000_000_000, i64::MAX), (-1_700_000_000_000, i64::MIN)] {
        let mut stamp = Vec::new();
        let mut entry = Vec::new();
        let mut stream = Vec::new();
        let mut body = Vec::new();
        put_uint(&mut stamp, 1, seconds as u64);
        put_uint(&mut stamp, 2, 5);
        put_bytes(&mut entry, 1, &stamp);
        put_bytes(&mut stream, 2, &entry);
        put_bytes(&mut body, 1, &stream);
        let entry = streams(&body).flatten().flat_map(|stream| stream.entries().flatten().next()).next().expect("one");
        assert_eq!((entry.time, entry.seconds_out_of_range()), (want, Some(seconds)));
    }
}

#[test]
fn invalid_utf8_in_lines_and_metadata_is_replaced() {
    let mut entry = Vec::new();
    let mut stream = Vec::new();
    let mut body = Vec::new();
    put_bytes(&mut entry, 2, b"a\xffb");
    put_bytes(&mut entry, 3, b"\x0a\x01n\x12\x01\xfe");
    put_bytes(&mut stream, 1, b"{}");
    put_bytes(&mut stream, 2, &entry);
    put_bytes(&mut body, 1, &stream);
    let clean = decode(&sanitize(&body).expect("can be read")).expect("is clean");
    assert_eq!(clean, [("{}".into(), vec![(0, "a\u{fffd}b".into(), vec![("n".into(), "\u{fffd}".into())])])]);
}

#[test]
fn json_pushes_are_converted() {
    let check = |json: &str, want: TestStreams| {
        let push = from_json(json.as_bytes()).unwrap_or_else(|e| panic!("{json}: {e}"));
        assert_eq!((decode(&push.body), push.first_error), (Ok(want), None), "{json}");
    };
    let row = |time, line: &str| (time, line.to_owned(), vec![]);
    for empty in [r#"{"streams":[]}"#, r#"{"streams":null}"#, r#"{"strooms":[{}]}"#, "{}"] {
        check(empty, vec![]);
    }
    check(
        r#"{"streams": [{"stream": {"b": "2", "a": "1\"x"}, "values": [["12", "line\n"], ["-3", ""]]}]}"#,
        vec![(r#"{a="1\"x", b="2"}"#.into(), vec![row(12, "line\n"), row(-3, "")])],
    );
    check(
        r#"{"more": [1, {}], "streams": [{"values": [["1", "x", {"k": "v", "l": ""}]], "x": null, "stream": {}}]}"#,
        vec![("{}".into(), vec![(1, "x".into(), vec![("k".into(), "v".into()), ("l".into(), "".into())])])],
    );
    check(
        r#"{"streams":[{"stream":{"a":"b"},"values":[["1","x",null],["2","\ud83d\ude00"]]},{"stream":{"c":"d"}}]}"#,
        vec![(r#"{a="b"}"#.into(), vec![row(1, "x"), row(2, "😀")]), (r#"{c="d"}"#.into(), vec![])],
    );
    // Other values than strings are used as written, and null is ignored.
    check(
        r#"{"streams":[{"stream":{"a":1,"b":true,"c":null},"values":[["1",5,{"n":200,"b":false,"z":null,"o":{"x": [1]}}]]}]}"#,
        vec![(
            r#"{a="1", b="true"}"#.into(),
            vec![(
                1,
                "5".into(),
                [("n", "200"), ("b", "false"), ("o", r#"{"x": [1]}"#)].map(|(n, v)| (n.into(), v.into())).into(),
            )],
        )],
    );
    let push = from_json(b"{\"streams\":[{\"stream\":{},\"values\":[[\"1\",\"a\xffb\"]]}]}").expect("replaced");
    assert_eq!(decode(&push.body), Ok(vec![("{}".into(), vec![row(1, "a\u{fffd}b")])]));
}

#[test]
fn the_old_json_format_is_read() {
    let json = r#"{"streams": [{"labels": "{app=\"demo\", level='info'}", "entries": [
        {"ts": "2026-12-20T08:00:00.4335725+00:00", "line": "Logging initialized\r\n"},
        {"line": "second", "timestamp": "2026-12-20T09:00:00+01:00", "structuredMetadata": {"a": "b"}}]}]}"#;
    let push = from_json(json.as_bytes()).expect("reads");
    let second = 1_797_753_600_000_000_000;
    let rows = vec![
        (second + 433_572_500, "Logging initialized\r\n".to_owned(), vec![]),
        (second, "second".to_owned(), vec![("a".to_owned(), "b".to_owned())]),
    ];
    assert_eq!(decode(&push.body), Ok(vec![("{app=\"demo\", level='info'}".to_owned(), rows)]));
}

#[test]
fn json_errors_have_a_position() {
    let check = |json: &str, words: &[&str]| {
        let error = from_json(json.as_bytes()).expect_err(json).to_string();
        for word in words {
            assert!(error.contains(word), "{json}: {word:?} is not in {error:?}");
        }
    };
    check("", &["an object", "byte 0"]);
    check("[]", &["an object"]);
    check(r#"{"streams":[]} x"#, &["the end", "byte 15"]);
    check(r#"{"streams":{}}"#, &["\"streams\" is not an array"]);
    check(r#"{"streams":[{"stream":{}]}"#, &["',' or '}'", "byte 24"]);
    let whole = r#"{"streams":[{"stream":{},"values":[["1","x",{"a":"b"}]]}]}"#;
    (0..whole.len()).for_each(|len| assert!(from_json(&whole.as_bytes()[..len]).is_err(), "cut at {len}"));
}

#[test]
fn invalid_json_entries_do_not_affect_others() {
    let check = |bad: &str, words: &str| {
        let json = format!(r#"{{"streams":[{{"stream":{{}},"values":[["1","a"],{bad},["2","b"]]}}]}}"#);
        let push = from_json(json.as_bytes()).expect("reads");
        let rows = [(1, "a"), (2, "b")].map(|(time, line)| (time, line.to_owned(), vec![]));
        assert_eq!((decode(&push.body), push.refused), (Ok(vec![("{}".into(), rows.into())]), 1), "{bad}");
        let why = push.first_error.expect("a text");
        assert!(why.starts_with("streams[0].values[1]: ") && why.contains(words), "{bad}: {words:?} is not in {why:?}");
    };
    for bad in
        [r#""y""#, "3", "[]", r#"["1"]"#, r#"["1",null]"#, r#"["1","x",{},4]"#, r#"["1","x",[]]"#, r#"{"line":"x"}"#]
    {
        check(bad, "an entry is [");
    }
    check(r#"["yesterday","x"]"#, "\"yesterday\" is neither a time in Unix nanoseconds nor in RFC 3339");
    check(r#"["99999999999999999999","x"]"#, "99999999999999999999 is not a time in Unix nanoseconds");
    check(r#"["1700000000.123456789","x"]"#, "looks like seconds, but nanoseconds are expected");
    check("[1700000000123.5,\"x\"]", "looks like milliseconds");
    let push = from_json(br#"{"streams":[3,{"stream":{"a":"b"},"values":5},{"values":[["1","x"]]}]}"#).expect("reads");
    let labels = vec![(r#"{a="b"}"#.into(), vec![]), ("{}".into(), vec![(1, "x".into(), vec![])])];
    assert_eq!((decode(&push.body), push.refused), (Ok(labels), 2));
    assert_eq!(push.first_error.as_deref(), Some("streams[0] is not an object"));
}

#[test]
fn times_are_read_in_all_formats() {
    for (time, want) in [
        ("\"1700000000123456789\"", 1_700_000_000_123_456_789),
        ("1700000000123456789", 1_700_000_000_123_456_789),
        ("1.7e18", 1_700_000_000_000_000_000),
        ("\"-5\"", -5),
        ("\"1970-01-01T00:00:01.5Z\"", 1_500_000_000),
    ] {
        let json = format!(r#"{{"streams":[{{"stream":{{}},"values":[[{time},"x"]]}}]}}"#);
        let push = from_json(json.as_bytes()).expect("reads");
        assert_eq!(decode(&push.body).expect("reads")[0].1[0].0, want, "{time}: {:?}", push.first_error);
    }
}

#[test]
fn metadata_names_are_made_valid_for_logql() {
    let check = |sent: &[(&str, &str)], want: &[(&str, &str)]| {
        let mut builder = LokiPushBuilder::new();
        builder.begin_stream("{}").entry(1, "x", sent.iter().copied());
        let body = builder.finish();
        let entry = streams(&body).flatten().flat_map(|stream| stream.entries().flatten().next()).next().expect("one");
        let found = stored_metadata(&entry).expect("reads");
        assert_eq!(found.iter().map(|(n, v)| (n.as_str(), v.as_str())).collect::<Vec<_>>(), want);
    };
    check(&[("trace.id", "1"), ("http-method", "2")], &[("http_method", "2"), ("trace_id", "1")]);
    check(&[("1st", "a"), ("ü", "b"), ("", "c")], &[("_", "c;b"), ("key_1st", "a")]);
    check(&[("_x", "1"), ("__y", "2")], &[("__y", "2"), ("_x", "1")]);
    // Different names that become the same, in any order. If a name occurs twice, its last value is used.
    check(&[("a_b", "1"), ("a.b", "2"), ("a-b", "1"), ("a_b", "3")], &[("a_b", "1;2;3")]);
    check(&[("a.b", "1"), ("a_b", "1"), ("a b", "")], &[("a_b", "1")]);
}

fn any_pushes() -> impl Strategy<Value = TestStreams> {
    let pair = (".{0,5}", ".{0,5}");
    let row = (any::<i64>(), ".{0,40}", prop::collection::vec(pair, 0..3));
    // The lowest times cannot be encoded as whole seconds and positive nanoseconds.
    let row = row.prop_map(|(time, line, metadata)| (time.max(i64::MIN + 1_000_000_000), line, metadata));
    prop::collection::vec((".{0,20}", prop::collection::vec(row, 0..5)), 0..4)
}

proptest! {
    #[test]
    fn pushes_are_decoded_as_encoded(push in any_pushes(), late_labels: bool) {
        prop_assert_eq!(decode(&encode(&push, late_labels)), Ok(push));
    }

    #[test]
    fn built_and_copied_pushes_are_equal(push in any_pushes()) {
        let mut builder = LokiPushBuilder::new();
        let mut copy = LokiPushBuilder::new();
        for (labels, rows) in &push {
            builder.begin_stream(labels);
            for (time, line, metadata) in rows {
                builder.entry(*time, line, metadata.iter().map(|(n, v)| (n.as_str(), v.as_str())));
            }
        }
        let body = builder.finish();
        prop_assert_eq!(decode(&body), Ok(push.clone()));
        prop_assert_eq!(sanitize(&body), Ok(body.clone()));
        for (at, stream) in streams(&body).enumerate() {
            let stream = stream.expect("reads");
            if at % 2 == 0 {
                copy.copy_stream(&stream);
            } else {
                copy.begin_stream(stream.labels);
                for entry in stream.entries() {
                    copy.copy_entry(&entry.expect("reads"));
                }
            }
        }
        prop_assert_eq!(copy.finish(), body);
    }

    #[test]
    fn lines_are_truncated_at_character_boundaries(line: String, metadata in prop::collection::btree_map("[a-s]", ".", 0..3), most in 0usize..20) {
        let pairs = metadata.iter().map(|(n, v)| (n.as_str(), v.as_str()));
        let mut builder = LokiPushBuilder::new();
        builder.begin_stream("{a=\"b\"}").entry(7, &line, pairs.clone());
        let body = builder.finish();
        let entry = streams(&body).flatten().flat_map(|stream| stream.entries().flatten().next()).next().expect("one");
        let mut cut = LokiPushBuilder::new();
        cut.begin_stream("{a=\"b\"}").rewrite_entry(&entry, most).expect("reads");
        let cut = cut.finish();
        let entry = streams(&cut).flatten().flat_map(|stream| stream.entries().flatten().next()).next().expect("one");
        prop_assert!(line.starts_with(entry.line) && entry.line.len() <= most);
        prop_assert!(entry.line.len() + 4 > most.min(line.len()));
        let len = line.len().to_string();
        let cut = (line.len() > most).then_some((TRUNCATED_FROM, &*len));
        let want: Vec<(&str, &str)> = pairs.chain(cut).collect();
        prop_assert_eq!(entry.metadata().flatten().collect::<Vec<_>>(), want);
        prop_assert_eq!(entry.time, 7);
    }

    #[test]
    fn json_and_protobuf_give_the_same_rows(push in any_pushes(), wrong in any::<prop::sample::Index>()) {
        let streams = push.iter().map(|(label, rows)| {
            let row = |(time, line, metadata): &TestRow| {
                let metadata: serde_json::Map<_, _> = metadata.iter().map(|(n, v)| (n.clone(), v.clone().into())).collect();
                serde_json::json!([time.to_string(), line, metadata])
            };
            serde_json::json!({"stream": {"a": label}, "values": rows.iter().map(row).collect::<Vec<_>>()})
        });
        let json = serde_json::json!({"streams": streams.collect::<Vec<_>>()}).to_string();
        let read = decode(&from_json(json.as_bytes()).expect("reads").body).expect("reads");
        let plain = |push: &TestStreams| -> Vec<(i64, String)> {
            push.iter().flat_map(|(_, rows)| rows.iter().map(|(time, line, _)| (*time, line.clone()))).collect()
        };
        prop_assert_eq!(plain(&read), plain(&push));
        let mut bytes = json.into_bytes();
        let at = wrong.index(bytes.len());
        bytes[at] = bytes[at].wrapping_add(1);
        if let Ok(push) = from_json(&bytes) {
            prop_assert!(decode(&push.body).is_ok());
        }
    }

    #[test]
    fn arbitrary_bytes_do_not_panic(bytes: Vec<u8>) {
        let _ = decode(&bytes);
        let _ = sanitize(&bytes);
        if let Ok(push) = from_json(&bytes) {
            prop_assert!(decode(&push.body).is_ok());
        }
    }
}
