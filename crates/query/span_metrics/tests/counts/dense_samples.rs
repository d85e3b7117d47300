//! PromQL answers from counts what it would from a sample every 15 seconds, and increases are those of the spans.

use crate::queries::{CountedParts, MIDNIGHT, counts_of, span};
use eval::source::{MemorySeries, SeriesIter, SeriesSource, SourceError};
use eval::value::QueryValue;
use model::{Matcher, SeriesSamples, TimeRange};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use spans::SpanKind;
use spans::fixture::PlainSpan;

const DAY: i64 = 86_400;
const CALLS: &str = "traces_spanmetrics_calls_total";
const FUNCTIONS: &str = "delta irate idelta changes resets deriv";
const OVER_TIME: &str = "sum avg min max count stdvar mad first last present absent ts_of_min ts_of_max ts_of_first";
/// `M` is the metric, and `W` the length of a window.
const QUERIES: [&str; 11] = [
    "M",
    "timestamp(M offset 7s)",
    "M smoothed",
    "sum(M @ end())",
    "sum_over_time(M[W] @ end())",
    "quantile_over_time(0.7, M[W] offset 1m)",
    "predict_linear(M[W], 60)",
    "double_exponential_smoothing(M[W], 0.1, 0.3)",
    "increase(M[W] anchored)",
    "rate(M[W] smoothed)",
    "rate(M[W:50s])",
];

/// All samples of the counter of the spans at some seconds.
struct DenseCounter(SeriesSamples);

impl DenseCounter {
    fn new(seconds: &[i64]) -> DenseCounter {
        let mut series = SeriesSamples::default();
        for time in (-DAY..2 * DAY).step_by(15) {
            let midnight = (time - 1).div_euclid(DAY) * DAY;
            if count_between(seconds, midnight, time + 3600) > 0.0 {
                series.times.push(millis(time));
                series.starts.push(millis(midnight));
                series.values.push(count_between(seconds, midnight, time));
            }
        }
        DenseCounter(series)
    }
}

impl MemorySeries for DenseCounter {
    fn select(&self, _: &[Matcher], _: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        Ok(Box::new(std::iter::once(Ok(self.0.clone()))))
    }
}

fn millis(second: i64) -> i64 {
    (MIDNIGHT + second) * 1000
}

fn count_between(seconds: &[i64], after: i64, through: i64) -> f64 {
    seconds.iter().filter(|second| (after + 1..=through).contains(*second)).count() as f64
}

fn parts_at(seconds: &[i64]) -> CountedParts {
    let span = |(second, id): (&i64, u64)| PlainSpan { duration: 0, ..span(id, 0, "web", SpanKind::Server, *second) };
    CountedParts(vec![counts_of(&Vec::from_iter(seconds.iter().zip(1..).map(span)))])
}

/// Evaluates 20 steps, or a range vector at the first one.
fn points(source: &dyn SeriesSource, query: &str, first: i64, step: i64) -> Vec<(i64, f64)> {
    let expr = promql::parse(query).expect(query);
    let options = promql::PromqlOptions { experimental: true, ..Default::default() };
    let answer = match query.ends_with(']') {
        true => promql::evaluate_instant(source, &expr, millis(first), &options),
        false => promql::range(source, &expr, millis(first), millis(first + 19 * step), step * 1000, &options),
    };
    let QueryValue::Matrix(series) = answer.expect(query).value else { panic!("{query}") };
    series.into_iter().flat_map(|series| series.points).collect()
}

fn are_close(got: &[(i64, f64)], want: &[(i64, f64)]) -> bool {
    got.len() == want.len() && got.iter().zip(want).all(|(a, b)| a.0 == b.0 && (a.1 - b.1).abs() < 1e-8)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn answers_equal_those_of_all_samples(
        seconds in prop::collection::vec(prop_oneof![-60..60i64, -9_000..9_000i64, -DAY / 2..DAY], 1..12),
        (middle, step) in (prop_oneof![Just(0), -5_000..5_000i64], select(vec![4, 15, 60, 77, 900, 5_000])),
        window in select(vec![10, 15, 40, 60, 300, 1_000, 20_000]),
    ) {
        let parts = parts_at(&seconds);
        let dense = DenseCounter::new(&seconds);
        let first = middle - 10 * step;

        let calls = FUNCTIONS.split(' ').map(|name| format!("{name}(M[W])"));
        let calls = calls.chain(OVER_TIME.split(' ').map(|name| format!("{name}_over_time(M[W])")));
        for query in calls.chain(QUERIES.map(String::from)).chain(["M[W]".into()]) {
            let query = query.replace('M', CALLS).replace('W', &format!("{window}s"));
            let got = points(&parts, &query, first, step);
            let want = points(&dense, &query, first, step);
            prop_assert!(are_close(&got, &want), "{query}: {got:?} {want:?}");
        }

        let counted = window / 15 * 15;
        let rate_at = |time: i64| {
            let end = time.div_euclid(15) * 15;
            (millis(time), count_between(&seconds, end - counted, end) / counted.max(1) as f64)
        };
        let want = Vec::from_iter((0..20).map(|at| rate_at(first + at * step)));
        let got = points(&parts, &format!("sum(rate({CALLS}[{window}s])) or vector(0)"), first, step);
        prop_assert!(are_close(&got, &want), "{got:?} {want:?}");
    }
}

#[test]
fn steady_traffic_has_a_steady_rate_across_midnight() {
    let parts = parts_at(&Vec::from_iter((-900..900).step_by(5)));
    for call in ["rate(M[30s])", "rate(M[1m])", "rate(M[100s])", "rate(M[5m])", "irate(M[1m])"] {
        let got = points(&parts, &call.replace('M', CALLS), -21, 7);
        assert!(got.len() == 20 && got.iter().all(|(_, rate)| (rate - 0.2).abs() < 1e-9), "{call}: {got:?}");
    }
}

#[test]
fn a_day_with_one_span_lists_three_samples() {
    let parts = parts_at(&Vec::from_iter((0..30).map(|day| day * DAY + DAY / 2)));
    assert_eq!(parts.samples(0, 30 * DAY)[0].times.len(), 3 * 30);
}
