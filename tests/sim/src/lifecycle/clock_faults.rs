//! Sets wall clocks wrong, and right again: that of one member for any time, or all of them for a moment.

use super::retention_model::RETENTION_DELAY_MS;
use super::row_model::NEVER;
use super::run_state::{COMPACTORS, LifecycleRun};
use crate::wall_clock::{self, WrongClock, true_ms};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::sleep;

const YEAR_MS: i64 = 365 * 86_400_000;
/// Answers of members can be this old. Within that time, two wrong clocks in a row would count as two at once.
const MIN_PAUSE_MS: i64 = 5_000;

pub fn may_set_clock(run: &LifecycleRun) -> bool {
    run.clocks_wrong_until.load(Relaxed) < true_ms() - MIN_PAUSE_MS
}

/// Returns the member whose clock is now wrong.
pub fn set_one_clock(run: &Arc<LifecycleRun>, janitor: Option<&str>) -> String {
    let random = &run.sim.random;
    let ingesters = run.sim.running_names();
    let ingester = random.choose(&ingesters).map_or("i0", String::as_str);
    let compactor = random.one_of(COMPACTORS);
    let member = random.one_of([janitor.unwrap_or(compactor), compactor, ingester, ingester, "d0", "q0"]);
    let offset_ms = random.one_of([7_000, 60_000, 3 * 3_600_000, YEAR_MS, YEAR_MS]) * random.one_of([1, 1, -1]);

    run.sim.trace.add_count(if offset_ms > 0 { "clocks ahead" } else { "clocks behind" }, 1);
    let length = random.happens(700).then(|| random.millis_in(1_000..12_000));
    set_clock(run, WrongClock { member: Some(member.to_owned()), offset_ms }, length);
    member.to_owned()
}

/// The jump ends before a compactor may believe it.
pub fn set_all_clocks(run: &Arc<LifecycleRun>) {
    run.sim.trace.add_count("clocks of all members ahead", 1);
    let length = run.sim.random.millis_in(1_000..RETENTION_DELAY_MS as u64 / 3);
    set_clock(run, WrongClock { member: None, offset_ms: YEAR_MS }, Some(length));
}

/// Leaves a clock wrong if the cluster must finish its work in spite of it. A compactor that is behind may wait.
pub fn end_clock_faults(run: &LifecycleRun) {
    let Some(WrongClock { member: Some(member), offset_ms }) = wall_clock::wrong_clock() else { return };
    if offset_ms < 0 && COMPACTORS.contains(&member.as_str()) {
        correct_clocks(run);
    } else if run.clocks_wrong_until.load(Relaxed) == NEVER {
        run.sim.trace.add_count("clocks wrong until the end", 1);
    }
}

fn set_clock(run: &Arc<LifecycleRun>, clock: WrongClock, length: Option<Duration>) {
    run.sim.trace.record_event(format!("{clock:?} for {length:?}"));
    wall_clock::set_wrong_clock(Some(clock));
    run.clocks_wrong_until.store(length.map_or(NEVER, |length| true_ms() + length.as_millis() as i64), Relaxed);
    if let Some(end) = length.map(sleep) {
        let run = run.clone();
        tokio::spawn(async move {
            end.await;
            correct_clocks(&run);
        });
    }
}

fn correct_clocks(run: &LifecycleRun) {
    run.sim.trace.record_event("all clocks are right");
    wall_clock::set_wrong_clock(None);
    run.clocks_wrong_until.store(true_ms(), Relaxed);
}
