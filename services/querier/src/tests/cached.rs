//! LogQL metric queries give the same answers with cached partial results as without, and read less.

use super::random_logs::{self, Row, SECOND};
use super::{PointMap, RUNTIME, TestWorld, any_choices, append_lines, collect_points, find_difference};
use super::{single_log_source, spread_lines};
use crate::federation::FederatedRows;
use crate::log_reader::LogReader;
use crate::read_control::read_counters::ReadCounters;
use crate::rows::tenant_rows::TenantScope;
use axum::body::{Body, to_bytes};
use eval::source::LogSource;
use http::{Request, header::CACHE_CONTROL};
use logql::{LogqlError, LogqlOptions};
use model::{Signal, TimeRange};
use proptest::prelude::*;
use std::sync::Arc;
use std::time::Duration;
use tenancy::{LimitOverrides, LimitTable, RequestCaller, RetentionSettings, TenantLimits};
use tower::ServiceExt;

const LINES: i64 = 2_000;
const BY_LEVEL: &str = r#"sum by (level) (count_over_time({app="api"} | json [10s]))"#;

#[derive(Debug, Clone, Copy)]
enum QueryTimes {
    Instant(i64),
    Range { start: i64, step: i64 },
}

fn steps_from(second: i64) -> QueryTimes {
    QueryTimes::Range { start: second * SECOND, step: 10 * SECOND }
}

fn caching() -> LogqlOptions {
    LogqlOptions { caches_partials: true, ..LogqlOptions::default() }
}

fn evaluate(
    source: &dyn LogSource,
    text: &str,
    times: QueryTimes,
    options: &LogqlOptions,
) -> Result<PointMap, LogqlError> {
    let expr = logql::parse(text).expect("a query");
    let value = match times {
        QueryTimes::Instant(time) => logql::evaluate_instant(source, &expr, time, options),
        QueryTimes::Range { start, step } => {
            logql::evaluate_range(source, &expr, start, start + 9 * step, step, options)
        }
    };
    value.map(collect_points)
}

