//! Limits the attempts of a tenant in each minute.

use super::log_entry::SendLane;

const MINUTE_MS: i64 = 60_000;
/// How soon a limit that was raised takes effect.
const RECHECK_DELAY_MS: i64 = 5000;

/// Retries get half of the limit, so that receivers that fail leave the rest to the others.
pub struct MinuteBudget {
    pub limit: usize,
    /// Since 1970.
    minute: i64,
    attempts: usize,
    retries: usize,
}

impl Default for MinuteBudget {
    fn default() -> MinuteBudget {
        MinuteBudget { limit: usize::MAX, minute: 0, attempts: 0, retries: 0 }
    }
}

impl MinuteBudget {
    /// The error is the time at which to ask again.
    pub fn check(&mut self, lane: SendLane, now: i64) -> Result<(), i64> {
        if self.minute != now / MINUTE_MS {
            *self = MinuteBudget { limit: self.limit, minute: now / MINUTE_MS, attempts: 0, retries: 0 };
        }
        if self.attempts < self.limit && (lane == SendLane::First || self.retries < self.limit.div_ceil(2)) {
            return Ok(());
        }
        Err(((self.minute + 1) * MINUTE_MS).min(now + RECHECK_DELAY_MS))
    }

    pub fn spend(&mut self, lane: SendLane) {
        self.attempts += 1;
        self.retries += usize::from(lane == SendLane::Retry);
    }

    pub fn refund(&mut self, lane: SendLane) {
        self.attempts = self.attempts.saturating_sub(1);
        self.retries = self.retries.saturating_sub(usize::from(lane == SendLane::Retry));
    }
}
