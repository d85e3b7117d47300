//! Any division of spans into parts and row groups gives the answers of one table that has only the visible spans.

use crate::memory_source::{MemoryTraces, PartSpans};
use crate::{pipeline, search, whole_otlp};
use control::deletes::{DeleteProgress, DeleteRequest};
use model::{Signal, TimeRange};
use ouro_stored_traces::{FoundTrace, TagOptions, TraceJoinLimits, TraceSource, TraceSpanFilter};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use spans::fixture::{PlainSpan, PlainValue};
use spans::{NumberField, OtlpWriter, RowLevel, SpanBatch, SpanColumns, SpanStatus, SpanTable, TraceId};

const TRACES: u128 = 8;
const QUERIES: [&str; 12] = [
    "{}",
    r#"{name="a"}"#,
    r#"{.n=2 && resource.service.name="x"}"#,
    r#"{name="a"} >> {name="b"}"#,
    r#"{name="a"} !> {}"#,
    r#"{name="c"} && {status=error}"#,
    "{} | count() > 3",
    "{.n>0} | by(name) | select(nestedSetLeft, rootName)",
    "{traceDuration > 300ns}",
    "{span:childCount = 1}",
    "{nestedSetParent < 0}",
    r#"{trace:id = "3"}"#,
];

/// Few ids give loops, missing parents, several roots, and different spans with one id. No trace is longer than the
/// maximum duration, but all together are.
fn any_span() -> impl Strategy<Value = PlainSpan> {
    let name = prop::sample::select(&["a", "b", "c"][..]);
    let service = prop::sample::select(&["x", "y"][..]);
    let duration = prop::sample::select(&[-5, 0, 10, 300][..]);
    (1..=TRACES, 1..7u64, 0..7u64, name, service, 0..14i64, duration, 0..4i64).prop_map(
        |(trace, id, parent, name, service, offset, duration, number)| {
            let span = PlainSpan::new(trace, id, parent, name).at(trace as i64 / 2 * 400 + offset * 50, duration);
            let status = if number == 3 { SpanStatus::Error } else { SpanStatus::Unset };
            let key = if number == 1 { name } else { "n" };
            PlainSpan { status, ..span.in_service(service).with(key, PlainValue::Int(number)) }
        },
    )
}

/// Each span has one or two places. Those below 6 keep spans of similar times together.
fn divide(spans: &[(PlainSpan, Vec<usize>)]) -> Vec<PartSpans> {
    let mut parts = vec![vec![Vec::new(); 4]; 4];
    for (span, places) in spans {
        for place in places {
            let place = if *place < 6 { span.start as usize / 200 } else { place * 2 };
            parts[place / 4][place % 4].push(span.clone());
        }
    }
    parts
}

/// Returns the trace, id and start of each visited span.
fn visited_spans(source: &dyn TraceSource, query: &str, range: TimeRange) -> Vec<(TraceId, i64, i64)> {
    let pipeline = pipeline(query);
    let states = ouro_stored_traces::visit_matches(source, Some(&pipeline), range, Vec::new, |found, table, rows| {
        let fragments = table.fragments().expect("fragments");
        let number = |field, row: u32| table.numbers(field).expect("a column")[row as usize];
        for &row in rows {
            let trace = fragments.iter().find(|fragment| fragment.rows.contains(&row)).expect("a trace").id;
            found.push((trace, number(NumberField::SpanId, row), number(NumberField::Start, row)));
        }
        Ok(())
    });
    let mut found = states.expect("visits").concat();
    found.sort_unstable();
    if !pipeline.needs_whole_traces() {
        found.dedup();
    }
    found
}

/// Returns the id and the number of spans of each visited trace.
fn visited_traces(source: &dyn TraceSource, range: TimeRange) -> Vec<(TraceId, usize)> {
    let visit = |found: &mut Vec<_>, table: &dyn SpanTable, positions: &[usize]| {
        let fragments = table.fragments().expect("fragments");
        found.extend(positions.iter().map(|at| (fragments[*at].id, fragments[*at].rows.len())));
        Ok(())
    };
    let mut found = ouro_stored_traces::visit_traces(source, None, range, Vec::new, visit).expect("visits").concat();
    found.sort_unstable();
    found
}

/// Returns a trace with its spans in a fixed order.
fn trace_by_id(source: &dyn TraceSource, id: TraceId, query: Option<&str>) -> (Vec<u8>, usize, usize) {
    let pipeline = query.map(pipeline);
    let filter =
        pipeline.as_ref().map(|pipeline| TraceSpanFilter { pipeline, match_depth: Some(1), ancestor_depth: Some(1) });
    let trace = ouro_stored_traces::find_trace(source, id, TimeRange::ALL, filter.as_ref()).expect("reads");
    let FoundTrace { spans, total_spans, .. } = trace;
    let table = SpanBatch::table_of(&whole_otlp(trace)).expect("a request");
    let mut ordered = Vec::new();
    let rows = 0..table.row_count(RowLevel::Span).expect("rows") as u32;
    OtlpWriter::new(&table).expect("columns").write_request(&mut ordered, rows.map(|row| (id, row)));
    (ordered, spans, total_spans)
}

fn check(divided: &dyn TraceSource, whole: &dyn TraceSource, range: TimeRange, limit: usize) {
    for query in QUERIES {
        assert_eq!(search(divided, query, range, limit), search(whole, query, range, limit), "{query}");
        assert_eq!(visited_spans(divided, query, range), visited_spans(whole, query, range), "{query}");
    }
    assert_eq!(visited_traces(divided, range), visited_traces(whole, range));
    for (id, query) in (1..).map(TraceId).zip(&QUERIES[..4]) {
        for filter in [None, Some(*query)] {
            assert_eq!(trace_by_id(divided, id, filter), trace_by_id(whole, id, filter), "{filter:?}");
        }
        let options = TagOptions { filter: Some(&pipeline(query)), range, limit: 100 };
        assert_eq!(
            ouro_stored_traces::tag_names(divided, &options),
            ouro_stored_traces::tag_names(whole, &options),
            "{query}"
        );
        for tag in [".n", "resource.service.name", "rootName"] {
            let field = traceql::parse_attribute_name(tag).expect("a name");
            let values = |source| ouro_stored_traces::tag_values(source, &field, &options);
            assert_eq!(values(divided), values(whole), "{tag} of {query}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn the_place_of_a_span_changes_no_answer(
        spans in prop::collection::vec((any_span(), prop::collection::vec(0..8usize, 1..=2)), 1..50),
        start in 0..1800i64,
        length in prop::sample::select(&[0, 30, 200, 3000][..]),
        limit in prop::sample::select(&[1, 2, 20][..]),
        open_spans in prop::sample::select(&[4, 20, 1000][..]),
        has_hidden in prop::bool::weighted(0.3),
    ) {
        let mut divided = MemoryTraces::new(&divide(&spans));
        divided.limits = TraceJoinLimits { open_spans, copied_spans: 6 };
        let mut visible: Vec<PlainSpan> = spans.into_iter().map(|(span, _)| span).collect();
        if has_hidden {
            divided.retained = TimeRange::new(200, i64::MAX);
            divided.requests.push(DeleteRequest {
                version: 1,
                signal: Signal::Traces,
                query: r#"{name="c"}"#.into(),
                start: 0,
                end: 1200,
                created: 0,
                progress: DeleteProgress::Received,
            });
            visible.retain(|span| span.start >= 200 && (span.name != "c" || span.start > 1200));
        }
        check(&divided, &MemoryTraces::new(&[vec![visible]]), TimeRange::new(start, start + length), limit);
    }
}