/// Ten lines a second, in four segments of ten row groups.
fn flushed_world() -> TestWorld {
    let world = TestWorld::new(Signal::Logs, 1);
    let line = |at: i64| format!(r#"{{"level":"l{}","size":{at},"text":"{}"}}"#, at % 3, "x".repeat(60));
    let row = |at: i64| Row { stream: at as usize % 2, time: at * SECOND / 10 + 1, line: line(at), trace: None };
    let rows: Vec<Row> = (0..LINES).map(row).collect();
    for segment in rows.chunks(500) {
        segment.chunks(50).for_each(|batch| append_lines(&world, 0, &batch.iter().collect::<Vec<_>>()));
        world.write_segment(0);
        world.drop_flushed(0);
    }
    world
}

/// Compares the answer with that of a query without the cache. Returns the number of lines that it read.
#[track_caller]
fn lines_read(scope: TenantScope, text: &str, times: QueryTimes, options: &LogqlOptions) -> u64 {
    let counters = Arc::new(ReadCounters::default());
    let _within = RUNTIME.enter();
    let rows = |counters| {
        FederatedRows::<LogReader>::new(std::slice::from_ref(&scope), scope.budget.clone(), counters).lines()
    };
    let want =
        evaluate(&rows(Arc::default()), text, times, &LogqlOptions { caches_partials: false, ..options.clone() });
    let source = rows(counters.clone());
    assert_eq!(find_difference(evaluate(&source, text, times, options), want, 1e-9), None, "{text} at {times:?}");
    counters.lines()
}

#[test]
fn a_moved_range_reads_only_new_row_groups() {
    let world = flushed_world();
    for text in [
        BY_LEVEL,
        r#"count_over_time({app="api"}[10s])"#,
        r#"bytes_rate({app="api"} |= "l1" [10s])"#,
        r#"quantile_over_time(0.9, {app="api"} | json | unwrap size [10s]) by (level)"#,
        r#"last_over_time({app="api"} | json | unwrap size [10s]) by (level)"#,
    ] {
        let read = |second| lines_read(world.scope(), text, steps_from(second), &caching());
        assert!(read(110) >= 300, "{text}");
        assert_eq!([read(110), read(120), read(150)], [0; 3], "{text}");
        assert!((1..=400).contains(&read(90)), "{text}");
    }
}

#[test]
fn a_moved_instant_query_reads_only_the_ends_of_its_window() {
    let world = flushed_world();
    let text = r#"topk(2, sum by (level) (count_over_time({app="api"} | json [150s])))"#;
    let read = |time| lines_read(world.scope(), text, QueryTimes::Instant(time), &caching());
    assert_eq!(read(200 * SECOND), 1_500);
    for time in [201 * SECOND + 7, 217 * SECOND + SECOND / 3, 301 * SECOND - 1] {
        assert!(read(time) <= 50, "{time}");
    }
}

#[test]
fn partial_results_are_not_used_where_they_may_differ() {
    let world = flushed_world();
    let read = |rows, text, options: &LogqlOptions| lines_read(rows, text, steps_from(110), options);
    assert_eq!(read(world.scope(), BY_LEVEL, &caching()), 1_000);
    assert_eq!(read(world.scope(), BY_LEVEL, &LogqlOptions::default()), 1_000);

    let clock = r#"sum by (at) (count_over_time({app="api"} | label_format at=`{{ now.Unix }}` [10s]))"#;
    for now in [SECOND, 2 * SECOND] {
        assert_eq!(read(world.scope(), clock, &LogqlOptions { now, ..caching() }), 1_000);
    }

    let levels = r#"sum by (detected_level) (count_over_time({app="api"}[10s]))"#;
    for (field, want) in [("level", 1_000), ("level", 0), ("text", 1_000)] {
        let mut limits = TenantLimits::default();
        limits.discover.levels = true;
        limits.discover.level_fields = vec![field.to_owned()];
        let rows = TenantScope { limits: Arc::new(limits), ..world.scope() };
        assert_eq!(read(rows, levels, &caching()), want, "{field}");
    }

    // The retention ends within an interval, whose remaining rows are read.
    let settings = RetentionSettings::default().with_period(Signal::Logs, Duration::from_secs(1));
    let rows = world.scope_with_retention(settings, 134_000);
    assert_eq!(read(rows, BY_LEVEL, &caching()), 70);

    world.request_delete(r#"{app="api"} |= "l1""#, TimeRange::ALL);
    assert!(read(world.scope(), BY_LEVEL, &caching()) > 600);
}

#[test]
fn limits_apply_to_cached_series() {
    let world = flushed_world();
    let _within = RUNTIME.enter();
    let text = r#"sum by (size) (count_over_time({app="api"} | json [10s]))"#;
    let ask = |second, options| evaluate(&world.lines(), text, steps_from(second), &options).map(|all| all.len());
    assert_eq!(ask(110, caching()), Ok(1_000));
    assert_eq!(ask(110, LogqlOptions { max_series: 999, ..caching() }), Err(LogqlError::TooManySeries { limit: 999 }));
    assert!(
        ask(110, LogqlOptions { memory: model::QueryMemory::with_limit(model::ByteSize(100_000)), ..caching() })
            .is_err()
    );
    // Series of intervals before the range do not count.
    assert_eq!(ask(120, LogqlOptions { max_series: 900, ..caching() }), Ok(900));
}

#[test]
fn a_query_with_little_memory_caches_nothing() {
    let world = flushed_world();
    let options = || LogqlOptions { memory: model::QueryMemory::with_limit(model::ByteSize(4_000)), ..caching() };
    let read = || lines_read(world.scope(), BY_LEVEL, steps_from(110), &options());
    assert_eq!([read(), read()], [1_000; 2]);
}

#[test]
fn peers_cache_their_row_groups_if_the_query_allows_it() {
    let world = flushed_world();
    let _within = RUNTIME.enter();
    world.add_queriers(&[true, true]);
    let read = |options| lines_read(world.scope(), BY_LEVEL, steps_from(110), &options);
    assert_eq!([read(caching()), read(caching()), read(LogqlOptions::default())], [1_000, 0, 1_000]);
    assert!(world.peer_task_counts().0 > 0);
}

#[test]
fn peers_send_the_packed_values_of_quantiles() {
    let world = flushed_world();
    let _within = RUNTIME.enter();
    world.add_queriers(&[true, true]);
    let text = r#"quantile_over_time(0.9, {app="api"} | json | unwrap size [30s]) by (app)"#;
    let read = || lines_read(world.scope(), text, steps_from(110), &caching());
    assert_eq!([read(), read()], [1_200, 0]);
    assert!(world.peer_task_counts().0 > 0);
}

#[test]
fn caches_forget_only_replaced_objects() {
    let world = flushed_world();
    let _within = RUNTIME.enter();
    let rows = world.scope();
    let sweep = || {
        let catalog = RUNTIME.block_on(rows.backends.catalog.newest()).expect("a catalog");
        rows.backends.forget_replaced_objects(&catalog);
        (rows.backends.object_readers.is_empty(), rows.backends.results.as_ref().expect("not off").bytes())
    };
    let read = || lines_read(world.scope(), BY_LEVEL, steps_from(110), &caching());
    assert_eq!(read(), 1_000);
    assert!(matches!(sweep(), (false, 1..)));
    assert_eq!(read(), 0);
    world.merge_objects(0, 4, u64::MAX);
    assert_eq!(sweep(), (true, 0));
}

#[test]
fn no_store_skips_the_cache() {
    let world = flushed_world();
    let _within = RUNTIME.enter();
    let routes = crate::router(world.querier(Arc::new(LimitTable::new(&LimitOverrides::default()))));
    let read = |path: &str, cache_control: &str| {
        let query = model::percent::encode_query(r#"count_over_time({app="api"}[300s])"#);
        let request = Request::get(format!("/loki/api/v1/{path}&query={query}"))
            .header(CACHE_CONTROL, cache_control)
            .extension(RequestCaller::trusted_for("acme"));
        let response = RUNTIME.block_on(routes.clone().oneshot(request.body(Body::empty()).expect("a request")));
        let body = RUNTIME.block_on(to_bytes(response.expect("answers").into_body(), usize::MAX)).expect("a body");
        let answer: serde_json::Value = serde_json::from_slice(&body).expect("JSON");
        answer["data"]["stats"]["summary"]["totalLinesProcessed"].as_i64().expect("a number")
    };
    for path in ["query?time=200.0", "query_range?start=100.0&end=200.0&step=20"] {
        let lines = ["no-store", "max-age=0", "max-age=0", "no-store"].map(|header| read(path, header));
        assert_eq!(lines, [LINES, LINES, 0, LINES], "{path}");
    }
}

#[test]
fn an_explanation_shows_the_plan_that_ran() {
    let world = flushed_world();
    let _within = RUNTIME.enter();
    let routes = crate::router(world.querier(Arc::new(LimitTable::new(&LimitOverrides::default()))));
    let fetch_data = |path: &str, query: &str, explain: &str| {
        let query = model::percent::encode_query(query);
        let request = Request::get(format!("/loki/api/v1/{path}&query={query}&explain={explain}"))
            .extension(RequestCaller::trusted_for("acme"));
        let response = RUNTIME.block_on(routes.clone().oneshot(request.body(Body::empty()).expect("a request")));
        let body = RUNTIME.block_on(to_bytes(response.expect("answers").into_body(), usize::MAX)).expect("a body");
        serde_json::from_slice::<serde_json::Value>(&body).map(|answer| answer["data"].clone()).map_err(|_| body)
    };

    let by_level = r#"sum by (level) (count_over_time({app="api"} | json [300s]))"#;
    let sources = |data: &serde_json::Value| -> Vec<serde_json::Value> {
        data["explain"]["reads"].as_array().expect("a list").iter().map(|read| read["source"].clone()).collect()
    };
    for (path, query, [first_source, second_source]) in [
        ("query?time=200.0", by_level, ["row_groups", "cached_row_groups"]),
        ("query_range?start=100.0&end=200.0&step=20", by_level, ["row_groups", "cached_row_groups"]),
        ("query_range?start=0.0&end=200.0", r#"{app="api"} | json | size < 3"#, ["objects", "objects"]),
    ] {
        let explained = fetch_data(path, query, "true").expect("data");
        let plain = fetch_data(path, query, "false").expect("data");
        let again = fetch_data(path, query, "true").expect("data");
        assert_eq!(sources(&explained), ["heads", first_source], "{path}");
        assert_eq!(sources(&again), ["heads", second_source], "{path}");
        assert_eq!(again["explain"]["counts"]["rows_read"], plain["stats"]["summary"]["totalLinesProcessed"], "{path}");
        assert!(plain.get("explain").is_none(), "{path}");
        assert_eq!(explained["result"], plain["result"], "{path}");
        assert_eq!(explained["explain"]["plans"][0]["selector"], r#"{app="api"}"#, "{path}");
        assert_eq!(explained["explain"]["counts"]["rows_read"], LINES, "{path}");
        assert_eq!(explained["stats"]["summary"]["totalLinesProcessed"], LINES, "{path}");

        let error = fetch_data(path, query, "yes").expect_err("an error text");
        assert_eq!(error, r#"invalid parameter "explain": "yes" is not true or false"#);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 16, ..ProptestConfig::default() })]

    #[test]
    fn answers_agree_while_the_range_moves(
        all in random_logs::rows(0..300),
        texts in prop::collection::vec(random_logs::metric(), 5),
        shards in 1..3u32,
        mut chance in any_choices(),
        works in prop::collection::vec(any::<bool>(), 0..2),
        step in 1..12i64,
        moves in prop::collection::vec((-4..9i64, 0..SECOND), 5),
    ) {
        let world = TestWorld::new(Signal::Logs, shards);
        spread_lines(&world, shards, &all, &mut chance);
        let _within = RUNTIME.enter();
        world.add_queriers(&works);
        let one_place = single_log_source(&all);
        let step = step * SECOND;
        for (steps, nanos) in moves {
            let has_threads = chance.choose(2) == 0;
            let options = LogqlOptions { spare_threads: Arc::new(move || has_threads.then(|| Box::new(()) as _)), ..caching() };
            for times in [QueryTimes::Range { start: steps * step, step }, QueryTimes::Instant((steps + 4) * step + nanos)] {
                for text in &texts {
                    let got = evaluate(&world.lines(), text, times, &options);
                    let want = evaluate(&one_place, text, times, &options);
                    prop_assert_eq!(find_difference(got, want, 1e-9), None, "{} at {:?}", text, times);
                }
            }
            if chance.choose(3) == 0 {
                chance.flush_and_merge(&world, shards);
            }
        }
    }
}
