//! Range functions that need only a few numbers of the floats in a window, so that these can come in several parts.

use crate::functions::{
    over_time::SlidingExtreme,
    rate::{CoveredSpan, DifferenceKind, SampleTimes, is_changed, warn_of_overlap},
    window::{SampleWindow, WindowAnnotations},
};
use eval::number::{KahanSum, RunningMean, RunningVariance};

/// A function, and what it keeps of the samples between the first and the last.
#[derive(Debug, Clone, Copy)]
enum FoldState {
    Count,
    Present,
    First,
    Last,
    Sum(KahanSum),
    Mean(RunningMean),
    Variance(RunningVariance),
    Deviation(RunningVariance),
    Extreme { is_max: bool, best: f64 },
    Changes(u64),
    Resets(u64),
    Difference { how: DifferenceKind, before_resets: f64, has_overlaps: bool },
}

#[derive(Debug, Clone, Copy)]
struct FoldedFloat {
    times: SampleTimes,
    value: f64,
}

impl FoldedFloat {
    fn is_reset_after(self, previous: FoldedFloat) -> bool {
        self.value < previous.value || self.times.is_reset_after(previous.times)
    }
}

/// A range function over the floats that one series has had in a window so far.
#[derive(Debug, Clone, Copy)]
pub struct WindowFold {
    state: FoldState,
    has_start_times: bool,
    count: usize,
    first: Option<FoldedFloat>,
    last: Option<FoldedFloat>,
}

impl WindowFold {
    /// Returns `None` for other functions.
    pub fn new(function: &str, has_start_times: bool) -> Option<WindowFold> {
        let state = match function {
            "count_over_time" => FoldState::Count,
            "present_over_time" => FoldState::Present,
            "first_over_time" => FoldState::First,
            "last_over_time" => FoldState::Last,
            "sum_over_time" => FoldState::Sum(KahanSum::default()),
            "avg_over_time" => FoldState::Mean(RunningMean::default()),
            "stdvar_over_time" => FoldState::Variance(RunningVariance::default()),
            "stddev_over_time" => FoldState::Deviation(RunningVariance::default()),
            "min_over_time" => FoldState::Extreme { is_max: false, best: f64::NAN },
            "max_over_time" => FoldState::Extreme { is_max: true, best: f64::NAN },
            "changes" => FoldState::Changes(0),
            "resets" => FoldState::Resets(0),
            "rate" | "increase" | "delta" => {
                let how = DifferenceKind::of_function(function, has_start_times);
                FoldState::Difference { how, before_resets: 0.0, has_overlaps: false }
            }
            _ => return None,
        };
        Some(WindowFold { state, has_start_times, count: 0, first: None, last: None })
    }

    pub fn keeps_name(&self) -> bool {
        matches!(self.state, FoldState::First | FoldState::Last)
    }

    pub fn expects_counter(&self) -> bool {
        matches!(self.state, FoldState::Difference { how, .. } if how.is_counter)
    }

    pub fn sample_count(&self) -> usize {
        self.count
    }

    /// Adds the floats of the next part of the window.
    pub fn add(&mut self, part: &SampleWindow<'_>) {
        let values = part.values;
        let starts = if self.has_start_times { part.starts } else { &[] };
        let sample = |at: usize| {
            let times = SampleTimes { time: part.times[at], start: starts.get(at).copied().unwrap_or(0) };
            FoldedFloat { times, value: values[at] }
        };
        let Some(last) = values.len().checked_sub(1) else { return };
        let across_parts = self.last.map(|previous| (previous, sample(0)));
        let pairs = across_parts.into_iter().chain((0..last).map(|at| (sample(at), sample(at + 1))));

        match &mut self.state {
            FoldState::Count | FoldState::Present | FoldState::First | FoldState::Last => {}
            FoldState::Sum(sum) => values.iter().for_each(|value| sum.add(*value)),
            FoldState::Mean(mean) => values.iter().for_each(|value| mean.add(*value)),
            FoldState::Variance(variance) | FoldState::Deviation(variance) => {
                values.iter().for_each(|value| variance.add(*value));
            }
            FoldState::Extreme { is_max, best } => {
                let extreme = SlidingExtreme::new(*is_max);
                *best = extreme.of_single_window(&[*best, extreme.of_single_window(values)]);
            }
            FoldState::Changes(count) => *count += pairs.filter(|(a, b)| is_changed(a.value, b.value)).count() as u64,
            FoldState::Resets(count) => *count += pairs.filter(|(a, b)| b.is_reset_after(*a)).count() as u64,
            FoldState::Difference { how, .. } if !how.is_counter => {}
            FoldState::Difference { before_resets, has_overlaps, .. } => pairs.for_each(|(previous, next)| {
                *has_overlaps |= next.times.overlaps(previous.times);
                if next.is_reset_after(previous) {
                    *before_resets += previous.value;
                }
            }),
        }

        self.count += values.len();
        self.first.get_or_insert(sample(0));
        self.last = Some(sample(last));
    }

    /// Returns the result for the window `(start, end]`, in milliseconds, or `None` if it has too few samples.
    pub fn finish(&self, window: (i64, i64), annotations: &mut WindowAnnotations<'_>) -> Option<f64> {
        let first = self.first?;
        let last = self.last?;

        Some(match self.state {
            FoldState::Count => self.count as f64,
            FoldState::Present => 1.0,
            FoldState::First => first.value,
            FoldState::Last => last.value,
            FoldState::Sum(sum) => sum.value(),
            FoldState::Mean(mean) => mean.value(),
            FoldState::Variance(variance) => variance.variance(),
            FoldState::Deviation(variance) => variance.variance().sqrt(),
            FoldState::Extreme { best, .. } => best,
            FoldState::Changes(count) | FoldState::Resets(count) => count as f64,
            FoldState::Difference { how, before_resets, has_overlaps } => {
                if has_overlaps {
                    warn_of_overlap(annotations);
                }

                let mut grown = last.value - first.value + before_resets;
                let mut span = CoveredSpan::new((first.times.time, last.times.time), self.count, window);
                if how.starts_at_zero(first.times, window.0) {
                    grown += first.value;
                    span = span.since_start(first.times.start, last.times.time);
                } else if self.count < 2 {
                    return None;
                } else if how.is_counter {
                    span = span.limited_by_zero(first.value, grown);
                }
                grown * span.extrapolation_factor(how.per_second.then_some(window.1 - window.0))
            }
        })
    }
}
