//! Cancelled queries end soon, in every kind of loop. Measured by the number of cancellation checks, not by time.

use crate::memory::Memory;
use eval::source::LogDirection;
use model::{Labels, LogPage, Reason};
use ouro_logql::{LogqlExpr, LogqlOptions, evaluate_range, mine_patterns, parse, select_entries};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

const SECOND: i64 = 1_000_000_000;
/// Lines in each stream.
const LINES_PER_STREAM: i64 = 500;

/// Returns two streams with one page each.
fn source() -> Memory {
    let page = |app: &str| {
        let mut page = LogPage::new(Labels::from_pairs([("app", app)]));
        for at in 0..LINES_PER_STREAM {
            page.push(at * SECOND, &format!("level=info took={at}ms v={at} msg=\"line {at}\""), Labels::empty());
        }
        page
    };
    Memory(vec![page("a"), page("b")])
}

/// Runs a query and cancels it at check number `most`. Returns the number of checks and the result.
fn run(query: &str, most: usize) -> (usize, Result<(), Reason>) {
    let checks = Arc::new(AtomicUsize::new(0));
    let count = checks.clone();
    let is_cancelled = Arc::new(move || count.fetch_add(1, Relaxed) >= most);
    let options = LogqlOptions { is_cancelled, ..LogqlOptions::default() };
    let expr = parse(query).unwrap_or_else(|e| panic!("{query}: {e}"));
    let end = LINES_PER_STREAM * SECOND;
    let answer = match &expr {
        LogqlExpr::Log(_) => {
            select_entries(&source(), &expr, 0, end, 10_000, LogDirection::Forward, &options).map(drop)
        }
        LogqlExpr::Metric(_) => evaluate_range(&source(), &expr, 0, end, SECOND, &options).map(drop),
    };
    (checks.load(Relaxed), answer.map_err(|error| error.reason()))
}

/// The query checks for cancellation at least `at_least` times, and ends within a few checks after it was cancelled at
/// any point.
#[track_caller]
fn check(query: &str, at_least: i64) {
    let (all, answer) = run(query, usize::MAX);
    assert_eq!(answer, Ok(()), "{query}");
    assert!(all as i64 >= at_least, "{query}: only {all} checks");
    for most in [0, 1, all / 4, all / 2, all - all / 8 - 1] {
        let (checks, answer) = run(query, most);
        assert_eq!(answer, Err(Reason::Timeout), "{query} cancelled at check {most} of {all}");
        assert!(
            checks - most <= 12,
            "{query}: made {} more checks after it was cancelled at check {most} of {all}",
            checks - most
        );
    }
}

