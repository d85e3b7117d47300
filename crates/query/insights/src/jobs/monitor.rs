//! What is known of the runs of one job. Times are Unix seconds.

use super::check_in::{CheckIn, MonitorConfig, RunStatus};
use crate::steps::to_seconds;
use schedule::JobSchedule;
use serde::{Deserialize, Serialize};

/// A job's clock may be this far ahead, so that it checks in before it is due.
const CLOCK_SKEW_SECONDS: i64 = 30;
/// Without a configured margin, a run may be late by the pause between two runs, within these bounds.
const MIN_MARGIN_SECONDS: i64 = 300;
const MAX_MARGIN_SECONDS: i64 = 3600;
/// Without a configured limit, a run may take this multiple of its usual time, and at least Sentry's default.
const RUNTIME_FACTOR: i64 = 3;
const MIN_RUNTIME_SECONDS: i64 = 1800;
/// The limit until a run has shown how long it takes.
const FIRST_RUNTIME_SECONDS: i64 = 6 * 3600;
const MAX_OPEN_RUNS: usize = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobTroubleKind {
    Failed,
    Overlong,
    Missed,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) struct BadRun {
    pub kind: JobTroubleKind,
    /// When the run failed, or its time was up.
    pub noticed: i64,
    /// When it failed, started or was due, by its kind.
    pub time: i64,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct OpenRun {
    id: Option<String>,
    started: i64,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct MonitorRecord {
    config: MonitorConfig,
    pub last_check_in_ns: i64,
    pub last_success: Option<i64>,
    /// The first and the newest bad run since the last success.
    bad_runs: Option<(BadRun, BadRun)>,
    /// The oldest first.
    open_runs: Vec<OpenRun>,
    last_ended_id: Option<String>,
    /// Whether the job has ever reported a start. A script may report only its end.
    pub reports_starts: bool,
    /// The longest time that a successful run took lately.
    usual_runtime_seconds: Option<i64>,
    /// The next run, as it will be if it is missed. Stored, so that a verdict needs no search.
    next_run: Option<BadRun>,
}

impl MonitorRecord {
    pub fn add(&mut self, check_in: &CheckIn) {
        if check_in.time_ns < self.last_check_in_ns {
            return;
        }
        let time = to_seconds(check_in.time_ns);
        // A check-in that is no success must not hide that its run was late.
        self.bad_runs = self.bad_runs_until(time);
        self.last_check_in_ns = check_in.time_ns;
        if let Some(config) = &check_in.config {
            self.config = config.clone();
        }
        let timezone = self.config.timezone.as_deref();
        let schedule = self.config.schedule.as_ref().and_then(|text| JobSchedule::parse(text, timezone).ok());

        match check_in.status {
            RunStatus::InProgress => self.start_run(check_in, time),
            RunStatus::Error => {
                self.end_run(check_in);
                let failed = BadRun { kind: JobTroubleKind::Failed, noticed: time, time };
                self.bad_runs = Some(extend_bad_runs(self.bad_runs, failed));
            }
            RunStatus::Ok => {
                let started = self.end_run(check_in);
                // A run without a reported start is taken to have started when it was due.
                if let Some(started) = started.or_else(|| schedule.as_ref()?.last_run_until(time + CLOCK_SKEW_SECONDS))
                {
                    // The longest run fades slowly enough for a nightly job that takes longer once a week.
                    let faded = self.usual_runtime_seconds.unwrap_or(0) * 15 / 16;
                    self.usual_runtime_seconds = Some(faded.max(time - started));
                }
                self.last_success = Some(time);
                self.bad_runs = None;
            }
        }
        self.next_run = schedule.and_then(|schedule| self.plan_next_run(&schedule, time));
    }

    pub fn has_schedule(&self) -> bool {
        self.next_run.is_some()
    }

    /// Returns the first and the newest bad run since the last success.
    pub fn bad_runs_until(&self, now: i64) -> Option<(BadRun, BadRun)> {
        // Many jobs skip their runs while one is open.
        let awaited = match self.open_runs.first() {
            Some(OpenRun { started, .. }) => {
                let noticed = started + self.max_runtime_seconds();
                Some(BadRun { kind: JobTroubleKind::Overlong, noticed, time: *started })
            }
            None => self.next_run,
        };
        match awaited {
            Some(run) if run.noticed < now => Some(extend_bad_runs(self.bad_runs, run)),
            _ => self.bad_runs,
        }
    }

    fn start_run(&mut self, check_in: &CheckIn, time: i64) {
        self.reports_starts = true;
        let id = &check_in.run_id;
        // Celery reports the start and the end from two processes, so the start of a short run can arrive last.
        let is_known = self.last_ended_id == *id || self.open_runs.iter().any(|run| run.id == *id);
        if id.is_some() && is_known {
            return;
        }
        // The runs before the newest stay, since the oldest is the first to be overlong.
        self.open_runs.truncate(MAX_OPEN_RUNS - 1);
        self.open_runs.push(OpenRun { id: id.clone(), started: time });
    }

    /// Returns when the run started, if it was open. Older runs will not report any more, or no longer matter.
    fn end_run(&mut self, check_in: &CheckIn) -> Option<i64> {
        self.last_ended_id = check_in.run_id.clone();
        let named = self.open_runs.iter().rposition(|run| run.id == check_in.run_id);
        let position = named.or(self.open_runs.len().checked_sub(1))?;
        self.open_runs.drain(..=position).next_back().map(|run| run.started)
    }

    fn max_runtime_seconds(&self) -> i64 {
        let learned = self.usual_runtime_seconds.map(|usual| (RUNTIME_FACTOR * usual).max(MIN_RUNTIME_SECONDS));
        self.config.max_runtime_seconds.or(learned).unwrap_or(FIRST_RUNTIME_SECONDS)
    }

    fn plan_next_run(&self, schedule: &JobSchedule, time: i64) -> Option<BadRun> {
        let skew = if schedule.is_crontab() { CLOCK_SKEW_SECONDS } else { 0 };
        let due = schedule.next_run_after(time + skew)?;
        let margin = self.config.margin_seconds.unwrap_or_else(|| {
            let pause = schedule.next_run_after(due).map_or(MAX_MARGIN_SECONDS, |following| following - due);
            pause.clamp(MIN_MARGIN_SECONDS, MAX_MARGIN_SECONDS)
        });

        // A script that reports only its end needs its runtime too. A margin that is configured alone includes it.
        let runtime = match self.config.max_runtime_seconds {
            _ if self.reports_starts => 0,
            Some(limit) => limit,
            None if self.config.margin_seconds.is_some() => 0,
            None => 2 * self.usual_runtime_seconds.unwrap_or(0),
        };
        Some(BadRun { kind: JobTroubleKind::Missed, noticed: due + margin + runtime, time: due })
    }
}

fn extend_bad_runs(known: Option<(BadRun, BadRun)>, run: BadRun) -> (BadRun, BadRun) {
    match known {
        Some((first, newest)) if newest.noticed > run.noticed => (first, newest),
        Some((first, _)) => (first, run),
        None => (run, run),
    }
}
