//! Removes rows that have passed their tenant's retention, wherever they still are.

use control::deletes::DeleteRequest;
use model::{Signal, TimeRange};
use std::sync::Arc;
use tenancy::RetentionSettings;

/// The rows of one signal that a tenant can still see.
#[derive(Debug, Clone)]
pub struct RetentionFilter {
    /// In the signal's time unit.
    oldest_time: i64,
    /// Rows that have passed a shorter retention, as delete requests.
    expired_requests: Arc<[Arc<DeleteRequest>]>,
}

impl RetentionFilter {
    pub fn new(retention: &RetentionSettings, signal: Signal, now_ms: i64) -> RetentionFilter {
        let expired = delete_filter::expired_requests(retention, signal, now_ms);
        RetentionFilter {
            oldest_time: retention.oldest_time(signal, now_ms),
            expired_requests: expired.into_iter().map(Arc::new).collect(),
        }
    }

    /// Returns the visible part of a range.
    pub fn clip(&self, range: TimeRange) -> TimeRange {
        TimeRange::new(range.min.max(self.oldest_time), range.max)
    }

    /// Returns the requests for rows of a range that have passed a shorter retention.
    pub fn delete_requests(&self, range: TimeRange) -> impl Iterator<Item = &Arc<DeleteRequest>> {
        self.expired_requests.iter().filter(move |request| request.range().overlaps(range))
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
            let kept = RetentionFilter::new(&retention, Signal::Logs, 1_000_000);
            (kept.clip(TimeRange::ALL).min, kept.delete_requests(TimeRange::ALL).count())
        };
        assert_eq!(shown(Some(1), 1), (999_000_000_000, 1));
        assert_eq!(shown(Some(0), 0), (i64::MIN, 0));
        assert_eq!(shown(None, 1), (i64::MIN, 1));
    }
}
