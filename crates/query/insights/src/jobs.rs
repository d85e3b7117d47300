//! Tells from the check-ins of an application's scheduled jobs whether a run failed, took too long or was missed.

mod check_in;
mod monitor;
mod saved;
mod streak;
#[cfg(test)]
mod tests;

pub use check_in::{CheckIn, has_check_ins};
pub use streak::JobTroubleKind;

use crate::steps::to_seconds;
use jiff::Timestamp;
use monitor::MonitorRecord;
use saved::SavedJobs;
use schedule::check_in::DEFAULT_ENVIRONMENT;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use streak::BadRun;

/// Each environment counts. A hundred jobs fit in three of them.
const MAX_MONITORS: usize = 300;
const DAY_SECONDS: i64 = 86_400;
/// An environment with one of these words in its name is not production.
const TRIAL_ENVIRONMENTS: &str =
    "stage staging stg dev development test testing qa uat pre preprod preview review sandbox local";

/// The jobs of one application. Times are Unix seconds.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "SavedJobs", into = "SavedJobs")]
pub struct JobRecords {
    monitors: BTreeMap<MonitorKey, MonitorRecord>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct MonitorKey {
    name: String,
    /// Not known for the check-ins that 0.4.0 has stored.
    environment: Option<String>,
}

impl MonitorKey {
    fn is_production(&self) -> bool {
        self.environment.as_deref().is_none_or(|name| name == DEFAULT_ENVIRONMENT)
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct JobTrouble {
    /// That of the newest bad run.
    pub kind: JobTroubleKind,
    /// When the run that reached the threshold failed, or its time was up. It is later than a dismissal.
    pub since: i64,
    /// The sentence of the tile.
    pub text: String,
}

impl JobRecords {
    /// A check-in that is older than the newest of its monitor and environment is ignored.
    pub fn add(&mut self, check_in: &CheckIn) {
        let name = &check_in.monitor;
        let environment = check_in.environment.clone().or_else(|| self.guess_environment(check_in));
        let key = MonitorKey { name: name.clone(), environment };

        let known = self.monitors.remove(&key).or_else(|| self.take_unnamed_environment(check_in));
        if self.monitors.len() >= MAX_MONITORS {
            self.forget_one(to_seconds(check_in.time_ns));
        }

        // As in Sentry, one configuration is enough for all environments.
        let configured = self.environments_of(name).filter_map(|(_, other)| Some((other, other.own_config()?)));
        let shared = configured.max_by_key(|(other, _)| other.last_check_in_ns).map(|(_, config)| config.clone());
        let mut monitor = known.unwrap_or_default();
        monitor.add(check_in, shared);
        self.monitors.insert(key, monitor);
    }

    /// Returns the oldest trouble. It lasts until enough runs succeed in its environment, or the tile is dismissed.
    pub fn find_trouble(&self, now: i64, dismissed: Option<i64>) -> Option<JobTrouble> {
        let dismissed = dismissed.unwrap_or(i64::MIN);
        let mut troubled = Vec::new();
        for (key, monitor) in &self.monitors {
            let streak = monitor.streak_until(now);
            let Some((first, newest)) = streak.bad_runs else { continue };
            if first.noticed > dismissed {
                troubled.push((first.noticed, key, newest, streak.successes));
            } else if newest.noticed > dismissed && to_seconds(monitor.last_check_in_ns) > dismissed {
                // A dismissed job is watched again once it checks in. Until then it may be retired.
                troubled.push((newest.noticed, key, newest, streak.successes));
            }
        }

        let &(since, key, run, successes) = troubled.iter().min_by_key(|(since, ..)| *since)?;
        let monitor = &self.monitors[key];
        let mut text = describe_run(&self.format_name(key), monitor, run, successes, now);
        if successes > 0 {
            let needed = monitor.recovery_threshold();
            text.push_str(&format!("; it has had {successes} of the {needed} good runs that it needs"));
        }
        match troubled.len() - 1 {
            0 => {}
            1 => text.push_str("; another job is in trouble too"),
            others => text.push_str(&format!("; {others} other jobs are in trouble too")),
        }
        Some(JobTrouble { kind: run.kind, since, text })
    }

    pub fn is_empty(&self) -> bool {
        self.monitors.is_empty()
    }

    /// Whether a schedule says when the next check-in is due.
    pub fn has_schedule(&self) -> bool {
        self.monitors.values().any(MonitorRecord::has_schedule)
    }

    /// Returns when a run of any monitor last succeeded, or failed within what its threshold allows.
    pub fn last_accepted_run(&self) -> Option<i64> {
        self.monitors.values().filter_map(MonitorRecord::last_accepted_run).max()
    }

    pub fn memory_bytes(&self) -> usize {
        self.monitors.values().map(MonitorRecord::memory_bytes).sum()
    }

    fn environments_of(&self, name: &str) -> impl Iterator<Item = (&MonitorKey, &MonitorRecord)> {
        let first = MonitorKey { name: name.to_owned(), environment: None };
        self.monitors.range(first..).take_while(move |(key, _)| key.name == name)
    }

    /// The first environment that is named continues the runs without one. They would else be missed for ever. But their
    /// trouble is likely that of production, so a run elsewhere must not end it.
    fn take_unnamed_environment(&mut self, check_in: &CheckIn) -> Option<MonitorRecord> {
        let key = MonitorKey { name: check_in.monitor.clone(), environment: None };
        let unnamed = self.monitors.get(&key)?;
        let environment = check_in.environment.as_deref().unwrap_or_default().to_ascii_lowercase();
        let is_trial = environment
            .split(|letter: char| !letter.is_ascii_alphabetic())
            .any(|word| TRIAL_ENVIRONMENTS.split(' ').any(|trial| trial == word));
        let has_run = check_in.run_id.as_ref().is_some_and(|id| unnamed.has_open_run(id));
        if is_trial && !has_run && unnamed.has_bad_runs(to_seconds(check_in.time_ns)) {
            return None;
        }
        self.monitors.remove(&key)
    }

    /// During an upgrade, only some distributors store the environment.
    fn guess_environment(&self, check_in: &CheckIn) -> Option<String> {
        let likeliest = self.environments_of(&check_in.monitor).max_by_key(|(key, monitor)| {
            let has_run = check_in.run_id.as_ref().is_some_and(|id| monitor.has_open_run(id));
            (has_run, key.is_production(), monitor.last_check_in_ns)
        });
        likeliest?.0.environment.clone()
    }

    fn format_name(&self, MonitorKey { name, environment }: &MonitorKey) -> String {
        match environment {
            Some(environment) if environment != DEFAULT_ENVIRONMENT || self.environments_of(name).count() > 1 => {
                format!("{name} in {environment}")
            }
            _ => name.clone(),
        }
    }

    /// Names with an id in them must not displace the monitors that have a schedule or are in trouble. Nor must the
    /// environments of previews displace production.
    fn forget_one(&mut self, now: i64) {
        let least_needed = self.monitors.iter().min_by_key(|(key, monitor)| {
            (monitor.has_schedule(), key.is_production(), monitor.has_bad_runs(now), monitor.last_check_in_ns)
        });
        if let Some(key) = least_needed.map(|(key, _)| key.clone()) {
            self.monitors.remove(&key);
        }
    }
}

fn describe_run(name: &str, monitor: &MonitorRecord, run: BadRun, later_successes: u32, now: i64) -> String {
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
                _ if later_successes > 0 => "was missed",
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
