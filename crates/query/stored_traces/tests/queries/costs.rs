//! What queries read and hold, and how they fail.

use crate::memory_source::{MemoryTraces, PartSpans};
use crate::{pipeline, search, span, whole_otlp};
use eval::source::SourceError;
use model::{ByteSize, Reason, TimeRange};
use ouro_stored_traces::{TagOptions, TraceCache, TraceSearchOptions};
use spans::TraceId;
use spans::fixture::PlainValue;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

const PARTS: usize = 5;
const GROUPS: usize = 50;

/// Row group `n` has ten traces of two spans, from the time `10 * n`. The id of a trace is its start plus one.
fn traces_in_order() -> MemoryTraces {
    let trace = |start: usize| {
        let root = span(start as u128 + 1, 1, 0, "root", start as i64).with("user", PlainValue::Text("alice".into()));
        [root, span(start as u128 + 1, 2, 1, "child", start as i64)]
    };
    let groups: PartSpans = (0..GROUPS).map(|group| (10 * group..10 * group + 10).flat_map(trace).collect()).collect();
    MemoryTraces::new(&Vec::from_iter(groups.chunks(GROUPS / PARTS).map(<[_]>::to_vec)))
}

fn count_reads(source: &MemoryTraces, query: impl Fn()) -> usize {
    source.budget.reads.store(0, Relaxed);
    query();
    source.budget.reads.load(Relaxed)
}

fn count_spans(source: &MemoryTraces, query: &str) -> Result<usize, SourceError> {
    let visit = |count: &mut usize, _: &dyn spans::SpanTable, rows: &[u32]| {
        *count += rows.len();
        Ok(())
    };
    Ok(ouro_stored_traces::visit_matches(source, Some(&pipeline(query)), TimeRange::ALL, || 0, visit)?
        .into_iter()
        .sum())
}

#[test]
fn queries_read_little_and_nothing_when_they_are_repeated() {
    let by_id = |source: &MemoryTraces, id| {
        ouro_stored_traces::find_trace(source, TraceId(id), TimeRange::ALL, None).expect("reads").spans
    };
    let names = |source: &MemoryTraces| {
        ouro_stored_traces::tag_names(source, &TagOptions { filter: None, range: TimeRange::ALL, limit: 9 })
            .expect("reads")
    };
    type CountedQuery<'q> = &'q dyn Fn(&MemoryTraces) -> usize;
    let cases: [(&str, CountedQuery<'_>, usize, usize); 5] = [
        ("an unknown id", &|source| by_id(source, 9999), 0, PARTS),
        ("a known id", &|source| by_id(source, 123), 2, PARTS + 10),
        ("an absent value", &|source| search(source, r#"{.user="bob"}"#, TimeRange::ALL, 5).len(), 0, 2 * GROUPS),
        ("the newest", &|source| search(source, r#"{.user="alice"}"#, TimeRange::ALL, 5).len(), 5, PARTS + 10),
        ("names", &|source| names(source).len(), 1, GROUPS + 2),
    ];
    let mut source = traces_in_order();
    for (what, query, want, max_reads) in cases {
        source.cache = Arc::new(TraceCache::new(ByteSize::mib(16)));
        let reads = count_reads(&source, || assert_eq!(query(&source), want, "{what}"));
        assert!(reads <= max_reads, "{what} takes {reads} reads");
        assert_eq!(count_reads(&source, || assert_eq!(query(&source), want, "{what}")), 0, "{what}");
    }
}

#[test]
fn a_search_in_a_short_range_does_not_scan_the_row_groups_around_it() {
    let options = TraceSearchOptions { range: TimeRange::new(250, 251), limit: 20, spans_per_spanset: 3 };
    let found =
        ouro_stored_traces::search(&traces_in_order(), &pipeline(r#"{name="child"}"#), &options).expect("searches");
    assert_eq!((found.traces.len(), found.stats.row_groups), (12, 4));
}

#[test]
fn a_long_service_name_is_charged_for_each_trace_and_not_for_each_span() {
    let services = ["a".repeat(50_000), "b".repeat(50_000)];
    for (traces, fits) in [(1, true), (40, false)] {
        let in_trace = |id: u64| span(u128::from(id) % traces + 1, id, 0, "root", id as i64);
        let spans = Vec::from_iter((1..=40).map(|id| in_trace(id).in_service(&services[id as usize % 2])));
        let source = MemoryTraces::new(&[vec![spans]]);
        source.budget.account.restrict(ByteSize(1 << 20));
        let options = TraceSearchOptions { range: TimeRange::ALL, limit: 100, spans_per_spanset: 3 };
        assert_eq!(ouro_stored_traces::search(&source, &pipeline("{}"), &options).is_ok(), fits, "{traces}");
    }
}

#[test]
fn a_large_trace_is_read_with_less_memory_than_its_size() {
    const MAX_HELD: usize = 1 << 19;
    let long_span = |id: u64| span(1, id, id - 1, "step", id as i64).with("sql", PlainValue::Text("x".repeat(1000)));
    // Each row group repeats the last span of the one before it.
    let groups: PartSpans =
        (0..40u64).map(|group| (50 * group + 1..=50 * group + 51).map(long_span).collect()).collect();
    let mut source = MemoryTraces::new(&[groups]);
    source.limits.copied_spans = 100;
    source.budget.account.restrict(ByteSize(MAX_HELD as u64));
    let trace = ouro_stored_traces::find_trace(&source, TraceId(1), TimeRange::ALL, None).expect("reads");
    assert_eq!((trace.spans, trace.total_spans), (2001, 2001));
    assert!(whole_otlp(trace).len() > 3 * MAX_HELD);
    assert_eq!(source.budget.account.held(), 0);
}

#[test]
fn threads_visit_each_span_once_and_release_their_memory() {
    let mut source = traces_in_order();
    source.spare_threads = Box::new(|| Some(Box::new(())));
    for query in [r#"{name="child"}"#, "{} > {}"] {
        assert_eq!(count_spans(&source, query), Ok(10 * GROUPS), "{query}");
        assert_eq!(source.budget.account.held(), 0, "{query}");
    }
}

#[test]
fn a_failed_query_says_why_and_releases_its_memory() {
    let check = |prepare: &dyn Fn(&MemoryTraces), reason, object: Option<&str>| {
        let source = traces_in_order();
        prepare(&source);
        let error = count_spans(&source, "{} > {}").expect_err("fails");
        assert_eq!((error.reason, error.object.as_deref()), (reason, object), "{error}");
        assert_eq!(source.budget.account.held(), 0, "{error}");
    };
    check(&|source| source.budget.is_cancelled.store(true, Relaxed), Reason::Timeout, None);
    check(&|source| source.budget.account.restrict(ByteSize(20_000)), Reason::Unprocessable, None);
    check(&|source| source.budget.is_damaged.store(true, Relaxed), Reason::Internal, Some("part-4"));
}
