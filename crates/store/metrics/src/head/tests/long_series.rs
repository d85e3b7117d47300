//! Series of many chunks, whose samples arrive in any order.

use super::bodies::{SentSeries, encode_body};
use super::{apply, up_labels};
use crate::chunk::MAX_CHUNK_SAMPLES;
use crate::generation::SampleReader;
use crate::{AdmissionLimits, MetricHead, MetricStoreSettings, SeriesProjection};
use model::{TenantId, TimeRange};
use wire::batch::BodyFormat;

const SAMPLES: i64 = 12 * MAX_CHUNK_SAMPLES as i64;

/// The times from 0 to `SAMPLES`, in several orders.
fn arrival_orders() -> [Vec<i64>; 5] {
    [
        (0..SAMPLES).collect(),
        (0..SAMPLES).rev().collect(),
        [SAMPLES - 1].into_iter().chain(0..SAMPLES - 1).collect(),
        (0..3).flat_map(|first| (first..SAMPLES).step_by(3)).collect(),
        (0..SAMPLES).map(|at| at * 1237 % SAMPLES).collect(),
    ]
}

/// Each value is the time plus `offset`.
fn series(times: &[i64], offset: f64) -> SentSeries {
    times.iter().fold(SentSeries::new(&up_labels("a")), |sent, &time| sent.float(time, time as f64 + offset))
}

fn head_with(times: &[i64]) -> MetricHead {
    let head = MetricHead::new(MetricStoreSettings::default());
    assert_eq!(apply(&head, BodyFormat::PromV1, &[series(times, 0.0)]).rows as usize, times.len());
    head
}

#[test]
fn any_range_is_read_whatever_the_order_of_arrival() {
    let tenant = TenantId::anonymous();
    let newest = SeriesProjection { newest_only: true, ..SeriesProjection::default() };
    for times in arrival_orders() {
        let view = head_with(&times).view();
        assert_eq!(view.sample_times(&tenant, TimeRange::ALL).map(|times| times.range.min), Some(0));
        for (min, max) in [(0, SAMPLES - 1), (0, 0), (255, 256), (700, 1900), (SAMPLES - 2, SAMPLES - 2)] {
            let range = TimeRange::new(min, max);
            let got = view.select(&tenant, &[], range).next().expect("a series");
            assert_eq!(got.times, (min..=max).collect::<Vec<_>>());
            assert_eq!(got.values, (min..=max).map(|time| time as f64).collect::<Vec<_>>());
            let got = view.select_projected(&tenant, &[], range, &newest).next().expect("a series");
            assert_eq!((&got.times[..], &got.values[..]), (&[max][..], &[max as f64][..]));
        }
    }
}

#[test]
fn repeated_and_conflicting_samples_are_found_in_every_chunk() {
    for times in arrival_orders() {
        let head = head_with(&times);
        for (sent, offset) in [(&times[..], 0.0), (&times[..], 0.5), (&times[1000..1003], 0.5)] {
            let body = encode_body(BodyFormat::PromV1, &[series(sent, offset)], &[]);
            let got = head.admit(&TenantId::anonymous(), BodyFormat::PromV1, &body, &AdmissionLimits::default());
            let got = got.expect("admits");
            let want = if offset == 0.0 { (sent.len(), 0) } else { (0, sent.len()) };
            assert_eq!((got.duplicates as usize, got.refused.len()), want);
        }
    }
}

/// This is what keeps the cost of admission linear.
#[test]
fn looking_up_a_few_times_decodes_a_few_chunks() {
    for times in arrival_orders() {
        let generations = head_with(&times).view().generations;
        let wanted = [1, SAMPLES - 2].map(|time| TimeRange::new(time, time));
        let got = SampleReader::default().read(&generations, 0, &wanted);
        assert!(wanted.iter().all(|time| got.times.contains(&time.min)));
        assert!(got.times.len() <= 4 * usize::from(MAX_CHUNK_SAMPLES) + 2, "{}", got.times.len());
    }
}
