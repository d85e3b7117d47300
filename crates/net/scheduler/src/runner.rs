//! The loop of one job. It lists the subjects, and starts the turns that have been due longest.

use crate::job::{JobPolicy, NextTurn, PeriodicJob};
use crate::ring::JobRing;
use mesh::Mesh;
use node::{DueWork, JobMonitor, ProcessNode};
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

#[cfg(test)]
mod tests;

/// Stands for the subject when a listing fails.
const LISTING_SUBJECT: &str = "(listing)";
/// A failed subject that has had nothing to retry for this long no longer counts as failing.
const FAILURE_LIFETIME: Duration = Duration::from_mins(2);

/// Runs `job` until the process stops. `mesh` is `None` in a single process.
pub fn start_job<J: PeriodicJob>(node: &ProcessNode, mesh: Option<Mesh>, policy: JobPolicy, job: J) {
    let runner = JobRunner {
        job: Arc::new(job),
        policy,
        node: node.clone(),
        ring: JobRing::new(mesh),
        monitor: node.health().job_monitor(policy.name),
        idle: BTreeMap::new(),
        queue: BTreeMap::new(),
        last_ticket: 0,
        running: BTreeMap::new(),
        tasks: JoinSet::new(),
    };
    node.spawn_until_stop(policy.name, runner.run());
}

/// Each subject is in one of `idle`, `queue` and `running`.
struct JobRunner<J: PeriodicJob> {
    job: Arc<J>,
    policy: JobPolicy,
    node: ProcessNode,
    ring: JobRing,
    monitor: JobMonitor,
    /// The subjects that wait for a listing.
    idle: BTreeMap<J::Subject, OwnedSubject<J>>,
    /// By due time. A ticket keeps the order of arrival among equal times.
    queue: BTreeMap<(Instant, u64), OwnedSubject<J>>,
    last_ticket: u64,
    running: BTreeMap<J::Subject, RunningTurn>,
    tasks: JoinSet<FinishedTurn<J>>,
}

struct OwnedSubject<J: PeriodicJob> {
    subject: J::Subject,
    state: J::State,
    /// Set if the last turn has failed.
    failed_at: Option<Instant>,
}

struct RunningTurn {
    /// When it stops counting as concurrent.
    slow_at: Option<Instant>,
    is_listed: bool,
    has_missed_change: bool,
    _due: DueWork,
}

struct FinishedTurn<J: PeriodicJob> {
    owned: OwnedSubject<J>,
    outcome: Result<NextTurn, J::Error>,
}

struct SubjectListing<J: PeriodicJob> {
    subjects: Result<Vec<J::Subject>, J::Error>,
    follows_change: bool,
}

impl<J: PeriodicJob> JobRunner<J> {
    async fn run(mut self) {
        // Turns go on beside a slow listing.
        let mut listing = pin!(list_after(self.job.clone(), self.monitor.clone(), Duration::ZERO));
        loop {
            let _oldest = self.first_due_time().map(|due| self.monitor.track_due(due));
            let next_start = self.next_start_time(Instant::now());
            tokio::select! {
                biased;
                listed = &mut listing => {
                    let pause = self.finish_listing(listed);
                    listing.set(list_after(self.job.clone(), self.monitor.clone(), pause));
                }
                Some(joined) = self.tasks.join_next() => match joined {
                    Ok(finished) => self.finish_turn(finished),
                    Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
                    // Only the end of the runtime cancels a turn.
                    Err(_) => return,
                },
                () = sleep_until(next_start.unwrap_or_else(Instant::now)), if next_start.is_some() => {}
            }

            if self.policy.has_costly_plans && !self.queue.is_empty() {
                node::run_blocking(|| self.start_turns());
            } else {
                self.start_turns();
            }
        }
    }

    /// Returns the pause before the next listing.
    fn finish_listing(&mut self, listing: SubjectListing<J>) -> Duration {
        match listing.subjects {
            Ok(subjects) => {
                self.monitor.clear_failure(LISTING_SUBJECT);
                self.replace_subjects(subjects, listing.follows_change);
                self.policy.interval
            }
            Err(error) => self.record_failure(LISTING_SUBJECT, &error.to_string()).min(self.policy.interval),
        }
    }

    fn replace_subjects(&mut self, subjects: Vec<J::Subject>, follows_change: bool) {
        let mut listed = BTreeSet::from_iter(subjects.into_iter().filter(|subject| self.owns(subject)));
        self.monitor.set_subjects(listed.len());

        for (subject, turn) in &mut self.running {
            turn.is_listed = listed.remove(subject);
            turn.has_missed_change |= follows_change;
        }
        self.queue.retain(|_, owned| {
            let is_listed = listed.remove(&owned.subject);
            if !is_listed {
                owned.clear_failure(&self.monitor);
            }
            is_listed
        });

        for subject in listed {
            let owned = match self.idle.remove(&subject) {
                Some(known) => known,
                None => OwnedSubject { subject, state: J::State::default(), failed_at: None },
            };
            self.schedule(owned, NextTurn::NOW);
        }
        for mut unlisted in std::mem::take(&mut self.idle).into_values() {
            unlisted.clear_failure(&self.monitor);
        }
    }

