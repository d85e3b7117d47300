//! Traces are read from listed parts, inline parts and segments alike, without their hidden spans.

use super::*;
use crate::execution::QueryOptions;
use crate::execution::query_context::QueryContext;
use crate::rows::tenant_rows::TenantScope;
use crate::trace_rows::TraceRows;
use model::ByteSize;
use spans::TraceId;
use spans::fixture::{PlainSpan, encode_request};
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use stored_traces::{TraceSearchOptions, TraceSource};
use tenancy::RetentionSettings;
use traceql::TraceqlBody;

/// One trace, which is a chain of four spans in four requests. The first is flushed.
fn world_with_trace() -> Arc<TestWorld> {
    let world = TestWorld::new(Signal::Traces, 2);
    for (id, name, shard) in [(1, "a", 0), (2, "b", 1), (3, "c", 0), (4, "d", 0)] {
        let start = id as i64 * SECOND;
        let body = encode_request(&[PlainSpan::new(7, id, id - 1, name).at(start, 1)]);
        let format = BodyFormat::Opaque(Signal::Traces);
        world.append(shard, &batch_header(format, 1, &body, TimeRange::new(start, start), Vec::new()), &body);
        if id == 1 {
            world.write_segment(shard);
            world.drop_flushed(shard);
        }
    }
    Arc::new(world)
}

fn trace_rows(scope: TenantScope) -> TraceRows {
    let budget = scope.budget.clone();
    TraceRows::new(&[scope], budget, Arc::new(|| None))
}

fn search_names(source: &dyn TraceSource, query: &str) -> Result<String, SourceError> {
    let TraceqlBody::Search(pipeline) = traceql::parse(query).expect("a query").body else { panic!("{query}") };
    let options = TraceSearchOptions { range: TimeRange::ALL, limit: 20, spans_per_spanset: 20 };
    let traces = stored_traces::search(source, &pipeline, &options)?.traces;
    Ok(traces.iter().flat_map(|trace| &trace.spansets).flat_map(|set| &set.spans).map(|span| &*span.name).collect())
}

fn check(scope: TenantScope, want: &str) {
    let rows = trace_rows(scope);
    assert_eq!(search_names(&rows, "{}").as_deref(), Ok(want));
    let trace = stored_traces::find_trace(&rows, TraceId(7), TimeRange::ALL, None).expect("reads");
    assert_eq!(trace.spans, want.len());
}

#[test]
fn a_trace_in_heads_and_segments_is_evaluated_whole() {
    let world = world_with_trace();
    check(world.scope(), "abcd");
    assert_eq!(search_names(&trace_rows(world.scope()), r#"{name="a"} >> {name="d"}"#).as_deref(), Ok("d"));
    let error = search_names(&trace_rows(world.scope_with_limit(ByteSize(10))), "{}").expect_err("too large");
    assert!(error.text.contains("limits.query_memory"), "{error}");
}

#[test]
fn a_query_opens_its_parts_again_only_for_a_wider_range() {
    let world = world_with_trace();
    let rows = trace_rows(world.scope());
    let first_part = |seconds| rows.parts(TimeRange::new(0, seconds * SECOND)).expect("opens").remove(0);
    let opened = first_part(5);
    assert!(Arc::ptr_eq(&opened, &first_part(4)));
    assert!(!Arc::ptr_eq(&opened, &first_part(6)));
}

#[test]
fn deleted_and_expired_spans_are_hidden() {
    let world = world_with_trace();
    let periods = [(Signal::Traces, Duration::from_secs(1))].into_iter().collect();
    check(world.scope_with_retention(RetentionSettings { periods, shorter: Vec::new() }, 2500), "bcd");
    world.request_delete(r#"{name="c"}"#, TimeRange::new(0, 9 * SECOND));
    check(world.scope(), "abd");
}

#[test]
fn a_cluster_without_shards_of_traces_has_no_spans() {
    check(TestWorld::new(Signal::Logs, 1).scope(), "");
}

#[test]
fn a_query_of_two_tenants_runs_again_if_a_part_is_gone() {
    let world = world_with_trace();
    let limits = Arc::new(tenancy::LimitTable::new(&tenancy::LimitOverrides::default()));
    let admitted = tenancy::admit_reads(&limits, &tenancy::RequestCaller::trusted_for("acme|other")).expect("admitted");
    let _within = RUNTIME.enter();
    let querier = world.querier(limits);
    let backends = querier.executor().backends.clone();
    let is_second = Arc::new(AtomicBool::new(false));
    let search = move |context: &QueryContext| {
        let was_second = is_second.swap(true, Relaxed);
        if !was_second {
            let parts = context.traces.parts(TimeRange::ALL)?;
            world.write_segment(1);
            world.drop_flushed(1);
            world.expire_leases();
            backends.object_readers.retain_objects(&|_| false);
            parts.iter().try_for_each(|part| part.row_group(0).map(drop))?;
        }
        Ok((search_names(&context.traces, "{}")?, was_second))
    };
    let options = QueryOptions { require_complete: true, ..QueryOptions::default() };
    let answer = RUNTIME.block_on(querier.executor().run_query(admitted, options, Arc::new(search)));
    assert_eq!(answer, Ok((("abcd".to_owned(), true), Vec::new())));
}
