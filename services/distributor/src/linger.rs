//! Decides how long a push waits for others, so that they share calls, Raft messages and disk syncs.
//!
//! Time is divided into windows of `distributor.linger`, and waiting pushes are sent at the end of theirs. Windows are
//! aligned with the wall clock, so the entries of all distributors reach a leader together.
//!
//! Agents push on their own schedule, and waiting costs them nothing. A client that sends its next push when the last
//! one is answered would be slowed down. The two differ in when their pushes arrive: those of agents at any time of a
//! window, those of waiting clients only at its beginning, after the answers. A lone client never has two pushes at a
//! time, so waiting is not even tried.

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
/// When waiting begins, it ends at once if this many pushes were expected and less than a quarter have arrived.
const MIN_EXPECTED_PUSHES: u32 = 16;
/// After waiting has slowed clients down, it is not tried for this long. The delay doubles with each failure in a row.
const MIN_RETRY_DELAY: Duration = Duration::from_secs(4);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(32);

pub struct LingerSchedule {
    window: Duration,
    /// The end of a window.
    origin: Instant,
    state: Mutex<LingerState>,
}

/// A push counts as unanswered until this is dropped.
pub struct ScheduledPush<'a> {
    /// `None` to send it at once.
    pub send_at: Option<Instant>,
    schedule: &'a LingerSchedule,
}

struct LingerState {
    is_lingering: bool,
    not_before: Instant,
    retry_delay: Duration,
    unanswered_pushes: u32,
    sample: PushSample,
}

struct PushSample {
    start: Instant,
    pushes: u32,
    late_pushes: u32,
    /// A push has arrived before another was answered, so there is more than one sender.
    has_overlap: bool,
    /// In the first sample with waiting: the mean time between the pushes before it.
    earlier_gap: Option<Duration>,
}

impl LingerSchedule {
    /// Returns `None` for a window of zero.
    pub fn aligned_with_wall_clock(window: Duration) -> Option<LingerSchedule> {
        let elapsed = Duration::from_nanos(unix_time().as_nanos().checked_rem(window.as_nanos())? as u64);
        Some(LingerSchedule::new(window, Instant::now() + (window - elapsed)))
    }

    fn new(window: Duration, origin: Instant) -> LingerSchedule {
        let state = LingerState {
            is_lingering: false,
            not_before: origin,
            retry_delay: MIN_RETRY_DELAY,
            unanswered_pushes: 0,
            sample: PushSample::new(origin),
        };
        LingerSchedule { window, origin, state: Mutex::new(state) }
    }

    /// Records a push, and decides when to send it.
    pub fn schedule_push(&self, now: Instant) -> ScheduledPush<'_> {
        let elapsed = Duration::from_nanos(((now - self.origin).as_nanos() % self.window.as_nanos()) as u64);
        let left = self.window - elapsed;
        let mut state = lock(&self.state);
        state.sample.pushes += 1;
        state.sample.late_pushes += u32::from(left <= self.window / 3);
        state.sample.has_overlap |= state.unanswered_pushes > 0;
        state.unanswered_pushes += 1;

        let sampled = now - state.sample.start;
        if sampled > self.window * MAX_SAMPLE_WINDOWS {
            state.stop_lingering(now);
        } else if state.sample.has_rate_collapsed(sampled) {
            state.back_off(now);
        } else if state.sample.pushes >= SAMPLE_PUSHES && sampled >= self.window * MIN_SAMPLE_WINDOWS {
            state.finish_sample(now);
        }
        let send_at = if state.is_lingering { Some(now + left) } else { None };
        ScheduledPush { send_at, schedule: self }
    }
}

impl Drop for ScheduledPush<'_> {
    fn drop(&mut self) {
        lock(&self.schedule.state).unanswered_pushes -= 1;
    }
}

impl LingerState {
    fn finish_sample(&mut self, now: Instant) {
        let PushSample { start, pushes, late_pushes, has_overlap, .. } = self.sample;
        if self.is_lingering && late_pushes * MAX_PUSHES_PER_LATE_PUSH < pushes {
            return self.back_off(now);
        }
        if !has_overlap || now < self.not_before {
            return self.stop_lingering(now);
        }

        self.sample = PushSample::new(now);
        if self.is_lingering {
            self.retry_delay = MIN_RETRY_DELAY;
        } else {
            self.sample.earlier_gap = Some((now - start) / pushes);
            self.is_lingering = true;
        }
    }

