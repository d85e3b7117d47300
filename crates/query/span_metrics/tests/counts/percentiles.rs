//! Measured percentiles are near the exact ones, from rows and from counts, and 0.4.0 can read what they need.

use crate::queries::{CountedParts, DIMENSIONS, MIDNIGHT, SECOND, counts_of, measured_traceql, merge, steps, stored};
use eval::duration_histogram::DurationHistogram;
use model::{Matcher, TimeRange};
use ouro_span_metrics::SpanCountsBuilder;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use spans::fixture::{PlainSpan, table_of};

const QUERY: &str = "{} | quantile_over_time(duration, .5, .95)";

/// They start within one minute. Their durations are equal, close together, or far apart.
fn any_spans() -> impl Strategy<Value = Vec<PlainSpan>> {
    let shape = (10.0..21.0, prop::sample::select(vec![0.0, 0.1, 3.0]));
    shape.prop_flat_map(|(usual, spread): (f64, f64)| {
        prop::collection::vec((1..=60i64, -1.0..1.0f64), 1..120).prop_map(move |all| {
            let to_span = |(trace, (second, offset)): (u128, (i64, f64))| {
                let nanos = (usual + offset * spread).exp() as i64;
                PlainSpan::new(trace, 1, 0, "x").in_service("shop").at((MIDNIGHT + second) * SECOND, nanos)
            };
            (1..).zip(all).map(to_span).collect()
        })
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn charts_and_tiles_show_durations_that_occurred(spans in any_spans(), len in 1..40usize) {
        let divided = Vec::from_iter(spans.chunks(len).map(counts_of));
        let mut builder = SpanCountsBuilder::new(&DIMENSIONS);
        builder.add_sampled_out(&table_of(&spans)).expect("columns");
        let sampled_out = stored(builder);

        let steps = steps(0, 60, 60);
        let of_rows = measured_traceql(QUERY, steps, &spans, &[]).expect("rows answer all");
        let mut seconds = Vec::from_iter(spans.iter().map(|span| span.duration as f64 / 1e9));
        seconds.sort_by(f64::total_cmp);
        prop_assert_eq!(of_rows.len(), 2);
        for (percent, (_, samples)) in [50, 95].into_iter().zip(&of_rows) {
            let exact = seconds[(percent * seconds.len()).div_ceil(100) - 1];
            let [(_, shown)] = samples[..] else { panic!("{samples:?} are not of one step") };
            prop_assert!((shown - exact).abs() <= 0.05 * exact, "{shown} for {exact}");
            prop_assert!((seconds[0]..=seconds[seconds.len() - 1]).contains(&shown));
        }

        for layout in [vec![merge(&divided)], divided, vec![sampled_out]] {
            prop_assert_eq!(measured_traceql(QUERY, steps, &[], &layout), Some(of_rows.clone()));

            let range = TimeRange::new(MIDNIGHT * 1000 + 1, (MIDNIGHT + 120) * 1000);
            let matchers = [Matcher::equal("__name__", "traces_spanmetrics_latency_count")];
            let mut of_tile = DurationHistogram::default();
            for family in CountedParts(layout).families(&matchers, range) {
                family.add_durations(&mut of_tile);
            }
            prop_assert_eq!((of_tile.count(), of_tile.quantile(0.95)), (spans.len() as f64, Some(of_rows[1].1[0].1)));
        }
    }
}

#[test]
fn a_clipped_range_has_only_its_own_spans() {
    let span = |second: i64| PlainSpan::new(second as u128, 1, 0, "x").at((MIDNIGHT + second) * SECOND, SECOND);
    let starts = TimeRange::new((MIDNIGHT + 20) * SECOND, (MIDNIGHT + 70) * SECOND - 1);
    let steps = steps(20, 70, 60).clipped_to(starts);
    let series =
        measured_traceql("{} | count_over_time()", steps, &[19, 20, 69, 70].map(span), &[]).expect("an answer");
    assert_eq!(Vec::from_iter(series[0].1.iter().map(|(_, count)| *count)), [0.0, 1.0, 1.0]);
}
