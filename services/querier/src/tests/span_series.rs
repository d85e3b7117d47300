//! Series of spans are the same from stored counts, from counted rows, and from rows.

use super::*;
use crate::backends::shard_heads::HeadQuery;
use crate::metric_rows::series_reader::SeriesReader;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::tenant_rows::TenantScope;
use crate::span_series::run_metrics_query;
use crate::trace_rows::TraceRows;
use model::{ByteSize, Reason};
use spans::SpanKind;
use spans::fixture::{PlainSpan, encode_request};
use std::collections::BTreeSet;
use std::time::Duration;
use tenancy::RetentionSettings;
use traceql::TraceqlBody;
use traceql::metrics::{MetricsOptions, MetricsSteps};

/// A chain of four spans, 10 seconds apart and in a request each. The first two are flushed.
fn world_with_calls() -> TestWorld {
    let world = TestWorld::new(Signal::Traces, 1);
    let kinds = [SpanKind::Server, SpanKind::Client, SpanKind::Server, SpanKind::Internal];
    for (id, (service, kind)) in (1..).zip(["web", "web", "api", "api"].into_iter().zip(kinds)) {
        let start = 10 * id as i64 * SECOND;
        let body = encode_request(&[PlainSpan {
            kind,
            ..PlainSpan::new(7, id, id - 1, "op").in_service(service).at(start, 1)
        }]);
        let format = BodyFormat::Opaque(Signal::Traces);
        world.append(0, &batch_header(format, 1, &body, TimeRange::new(start, start), Vec::new()), &body);
        if id == 2 {
            world.write_segment(0);
            world.drop_flushed(0);
        }
    }
    world
}

fn reader_at(world: &TestWorld, now_ms: i64) -> SeriesReader {
    SeriesReader::new(TenantScope { now_ms, ..world.scope() })
}

fn promql_at(reader: &SeriesReader, query: &str) -> Vec<String> {
    let answer = promql::evaluate_instant(reader, &promql::parse(query).expect("a query"), 60_000, &Default::default());
    let QueryValue::Vector(samples) = answer.expect("an answer").value else { panic!("{query}") };
    let mut lines = Vec::new();
    for sample in samples {
        let SampleValue::Float(value) = sample.value else { panic!("{query}") };
        lines.push(format!("{} {value}", Vec::from_iter(sample.labels.iter().map(|(_, value)| value)).join(">")));
    }
    lines.sort();
    lines
}

/// Returns the values of the only series, and the number of rows that were read for it.
fn traceql_values(world: &TestWorld, query: &str, steps: MetricsSteps) -> (Vec<f64>, u64) {
    let TraceqlBody::Metrics(expr) = traceql::parse(query).expect("a query").body else { panic!("{query}") };
    let scope = world.scope();
    let rows = TraceRows::new(std::slice::from_ref(&scope), scope.budget.clone(), Arc::new(|| None));
    let options = MetricsOptions { steps, max_exemplars: 10, max_series: 10, measures_quantiles: false };
    let answer = run_metrics_query(&rows, query, &expr, &options).expect("an answer");
    (answer.series[0].samples.iter().map(|(_, value)| *value).collect(), answer.inspected_spans)
}

const CALLS: &str = "sum by (service) (traces_spanmetrics_calls_total)";
const GRAPH: &str = "sum by (client, server) (traces_service_graph_request_total)";

#[test]
fn promql_reads_the_spans_up_to_now_without_deleted_ones() {
    let world = world_with_calls();
    let reader = reader_at(&world, 60_000);
    assert_eq!(promql_at(&reader, CALLS), ["api 2", "web 2"]);
    assert_eq!(promql_at(&reader, GRAPH), ["user>web 1", "web>api 1"]);
    assert_eq!(reader.label_values("server", &[], TimeRange::ALL), Ok(vec!["api".into(), "web".into()]));
    assert_eq!(reader.without_span_series().series(&[], TimeRange::ALL).map(|all| all.len()), Ok(0));
    assert_eq!(reader_at(&world, 9 * 86_400_000).label_values("server", &[], TimeRange::ALL), Ok(Vec::new()));
    assert_eq!(promql_at(&reader_at(&world, 44_000), CALLS), ["api 0", "web 2"]);

    world.request_delete("{kind=client}", TimeRange::new(0, 60 * SECOND));
    assert_eq!(promql_at(&reader_at(&world, 60_000), CALLS), ["api 2", "web 1"]);
    assert_eq!(promql_at(&reader_at(&world, 60_000), GRAPH), ["user>web 1"]);
}

#[test]
fn counted_rows_return_when_a_retention_is_taken_back() {
    let world = world_with_calls();
    world.request_delete("{kind=internal}", TimeRange::new(0, 60 * SECOND));
    let periods = [(Signal::Traces, Duration::from_secs(48))].into_iter().collect();
    let shortened = world.scope_with_retention(RetentionSettings { periods, shorter: Vec::new() }, 60_000);
    assert_eq!(promql_at(&SeriesReader::new(shortened), CALLS), ["api 1", "web 1"]);
    assert_eq!(promql_at(&reader_at(&world, 60_000), CALLS), ["api 1", "web 2"]);
}