#[test]
fn a_search_in_one_long_line() {
    let mut page = LogPage::new(Labels::from_pairs([("app", "a")]));
    let line: String = (0..1 << 16).map(|at: u32| ['a', 'b'][(at * at).count_ones() as usize % 2]).collect();
    page.push(SECOND, &line, Labels::empty());
    let source = Memory(vec![page]);
    let regex = "[ab]*a[ab]{999}[ab]{999}[cd]";
    let copy = r#"| label_format x="{{__line__}}""#;
    for query in [
        format!(r#"{{app="a"}} |~ "{regex}""#),
        format!(r#"{{app="a"}} !~ "{regex}""#),
        format!(r#"{{app="a"}} | regexp "(?P<x>(a|b)*{regex})""#),
        format!(r#"{{app="a"}} {copy} | x=~"{regex}""#),
        format!(r#"{{app="a"}} {copy} | drop x=~"{regex}""#),
        format!(r#"{{app="a"}} | line_format `{{{{count "{regex}" __line__}}}}`"#),
        format!(r#"count_over_time({{app="a"}} |~ "{regex}" [1m])"#),
        format!(r#"label_replace(count_over_time({{app="a"}} {copy} [1m]), "y", "", "x", "{regex}")"#),
    ] {
        // Only the search itself checks so often.
        let checks = AtomicUsize::new(0);
        let is_cancelled = Arc::new(move || checks.fetch_add(1, Relaxed) >= 50);
        let options = LogqlOptions { is_cancelled, ..LogqlOptions::default() };
        let expr = parse(&query).expect("a query");
        let answer = match &expr {
            LogqlExpr::Log(_) => {
                select_entries(&source, &expr, 0, 2 * SECOND, 1, LogDirection::Forward, &options).map(drop)
            }
            LogqlExpr::Metric(_) => evaluate_range(&source, &expr, SECOND, SECOND, SECOND, &options).map(drop),
        };
        assert_eq!(answer.map_err(|error| error.reason()), Err(Reason::Timeout), "{query}");
    }
}

#[test]
fn rows() {
    check(r#"{app=~".+"} | logfmt | line_format "{{.msg}} {{repeat 3 .v}}" "#, 2 * LINES_PER_STREAM);
    check(r#"{app=~".+"} |~ "line [0-9]+" "#, 2 * LINES_PER_STREAM);
    check(r#"sum by (app) (count_over_time({app=~".+"} | logfmt | v > 5 [1m]))"#, 2 * LINES_PER_STREAM);
    check(r#"max_over_time({app=~".+"} | logfmt | unwrap v [1m]) by (app)"#, 2 * LINES_PER_STREAM);
}

#[test]
fn series_and_steps() {
    check(r#"count_over_time({app=~".+"} | logfmt [1m])"#, 4 * LINES_PER_STREAM);
    check(r#"quantile_over_time(0.9, {app=~".+"} | logfmt | unwrap v [1m]) by (app)"#, 4 * LINES_PER_STREAM);
    for query in [
        r#"topk(3, count_over_time({app=~".+"} | logfmt [1m]))"#,
        r#"sum without (v) (rate({app=~".+"} | logfmt [1m]))"#,
        r#"rate({app=~".+"} | logfmt [1m]) * 2 > 0"#,
        r#"rate({app=~".+"} | logfmt [1m]) / count_over_time({app=~".+"} | logfmt [1m])"#,
        r#"rate({app=~".+"} | logfmt [1m]) unless count_over_time({app="a"} | logfmt [1m])"#,
        r#"label_replace(rate({app=~".+"} | logfmt [1m]), "x", "$1", "v", "(.*)")"#,
    ] {
        check(query, 5 * LINES_PER_STREAM);
    }
}

#[test]
fn pattern_queries_can_be_cancelled() {
    let options = LogqlOptions { is_cancelled: Arc::new(|| true), ..LogqlOptions::default() };
    let expr = parse(r#"{app="a"} | logfmt"#).expect("a query");
    let error =
        mine_patterns(&source(), &expr, (0, LINES_PER_STREAM * SECOND), SECOND, &options).expect_err("cancelled");
    assert_eq!(error.reason(), Reason::Timeout);
}

/// A template cannot be interrupted, so its work is limited for each line.
#[test]
fn the_work_of_a_template_is_limited() {
    let list = format!("{{\"l\":[{}0]}}", "0,".repeat(2000));
    let mut source = Memory::default();
    source.push(&BTreeMap::from([("app".into(), "a".into())]), 1, &list, &BTreeMap::new());
    let nested = "{{range $l.l}}".repeat(4) + &"{{end}}".repeat(4);
    let query = format!("{{app=\"a\"}} | line_format `{{{{$l := fromJson __line__}}}}{nested}`");
    let expr = parse(&query).unwrap_or_else(|e| panic!("{query}: {e}"));
    let found =
        select_entries(&source, &expr, 0, 10, 10, LogDirection::Forward, &LogqlOptions::default()).expect("an answer");
    let details = found[0].entries[0].parsed.value("__error_details__").to_owned();
    assert!(details.contains("operations for one line"), "{details}");
}
