//! A clock that follows the wall clock, but accepts a jump only once it has lasted.

use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Which changes of the wall clock a [`SteadyClock`] accepts.
#[derive(Debug, Clone, Copy)]
pub struct ClockJumpLimits {
    /// A step up to this size is accepted at once.
    pub max_step: Duration,
    /// A larger one is accepted after this time, if the wall clock has not returned.
    pub delay: Duration,
}

/// Its caller supplies all readings, so it can be stored and continued by another process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SteadyClock {
    now_ms: i64,
    jump: Option<PendingJump>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct PendingJump {
    /// The smallest distance of the wall clock since the jump. Negative if it is behind.
    offset_ms: i64,
    remaining: Duration,
}

impl SteadyClock {
    pub fn new(wall_ms: i64) -> SteadyClock {
        SteadyClock { now_ms: wall_ms, jump: None }
    }

    /// In Unix milliseconds.
    pub fn now_ms(&self) -> i64 {
        self.now_ms
    }

    /// Returns how long a jump still has to last, or `None` while this clock follows the wall clock.
    pub fn remaining_delay(&self) -> Option<Duration> {
        self.jump.map(|jump| jump.remaining)
    }

    /// Takes a reading of the wall clock. `elapsed` is the time since the last one that a monotonic clock has measured,
    /// in whole milliseconds. Time in which no process ran therefore looks like a jump.
    pub fn advance(&mut self, elapsed: Duration, wall_ms: i64, limits: ClockJumpLimits) {
        self.now_ms = self.now_ms.saturating_add(model::duration::saturating_millis(elapsed));

        // Of a jump, only the part that was present in every reading is accepted.
        let offset_ms = wall_ms.saturating_sub(self.now_ms);
        self.jump.take_if(|jump| jump.offset_ms.signum() != offset_ms.signum());
        if let Some(jump) = &mut self.jump {
            jump.offset_ms = std::cmp::min_by_key(jump.offset_ms, offset_ms, |offset| offset.unsigned_abs());
            jump.remaining = jump.remaining.saturating_sub(elapsed).min(limits.delay);
        }
        if let Some(jump) = self.jump.take_if(|jump| jump.remaining.is_zero()) {
            self.now_ms += jump.offset_ms;
        }

        let offset_ms = wall_ms.saturating_sub(self.now_ms);
        if Duration::from_millis(offset_ms.unsigned_abs()) <= limits.max_step || limits.delay.is_zero() {
            *self = SteadyClock::new(wall_ms);
        } else {
            self.jump.get_or_insert(PendingJump { offset_ms, remaining: limits.delay });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads a wall clock with these errors every 10 ms. `want` has the errors of the steady clock.
    #[track_caller]
    fn check(wall_errors: &[i64], want: &[i64]) {
        let limits = ClockJumpLimits { max_step: Duration::from_millis(5), delay: Duration::from_millis(20) };
        let mut clock = SteadyClock::new(0);
        let mut found = Vec::new();
        for (true_ms, error) in (10..).step_by(10).zip(wall_errors) {
            clock.advance(Duration::from_millis(10), true_ms + error, limits);
            found.push(clock.now_ms() - true_ms);
        }
        assert_eq!(found, want);
    }

    #[test]
    fn only_small_steps_and_lasting_jumps_are_accepted() {
        check(&[5, 0, -5], &[5, 0, -5]);
        check(&[900, 900, 0, 900, 900, 0], &[0; 6]);
        check(&[900, 900, -900, -900, 900], &[0; 5]);
        check(&[900, 900, 900], &[0, 0, 900]);
        check(&[-900, -900, -900], &[0, 0, -900]);
        check(&[50, 50, 900, 900, 900], &[0, 0, 50, 50, 900]);
        check(&[900, 50, 900], &[0, 0, 50]);
    }
}
