//! The last hour of a few metrics. The doctor cannot rely on a Prometheus, or on queries, to know the past.

use crate::facts::MetricValues;
use std::collections::VecDeque;
use std::time::Duration;

pub const SAMPLE_INTERVAL: Duration = Duration::from_mins(1);
/// The first and the last of them are an hour apart.
const MAX_SAMPLES: usize = 61;

/// The oldest sample is first.
#[derive(Debug, Default)]
pub struct MetricHistory(VecDeque<MetricValues>);

impl MetricHistory {
    pub fn record(&mut self, values: MetricValues) {
        if self.0.len() == MAX_SAMPLES {
            self.0.pop_front();
        }
        self.0.push_back(values);
    }

    /// How much each counter rose since the oldest sample.
    pub fn increases(&self, now: &MetricValues) -> MetricValues {
        let before = |name: &String| self.0.front().and_then(|oldest| oldest.get(name)).copied().unwrap_or(0.0);
        let counters = now.iter().filter(|(name, _)| name.ends_with("_total"));
        counters.map(|(name, value)| (name.clone(), value - before(name))).collect()
    }

    /// Whether heads had rows for the whole hour, and none were flushed.
    pub fn is_flush_stalled(&self, now: &MetricValues) -> bool {
        let has_rows = |values: &MetricValues| values.get("ouro_head_rows").is_some_and(|rows| *rows > 0.0);
        let has_flushed = self.increases(now).get("ouro_flush_segments_total").is_some_and(|count| *count > 0.0);
        self.0.len() == MAX_SAMPLES && self.0.iter().chain([now]).all(has_rows) && !has_flushed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(rows: f64, segments: f64) -> MetricValues {
        MetricValues::from([("ouro_head_rows".into(), rows), ("ouro_flush_segments_total".into(), segments)])
    }

    #[test]
    fn flushes_stall_after_an_hour_with_rows() {
        // Each run has its minutes, the rows in heads, and the segments flushed so far.
        for (runs, expected) in [
            (&[(61, 5.0, 2.0)][..], true),
            (&[(60, 5.0, 2.0)], false),
            (&[(90, 0.0, 2.0), (30, 5.0, 2.0)], false),
            (&[(90, 5.0, 1.0), (30, 5.0, 2.0)], false),
            (&[(90, 5.0, 1.0), (70, 5.0, 2.0)], true),
        ] {
            let mut history = MetricHistory::default();
            for (minutes, rows, segments) in runs {
                (0..*minutes).for_each(|_| history.record(sample(*rows, *segments)));
            }
            assert_eq!(history.is_flush_stalled(&sample(5.0, 2.0)), expected, "{runs:?}");
        }
    }
}