#[test]
fn selectors_of_other_metrics_read_no_spans() {
    let world = world_with_calls();
    let reader = reader_at(&world, 60_000);
    assert!(promql_at(&reader, r#"up or {job="web"}"#).is_empty());
    assert!(reader.rows().backends.object_readers.span_counts.is_empty());
}

#[test]
fn only_queries_that_can_select_span_metrics_need_a_leader_of_traces() {
    let check = |world: TestWorld, want: Result<(), Reason>| {
        let list_servers = || reader_at(&world, 60_000).label_values("server", &[], TimeRange::ALL).map(drop);
        list_servers().expect("an answer");
        world.remove_leaders(Signal::Traces);
        assert_eq!(list_servers().map_err(|error| error.reason), want);
        assert_eq!(promql_at(&reader_at(&world, 60_000), "up or vector(1)"), [" 1"]);
        if want.is_ok() {
            assert_eq!(promql_at(&reader_at(&world, 60_000), "traces_spanmetrics_calls_total or vector(1)"), [" 1"]);
        }
    };
    // Traces have no shards yet.
    check(TestWorld::new(Signal::Metrics, 1), Ok(()));
    // Only the head knows whether a tenant without flushed spans has any.
    check(TestWorld::new(Signal::Traces, 1), Err(Reason::Unavailable));
    check(world_with_calls(), Err(Reason::Unavailable));
}

#[test]
fn a_busy_leader_may_take_longer_than_an_election() {
    let world = world_with_calls();
    let reader = reader_at(&world, 60_000);
    let rows = reader.rows();
    let query = HeadQuery::new(&rows.tenant, Signal::Traces, transport::v1::SelectKind::Rows);
    let clock = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().expect("starts");

    for (seconds, want) in [(30, Ok(())), (300, Err(Reason::Unavailable))] {
        world.delay_answers(std::time::Duration::from_secs(seconds));
        let heads = clock.block_on(rows.backends.heads.query_all(&query, &rows.partial));
        assert_eq!(heads.map(drop).map_err(|error| error.reason), want);
    }
}

#[test]
fn traceql_reads_only_the_rows_that_counts_cannot_answer() {
    let world = world_with_calls();
    let range = |step: i64| MetricsSteps::range(step * SECOND, 40 * SECOND, step * SECOND).expect("steps");
    let instant = MetricsSteps::instant(10 * SECOND, 40 * SECOND).expect("steps");
    for (query, steps, values, rows) in [
        ("{} | count_over_time()", range(15), vec![1.0, 2.0, 1.0], 0),
        ("{} | count_over_time()", range(20), vec![2.0, 2.0], 4),
        ("{} | count_over_time()", instant, vec![4.0], 2),
        ("{duration > 0} | count_over_time()", range(15), vec![1.0, 2.0, 1.0], 4),
        ("{kind=client} >> {} | count_over_time() by (rootServiceName)", instant, vec![2.0], 2),
    ] {
        assert_eq!(traceql_values(&world, query, steps), (values, rows), "{query}");
    }
}

#[test]
fn a_server_counts_as_a_root_only_if_its_trace_has_none() {
    let world = world_with_calls();
    let check = |query: &str, values: [f64; 3], rows: u64| {
        let steps = MetricsSteps::range(15 * SECOND, 40 * SECOND, 15 * SECOND).expect("steps");
        let got = traceql_values(&world, &format!("{{{query}}} | count_over_time()"), steps);
        assert_eq!(got, (values.to_vec(), rows), "{query}");
    };
    check("nestedSetParent < 0", [1.0, 0.0, 0.0], 0);

    world.request_delete("{nestedSetParent < 0 || kind = client}", TimeRange::new(0, 60 * SECOND));
    check("nestedSetParent < 0", [0.0, 1.0, 0.0], 1);
    check("nestedSetParent < 0 && duration > 0", [0.0, 1.0, 0.0], 1);
    check("nestedSetParent < 0 || kind = server", [0.0, 1.0, 0.0], 0);
    check("nestedSetParent >= 0", [0.0, 0.0, 1.0], 1);
}

#[test]
fn label_values_do_not_build_the_series_of_spans() {
    let world = TestWorld::new(Signal::Traces, 1);
    let span = |id: u64| PlainSpan::new(7, id, 0, &format!("{id:01000}")).in_service("web").at(SECOND, 1);
    let body = encode_request(&Vec::from_iter((1..=100).map(span)));
    let times = TimeRange::new(SECOND, SECOND);
    world.append(0, &batch_header(BodyFormat::Opaque(Signal::Traces), 100, &body, times, Vec::new()), &body);
    let all = reader_at(&world, 60_000).series(&[], TimeRange::ALL).expect("series");

    let budget = ReadBudget::new(ByteSize::mib(1), ByteSize(u64::MAX), Arc::new(|| false));
    let reader = SeriesReader::new(TenantScope { now_ms: 60_000, budget, ..world.scope() });
    for label in ["service", "span_name", "le", "__name__", "other"] {
        let want = BTreeSet::from_iter(all.iter().filter_map(|labels| labels.get(label)).map(Box::from));
        assert_eq!(reader.label_values(label, &[], TimeRange::ALL), Ok(Vec::from_iter(want)), "{label}");
    }
    assert_eq!(reader.series(&[], TimeRange::ALL).map_err(|error| error.reason), Err(Reason::Unprocessable));
}
