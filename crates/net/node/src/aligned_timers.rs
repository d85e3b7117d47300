//! Timers for periodic checks that share their wake-ups.
//!
//! Waking an idle process costs more than most checks do. So they run at whole multiples of their period since 1970,
//! together with the other checks of the process and with those of its peers. Work that loads a shared service, such
//! as the object store, must not use these timers.

use model::clock::unix_time;
use std::sync::OnceLock;
use std::time::Duration;
use tokio::time::{Instant, Sleep, sleep_until};

/// Only a server sets it. A paused clock has no relation to the wall clock, so its timers wait a whole period.
static PROCESS_ORIGIN: OnceLock<ClockOrigin> = OnceLock::new();

/// One reading of both clocks. Later jumps of the wall clock do not move any timer.
struct ClockOrigin {
    instant: Instant,
    unix_time: Duration,
}

impl ClockOrigin {
    /// Returns the last multiple of `period` that is not after `time`.
    fn round_down(&self, time: Instant, period: Duration) -> Instant {
        let unix_time = self.unix_time + (time - self.instant);
        let excess_nanos = unix_time.as_nanos().checked_rem(period.as_nanos()).unwrap_or(0);
        time - Duration::from_nanos(excess_nanos as u64)
    }
}

pub(crate) fn align_with_wall_clock() {
    PROCESS_ORIGIN.get_or_init(|| ClockOrigin { instant: Instant::now(), unix_time: unix_time() });
}

/// Makes a deadline earlier by less than `period`, so that it ends when the checks with this period run.
pub fn align_deadline(deadline: Instant, period: Duration) -> Instant {
    PROCESS_ORIGIN.get().map_or(deadline, |origin| origin.round_down(deadline, period))
}

/// Returns the time of the next check with this period, which is at most one period away.
pub fn next_aligned_time(period: Duration) -> Instant {
    align_deadline(Instant::now() + period, period)
}

/// Sleeps until [`next_aligned_time`].
pub fn sleep_aligned(period: Duration) -> Sleep {
    sleep_until(next_aligned_time(period))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn checks_share_their_times_and_are_never_late() {
        let origin = ClockOrigin { instant: Instant::now(), unix_time: Duration::from_millis(1_800_000_000_123) };
        let end = origin.instant + Duration::from_secs(60);
        let mut wakeups = BTreeSet::new();
        for (start_millis, period_seconds, work_millis) in [(0, 1, 0), (17, 1, 3), (450, 2, 700), (999, 5, 1200)] {
            let period = Duration::from_secs(period_seconds);
            let mut now = origin.instant + Duration::from_millis(start_millis);
            while now + period <= end {
                let next = origin.round_down(now + period, period);
                assert!(now < next && next <= now + period);
                wakeups.insert(next);
                now = next + Duration::from_millis(work_millis);
            }
        }
        assert!((59..=60).contains(&wakeups.len()), "{}", wakeups.len());
        assert_eq!(wakeups.first(), Some(&(origin.instant + Duration::from_millis(877))));
        assert_eq!(origin.round_down(end, Duration::ZERO), end);
    }
}
