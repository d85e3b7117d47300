//! `rate`, `increase`, `delta`, `irate`, `idelta`, `resets` and `changes`.

use crate::functions::window::{
    HistogramPoint, MIXED_SAMPLES, MIXED_SCHEMAS, SamplePoint, SampleWindow, WindowAnnotations,
};
use eval::{binary::OwnedCell, histogram::NativeHistogram};
use model::{Labels, histogram::ResetHint, rows::DELTA_START};
use std::sync::Arc;

/// How the difference over a window is computed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DifferenceKind {
    /// The series is a counter: add the value before each reset.
    pub is_counter: bool,
    /// Divide by the length of the window in seconds.
    pub per_second: bool,
    /// Use the start times of samples to detect resets.
    pub has_start_times: bool,
}

impl DifferenceKind {
    pub fn of_function(name: &str, has_start_times: bool) -> DifferenceKind {
        let per_second = matches!(name, "rate" | "irate");
        DifferenceKind { is_counter: per_second || name == "increase", per_second, has_start_times }
    }

    /// Whether a counter started within the window of which this is the `first` sample. It started at zero, which
    /// counts as one more sample.
    pub fn starts_at_zero(self, first: SampleTimes, window_start: i64) -> bool {
        let is_known = self.has_start_times && first.start != 0;
        let is_within = first.is_delta() || first.start > window_start && first.start < first.time;
        self.is_counter && is_known && is_within
    }
}

/// Returns the reason why a float series is probably not a counter, judged by its label `__type__`, or without that
/// label by its name.
pub fn non_counter_reason(labels: &Labels) -> Option<String> {
    const TYPES: [&str; 2] = ["counter", "histogram"];
    const SUFFIXES: [&str; 4] = ["_total", "_sum", "_count", "_bucket"];
    let metric = labels.metric_name();
    let kind = labels.value("__type__");
    let is_counter = match kind {
        "" => SUFFIXES.iter().any(|suffix| metric.ends_with(suffix)),
        kind => TYPES.contains(&kind),
    };
    if metric.is_empty() || is_counter {
        return None;
    }
    let why = match kind {
        "" => "name does not end in _total/_sum/_count/_bucket".to_owned(),
        kind => format!("__type__ label is not set to \"counter\" or \"histogram\", got {kind:?}"),
    };
    Some(format!("metric might not be a counter, {why}: {metric:?}"))
}

/// Time, start time (0 if unknown) and value.
pub type TimedPoint<'a> = (i64, i64, SamplePoint<'a>);

/// The time and the start time (0 if unknown) of a sample, in milliseconds.
#[derive(Debug, Clone, Copy)]
pub struct SampleTimes {
    pub time: i64,
    pub start: i64,
}

impl SampleTimes {
    pub fn from_point((time, start, _): TimedPoint<'_>) -> SampleTimes {
        SampleTimes { time, start }
    }

    pub fn is_delta(self) -> bool {
        self.start == DELTA_START
    }

    /// Whether the start time shows a reset since `previous`. A start time at or after the sample itself is ignored.
    pub fn is_reset_after(self, previous: SampleTimes) -> bool {
        if self.is_delta() || previous.is_delta() {
            return true;
        }
        if self.start == 0 || self.start >= self.time || self.start < previous.time {
            return false;
        }
        // With delta temporality, each sample starts at the time of the previous one: a reset. A sample that follows
        // one with an unknown start time looks the same, since OpenTelemetry writes an unknown start as the time of the
        // sample itself: no reset.
        self.start > previous.time || (previous.start != 0 && previous.start < previous.time)
    }

    /// Whether both samples cover a common time.
    pub fn overlaps(self, previous: SampleTimes) -> bool {
        self.start != 0 && !self.is_delta() && self.start < previous.time && self.start != previous.start
    }
}

/// Warns once per series about samples with overlapping start times.
fn warn_of_overlaps(mut stamps: impl Iterator<Item = SampleTimes>, annotations: &mut WindowAnnotations<'_>) {
    let Some(mut previous) = stamps.next() else { return };
    let overlaps = stamps.any(|stamp| stamp.overlaps(std::mem::replace(&mut previous, stamp)));
    if overlaps {
        warn_of_overlap(annotations);
    }
}

