//! Metrics queries over a few spans, however these are divided.

use super::*;
use crate::{TraceqlBody, TraceqlError, parse};
use eval::EvalError;
use spans::fixture::{PlainSpan, PlainValue, table_of};
use spans::{SpanStatus, TraceId};

const SECOND: i64 = 1_000_000_000;

/// Each span is a trace. The steps end at 10, 20 and 30 seconds.
fn shop_spans() -> Vec<PlainSpan> {
    let span = |id: u64, service: &str, name: &str, start: i64, seconds: i64| {
        PlainSpan::new(id.into(), id, 0, name).in_service(service).at(start * SECOND, seconds * SECOND)
    };
    let event = |name: &str, tries: i64| (0, name.to_owned(), vec![("tries".to_owned(), PlainValue::Int(tries))]);
    vec![
        PlainSpan {
            events: vec![event("retry", 1), event("exception", 3)],
            ..span(1, "web", "list", 1, 1).with("size", PlainValue::Int(4))
        },
        span(2, "web", "list", 10, 3).with("size", PlainValue::Double(0.5)),
        PlainSpan {
            status: SpanStatus::Error,
            ..span(3, "web", "pay", 11, 4).with("size", PlainValue::Text("9".into()))
        },
        span(4, "db", "select", 12, 2).with("size", PlainValue::Int(0)),
        span(5, "db", "select", 20, -1),
        span(6, "db", "late", 31, 1),
    ]
}

fn options() -> MetricsOptions {
    let steps = MetricsSteps::range(10 * SECOND, 25 * SECOND, 10 * SECOND).expect("valid steps");
    MetricsOptions { steps, max_exemplars: 100, max_series: 100, measures_quantiles: false }
}

/// Gives each table of `table_len` spans a partial result of its own.
fn run(
    query: &str,
    options: MetricsOptions,
    table_len: usize,
    budget: &EvalBudget<'_>,
) -> TraceqlResult<MetricsAnswer> {
    let TraceqlBody::Metrics(expr) = parse(query).expect("a valid query").body else { panic!("{query} is a search") };
    evaluate_metrics(&expr, &options, budget, &mut |evaluator| {
        let add_table = |spans: &[PlainSpan]| {
            let table = table_of(spans);
            let rows = evaluator.aggregation().pipeline.matching_rows(&table, budget)?.to_vec();
            let mut partial = evaluator.new_partial();
            evaluator.add_rows(&mut partial, &table, &rows, &spans::SpanWeights::read(&table, true)?).map(|()| partial)
        };
        shop_spans().chunks(table_len).map(add_table).collect()
    })
}

fn answer(query: &str, options: MetricsOptions, table_len: usize) -> MetricsAnswer {
    run(query, options, table_len, &EvalBudget::new(1 << 30, &|| false)).expect("an answer")
}

fn describe(series: &MetricsSeries) -> String {
    let labels = series.labels.iter().map(|(name, value)| format!("{name}={}", value.to_text()));
    let samples =
        series.samples.iter().map(|(time, value)| format!("{}:{}", time / SECOND, (value * 1e3).round() / 1e3));
    labels.chain(samples).collect::<Vec<_>>().join(" ")
}

fn check(query: &str, options: MetricsOptions, want: &[&str]) {
    for table_len in [1, 4, 6] {
        let got: Vec<String> = answer(query, options, table_len).series.iter().map(describe).collect();
        assert_eq!(got, want, "{query} in tables of {table_len}");
    }
}

#[test]
fn functions_aggregate_spans_by_their_start() {
    let cases: &[(&str, &[&str])] = &[
        ("{} | rate()", &["__name__=rate 10:0.2 20:0.3 30:0"]),
        ("{false} | count_over_time()", &["__name__=count_over_time 10:0 20:0 30:0"]),
        ("{false} | count_over_time() by (name)", &[]),
        ("{false} | quantile_over_time(duration, .5)", &[]),
        ("{} | count_over_time() by (.missing)", &[".missing=nil 10:2 20:3 30:0"]),
        (
            r#"{name!="select"} | count_over_time() by (name, .missing, status)"#,
            &["name=list status=unset 10:2 20:0 30:0", "name=pay status=error 10:0 20:1 30:0"],
        ),
        ("{} | min_over_time(duration)", &["__name__=min_over_time 10:1 20:0"]),
        ("{} | max_over_time(span.size)", &["__name__=max_over_time 10:4 20:0"]),
        ("{} | sum_over_time(duration)", &["__name__=sum_over_time 10:4 20:6"]),
        ("{} | avg_over_time(.size) by (name)", &["name=list 10:2.25", "name=select 20:0"]),
        (
            "{} | histogram_over_time(.size)",
            &["__bucket=0.0 10:0 20:1 30:0", "__bucket=0.5 10:1 20:0 30:0", "__bucket=4.0 10:1 20:0 30:0"],
        ),
        (
            r#"{resource.service.name="web"} | quantile_over_time(duration, 1, .5, 1)"#,
            &["p=0.5 10:1.074 20:4.295 30:0", "p=1.0 10:4.295 20:4.295 30:0"],
        ),
    ];
    cases.iter().for_each(|(query, want)| check(query, options(), want));
}

