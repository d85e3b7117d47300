//! Which queries count for which operation.

use model::TimeRange;
use ouro_insights::traces::{OperationAnalysis, OperationOrder, OperationReport};
use spans::fixture::{PlainSpan, PlainValue, table_of};
use spans::{NumberField, SpanColumns, SpanKind, SpanStatus, SpanTable};

const SECOND: i64 = 1_000_000_000;

fn operation(trace: u128, id: u64, parent: u64, name: &str, kind: SpanKind) -> PlainSpan {
    PlainSpan { kind, ..PlainSpan::new(trace, id, parent, name).in_service("shop").at(10, trace as i64 * SECOND) }
}

fn query(trace: u128, id: u64, parent: u64, key: &str, text: &str) -> PlainSpan {
    PlainSpan::new(trace, id, parent, "SELECT").at(id as i64, SECOND / 8).with(key, PlainValue::Text(text.into()))
}

fn analyze(spans: &[PlainSpan], range: TimeRange, service: Option<&str>) -> (Vec<OperationReport>, bool) {
    let table = table_of(spans);
    let mut analysis = OperationAnalysis::new(range, service.map(str::to_owned));
    analysis.add_traces(&table, table.fragments().expect("fragments"), &|_| true).expect("columns");
    let is_complete = analysis.is_complete();
    (analysis.finish(OperationOrder::default()), is_complete)
}

/// Expects the name of each operation, with the most queries of one run.
fn check(spans: &[PlainSpan], want: &[(&str, u64)]) {
    let (reports, _) = analyze(spans, TimeRange::ALL, None);
    assert_eq!(Vec::from_iter(reports.iter().map(|report| (&*report.name, report.queries_max))), want);
}

#[test]
fn a_query_counts_for_the_nearest_operation_above_it() {
    let spans = [
        operation(1, 1, 0, "a view", SpanKind::Server),
        PlainSpan::new(1, 2, 1, "render"),
        query(1, 3, 2, "db.statement", "a"),
        operation(1, 4, 2, "a task", SpanKind::Consumer),
        query(1, 5, 4, "db.query.text", "b"),
        query(1, 20, 1, "db.system", "sqlite"),
    ];
    check(&spans, &[("a task", 1), ("a view", 2)]);
}

#[test]
fn nested_queries_count_once_and_those_without_an_operation_not_at_all() {
    let job = operation(1, 1, 0, "job", SpanKind::Internal);
    check(&[job, query(1, 2, 1, "sql.query", "a"), query(1, 3, 2, "sql.query", "a")], &[("job", 1)]);
    check(
        &[query(1, 1, 0, "db.statement", "a"), query(2, 1, 9, "db.statement", "a"), PlainSpan::new(2, 2, 9, "x")],
        &[],
    );
}

#[test]
fn a_repeated_statement_is_reported_with_its_worst_request() {
    let mut spans = Vec::new();
    for (trace, repeats) in [(1, 4), (2, 8), (3, 6), (4, 0)] {
        let status = if trace == 1 { SpanStatus::Error } else { SpanStatus::Unset };
        spans.push(PlainSpan { status, ..operation(trace, 1, 0, "GET /", SpanKind::Server) });
        spans.extend((0..repeats).map(|n| query(trace, 2 + n, 1, "db.statement", &format!("SELECT a WHERE id = {n}"))));
    }
    let (reports, _) = analyze(&spans, TimeRange::ALL, Some("shop"));
    let [report] = &reports[..] else { panic!("{reports:?}") };
    assert_eq!([report.count, report.errors, report.queries_max], [4, 1, 8]);
    assert_eq!([report.seconds_p50, report.seconds_p95, report.seconds_total], [2.0, 4.0, 10.0]);
    assert_eq!([report.queries_mean, report.query_seconds_mean], [4.5, 4.5 / 8.0]);
    assert!(report.slowest_trace_id.ends_with("04"));
    let [repeated] = &report.repeated[..] else { panic!("{report:?}") };
    assert_eq!((&*repeated.statement, repeated.max_count, repeated.requests), ("SELECT a WHERE id = ?", 8, 2));
    assert_eq!(repeated.seconds_mean, 7.0 / 8.0);
    assert!(repeated.trace_id.ends_with("02") && repeated.span_id.ends_with("02"));

    assert_eq!(analyze(&spans, TimeRange::ALL, Some("other")).0, []);
    assert_eq!(analyze(&spans, TimeRange::new(11, 20), None).0, []);
}

#[test]
fn names_with_ids_are_bounded() {
    let spans: Vec<_> =
        (1..=2001).map(|trace| operation(trace, 1, 0, &format!("/{trace}"), SpanKind::Server)).collect();
    let (reports, is_complete) = analyze(&spans, TimeRange::ALL, None);
    assert_eq!((reports.len(), is_complete), (2000, false));
}

#[test]
fn long_names_are_cut() {
    let name = "é".repeat(5000);
    let (reports, _) = analyze(&[PlainSpan::new(1, 1, 0, &name).in_service(&name)], TimeRange::ALL, Some(&name));
    assert_eq!((reports[0].service.len(), reports[0].name.len()), (1024, 1024));
}

#[test]
fn taking_a_connection_is_no_query() {
    for (name, key, want) in [
        ("connect", "db.system", 0),
        ("connect", "db.statement", 0),
        ("pg-pool.connect", "db.system", 0),
        ("HikariDataSource.getConnection", "db.system.name", 0),
        ("sql.conn.reset_session", "db.system", 0),
        ("CONNECT shop", "db.system", 0),
        ("SELECT shop.connection", "db.system", 1),
        ("CLOSE cursor", "db.statement", 1),
    ] {
        let call = PlainSpan { name: name.into(), ..query(1, 2, 1, key, name) };
        check(&[operation(1, 1, 9, "view", SpanKind::Server), call], &[("view", want)]);
    }
}

#[test]
fn a_sampled_request_stands_for_those_that_were_dropped() {
    let usual = PlainSpan { trace_state: "ot=th:f8".into(), ..operation(1, 1, 0, "view", SpanKind::Server) };
    let failed = PlainSpan { status: SpanStatus::Error, ..operation(9, 1, 0, "view", SpanKind::Server) };
    let report = &analyze(&[usual, query(1, 2, 1, "db.statement", "a"), failed], TimeRange::ALL, None).0[0];
    assert_eq!([report.count, report.errors, report.queries_max], [33, 1, 1]);
    assert_eq!([report.seconds_p95, report.seconds_total, report.queries_mean], [1.0, 41.0, 32.0 / 33.0]);
}

#[test]
fn the_selected_runs_are_sorted_by_any_figure() {
    let runs = [(1, "often"), (2, "often"), (3, "often"), (4, "slow"), (9, "left out")];
    let table = table_of(&runs.map(|(trace, name)| operation(trace, 1, 0, name, SpanKind::Server)));
    let durations = table.numbers(NumberField::Duration).expect("a column");
    for (order, want) in [(OperationOrder::TotalTime, ["often", "slow"]), (OperationOrder::P95, ["slow", "often"])] {
        let mut analysis = OperationAnalysis::new(TimeRange::ALL, None);
        let is_selected = |row: u32| durations[row as usize] < 9 * SECOND;
        analysis.add_traces(&table, table.fragments().expect("fragments"), &is_selected).expect("columns");
        assert_eq!(Vec::from_iter(analysis.finish(order).into_iter().map(|report| report.name)), want);
    }
}
