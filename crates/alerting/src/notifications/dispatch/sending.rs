//! Starts the notifications of queued entries, and logs their outcomes.

use super::gates::{GateTicket, retry_delay_ms};
use super::log_entry::SendLane;
use super::planning::{GroupNews, PlanContext};
use super::problems::describe_failure;
use super::schedule::SendAttempt;
use super::{DispatchState, MAX_ALERT_BYTES};
use crate::notifications::alert::is_of_outage;
use crate::notifications::error::NotificationError;
use crate::notifications::planned::{IntegrationId, PlannedNotification};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

/// Receivers that hang must leave connections for others. These limits are for the attempts on their way.
pub const MAX_SENDS_PER_INTEGRATION: usize = 4;
const MAX_SENDING_RETRIES: usize = 4;
/// From this many on, only destinations without an attempt start one. No integration has more for all its destinations.
const CROWDED_SENDS: usize = 8;
/// Each notification has its own copies of its alerts.
const MAX_SENDING_BYTES: usize = 2 * MAX_ALERT_BYTES;
/// Finding a destination expands templates, so a plan leaves further entries to the next one.
const MAX_DEFERRED_PER_PLAN: usize = 32;
/// The group interval of subscribers is too short to repeat a message that was refused.
const REFUSED_OUTAGE_RETRY_MS: i64 = 5 * 60_000;

impl DispatchState {
    pub(super) fn start_queued(&mut self, context: &mut PlanContext<'_>, max_count: usize) -> Vec<PlannedNotification> {
        self.unblocked_at = None;
        let mut planned = Vec::new();
        let mut integrations = self.log.schedule.waiting_integrations();
        while !integrations.is_empty() {
            integrations.retain(|integration| {
                let count = planned.len();
                if count < max_count {
                    let mut lanes = [SendLane::First, SendLane::Retry].into_iter();
                    planned.extend(lanes.find_map(|lane| self.start_next(integration, lane, context)));
                }
                planned.len() > count
            });
        }
        planned
    }

    fn start_next(
        &mut self,
        integration: &IntegrationId,
        lane: SendLane,
        context: &mut PlanContext<'_>,
    ) -> Option<PlannedNotification> {
        let ticket = self.admit(integration, lane, context)?;
        let sending_bytes: usize = self.log.schedule.sending.values().map(|attempt| attempt.size_bytes).sum();
        while context.deferred_count < MAX_DEFERRED_PER_PLAN {
            let key = self.log.schedule.queues.get(integration)?.next_key(lane)?;
            let entry = self.log.entries.get(key)?;
            let size_bytes = entry.size_bytes(&self.alerts);
            if sending_bytes > 0 && sending_bytes + size_bytes > MAX_SENDING_BYTES {
                return None;
            }
            let notified_at = entry.notified_at;
            self.log.schedule.remove(key, entry);
            let Some(news) = self.find_news(key, context) else { continue };

            let mut notification = build_notification(key, notified_at, integration.position, news, context);
            context.config.set_destination(&mut notification, &self.gates.tenant);
            let ticket = if notification.destination == integration.destination {
                ticket
            } else if let Some(ticket) = self.move_to_destination(&notification, context) {
                ticket
            } else {
                context.deferred_count += 1;
                continue;
            };

            self.budget.spend(ticket.lane);
            self.log.schedule.sending.insert(key, SendAttempt { ticket, size_bytes });
            return Some(notification);
        }
        self.unblocked_at = Some(context.now);
        None
    }

    /// Returns a ticket of the notification's destination, or leaves its entry in the queue of that destination.
    fn move_to_destination(
        &mut self,
        notification: &PlannedNotification,
        context: &PlanContext<'_>,
    ) -> Option<GateTicket> {
        let key = notification.entry;
        let entry = self.log.entries.get_mut(key)?;
        let lane = entry.lane();
        self.log.schedule.clear_failure(key, entry);
        entry.set_destination(notification.destination);
        self.log.schedule.enqueue(key, entry);

        let ticket = self.admit(&notification.integration_id(), lane, context)?;
        self.log.schedule.remove(key, self.log.entries.get(key)?);
        Some(ticket)
    }

    /// Returns a ticket if an entry waits in the lane and may go now.
    fn admit(&mut self, integration: &IntegrationId, lane: SendLane, context: &PlanContext<'_>) -> Option<GateTicket> {
        let queue = self.log.schedule.queues.get(integration)?;
        let lane = queue.head(lane).map(|_| queue.effective_lane(lane))?;
        let tickets = || self.log.schedule.sending.values().map(|attempt| &attempt.ticket);
        let max_own = if tickets().count() < CROWDED_SENDS { MAX_SENDS_PER_INTEGRATION } else { 1 };
        let retries = tickets().filter(|ticket| ticket.lane == SendLane::Retry).count();
        if tickets().filter(|ticket| ticket.integration() == integration).count() >= max_own
            || tickets().filter(|ticket| ticket.integration().is_same_integration(integration)).count() >= CROWDED_SENDS
            || (lane == SendLane::Retry && retries >= MAX_SENDING_RETRIES)
        {
            return None;
        }
        let within_budget = self.budget.check(lane, context.now);
        let ticket = within_budget.and_then(|()| self.gates.enter(context.config, integration, lane, context.now));
        ticket.inspect_err(|time| self.unblocked_at = self.unblocked_at.into_iter().chain([*time]).min()).ok()
    }

