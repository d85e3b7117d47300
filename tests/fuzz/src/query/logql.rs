//! Parsing and completion never panic. Canonical text is stable when parsed again, and so are the parts of an outline.

use logql::LogqlExpr;
use logql::ast::{LineFilterExpr, LineMatch, LineOp, LogExpr, PipelineStage};
use logql::parse::{MAX_QUERY_BYTES, parse_outline};
use model::RegexBudget;

pub const SEEDS: &[&[u8]] = &[br#"sum by (a) (rate({a="b"} |= "c" | json | d > 1s [5m]))"#];

pub fn run(data: &[u8]) {
    let Ok(text) = str::from_utf8(data) else { return };
    assert!(text.ends_with(&logql::completion::complete(text).partial));
    if let Ok(expr) = logql::parse(text) {
        let canonical = expr.to_string();
        if let Ok(again) = logql::parse(&canonical) {
            assert_eq!(again.to_string(), canonical);
        }
        check_outline(text, &expr);
    }
}

fn check_outline(text: &str, expr: &LogqlExpr) {
    let outline = parse_outline(text, &mut RegexBudget::default()).expect("the query is valid");
    let log = match expr {
        LogqlExpr::Log(log) => log,
        LogqlExpr::Metric(metric) => match metric.first_range() {
            Some(range) => &range.log,
            None => return,
        },
    };
    let parts = &outline.log_queries[0];
    assert_eq!(parts.stages.len(), log.stages.len());

    let matchers: Vec<&str> = parts.matchers.iter().map(|matcher| matcher.text.as_str()).collect();
    let mut joined = format!("{{{}}}", matchers.join(", "));
    let mut expected = LogExpr { matchers: log.matchers.clone(), stages: Vec::new() };
    for (part, stage) in parts.stages.iter().zip(&log.stages) {
        joined.push(' ');
        joined.push_str(&part.text);
        expected.stages.push(stage.clone());
        // In `| drop a [1m] != "b"`, only the range keeps the stages apart.
        if part.ends_with_name {
            joined.push_str(" |= ``");
            let alternatives = vec![LineMatch::Text(String::new())];
            expected.stages.push(PipelineStage::Line(LineFilterExpr { op: LineOp::Contains, alternatives }));
        }
    }
    if joined.len() <= MAX_QUERY_BYTES {
        assert_eq!(logql::parse(&joined), Ok(LogqlExpr::Log(expected)), "{joined}");
    }
}
