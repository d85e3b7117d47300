//! Queries give the same answers from templates and columns as from lines.

use super::produce_rows;
use block::MemorySections;
use eval::source::{LogSelection, LogSource, PageIter, RowBatch, RowProducer, RowSink, SourceError};
use eval::value::{QueryValue, SampleValue};
use logql::LogqlOptions;
use logs::{LineSelection, LogHead, LogPartReader, StoredPayload};
use model::{BatchId, ByteSize, TenantId, TimeRange};
use proptest::prelude::*;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use wire::batch::{BatchHeader, BodyFormat, StreamHeader};

const SECOND: i64 = 1_000_000_000;

struct LinePayload(bytes::Bytes);

impl StoredPayload for LinePayload {
    fn read(&self) -> std::io::Result<bytes::Bytes> {
        Ok(self.0.clone())
    }
}

fn build_reader(lines: &[(&str, i64, String)]) -> LogPartReader {
    LogPartReader::open(Arc::new(MemorySections(build_part(lines).sections))).expect("opens")
}

/// Builds a part of a segment from lines, given as labels, nanoseconds and text.
pub fn build_part(lines: &[(&str, i64, String)]) -> block::TenantPart {
    let tenant = TenantId::new("acme").expect("a tenant");
    let settings =
        logs::LogStoreSettings { row_group: ByteSize(64 << 10), page_rows: 50, verify: true, ..Default::default() };
    let head = LogHead::new(settings);
    for (number, chunk) in (1u64..).zip(lines.chunks(64)) {
        let mut builder = wire::loki::LokiPushBuilder::new();
        let mut all = TimeRange::EMPTY;
        let mut streams = Vec::new();
        for (labels, time, text) in chunk {
            builder.begin_stream(labels);
            builder.entry(*time, text, std::iter::empty());
            let times = TimeRange::new(*time, *time);
            all = all.union(times);
            streams.push(StreamHeader { key: wire::loki::stream_key(labels), rows: 1, times });
        }
        let body = builder.finish();
        let header = BatchHeader {
            id: BatchId(number.into()),
            tenant: tenant.clone(),
            format: BodyFormat::LokiPush,
            rows: chunk.len() as u32,
            body_len: body.len() as u32,
            times: all,
            streams,
        };
        let payload: bytes::Bytes = wire::snappy::compress(&body).into();
        head.apply(number, &header, &payload, Arc::new(LinePayload(payload.clone()))).expect("applies");
    }
    head.freeze(lines.len() as u64).encode().next().expect("a part").expect("encodes")
}

/// Returns rows only as lines.
struct LineSource<'r>(&'r LogPartReader);

/// Returns rows as templates too, and counts them.
struct TemplatedSource<'r>(&'r LogPartReader, AtomicUsize);

fn log_selection(selection: &LogSelection) -> LineSelection {
    let LogSelection { matchers, range, contains, needs_lines, .. } = selection.clone();
    LineSelection { matchers, range, contains, needs_lines }
}

impl LogSource for LineSource<'_> {
    fn select(&self, wanted: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        Ok(Box::new(self.0.pages(&log_selection(wanted)).map(|page| Ok(page.expect("a page")))))
    }
}

impl LogSource for TemplatedSource<'_> {
    fn select(&self, wanted: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        Ok(Box::new(self.0.pages(&log_selection(wanted)).map(|page| Ok(page.expect("a page")))))
    }

    fn select_rows(&self, wanted: &LogSelection, _: bool, _: usize) -> Result<Vec<RowProducer<'_>>, SourceError> {
        let pages = self.0.pages(&log_selection(wanted));
        let run = Box::new(|take: RowSink<'_>| {
            let mut count = |rows: RowBatch<'_>| {
                if let RowBatch::Templated(part) = &rows {
                    self.1.fetch_add(part.times().len(), Relaxed);
                }
                take(rows)
            };
            produce_rows(pages, 0, &mut count).map(|_| ()).map_err(super::source_error)
        });
        Ok(vec![run])
    }
}

/// Errors are not compared, since they may name different rows. Numbers are rounded, since the last digits of a sum
/// depend on the order.
fn result_text(result: Result<QueryValue, logql::LogqlError>) -> String {
    let close = |value: f64| format!("{value:.9e}");
    match result {
        Ok(QueryValue::Matrix(series)) => series
            .iter()
            .map(|s| {
                format!("{:?} {:?}\n", s.labels, s.points.iter().map(|(t, v)| (*t, close(*v))).collect::<Vec<_>>())
            })
            .collect(),
        Ok(QueryValue::Vector(samples)) => samples
            .iter()
            .map(|s| match s.value {
                SampleValue::Float(value) => format!("{} {}\n", s.labels, close(value)),
                SampleValue::Histogram(_) => format!("{} a histogram\n", s.labels),
            })
            .collect(),
        Ok(other) => format!("{other:?}"),
        Err(_) => "an error".to_owned(),
    }
}

