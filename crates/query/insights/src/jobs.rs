//! Tells from the check-ins of an application's scheduled jobs whether a run failed, took too long or was missed.

mod check_in;
mod monitor;
#[cfg(test)]
mod tests;

pub use check_in::{CheckIn, has_check_ins};
pub use monitor::JobTroubleKind;

use crate::steps::to_seconds;
use jiff::Timestamp;
use monitor::{BadRun, MonitorRecord};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const MAX_MONITORS: usize = 100;
/// An estimate, with its name and its open runs.
const MONITOR_BYTES: usize = 1024;
const DAY_SECONDS: i64 = 86_400;

/// The jobs of one application, by the names of their monitors. Times are Unix seconds.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct JobRecords {
    monitors: BTreeMap<String, MonitorRecord>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct JobTrouble {
    /// That of the newest bad run.
    pub kind: JobTroubleKind,
    /// When the first bad run failed, or its time was up. It is later than a dismissal.
    pub since: i64,
    /// The sentence of the tile.
    pub text: String,
}

impl JobRecords {
    /// A check-in that is older than the newest of its monitor is ignored.
    pub fn add(&mut self, check_in: &CheckIn) {
        if self.monitors.len() >= MAX_MONITORS && !self.monitors.contains_key(&check_in.monitor) {
            self.forget_one(to_seconds(check_in.time_ns));
        }
        self.monitors.entry(check_in.monitor.clone()).or_default().add(check_in);
    }

    /// Returns the oldest trouble. It lasts until a run of its monitor succeeds, or the tile is dismissed.
    pub fn find_trouble(&self, now: i64, dismissed: Option<i64>) -> Option<JobTrouble> {
        let dismissed = dismissed.unwrap_or(i64::MIN);
        let mut troubled = Vec::new();
        for (name, monitor) in &self.monitors {
            let Some((first, newest)) = monitor.bad_runs_until(now) else { continue };
            if first.noticed > dismissed {
                troubled.push((first.noticed, name, monitor, newest));
            } else if newest.noticed > dismissed && to_seconds(monitor.last_check_in_ns) > dismissed {
                // A dismissed job is watched again once it checks in. Until then it may be retired.
                troubled.push((newest.noticed, name, monitor, newest));
            }
        }

        let &(since, name, monitor, run) = troubled.iter().min_by_key(|(since, ..)| *since)?;
        let mut text = describe_run(name, monitor, run, now);
        match troubled.len() - 1 {
            0 => {}
            1 => text.push_str("; another job is in trouble too"),
            others => text.push_str(&format!("; {others} other jobs are in trouble too")),
        }
        Some(JobTrouble { kind: run.kind, since, text })
    }

    /// Whether a schedule says when the next check-in is due.
    pub fn has_schedule(&self) -> bool {
        self.monitors.values().any(MonitorRecord::has_schedule)
    }

    /// Returns when a run of any monitor last succeeded.
    pub fn last_success(&self) -> Option<i64> {
        self.monitors.values().filter_map(|monitor| monitor.last_success).max()
    }

    pub fn memory_bytes(&self) -> usize {
        self.monitors.len() * MONITOR_BYTES
    }

    /// Names with an id in them must not displace the monitors that have a schedule or are in trouble.
    fn forget_one(&mut self, now: i64) {
        let least_needed = self.monitors.iter().min_by_key(|(_, monitor)| {
            (monitor.has_schedule(), monitor.bad_runs_until(now).is_some(), monitor.last_check_in_ns)
        });
        if let Some(name) = least_needed.map(|(name, _)| name.clone()) {
            self.monitors.remove(&name);
        }
    }
}

fn describe_run(name: &str, monitor: &MonitorRecord, run: BadRun, now: i64) -> String {
    let time = format_time(run.time, now);
    match run.kind {
        JobTroubleKind::Failed => format!("the run of {name} failed {time}"),
        JobTroubleKind::Overlong => {
            let minutes = (run.noticed - run.time) / 60;
            let limit = if minutes == 1 { "a minute".to_owned() } else { format!("{minutes} minutes") };
            format!("the run of {name} that started {time} did not end within {limit}")
        }
        JobTroubleKind::Missed => {
            let has_checked_in = to_seconds(monitor.last_check_in_ns) > run.noticed;
            let outcome = match (has_checked_in, monitor.reports_starts) {
                (true, _) => "started late, and has not succeeded yet",
                (false, true) => "did not start",
                (false, false) => "did not report",
            };
            format!("the run of {name} that was due {time} {outcome}")
        }
    }
}

/// Names the day only if the time of day is ambiguous.
fn format_time(time: i64, now: i64) -> String {
    let format = if now.saturating_sub(time) < DAY_SECONDS { "at %H:%M UTC" } else { "on %F at %H:%M UTC" };
    Timestamp::from_second(time).unwrap_or_default().strftime(format).to_string()
}
