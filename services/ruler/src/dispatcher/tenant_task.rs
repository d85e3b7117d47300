//! The task that plans, sends and logs the notifications of one tenant. It sleeps until something is due.

use super::saver::CheckpointSaver;
use super::shared::DispatchServices;
use super::task_signals::{DocumentSignal, SlotHeartbeat};
use crate::counters::increment;
use crate::runtime::ThreadQuota;
use crate::slot_lease::SlotLease;
use crate::sources::saved::SavedAlerting;
use alerting::notifications::{
    DispatchState, IntegrationId, MatchCost, NotificationConfig, NotificationError, PlannedNotification, PostedAlert,
    Silence, StateRevision, TrackedAlert,
};
use model::TenantId;
use model::clock::unix_millis;
use model::duration::saturating_millis;
use node::run_blocking;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};
use tokio::task::JoinSet;

pub const MAX_CONCURRENT_SENDS: usize = 12;
const SENDING_THREADS: usize = 2;
/// How soon the task looks again whether it has a lease and knows its tenant's documents.
const RETRY_DELAY_MS: i64 = 1000;
/// Longer than senders take to post again, so alerts that keep being refused are always shown.
const REFUSAL_RETENTION_MS: i64 = 3 * 60_000;

/// The reply is dropped if the request cannot be served now.
pub struct DispatchRequest {
    pub alerts: Option<Vec<PostedAlert>>,
    pub reply: oneshot::Sender<DispatchReport>,
    /// For the size of the alerts.
    pub room: OwnedSemaphorePermit,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct DispatchReport {
    /// Empty in the reply to a post.
    pub firing: Vec<Arc<TrackedAlert>>,
    /// By receiver, as the tenant may see them. The reply to a post has only the reason for which alerts were too costly.
    pub errors: BTreeMap<String, String>,
    /// Whether alerts were refused: of this post, or recently.
    pub is_full: bool,
    /// The integrations that are paused, each with the end of its pause.
    #[serde(default)]
    pub pauses: Vec<(IntegrationId, i64)>,
}

/// The outcome is `None` if no attempt was made.
type SendOutcome = (PlannedNotification, Option<Result<(), NotificationError>>);

/// What a task keeps when its tenant is deleted.
#[derive(Clone)]
pub struct TaskContext {
    pub services: Arc<DispatchServices>,
    pub tenant: TenantId,
    pub lease: SlotLease,
    pub heartbeat: Arc<SlotHeartbeat>,
    pub documents: Arc<DocumentSignal>,
}

pub struct TenantDispatchTask {
    context: TaskContext,
    state: DispatchState,
    /// That of the tenant which the state belongs to.
    generation: Option<u64>,
    saver: CheckpointSaver,
    sending: JoinSet<SendOutcome>,
    sending_threads: Arc<ThreadQuota>,
    /// The last reason for which alerts were too costly, and its time.
    costly_alerts: Option<(String, i64)>,
    refused_at: i64,
    /// The end of the last outage that the state has made up for.
    resumed_at: i64,
    plan_at: Option<i64>,
    /// A plan is followed by a pause as long as itself, so that costly ones leave time for requests and other tenants.
    rest_until: Instant,
}

impl TenantDispatchTask {
    pub fn new(context: TaskContext) -> TenantDispatchTask {
        TenantDispatchTask {
            generation: context.services.documents.generation(&context.tenant),
            context,
            state: DispatchState::default(),
            saver: CheckpointSaver::new(Some(StateRevision::default())),
            sending: JoinSet::new(),
            sending_threads: Arc::new(ThreadQuota::new(SENDING_THREADS)),
            costly_alerts: None,
            refused_at: 0,
            resumed_at: 0,
            plan_at: Some(0),
            rest_until: Instant::now(),
        }
    }