const JSON_QUERIES: [&str; 16] = [
    r#"sum by (status) (count_over_time({app="a"} | json [20s]))"#,
    r#"sum by (status) (rate({app=~".+"} | json status="status" [7s]))"#,
    r#"count_over_time({app=~".+"} | json status="status", where="at.zone" [10s])"#,
    r#"sum by (at_zone, app) (count_over_time({app=~".+"} | json | status >= 300 [20s]))"#,
    r#"sum by (at_zone) (count_over_time({app=~".+"} | json | status >= 300 | __error__="" [20s]))"#,
    r#"sum by (app) (count_over_time({app=~".+"} | json | __error__!="" or status=~"2.." | drop __error__, __error_details__ [20s]))"#,
    r#"quantile_over_time(0.9, {app=~".+"} | json took="took" | unwrap took | __error__="" [20s]) by (app)"#,
    r#"avg_over_time({app="a"} | json | unwrap took | __error__="" [20s]) by (status)"#,
    r#"max_over_time({app=~".+"} | json | unwrap took [20s]) by (app)"#,
    r#"avg_over_time({app=~".+"} | json | __error__="" | at_zone!="" | unwrap duration(wait) | __error__="" [20s]) by (pod)"#,
    r#"sum by (took_extracted, took) (count_over_time({app=~".+"} | json | __error__="" [20s]))"#,
    r#"sum by (list, text) (count_over_time({app=~".+"} | json list="list", text="text" | __error__="" [20s]))"#,
    r#"sum by (text) (count_over_time({app=~".+"} | json | __error__="" | text!="" | drop text="a" [20s]))"#,
    r#"absent_over_time({app="a"} | json | status="999" [20s])"#,
    r#"sum by (none) (first_over_time({app=~".+"} | json none="nope", took="took" | unwrap took | __error__="" [20s]))"#,
    r#"sum without (status, took, text, wait) (count_over_time({app="a"} | json status="status", took="took" [20s]))"#,
];

const FILTER_QUERIES: [&str; 10] = [
    r#"sum by (app) (count_over_time({app=~".+"} |= "status" [20s]))"#,
    r#"sum by (app) (count_over_time({app=~".+"} |= "204" [20s]))"#,
    r#"count_over_time({app=~".+"} |= "took=1" [7s])"#,
    r#"count_over_time({app=~".+"} |= "a b" [7s])"#,
    r#"rate({app=~".+"} |~ `[0-9]\.12[0-9]+` [20s])"#,
    r#"rate({app=~".+"} |~ `[0-9]\.12[0-9]+s` [20s])"#,
    r#"rate({app=~".+"} |~ `zone":"[xy]` [20s])"#,
    r#"rate({app=~".+"} |~ "nope$" [20s])"#,
    r#"rate({app=~".+"} |~ "(info|warn)ing|level" [20s])"#,
    r#"absent_over_time({app="a"} |~ "trail.*" [20s])"#,
];

const LOGFMT_QUERIES: [&str; 12] = [
    r#"sum by (status) (count_over_time({app="a"} | logfmt [20s]))"#,
    r#"sum by (status, level) (rate({app=~".+"} | logfmt status="status", level [7s]))"#,
    r#"sum by (level) (count_over_time({app=~".+"} | logfmt | status >= 300 [20s]))"#,
    r#"sum by (level) (count_over_time({app=~".+"} | logfmt --strict | status >= 300 | __error__="" [20s]))"#,
    r#"sum by (app, none) (count_over_time({app=~".+"} | logfmt --keep-empty | none="" [20s]))"#,
    r#"quantile_over_time(0.9, {app=~".+"} | logfmt took="took" | unwrap took | __error__="" [20s]) by (app)"#,
    r#"avg_over_time({app="a"} | logfmt | unwrap took | __error__="" [20s]) by (status)"#,
    r#"max_over_time({app=~".+"} | logfmt | unwrap took [20s]) by (app)"#,
    r#"avg_over_time({app=~".+"} | logfmt | level!="" | unwrap duration(wait) | __error__="" [20s]) by (pod)"#,
    r#"sum by (took_extracted, took) (count_over_time({app=~".+"} | logfmt [20s]))"#,
    r#"sum by (text, msg) (count_over_time({app=~".+"} | logfmt | text!="" | drop text="a" [20s]))"#,
    r#"sum by (a, b) (count_over_time({app=~".+"} | logfmt a="status", b="status", c="none" [20s]))"#,
];

