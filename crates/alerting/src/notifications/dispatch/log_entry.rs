//! What one integration knows of one group of alerts.

use super::alert_store::AlertStore;
use crate::notifications::planned::{AlertsByFingerprint, DestinationHash, IntegrationId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Default, Serialize, Deserialize)]
pub struct NotificationLogEntry {
    /// The next time to compare the group with what the receiver knows.
    pub due_at: i64,
    pub notified_at: i64,
    /// The members that were firing in the last notification.
    pub notified: BTreeSet<u64>,
    /// The alerts of the group that fire, or whose end is not handled yet.
    pub members: BTreeSet<u64>,
    /// Whether a notification became due and is not confirmed. The end of its alerts is then reported in its place.
    pub is_owed: bool,
    /// Of attempts in a row.
    #[serde(skip)]
    pub failures: u32,
    /// `None` until an alert is routed here. Such an entry is not scheduled.
    #[serde(skip)]
    pub target: Option<LogEntryTarget>,
}

/// What an entry takes from the configuration. Routes with equal matchers can share an entry, which then has the
/// shortest of their intervals.
#[derive(Clone)]
pub struct LogEntryTarget {
    pub integration: IntegrationId,
    pub group_interval_ms: i64,
    pub repeat_interval_ms: i64,
}

/// First attempts go before retries, and have their own backoff. Messages that always fail then do not hold up others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SendLane {
    First,
    Retry,
}

impl NotificationLogEntry {
    pub fn lane(&self) -> SendLane {
        if self.failures == 0 { SendLane::First } else { SendLane::Retry }
    }

    pub fn set_destination(&mut self, destination: Option<DestinationHash>) {
        if let Some(target) = &mut self.target {
            target.integration.destination = destination;
        }
    }

    /// Whether there is no news, whatever is muted.
    pub fn is_up_to_date(&self, alerts: &AlertStore, repeat_interval_ms: i64, now: i64) -> bool {
        let is_firing = |member: &u64| alerts.get(*member).is_none_or(|alert| alert.tracked.posted.is_firing(now));
        now - self.notified_at < repeat_interval_ms
            && self.members == self.notified
            && self.members.iter().all(is_firing)
    }

    /// Returns why the receiver must be notified of these members, if it must.
    pub fn find_reason(
        &self,
        firing: &AlertsByFingerprint,
        resolved: &AlertsByFingerprint,
        repeat_interval_ms: i64,
        now: i64,
    ) -> Option<&'static str> {
        if firing.keys().any(|fingerprint| !self.notified.contains(fingerprint)) {
            Some(if self.notified_at == 0 { "first notification" } else { "new alerts added" })
        } else if !resolved.is_empty() && (!self.notified.is_empty() || self.is_owed) {
            Some(if firing.is_empty() { "all alerts resolved" } else { "some alerts resolved" })
        } else {
            (!firing.is_empty() && now - self.notified_at >= repeat_interval_ms).then_some("repeat interval elapsed")
        }
    }

    pub fn size_bytes(&self, alerts: &AlertStore) -> usize {
        self.members.iter().filter_map(|member| alerts.get(*member)).map(|alert| alert.size_bytes).sum()
    }
}
