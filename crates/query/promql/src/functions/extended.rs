//! The modifiers `anchored` and `smoothed`. `anchored` includes the last sample before the window, and `smoothed`
//! interpolates between the samples around its start and end.

use crate::{
    ast::RangeEdges,
    functions::{
        rate::{DifferenceKind, SampleTimes, TimedPoint},
        window::{MIXED_SAMPLES, MIXED_SCHEMAS, SamplePoint, SampleWindow, WindowAnnotations},
    },
};
use eval::{binary::OwnedCell, histogram::NativeHistogram};
use model::histogram::ResetHint;
use std::sync::Arc;

/// Removes the samples before the start of a window, except for the last one, which is kept if the window itself has
/// samples. Does not change windows without extended edges.
pub fn trim_to_anchor<'a>(window: &SampleWindow<'a>) -> SampleWindow<'a> {
    if window.times.first().is_none_or(|t| *t > window.start)
        && window.histograms.first().is_none_or(|h| h.time > window.start)
    {
        return *window;
    }
    let mut window = *window;
    window.drops = None;
    let floats = window.times.partition_point(|t| *t <= window.start);
    let histograms = window.histograms.partition_point(|h| h.time <= window.start);
    if floats == window.times.len() && histograms == window.histograms.len() {
        // The window itself has no samples.
        (window.times, window.values, window.starts, window.histograms) = (&[], &[], &[], &[]);
        return window;
    }
    let last_float = floats.checked_sub(1).map(|at| window.times[at]);
    let last_histogram = histograms.checked_sub(1).map(|at| window.histograms[at].time);
    let keep_float = usize::from(last_float.is_some() && last_float > last_histogram);
    let keep_histogram = usize::from(last_histogram.is_some() && last_histogram > last_float);
    let floats = floats - keep_float;
    window.offset += floats;
    window.times = &window.times[floats..];
    window.values = &window.values[floats..];
    window.starts = if window.starts.is_empty() { &[] } else { &window.starts[floats..] };
    window.histograms = &window.histograms[histograms - keep_histogram..];
    window
}

/// Interpolates the value of a series at `time`. After the last sample its value is used. Interpolation between a float
/// and a histogram is not possible.
pub fn smoothed_value(
    samples: &SampleWindow<'_>,
    time: i64,
    lookback: i64,
    annotations: &mut WindowAnnotations<'_>,
) -> OwnedCell {
    let mut before = None;
    let mut after = None;
    for (at, _, point) in samples.points() {
        if at <= time {
            before = (at > time.saturating_sub(lookback)).then_some((at, point));
        } else {
            after = (at <= time.saturating_add(lookback)).then_some((at, point));
            break;
        }
    }
    let Some((at, point)) = before else { return OwnedCell::Absent };
    let Some(after) = after.filter(|_| at != time) else { return point.to_cell() };
    interpolate((at, point), after, time, None, annotations).unwrap_or_else(|| {
        let is_mixed = matches!(point, SamplePoint::Float(_)) != matches!(after.1, SamplePoint::Float(_));
        annotations.warn_about_metric(if is_mixed { MIXED_SAMPLES } else { MIXED_SCHEMAS });
        OwnedCell::Absent
    })
}

/// Which edge of a window is interpolated.
#[derive(Clone, Copy, PartialEq, Eq)]
enum WindowEdge {
    Left,
    Right,
}