    fn back_off(&mut self, now: Instant) {
        self.not_before = now + self.retry_delay;
        self.retry_delay = (self.retry_delay * 2).min(MAX_RETRY_DELAY);
        self.stop_lingering(now);
    }

    fn stop_lingering(&mut self, now: Instant) {
        self.is_lingering = false;
        self.sample = PushSample::new(now);
    }
}

impl PushSample {
    fn new(start: Instant) -> PushSample {
        PushSample { start, pushes: 0, late_pushes: 0, has_overlap: false, earlier_gap: None }
    }

    fn has_rate_collapsed(&self, sampled: Duration) -> bool {
        self.earlier_gap.is_some_and(|gap| sampled > gap * MIN_EXPECTED_PUSHES.max(4 * self.pushes))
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
        let mut departures = BTreeSet::new();
        let mut unanswered = Vec::new();
        for micros in &arrivals {
            let now = start + Duration::from_micros(*micros);
            unanswered.retain(|(answered, _)| *answered > now);
            let push = schedule.schedule_push(now);
            let sent = push.send_at.unwrap_or(now);
            assert!(sent - now <= WINDOW);
            departures.insert(sent);
            unanswered.push((sent + Duration::from_millis(1), push));
        }
        arrivals.len() as f64 / departures.len() as f64
    }

    /// Clients that push again when they are answered, `cycle` after their push was sent. Returns their throughput
    /// relative to that without waiting.
    fn relative_throughput(clients: u32, cycle: Duration, run: Duration) -> f64 {
        let start = Instant::now();
        let schedule = LingerSchedule::new(WINDOW, start);
        let mut due: BinaryHeap<_> = (0..clients).map(|n| Reverse((start + cycle * n / clients, n))).collect();
        let mut unanswered: Vec<_> = (0..clients).map(|_| None).collect();
        let mut pushes = 0;
        while let Some(Reverse((now, client))) = due.pop()
            && now < start + run
        {
            pushes += 1;
            drop(unanswered[client as usize].take());
            let push = schedule.schedule_push(now);
            due.push(Reverse((push.send_at.unwrap_or(now) + cycle, client)));
            unanswered[client as usize] = Some(push);
        }
        f64::from(pushes) / (f64::from(clients) * run.div_duration_f64(cycle))
    }

    #[test]
    fn frequent_pushes_are_combined_and_rare_ones_do_not_wait() {
        for (pushes_per_second, expected) in
            [(2, 1.0..=1.0), (8, 1.0..=1.0), (60, 2.0..=4.0), (300, 13.0..=16.0), (1000, 40.0..=51.0)]
        {
            let combined = pushes_per_departure(pushes_per_second);
            assert!(expected.contains(&combined), "{pushes_per_second}/s: {combined}");
        }
    }

    #[test]
    fn clients_that_wait_for_answers_keep_their_throughput() {
        for clients in [1, 2, 4, 64] {
            for cycle_millis in [1, 7, 25, 60] {
                let kept = relative_throughput(clients, Duration::from_millis(cycle_millis), RUN);
                assert!(kept > 0.93, "{clients} clients, {cycle_millis} ms: {kept}");
            }
        }
    }

    #[test]
    fn a_lone_client_never_waits_and_several_lose_little_in_a_short_run() {
        let run = Duration::from_secs(2);
        for (clients, cycle_millis, least) in [(1, 1, 1.0), (1, 25, 1.0), (2, 1, 0.95), (8, 2, 0.95)] {
            let kept = relative_throughput(clients, Duration::from_millis(cycle_millis), run);
            assert!(kept > least - 1e-9, "{clients} clients, {cycle_millis} ms: {kept}");
        }
    }

    #[test]
    fn zero_turns_waiting_off() {
        assert!(LingerSchedule::aligned_with_wall_clock(Duration::ZERO).is_none());
    }
}
