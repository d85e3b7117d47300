//! The `…_over_time` functions.

use crate::functions::window::{IGNORED_HISTOGRAMS, MIXED_SAMPLES, MIXED_SCHEMAS, SampleWindow, WindowAnnotations};
use eval::{
    annotation::EvalAnnotation,
    binary::OwnedCell,
    histogram::NativeHistogram,
    number::{KahanSum, quantile, quantile_by_rank},
};
use model::histogram::ResetHint;
use std::{collections::VecDeque, sync::Arc};

/// Applies a function that needs only the window. Returns `None` for unknown names. [`SlidingExtreme`] implements
/// `min_over_time` and `max_over_time`.
pub fn apply_function(
    name: &str,
    window: &SampleWindow<'_>,
    annotations: &mut WindowAnnotations<'_>,
) -> Option<OwnedCell> {
    let seconds = |millis: i64| OwnedCell::Float(millis as f64 / 1000.0);
    if window.is_empty() {
        return Some(OwnedCell::Absent);
    }
    Some(match name {
        "count_over_time" => OwnedCell::Float(window.sample_count() as f64),
        "present_over_time" => OwnedCell::Float(1.0),
        "last_over_time" => window.last().map_or(OwnedCell::Absent, |p| p.2.to_cell()),
        "first_over_time" => window.first().map_or(OwnedCell::Absent, |p| p.2.to_cell()),
        "ts_of_first_over_time" => window.first().map_or(OwnedCell::Absent, |p| seconds(p.0)),
        "ts_of_last_over_time" => window.last().map_or(OwnedCell::Absent, |p| seconds(p.0)),
        // The last one of equal extremes.
        "ts_of_min_over_time" => map_floats(window, annotations, |times, values| {
            times[find_best(values, |best, v| v <= best).0] as f64 / 1000.0
        }),
        "ts_of_max_over_time" => map_floats(window, annotations, |times, values| {
            times[find_best(values, |best, v| v >= best).0] as f64 / 1000.0
        }),
        "mad_over_time" => map_floats(window, annotations, |_, values| {
            if values.iter().any(|v| v.is_nan()) {
                return f64::NAN;
            }
            let mut values = values.to_vec();
            let median = weighted_quantile(0.5, &mut values, window);
            values.iter_mut().for_each(|v| *v = (*v - median).abs());
            weighted_quantile(0.5, &mut values, window)
        }),
        _ => return None,
    })
}

/// The minimum or maximum over a sliding window. It keeps only the samples that can still become the extreme, best
/// first, so the cost of a step depends on the new samples and not on the length of the window.
pub struct SlidingExtreme {
    is_max: bool,
    /// Indexes in the series. Later candidates are worse or equal.
    candidates: VecDeque<usize>,
    /// The index of the next sample to process.
    seen: usize,
}

impl SlidingExtreme {
    pub fn new(is_max: bool) -> SlidingExtreme {
        SlidingExtreme { is_max, candidates: VecDeque::new(), seen: 0 }
    }

    /// Prepares for another series.
    pub fn clear(&mut self) {
        self.candidates.clear();
        self.seen = 0;
    }

    /// Returns the extreme of a window that has no successor, like `advance` but without keeping candidates.
    pub fn of_single_window(&self, values: &[f64]) -> f64 {
        let is_better = |new: f64, best: f64| best.is_nan() || if self.is_max { new > best } else { new < best };
        values.iter().fold(f64::NAN, |best, &new| if !new.is_nan() && is_better(new, best) { new } else { best })
    }

    /// Returns the extreme of the next window, which must have floats. The result is NaN only if all values are.
    pub fn advance(&mut self, window: &SampleWindow<'_>) -> f64 {
        let start = window.offset;
        let end = window.offset + window.values.len();
        let value = |place: usize| window.values[place - start];
        while self.candidates.front().is_some_and(|place| *place < start) {
            self.candidates.pop_front();
        }
        for place in self.seen.max(start)..end {
            let new = value(place);
            if new.is_nan() {
                continue;
            }
            while self
                .candidates
                .back()
                .is_some_and(|old| if self.is_max { new > value(*old) } else { new < value(*old) })
            {
                self.candidates.pop_back();
            }
            self.candidates.push_back(place);
        }
        self.seen = end;
        self.candidates.front().map_or(f64::NAN, |place| value(*place))
    }
}

