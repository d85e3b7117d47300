//! Queriers that share a search for traces or a TraceQL metrics query give the answer of one querier.

use super::*;
use crate::rows::tenant_rows::TenantScope;
use crate::span_series::run_metrics_query;
use crate::trace_rows::TraceRows;
use spans::SpanKind::{Client, Server};
use spans::fixture::{PlainSpan, PlainValue, encode_request};
use std::time::Duration;
use stored_traces::{TraceMatch, TraceSearchOptions};
use tenancy::{RetentionSettings, TenantLimits};
use traceql::TraceqlBody;
use traceql::metrics::{MetricsAnswer, MetricsOptions, MetricsSteps};

const SHARDS: u32 = 3;
const REQUESTS: usize = 30;
/// A request has the spans of about this many seconds.
const REQUEST_SECONDS: i64 = 10;
const ALL_SECONDS: (i64, i64) = (0, 1_000);
const STEP: i64 = 4 * SECOND;

const QUERIES: [&str; 7] = [
    "{}",
    "{ kind = server } >> { kind = client } | count() > 1",
    "{ kind = server } >> { kind = client } | count() > 1000",
    r#"{ name = "rare" }"#,
    r#"{ name = "rare" } && { span.size > 2.5 } | select(status, span.size)"#,
    "{} | by(resource.service.name) | avg(duration) > 1s",
    r#"{ kind = client } !< { name = "rare" }"#,
];

/// Traces with equal starts, whose spans are late, repeated or lost, in heads, segments and blocks.
fn untidy_world(seed: u8) -> TestWorld {
    let mut chance = seeded_choices(seed);
    let mut requests = vec![Vec::new(); REQUESTS];
    for trace in 1..=120 {
        let start = chance.choose(250) as i64;
        for id in 1..=1 + chance.choose(6) as u64 {
            let name = if chance.choose(12) == 0 { "rare" } else { "usual" };
            let second = start + if id == 1 { 0 } else { chance.choose(40) as i64 };
            let span = PlainSpan::new(trace, id, chance.choose(id as usize) as u64, name)
                .at((1 + second) * SECOND, chance.choose(4) as i64 * SECOND)
                .in_service(["web", "db"][chance.choose(2)])
                .with("size", PlainValue::Double(chance.choose(5) as f64));
            let span = PlainSpan { kind: [Server, Client][chance.choose(2)], ..span };
            let delays: &[usize] = [&[][..], &[0, 2], &[3]].get(chance.choose(16)).copied().unwrap_or(&[0]);
            for delay in delays {
                requests[((second / REQUEST_SECONDS) as usize + delay).min(REQUESTS - 1)].push(span.clone());
            }
        }
    }

    let world = TestWorld::new(Signal::Traces, SHARDS);
    for (number, spans) in requests.iter().enumerate() {
        let shard = chance.choose(SHARDS as usize) as u32;
        send_spans(&world, shard, spans);
        flush(&world, shard);
        if number % 10 == 9 {
            world.merge_objects(chance.choose(7), 3, u64::MAX);
        }
    }
    // A head of these tests lists every other request as a part.
    for shard in 0..SHARDS {
        let late = [PlainSpan::new(7 + u128::from(shard), 99, 1, "rare").at(200 * SECOND, SECOND)];
        if world.applied_index(shard) % 2 == 1 {
            send_spans(&world, shard, &late);
            flush(&world, shard);
        }
        send_spans(&world, shard, &late);
    }
    world
}

fn send_spans(world: &TestWorld, shard: u32, spans: &[PlainSpan]) {
    if spans.is_empty() {
        return;
    }
    let body = encode_request(spans);
    let starts = spans.iter().fold(TimeRange::EMPTY, |all, span| all.union(TimeRange::new(span.start, span.start)));
    world.append(
        shard,
        &batch_header(BodyFormat::Opaque(Signal::Traces), spans.len(), &body, starts, Vec::new()),
        &body,
    );
}

fn flush(world: &TestWorld, shard: u32) {
    world.write_segment(shard);
    world.drop_flushed(shard);
}

fn search(scope: TenantScope, query: &str, (start, end): (i64, i64), limit: usize) -> Vec<TraceMatch> {
    let TraceqlBody::Search(pipeline) = traceql::parse(query).expect(query).body else { panic!("{query}") };
    let range = TimeRange::new(start * SECOND, end * SECOND);
    let options = TraceSearchOptions { range, limit, spans_per_spanset: 3 };
    let budget = scope.budget.clone();
    TraceRows::new(&[scope], budget, Arc::new(|| None)).search(query, &pipeline, &options).expect(query).traces
}