    fn owns(&self, subject: &J::Subject) -> bool {
        J::owner_key(subject).is_none_or(|key| self.ring.owns(key))
    }

    fn schedule(&mut self, mut owned: OwnedSubject<J>, next: NextTurn) {
        match next {
            NextTurn::After(pause) => {
                self.last_ticket += 1;
                self.queue.insert((Instant::now() + pause, self.last_ticket), owned);
            }
            NextTurn::AfterListing => {
                if owned.failed_at.is_some_and(|time| time.elapsed() >= FAILURE_LIFETIME) {
                    owned.clear_failure(&self.monitor);
                }
                self.idle.insert(owned.subject.clone(), owned);
            }
        }
    }

    fn first_due_time(&self) -> Option<Instant> {
        self.queue.first_key_value().map(|((due, _), _)| *due)
    }

    /// Returns `None` if only a listing or the end of a turn can let another turn start.
    fn next_start_time(&self, now: Instant) -> Option<Instant> {
        let due = self.first_due_time()?;
        let counted = self.running.values().filter(|turn| turn.slow_at.is_none_or(|time| now < time));
        if counted.clone().count() < self.policy.max_concurrent_turns {
            return Some(due);
        }
        Some(due.max(counted.filter_map(|turn| turn.slow_at).min()?))
    }

    fn start_turns(&mut self) {
        let now = Instant::now();
        while self.next_start_time(now).is_some_and(|time| time <= now)
            && let Some(((due, _), mut owned)) = self.queue.pop_first()
        {
            // The ring may have changed since the listing.
            let next = if self.owns(&owned.subject) {
                self.job.plan_turn(&owned.subject, &mut owned.state)
            } else {
                NextTurn::AfterListing
            };
            if next != NextTurn::NOW {
                self.schedule(owned, next);
                continue;
            }

            let turn = RunningTurn {
                slow_at: self.policy.slow_turn.map(|limit| now + limit),
                is_listed: true,
                has_missed_change: false,
                _due: self.monitor.track_due(due),
            };
            self.running.insert(owned.subject.clone(), turn);
            self.node.spawn_in(&mut self.tasks, take_turn(self.job.clone(), owned));
        }
    }

    fn finish_turn(&mut self, finished: FinishedTurn<J>) {
        let FinishedTurn { mut owned, outcome } = finished;
        self.monitor.count_turn();
        let Some(turn) = self.running.remove(&owned.subject).filter(|turn| turn.is_listed) else {
            owned.clear_failure(&self.monitor);
            return;
        };

        let next = match outcome {
            Ok(next) => {
                owned.clear_failure(&self.monitor);
                if next == NextTurn::AfterListing && turn.has_missed_change { NextTurn::NOW } else { next }
            }
            Err(error) => {
                owned.failed_at = Some(Instant::now());
                NextTurn::After(self.record_failure(&owned.subject.to_string(), &error.to_string()))
            }
        };
        self.schedule(owned, next);
    }

    /// Returns the pause before the retry.
    fn record_failure(&self, subject: &str, error: &str) -> Duration {
        let failures = self.monitor.record_failure(subject, error);
        if failures == self.policy.failures_before_warning {
            tracing::warn!(job = self.policy.name, subject, error, "periodic job keeps failing; will retry");
        }
        self.policy.retry_pause(failures)
    }
}

impl<J: PeriodicJob> OwnedSubject<J> {
    fn clear_failure(&mut self, monitor: &JobMonitor) {
        if self.failed_at.take().is_some() {
            monitor.clear_failure(&self.subject.to_string());
        }
    }
}

async fn list_after<J: PeriodicJob>(job: Arc<J>, monitor: JobMonitor, pause: Duration) -> SubjectListing<J> {
    let follows_change = tokio::select! {
        biased;
        () = job.wait_for_change() => true,
        () = node::sleep_aligned(pause) => false,
    };
    let _due = monitor.track_due(Instant::now());
    SubjectListing { subjects: job.list_subjects().await, follows_change }
}

async fn take_turn<J: PeriodicJob>(job: Arc<J>, mut owned: OwnedSubject<J>) -> FinishedTurn<J> {
    let outcome = job.run_turn(&owned.subject, &mut owned.state).await;
    FinishedTurn { owned, outcome }
}
