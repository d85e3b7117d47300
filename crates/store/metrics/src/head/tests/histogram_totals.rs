//! Reads of only the totals of histograms, compared with whole reads.

use super::bodies::{SentSeries, SentValue};
use super::{apply, up_labels};
use crate::{MetricHead, MetricStoreSettings, SeriesProjection};
use model::histogram::{BucketSpan, ResetHint};
use model::rows::HistogramSample;
use model::{Histogram, SeriesSamples, TenantId, TimeRange};
use proptest::prelude::*;
use wire::batch::BodyFormat;

const NEW_BUCKET: u8 = 9;

/// A head with one counter, to which something unusual happens at small numbers.
fn head_after(events: &[u8]) -> MetricHead {
    let head = MetricHead::new(MetricStoreSettings::default());
    let mut now = Histogram { positive: vec![1.0; 3], ..Histogram::default() };
    let mut start = 0;
    for (mut time, &event) in (100i64..).step_by(10).zip(events) {
        now.reset = ResetHint::from_code(event.into());
        match event {
            4 => now.positive[1] = 0.0,
            5 => now.zero_count = 1.0 - now.zero_count,
            6 => start = time - 5,
            7 => time -= 25,
            8 if now.positive.len() > 3 => drop(now.positive.remove(0)),
            NEW_BUCKET => now.positive.insert(0, 1.0),
            10 | 11 => {
                head.freeze(time as u64);
                time -= 25 * i64::from(event - 10);
            }
            _ => now.positive[usize::from(event % 3)] += f64::from(event),
        }
        let length = now.positive.len() as u32;
        now.positive_spans = vec![BucketSpan { offset: -(length as i32), length }];
        now.count += 100.0;
        now.sum = f64::from(event);

        let mut sent = SentSeries::new(&up_labels("a"));
        let value = if event == 12 { SentValue::Float(1.0) } else { SentValue::Histogram(now.clone()) };
        sent.samples.push((time, start, value));
        assert_eq!(apply(&head, BodyFormat::PromV2, &[sent]).invalid, 0);
    }
    head
}

fn read(head: &MetricHead, range: TimeRange, totals_only: bool) -> SeriesSamples {
    let projection = SeriesProjection { totals_only, ..SeriesProjection::default() };
    head.view().select_projected(&TenantId::anonymous(), &[], range, &projection).next().unwrap_or_default()
}

/// The hints as a query fills them in. All histograms end with the same bucket.
fn filled_hints(samples: &[HistogramSample]) -> Vec<ResetHint> {
    let fill = |pair: &[HistogramSample]| {
        let before = &pair[0].value;
        let now = &pair[1].value;
        if now.reset != ResetHint::Unknown {
            return now.reset;
        }
        assert!(!now.positive.is_empty() && !before.positive.is_empty(), "needed buckets are missing");
        let has_grown = now.count >= before.count
            && now.zero_count >= before.zero_count
            && now.positive.len() >= before.positive.len()
            && now.positive.iter().rev().zip(before.positive.iter().rev()).all(|(now, before)| now >= before);
        if has_grown { ResetHint::No } else { ResetHint::Yes }
    };
    samples.first().map(|first| first.value.reset).into_iter().chain(samples.windows(2).map(fill)).collect()
}

#[test]
fn a_growing_counter_is_read_without_its_chunks() {
    let head = head_after(&[50, NEW_BUCKET].repeat(20));
    // A read of chunks would return buckets at both ends of the range.
    let samples = read(&head, TimeRange::new(110, 400), true).histograms;
    assert_eq!(samples.len(), 30);
    assert!(samples.iter().all(|sample| sample.value.positive.is_empty()));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn totals_agree_with_whole_histograms(events in prop::collection::vec(0u8..60, 1..30), length in 0i64..300) {
        let head = head_after(&events);
        for min in (70..400).step_by(15) {
            let [got, want] = [true, false].map(|totals_only| read(&head, TimeRange::new(min, min + length), totals_only));
            let totals = |sample: &HistogramSample| (sample.time, sample.start, sample.value.count, sample.value.sum);
            prop_assert!(got.histograms.iter().map(totals).eq(want.histograms.iter().map(totals)));
            prop_assert_eq!(filled_hints(&got.histograms), filled_hints(&want.histograms));
            prop_assert_eq!((got.times, got.values), (want.times, want.values));
        }
    }
}
