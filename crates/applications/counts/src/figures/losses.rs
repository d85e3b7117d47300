//! What the measured count does about rows that have expired, or that it cannot read.

use crate::error::{CountError, is_too_costly};
use control::catalog::counts::{IncompleteCause, MAX_COMPACTOR_WAIT};
use model::duration::saturating_millis;
use model::{Reason, TimeRange};
use querier::QueryError;
use requests::end_of_hour;

/// How far the measured count is behind. Times are Unix milliseconds.
#[derive(Clone, Copy)]
pub struct MeasuringBacklog {
    /// The time of the newest sample, or the start of the count if that is later.
    pub measured_until_ms: i64,
    /// How long the oldest unmeasured object has been waiting.
    pub waited_ms: i64,
}

impl MeasuringBacklog {
    /// Returns what to report of a repeated failure, or `None` if the step must be tried again.
    pub fn choose_cause(self, error: &CountError) -> Option<IncompleteCause> {
        if error.is_too_costly() {
            // Until then, an operator can raise the limits.
            let is_overdue = self.waited_ms > saturating_millis(MAX_COMPACTOR_WAIT);
            return is_overdue.then_some(IncompleteCause::TooCostly);
        }
        (error.reason() != Reason::Unavailable).then_some(IncompleteCause::Unreadable)
    }

    /// Returns the ends of the hours whose rows may have expired unmeasured. Expired objects leave no trace, so only the
    /// long wait of the others tells a stalled count from an idle tenant.
    pub fn find_expired_hours(self, oldest_kept_ms: i64, now_ms: i64) -> Option<TimeRange> {
        if oldest_kept_ms <= self.measured_until_ms || self.waited_ms < (now_ms - oldest_kept_ms) / 2 {
            return None;
        }
        Some(TimeRange::new(end_of_hour(self.measured_until_ms), end_of_hour(oldest_kept_ms)))
    }
}

/// The hours whose series, or cores and memory, have exceeded a limit of queries. The metrics of a large cluster must not
/// hold back the requests of its proxy, so the step goes on. It marks these hours, and a recount tries them again.
#[derive(Default)]
pub struct CostlyHours {
    /// The ends of the hours of each such query, and its error.
    pub failures: Vec<(TimeRange, QueryError)>,
}

impl CostlyHours {
    /// Returns an empty result if the query for the hours with these ends has exceeded a limit.
    pub fn skip_if_too_costly<T: Default>(
        &mut self,
        ends: TimeRange,
        read: Result<T, QueryError>,
    ) -> Result<T, QueryError> {
        match read {
            Err(error) if is_too_costly(&error) => {
                self.failures.push((ends, error));
                Ok(T::default())
            }
            other => other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::figures::HOUR_MS;

    fn backlog_of(waited_hours: i64) -> MeasuringBacklog {
        MeasuringBacklog { measured_until_ms: 10 * HOUR_MS, waited_ms: waited_hours * HOUR_MS }
    }

    #[test]
    fn costly_hours_are_given_up_once_they_are_overdue() {
        for (reason, waited_hours, expected) in [
            (Reason::Timeout, 5, None),
            (Reason::Timeout, 7, Some(IncompleteCause::TooCostly)),
            (Reason::Unavailable, 7, None),
            (Reason::Internal, 0, Some(IncompleteCause::Unreadable)),
        ] {
            let error = QueryError::new(reason, "failed".to_owned()).into();
            assert_eq!(backlog_of(waited_hours).choose_cause(&error), expected, "{reason:?}");
        }
    }

    #[test]
    fn only_hours_over_a_limit_are_skipped_and_each_is_recorded() {
        for (error, is_skipped) in [
            (QueryError::new(Reason::Unprocessable, "a cause"), true),
            (QueryError::new(Reason::Timeout, "a cause"), true),
            (QueryError::new(Reason::Unavailable, "a cause"), false),
            (QueryError::stopped(), false),
        ] {
            let mut costly = CostlyHours::default();
            let read = costly.skip_if_too_costly::<()>(TimeRange::new(HOUR_MS, HOUR_MS), Err(error.clone()));
            assert_eq!((read.is_ok(), !costly.failures.is_empty()), (is_skipped, is_skipped), "{error:?}");
        }
    }

    #[test]
    fn only_a_stalled_count_reports_expired_hours() {
        let find = |waited_hours, oldest_ms| backlog_of(waited_hours).find_expired_hours(oldest_ms, 40 * HOUR_MS);
        assert_eq!(find(23, 16 * HOUR_MS), Some(TimeRange::new(10 * HOUR_MS, 16 * HOUR_MS)));
        assert_eq!([find(0, 16 * HOUR_MS), find(30, 9 * HOUR_MS), find(30, i64::MIN)], [None; 3]);
    }
}
