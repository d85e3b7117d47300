//! The task that evaluates one group at its interval while this ruler has the lease. Between evaluations it delivers
//! alerts that are left over, and backfills.

mod backfill;
mod outbox;
pub mod scheduler;

use self::scheduler::{GroupScheduler, TenantQueue};
use crate::backend::RulerBackend;
use crate::counters::increment;
use crate::dispatcher::TenantDispatchers;
use crate::error::RulerError;
use crate::evaluate::{GroupEvaluation, RuleEvaluator};
use crate::group::{GroupSource, RuleGroup};
use crate::memory::{CheckpointDetail, GroupMemory};
use crate::notify::AlertNotifier;
use crate::schedule::GroupSchedule;
use crate::slot_lease::SlotLease;
use crate::view::{GroupView, SharedGroupView};
use backfill::GroupBackfill;
use model::clock::unix_millis;
use model::lock;
use node::{JobMonitor, run_blocking};
use outbox::AlertOutbox;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tenancy::LimitTable;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

const DELIVERY_TIMEOUT: Duration = Duration::from_secs(1);

/// The commands for a group's task.
#[derive(Debug, Clone, PartialEq)]
pub enum GroupTaskCommand {
    /// Evaluate the group in this version.
    Evaluate(Arc<RuleGroup>),
    /// Stop, since another ruler takes over.
    HandOver,
    /// Stop and end all series, since the group was deleted.
    EndSeries,
}

/// What the tasks of all groups share.
pub struct GroupServices {
    pub evaluator: RuleEvaluator,
    pub scheduler: GroupScheduler,
    pub monitor: JobMonitor,
    pub limits: Arc<LimitTable>,
    pub notifier: AlertNotifier,
    pub dispatchers: TenantDispatchers,
    pub backend: RulerBackend,
}

pub struct GroupTask {
    services: Arc<GroupServices>,
    group: Arc<RuleGroup>,
    lease: SlotLease,
    queue: Arc<TenantQueue>,
    memory: GroupMemory,
    saved_checkpoint: Option<Arc<str>>,
    backfill: GroupBackfill,
    outbox: AlertOutbox,
    /// The time and the duration of the last evaluation.
    evaluated_at: i64,
    took: Duration,
    view: SharedGroupView,
}

impl GroupTask {
    /// Creates the task. `checkpoint` has the saved alerts of the group. The returned view always has its current state.
    pub fn new(
        services: Arc<GroupServices>,
        group: Arc<RuleGroup>,
        lease: SlotLease,
        checkpoint: Option<Arc<str>>,
    ) -> (GroupTask, SharedGroupView) {
        let memory = GroupMemory::restore(&group, checkpoint.as_deref());
        let saved_checkpoint = checkpoint.and_then(|_| memory.encode_checkpoint(CheckpointDetail::ProgressOnly));
        let queue = services.scheduler.tenant_queue(&group.tenant);
        let (backfill, outbox, evaluated_at, took, view) = Default::default();
        let task = GroupTask {
            services,
            group,
            lease,
            queue,
            memory,
            saved_checkpoint,
            backfill,
            outbox,
            evaluated_at,
            took,
            view,
        };
        task.update_view();
        let view = task.view.clone();
        (task, view)
    }

    /// Runs until a command stops it or the lease is lost.
    pub async fn run(mut self, mut commands: watch::Receiver<GroupTaskCommand>) {
        // Wait for the next due time, as after an evaluation.
        let mut last = unix_millis();
        self.backfill.search_gap_before(last);
        // If all services are in this process, nothing was stored while the ruler was away.
        if matches!(self.services.backend, RulerBackend::InProcess(_)) {
            self.backfill.wait_for_agents(&self.group);
        }
        loop {
            let command = commands.borrow_and_update().clone();
            match command {
                GroupTaskCommand::Evaluate(group) if group == self.group => {}
                GroupTaskCommand::Evaluate(group) => {
                    last = if group.interval == self.group.interval { last } else { unix_millis() };
                    run_blocking(|| self.memory.update_rules(&group));
                    (self.group, self.backfill, self.took) = (group, GroupBackfill::default(), Duration::ZERO);
                    self.update_view();
                }
                GroupTaskCommand::HandOver => return self.deliver_within(DELIVERY_TIMEOUT).await,
                // Stale markers must be newer than the last samples, even if the clock was set back.
                GroupTaskCommand::EndSeries => {
                    let queue = self.queue.clone();
                    let time = (last + 1).max(unix_millis());
                    return queue.evaluation_threads.poll(self.evaluation().end_series(time)).await;
                }
            }
            let schedule = self.group.schedule();
            tokio::select! {
                biased;
                changed = commands.changed() => match changed {
                    Ok(()) => continue,
                    Err(_) => return,
                },
                () = self.catch_up(schedule, Instant::now() + schedule.until_next(unix_millis(), last)) => {}
            }
            let time = schedule.latest(unix_millis());
            if time == schedule.latest(last) {
                // The sleep ended early.
                continue;
            }
            self.services
                .evaluator
                .counters
                .missed_groups
                .fetch_add(schedule.count_between(last, time), Ordering::Relaxed);
            self.backfill.add_missed(&self.group, schedule, last, time);
            last = time;
            if let Err(error) = self.evaluate(schedule, time).await {
                let tenant = &self.group.tenant;
                let group = &self.group.name;
                tracing::info!(%tenant, group, %error, "stopped evaluating a group");
                return;
            }
        }
    }

