//! Counters whose samples have start times.

use super::*;

/// Checks samples given as (time, value, start time), in a window from right before the first to the last sample.
#[track_caller]
fn check(samples: &[(i64, f64, i64)], increase: f64, resets: f64, overlaps: bool) {
    let times: Vec<i64> = samples.iter().map(|s| s.0).collect();
    let values: Vec<f64> = samples.iter().map(|s| s.1).collect();
    let starts: Vec<i64> = samples.iter().map(|s| s.2).collect();
    let window = SampleWindow {
        times: &times,
        offset: 0,
        values: &values,
        starts: &starts,
        drops: None,
        histograms: &[],
        start: times[0] - 1,
        end: times[times.len() - 1],
        repeat_ms: 0,
    };
    let mut annotations = WindowAnnotations::new("m");
    let how = DifferenceKind { is_counter: true, per_second: false, has_start_times: true };
    let factor = 1.0 + 1.0 / (times[times.len() - 1] - times[0]) as f64;
    match extrapolated_difference(&window, how, &mut annotations) {
        OwnedCell::Float(got) => assert!((got / factor - increase).abs() < 1e-6, "{got}, wanted {increase}"),
        other => panic!("{other:?}, wanted {increase}"),
    }
    assert_eq!(!annotations.items.is_empty(), overlaps, "{:?}", annotations.items);
    assert!(matches!(super::count_resets(&window, true), OwnedCell::Float(got) if got == resets));
}

#[test]
fn start_times_show_resets() {
    // Unknown start times, or the same one before all samples.
    check(&[(60, 7.0, 0), (120, 9.0, 0), (180, 12.0, 0)], 5.0, 0.0, false);
    check(&[(60, 7.0, 10), (120, 9.0, 10), (180, 12.0, 10)], 5.0, 0.0, false);
    // A start time after the previous sample, even if that sample has the same one.
    check(&[(60, 7.0, 10), (120, 9.0, 100), (180, 12.0, 100)], 12.0, 1.0, false);
    check(&[(60, 7.0, 63), (120, 9.0, 63), (180, 12.0, 63)], 12.0, 1.0, false);
    // Delta temporality: each sample starts at the time of the previous one.
    check(&[(60, 4.0, 10), (120, 4.0, 60), (180, 4.0, 120)], 8.0, 2.0, false);
    // Unknown or impossible start times.
    check(&[(60, 4.0, 0), (120, 4.0, 60), (180, 5.0, 60)], 1.0, 0.0, false);
    check(&[(60, 4.0, 60), (120, 4.0, 60), (180, 5.0, 60)], 1.0, 0.0, false);
    check(&[(60, 4.0, 100), (120, 4.0, 60), (180, 5.0, 180), (240, 6.0, 300)], 2.0, 0.0, false);
    // A decrease is a reset whatever the start time.
    check(&[(60, 4.0, 10), (120, 1.0, 10), (180, 2.0, 180)], 2.0, 1.0, false);
    // A start time within the time of the previous sample.
    check(&[(60, 4.0, 10), (120, 5.0, 30), (180, 6.0, 30)], 2.0, 0.0, true);
}

#[test]
fn steady_runs_do_not_change_differences_of_histograms() {
    let point = |at: i64| {
        let positive = vec![(1, (at % 13) as f64), (4, (20 * at) as f64)];
        let count: f64 = positive.iter().map(|bucket| bucket.1).sum();
        let reset = if at == 20 { ResetHint::Gauge } else { ResetHint::Unknown };
        let value =
            NativeHistogram { schema: i32::from(at % 17 < 9), count, reset, positive, ..NativeHistogram::default() };
        HistogramPoint {
            time: 10 * at,
            start: [0, 145, 200, 475][at as usize / 15],
            value: Arc::new(value),
            steady_run: 0,
        }
    };
    let plain: Vec<HistogramPoint> = (0..60).map(point).collect();
    let mut marked = plain.clone();
    find_steady_runs(&mut marked);
    assert!(marked.iter().any(|point| point.steady_run > 5));

    let increase = |points: &[HistogramPoint]| {
        let mut annotations = WindowAnnotations::new("m");
        let how = DifferenceKind::of_function("increase", true);
        let difference = histogram_difference(points, how, false, &mut annotations);
        (difference.map(|histogram| histogram.to_model()), annotations.items)
    };
    for length in 2..20 {
        for (plain, marked) in plain.windows(length).zip(marked.windows(length)) {
            assert_eq!(increase(marked), increase(plain), "{length} samples from {}", plain[0].time);
        }
    }
}
