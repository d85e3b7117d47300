//! The time against which the rows of a push are checked.

use model::clock::unix_time;
use model::lock;
use node::{ClockJumpLimits, SteadyClock};
use std::ops::RangeInclusive;
use std::sync::Mutex;
use std::time::Duration;
use tokio::time::Instant;

const JUMP_LIMITS: ClockJumpLimits =
    ClockJumpLimits { max_step: Duration::from_mins(1), delay: Duration::from_hours(48) };

/// Senders drop the rows that are refused. After the wall clock has jumped, either reading may be the right one, so a
/// row is refused only if both say so.
pub struct PushClock {
    started: Instant,
    /// With the milliseconds from `started` to its last reading.
    steady: Mutex<(SteadyClock, u64)>,
}

impl PushClock {
    pub fn start() -> PushClock {
        let steady = SteadyClock::new(unix_time().as_millis() as i64);
        PushClock { started: Instant::now(), steady: Mutex::new((steady, 0)) }
    }

    /// Returns the earliest and the latest time since 1970 that it can be.
    pub fn now(&self) -> RangeInclusive<Duration> {
        let (steady, last_ms) = &mut *lock(&self.steady);
        let wall = unix_time();
        let running_ms = self.started.elapsed().as_millis() as u64;
        let elapsed_ms = running_ms.saturating_sub(std::mem::replace(last_ms, running_ms));
        steady.advance(Duration::from_millis(elapsed_ms), wall.as_millis() as i64, JUMP_LIMITS);

        let steady = Duration::from_millis(steady.now_ms().unsigned_abs());
        wall.min(steady)..=wall.max(steady)
    }
}
