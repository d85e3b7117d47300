//! Where each log entry is: waiting for its due time, in the queue of its integration, or being sent.

use super::gates::GateTicket;
use super::log_entry::{NotificationLogEntry, SendLane};
use crate::notifications::planned::IntegrationId;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// After this many first attempts have failed in a row, further ones count as retries.
const MAX_FIRST_FAILURES: u32 = 3;
/// How long a failure is shown when nothing is left to send, and nothing has been delivered since.
const FAILURE_RETENTION_MS: i64 = 3_600_000;

/// Due times and keys of entries.
type EntriesByTime = BTreeSet<(i64, u64)>;

#[derive(Default)]
pub struct SendSchedule {
    timers: EntriesByTime,
    pub queues: BTreeMap<IntegrationId, IntegrationQueue>,
    /// By the key of the entry, which may have been removed since.
    pub sending: HashMap<u64, SendAttempt>,
}

/// The entries of one integration that have news, and its failures.
#[derive(Default)]
pub struct IntegrationQueue {
    /// By lane.
    waiting: [EntriesByTime; 2],
    pub first_failures: u32,
    /// The reasons of the entries whose last attempt has failed, as the tenant may see them.
    pub failing: BTreeMap<u64, Arc<str>>,
    /// The reason to show, and its time.
    pub last_failure: Option<(Arc<str>, i64)>,
}

pub struct SendAttempt {
    pub ticket: GateTicket,
    /// The size of the alerts in the notification.
    pub size_bytes: usize,
}

impl SendSchedule {
    /// Remove an entry before its due time, its failures or its target change.
    pub fn add(&mut self, key: u64, entry: &NotificationLogEntry) {
        if entry.target.is_some() && !self.sending.contains_key(&key) {
            self.timers.insert((entry.due_at, key));
        }
    }

    pub fn remove(&mut self, key: u64, entry: &NotificationLogEntry) {
        self.timers.remove(&(entry.due_at, key));
        if let Some(queue) = self.queue_of(entry) {
            queue.waiting[entry.lane() as usize].remove(&(entry.due_at, key));
        }
    }

    /// Call this when the entry no longer has anything to send.
    pub fn clear_failure(&mut self, key: u64, entry: &NotificationLogEntry) {
        if let Some(queue) = self.queue_of(entry) {
            queue.failing.remove(&key);
        }
    }

    /// Keeps only the attempts that are on their way.
    pub fn clear(&mut self) {
        self.timers.clear();
        self.queues.clear();
    }

    /// Templates can choose ever new destinations.
    pub fn remove_idle_destinations(&mut self, now: i64) {
        self.queues.retain(|integration, queue| {
            integration.destination.is_none() || queue.heads().next().is_some() || queue.shown_failure(now).is_some()
        });
    }

    pub fn next_due(&self) -> Option<i64> {
        self.timers.first().map(|(due_at, _)| *due_at)
    }

    pub fn pop_due(&mut self, now: i64) -> Option<u64> {
        self.next_due().filter(|due_at| *due_at <= now)?;
        self.timers.pop_first().map(|(_, key)| key)
    }

    pub fn enqueue(&mut self, key: u64, entry: &NotificationLogEntry) {
        if let Some(target) = &entry.target {
            let queue = self.queues.entry(target.integration.clone()).or_default();
            queue.waiting[entry.lane() as usize].insert((entry.due_at, key));
        }
    }

    /// Returns the integrations with waiting entries: the one that has waited longest first, and retries last.
    pub fn waiting_integrations(&self) -> Vec<IntegrationId> {
        let rank = |queue: &IntegrationQueue| {
            let (lane, (due_at, _)) = queue.heads().next()?;
            Some((queue.effective_lane(lane) == SendLane::Retry, due_at))
        };
        let ranked = self.queues.iter().filter_map(|(integration, queue)| Some((rank(queue)?, integration)));
        let mut ranked = Vec::from_iter(ranked);
        ranked.sort();
        ranked.into_iter().map(|(_, integration)| integration.clone()).collect()
    }

    fn queue_of(&mut self, entry: &NotificationLogEntry) -> Option<&mut IntegrationQueue> {
        self.queues.get_mut(&entry.target.as_ref()?.integration)
    }
}

impl IntegrationQueue {
    pub fn shown_failure(&self, now: i64) -> Option<&str> {
        let (reason, failed_at) = self.last_failure.as_ref()?;
        (!self.failing.is_empty() || now - failed_at < FAILURE_RETENTION_MS).then_some(&**reason)
    }

    /// The due time and key of the entry that has waited longest in a lane.
    pub fn head(&self, lane: SendLane) -> Option<(i64, u64)> {
        self.waiting[lane as usize].first().copied()
    }

    /// The key of the entry to send next. While first attempts fail, the newest entry probes the service: the older
    /// ones may fail for their content, and it would otherwise wait for a probe of each.
    pub fn next_key(&self, lane: SendLane) -> Option<u64> {
        let waiting = &self.waiting[lane as usize];
        let next = if self.effective_lane(lane) == lane { waiting.first() } else { waiting.last() };
        next.map(|(_, key)| *key)
    }

    pub fn heads(&self) -> impl Iterator<Item = (SendLane, (i64, u64))> {
        [SendLane::First, SendLane::Retry].into_iter().filter_map(|lane| Some((lane, self.head(lane)?)))
    }

    /// The lane whose limits apply to the entries of `lane`. A tenant whose messages all fail must not hold up the first
    /// attempts of other tenants at an integration of the operator.
    pub fn effective_lane(&self, lane: SendLane) -> SendLane {
        if self.first_failures < MAX_FIRST_FAILURES { lane } else { SendLane::Retry }
    }
}
