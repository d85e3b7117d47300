//! The alerts and the notification log of one tenant. Times are Unix milliseconds.
//!
//! Each group of alerts has a log entry for each integration of its receiver, so a failing integration neither delays
//! nor repeats the others. An entry changes only after its notification was delivered: a state that is saved at any
//! moment and restored elsewhere misses nothing.
//!
//! An alert is routed once, when it begins (`posting`, `routing`). An entry then goes round (`schedule`):
//!
//! 1. It waits for its due time, at which `planning` compares its group with what the receiver knows.
//! 2. If there is news, it waits in the queue of its integration, until `budget` and `gates` let it go.
//! 3. `sending` starts its notification, and logs the outcome. If templates choose a destination that must wait, the
//!    entry moves to the queue of that destination instead.
//!
//! Each step touches only the alerts and entries that it concerns. Only a new configuration goes through all.

mod alert_store;
mod budget;
mod checkpoint;
mod clock_change;
mod gates;
mod inhibition_index;
mod log_entry;
mod log_keys;
mod muting;
mod notification_log;
mod planning;
mod posting;
mod problems;
mod routing;
mod schedule;
mod segmented_map;
mod sending;

pub use gates::IntegrationGates;
pub use problems::describe_failure;

use crate::notifications::alert::TrackedAlert;
use alert_store::AlertStore;
use budget::MinuteBudget;
use notification_log::NotificationLog;
use std::sync::Arc;

/// The memory of all alerts of a tenant.
const MAX_ALERT_BYTES: usize = 16 << 20;

#[derive(Default)]
pub struct DispatchState {
    alerts: AlertStore,
    log: NotificationLog,
    gates: IntegrationGates,
    budget: MinuteBudget,
    /// The time of the last plan or post.
    active_at: i64,
    revision: StateRevision,
    /// That of the configuration by which all alerts are routed.
    config_digest: Option<u64>,
    /// That of the active silences with which the cost of all alerts was checked.
    silences_digest: Option<u64>,
    /// When to route all alerts again, because some lacked room in the log or may not be posted again.
    reroute_at: Option<i64>,
    /// When the budget or a gate lets the next queued entry go.
    unblocked_at: Option<i64>,
    /// Until then, members without an alert are kept.
    unsaved_until: i64,
}

/// Counts the changes that must be saved. Posting a firing alert again is none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StateRevision {
    /// Alerts that were posted as new or as resolved. Their senders wait for the save.
    pub posts: u64,
    /// Deliveries and removals. If these are lost, a notification is repeated.
    pub log: u64,
}

impl DispatchState {
    pub fn revision(&self) -> StateRevision {
        self.revision
    }

    pub fn is_empty(&self) -> bool {
        self.alerts.len() == 0 && self.log.len() == 0
    }

    pub fn firing_alerts(&self, now: i64) -> impl Iterator<Item = &Arc<TrackedAlert>> {
        self.alerts.iter().map(|(_, alert)| alert).filter(move |alert| alert.posted.is_firing(now))
    }

    /// Without this call, the state has gates of its own.
    pub fn share_gates(&mut self, gates: IntegrationGates) {
        self.gates = gates;
    }

    /// Without this call, there is no limit.
    pub fn limit_attempts(&mut self, max_per_minute: usize) {
        self.budget.limit = max_per_minute;
    }

    /// Call this after a time in which senders could not post. Alerts that were firing get their whole lifetime again,
    /// so that a failover resolves nothing.
    pub fn resume(&mut self, now: i64) {
        self.follow_clock(now);
        self.alerts.renew_firing(now);
    }

    /// Removes a member from an entry, and its alert if nothing else needs it.
    fn release(&mut self, key: u64, fingerprint: u64) {
        self.log.leave(key, fingerprint);
        self.revision.log += 1;
        self.remove_if_over(fingerprint);
    }

    /// A resolved alert stays until its receivers know.
    fn remove_if_over(&mut self, fingerprint: u64) {
        if self.alerts.has_ended(fingerprint) && !self.log.has_member(fingerprint) {
            self.alerts.remove(fingerprint);
            self.revision.log += 1;
        }
    }

    /// Removes an alert, whatever its receivers know.
    fn forget(&mut self, fingerprint: u64) {
        for key in self.log.keys_of(fingerprint) {
            self.log.leave(key, fingerprint);
        }
        self.alerts.remove(fingerprint);
        self.revision.log += 1;
    }

    /// Ends the alerts whose time is over, and forgets those that have been resolved for longer than `retention_ms`.
    fn expire_alerts(&mut self, retention_ms: i64, now: i64) {
        self.follow_clock(now);
        while let Some(fingerprint) = self.alerts.end_next(now) {
            self.remove_if_over(fingerprint);
        }
        while let Some((_, fingerprint)) = self.alerts.oldest_ended().filter(|(since, _)| *since < now - retention_ms) {
            self.forget(fingerprint);
        }
    }
}

#[cfg(test)]
mod tests;