/// Compares all queries without and with peers. Returns how many tasks were sent, and how many were not used.
fn compare(world: &mut TestWorld, peers: &[bool], scope: impl Fn(&TestWorld) -> TenantScope) -> (u64, u64) {
    let _within = RUNTIME.enter();
    world.restart_querier();
    let mut cases = Vec::new();
    for query in QUERIES {
        // Matching spans outside of the two short ranges are found from different sides.
        for (seconds, limit) in
            [(ALL_SECONDS, 1_000), (ALL_SECONDS, 25), ((60, 200), 7), ((60, 200), 1_000), ((2, 8), 20)]
        {
            cases.push((query, seconds, limit, search(scope(world), query, seconds, limit)));
        }
    }
    assert!(cases.iter().any(|(.., want)| want.len() > 25));

    world.add_queriers(peers);
    for (query, seconds, limit, want) in cases {
        assert_eq!(search(scope(world), query, seconds, limit), want, "{query} in {seconds:?} with limit {limit}");
    }
    world.unused_task_counts()
}

#[test]
fn peers_search_whole_traces() {
    for seed in 0..4 {
        let counts = compare(&mut untidy_world(seed), &[true; 3], TestWorld::scope);
        assert!(matches!(counts, (100.., 0)), "seed {seed}: {counts:?}");
    }
}