    /// Takes back a notification that was not attempted.
    pub fn postpone(&mut self, notification: &PlannedNotification) {
        if let Some(attempt) = self.log.schedule.sending.remove(&notification.entry) {
            self.budget.refund(attempt.ticket.lane);
            self.log.reschedule(notification.entry, |_| {});
        }
    }

    pub fn finish(&mut self, notification: &PlannedNotification, outcome: &Result<(), NotificationError>, now: i64) {
        let Some(SendAttempt { ticket, .. }) = self.log.schedule.sending.remove(&notification.entry) else { return };
        self.gates.record(&ticket, outcome, now);
        match outcome {
            Ok(()) => self.log_delivery(notification, ticket.integration()),
            Err(error) if self.config_digest == Some(ticket.config_digest) => {
                self.log_failure(notification, &ticket, error, now)
            }
            // The new configuration is tried at once.
            Err(_) => self.log.reschedule(notification.entry, |_| {}),
        }
    }

    fn log_delivery(&mut self, notification: &PlannedNotification, integration: &IntegrationId) {
        let key = notification.entry;
        self.log.reschedule(key, |entry| {
            entry.notified_at = notification.planned_at;
            entry.due_at = notification.next_due_at;
            entry.failures = 0;
            entry.is_owed = false;
            entry.notified.retain(|fingerprint| self.alerts.get(*fingerprint).is_none());
            entry.notified.extend(notification.firing.keys().filter(|fingerprint| entry.members.contains(fingerprint)));
        });
        // One that fires again stays, and is news at the next interval.
        for fingerprint in notification.resolved.keys().copied() {
            if self.alerts.has_ended(fingerprint) {
                self.release(key, fingerprint);
            }
        }
        self.revision.log += 1;
        if let Some(queue) = self.log.schedule.queues.get_mut(integration) {
            queue.first_failures = 0;
            queue.last_failure = queue.failing.values().next().map(|reason| (reason.clone(), notification.planned_at));
        }
    }

    fn log_failure(
        &mut self,
        notification: &PlannedNotification,
        ticket: &GateTicket,
        error: &NotificationError,
        now: i64,
    ) {
        let key = notification.entry;
        let Some(lane) = self.log.entries.get(key).map(|entry| entry.lane()) else { return };
        self.log.reschedule(key, |entry| {
            entry.failures = entry.failures.saturating_add(1);
            entry.set_destination(notification.destination);
            entry.due_at = match error {
                NotificationError::Undelivered(_) => now + retry_delay_ms(entry.failures),
                // The gate holds it back.
                NotificationError::Throttled { .. } => now,
                _ if is_of_outage(&notification.group_labels) => now + REFUSED_OUTAGE_RETRY_MS,
                NotificationError::Refused(_) | NotificationError::Invalid(_) => notification.next_due_at,
            };
        });
        let reason = describe_failure(error, ticket.is_from_operator());
        let reason = Arc::<str>::from(format!("{}: {reason}", notification.kind));
        let queue = self.log.schedule.queues.entry(ticket.integration().clone()).or_default();
        queue.first_failures += u32::from(lane == SendLane::First);
        queue.failing.insert(key, reason.clone());
        queue.last_failure = Some((reason, now));
    }
}

fn build_notification(
    key: u64,
    notified_at: i64,
    integration: usize,
    GroupNews { route, reason, sample, firing, resolved }: GroupNews<'_>,
    context: &PlanContext<'_>,
) -> PlannedNotification {
    let labels = &sample.posted.labels;
    let group_labels = route.group_labels(labels).into_iter().map(|(name, value)| (name.to_owned(), value.to_owned()));
    let starts = [&firing, &resolved]
        .map(|alerts| Vec::from_iter(alerts.iter().map(|(id, alert)| (id, alert.posted.starts_at))));
    PlannedNotification {
        receiver: route.receiver.clone(),
        kind: context.config.integrations(&route.receiver)[integration].kind,
        reason,
        integration,
        destination: None,
        id: xxh3_64(format!("{key} {notified_at} {starts:?}").as_bytes()),
        group_key: route.group_key(labels),
        group_labels: group_labels.collect(),
        firing,
        resolved,
        entry: key,
        planned_at: context.now,
        next_due_at: context.now + route.group_interval_ms,
    }
}
