//! Runs the tables in `tests/tables`. Their results follow from the documentation of LogQL.
//!
//! | Keyword | Meaning |
//! |---|---|
//! | `stream a=b,c=d` | replaces all streams by one with lines at 10 s, 20 s and so on |
//! | `and_stream a=b` | adds such a stream |
//! | `lines` | the lines of a log query |
//! | `labels` | the labels of these lines, except `app` and `__error_details__` |
//! | `instant`, `ordered`, `error` | a metric query at 60 s. `error` also takes a log query |
//! | `range` | a metric query from 0 to 60 s, with a step of 20 s |
//!
//! In a stream, `_` stands for no line, `␛` for the escape character, and the prefix `@a=b ` for structured metadata.

#[path = "../../../../eval/tests/tables/format.rs"]
mod format;

use crate::memory::Memory;
use crate::queries::SECOND;
use eval::source::LogDirection;
use eval::value::{QueryValue, SampleValue};
use format::{TableEntry, check_table};
use ouro_logql::{LogqlError, LogqlOptions, evaluate_instant, evaluate_range, parse, select_entries};
use std::collections::BTreeMap;

const END: i64 = 60 * SECOND;

fn parse_labels(text: &str) -> BTreeMap<String, String> {
    let pairs = text.split(',').filter_map(|pair| pair.split_once('='));
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

fn add_stream(source: &mut Memory, entry: &TableEntry) {
    let labels = parse_labels(&entry.argument);
    for (number, text) in (1..).zip(&entry.lines).filter(|(_, text)| *text != "_") {
        let (metadata, line) = text.strip_prefix('@').and_then(|rest| rest.split_once(' ')).unwrap_or(("", text));
        source.push(&labels, number * 10 * SECOND, &line.replace('␛', "\u{1b}"), &parse_labels(metadata));
    }
}

/// Rounds to six digits.
fn format_number(value: f64) -> String {
    format!("{value:.5e}").parse::<f64>().expect("a number").to_string()
}

fn format_value(value: &QueryValue) -> Vec<String> {
    let format_points = |points: &[(i64, f64)]| {
        let points = points.iter().map(|(millis, value)| format!("{}@{}", format_number(*value), millis / 1000));
        points.collect::<Vec<_>>().join(" ")
    };
    match value {
        QueryValue::Scalar(points) => points.iter().map(|(_, value)| format_number(*value)).collect(),
        QueryValue::Vector(samples) => samples
            .iter()
            .map(|sample| match sample.value {
                SampleValue::Float(value) => format!("{} {}", sample.labels, format_number(value)),
                SampleValue::Histogram(_) => panic!("logs have no histograms"),
            })
            .collect(),
        QueryValue::Matrix(series) => {
            series.iter().map(|series| format!("{} {}", series.labels(), format_points(&series.points))).collect()
        }
        QueryValue::String { .. } => panic!("LogQL has no strings"),
    }
}

fn evaluate(source: &Memory, entry: &TableEntry) -> Result<Vec<String>, LogqlError> {
    let expr = parse(&entry.argument)?;
    let options = LogqlOptions::default();
    match entry.keyword.as_str() {
        "range" => Ok(format_value(&evaluate_range(source, &expr, 0, END, 20 * SECOND, &options)?)),
        "instant" | "ordered" | "error" if expr.is_metric() => {
            Ok(format_value(&evaluate_instant(source, &expr, END, &options)?))
        }
        "lines" | "labels" | "error" => {
            let mut rows = Vec::new();
            for stream in select_entries(source, &expr, 0, i64::MAX, 100, LogDirection::Forward, &options)? {
                let labels = stream.labels.without(|name| name == "app" || name == "__error_details__");
                for row in stream.entries {
                    rows.push(if entry.keyword == "labels" { labels.to_string() } else { row.line });
                }
            }
            Ok(rows)
        }
        other => panic!("unknown keyword {other} for {}", entry.argument),
    }
}

#[track_caller]
fn check(table: &str) {
    let mut source = Memory::default();
    check_table(table, |entry| {
        match entry.keyword.as_str() {
            "stream" => source = Memory::default(),
            "and_stream" => {}
            _ => return Some(evaluate(&source, entry).map_err(|error| error.to_string())),
        }
        add_stream(&mut source, entry);
        None
    });
}

#[test]
fn syntax() {
    check("syntax");
}

#[test]
fn line_filters() {
    check("line_filters");
}

#[test]
fn label_filters() {
    check("label_filters");
}

#[test]
fn parsers() {
    check("parsers");
    check("extract_fields");
}

#[test]
fn label_stages() {
    check("label_stages");
}

#[test]
fn search() {
    check("search");
    check("where");
}

#[test]
fn classify() {
    check("classify");
}

#[test]
fn range_aggregations() {
    check("range_aggregations");
}

#[test]
fn vector_operations() {
    check("vector_operations");
}
