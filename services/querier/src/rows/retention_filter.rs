//! Removes rows that have passed their tenant's retention, wherever they still are.

use deletes::DeleteRequest;
use model::clock::unix_millis;
use model::{Signal, TimeRange};
use std::sync::Arc;
use tenancy::RetentionSettings;

/// The oldest rows that a tenant can see, in each signal's time unit.
#[derive(Debug, Clone)]
pub struct RetentionFilter {
    oldest_log: i64,
    oldest_sample: i64,
    /// Rows that have passed a shorter retention, as delete requests.
    expired_requests: Arc<[Arc<DeleteRequest>]>,
}

impl RetentionFilter {
    /// Uses the current time.
    pub fn new(retention: &RetentionSettings) -> RetentionFilter {
        RetentionFilter::at_time(retention, unix_millis())
    }

    /// Uses a time in Unix milliseconds.
    pub fn at_time(retention: &RetentionSettings, now: i64) -> RetentionFilter {
        let oldest = |signal| retention.oldest_time(signal, now);
        let passed = [Signal::Logs, Signal::Metrics]
            .into_iter()
            .flat_map(|s| delete_filter::expired_requests(retention, s, now));
        let expired_requests = passed.map(Arc::new).collect();
        RetentionFilter { oldest_log: oldest(Signal::Logs), oldest_sample: oldest(Signal::Metrics), expired_requests }
    }

    /// Returns the visible part of a range.
    pub fn clip(&self, signal: Signal, range: TimeRange) -> TimeRange {
        let oldest = match signal {
            Signal::Logs => self.oldest_log,
            _ => self.oldest_sample,
        };
        TimeRange::new(range.min.max(oldest), range.max)
    }

    /// Returns the requests for rows of a range that have passed a shorter retention.
    pub fn delete_requests(&self, signal: Signal, range: TimeRange) -> impl Iterator<Item = &Arc<DeleteRequest>> {
        self.expired_requests.iter().filter(move |request| request.signal == signal && request.range().overlaps(range))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tenancy::ShorterRetention;

    #[test]
    fn a_retention_of_zero_keeps_everything() {
        let shown = |logs: Option<u64>, keep: u64| {
            let shorter = vec![ShorterRetention::new(Signal::Logs, "{a=\"b\"}", Duration::from_secs(keep))];
            let periods = logs.iter().map(|seconds| (Signal::Logs, Duration::from_secs(*seconds))).collect();
            let retention = RetentionSettings { periods, shorter };
            let kept = RetentionFilter::at_time(&retention, 1_000_000);
            (kept.clip(Signal::Logs, TimeRange::ALL).min, kept.delete_requests(Signal::Logs, TimeRange::ALL).count())
        };
        assert_eq!(shown(Some(1), 1), (999_000_000_000, 1));
        assert_eq!(shown(Some(0), 0), (i64::MIN, 0));
        assert_eq!(shown(None, 1), (i64::MIN, 1));
    }
}
