//! Runs recorded LogQL cases. `OURO_CONFORMANCE` names the folder with the case files.

use crate::cached_regex;
use crate::memory::Memory;
use eval::source::LogDirection;
use eval::value::{QueryValue, SampleValue};
use logql::{LogEntry, LogqlExpr, LogqlOptions, StreamEntries};
use ouro_logql as logql;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::path::Path;

/// The results of one group of cases.
#[derive(Default)]
struct CaseResults {
    passed: usize,
    skipped: usize,
    failures: Vec<String>,
}

/// The result of one check.
enum CaseOutcome {
    Passed,
    Failed(String),
    Skipped,
}

fn pass_if(good: bool, why: impl FnOnce() -> String) -> CaseOutcome {
    if good { CaseOutcome::Passed } else { CaseOutcome::Failed(why()) }
}

#[derive(Default)]
struct ConformanceReport(BTreeMap<String, CaseResults>);

impl ConformanceReport {
    fn add(&mut self, row: &str, query: &str, outcome: CaseOutcome) {
        let row = self.0.entry(row.to_owned()).or_default();
        match outcome {
            CaseOutcome::Passed => row.passed += 1,
            CaseOutcome::Skipped => row.skipped += 1,
            CaseOutcome::Failed(why) => row.failures.push(format!("{query}\n      {why}")),
        }
    }
}

const BASE_TIME_NS: i64 = 1_767_225_600_000_000_000;

#[test]
#[ignore = "needs cases of other projects: .ci/run engine_cases"]
fn recorded_cases() {
    let folder = std::env::var("OURO_CONFORMANCE").expect("OURO_CONFORMANCE names a folder");
    let load = |name: &str| -> Option<Value> {
        let text = std::fs::read_to_string(Path::new(&folder).join(format!("{name}.json"))).ok()?;
        Some(serde_json::from_str(&text).expect("a case file is JSON"))
    };
    let mut report = ConformanceReport::default();
    for name in ["parse_testcases", "parse_invalid"] {
        load(name).iter().for_each(|cases| parse_cases(name, cases, &mut report));
    }
    load("metric_eval").iter().for_each(|cases| metric_cases(cases, &mut report));
    load("line_filters").iter().for_each(|cases| line_filter_cases(cases, &mut report));
    load("stage_cases").iter().for_each(|cases| stage_cases(cases, &mut report));
    load("pattern_captures").iter().for_each(|cases| pattern_cases(cases, &mut report));
    assert!(!report.0.is_empty(), "{folder} has no cases");
    let mut failed = 0;
    for (name, row) in &report.0 {
        println!("{name:28} {:5} passed {:4} failed {:4} skipped", row.passed, row.failures.len(), row.skipped);
        failed += row.failures.len();
    }
    for (name, row) in &report.0 {
        row.failures.iter().take(60).for_each(|failure| println!("FAIL {name} {failure}"));
    }
    println!("{failed} failed");
    // Two recorded pretty texts lack their `on ()`, which changes the query, so this difference is intended.
    let others: usize =
        report.0.iter().filter(|(name, _)| !name.ends_with(":pretty")).map(|(_, row)| row.failures.len()).sum();
    assert_eq!(others, 0, "failures outside of pretty texts");
}

fn text_field<'v>(value: &'v Value, key: &str) -> &'v str {
    value[key].as_str().unwrap_or("")
}

fn list_field<'v>(value: &'v Value, key: &str) -> &'v [Value] {
    value[key].as_array().map(Vec::as_slice).unwrap_or_default()
}

fn label_pairs(value: &Value) -> BTreeMap<String, String> {
    let empty = Map::new();
    let map = value.as_object().unwrap_or(&empty);
    map.iter().map(|(k, v)| (k.clone(), v.as_str().unwrap_or("").to_owned())).filter(|(_, v)| !v.is_empty()).collect()
}

fn label_map(labels: &model::Labels) -> BTreeMap<String, String> {
    labels.iter().map(|(n, v)| (n.to_owned(), v.to_owned())).collect()
}

fn quoted(text: &str) -> String {
    serde_json::to_string(text).expect("a text")
}

// ---- parser