pub fn warn_of_overlap(annotations: &mut WindowAnnotations<'_>) {
    annotations.warn(format!(
        "sample has start time that overlaps with previous sample timestamp for metric {:?}",
        annotations.metric
    ));
}

/// The time that samples cover in a window, and how far it is extrapolated in both directions, in seconds.
#[derive(Debug, Clone, Copy)]
pub struct CoveredSpan {
    pub sampled: f64,
    pub to_start: f64,
    pub to_end: f64,
}

fn seconds(millis: i64) -> f64 {
    millis as f64 / 1000.0
}

impl CoveredSpan {
    /// Creates the span of `samples` samples between two times in a window, all in milliseconds.
    pub fn new((first, last): (i64, i64), samples: usize, window: (i64, i64)) -> CoveredSpan {
        let sampled = seconds(last - first);
        let average = if samples > 1 { sampled / (samples - 1) as f64 } else { 0.0 };
        // A series that begins or ends well inside the window is extrapolated by half an interval only.
        let threshold = average * 1.1;
        let within = |distance: f64| if distance >= threshold { average / 2.0 } else { distance };
        CoveredSpan { sampled, to_start: within(seconds(first - window.0)), to_end: within(seconds(window.1 - last)) }
    }

    /// Returns the span of a counter that was zero at `start`, and has its last sample at `last`. Deltas are not
    /// extrapolated, because senders leave out those that are zero.
    pub fn since_start(self, start: i64, last: i64) -> CoveredSpan {
        if start == DELTA_START {
            return CoveredSpan { sampled: 1.0, to_start: 0.0, to_end: 0.0 };
        }
        CoveredSpan { sampled: seconds(last - start), to_start: 0.0, ..self }
    }

    /// Limits the extrapolation to the start so that a counter, which begins with `begin` and increases by `grown`,
    /// does not go below zero.
    pub fn limited_by_zero(self, begin: f64, grown: f64) -> CoveredSpan {
        match grown > 0.0 && begin >= 0.0 {
            true => CoveredSpan { to_start: self.to_start.min(self.sampled * (begin / grown)), ..self },
            false => self,
        }
    }

    /// Returns the factor that extrapolates a difference to the window. `per_second` is the length of the window in
    /// milliseconds if the result is a rate.
    pub fn extrapolation_factor(self, per_second: Option<i64>) -> f64 {
        let factor = (self.sampled + self.to_start + self.to_end) / self.sampled;
        per_second.map_or(factor, |window| factor / seconds(window))
    }
}

/// Returns the difference between the ends of a window, extrapolated to its borders as in Prometheus.
pub fn extrapolated_difference(
    window: &SampleWindow<'_>,
    how: DifferenceKind,
    annotations: &mut WindowAnnotations<'_>,
) -> OwnedCell {
    if window.is_mixed() {
        annotations.warn_about_metric(MIXED_SAMPLES);
        return OwnedCell::Absent;
    }
    let (Some((first, start, _)), Some((last, ..))) = (window.first(), window.last()) else {
        return OwnedCell::Absent;
    };
    let born = how.starts_at_zero(SampleTimes { time: first, start }, window.start);
    let samples = window.sample_count();
    if samples < 2 && !born {
        return OwnedCell::Absent;
    }
    let mut result = if window.histograms.is_empty() {
        let value = float_difference(window, how, annotations);
        OwnedCell::Float(if born { value + window.values[0] } else { value })
    } else {
        match histogram_difference(window.histograms, how, born, annotations) {
            Some(result) => OwnedCell::Histogram(Arc::new(result)),
            None => return OwnedCell::Absent,
        }
    };
    let mut reach = CoveredSpan::new((first, last), samples, (window.start, window.end));
    if born {
        reach = reach.since_start(start, last);
    } else if how.is_counter {
        let (begin, grown) = match &result {
            OwnedCell::Float(value) => (window.values[0], *value),
            OwnedCell::Histogram(histogram) => (window.histograms[0].value.count, histogram.count),
            OwnedCell::Absent => (0.0, 0.0),
        };
        reach = reach.limited_by_zero(begin, grown);
    }
    let factor = reach.extrapolation_factor(how.per_second.then_some(window.end - window.start));
    match &mut result {
        OwnedCell::Float(value) => *value *= factor,
        OwnedCell::Histogram(histogram) => Arc::make_mut(histogram).scale(factor),
        OwnedCell::Absent => {}
    }
    result
}

