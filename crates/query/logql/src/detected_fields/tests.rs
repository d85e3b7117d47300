//! Detects the fields of JSON and logfmt lines.

use super::*;

fn stream_of(lines: &[&str]) -> StreamEntries {
    let labels = Labels::from_pairs([("trace_id", "x")]);
    let entry = |line: &&str| LogEntry {
        time_ns: 1,
        position: 0,
        line: (*line).to_owned(),
        structured_metadata: labels.clone(),
        parsed: Labels::empty(),
        empty_fields: Vec::new(),
    };
    StreamEntries { entries: lines.iter().map(entry).collect(), labels }
}

fn check(lines: &[&str], want: &[(&str, FieldType, usize, &[&str])]) {
    let mut found = detect_fields(&[stream_of(lines)], &LogqlOptions::default()).expect("fields");
    let metadata = found.remove("trace_id").expect("structured metadata");
    assert!(metadata.parsers.is_empty() && metadata.kind == FieldType::String);
    let found: Vec<_> = found.iter().map(|(n, f)| (&**n, f.kind, f.values.len(), f.parsers.clone())).collect();
    let want: Vec<_> = want.iter().map(|(n, k, c, p)| (*n, *k, *c, p.iter().copied().collect())).collect();
    assert_eq!(found, want, "{lines:?}");
}

#[test]
fn json_fields_have_a_path() {
    let stream = stream_of(&[r#"{"a": {"b-c": {"d": 1}}, "e": 2, "f": [3]}"#]);
    let found = detect_fields(&[stream], &LogqlOptions::default()).expect("fields");
    assert_eq!(
        (&found["a_b_c_d"].json_path[..], &found["e"].json_path[..]),
        (&["a", "b-c", "d"].map(String::from)[..], &["e".to_owned()][..])
    );
}

#[test]
fn fields_are_detected_by_parsers() {
    check(
        &[r#"{"status": 200, "took": "12ms", "ok": true}"#, r#"{"status": 404, "took": "1s", "ok": false}"#],
        &[
            ("ok", FieldType::Boolean, 2, &["json"]),
            ("status", FieldType::Int, 2, &["json"]),
            ("took", FieldType::Duration, 2, &["json"]),
        ],
    );
    check(
        &["size=10KB ratio=1 user=ann", "size=1MB ratio=0.5 user=7"],
        &[
            ("ratio", FieldType::Float, 2, &["logfmt"]),
            ("size", FieldType::Bytes, 2, &["logfmt"]),
            ("user", FieldType::String, 2, &["logfmt"]),
        ],
    );
    check(&["a=1", r#"{"a": 2}"#], &[("a", FieldType::Int, 2, &["json", "logfmt"])]);
    check(&["{broken", ""], &[]);
    check(&[r#"{"a": 1, "b": "cut"#], &[("a", FieldType::Int, 1, &["json"])]);
}

#[test]
fn only_what_a_filter_finds_is_offered() {
    check(&["trace_id=7 offset=1"], &[("trace_id_extracted", FieldType::Int, 1, &["logfmt"])]);
    check(&["a=5M b=-1KB"], &[("a", FieldType::String, 1, &["logfmt"]), ("b", FieldType::String, 1, &["logfmt"])]);

    let stream = stream_of(&[r#"{"a": {"b": 1}, "c": 1}"#, r#"{"a.b": 2, "trace_id": 1}"#, "[main] c=2"]);
    let found = detect_fields(&[stream], &LogqlOptions::default()).expect("fields");
    for name in ["a_b", "c", "trace_id_extracted"] {
        assert!(found[name].json_path.is_empty(), "{name}");
    }
}

#[test]
fn detected_fields_count_towards_the_memory_of_the_query() {
    let line = Vec::from_iter((0..2000).map(|number| format!("k{number}=1"))).join(" ");
    let options =
        LogqlOptions { memory: model::QueryMemory::with_limit(model::ByteSize(1 << 20)), ..LogqlOptions::default() };
    let error = detect_fields(&[stream_of(&[&line])], &options).expect_err("too many fields");
    assert!(error.to_string().contains("limits.query_memory"), "{error}");
}

#[test]
fn a_duration_can_have_several_units() {
    let types = ["250ms", "1m2.5s", "1h0m0s", "1m2x"].map(FieldType::detect);
    assert_eq!(types, [FieldType::Duration, FieldType::Duration, FieldType::Duration, FieldType::String]);
}
