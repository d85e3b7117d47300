//! Decodes bodies with the decoder of the crate `wire`, and compares them with the expected samples.

use super::*;
use wire::prometheus::RemoteWriteVersion;

fn body_id(tenant: u32, lane: u32, number: u32) -> BodyId {
    BodyId { tenant, lane, number }
}

/// Decodes a body into (canonical labels, time, value bits).
fn decode_samples(body: &PushBody, version: RemoteWriteVersion) -> Vec<(String, i64, u64)> {
    let raw = encoding::snappy::decompress(&body.payload, 1 << 26).expect("is snappy");
    assert_eq!(raw.len(), body.raw_len);
    let mut rows = Vec::new();
    for series in wire::prometheus::series(&raw, version) {
        let series = series.expect("is a series");
        let labels: Vec<(&str, &str)> = series.labels().map(|label| label.expect("is a label")).collect();
        assert!(labels.is_sorted());
        for sample in series.samples() {
            let sample = sample.expect("is a sample");
            rows.push((canonical_labels(labels.iter().copied()), sample.time, sample.value.to_bits()));
        }
    }
    rows
}

fn check(churn: f64, rw2: bool) {
    let metrics = MetricGenerator::new(7, 2500, churn, rw2);
    assert_eq!((0..metrics.lanes()).map(|lane| metrics.series(lane)).sum::<u32>(), 2500);
    let mut last = None;
    let mut generations = 0;
    for number in [0, 1, 2, 50] {
        for (tenant, lane) in [(0, 0), (3, 2), (1, 1)] {
            let place = body_id(tenant, lane, number);
            let base = metrics.next_base_time(1_764_000_000_123_000_000, last);
            last = Some(base);
            let body = metrics.body(place, base);
            let rows = decode_samples(&body, if rw2 { RemoteWriteVersion::V2 } else { RemoteWriteVersion::V1 });
            let known = metrics.label_sets(lane, number, number);
            assert_eq!((rows.len(), body.rows as usize), (known.len(), known.len()));
            for (at, (labels, time, bits)) in rows.iter().enumerate() {
                let (series, generation) = known[labels];
                assert_eq!((series as usize, *time), (at, base));
                assert_eq!(metrics.expected_value(place, series, generation).map(f64::to_bits), Some(*bits));
                assert_eq!(metrics.expected_value(place, series, generation + 1), None);
                generations = generations.max(generation);
            }
        }
    }
    assert_eq!(generations > 0, churn > 0.0);
}

#[test]
fn bodies_contain_the_expected_samples() {
    check(0.0, false);
    check(0.1, false);
    check(0.1, true);
    check(1.0, true);
}

#[test]
fn bodies_depend_only_on_the_seed() {
    let body = |seed, tenant, number| {
        MetricGenerator::new(seed, 500, 0.1, false).body(body_id(tenant, 0, number), 1_764_000_000_500).payload
    };
    assert_eq!(body(7, 0, 0), body(7, 0, 0));
    assert_ne!(body(7, 0, 0), body(8, 0, 0));
    assert_ne!(body(7, 0, 0), body(7, 1, 0));
    assert_ne!(body(7, 0, 0), body(7, 0, 1));
}

#[test]
fn counters_increase_until_their_pod_is_replaced() {
    let metrics = MetricGenerator::new(7, 1000, 0.05, false);
    let target = &metrics.targets[0];
    for series in target.series.iter().filter(|series| series.name.ends_with("_total")) {
        let mut last = (0, f64::MIN);
        for number in 0..300 {
            let now = (metrics.generation(series, number), metrics.value(body_id(0, 0, number), series));
            assert!(now.0 > last.0 || now.1 >= last.1, "{} at {number}: {now:?} after {last:?}", series.name);
            last = now;
        }
        assert!(last.0 >= 14);
    }
}