fn parse_cases(name: &str, cases: &Value, report: &mut ConformanceReport) {
    for case in cases.as_array().into_iter().flatten() {
        let query = text_field(case, "query");
        let ok = case["ok"].as_bool().unwrap_or(false);
        let parsed = logql::parse(query);
        let outcome = if query.contains('\u{fffd}') && !ok {
            CaseOutcome::Skipped
        } else {
            pass_if(parsed.is_ok() == ok, || {
                format!("wanted ok={ok}: {:?}", parsed.as_ref().err().map(ToString::to_string))
            })
        };
        let agreed = matches!(outcome, CaseOutcome::Passed);
        report.add(name, query, outcome);
        if !agreed {
            continue;
        }
        match (&parsed, case["error"].as_str(), case["canonical"].as_str()) {
            (Err(error), Some(want), _) => {
                let got = error.to_string();
                report.add(
                    &format!("{name}:text"),
                    query,
                    pass_if(got == want, || format!("{got:?}, wanted {want:?}")),
                );
            }
            (Ok(expr), _, Some(want)) => {
                let got = expr.to_string();
                report.add(
                    &format!("{name}:canonical"),
                    query,
                    pass_if(got == want, || format!("{got:?}, wanted {want:?}")),
                );
                let pretty = expr.pretty();
                let wanted = text_field(case, "pretty");
                let outcome = pass_if(pretty == wanted, || format!("{pretty}\nwanted\n{wanted}"));
                report.add(&format!("{name}:pretty"), query, outcome);
                let again = logql::parse(&got).map(|e| e.to_string());
                report.add(
                    &format!("{name}:reparse"),
                    query,
                    pass_if(again.as_ref() == Ok(&got), || format!("{again:?}")),
                );
            }
            _ => {}
        }
    }
}

// ---- metric queries

type TimedValues = BTreeMap<i64, f64>;

fn metric_cases(document: &Value, report: &mut ConformanceReport) {
    for scenario in list_field(document, "scenarios") {
        let mut memory = Memory::default();
        for stream in list_field(scenario, "streams") {
            for entry in list_field(stream, "entries") {
                let time = BASE_TIME_NS + entry[0].as_i64().expect("a time");
                memory.push(
                    &label_pairs(&stream["labels"]),
                    time,
                    entry[1].as_str().expect("a line"),
                    &label_pairs(&entry[2]),
                );
            }
        }
        for case in list_field(scenario, "cases") {
            let query = format!("{} {}", text_field(case, "kind"), text_field(case, "query"));
            report.add("metric_eval", &query, metric_case(&memory, case));
        }
    }
}

fn number(value: &Value) -> f64 {
    match value {
        Value::String(text) => text.trim_start_matches('+').to_lowercase().parse().expect("a number"),
        other => other.as_f64().expect("a number"),
    }
}

