//! Decides whether a count is unusual, and has the buckets in which the durations of routes are compared.

use crate::steps::{CountSteps, sum_of};
use std::ops::Range;
use std::sync::LazyLock;

/// The value that chi-squared with one degree of freedom exceeds with a probability of 0.02.
const SIGNIFICANT_SCORE: f64 = 5.41;
/// A G² that chance exceeds once in a million tests. For health, each minute of a day is a test.
pub const CONVINCING_SCORE: f64 = 24.0;
/// With millions of lines, smaller changes are significant too, but of no interest.
const MIN_FACTOR: f64 = 2.0;
/// More or less traffic explains a change up to this factor.
pub const MAX_TRAFFIC_FACTOR: f64 = 4.0;

/// Larger bursts are incidents. An earlier one must not hide the next.
const MAX_BURST_LINES: f64 = 25.0;

/// How many lines of a pattern usually come together. A baseline is often too short to show that for rare patterns.
#[derive(Clone, Copy, Default)]
pub struct BurstHistory {
    /// The sum of the counts, and that of their squares.
    pub lines: f64,
    pub squares: f64,
}

impl BurstHistory {
    pub fn merge(&mut self, other: BurstHistory) {
        self.lines += other.lines;
        self.squares += other.squares;
    }

    /// The overdispersion of counts by the minute, in a history of this length.
    pub fn burst_lines(self, seconds: i64) -> f64 {
        (self.squares / self.lines.max(1.0) - self.lines * 60.0 / seconds.max(60) as f64).clamp(1.0, MAX_BURST_LINES)
    }
}

/// The score above which one of `tests` comparisons is unusual.
pub fn score_threshold(tests: usize) -> f64 {
    SIGNIFICANT_SCORE + 2.0 * (tests.max(1) as f64).ln()
}

/// Compares the counts in some steps with those in earlier ones. Neither range may be empty.
pub struct StepComparison {
    pub steps: CountSteps,
    pub baseline: Range<usize>,
    pub selection: Range<usize>,
}

impl StepComparison {
    /// The length of the selection, divided by that of the baseline.
    fn time_ratio(&self) -> f64 {
        let seconds = |steps: &Range<usize>| self.steps.interval_of(steps.clone()).seconds() as f64;
        seconds(&self.selection) / seconds(&self.baseline)
    }

    /// The sums in the selection and in the baseline.
    pub fn sums(&self, counts: &[u64]) -> (f64, f64) {
        (sum_of(counts, self.selection.clone()) as f64, sum_of(counts, self.baseline.clone()) as f64)
    }

    pub fn expected(&self, counts: &[u64]) -> f64 {
        self.sums(counts).1 * self.time_ratio()
    }

    /// Returns G², negative for a fall, divided by the overdispersion of the baseline, or by `burst_lines` if that is
    /// more. `counts` are a part of `all`.
    ///
    /// Some lines follow the clock and others the traffic, so any count between these two expectations is usual.
    pub fn score(&self, counts: &[u64], all: &[u64], burst_lines: f64) -> f64 {
        let (now, before) = self.sums(counts);
        let (all_now, all_before) = self.sums(all);
        let by_time = self.time_ratio();
        let by_traffic = (all_now - now + by_time) / (all_before - before + 1.0);
        let by_traffic = by_traffic.clamp(by_time / MAX_TRAFFIC_FACTOR, by_time * MAX_TRAFFIC_FACTOR);
        let low = by_time.min(by_traffic);
        let high = by_time.max(by_traffic);
        let score = if now > before * high * MIN_FACTOR {
            g_squared(now, before, high)
        } else if now < before * low / MIN_FACTOR {
            -g_squared(now, before, low)
        } else {
            return 0.0;
        };
        score / overdispersion(&counts[self.baseline.clone()]).max(burst_lines)
    }
}

/// The likelihood ratio statistic for two counts that are expected to have the ratio `ratio`.
pub fn g_squared(now: f64, before: f64, ratio: f64) -> f64 {
    let term = |count: f64, share: f64| if count > 0.0 { count * (count / ((now + before) * share)).ln() } else { 0.0 };
    2.0 * (term(now, ratio / (1.0 + ratio)) + term(before, 1.0 / (1.0 + ratio)))
}

