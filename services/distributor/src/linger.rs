//! Decides how long a push waits for others, so that they share calls, Raft messages and disk syncs.
//!
//! Time is divided into windows of `distributor.linger`, and waiting pushes are sent at the end of theirs. Windows are
//! aligned with the wall clock, so the entries of all distributors reach a leader together.
//!
//! Agents push on their own schedule, and waiting costs them nothing. A client that sends its next push when the last
//! one is answered would be slowed down. The two differ in when their pushes arrive: those of agents at any time of a
//! window, those of waiting clients only at its beginning, after the answers.

use model::clock::unix_time;
use model::lock;
use std::sync::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// The decision is made again after this many pushes, if they span enough windows to show when in one they arrive.
const SAMPLE_PUSHES: u32 = 32;
const MIN_SAMPLE_WINDOWS: u32 = 4;
/// Waiting needs at least one push in each window on average, or it would combine too few.
const MAX_SAMPLE_WINDOWS: u32 = SAMPLE_PUSHES;
/// One in this many pushes must arrive in the last third of a window. Random arrivals miss that in at most 1 of 3,000
/// samples.
const MAX_PUSHES_PER_LATE_PUSH: u32 = 12;
/// After waiting has slowed clients down, it is not tried for this long.
const RETRY_DELAY: Duration = Duration::from_secs(30);

pub struct LingerSchedule {
    window: Duration,
    /// The end of a window.
    origin: Instant,
    state: Mutex<LingerState>,
}

struct LingerState {
    is_lingering: bool,
    not_before: Instant,
    sample_start: Instant,
    pushes: u32,
    late_pushes: u32,
}

impl LingerSchedule {
    /// Returns `None` for a window of zero.
    pub fn aligned_with_wall_clock(window: Duration) -> Option<LingerSchedule> {
        let elapsed = Duration::from_nanos(unix_time().as_nanos().checked_rem(window.as_nanos())? as u64);
        Some(LingerSchedule::new(window, Instant::now() + (window - elapsed)))
    }

    fn new(window: Duration, origin: Instant) -> LingerSchedule {
        let state =
            LingerState { is_lingering: false, not_before: origin, sample_start: origin, pushes: 0, late_pushes: 0 };
        LingerSchedule { window, origin, state: Mutex::new(state) }
    }

    /// Records a push. Returns when to send it, or `None` to send it at once.
    pub fn schedule_push(&self, now: Instant) -> Option<Instant> {
        let elapsed = Duration::from_nanos(((now - self.origin).as_nanos() % self.window.as_nanos()) as u64);
        let left = self.window - elapsed;
        let mut state = lock(&self.state);
        state.pushes += 1;
        state.late_pushes += u32::from(left <= self.window / 3);
        let sampled = now - state.sample_start;
        if sampled > self.window * MAX_SAMPLE_WINDOWS {
            state.start_sample(now, false);
        } else if state.pushes >= SAMPLE_PUSHES && sampled >= self.window * MIN_SAMPLE_WINDOWS {
            if state.is_lingering && state.late_pushes * MAX_PUSHES_PER_LATE_PUSH < state.pushes {
                state.not_before = now + RETRY_DELAY;
            }
            let is_lingering = now >= state.not_before;
            state.start_sample(now, is_lingering);
        }
        state.is_lingering.then(|| now + left)
    }
}

impl LingerState {
    fn start_sample(&mut self, now: Instant, is_lingering: bool) {
        *self = LingerState { is_lingering, sample_start: now, pushes: 0, late_pushes: 0, ..*self };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cmp::Reverse;
    use std::collections::{BTreeSet, BinaryHeap};

    const WINDOW: Duration = Duration::from_millis(50);
    const RUN: Duration = Duration::from_secs(120);

    /// Pushes at random times. Returns the number of pushes for each time at which some are sent.
    fn pushes_per_departure(pushes_per_second: u64) -> f64 {
        let start = Instant::now();
        let schedule = LingerSchedule::new(WINDOW, start);
        let random_micros = |n: u64| xxhash_rust::xxh3::xxh3_64(&n.to_le_bytes()) % RUN.as_micros() as u64;
        let arrivals: BTreeSet<u64> = (0..pushes_per_second * RUN.as_secs()).map(random_micros).collect();
        let departure = |micros: &u64| {
            let now = start + Duration::from_micros(*micros);
            let sent = schedule.schedule_push(now).unwrap_or(now);
            assert!(sent - now <= WINDOW);
            sent
        };
        let departures: BTreeSet<Instant> = arrivals.iter().map(departure).collect();
        arrivals.len() as f64 / departures.len() as f64
    }

    /// Clients that push again after `cycle`. Returns their throughput relative to that without waiting.
    fn relative_throughput(clients: u32, cycle: Duration) -> f64 {
        let start = Instant::now();
        let schedule = LingerSchedule::new(WINDOW, start);
        let mut due: BinaryHeap<_> = (0..clients).map(|n| Reverse(start + cycle * n / clients)).collect();
        let mut pushes = 0;
        while let Some(Reverse(now)) = due.pop().filter(|now| now.0 < start + RUN) {
            pushes += 1;
            due.push(Reverse(schedule.schedule_push(now).unwrap_or(now) + cycle));
        }
        f64::from(pushes) / (f64::from(clients) * RUN.div_duration_f64(cycle))
    }

    #[test]
    fn frequent_pushes_are_combined_and_rare_ones_do_not_wait() {
        for (pushes_per_second, expected) in [(2, 1.0..=1.0), (8, 1.0..=1.0), (60, 2.0..=4.0), (1000, 40.0..=51.0)] {
            let combined = pushes_per_departure(pushes_per_second);
            assert!(expected.contains(&combined), "{pushes_per_second}/s: {combined}");
        }
    }

    #[test]
    fn clients_that_wait_for_answers_keep_their_throughput() {
        for clients in [1, 2, 4, 64] {
            for cycle_millis in [1, 7, 25, 60] {
                let kept = relative_throughput(clients, Duration::from_millis(cycle_millis));
                assert!(kept > 0.93, "{clients} clients, {cycle_millis} ms: {kept}");
            }
        }
    }

    #[test]
    fn zero_turns_waiting_off() {
        assert!(LingerSchedule::aligned_with_wall_clock(Duration::ZERO).is_none());
    }
}