/// Interpolates between two samples. For counters, the edge determines how a reset between them is treated. Returns
/// `None` if the samples cannot be combined.
fn interpolate(
    a: (i64, SamplePoint<'_>),
    b: (i64, SamplePoint<'_>),
    time: i64,
    counter: Option<WindowEdge>,
    annotations: &mut WindowAnnotations<'_>,
) -> Option<OwnedCell> {
    let share = (time - a.0) as f64 / (b.0 - a.0) as f64;
    match (a.1, b.1) {
        (SamplePoint::Float(from), SamplePoint::Float(to)) => {
            let (from, to) = match counter {
                Some(WindowEdge::Left) if to < from => (0.0, to),
                Some(WindowEdge::Right) if to < from => (from, to + from),
                _ => (from, to),
            };
            Some(OwnedCell::Float(from + (to - from) * share))
        }
        (SamplePoint::Histogram(from), SamplePoint::Histogram(to)) => {
            let reset = to.is_reset_after(from);
            let (from, to) = match counter {
                Some(WindowEdge::Left) if reset => (to.empty_like(), NativeHistogram::clone(to)),
                Some(WindowEdge::Right) if reset => {
                    let mut grown = NativeHistogram::clone(to);
                    grown.add(from).ok()?;
                    (NativeHistogram::clone(from), grown)
                }
                None if reset => (to.empty_like(), NativeHistogram::clone(to)),
                _ => (NativeHistogram::clone(from), NativeHistogram::clone(to)),
            };
            let mut line = to;
            if line.sub(&from).ok()?.bounds_reconciled {
                annotations.inform_bounds_reconciled("subtraction");
            }
            line.scale(share);
            if line.add(&from).ok()?.bounds_reconciled {
                annotations.inform_bounds_reconciled("addition");
            }
            line.reset = ResetHint::Gauge;
            Some(OwnedCell::Histogram(Arc::new(line)))
        }
        _ => None,
    }
}

/// Inserts a zero before each sample that `zeros` names, at the time when the counter started. `zeros` has the index of
/// the sample, the start time, and an empty histogram of the same layout.
fn insert_zeros<'a>(
    samples: &[TimedPoint<'a>],
    zeros: &'a [(usize, i64, Arc<NativeHistogram>)],
) -> Vec<TimedPoint<'a>> {
    let mut all = Vec::with_capacity(samples.len() + zeros.len());
    let mut zeros = zeros.iter().peekable();
    for (at, sample) in samples.iter().enumerate() {
        if let Some((_, time, empty)) = zeros.next_if(|zero| zero.0 == at) {
            let zero = if matches!(sample.2, SamplePoint::Float(_)) {
                SamplePoint::Float(0.0)
            } else {
                SamplePoint::Histogram(empty)
            };
            all.push((*time, 0, zero));
        }
        all.push(*sample);
    }
    all
}

/// Returns the samples before which a counter started or restarted, and when. Start times up to `earliest` are ignored
/// for the first sample.
fn counter_starts(samples: &[TimedPoint<'_>], earliest: i64) -> Vec<(usize, i64, Arc<NativeHistogram>)> {
    let began = |(at, sample): (usize, &TimedPoint<'_>)| {
        let stamp = SampleTimes::from_point(*sample);
        // A delta happens at once.
        let stamp = if stamp.is_delta() { SampleTimes { start: stamp.time - 1, ..stamp } } else { stamp };
        let is_new = match at.checked_sub(1) {
            Some(before) => stamp.is_reset_after(SampleTimes::from_point(samples[before])),
            None => stamp.start != 0 && stamp.start > earliest && stamp.start < stamp.time,
        };
        let empty = match sample.2 {
            SamplePoint::Float(_) => Arc::default(),
            SamplePoint::Histogram(histogram) => Arc::new(histogram.empty_like()),
        };
        is_new.then_some((at, stamp.start, empty))
    };
    samples.iter().enumerate().filter_map(began).collect()
}

/// `rate`, `increase` and `delta` over a window with extended edges: the difference between the values at its end and
/// its start. `lookback` is how far the window extends beyond its start, in milliseconds.
pub fn extended_difference(
    window: &SampleWindow<'_>,
    how: DifferenceKind,
    edges: RangeEdges,
    lookback: i64,
    annotations: &mut WindowAnnotations<'_>,
) -> OwnedCell {
    let samples: Vec<TimedPoint<'_>> = window.points().collect();
    let start = window.start;
    let end = window.end;
    let has_starts = how.is_counter && how.has_start_times;
    let zeros = if has_starts { counter_starts(&samples, start.saturating_sub(lookback)) } else { Vec::new() };
    let points = insert_zeros(&samples, &zeros);
    if points.is_empty() {
        return OwnedCell::Absent;
    }
    // From the last sample at or before the start, or the first one after it, …
    let first = points.partition_point(|p| p.0 <= start).saturating_sub(1);
    // … to the first sample at or after the end, or the last one before it.
    let last = match edges {
        RangeEdges::Smoothed => points.partition_point(|p| p.0 < end).min(points.len() - 1),
        _ => points.partition_point(|p| p.0 <= end).saturating_sub(1),
    };
    if points[last].0 <= start || points[first].0 > end {
        return OwnedCell::Absent;
    }
    let used = &points[first..=last];
    let histograms = used.iter().filter(|p| matches!(p.2, SamplePoint::Histogram(_))).count();
    if histograms > 0 && histograms < used.len() {
        annotations.warn_about_metric(MIXED_SAMPLES);
        return OwnedCell::Absent;
    }
    if histograms > 0 && !has_uniform_schemas(used, how, annotations) {
        return OwnedCell::Absent;
    }
    let counter = |edge: WindowEdge| how.is_counter.then_some(edge);
    let smoothed = edges == RangeEdges::Smoothed;
    let cuts_left = smoothed && used[0].0 < start && used.len() > 1;
    let cuts_right = smoothed && used[used.len() - 1].0 > end && used.len() > 1;
    let left = match cuts_left {
        true => {
            interpolate(time_and_value(used, 0), time_and_value(used, 1), start, counter(WindowEdge::Left), annotations)
        }
        false => Some(used[0].2.to_cell()),
    };
    // If the same two samples are used for both edges, a reset between them counts as before the window.
    let edge = if cuts_left && used.len() == 2 { WindowEdge::Left } else { WindowEdge::Right };
    let right = match cuts_right {
        true => interpolate(
            time_and_value(used, used.len() - 2),
            time_and_value(used, used.len() - 1),
            end,
            counter(edge),
            annotations,
        ),
        false => Some(used[used.len() - 1].2.to_cell()),
    };
    let (Some(left), Some(right)) = (left, right) else {
        annotations.warn_about_metric(MIXED_SCHEMAS);
        return OwnedCell::Absent;
    };
    // The samples between those that determine the edges.
    let inside: Vec<SamplePoint<'_>> = used.iter().take(used.len() - 1).skip(1).map(|p| p.2).collect();
    let result = match (left, right) {
        (OwnedCell::Float(left), OwnedCell::Float(right)) => {
            let mut difference = right - left;
            if how.is_counter {
                let mut before = left;
                let floats = inside.iter().filter_map(|p| if let SamplePoint::Float(v) = p { Some(*v) } else { None });
                for value in floats.chain([right]) {
                    if value < before {
                        difference += before;
                    }
                    before = value;
                }
            }
            Some(OwnedCell::Float(difference))
        }
        (OwnedCell::Histogram(left), OwnedCell::Histogram(right)) => {
            histogram_growth(&left, &right, &inside, cuts_left, how, annotations)
        }
        _ => None,
    };
    let seconds = (end - start) as f64 / 1000.0;
    match result {
        None => {
            annotations.warn_about_metric(MIXED_SCHEMAS);
            OwnedCell::Absent
        }
        Some(OwnedCell::Float(value)) if how.per_second => OwnedCell::Float(value / seconds),
        Some(OwnedCell::Histogram(mut histogram)) if how.per_second => {
            Arc::make_mut(&mut histogram).divide(seconds);
            OwnedCell::Histogram(histogram)
        }
        Some(outcome) => outcome,
    }
}

fn time_and_value<'a>(points: &[TimedPoint<'a>], index: usize) -> (i64, SamplePoint<'a>) {
    (points[index].0, points[index].2)
}