fn float_difference(window: &SampleWindow<'_>, how: DifferenceKind, annotations: &mut WindowAnnotations<'_>) -> f64 {
    let values = window.values;
    let mut difference = values[values.len() - 1] - values[0];
    if !how.is_counter {
        return difference;
    }
    if !how.has_start_times || window.starts.is_empty() {
        if let Some(drops) = window.drops {
            drops.iter().for_each(|before| difference += before);
            return difference;
        }
        for pair in values.windows(2) {
            if pair[1] < pair[0] {
                difference += pair[0];
            }
        }
        return difference;
    }
    let stamp = |at: usize| SampleTimes { time: window.times[at], start: window.starts[at] };
    warn_of_overlaps((0..values.len()).map(stamp), annotations);
    for at in 1..values.len() {
        if values[at] < values[at - 1] || stamp(at).is_reset_after(stamp(at - 1)) {
            difference += values[at - 1];
        }
    }
    difference
}

/// Sets [`HistogramPoint::steady_run`] for all histograms of a series.
pub fn find_steady_runs(points: &mut [HistogramPoint]) {
    let Some((mut previous, rest)) = points.split_first_mut() else { return };
    for point in rest {
        let is_steady = point.start == previous.start
            && point.start != DELTA_START
            && point.start <= previous.time
            && point.value.schema == previous.value.schema
            && point.value.reset != ResetHint::Gauge
            && !point.value.is_reset_after(&previous.value);
        point.steady_run = if is_steady { previous.steady_run + 1 } else { 0 };
        previous = point;
    }
}

/// Returns the difference of histograms, or `None` if their schemas are incompatible. `born`: the counter started
/// within the window.
fn histogram_difference(
    points: &[HistogramPoint],
    how: DifferenceKind,
    born: bool,
    annotations: &mut WindowAnnotations<'_>,
) -> Option<NativeHistogram> {
    let newest = &points[points.len() - 1];
    let first = &points[0].value;
    let last = &newest.value;
    // The samples of the last steady run have no resets, other schemas or overlaps to look for.
    let checked = points.len().saturating_sub(newest.steady_run);

    let gauge = |h: &NativeHistogram| h.reset == ResetHint::Gauge;
    if how.is_counter && (gauge(first) || gauge(last)) {
        annotations.warn_not_counter();
    }
    let stamp = |at: usize| SampleTimes { time: points[at].time, start: points[at].start };
    let is_reset = |at: usize| {
        how.has_start_times && stamp(at).is_reset_after(stamp(at - 1))
            || points[at].steady_run == 0 && points[at].value.is_reset_after(&points[at - 1].value)
    };
    let mut start = Arc::clone(first);
    // If the counter was reset right after the first sample, that sample and its layout are irrelevant.
    if how.is_counter && points.len() > 1 && is_reset(1) {
        start = Arc::new(points[1].value.empty_like());
    }
    if last.is_custom() != start.is_custom() {
        annotations.warn_about_metric(MIXED_SCHEMAS);
        return None;
    }
    let mut schema = start.schema.min(last.schema);
    for point in points.iter().take(checked.min(points.len() - 1)).skip(1) {
        if !how.is_counter {
            continue;
        }
        if gauge(&point.value) {
            annotations.warn_not_counter();
        }
        schema = schema.min(point.value.schema);
        if point.value.is_custom() != start.is_custom() {
            annotations.warn_about_metric(MIXED_SCHEMAS);
            return None;
        }
    }
    let mut difference = NativeHistogram::clone(last);
    difference.reduce_to(schema);
    let mut reconciled = difference.sub(&start).ok()?.bounds_reconciled;
    if born {
        // The first sample was counted within the window, so add it back.
        reconciled |= difference.add(first).ok()?.bounds_reconciled;
    }
    if how.is_counter {
        if how.has_start_times {
            warn_of_overlaps((0..checked).map(stamp), annotations);
        }
        // A reset right after the first sample is handled above.
        for at in 2..checked {
            if is_reset(at) {
                reconciled |= difference.add(&points[at - 1].value).ok()?.bounds_reconciled;
            }
        }
    } else if !gauge(first) || !gauge(last) {
        annotations.warn_not_gauge();
    }
    if reconciled {
        annotations.inform_bounds_reconciled("subtraction");
    }
    difference.reset = ResetHint::Gauge;
    Some(difference)
}