    /// While the lease has run out, the task keeps its state and sends nothing.
    pub async fn run(mut self, checkpoint: Option<Arc<str>>, mut requests: mpsc::Receiver<DispatchRequest>) {
        if let Some(checkpoint) = checkpoint {
            self.state = run_blocking(|| DispatchState::decode(&checkpoint, unix_millis())).unwrap_or_default();
        }
        let mut wake_at = Some(0);
        loop {
            let mut batch = Vec::new();
            let limit = requests.max_capacity();
            tokio::select! {
                count = requests.recv_many(&mut batch, limit) => if count == 0 { break },
                Some(Ok(outcome)) = self.sending.join_next() => self.finish(outcome),
                () = self.context.documents.changed.notified() => {}
                () = sleep_until(wake_at) => {}
            }
            while let Some(Ok(outcome)) = self.sending.try_join_next() {
                self.finish(outcome);
            }
            self.forget_deleted_tenant();
            let TaskContext { services, tenant, lease, .. } = &self.context;
            wake_at = match services.find_loaded(tenant).filter(|_| lease.check().is_ok()) {
                Some(saved) => self.advance(&saved, batch).await,
                None => Some(unix_millis() + RETRY_DELAY_MS),
            };
        }
        self.save().await;
        while let Some(Ok(outcome)) = self.sending.join_next().await {
            self.finish(outcome);
            self.save().await;
        }
    }

    /// The next tenant of this name must neither see these alerts nor be notified of them.
    fn forget_deleted_tenant(&mut self) {
        let current = self.context.services.documents.generation(&self.context.tenant);
        if std::mem::replace(&mut self.generation, current).is_some_and(|known| Some(known) != current) {
            *self = TenantDispatchTask::new(self.context.clone());
            // The old state may have been saved again since the deletion.
            self.saver = CheckpointSaver::new(None);
        }
    }

    /// Serves the requests, and plans and saves if that is due. Returns when to do so again.
    async fn advance(&mut self, saved: &SavedAlerting, requests: Vec<DispatchRequest>) -> Option<i64> {
        let now = unix_millis();
        let config = self.context.services.config(saved);
        if self.context.documents.mark_seen(self.generation, config.digest) {
            self.plan_at = Some(now);
        }
        self.resume_after_outage(&config, saved, now);
        let mut posts = Vec::new();
        for DispatchRequest { alerts, reply, room: _room } in requests {
            match alerts {
                Some(alerts) => posts.push((reply, run_blocking(|| self.post(alerts, &config, saved, now)))),
                None => drop(reply.send(self.report(&config, now))),
            }
        }
        if self.next_plan_at().is_some_and(|plan_at| plan_at <= now) {
            self.start_due(&config, &saved.silences, now);
        }
        let revision = self.state.revision();
        let is_awaited = !posts.is_empty() && !self.saver.has_saved_posts(revision);
        if is_awaited || self.saver.due_at(revision).is_some_and(|save_at| save_at <= now) {
            self.save().await;
        }
        if self.saver.has_saved_posts(revision) {
            posts.into_iter().for_each(|(reply, report)| drop(reply.send(report)));
        }
        self.next_plan_at().into_iter().chain(self.saver.due_at(revision)).min()
    }

    fn next_plan_at(&self) -> Option<i64> {
        let plan_at = self.plan_at.filter(|_| !self.saver.is_failing)?;
        match saturating_millis(self.rest_until.saturating_duration_since(Instant::now())) {
            0 => Some(plan_at),
            rest_ms => Some(plan_at.max(unix_millis() + rest_ms)),
        }
    }

    /// The start of the task counts as the end of an outage.
    fn resume_after_outage(&mut self, config: &NotificationConfig, saved: &SavedAlerting, now: i64) {
        let resumed_at = self.context.heartbeat.beat(now);
        if std::mem::replace(&mut self.resumed_at, resumed_at) == resumed_at {
            return;
        }
        self.state.share_gates(self.context.services.gates.for_tenant(self.context.tenant.as_str()));
        self.plan_at = Some(now);
        self.saver.end_wait();
        run_blocking(|| {
            self.state.resume(resumed_at);
            // The previous ruler may have sent what is due without logging it. A plan marks that as owed, so that the
            // receiver learns of its end even if the next post brings it.
            self.state.plan(config, &saved.silences, 0, now);
        });
    }