#[test]
fn peers_hide_deleted_and_expired_spans() {
    let mut world = untidy_world(4);
    world.request_delete(r#"{ resource.service.name = "db" }"#, TimeRange::new(0, 150 * SECOND));
    let periods = [(Signal::Traces, Duration::from_secs(100))].into_iter().collect();
    let retention = RetentionSettings { periods, shorter: Vec::new() };
    let counts = compare(&mut world, &[true; 2], |world| world.scope_with_retention(retention.clone(), 175_000));
    assert!(matches!(counts, (50.., 0)), "{counts:?}");
}

#[test]
fn traces_that_are_too_long_are_found_in_the_pieces_of_one_querier() {
    let mut limits = TenantLimits::default();
    limits.traces.max_duration = Duration::from_secs(3);
    let limits = Arc::new(limits);
    for seed in 5..8 {
        let scope = |world: &TestWorld| TenantScope { limits: limits.clone(), ..world.scope() };
        let counts = compare(&mut untidy_world(seed), &[true; 3], scope);
        assert!(matches!(counts, (1.., 1..)), "seed {seed}: {counts:?}");
    }
}

#[test]
fn peers_that_refuse_or_never_answer_are_replaced() {
    let mut world = untidy_world(0);
    // It knows no such call, like an older release.
    let (sent, failed) = compare(&mut world, &[false], TestWorld::scope);
    assert!(sent > 0 && failed == sent, "{failed} of {sent}");

    world.restart_querier();
    world.enable_hedging();
    let _within = RUNTIME.enter();
    let want = search(world.scope(), "{}", ALL_SECONDS, 1_000);
    world.add_suspended_querier();
    assert_eq!(search(world.scope(), "{}", ALL_SECONDS, 1_000), want);
    assert!(world.unused_task_counts().0 > 0);
}

#[test]
fn a_part_that_only_one_querier_has_is_searched_there() {
    let mut world = untidy_world(1);
    // The head sends this request in its reply.
    send_spans(&world, 0, &[PlainSpan::new(3, 98, 1, "rare").at(SECOND, 300 * SECOND)]);
    assert_eq!(compare(&mut world, &[true; 3], TestWorld::scope), (0, 0));
}

#[test]
fn a_search_that_ends_early_is_not_shared() {
    let world = TestWorld::new(Signal::Traces, 1);
    for trace in 1..=20 {
        send_spans(&world, 0, &[PlainSpan::new(trace, 1, 0, "usual").at(trace as i64 * SECOND, 1)]);
    }
    flush(&world, 0);
    world.add_queriers(&[true; 3]);
    let _within = RUNTIME.enter();

    assert_eq!(search(world.scope(), "{}", ALL_SECONDS, 1).len(), 1);
    assert_eq!(world.unused_task_counts(), (0, 0));
    // One round finds enough traces.
    assert_eq!(search(world.scope(), "{}", ALL_SECONDS, 5).len(), 5);
    assert_eq!(world.unused_task_counts(), (3, 0));
}

/// Span counts cannot answer these. All values are whole numbers, so sums do not depend on their order.
const METRICS_QUERIES: [&str; 8] = [
    "{ span.size > 0.5 } | count_over_time()",
    "{} | avg_over_time(span.size) by (name, resource.service.name)",
    "{} | max_over_time(duration) by (span.size) | topk(2)",
    "{ span.size < 3.5 } | quantile_over_time(duration, 0.5, 0.9) by (kind)",
    "({ span.size > 2.5 } | rate()) / ({ span.size > 0.5 } | rate())",
    "{ kind = server } >> { kind = client } | count_over_time() by (span.size)",
    r#"{ name = "rare" } && { span.size > 0.5 } | sum_over_time(span.size)"#,
    "{} | count() > 2 | count_over_time()",
];

fn aggregate(scope: TenantScope, query: &str, options: &MetricsOptions) -> MetricsAnswer {
    let TraceqlBody::Metrics(expr) = traceql::parse(query).expect(query).body else { panic!("{query}") };
    let budget = scope.budget.clone();
    let rows = TraceRows::new(&[scope], budget, Arc::new(|| None));
    let mut answer = run_metrics_query(&rows, query, &expr, options).expect(query);

    // Of the spans with the greatest value of a step, any may be its exemplar.
    for exemplar in answer.series.iter_mut().flat_map(|series| &mut series.exemplars) {
        exemplar.trace_id = spans::TraceId(0);
        exemplar.time += (-exemplar.time).rem_euclid(STEP);
    }
    answer
}

fn metrics_options((start, end): (i64, i64)) -> MetricsOptions {
    let steps = MetricsSteps::range(start * SECOND, end * SECOND, STEP).expect("steps");
    MetricsOptions { steps, max_exemplars: 0, max_series: 100, measures_quantiles: false }
}

/// Compares a query without and with three peers. Returns how many tasks were sent, and how many were not used.
fn compare_metrics(
    world: &mut TestWorld,
    query: &str,
    options: &[MetricsOptions],
    scope: impl Fn(&TestWorld) -> TenantScope,
) -> (u64, u64) {
    let _within = RUNTIME.enter();
    world.restart_querier();
    let want = Vec::from_iter(options.iter().map(|options| aggregate(scope(world), query, options)));
    assert!(want.iter().any(|answer| answer.inspected_spans > 0), "{query}");

    world.add_queriers(&[true; 3]);
    for (options, want) in options.iter().zip(want) {
        assert_eq!(aggregate(scope(world), query, options), want, "{query} with {options:?}");
    }
    world.unused_task_counts()
}

#[test]
fn peers_aggregate_each_span_once() {
    let options = [ALL_SECONDS, (60, 200), (12, 16), (268, 272)].map(metrics_options);
    for seed in 0..3 {
        let mut world = untidy_world(seed);
        if seed == 2 {
            world.request_delete(r#"{ resource.service.name = "db" }"#, TimeRange::new(0, 150 * SECOND));
        }
        for query in METRICS_QUERIES {
            let counts = compare_metrics(&mut world, query, &options, TestWorld::scope);
            assert!(matches!(counts, (4.., 0)), "{query} with seed {seed}: {counts:?}");
        }
    }
}

#[test]
fn shared_metrics_keep_their_exemplars_and_limits() {
    let mut world = untidy_world(3);
    let all = metrics_options(ALL_SECONDS);
    let by_size = "{} | max_over_time(duration) by (span.size)";
    let with_exemplars = MetricsOptions { max_exemplars: 1000, ..all };
    assert_eq!(compare_metrics(&mut world, by_size, &[with_exemplars], TestWorld::scope), (3, 0));

    // The limit is exceeded by one share, or only by all together.
    let limited = [3, 100].map(|max_series| MetricsOptions { max_series, ..all });
    compare_metrics(&mut world, "{} | max_over_time(duration) by (trace:id)", &limited, TestWorld::scope);

    let compared = r#"{} | compare({ name = "rare" })"#;
    assert_eq!(compare_metrics(&mut world, compared, &[all], TestWorld::scope), (0, 0));

    let mut limits = TenantLimits::default();
    limits.traces.max_duration = Duration::from_secs(3);
    let limits = Arc::new(limits);
    let scope = |world: &TestWorld| TenantScope { limits: limits.clone(), ..world.scope() };
    assert!(matches!(compare_metrics(&mut world, METRICS_QUERIES[5], &[all], scope), (3, 1..)));
}