/// `irate` and `idelta`: returns the difference of the last two samples.
pub fn last_difference(
    window: &SampleWindow<'_>,
    how: DifferenceKind,
    annotations: &mut WindowAnnotations<'_>,
) -> OwnedCell {
    let Some([before, now]) = window.last_two() else { return OwnedCell::Absent };
    let millis = now.0 - before.0;
    if millis == 0 {
        return OwnedCell::Absent;
    }
    let restarted = how.is_counter
        && how.has_start_times
        && SampleTimes::from_point(now).is_reset_after(SampleTimes::from_point(before));
    let mut result = match (before.2, now.2) {
        (SamplePoint::Float(a), SamplePoint::Float(b)) => {
            OwnedCell::Float(if restarted || how.is_counter && b < a { b } else { b - a })
        }
        (SamplePoint::Histogram(a), SamplePoint::Histogram(b)) => {
            let gauges = [a, b].map(|h| h.reset == ResetHint::Gauge);
            if how.is_counter && gauges.contains(&true) {
                annotations.warn_not_counter();
            }
            if !how.is_counter && gauges.contains(&false) {
                annotations.warn_not_gauge();
            }
            let mut result = NativeHistogram::clone(b);
            if !(restarted || how.is_counter && b.is_reset_after(a)) {
                match result.sub(a) {
                    Ok(adjustments) if adjustments.bounds_reconciled => {
                        annotations.inform_bounds_reconciled("subtraction")
                    }
                    Ok(_) => {}
                    Err(_) => {
                        annotations.warn_about_metric(MIXED_SCHEMAS);
                        return OwnedCell::Absent;
                    }
                }
            }
            result.reset = ResetHint::Gauge;
            OwnedCell::Histogram(Arc::new(result))
        }
        _ => {
            annotations.warn_about_metric(MIXED_SAMPLES);
            return OwnedCell::Absent;
        }
    };
    if how.per_second {
        let seconds = millis as f64 / 1000.0;
        match &mut result {
            OwnedCell::Float(value) => *value /= seconds,
            OwnedCell::Histogram(histogram) => Arc::make_mut(histogram).divide(seconds),
            OwnedCell::Absent => {}
        }
    }
    result
}

pub fn is_changed(before: f64, after: f64) -> bool {
    before != after && !(before.is_nan() && after.is_nan())
}

/// Counts changes between consecutive samples.
pub fn count_changes(window: &SampleWindow<'_>) -> OwnedCell {
    if window.histograms.is_empty() && !window.is_empty() {
        let changed = |pair: &&[f64]| is_changed(pair[0], pair[1]);
        return OwnedCell::Float(window.values.windows(2).filter(changed).count() as f64);
    }
    count_pairs(window, |(_, _, a), (_, _, b)| match (a, b) {
        (SamplePoint::Float(a), SamplePoint::Float(b)) => is_changed(a, b),
        (SamplePoint::Histogram(a), SamplePoint::Histogram(b)) => !a.is_equivalent(b),
        _ => true,
    })
}

/// Counts resets.
pub fn count_resets(window: &SampleWindow<'_>, starts: bool) -> OwnedCell {
    let by_value = window.histograms.is_empty() && (!starts || window.starts.is_empty());
    if let Some(drops) = window.drops.filter(|_| by_value && !window.is_empty()) {
        return OwnedCell::Float(drops.len() as f64);
    }
    count_pairs(window, |before, now| {
        let restarted = starts && SampleTimes::from_point(now).is_reset_after(SampleTimes::from_point(before));
        restarted
            || match (before.2, now.2) {
                (SamplePoint::Float(a), SamplePoint::Float(b)) => b < a,
                (SamplePoint::Histogram(a), SamplePoint::Histogram(b)) => b.is_reset_after(a),
                _ => true,
            }
    })
}

fn count_pairs<'a>(
    window: &SampleWindow<'a>,
    mut test: impl FnMut(TimedPoint<'a>, TimedPoint<'a>) -> bool,
) -> OwnedCell {
    let mut previous = None;
    let mut count = 0.0;
    for point in window.points() {
        if let Some(previous) = previous
            && test(previous, point)
        {
            count += 1.0;
        }
        previous = Some(point);
    }
    if previous.is_none() { OwnedCell::Absent } else { OwnedCell::Float(count) }
}

#[cfg(test)]
mod tests;
