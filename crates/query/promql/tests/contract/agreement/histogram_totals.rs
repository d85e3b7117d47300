//! Queries that use only the counts and sums of histograms agree with an evaluation of whole histograms.

use super::{MemorySource, is_near, points};
use model::{
    Histogram, Labels, SeriesSamples,
    histogram::{BucketSpan, CUSTOM_BUCKETS, ResetHint},
    labels::METRIC_NAME,
    rows::{HistogramSample, STALE_NAN_BITS},
};
use ouro_promql::{PromqlOptions, SampleStats, parse, range};
use proptest::prelude::*;
use std::{collections::BTreeSet, sync::Arc};

const QUERIES: [&str; 7] = [
    "histogram_count(rate(h[45s]))",
    "sum by (a) (histogram_sum(increase(h[1m] offset 15s)))",
    "histogram_avg(sum(rate(h[30s])))",
    "histogram_count(sum by (a) ((increase(h[2m]))))",
    "histogram_sum(sum without (b) (rate(h[1m])) * 2)",
    "histogram_count(avg(rate(h[1m])))",
    "histogram_sum(sum(rate(h[1m]))) / histogram_count(sum(rate(h[1m])))",
];

/// A counter to which something unusual happens at small numbers. With `has_bounds` its custom bounds change, otherwise
/// its schema. With both, annotations would depend on the order of additions.
fn counter(number: usize, events: &[u8], has_bounds: bool) -> SeriesSamples {
    let labels = [(METRIC_NAME, "h"), ("a", ["x", "y"][number % 2]), ("b", &number.to_string())];
    let mut series = SeriesSamples::new(Labels::from_pairs(labels));
    let positive_spans = vec![BucketSpan { offset: 0, length: 3 }];
    let mut now = Histogram { positive_spans, positive: vec![1.0; 3], ..Histogram::default() };
    let mut bound = 2.0;
    let mut start = 0;

    for (time, &event) in (10_000 + number as i64 / 2..).step_by(10_000).zip(events) {
        now.reset = ResetHint::from_code(event.into());
        match event {
            4 => now.positive[0] = 0.0,
            5 | 6 if has_bounds => bound = 5.0 - bound,
            5 => now.schema = i32::from(now.schema == 0),
            6 => now.schema = CUSTOM_BUCKETS,
            7 => start = time - 5_000,
            8 => {
                series.times.push(time);
                series.values.push(1.0);
                continue;
            }
            _ => now.positive[usize::from(event % 3)] += f64::from(event),
        }
        if has_bounds {
            now.schema = CUSTOM_BUCKETS;
        }
        now.custom_values = if now.schema == CUSTOM_BUCKETS { [1.0, bound].into() } else { Arc::default() };
        now.count += f64::from(event);
        now.sum = if event == 9 { f64::from_bits(STALE_NAN_BITS) } else { now.count.sqrt() };
        series.histograms.push(HistogramSample { time, start, value: Arc::new(now.clone()) });
    }
    series
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn totals_agree_with_whole_histograms(events in prop::collection::vec(prop::collection::vec(0u8..120, 1..30), 1..7), has_bounds: bool, delayed_name_removal: bool) {
        let source = MemorySource(events.iter().enumerate().map(|(number, events)| counter(number, events, has_bounds)).collect());
        for query in QUERIES {
            // Statistics count buckets, so they make the engine keep them.
            let [got, want] = [None, Some(Arc::new(SampleStats::new(0, 320_000, 13_000)))].map(|sample_stats| {
                let options = PromqlOptions { sample_stats, delayed_name_removal, ..PromqlOptions::default() };
                range(&source, &parse(query).expect("a query"), 0, 320_000, 13_000, &options).expect("an answer")
            });
            let [got_notes, want_notes] = [got.annotations, want.annotations].map(|notes| BTreeSet::from_iter(notes.warnings.into_iter().chain(notes.infos)));
            prop_assert_eq!(got_notes, want_notes, "{}", query);

            let [got, want] = [got.value, want.value].map(points);
            prop_assert!(got.keys().eq(want.keys()), "{}", query);
            for (got, want) in got.values().zip(want.values()) {
                let [got, want] = [*got, *want].map(f64::from_bits);
                prop_assert!(is_near(got, want), "{}: {} and {}", query, got, want);
            }
        }
    }
}