fn histogram_growth(
    left: &NativeHistogram,
    right: &NativeHistogram,
    inside: &[SamplePoint<'_>],
    cuts_left: bool,
    how: DifferenceKind,
    annotations: &mut WindowAnnotations<'_>,
) -> Option<OwnedCell> {
    let mut difference = NativeHistogram::clone(right);
    let mut reconciled = difference.sub(left).ok()?.bounds_reconciled;
    if how.is_counter {
        let mut before = left;
        let natives = inside.iter().filter_map(|p| if let SamplePoint::Histogram(h) = p { Some(&***h) } else { None });
        for (at, native) in natives.chain([right]).enumerate() {
            // The first sample is interpolated, so its reset hint does not apply.
            let on_line = cuts_left && at == 0;
            if !on_line && native.is_reset_after(before) {
                reconciled |= difference.add(before).ok()?.bounds_reconciled;
            }
            before = native;
        }
    }
    if reconciled {
        annotations.inform_bounds_reconciled("subtraction");
    }
    difference.reset = ResetHint::Gauge;
    Some(OwnedCell::Histogram(Arc::new(difference)))
}

/// Whether all histograms have compatible schemas. Adds annotations for gauges in counter functions and the reverse.
fn has_uniform_schemas(
    points: &[TimedPoint<'_>],
    how: DifferenceKind,
    annotations: &mut WindowAnnotations<'_>,
) -> bool {
    let mut natives = points.iter().filter_map(|p| if let SamplePoint::Histogram(h) = p.2 { Some(h) } else { None });
    let all_gauges = natives.clone().all(|h| h.reset == ResetHint::Gauge);
    let some_gauge = natives.clone().any(|h| h.reset == ResetHint::Gauge);
    if how.is_counter && some_gauge {
        annotations.warn_not_counter();
    }
    if !how.is_counter && !all_gauges {
        annotations.warn_not_gauge();
    }
    let custom = natives.clone().next().is_some_and(|h| h.is_custom());
    let uniform = natives.all(|h| h.is_custom() == custom);
    if !uniform {
        annotations.warn_about_metric(MIXED_SCHEMAS);
    }
    uniform
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Computes the increase over a window of samples, given as (time, value, start time) in milliseconds.
    #[track_caller]
    fn check(edges: RangeEdges, (start, end): (i64, i64), samples: &[(i64, f64, i64)], want: Option<f64>) {
        let times: Vec<i64> = samples.iter().map(|s| s.0).collect();
        let values: Vec<f64> = samples.iter().map(|s| s.1).collect();
        let starts: Vec<i64> = samples.iter().map(|s| s.2).collect();
        let times = &times[..];
        let values = &values[..];
        let starts = &starts[..];
        let window =
            SampleWindow { times, offset: 0, values, starts, drops: None, histograms: &[], start, end, repeat_ms: 0 };
        let how = DifferenceKind { is_counter: true, per_second: false, has_start_times: true };
        let got = match extended_difference(&window, how, edges, 1000, &mut WindowAnnotations::new("m")) {
            OwnedCell::Float(value) => Some(value),
            _ => None,
        };
        assert_eq!(got, want, "{edges:?} from {start} to {end} of {samples:?}");
    }

    #[test]
    fn counters_begin_at_zero_at_their_start_time() {
        use RangeEdges::{Anchored, Smoothed};
        let new = [(40, 6.0, 10), (80, 10.0, 10)];
        check(Anchored, (0, 80), &new, Some(10.0));
        check(Anchored, (20, 80), &new, Some(10.0));
        check(Smoothed, (0, 80), &new, Some(10.0));
        check(Smoothed, (20, 60), &new, Some(6.0));
        check(Smoothed, (5, 25), &new, Some(3.0));
        check(Smoothed, (0, 9), &new, None);
        // With an unknown start time, the first value is the baseline.
        let old = [(40, 6.0, 0), (80, 10.0, 0)];
        check(Anchored, (0, 80), &old, Some(4.0));
        check(Smoothed, (5, 25), &old, None);
        // A restart that only the start time shows.
        let restarted = [(40, 6.0, 10), (80, 8.0, 60)];
        check(Anchored, (50, 80), &restarted, Some(8.0));
        check(Smoothed, (40, 70), &restarted, Some(4.0));
    }
}