/// How much more the counts vary than those of independent events, such as for lines that come in bursts.
fn overdispersion(counts: &[u64]) -> f64 {
    let mean = counts.iter().sum::<u64>() as f64 / counts.len() as f64;
    let variance = counts.iter().map(|count| (*count as f64 - mean).powi(2)).sum::<f64>() / counts.len() as f64;
    if variance > mean { variance / mean } else { 1.0 }
}

/// Finds the steps in which errors are most clearly more frequent than before.
pub fn find_rise(steps: CountSteps, errors: &[u64], lines: &[u64]) -> Option<Range<usize>> {
    let first = lines.iter().position(|count| *count > 0)?;
    let with_errors: Vec<usize> = (first + 1..errors.len()).filter(|step| errors[*step] > 0).collect();
    let mut best = (score_threshold(with_errors.len().pow(2).max(errors.len())), None);
    for (at, start) in with_errors.iter().enumerate() {
        for last in &with_errors[at..] {
            let comparison = StepComparison { steps, baseline: first..*start, selection: *start..last + 1 };
            let score = comparison.score(errors, lines, 1.0);
            if score > best.0 {
                best = (score, Some(comparison.selection));
            }
        }
    }
    best.1
}

const SHORTEST_DURATION_SECONDS: f64 = 1e-4;
const BUCKETS_PER_DOUBLING: u8 = 2;
pub const DURATION_BUCKETS: usize = 48;

pub fn duration_bucket(seconds: f64) -> u8 {
    // The integer logarithm of the power is many times faster than a multiple of `f64::log2`.
    let power = (seconds / SHORTEST_DURATION_SECONDS).powi(BUCKETS_PER_DOUBLING.into());
    ((power as u64).checked_ilog2().unwrap_or(0) as u8).min(DURATION_BUCKETS as u8 - 1)
}

/// The shortest and the longest duration of a bucket, in seconds.
pub fn duration_bounds(bucket: u8) -> (f32, f32) {
    static BOUNDS: LazyLock<[f32; DURATION_BUCKETS + 1]> = LazyLock::new(|| {
        std::array::from_fn(|at| {
            (SHORTEST_DURATION_SECONDS * (at as f64 / f64::from(BUCKETS_PER_DOUBLING)).exp2()) as f32
        })
    });
    (BOUNDS[usize::from(bucket)], BOUNDS[usize::from(bucket) + 1])
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEPS: CountSteps = CountSteps { start: 0, end: 5, step: 1 };

    #[test]
    fn traffic_and_bursts_are_usual() {
        let comparison = StepComparison { steps: STEPS, baseline: 0..4, selection: 4..5 };
        let steady = [1000; 5];
        let tripled = [1000, 1000, 1000, 1000, 3000];
        for (counts, all, want) in [
            ([50, 50, 50, 50, 150], steady, 1),
            ([50, 50, 50, 50, 150], tripled, 0),
            ([50, 50, 50, 50, 50], tripled, 0),
            ([0, 200, 0, 0, 200], steady, 0),
            ([50, 50, 50, 50, 0], [1000, 1000, 1000, 1000, 0], -1),
            ([5, 5, 5, 5, 500], [10, 10, 10, 10, 1000], 1),
        ] {
            assert_eq!(
                ((comparison.score(&counts, &all, 1.0) / score_threshold(10)) as i32).signum(),
                want,
                "{counts:?} of {all:?}"
            );
        }
    }

    #[test]
    fn rises_have_a_start_and_an_end() {
        assert_eq!(find_rise(STEPS, &[1, 0, 40, 50, 1], &[100; 5]), Some(2..4));
        assert_eq!(find_rise(STEPS, &[9, 12, 8, 11, 10], &[100; 5]), None);
        assert_eq!(find_rise(STEPS, &[0, 0, 0, 40, 40], &[0, 0, 0, 100, 100]), None);
    }
}
