//! A histogram of durations. All have the same buckets, so they can be added up.

use std::time::Duration;

/// Inclusive upper bounds, from a small push to a query that times out.
const BOUNDS_SECONDS: [f64; 16] =
    [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0, 120.0];

#[derive(Debug, Clone, Default)]
pub struct DurationHistogram {
    counts: [u64; BOUNDS_SECONDS.len() + 1],
    sum_seconds: f64,
}

impl DurationHistogram {
    pub fn observe(&mut self, duration: Duration) {
        let seconds = duration.as_secs_f64();
        self.counts[BOUNDS_SECONDS.partition_point(|bound| *bound < seconds)] += 1;
        self.sum_seconds += seconds;
    }

    pub(crate) fn count(&self) -> u64 {
        self.counts.iter().sum()
    }

    pub(crate) fn sum_seconds(&self) -> f64 {
        self.sum_seconds
    }

    /// Returns each value of the label `le` with the number of durations up to it.
    pub(crate) fn cumulative_buckets(&self) -> impl Iterator<Item = (String, u64)> {
        let bounds = BOUNDS_SECONDS.iter().map(f64::to_string).chain(["+Inf".to_owned()]);
        bounds.enumerate().map(|(at, bound)| (bound, self.counts[..=at].iter().sum()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Exposition;

    #[test]
    fn buckets_are_cumulative_and_include_their_bound() {
        let mut histogram = DurationHistogram::default();
        let mut out = Exposition::default();
        for millis in [0, 1000, 1500, 500_000] {
            histogram.observe(Duration::from_millis(millis));
        }
        out.histogram("t", "Time.", &[], &histogram);
        let text = out.to_text();
        for want in [
            "# TYPE t histogram\nt_bucket{le=\"0.001\"} 1\n",
            "t_bucket{le=\"0.5\"} 1\nt_bucket{le=\"1\"} 2\nt_bucket{le=\"2.5\"} 3\n",
            "t_bucket{le=\"120\"} 3\nt_bucket{le=\"+Inf\"} 4\nt_sum 502.5\nt_count 4\n",
        ] {
            assert!(text.contains(want), "{text}");
        }
    }
}
