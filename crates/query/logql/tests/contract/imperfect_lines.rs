//! Lines that are truncated, lack a field or have another format: which lines count, with which labels, and which make
//! a query fail.

use crate::memory::Memory;
use eval::source::LogDirection;
use eval::value::{QueryValue, SampleValue};
use ouro_logql::{LogqlOptions, evaluate_instant, parse, select_entries};
use std::collections::BTreeMap;

const SECOND: i64 = 1_000_000_000;

/// Returns a stream `{app="a"}` with one line per second.
fn source(lines: &[&str]) -> Memory {
    let stream = BTreeMap::from([("app".to_owned(), "a".to_owned())]);
    let mut memory = Memory::default();
    (1..).zip(lines).for_each(|(at, line)| memory.push(&stream, at * SECOND, line, &BTreeMap::new()));
    memory
}

/// Checks the result of an instant query over all lines. `@` in the query stands for the selector.
fn check(lines: &[&str], query: &str, want: &[&str]) {
    let query = query.replace('@', r#"{app="a"}"#);
    let expr = parse(&query).unwrap_or_else(|e| panic!("{query}: {e}"));
    let got: Vec<String> = match evaluate_instant(&source(lines), &expr, 60 * SECOND, &LogqlOptions::default()) {
        Ok(QueryValue::Vector(samples)) => samples
            .iter()
            .map(|sample| match sample.value {
                SampleValue::Float(value) => format!("{} {value}", sample.labels),
                SampleValue::Histogram(_) => panic!("logs have no histograms"),
            })
            .collect(),
        Ok(other) => panic!("{query}: {other:?}"),
        Err(error) => vec![error.to_string().split(" for series").next().unwrap_or_default().to_owned()],
    };
    assert_eq!(got, want, "{query}");
}

const JSON_ERROR: &str = "pipeline error: 'JSONParserErr'";

#[test]
fn unused_parsers_cannot_fail() {
    let lines = [r#"{"code":200}"#, "started", r#"{"code":5"#];
    check(&lines, "sum(count_over_time(@ | json [1m]))", &["{} 3"]);
    check(&lines, "sum(bytes_over_time(@ | logfmt --strict [1m]))", &["{} 28"]);
    check(&lines, r#"sum(count_over_time(@ | json |= "start" | drop code [1m]))"#, &["{} 1"]);
    check(&lines, "sum(count_over_time(@ | json | line_format `{{.code}}` [1m]))", &["{} 3"]);
    check(&lines, "absent_over_time(@ | json [1m])", &[]);
    check(&lines, "count_over_time(@ | json [1m])", &[JSON_ERROR]);
    check(&lines, "sum by (code) (count_over_time(@ | json [1m]))", &[JSON_ERROR]);
    check(&lines, "sum by (app) (count_over_time(@ | json [1m]))", &[JSON_ERROR]);
    check(&lines, "sum(count_over_time(@ | json | code=`200` [1m]))", &["{} 1"]);
    check(&lines, "sum(count_over_time(@ | json | code!=`200` [1m]))", &[JSON_ERROR]);
}

#[test]
fn parsers_stop_after_the_last_needed_label() {
    let lines = [r#"{"level":"warn","text":"disk 91% f"#, r#"{"level":"warn"}"#, r#"{"level":"crit","took":4,"text":"#];
    check(&lines, "sum by (level) (count_over_time(@ | json [1m]))", &[r#"{level="crit"} 1"#, r#"{level="warn"} 2"#]);
    check(&lines, "sum(count_over_time(@ | json | level=`crit` [1m]))", &["{} 1"]);
    check(&lines, "max_over_time(@ | json | unwrap took [1m]) by ()", &["{} 4"]);
    check(&lines, "sum by (text) (count_over_time(@ | json [1m]))", &[JSON_ERROR]);
}

#[test]
fn paths_are_found_before_the_truncation() {
    let lines = [r#"{"zone":"eu","hits":21,"text":"and th"#, r#"{"zone":"us","hits":30}"#];
    check(&lines, "sum(sum_over_time(@ | json h=`hits` | unwrap h [1m]))", &["{} 51"]);
    check(&lines, "count_over_time(@ | json z=`zone` [1m])", &[r#"{app="a", z="eu"} 1"#, r#"{app="a", z="us"} 1"#]);
    check(&lines, "count_over_time(@ | json t=`text` [1m])", &[JSON_ERROR]);
}

#[test]
fn errors_are_counted_if_a_sum_groups_by_them() {
    let lines = [r#"{"id":1}"#, "boot", "halt"];
    check(
        &lines,
        "sum by (__error__) (count_over_time(@ | json | __error__!=`` [1m]))",
        &[r#"{__error__="JSONParserErr"} 2"#],
    );
    check(&lines, "sum(count_over_time(@ | json | __error__=`JSONParserErr` [1m]))", &["{} 2"]);
    check(&lines, "sum by (__error__) (count_over_time(@ | json [1m]))", &["{} 1", r#"{__error__="JSONParserErr"} 2"#]);
    check(&lines, "count_over_time(@ | json | __error__!=`` [1m])", &[JSON_ERROR]);
    check(
        &lines,
        "sum(count_over_time(@ | json | __error__=`` | id > 1s [1m]))",
        &["pipeline error: 'LabelFilterErr'"],
    );
}

#[test]
fn fields_without_a_value_have_no_sample() {
    let lines = [r#"{"secs":4}"#, r#"{"job":"scan"}"#, r#"{"secs":null}"#, r#"{"secs":""}"#, r#"{"secs":"9"}"#];
    check(&lines, "sum(sum_over_time(@ | json s=`secs` | unwrap s [1m]))", &["{} 13"]);
    check(&lines, "sum(sum_over_time(@ | json | unwrap secs [1m]))", &["{} 13"]);
    let lines = ["done in 6s", "done", "done in 8s"];
    check(&lines, "max_over_time(@ | regexp `done( in (?P<t>\\d+)s)?` | unwrap t [1m]) by (app)", &[r#"{app="a"} 8"#]);
}

#[test]
fn an_empty_line_fails_only_in_plain_json() {
    let lines = [r#"{"id":1}"#, ""];
    check(&lines, "sum(count_over_time(@ | json | __error__=`` [1m]))", &["{} 1"]);
    for parser in ["json id", "unpack"] {
        check(&lines, &format!("sum(count_over_time(@ | {parser} | __error__=`` [1m]))"), &["{} 2"]);
    }
}

#[test]
fn a_truncated_value_at_a_path_has_error_details() {
    let query = "sum(count_over_time(@ | json text | __error_details__=~`Value is string.*` [1m]))";
    check(&[r#"{"text":"and th"#], query, &["{} 1"]);
}

#[test]
fn error_details_name_a_template_as_loki_does() {
    let stages = "label_format x=`{{duration .missing}}` | __error_details__=~`template: label:1:.*` | drop __error__";
    check(&["a"], &format!("sum(count_over_time(@ | {stages} [1m]))"), &["{} 1"]);
}

#[test]
fn a_single_counter_sample_has_rate_zero() {
    check(&["total=40"], "rate_counter(@ | logfmt | unwrap total [1m])", &[r#"{app="a"} 0"#]);
}

#[test]
fn lines_are_filtered_after_an_error_too() {
    let lines = ["took=90ms", "took=2s", "took=nope"];
    let expr = parse(r#"{app="a"} | json | logfmt | took > 500ms"#).expect("a query");
    let found =
        select_entries(&source(&lines), &expr, 0, 60 * SECOND, 9, LogDirection::Forward, &LogqlOptions::default())
            .expect("lines");
    let mut found: Vec<_> = found.iter().flat_map(|stream| &stream.entries).collect();
    found.sort_by_key(|entry| entry.time_ns);
    let errors: Vec<_> = found.iter().map(|entry| (entry.line.as_str(), entry.parsed.value("__error__"))).collect();
    assert_eq!(errors, [("took=2s", "JSONParserErr"), ("took=nope", "JSONParserErr")]);
}

#[test]
fn empty_fields_are_returned() {
    let expr = parse(r#"{app="a"} | json"#).expect("a query");
    let lines = [r#"{"referer":"","path":"/","":"x"}"#];
    let found =
        select_entries(&source(&lines), &expr, 0, 60 * SECOND, 9, LogDirection::Forward, &LogqlOptions::default())
            .expect("lines");
    let entry = &found[0].entries[0];
    assert_eq!(
        (entry.parsed.to_string().as_str(), &entry.empty_fields[..]),
        (r#"{path="/"}"#, &["referer".to_owned()][..])
    );
}

#[test]
fn stages_cannot_multiply_a_line_without_bound() {
    let errors = |stages: String| {
        let long = r#"label_format a=`{{repeat 1000000 "x"}}`"#;
        format!(r#"sum(count_over_time(@ | {long} | {stages} [1m]))"#)
    };
    let copies = |write: fn(usize) -> String| (0..20).map(write).collect::<Vec<_>>().join(",");
    let template_error = ["pipeline error: 'TemplateFormatErr'"];
    check(&["a"], &errors(format!("line_format `{}` != `y`", "{{.a}}".repeat(20))), &template_error);
    check(&["a"], &errors(r#"line_format `{{regexReplaceAll "" "123" .a}}` != `y`"#.into()), &template_error);
    check(&["a"], &errors(format!("label_format {}", copies(|n| format!("b{n}=`{{{{.a}}}}`")))), &template_error);
    let renamed = format!("label_format {}", copies(|n| format!("c{}=c{n}", n + 1)).replace("c0", "a"));
    check(&["a"], &errors(renamed), &["pipeline error: 'LabelSizeErr'"]);
    let error = parse(&format!(r#"{{a="b"}} | json {}"#, copies(|n| format!("b{n}=`a`")))).expect_err("too many");
    assert!(error.to_string().contains("the same path"), "{error}");
}

#[test]
fn all_regular_expressions_of_a_query_have_one_limit() {
    for stage in ["| a=~`@`", "|~ `@`", "| regexp `(?P<a>@)`", "| drop a=~`@`"] {
        let stages: String = (0..20).map(|n| stage.replace('@', &format!("[ab]{{{}}}", 9000 + n))).collect();
        let error = parse(&format!(r#"{{a="b"}} {stages}"#)).expect_err(stage);
        assert!(error.to_string().contains("of one request is 8 MiB"), "{error}");
    }
}
