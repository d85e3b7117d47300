//! What a query can cost: columns, stack, time and memory.

use crate::watched_table::WatchedTable;
use crate::{pipeline, unlimited};
use eval::EvalError;
use eval::budget::EvalBudget;
use ouro_traceql::{TraceqlBody, TraceqlError, parse, parse_lenient};
use spans::GatheredSpans;
use spans::fixture::{PlainSpan, PlainValue, table_of};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

fn trace_of(spans: u64, parent_of: fn(u64) -> u64) -> GatheredSpans {
    let spans = (1..=spans).map(|id| PlainSpan::new(1, id, parent_of(id), "").at(id as i64, id as i64));
    table_of(&spans.collect::<Vec<_>>())
}

#[test]
fn only_columns_that_can_change_the_result_are_read() {
    let table = WatchedTable::new(&[
        PlainSpan::new(1, 1, 0, "get").in_service("web").with("code", PlainValue::Int(200)),
        PlainSpan::new(1, 2, 1, "query").in_service("web").with("code", PlainValue::Text("teapot".into())),
    ]);
    for (query, want) in [
        ("{ duration > 0 && .missing = 1 }", ""),
        ("{ duration > 0 && .code = true }", ""),
        ("{ duration > 0 && name =~ `nowhere|never` }", ""),
        ("{ name = `nowhere` } >> { duration > 0 }", ""),
        ("{ .code = 200 }", "code:Int"),
        ("{ .code = 200 && status = error }", "Status"),
        ("{ .code = 200 || status = unset }", "Status"),
        ("{ .code = 200 && resource.service.name = `get` }", "service.name:Text"),
        ("{ name = `get` || name = `query` || name = `web` }", "Name"),
        ("{ span:parentID = `` }", "ParentId"),
    ] {
        pipeline(query).matching_rows(&table, &unlimited()).expect(query);
        assert_eq!(table.take_reads(), want, "{query}");
    }
}

/// Each has what is repeated in front of a core and what is repeated after it, and then what surrounds all that.
const REPETITIONS: [[&str; 5]; 14] = [
    ["(", "duration > 0", ")", "{", "}"],
    ["!", ".a", "", "{", "}"],
    ["- ", "duration < 0", "", "{", "}"],
    ["", "duration", " + 1", "{ 0 <", "}"],
    ["1 ^ ", "duration > 0", "", "{", "}"],
    ["", ".a", " && .a || .b", "{", "}"],
    ["(", "duration", " + 1 + 1 + 1)", "{ 0 <", "}"],
    ["(", "{}", ")", "", ""],
    ["", "{}", " || {} && {}", "", ""],
    ["({} | ", "{ !!(duration > 0) }", ")", "", ""],
    ["(", "count() > 0", ")", "", ""],
    ["", "count()", " + 1", "0 <", ""],
    ["(", "{} | rate()", ") * 2", "", ""],
    ["", "{} | rate()", " > 1", "", ""],
];

#[test]
fn deep_queries_are_refused_before_they_overflow_a_stack() {
    let table = trace_of(2, |id| id - 1);
    for [before, core, after, start, end] in REPETITIONS {
        let query = |count| format!("{start} {}{core}{} {end}", before.repeat(count), after.repeat(count));
        let counts: Vec<usize> = (0..256).collect();
        let deepest = counts.partition_point(|count| parse(&query(*count)).is_ok()) - 1;
        assert!(deepest >= 16, "{}", query(deepest));
        let parsed = parse(&query(deepest)).expect("it parsed before");
        assert_eq!(parse(&parsed.to_string()).as_ref(), Ok(&parsed));
        if let TraceqlBody::Search(pipeline) = parsed.body {
            pipeline.evaluate(&table, &[0], &unlimited()).expect("there is no limit");
        }
        let error = parse(&query(1000)).expect_err("it is too deep");
        assert!(error.message.contains("the limit is"), "{error}");
        parse_lenient(&query(1000));
    }
}

#[test]
fn lists_can_be_long_but_queries_are_bounded() {
    let alternatives =
        |count, op| (0..count).map(|n| format!("name {op} `(a|b){{50}}{n}`")).collect::<Vec<_>>().join(" || ");
    assert!(parse(&format!("{{ {} }}", alternatives(2000, "="))).is_ok());
    for (query, want) in [
        (format!("{{ {} }}", alternatives(2000, "=~")), "the limit for the regular expressions of one request"),
        (format!("{{}}{}", " ".repeat(128 << 10)), "the limit is 131072"),
        (format!("{{}} | select(.a{})", ", .a".repeat(128)), "the limit is 128 items"),
    ] {
        let error = parse(&query).expect_err(want);
        assert!(error.message.contains(want), "{error}");
    }
}

/// An operator that is quadratic in any of these would take a billion steps.
#[test]
fn large_traces_take_linear_time() {
    const SPANS: usize = 30_000;
    let chain = trace_of(SPANS as u64, |id| id - 1);
    let fan = trace_of(SPANS as u64, |id| u64::from(id > 1));
    for (query, in_chain, in_fan) in [
        ("{} &>> {}", SPANS, SPANS),
        ("{} !< {}", 1, SPANS - 1),
        ("{} ~ {}", 0, SPANS - 1),
        ("by(span:id) | {} !~ {} | coalesce()", SPANS, SPANS),
        ("{ nestedSetRight - nestedSetLeft > 1 }", SPANS - 1, 1),
    ] {
        let count = |table| pipeline(query).matching_rows(table, &unlimited()).expect(query).count();
        assert_eq!((count(&chain), count(&fan)), (in_chain, in_fan), "{query}");
    }
}

#[test]
fn memory_is_charged_and_released() {
    let table = trace_of(1000, |id| id - 1);
    for (query, fits) in [("{} >> {}", true), ("by(span:id)", false)] {
        let budget = EvalBudget::new(64 << 10, &|| false);
        match pipeline(query).evaluate(&table, &[0], &budget) {
            Ok(_) => assert!(fits && budget.peak() > 0, "{query}"),
            Err(error) => assert!(!fits && matches!(error, TraceqlError::Eval(EvalError::Memory { .. })), "{query}"),
        }
        assert_eq!(budget.used(), 0);
    }
}

#[test]
fn loops_over_rows_end_when_the_query_is_cancelled() {
    let table = trace_of(1000, |id| id - 1);
    for query in ["{ duration * 2 > 1 }", "{ span:id =~ `.*1` }", "by(duration)", "max(duration) > 0"] {
        let checks = AtomicUsize::new(0);
        let is_cancelled = || checks.fetch_add(1, Relaxed) > 100;
        let result = pipeline(query).evaluate(&table, &[0], &EvalBudget::new(usize::MAX, &is_cancelled));
        assert!(matches!(result, Err(TraceqlError::Eval(EvalError::Cancelled))), "{query}");
    }
}
