//! Summaries of a sliding window, at a cost per step that does not depend on the length of the window.
//!
//! Each window contains one multiple of its length: the pivot. Samples are added outwards from the pivot, and the two
//! sides are merged. Windows with the same pivot share that work. Nothing is ever subtracted, so a huge value or NaN
//! leaves no trace after its windows. The order of operations depends only on the window, so a step has the same bits
//! in every query.

use crate::functions::window::SampleWindow;
use eval::number::{KahanSum, RunningMean, RunningVariance};

/// Windows with at most this many floats are added up from left to right, which rounds as Prometheus does.
const MAX_UNSPLIT_SAMPLES: usize = 16;
/// To bound memory, only one in this many summaries is kept until the start of the window comes close to it.
const CHECKPOINT_SAMPLES: usize = 256;

/// A few numbers that describe a set of samples. The default describes the empty set.
pub trait SampleSummary: Copy + Default {
    fn add_sample(&mut self, time_ms: i64, value: f64);

    fn add_summary(&mut self, other: Self);

    /// Returns the summary of the same values at later times.
    fn delayed(self, _millis: i64) -> Self {
        self
    }
}

macro_rules! summary_of_values {
    ($($summary:ty),*) => {$(
        impl SampleSummary for $summary {
            fn add_sample(&mut self, _: i64, value: f64) {
                self.add(value);
            }

            fn add_summary(&mut self, other: Self) {
                self.merge(other);
            }
        }
    )*};
}

summary_of_values!(KahanSum, RunningMean, RunningVariance);

/// Summarizes the windows of one series. They must have the same length and must not move backwards.
#[derive(Default)]
pub struct SlidingSummary<S> {
    pivot_ms: Option<i64>,
    /// Summaries of the last samples up to the pivot, with their ascending numbers of samples.
    older: Vec<(usize, S)>,
    /// The number of samples after the pivot so far, and their summary.
    newer: (usize, S),
}

impl<S: SampleSummary> SlidingSummary<S> {
    /// Prepares for another series.
    pub fn clear(&mut self) {
        self.pivot_ms = None;
    }

    /// Returns the summary of the floats of the next window.
    pub fn advance(&mut self, window: &SampleWindow<'_>) -> S {
        let SampleWindow { times, start, end, .. } = *window;
        if times.len() <= MAX_UNSPLIT_SAMPLES {
            return add_samples(S::default(), window, 0);
        }

        let pivot_ms = end - end.rem_euclid(end - start);
        if self.pivot_ms.replace(pivot_ms) != Some(pivot_ms) {
            self.older.clear();
            self.newer = (0, S::default());
        }

        let split = times.partition_point(|time| *time <= pivot_ms);
        let unseen = split + self.newer.0;
        let newer = add_samples(self.newer.1, window, unseen);
        self.newer = (times.len() - split, newer);

        let mut summary = self.summarize_older(window, split);
        summary.add_summary(newer);
        summary
    }

    fn summarize_older(&mut self, window: &SampleWindow<'_>, split: usize) -> S {
        while self.older.last().is_some_and(|(count, _)| *count > split) {
            self.older.pop();
        }

        let (known, mut summary) = self.older.last().copied().unwrap_or_default();
        for at in (0..split - known).rev() {
            add_weighted(&mut summary, window, at);
            let count = split - at;
            if at < CHECKPOINT_SAMPLES || count.is_multiple_of(CHECKPOINT_SAMPLES) {
                self.older.push((count, summary));
            }
        }
        summary
    }
}

fn add_samples<S: SampleSummary>(mut summary: S, window: &SampleWindow<'_>, first: usize) -> S {
    (first..window.times.len()).for_each(|at| add_weighted(&mut summary, window, at));
    summary
}

#[inline]
fn add_weighted<S: SampleSummary>(summary: &mut S, window: &SampleWindow<'_>, at: usize) {
    match window.weight(at) {
        0 | 1 => summary.add_sample(window.times[at], window.values[at]),
        count => summary.add_summary(summarize_repeats(window, at, count as i64)),
    }
}

/// Summarizes `count` samples that equal a float of the window, by doubling.
fn summarize_repeats<S: SampleSummary>(window: &SampleWindow<'_>, at: usize, count: i64) -> S {
    let mut summary = S::default();
    if count > 1 {
        summary = summarize_repeats(window, at, count / 2);
        summary.add_summary(summary.delayed(count / 2 * window.repeat_ms));
    }
    if count % 2 == 1 {
        summary.add_sample(window.times[at] + (count - 1) * window.repeat_ms, window.values[at]);
    }
    summary
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::functions::regression::LineFit;

    /// Compares each window with the same window alone, bit by bit, and with a model of seconds and values.
    fn check<S: SampleSummary>(finish: fn(&S) -> f64, model: fn(&[f64], &[f64]) -> f64) {
        let noise = |at: i64| at * at * 7919 % 997;
        let times: Vec<i64> = (0..3000).map(|at| (at - 500) * 1000 + noise(at)).collect();
        let mut values: Vec<f64> = (0..3000).map(|at| 1e6 + noise(at + 5) as f64 / 7.0).collect();
        values[100] = f64::NAN;
        values[300] = f64::INFINITY;
        values[500] = 1e100;
        values[2000..2200].fill(7.5);

        for range in [5_000, 16_500, 90_000, 700_000] {
            let mut sliding = SlidingSummary::<S>::default();
            for end in (-490_000..2_500_000i64).step_by(13_000) {
                let start = end - range;
                let offset = times.partition_point(|time| *time <= start);
                let to = times.partition_point(|time| *time <= end);
                let times = &times[offset..to];
                let values = &values[offset..to];
                let window = SampleWindow {
                    times,
                    offset,
                    values,
                    starts: &[],
                    drops: None,
                    histograms: &[],
                    start,
                    end,
                    repeat_ms: 0,
                };

                let got = finish(&sliding.advance(&window));
                let alone = finish(&SlidingSummary::<S>::default().advance(&window));
                let seconds: Vec<f64> = times.iter().map(|time| (time - end) as f64 / 1000.0).collect();
                let want = model(&seconds, values);
                let is_near = got == want || want.is_finite() && (got - want).abs() <= 1e-7 * want.abs();
                let are_nan = [got, alone, want].iter().all(|value| value.is_nan());
                assert!(are_nan || got == alone && is_near, "({start}, {end}]: {got}, {alone}, {want}");
            }
        }
    }

    fn mean(values: &[f64]) -> f64 {
        values.iter().sum::<f64>() / values.len() as f64
    }

    fn covariance(x: &[f64], y: &[f64]) -> f64 {
        let x_mean = mean(x);
        let y_mean = mean(y);
        x.iter().zip(y).map(|(x, y)| (x - x_mean) * (y - y_mean)).sum::<f64>() / x.len() as f64
    }

    #[test]
    fn summaries_equal_those_of_each_window() {
        check(KahanSum::value, |_, y| y.iter().sum());
        check(RunningMean::value, |_, y| mean(y));
        check(RunningVariance::variance, |_, y| covariance(y, y));
        check(LineFit::slope, |x, y| covariance(x, y) / covariance(x, x));
    }
}