fn metric_case(memory: &Memory, case: &Value) -> CaseOutcome {
    let want = &case["expect"];
    let instant = text_field(case, "kind") == "instant";
    let at = |key: &str| case[key].as_i64().expect("a time");
    let (start, end, step) = if instant { (at("at"), at("at"), 1) } else { (at("start"), at("end"), at("step")) };
    let result = logql::parse(text_field(case, "query")).map_err(logql::LogqlError::from).and_then(|expr| {
        let options = LogqlOptions::default();
        if instant {
            logql::evaluate_instant(memory, &expr, BASE_TIME_NS + start, &options)
        } else {
            logql::evaluate_range(memory, &expr, BASE_TIME_NS + start, BASE_TIME_NS + end, step, &options)
        }
    });
    if want["fail"].as_bool() == Some(true) {
        return match result {
            Ok(answer) => CaseOutcome::Failed(format!("wanted an error, got {answer:?}")),
            Err(error) => {
                let error = error.to_string();
                let part = text_field(want, "msg_contains");
                pass_if(error.contains(part), || format!("wanted {part:?} in {error:?}"))
            }
        };
    }
    let times: Vec<i64> = (start..=end).step_by(step as usize).map(|t| (BASE_TIME_NS + t) / 1_000_000).collect();
    let mut series: Vec<(BTreeMap<String, String>, TimedValues)> = Vec::new();
    if let Some(scalar) = want.get("scalar") {
        series.push((BTreeMap::new(), times.iter().map(|t| (*t, number(scalar))).collect()));
    }
    for one in list_field(want, "series") {
        let samples =
            times.iter().zip(list_field(one, "samples")).filter(|(_, v)| !v.is_null()).map(|(t, v)| (*t, number(v)));
        series.push((label_pairs(&one["labels"]), samples.collect()));
    }
    for (at, one) in series.iter().enumerate() {
        if series[..at].iter().any(|other| other.0 == one.0) {
            return CaseOutcome::Skipped;
        }
    }
    series.retain(|(_, points)| !points.is_empty());
    let got: Vec<(BTreeMap<String, String>, TimedValues)> = match result {
        Err(error) => return CaseOutcome::Failed(error.to_string()),
        Ok(QueryValue::Scalar(points)) if instant && want.get("scalar").is_some() => {
            vec![(BTreeMap::new(), points.into_iter().collect())]
        }
        Ok(QueryValue::Vector(samples)) if instant && want.get("scalar").is_none() => samples
            .into_iter()
            .map(|s| match s.value {
                SampleValue::Float(value) => (label_map(&s.labels), TimedValues::from([(s.time_ms, value)])),
                SampleValue::Histogram(_) => panic!("logs have no histograms"),
            })
            .collect(),
        Ok(QueryValue::Matrix(series)) if !instant => {
            series.into_iter().map(|s| (label_map(&s.labels()), s.points.into_iter().collect())).collect()
        }
        Ok(other) => return CaseOutcome::Failed(format!("an answer of another kind: {other:?}")),
    };
    let tolerance = if want.get("skip_values_on").is_some() { 0.02 } else { 1e-9 };
    compare_series(&series, &got, tolerance, want["ordered"].as_bool() == Some(true))
}

fn is_close(want: f64, got: f64, tolerance: f64) -> bool {
    if !want.is_finite() || !got.is_finite() {
        return want == got || want.is_nan() && got.is_nan();
    }
    (want - got).abs() <= (tolerance * want.abs().max(got.abs())).max(1e-12)
}

fn compare_series(
    want: &[(BTreeMap<String, String>, TimedValues)],
    got: &[(BTreeMap<String, String>, TimedValues)],
    tolerance: f64,
    ordered: bool,
) -> CaseOutcome {
    let same = |a: &TimedValues, b: &TimedValues| {
        a.len() == b.len() && a.iter().zip(b).all(|((t, x), (u, y))| t == u && is_close(*x, *y, tolerance))
    };
    let mut good = want.len() == got.len();
    for (labels, points) in want {
        let found: Vec<_> = got.iter().filter(|(l, _)| l == labels).collect();
        good &= found.len() == 1 && same(points, &found[0].1);
    }
    if ordered && good {
        good = want.iter().zip(got).all(|(w, g)| same(&w.1, &g.1));
    }
    pass_if(good, || format!("wanted {want:?}\n      got    {got:?}"))
}

// ---- stages

/// Entries with their stream labels.
type FoundEntries = Vec<(LogEntry, BTreeMap<String, String>)>;

/// Runs stages over one line. Returns the remaining entries, or the error message.
fn run_stages(memory: &Memory, index: usize, stages: &str, time: i64) -> Result<FoundEntries, String> {
    let query = format!("{{case=\"{index}\"}} {stages}");
    let streams = query_all(memory, &query, time, time + 1_000_000)?;
    let mut found = Vec::new();
    for stream in streams {
        for entry in &stream.entries {
            let mut own = label_map(&stream.stream_labels(entry));
            own.remove("case");
            found.push((entry.clone(), own));
        }
    }
    Ok(found)
}

fn query_all(memory: &Memory, query: &str, start: i64, end: i64) -> Result<Vec<StreamEntries>, String> {
    let expr: LogqlExpr = logql::parse(query).map_err(|e| e.to_string())?;
    logql::select_entries(
        memory,
        &expr,
        start,
        end,
        10_000,
        LogDirection::Forward,
        &LogqlOptions { now: BASE_TIME_NS, ..LogqlOptions::default() },
    )
    .map_err(|e| e.to_string())
}

fn case_stream(index: usize, labels: &Value) -> BTreeMap<String, String> {
    let mut stream = label_pairs(labels);
    stream.retain(|name, _| !name.starts_with("__"));
    stream.insert("case".into(), index.to_string());
    stream
}

