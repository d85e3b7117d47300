//! The lag and the failures of a periodic job, for metrics and `ouro doctor`.
//!
//! The lag is computed when it is read, so it also grows while a job hangs.

use model::lock;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use telemetry::Exposition;
use tokio::time::Instant;

const MAX_ERROR_CHARS: usize = 300;

/// Cheap to clone.
#[derive(Clone, Default)]
pub struct JobMonitor(Arc<Mutex<MonitoredJob>>);

#[derive(Default)]
struct MonitoredJob {
    subjects: usize,
    turns: u64,
    /// The due time of all unfinished work, each with a number that makes it unique.
    due: BTreeSet<(Instant, u64)>,
    last_number: u64,
    failing: BTreeMap<String, FailureStreak>,
}

struct FailureStreak {
    count: u32,
    first: Instant,
    last: Instant,
    error: String,
}

/// Counts towards the lag of its job until it is dropped.
pub struct DueWork {
    monitor: JobMonitor,
    key: (Instant, u64),
}

/// A job in one process. Releases exchange it as JSON.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct JobStatus {
    pub name: String,
    pub subjects: usize,
    pub turns: u64,
    /// How long the oldest unfinished work has been due.
    pub lag_seconds: u64,
    pub failing_subjects: usize,
    pub longest_failure: Option<SubjectFailure>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SubjectFailure {
    pub subject: String,
    /// From the first to the last of its failures in a row.
    pub seconds: u64,
    pub error: String,
}

impl JobMonitor {
    pub fn set_subjects(&self, count: usize) {
        lock(&self.0).subjects = count;
    }

    pub fn count_turn(&self) {
        lock(&self.0).turns += 1;
    }

    /// `due` may lie in the future.
    pub fn track_due(&self, due: Instant) -> DueWork {
        let mut job = lock(&self.0);
        job.last_number += 1;
        let key = (due, job.last_number);
        job.due.insert(key);
        DueWork { monitor: self.clone(), key }
    }

    /// Returns how often the subject has failed in a row.
    pub fn record_failure(&self, subject: &str, error: &str) -> u32 {
        let now = Instant::now();
        let mut job = lock(&self.0);
        let begun = FailureStreak { count: 0, first: now, last: now, error: String::new() };
        let streak = job.failing.entry(subject.to_owned()).or_insert(begun);
        streak.count += 1;
        streak.last = now;
        streak.error = error.chars().take(MAX_ERROR_CHARS).collect();
        streak.count
    }

    pub fn clear_failure(&self, subject: &str) {
        lock(&self.0).failing.remove(subject);
    }

    pub(crate) fn status(&self, name: &str) -> JobStatus {
        let job = lock(&self.0);
        let longest = job.failing.iter().max_by_key(|(_, streak)| streak.last - streak.first);
        JobStatus {
            name: name.to_owned(),
            subjects: job.subjects,
            turns: job.turns,
            lag_seconds: job.due.first().map_or(0, |(due, _)| due.elapsed().as_secs()),
            failing_subjects: job.failing.len(),
            longest_failure: longest.map(|(subject, streak)| SubjectFailure {
                subject: subject.clone(),
                seconds: (streak.last - streak.first).as_secs(),
                error: streak.error.clone(),
            }),
        }
    }
}

impl Drop for DueWork {
    fn drop(&mut self) {
        lock(&self.monitor.0).due.remove(&self.key);
    }
}

impl JobStatus {
    pub(crate) fn write_metrics(&self, out: &mut Exposition) {
        // Scrapers set the label `job` themselves.
        let labels = [("name", self.name.as_str())];
        let help = "How long the oldest unfinished work of a periodic job has been due.";
        out.gauge("ouro_job_lag_seconds", help, &labels, self.lag_seconds as f64);
        let help = "Tenants, pages or other subjects of a periodic job that this process owns.";
        out.gauge("ouro_job_subjects", help, &labels, self.subjects as f64);
        let help = "Subjects of a periodic job whose last turn has failed. A failed listing counts as one.";
        out.gauge("ouro_job_failing_subjects", help, &labels, self.failing_subjects as f64);
        out.counter("ouro_job_turns_total", "Times that a periodic job has worked on a subject.", &labels, self.turns);
    }
}
