//! Divides deltas among the windows of `rate` and `increase`.
//!
//! With a delta every minute, a window of 90 s has one or two. So a delta counts in equal shares, from its own time on
//! and for one interval. The shares are as far apart as the greatest common divisor of window and interval: here half
//! of a delta counts at once, and half 30 s later. Then:
//!
//! - Every window has the same number of shares of a steady sender.
//! - Adjoining windows have each share once.
//! - A delta stays whole if the window is a multiple of its interval.
//! - No window depends on later samples, so a result at the present time is the same later on.

use crate::{
    ast::{RangeEdges, SeriesSelector},
    functions::{
        rate::DifferenceKind,
        window::{MIXED_SAMPLES, MIXED_SCHEMAS, SamplePoint, SampleWindow, WindowAnnotations},
    },
};
use eval::{binary::OwnedCell, histogram::NativeHistogram};
use model::{histogram::ResetHint, rows::delta_interval_ms};
use std::sync::Arc;

/// The default interval of OpenTelemetry.
const MIN_REACH_MS: i64 = 60_000;
/// Each `rate` reads this much more, whether it has deltas or not. It is the default lookback.
const MAX_REACH_MS: i64 = 300_000;

/// Returns how long before a window of this length a selector looks for deltas.
pub fn reach_of_selector(selector: &SeriesSelector, range_ms: i64) -> i64 {
    if selector.is_counter_range && selector.range_edges == RangeEdges::Plain { reach_ms(range_ms) } else { 0 }
}

fn reach_ms(range_ms: i64) -> i64 {
    range_ms.clamp(MIN_REACH_MS, MAX_REACH_MS)
}

/// Returns the part of a sample that the window `(start, end]` has beyond what it has by the sample's time: more than
/// zero for a delta before it, and less for one that has shares after it.
pub fn extra_share(time: i64, sample_start: i64, (start, end): (i64, i64)) -> f64 {
    let Some(interval) = delta_interval_ms(sample_start) else { return 0.0 };
    let range = end.saturating_sub(start);
    if time - start > interval && end - time >= interval {
        return 0.0;
    }
    let spacing = greatest_common_divisor(range, interval);
    if interval - spacing > reach_ms(range) {
        return 0.0;
    }

    let shares = interval / spacing;
    let shares_until = |limit: i64| ((limit - time).div_euclid(spacing) + 1).clamp(0, shares);
    let whole = if start < time && time <= end { shares } else { 0 };
    (shares_until(end) - shares_until(start) - whole) as f64 / shares as f64
}

fn greatest_common_divisor(a: i64, b: i64) -> i64 {
    if b == 0 { a } else { greatest_common_divisor(b, a % b) }
}

/// Corrects a result that has the deltas of a window whole. `samples` has those within the reach before it too.
pub fn add_extra_shares(
    mut result: OwnedCell,
    samples: &SampleWindow<'_>,
    how: DifferenceKind,
    annotations: &mut WindowAnnotations<'_>,
) -> OwnedCell {
    let window = (samples.start, samples.end);
    let seconds = if how.per_second { (samples.end - samples.start) as f64 / 1000.0 } else { 1.0 };
    for (time, start, point) in samples.points() {
        let factor = extra_share(time, start, window) / seconds;
        if factor == 0.0 {
            continue;
        }
        match (&mut result, point) {
            (OwnedCell::Absent, SamplePoint::Float(value)) => result = OwnedCell::Float(value * factor),
            (OwnedCell::Absent, SamplePoint::Histogram(value)) => {
                result = OwnedCell::Histogram(scale(value, factor).into())
            }
            (OwnedCell::Float(sum), SamplePoint::Float(value)) => *sum += value * factor,
            (OwnedCell::Histogram(sum), SamplePoint::Histogram(value)) => {
                if Arc::make_mut(sum).add(&scale(value, factor)).is_err() {
                    annotations.warn_about_metric(MIXED_SCHEMAS);
                    return OwnedCell::Absent;
                }
            }
            _ => {
                annotations.warn_about_metric(MIXED_SAMPLES);
                return OwnedCell::Absent;
            }
        }
    }
    result
}

fn scale(histogram: &NativeHistogram, factor: f64) -> NativeHistogram {
    let mut scaled = histogram.clone();
    scaled.scale(factor);
    scaled.reset = ResetHint::Gauge;
    scaled
}
