//! The alerts of a tenant, by fingerprint and by their end.

use super::inhibition_index::InhibitionIndex;
use super::segmented_map::SegmentedMap;
use crate::notifications::alert::TrackedAlert;
use crate::notifications::config::NotificationConfig;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Default)]
pub struct AlertStore {
    pub by_fingerprint: SegmentedMap<StoredAlert, 64>,
    /// Each alert is in one of these two sets: by its end while it fires, and then by `StoredAlert::ended_since`.
    firing: BTreeSet<(i64, u64)>,
    ended: BTreeSet<(i64, u64)>,
    size_bytes: usize,
    /// Of the alerts in `firing`.
    pub inhibition: InhibitionIndex,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct StoredAlert {
    #[serde(flatten)]
    pub tracked: Arc<TrackedAlert>,
    /// Whether the end is the sender's, rather than that of `resolve_timeout`.
    #[serde(default)]
    pub has_own_end: bool,
    #[serde(skip)]
    pub size_bytes: usize,
}

impl StoredAlert {
    pub fn new(tracked: Arc<TrackedAlert>, has_own_end: bool) -> StoredAlert {
        StoredAlert { size_bytes: tracked.posted.size_bytes(), tracked, has_own_end }
    }

    fn ends_at(&self) -> i64 {
        self.tracked.posted.ends_at
    }

    /// A sender can give an end that lies far in the past.
    fn ended_since(&self) -> i64 {
        self.ends_at().max(self.tracked.updated_at)
    }
}

impl AlertStore {
    pub fn len(&self) -> usize {
        self.by_fingerprint.len()
    }

    pub fn size_bytes(&self) -> usize {
        self.size_bytes
    }

    pub fn get(&self, fingerprint: u64) -> Option<&StoredAlert> {
        self.by_fingerprint.get(fingerprint)
    }

    pub fn iter(&self) -> impl Iterator<Item = (u64, &Arc<TrackedAlert>)> {
        self.by_fingerprint.iter().map(|(fingerprint, alert)| (fingerprint, &alert.tracked))
    }

    pub fn has_ended(&self, fingerprint: u64) -> bool {
        self.get(fingerprint).is_some_and(|alert| self.ended.contains(&(alert.ended_since(), fingerprint)))
    }

    /// The earliest end of a firing alert.
    pub fn next_end(&self) -> Option<i64> {
        self.firing.first().map(|(ends_at, _)| *ends_at)
    }

    /// Returns the time since which it has been resolved, and its fingerprint.
    pub fn oldest_ended(&self) -> Option<(i64, u64)> {
        self.ended.first().copied()
    }

    /// Adds or replaces an alert. Returns whether it is new, has ended, or fires again.
    pub fn insert(&mut self, fingerprint: u64, alert: StoredAlert, now: i64) -> bool {
        let is_firing = alert.tracked.posted.is_firing(now);
        let replaced = self.by_fingerprint.insert(fingerprint, alert.clone());
        let was_firing = replaced.map(|replaced| self.unlist(fingerprint, &replaced));
        self.size_bytes += alert.size_bytes;
        if is_firing {
            self.firing.insert((alert.ends_at(), fingerprint));
        } else {
            self.ended.insert((alert.ended_since(), fingerprint));
        }
        match (was_firing, is_firing) {
            (None | Some(false), true) => self.inhibition.add(fingerprint),
            (Some(true), false) => self.inhibition.remove(fingerprint),
            _ => {}
        }
        was_firing != Some(is_firing)
    }

    pub fn remove(&mut self, fingerprint: u64) {
        if let Some(alert) = self.by_fingerprint.remove(fingerprint) {
            self.unlist(fingerprint, &alert);
            self.inhibition.remove(fingerprint);
        }
    }

    /// Returns whether the alert was firing.
    fn unlist(&mut self, fingerprint: u64, alert: &StoredAlert) -> bool {
        self.size_bytes -= alert.size_bytes;
        self.ended.remove(&(alert.ended_since(), fingerprint));
        self.firing.remove(&(alert.ends_at(), fingerprint))
    }

    /// Ends one alert whose time is over, and returns its fingerprint.
    pub fn end_next(&mut self, now: i64) -> Option<u64> {
        self.next_end().filter(|ends_at| *ends_at <= now)?;
        let (_, fingerprint) = self.firing.pop_first()?;
        self.ended.insert((self.get(fingerprint)?.ended_since(), fingerprint));
        self.inhibition.remove(fingerprint);
        Some(fingerprint)
    }

    /// Treats all alerts that have not been ended as if they were posted again.
    pub fn renew_firing(&mut self, now: i64) {
        for (_, fingerprint) in std::mem::take(&mut self.firing) {
            let Some(alert) = self.by_fingerprint.get_mut(fingerprint) else { continue };
            let tracked = Arc::make_mut(&mut alert.tracked);
            tracked.posted.ends_at += (now - tracked.updated_at).max(0);
            tracked.updated_at = now;
            self.firing.insert((alert.ends_at(), fingerprint));
        }
    }

    /// Call this when the configuration has changed.
    pub fn reset_inhibition(&mut self) {
        self.inhibition = InhibitionIndex::default();
        self.firing.iter().for_each(|(_, fingerprint)| self.inhibition.add(*fingerprint));
    }

    pub fn update_inhibition(&mut self, config: &NotificationConfig) {
        let labels_of = |fingerprint| Some(&self.by_fingerprint.get(fingerprint)?.tracked.posted.labels);
        self.inhibition.update(config, labels_of);
    }
}