fn logfmt_line() -> impl Strategy<Value = String> {
    let took = prop_oneof![150 => (0..90_000i64).prop_map(|n| format!("{}.{:03}", n / 1000, n % 1000)), 1 => json_value(), 1 => Just("nope".to_owned())];
    let text = prop::sample::select(vec!["a1", "b2", "a/b", "c\\\"d1", "x=1", "é", "", "a 1", "\u{fffd}1"]);
    let level = prop::sample::select(vec!["info", "warn"]);
    let shape = prop_oneof![12 => Just(0), 4 => Just(1), 1 => 2..7usize];
    (shape, json_value(), took, text, level).prop_map(|(shape, status, took, text, level)| match shape {
        0 => format!("level={level} status={status} took={took} msg=\"took {took} s\" wait={took}s"),
        1 => format!("took={took} none= status={status} text={text} flag"),
        2 => format!("status={status} status={took} took={took}"),
        3 => format!("GET /{took} text=\"{text}\" status={status}"),
        4 => format!("status={status} took=\"{took}"),
        5 => format!(r#"{{"status":{status},"took":{took}}}"#),
        _ => String::new(),
    })
}

fn json_value() -> impl Strategy<Value = String> {
    prop_oneof![
        6 => prop::sample::select(vec!["200", "204", "301", "500"]).prop_map(str::to_owned),
        1 => prop::sample::select(vec!["null", "\"null\"", "\"404\"", "[1, \"x\"]", "true", "-0", "1e3", "007", "\"\""]).prop_map(str::to_owned),
    ]
}

fn json_line() -> impl Strategy<Value = String> {
    let took = prop_oneof![150 => (0..90_000i64).prop_map(|n| format!("{}.{:03}", n / 1000, n % 1000)), 1 => json_value(), 1 => Just("nope".to_owned())];
    let text = prop::sample::select(vec!["a", "b", "a b", "c\\\"d", "\\u0041", "\\q", "é", ""]);
    let zone = prop::sample::select(vec!["x", "y", "z"]);
    let shape = prop_oneof![12 => Just(0), 4 => Just(1), 1 => 2..7usize];
    (shape, json_value(), took, text, zone).prop_map(|(shape, status, took, text, zone)| match shape {
        0 => {
            format!(r#"{{"status":{status},"took":{took},"text":"{text}","at":{{"zone":"{zone}"}},"wait":"{took}s"}}"#)
        }
        1 => format!(r#"{{"took":{took},"list":[{status}],"status":{status},"text":"{text}"}}"#),
        2 => format!(r#"{{"status":{status},"status":"{text}","took":{took}}}"#),
        3 => format!(r#"{{"status":{status},"took":{took}}} trailing"#),
        4 => format!(r#"{{"status":{status},"took":"{took}"#),
        5 => format!("status={status} took={took} text={text}"),
        _ => String::new(),
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn json_columns_answer_like_lines(lines in prop::collection::vec((0..4usize, 0..100i64, json_line()), 400..700)) {
        check_queries(lines.clone(), &JSON_QUERIES)?;
        check_queries(lines, &FILTER_QUERIES)?;
    }

    #[test]
    fn logfmt_columns_answer_like_lines(lines in prop::collection::vec((0..4usize, 0..100i64, logfmt_line()), 400..700)) {
        check_queries(lines.clone(), &LOGFMT_QUERIES)?;
        check_queries(lines, &FILTER_QUERIES)?;
    }
}

/// Compares the answers from lines and templates. Patterns must count every line.
fn check_queries(lines: Vec<(usize, i64, String)>, queries: &[&str]) -> Result<(), TestCaseError> {
    let labels = [r#"{app="a"}"#, r#"{app="a", pod="p"}"#, r#"{app="b", took="9"}"#, r#"{app="c", status="s"}"#];
    let stamped = (0..).zip(lines).map(|(at, (stream, time, line))| (labels[stream], time * SECOND + at, line));
    let lines: Vec<_> = stamped.collect();
    let reader = build_reader(&lines);
    let apart = TemplatedSource(&reader, AtomicUsize::new(0));
    let options = LogqlOptions::default();
    for query in queries {
        let expr = logql::parse(query).expect(query);
        let ask = |source: &dyn LogSource| {
            let range = logql::evaluate_range(source, &expr, 0, 100 * SECOND, 10 * SECOND, &options);
            let instant = logql::evaluate_instant(source, &expr, 77 * SECOND, &options);
            (result_text(range), result_text(instant))
        };
        prop_assert_eq!(ask(&apart), ask(&LineSource(&reader)), "{}", query);
    }
    prop_assert!(apart.1.load(Relaxed) > 0, "no rows were taken apart");
    let all = logql::parse(r#"{app=~".+"}"#).expect("a query");
    let found = logql::mine_patterns(&apart, &all, (0, 101 * SECOND), 10 * SECOND, &options).expect("patterns");
    for step in (0..110).step_by(10).map(|start| start * SECOND) {
        let counted: u64 = found.iter().filter_map(|template| template.counts.get(&step)).sum();
        let there = lines.iter().filter(|(_, time, _)| (step..step + 10 * SECOND).contains(time)).count();
        prop_assert_eq!(counted, there as u64, "at {}", step);
    }
    Ok(())
}

/// Describes all patterns of a part with their counts, as errors, and its requests.
fn describe_summary(reader: &LogPartReader, as_templates: bool) -> serde_json::Value {
    let mut builder = insights::SummaryBuilder::default();
    let pages = reader.pages(&LineSelection::all());
    let mut add = |rows: RowBatch<'_>| builder.add_rows(rows, 1).map(std::ops::ControlFlow::Continue).expect("counted");
    match as_templates {
        true => assert!(produce_rows(pages, 0, &mut add).is_ok()),
        false => pages.for_each(|page| assert!(add(RowBatch::Lines(page.expect("a page"))).is_continue())),
    }
    let summaries = &[Arc::new(builder.finish())];
    let interval = insights::SecondsInterval { start: 0, end: 1 };
    let input = insights::InsightInput {
        summaries,
        complete_since: 0,
        matchers: &[],
        settings_url: "",
        read_event: &|_, _, _| None,
        reserve: &|_| true,
    };
    let measured = &Default::default();
    let history = insights::HealthInput { summaries: input.summaries, matchers: &[], measured, now: interval.end };
    serde_json::json!([
        insights::list_errors(&input, interval, 1000),
        insights::build_overview(&input, interval, measured, insights::judge_applications(&history))
    ])
}

#[test]
fn summaries_of_columns_equal_those_of_lines() {
    let values: [(&str, &[&str]); 7] = [
        ("$level", &["INFO", "ERROR", "warn"]),
        ("$method", &["GET", "GET", "POST"]),
        ("$path", &["/", "/a/1", "/a/2?q=x", "/b", "/api/v1/c"]),
        ("$status", &["200", "200", "0", "404", "503"]),
        ("$word", &["ann", "17", "S3_URL", "a/b", "é", "KeyError:"]),
        ("$number", &["0.5", "12.25", "3"]),
        ("$unit", &["ms", "ms", "s", "", "h"]),
    ];
    for format in [
        r#"{"id":$number,"level":"$level","msg":"$word is $word","error":"$word"}"#,
        r#"{"method":"$method","path":"$path","user":"$word","status":$status,"duration_ms":$number,"msg":""}"#,
        r#"{"log":"$method $path $status $numberms\n","stream":"$word"}"#,
        r#"{"message":"$method $path $status $numberms"}"#,
        r#"{"a":"$word","b":$number}"#,
        r#"10.0.0.1 - $word [01/Mar/2026:10:00:00 +0000] "$method $path HTTP/1.1" $status 5 rt=$number"#,
        r#"level=$level msg="paid by $word" took=$numbers user=$word"#,
        r#"2026-03-01T10:00:00.1Z stdout F {"level":"$level","msg":"hello $word"}"#,
        "2026-03-01 10:00:00,123 $level job $word took $number path=$path",
        "$word '$word'",
        "[2026-03-01 10:00:00,123: $level/Worker-1] task $word",
        r#"[error] $word at $path=$word&b=$word, client: $word, request: "$method $path HTTP/1.1""#,
        "$level retry $status of $number by $word",
        r#"{"path":"$path","user":"$word","status":$status,"duration_ms":$number}"#,
        r#"{"path":"$path","status":$status,"took":"$number$unit","error":"$word"}"#,
        "$method $path $status $numbers by $word in $numberms",
        "$method $path ms $status $number ms",
        "GET $path ms 200 $number",
    ] {
        let line = |row: i64| {
            let fill = |line: String, (name, all): &(&str, &[&str])| {
                line.replacen(name, all[model::labels::batch_id(&line, &row.to_le_bytes()).0 as usize % all.len()], 1)
            };
            let stream = if row < 400 { r#"{app="a"}"# } else { r#"{app="b", level="error"}"# };
            (stream, row, values.iter().cycle().take(3 * values.len()).fold(format.to_owned(), fill))
        };
        let reader = build_reader(&(0..800).map(line).collect::<Vec<_>>());
        assert_eq!(describe_summary(&reader, true), describe_summary(&reader, false), "{format}");
    }
}
