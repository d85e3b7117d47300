//! The wall clock, in the units that rows, credentials and protocols use.
//!
//! The wall clock can jump in either direction. Measure durations and deadlines with `Instant`.

use std::time::{Duration, SystemTime};

/// Returns the time since 1970. A clock that is set to an earlier date reads as zero.
pub fn unix_time() -> Duration {
    since_epoch(SystemTime::now())
}

pub fn unix_seconds() -> u64 {
    unix_time().as_secs()
}

pub fn unix_millis() -> i64 {
    crate::duration::saturating_millis(unix_time())
}

pub fn unix_nanos() -> i64 {
    i64::try_from(unix_time().as_nanos()).unwrap_or(i64::MAX)
}

/// Returns the time from 1970 to `time`, or zero if `time` is earlier.
pub fn since_epoch(time: SystemTime) -> Duration {
    time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default()
}