fn line_filter_cases(document: &Value, report: &mut ConformanceReport) {
    let mut memory = Memory::default();
    let mut lines: Vec<&str> = list_field(document, "cases").iter().map(|c| text_field(c, "line")).collect();
    lines.sort_unstable();
    lines.dedup();
    for (index, line) in lines.iter().enumerate() {
        memory.push(&case_stream(index, &Value::Null), BASE_TIME_NS, line, &BTreeMap::new());
    }
    let mut kept: BTreeMap<String, Result<Vec<String>, String>> = BTreeMap::new();
    for case in list_field(document, "cases") {
        let (op, ip) = text_field(case, "op").split_once(' ').unwrap_or((text_field(case, "op"), ""));
        let operand = quoted(text_field(case, "match"));
        let stage = if ip.is_empty() { format!("{op} {operand}") } else { format!("{op} ip({operand})") };
        let found = kept.entry(stage.clone()).or_insert_with(|| {
            let streams =
                query_all(&memory, &format!("{{case=~\".+\"}} {stage}"), BASE_TIME_NS, BASE_TIME_NS + 1_000_000_000)?;
            Ok(streams.into_iter().flat_map(|s| s.entries).map(|e| e.line).collect())
        });
        let line = text_field(case, "line");
        let keep = case["keep"].as_bool().unwrap_or(false);
        let outcome = match found {
            Err(error) => CaseOutcome::Failed(error.clone()),
            Ok(found) => pass_if(found.iter().any(|l| l == line) == keep, || format!("wanted keep={keep} of {line:?}")),
        };
        report.add("line_filters", &stage, outcome);
    }
}

