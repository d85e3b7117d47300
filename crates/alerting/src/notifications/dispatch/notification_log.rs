//! The log entries of a tenant, with their members and their schedule.

use super::log_entry::{LogEntryTarget, NotificationLogEntry};
use super::schedule::SendSchedule;
use super::segmented_map::SegmentedMap;
use crate::notifications::planned::IntegrationId;
use crate::notifications::route::AlertRoute;
use std::collections::BTreeSet;

#[derive(Default)]
pub struct NotificationLog {
    /// By the hash of group, receiver and integration. Each has at least one member.
    pub entries: SegmentedMap<NotificationLogEntry, 16>,
    /// The fingerprint of each member of each entry, and the key of that entry.
    memberships: BTreeSet<(u64, u64)>,
    pub schedule: SendSchedule,
}

impl NotificationLog {
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn membership_count(&self) -> usize {
        self.memberships.len()
    }

    pub fn members(&self) -> impl Iterator<Item = u64> {
        self.memberships.iter().map(|(fingerprint, _)| *fingerprint)
    }

    pub fn has_member(&self, fingerprint: u64) -> bool {
        self.memberships.range((fingerprint, 0)..=(fingerprint, u64::MAX)).next().is_some()
    }

    /// Returns the keys of the entries that have this member, sorted.
    pub fn keys_of(&self, fingerprint: u64) -> Vec<u64> {
        self.memberships.range((fingerprint, 0)..=(fingerprint, u64::MAX)).map(|(_, key)| *key).collect()
    }

    /// Adds an entry that has no target yet.
    pub fn insert(&mut self, key: u64, entry: NotificationLogEntry) {
        self.memberships.extend(entry.members.iter().map(|fingerprint| (*fingerprint, key)));
        self.entries.insert(key, entry);
    }

    /// Makes an alert a member of an existing entry, to which `route` has led it.
    pub fn join(&mut self, key: u64, fingerprint: u64, route: &AlertRoute, position: usize) {
        let Some(entry) = self.entries.get_mut(key) else { return };
        entry.members.insert(fingerprint);
        self.memberships.insert((fingerprint, key));
        if let Some(target) = &mut entry.target {
            target.group_interval_ms = target.group_interval_ms.min(route.group_interval_ms);
            target.repeat_interval_ms = target.repeat_interval_ms.min(route.repeat_interval_ms);
            return;
        }
        entry.target = Some(LogEntryTarget {
            integration: IntegrationId { receiver: route.receiver.clone(), position, destination: None },
            group_interval_ms: route.group_interval_ms,
            repeat_interval_ms: route.repeat_interval_ms,
        });
        self.schedule.add(key, entry);
    }

    /// An entry is removed with its last member.
    pub fn leave(&mut self, key: u64, fingerprint: u64) {
        let Some(entry) = self.entries.get_mut(key) else { return };
        entry.members.remove(&fingerprint);
        entry.notified.remove(&fingerprint);
        self.memberships.remove(&(fingerprint, key));
        if entry.members.is_empty() {
            self.schedule.remove(key, entry);
            self.schedule.clear_failure(key, entry);
            self.entries.remove(key);
        }
    }

    /// Lets an entry wait for its next group interval.
    pub fn wait_for_interval(&mut self, key: u64, is_owed: bool, now: i64) {
        self.reschedule(key, |entry| {
            entry.due_at = now + entry.target.as_ref().map_or(0, |target| target.group_interval_ms);
            entry.is_owed = is_owed;
            entry.failures = 0;
        });
    }

    /// Changes an entry, and lets it wait for its due time.
    pub fn reschedule(&mut self, key: u64, change: impl FnOnce(&mut NotificationLogEntry)) {
        let Some(entry) = self.entries.get_mut(key) else { return };
        self.schedule.remove(key, entry);
        change(entry);
        if entry.failures == 0 {
            self.schedule.clear_failure(key, entry);
            entry.set_destination(None);
        }
        self.schedule.add(key, entry);
    }

    /// Prepares for a new configuration, which may have mended the receivers that fail.
    pub fn clear_targets(&mut self, now: i64) {
        self.schedule.clear();
        for key in Vec::from_iter(self.entries.iter().map(|(key, _)| key)) {
            let Some(entry) = self.entries.get_mut(key) else { continue };
            entry.target = None;
            if std::mem::take(&mut entry.failures) > 0 {
                entry.due_at = now;
            }
        }
    }
}