#[test]
fn functions_use_the_event_that_the_filter_looks_for() {
    let cases: &[(&str, &[&str])] = &[
        ("{event:name=`exception`} | count_over_time() by (event:name)", &["event:name=exception 10:1 20:0 30:0"]),
        ("{event:name!=nil} | count_over_time() by (event:name)", &["event:name=retry 10:1 20:0 30:0"]),
        ("{event.tries>2} | max_over_time(event.tries)", &["__name__=max_over_time 10:3"]),
        ("{event.tries>5 || .size=4} | max_over_time(event.tries)", &["__name__=max_over_time 10:1"]),
    ];
    cases.iter().for_each(|(query, want)| check(query, options(), want));
}

#[test]
fn operators_work_step_by_step() {
    let cases: &[(&str, &[&str])] = &[
        ("({status=error} | rate()) / ({} | rate())", &["__name__=(rate / rate) 10:0 20:0.333"]),
        ("1 - ({} | rate()) * 2", &["__name__=rate 10:0.6 20:0.4 30:1"]),
        ("({status=error} | rate() by (name)) / ({} | rate() by (name))", &["name=pay 20:1"]),
        ("({} | rate()) / ({status=error} | rate() by (name))", &["name=pay 20:3"]),
        ("{} | max_over_time(duration) > 3s", &["__name__=max_over_time 20:4"]),
        ("{} | count_over_time() by (name) | topk(1)", &["name=list 10:2 30:0", "name=select 20:2"]),
        ("{} | count_over_time() by (name) != 0 | bottomk(1)", &["name=list 10:2", "name=pay 20:1"]),
    ];
    cases.iter().for_each(|(query, want)| check(query, options(), want));
}

#[test]
fn an_instant_query_includes_both_ends() {
    let steps = MetricsSteps::instant(10 * SECOND, 20 * SECOND).expect("valid steps");
    check("{} | rate()", MetricsOptions { steps, ..options() }, &["__name__=rate 20:0.4"]);
}

#[test]
fn compare_counts_values_on_both_sides() {
    let names = |query: &str, table_len| -> Vec<String> {
        let series = answer(query, options(), table_len).series;
        series.iter().filter(|series| series.labels[1].0 == "name").map(describe).collect()
    };
    let want = [
        "__meta_error=__too_many_values__ name=nil",
        "__meta_type=baseline name=list 10:2 20:0 30:0",
        "__meta_type=baseline_total name=nil 10:2 20:2 30:0",
        "__meta_type=selection name=pay 10:0 20:1 30:0",
        "__meta_type=selection_total name=nil 10:0 20:1 30:0",
    ];
    for table_len in [1, 6] {
        assert_eq!(names("{} | compare({status=error}, 1)", table_len), want);
        assert_eq!(names("{} | compare({}, 1, 10000000000, 11000000000)", table_len), want);
    }
}

#[test]
fn compare_leaves_out_whole_fields_at_the_limit() {
    let MetricsAnswer { series, is_truncated, .. } =
        answer("{} | compare({status=error})", MetricsOptions { max_series: 7, ..options() }, 6);
    let kinds: Vec<String> = series.iter().map(|series| series.labels[0].1.to_text()).collect();
    assert_eq!(kinds, ["baseline", "baseline_total", "selection", "selection_total"]);
    assert!(is_truncated && series.iter().all(|one| one.labels[1].0 == series[0].labels[1].0));
}