    fn post(
        &mut self,
        mut alerts: Vec<PostedAlert>,
        config: &NotificationConfig,
        saved: &SavedAlerting,
        now: i64,
    ) -> DispatchReport {
        let TaskContext { services, tenant, .. } = &self.context;
        let max_alerts = services.limits.tenant_limits(tenant).notifications.max_alerts;
        let cost = MatchCost::new(config, &saved.silences, now);
        let mut errors = BTreeMap::new();
        alerts.retain(|alert| {
            let Err(error) = cost.check(&alert.labels) else { return true };
            increment(&services.refused_alerts);
            errors.insert(config.route.receiver.clone(), format!("alerts were refused: {error}"));
            false
        });
        if let Some(why) = errors.values().next() {
            self.costly_alerts = Some((why.clone(), now));
        }
        let refused = self.state.post(alerts, config, max_alerts, now);
        if refused > 0 {
            tracing::warn!(%tenant, refused, "too many alerts (limits.notifications.max_alerts)");
            services.refused_alerts.fetch_add(refused as u64, Ordering::Relaxed);
            self.refused_at = now;
        }
        self.plan_at = Some(now);
        DispatchReport { is_full: refused > 0, errors, ..DispatchReport::default() }
    }

    fn report(&self, config: &NotificationConfig, now: i64) -> DispatchReport {
        let mut errors = self.state.problems(config, now);
        if let Some((why, _)) = self.costly_alerts.as_ref().filter(|(_, time)| now - time < REFUSAL_RETENTION_MS) {
            errors.entry(config.route.receiver.clone()).or_insert_with(|| why.clone());
        }
        DispatchReport {
            firing: self.state.firing_alerts(now).cloned().collect(),
            errors,
            is_full: now - self.refused_at < REFUSAL_RETENTION_MS,
            pauses: self.state.pauses(config, now),
        }
    }

    fn start_due(&mut self, config: &Arc<NotificationConfig>, silences: &[Silence], now: i64) {
        let begun = Instant::now();
        let TaskContext { services, tenant, .. } = &self.context;
        self.state.limit_attempts(services.limits.tenant_limits(tenant).notifications.max_per_minute);
        let max_count = MAX_CONCURRENT_SENDS - self.sending.len();
        for planned in run_blocking(|| self.state.plan(config, silences, max_count, now)) {
            let TaskContext { services, tenant, lease, .. } = self.context.clone();
            let config = config.clone();
            let threads = self.sending_threads.clone();
            self.sending.spawn(async move {
                let sent = threads.poll(services.send(&tenant, &lease, &config, &planned)).await;
                (planned, sent)
            });
        }
        self.plan_at = self.state.next_due();
        self.rest_until = Instant::now() + begun.elapsed();
    }

    fn finish(&mut self, (planned, sent): SendOutcome) {
        let now = unix_millis();
        self.plan_at = Some(now);
        let Some(sent) = sent else { return self.state.postpone(&planned) };
        self.state.finish(&planned, &sent, now);
        let tenant = &self.context.tenant;
        let PlannedNotification { receiver, kind: integration, .. } = &planned;
        match sent {
            Ok(()) => tracing::info!(%tenant, receiver, integration, "sent a notification"),
            Err(error) => {
                let error = alerting::notifications::describe_failure(&error, false);
                tracing::warn!(%tenant, receiver, integration, error, "failed to notify a receiver; will retry");
            }
        }
    }

    async fn save(&mut self) {
        let TaskContext { services, tenant, lease, .. } = &self.context;
        if self.saver.due_at(self.state.revision()).is_some()
            && let Err(error) = self.saver.save(&mut self.state, tenant, lease).await
        {
            increment(&services.counters.unsaved_checkpoints);
            tracing::warn!(%tenant, %error, "failed to save the notification log");
        }
    }
}

/// Sleeps for ever if there is no time.
async fn sleep_until(unix_ms: Option<i64>) {
    match unix_ms {
        Some(time) => tokio::time::sleep(Duration::from_millis((time - unix_millis()).max(0) as u64)).await,
        None => std::future::pending().await,
    }
}