    fn evaluation(&mut self) -> GroupEvaluation<'_> {
        let GroupTask { services, group, lease, memory, saved_checkpoint, .. } = self;
        GroupEvaluation { evaluator: &services.evaluator, group, lease: Some(lease), memory, saved_checkpoint }
    }

    async fn evaluate(&mut self, schedule: GroupSchedule, time: i64) -> Result<(), RulerError> {
        let services = self.services.clone();
        let queue = self.queue.clone();
        if let Err(why) = self.check_budget() {
            increment(&services.evaluator.counters.missed_groups);
            self.memory.rules.iter_mut().for_each(|rule| rule.view.error = Some(why.clone()));
            self.update_view();
            return Ok(());
        }

        let now = Instant::now();
        let delay = Duration::from_millis((unix_millis() - time).max(0) as u64);
        let _due = services.monitor.track_due(now.checked_sub(delay).unwrap_or(now));
        let source = self.group.source;
        let evaluation = async {
            self.lease.check()?;
            let begun = Instant::now();
            let outcome = self.evaluation().evaluate(time).await?;
            (self.evaluated_at, self.took) = (time, begun.elapsed());
            self.update_view();
            let alerts = services.notifier.enqueue(&self.group.tenant, &outcome.due_alerts);
            self.outbox.add(alerts, time);
            Ok::<_, RulerError>(outcome.has_gap)
        };
        let has_gap = run_in_turn(&queue, source, evaluation).await?;
        services.evaluator.counters.count_group(self.took, unix_millis() - time);
        services.monitor.count_turn();
        if has_gap {
            self.backfill.add_missed(&self.group, schedule, time - 1, time + 1);
            self.backfill.wait_for_agents(&self.group);
        }
        // A group that takes longer than its interval has no time in `catch_up`.
        self.deliver_within(DELIVERY_TIMEOUT.min(self.group.interval / 10)).await;
        Ok(())
    }

    fn check_budget(&self) -> Result<(), String> {
        let budget = self.services.limits.tenant_limits(&self.group.tenant).rules.time_per_minute;
        self.queue.check_budget(budget, self.took, self.group.interval)
    }

    /// Returns when the next evaluation is due and no step of the backfill is running. Can be dropped at any point.
    async fn catch_up(&mut self, schedule: GroupSchedule, due: Instant) {
        // A step that does not fit between two evaluations would cause the next gap.
        let has_time = self.took < self.group.interval / 2 && self.check_budget().is_ok();
        let GroupTask { services, group, lease, queue, memory, backfill, outbox, .. } = self;
        let filled = async {
            while has_time && Instant::now() < due && backfill.is_due() && lease.check().is_ok() {
                let step = backfill.step(&services.evaluator, group, schedule, lease, memory);
                if !run_in_turn(queue, group.source, step).await {
                    backfill.wait_for_agents(group);
                }
            }
        };
        let _ =
            futures::future::join(timeout_at(due, outbox.deliver(&services.dispatchers, &group.tenant, lease)), filled)
                .await;
        sleep_until(due).await;
    }

    async fn deliver_within(&mut self, lease_millis: Duration) {
        let _ = timeout(lease_millis, self.outbox.deliver(&self.services.dispatchers, &self.group.tenant, &self.lease))
            .await;
    }

    fn update_view(&self) {
        let rules = self.memory.rules.iter().map(|rule| rule.view.clone()).collect();
        let view = Arc::new(GroupView { took: self.took.as_secs_f64(), evaluated: self.evaluated_at, rules });
        *lock(&self.view) = view;
    }
}

/// A tenant controls how large the results of its saved rules are, so these are processed off the async workers.
async fn run_in_turn<T>(queue: &TenantQueue, source: GroupSource, work: impl Future<Output = T>) -> T {
    match source {
        GroupSource::Api(_) => queue.run(queue.evaluation_threads.poll(work)).await,
        GroupSource::File | GroupSource::Shipped => queue.run(work).await,
    }
}