#[test]
fn exemplars_name_the_trace_with_the_greatest_value() {
    let exemplars = |query: &str, max_exemplars| -> Vec<(TraceId, f64)> {
        let series = answer(query, MetricsOptions { max_exemplars, ..options() }, 2).series;
        series.iter().flat_map(|series| &series.exemplars).map(|exemplar| (exemplar.trace_id, exemplar.value)).collect()
    };
    assert_eq!(exemplars("{} | avg_over_time(duration)", 100), [(TraceId(2), 3.0), (TraceId(3), 4.0)]);
    assert_eq!(exemplars("{} | histogram_over_time(duration)", 1), [(TraceId(3), 4.0)]);
    assert_eq!(exemplars("({status=error} | rate()) * 10", 100), [(TraceId(3), 1.0)]);
    assert_eq!(exemplars("{} | rate()", 0), []);
}

#[test]
fn series_beyond_the_limit_are_left_out_whole() {
    let options = MetricsOptions { max_series: 1, ..options() };
    check("{} | count_over_time() by (name)", options, &["name=list 10:2 20:0 30:0"]);
    assert!(answer("{} | count_over_time() by (name)", options, 1).is_truncated);
    check("{} | sum_over_time(duration) by (name) > 3 | topk(1) < 5", options, &["name=list 10:4"]);
}

#[test]
fn memory_and_cancellation_end_a_query() {
    let steps = MetricsSteps::range(0, 100 * SECOND, SECOND / 100).expect("valid steps");
    let options = MetricsOptions { steps, ..options() };
    let error = run("{} | rate() by (name)", options, 6, &EvalBudget::new(200_000, &|| false));
    assert!(matches!(error, Err(TraceqlError::Eval(EvalError::Memory { .. }))), "{error:?}");
    let error = run("{} | rate()", options, 6, &EvalBudget::new(1 << 30, &|| true));
    assert!(matches!(error, Err(TraceqlError::Eval(EvalError::Cancelled))), "{error:?}");
}

#[test]
fn groups_beyond_the_limit_are_charged_while_they_are_told_apart() {
    let options = MetricsOptions { max_series: 1, ..options() };
    for (fields, fits) in [(1, true), (127, false)] {
        let query = format!("{{}} | rate() by (span:id{})", ", kind".repeat(fields));
        assert_eq!(run(&query, options, 6, &EvalBudget::new(16 << 10, &|| false)).is_ok(), fits, "{fields}");
    }
}

#[test]
fn invalid_ranges_are_refused() {
    for (start, end, step, want) in [
        (0, 10, 0, MetricsStepsError::ZeroStep),
        (10, 10, 1, MetricsStepsError::EmptyRange),
        (0, 10_001, 1, MetricsStepsError::TooMany(10_001)),
        (0, i64::MAX, i64::MAX - 1, MetricsStepsError::OutOfRange),
        (i64::MIN, 0, i64::MAX, MetricsStepsError::OutOfRange),
    ] {
        assert_eq!(MetricsSteps::range(start, end, step), Err(want));
    }
    assert_eq!(MetricsSteps::instant(i64::MIN, 0), Err(MetricsStepsError::OutOfRange));
    for (range, step) in [(1, 1), (3600, 15), (86_400, 600), (30 * 86_400, 10_800)] {
        assert_eq!(MetricsSteps::default_step(0, range * SECOND), step * SECOND);
    }
}

#[test]
fn a_span_with_a_weight_counts_like_as_many_spans() {
    let budget = EvalBudget::new(1 << 30, &|| false);
    let describe_all = |function: &str, spans: &[PlainSpan]| {
        let TraceqlBody::Metrics(expr) = parse(&format!("{{}} | {function}")).expect(function).body else { panic!() };
        let table = table_of(spans);
        let answer = evaluate_metrics(&expr, &options(), &budget, &mut |evaluator| {
            let mut partial = evaluator.new_partial();
            let rows = Vec::from_iter(0..spans.len() as u32);
            evaluator.add_rows(&mut partial, &table, &rows, &spans::SpanWeights::read(&table, true)?)?;
            Ok(vec![partial])
        });
        Vec::from_iter(answer.expect(function).series.iter().map(describe))
    };

    let mut weighed = shop_spans();
    weighed[1].trace_state = "ot=th:c".into();
    let mut repeated = shop_spans();
    repeated.extend((7..10).map(|trace| PlainSpan { trace, ..shop_spans().remove(1) }));
    let of_size = ["sum", "avg", "min", "max", "histogram"].map(|name| format!("{name}_over_time(.size)"));
    let others = ["rate() by (name)", "quantile_over_time(duration, .3)", "compare({duration > 2s}, 1)"];
    for function in of_size.iter().map(String::as_str).chain(others) {
        assert_eq!(describe_all(function, &weighed), describe_all(function, &repeated), "{function}");
    }
}
