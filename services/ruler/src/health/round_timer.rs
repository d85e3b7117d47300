//! When a tenant is judged. The times are the same on every ruler, and are Unix milliseconds.

use crate::schedule::GroupSchedule;
use model::TenantId;
use model::duration::saturating_millis;
use std::time::Duration;
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

/// The tenants are spread over this many times in an interval.
pub const TICKS_PER_INTERVAL: u32 = 6;
/// After a start, agents may still be delivering what they have queued, and their services would seem silent.
const WARM_UP_TICKS: u32 = 4;
/// A new tenant has no habits that a backlog could break, and its owner waits for the first results.
const NEW_TENANT_TICKS: u32 = 2;
pub const SLOW_ROUND: Duration = Duration::from_secs(10);
/// After this many slow rounds in a row, a tenant is judged less often, but its series get no gaps.
const SLOW_ROUNDS_BEFORE_REST: u64 = 3;
const SLOW_TENANT_INTERVAL: Duration = Duration::from_secs(130);

pub struct RoundTimer {
    schedule: GroupSchedule,
    /// The end of the warm-up, or of the last round and its rest. The next round is the first after it.
    free_at: Instant,
    /// The same time on the wall clock.
    free_at_ms: i64,
    slow_rounds_in_a_row: u64,
    /// A new tenant waits only for its warm-up. Those that a ruler finds at its start are spread over the interval.
    is_new: bool,
}

impl RoundTimer {
    /// `uptime` is that of the ruler.
    pub fn new(tenant: &TenantId, tick: Duration, uptime: Duration, now_ms: i64) -> RoundTimer {
        let tick_ms = saturating_millis(tick);
        let own_tick = xxh3_64(tenant.as_str().as_bytes()) % u64::from(TICKS_PER_INTERVAL);
        let is_new = uptime > tick * TICKS_PER_INTERVAL;
        let ticks = if is_new { NEW_TENANT_TICKS } else { WARM_UP_TICKS };
        // A running ruler lists a new tenant just after a tick, from which the warm-up should count.
        let warm_up = tick * ticks - uptime.min(tick / 2);
        RoundTimer {
            schedule: GroupSchedule::new(tick_ms * i64::from(TICKS_PER_INTERVAL), own_tick * tick_ms as u64),
            free_at: Instant::now() + warm_up,
            free_at_ms: now_ms + saturating_millis(warm_up),
            slow_rounds_in_a_row: 0,
            is_new,
        }
    }

    /// Returns zero if a round is due, however late it is.
    pub fn remaining_wait(&mut self, now_ms: i64) -> Duration {
        let rest = self.free_at.saturating_duration_since(Instant::now());
        if !rest.is_zero() || self.is_new {
            return rest;
        }
        // The clock may have been set back.
        self.free_at_ms = self.free_at_ms.min(now_ms);
        self.schedule.until_next(now_ms, self.free_at_ms)
    }

    pub fn sample_time(&self, now_ms: i64) -> i64 {
        self.schedule.latest(now_ms)
    }

    /// Returns how many rounds are missed while this one waited, ran and rests.
    pub fn finish_round(&mut self, took: Duration, now_ms: i64) -> u64 {
        self.is_new = false;
        self.slow_rounds_in_a_row = if took > SLOW_ROUND { self.slow_rounds_in_a_row + 1 } else { 0 };
        let must_rest = self.slow_rounds_in_a_row >= SLOW_ROUNDS_BEFORE_REST;
        let rest = if must_rest { SLOW_TENANT_INTERVAL.saturating_sub(took) } else { Duration::ZERO };

        let previous_ms = self.schedule.latest(self.free_at_ms);
        self.free_at = Instant::now() + rest;
        self.free_at_ms = now_ms + saturating_millis(rest);
        self.schedule.count_between(previous_ms, self.free_at_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_new_tenant_is_judged_right_after_its_warm_up() {
        let tick = Duration::from_secs(10);
        for now_ms in (6_000_000..6_060_000).step_by(7000) {
            let mut timer = RoundTimer::new(&TenantId::anonymous(), tick, Duration::from_hours(1), now_ms);
            assert_eq!(timer.remaining_wait(now_ms), Duration::from_secs(15));
            tokio::time::advance(Duration::from_secs(15)).await;
            assert_eq!(timer.remaining_wait(now_ms + 15_000), Duration::ZERO);
            timer.finish_round(Duration::ZERO, now_ms + 15_001);
            assert!(!timer.remaining_wait(now_ms + 15_001).is_zero());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn rounds_keep_their_times() {
        let tenant = TenantId::anonymous();
        let origin_ms = 6_000_000 + (xxh3_64(tenant.as_str().as_bytes()) % 6) as i64 * 10_000;
        // In seconds: how long each round takes, how far the clock jumps after it, and the times of the samples.
        for (took, jump, expected_times, expected_missed) in [
            (1, 0, [60, 120, 180, 240], 0),
            (1, 100, [60, 120, 240, 360], 2),
            (1, -600, [60, -480, -1020, -1560], 0),
            (20, 0, [60, 120, 180, 360], 4),
            (70, 0, [60, 180, 300, 480], 6),
        ] {
            // The round at the origin lies within the warm-up.
            let mut now_ms = origin_ms - 30_000;
            let mut timer = RoundTimer::new(&tenant, Duration::from_secs(10), Duration::ZERO, now_ms);
            let mut times = Vec::new();
            let mut missed = 0;
            while times.len() < 4 {
                let wait = timer.remaining_wait(now_ms);
                tokio::time::advance(wait).await;
                now_ms += saturating_millis(wait);
                if wait.is_zero() {
                    times.push((timer.sample_time(now_ms) - origin_ms) / 1000);
                    let duration = Duration::from_secs(took);
                    now_ms += saturating_millis(duration);
                    missed += timer.finish_round(duration, now_ms);
                    now_ms += jump * 1000;
                }
            }
            assert_eq!(times, expected_times, "{took} {jump}");
            assert_eq!(missed, expected_missed, "{took} {jump}");
        }
    }
}