/// Applies `quantile_over_time`.
pub fn quantile_over_time(q: f64, window: &SampleWindow<'_>, annotations: &mut WindowAnnotations<'_>) -> OwnedCell {
    map_floats(window, annotations, |_, values| weighted_quantile(q, &mut values.to_vec(), window))
}

/// Takes a value for each float of the window. Reorders them only if their weights are all 1.
fn weighted_quantile(q: f64, values: &mut [f64], window: &SampleWindow<'_>) -> f64 {
    if window.repeat_ms == 0 {
        return quantile(q, values);
    }
    let mut order = Vec::from_iter(0..values.len());
    order.sort_by(|a, b| values[*a].total_cmp(&values[*b]));

    quantile_by_rank(q, window.sample_count(), |rank| {
        let mut all = order.iter().flat_map(|at| std::iter::repeat_n(values[*at], window.weight(*at)));
        let lower = all.nth(rank).unwrap_or(f64::NAN);
        (lower, all.next().unwrap_or(lower))
    })
}

/// Applies a function to the floats of a window. Adds an info if there are histograms too.
pub fn map_floats(
    window: &SampleWindow<'_>,
    annotations: &mut WindowAnnotations<'_>,
    f: impl FnOnce(&[i64], &[f64]) -> f64,
) -> OwnedCell {
    if window.times.is_empty() {
        return OwnedCell::Absent;
    }
    if !window.histograms.is_empty() {
        annotations.inform_about_metric(IGNORED_HISTOGRAMS);
    }
    OwnedCell::Float(f(window.times, window.values))
}

/// Returns the index and value of the best value. The result is NaN only if all values are.
fn find_best(values: &[f64], better: impl Fn(f64, f64) -> bool) -> (usize, f64) {
    let mut best = (0, values[0]);
    for (at, &value) in values.iter().enumerate().skip(1) {
        if better(best.1, value) || best.1.is_nan() {
            best = (at, value);
        }
    }
    best
}

/// Applies `sum_over_time` or `avg_over_time`. `of_floats` is the result for a window with floats only.
pub fn sum_or_mean(
    window: &SampleWindow<'_>,
    of_floats: f64,
    mean: bool,
    annotations: &mut WindowAnnotations<'_>,
) -> OwnedCell {
    if window.is_mixed() {
        annotations.warn_about_metric(MIXED_SAMPLES);
        return OwnedCell::Absent;
    }
    let Some(first) = window.histograms.first() else {
        return map_floats(window, annotations, |_, _| of_floats);
    };
    let mut sum = NativeHistogram::clone(&first.value);
    let mut observed = KahanSum::default();
    window.histograms.iter().for_each(|h| observed.add(h.value.sum));
    let says = |hint: ResetHint| window.histograms.iter().any(|h| h.value.reset == hint);
    for point in &window.histograms[1..] {
        match sum.add(&point.value) {
            Ok(adjustments) if adjustments.bounds_reconciled => annotations.inform_bounds_reconciled("aggregation"),
            Ok(_) => {}
            Err(_) => {
                annotations.warn_about_metric(MIXED_SCHEMAS);
                return OwnedCell::Absent;
            }
        }
    }
    if says(ResetHint::Yes) && says(ResetHint::No) {
        annotations.warn(EvalAnnotation::ResetCollision { during: "aggregation" }.text());
    }
    sum.sum = observed.value();
    if mean {
        sum.divide(window.histograms.len() as f64);
    }
    OwnedCell::Histogram(Arc::new(sum))
}

/// The functions that [`apply_function`] supports.
pub const FUNCTION_NAMES: [&str; 9] = [
    "count_over_time",
    "present_over_time",
    "last_over_time",
    "first_over_time",
    "ts_of_first_over_time",
    "ts_of_last_over_time",
    "ts_of_min_over_time",
    "ts_of_max_over_time",
    "mad_over_time",
];