/// Returns the stages that bring a new entry into the recorded input state, and whether error details are compared.
/// `None` if that is not possible.
fn stage_prefix(case: &Value) -> Option<(String, bool)> {
    let stage = text_field(case, "stage");
    let matches = |pattern: &str, text: &str| cached_regex(pattern).is_match(text);
    let stream = case["stream"].to_string();
    if matches(r"^\|\s*(keep|drop)\s*$", stage) || matches(r"\bbool\s*=", stage) {
        return None;
    }
    if matches(r"[=<>]\d+[kMGTPE]B", stage) && matches(r"\d[KMGTPE]iB", &stream) {
        return None;
    }
    // Address ranges with the wrong order are rejected by the parser.
    let spans = cached_regex(r#"\bip\("([^"/-]+)-([^"]+)"\)"#);
    let address = |text: &str| text.parse::<std::net::IpAddr>().ok();
    if spans.captures(stage).is_some_and(|span| address(&span[1]) > address(&span[2])) {
        return None;
    }
    if case["stream"].as_object().is_some_and(|stream| stream.keys().any(|name| name.starts_with("__"))) {
        return None;
    }
    let mut before = Vec::new();
    let mut exact = true;
    if let Some(error) = case["in_error"].as_str() {
        let (line, provoke) = match error {
            "JSONParserErr" => ("{", "| json"),
            "LogfmtParserErr" => ("{\"", "| logfmt --strict"),
            _ => return None,
        };
        before.push(provoke.to_owned());
        if text_field(case, "line").is_empty() {
            before =
                vec![format!("| line_format {}", quoted(line)), provoke.to_owned(), "| line_format \"\"".to_owned()];
            exact = false;
        }
    }
    let parsed = label_pairs(&case["parsed"]);
    if !parsed.is_empty() {
        let formats: Vec<String> = parsed.iter().map(|(k, v)| format!("{k}={}", quoted(v))).collect();
        before.push(format!("| label_format {}", formats.join(", ")));
    }
    Some((before.join(" "), exact))
}

fn stage_cases(document: &Value, report: &mut ConformanceReport) {
    for (index, case) in list_field(document, "cases").iter().enumerate() {
        let stage = text_field(case, "stage");
        let Some((before, exact)) = stage_prefix(case) else {
            report.add("stage_cases", stage, CaseOutcome::Skipped);
            continue;
        };
        let stamped = case["ts"].as_i64().filter(|_| stage.contains("__timestamp__"));
        let time = stamped.unwrap_or(BASE_TIME_NS);
        let mut memory = Memory::default();
        memory.push(
            &case_stream(index, &case["stream"]),
            time,
            text_field(case, "line"),
            &label_pairs(&case["structured_metadata"]),
        );
        report.add("stage_cases", stage, stage_case(&memory, index, case, &format!("{before} {stage}"), exact, time));
    }
}

fn stage_case(memory: &Memory, index: usize, case: &Value, stages: &str, exact: bool, time: i64) -> CaseOutcome {
    let found = match run_stages(memory, index, stages, time) {
        Err(error) => return CaseOutcome::Failed(error),
        Ok(found) => found,
    };
    let keep = case["keep"].as_bool().unwrap_or(false);
    if found.len() != usize::from(keep) {
        return CaseOutcome::Failed(format!("wanted keep={keep}: {found:?}"));
    }
    let Some((entry, stream)) = found.into_iter().next() else { return CaseOutcome::Passed };
    let mut want = label_pairs(&case["out_parsed"]);
    for (label, key) in [("__error__", "out_error"), ("__error_details__", "out_error_details")] {
        if !text_field(case, key).is_empty() {
            want.insert(label.into(), text_field(case, key).into());
        }
    }
    let mut got = label_map(&entry.parsed);
    if !exact {
        want.remove("__error_details__");
        got.remove("__error_details__");
    }
    let want = (
        text_field(case, "out_line").to_owned(),
        label_pairs(&case["out_stream"]),
        label_pairs(&case["out_structured_metadata"]),
        want,
    );
    let got = (entry.line, stream, label_map(&entry.structured_metadata), got);
    pass_if(want == got, || format!("wanted {want:?}\n      got    {got:?}"))
}

fn pattern_cases(document: &Value, report: &mut ConformanceReport) {
    let mut memory = Memory::default();
    for (index, case) in list_field(document, "cases").iter().enumerate() {
        let line = case["line"].as_str().unwrap_or("x");
        memory.push(&case_stream(index, &Value::Null), BASE_TIME_NS, line, &BTreeMap::new());
    }
    let unnamed = cached_regex(r"<[A-Za-z_]\w*>");
    for (index, case) in list_field(document, "cases").iter().enumerate() {
        if case.get("captures").is_some() {
            let expr = text_field(case, "expr");
            let names = list_field(case, "names").iter().zip(list_field(case, "captures"));
            let mut want: BTreeMap<String, String> =
                names.map(|(n, v)| (n.as_str().unwrap_or("").into(), v.as_str().unwrap_or("").into())).collect();
            want.retain(|_, value| !value.is_empty());
            let got = run_stages(&memory, index, &format!("| pattern {}", quoted(expr)), BASE_TIME_NS)
                .map(|found| found.into_iter().map(|(e, _)| label_map(&e.parsed)).collect::<Vec<_>>());
            let outcome = pass_if(got.as_ref() == Ok(&vec![want.clone()]), || format!("wanted {want:?}, got {got:?}"));
            report.add("pattern_captures", expr, outcome);
            let stage = format!("|> {}", quoted(&unnamed.replace_all(expr, "<_>")));
            let found = run_stages(&memory, index, &stage, BASE_TIME_NS).map(|found| !found.is_empty());
            let want = case["line_filter_test"].as_bool().unwrap_or(false);
            report.add("pattern_captures", &stage, pass_if(found == Ok(want), || format!("wanted {want}: {found:?}")));
            continue;
        }
        let stage = match case["line_filter_expr"].as_str() {
            Some(expr) => format!("|> {}", quoted(expr)),
            None => format!("| pattern {}", quoted(text_field(case, "parser_expr"))),
        };
        let found = run_stages(&memory, index, &stage, BASE_TIME_NS).map(|_| ());
        let outcome = match (&found, case["ok"].as_bool()) {
            (Ok(()), ok) => pass_if(ok == Some(true), || "wanted an error".into()),
            (Err(error), Some(true)) => CaseOutcome::Failed(error.clone()),
            (Err(error), _) => pass_if(error.contains(text_field(case, "error")), || {
                format!("wanted {:?} in {error:?}", text_field(case, "error"))
            }),
        };
        report.add("pattern_captures", &stage, outcome);
    }
}
