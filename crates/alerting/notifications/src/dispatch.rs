//! The alerts and the notification log of one tenant. Times are Unix milliseconds.
//!
//! Each group of alerts has a log entry for each integration of its receiver, so a failing integration neither delays
//! nor repeats the others. An entry changes only after its notification was delivered: a state that is saved at any
//! moment and restored elsewhere misses nothing.

mod log_keys;

use crate::alert::{LabelMap, PostedAlert, TrackedAlert};
use crate::config::NotificationConfig;
use crate::match_cost::MatchCost;
use crate::planned::{AlertsByFingerprint, PlannedNotification};
use crate::route::AlertRoute;
use crate::silence::Silence;
use base64::prelude::{BASE64_STANDARD, Engine};
use log_keys::LogKeyFinder;
use serde::{Deserialize, Serialize};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

/// The memory of all alerts of a tenant.
const MAX_ALERT_BYTES: usize = 16 << 20;
/// Routes with `continue` and integrations multiply the entries that an alert needs.
const MAX_LOG_ENTRIES: usize = 20_000;
/// The members of all entries. Alerts share them equally, but each can be in `MIN_ENTRIES_PER_ALERT`.
const MAX_LOG_MEMBERS: usize = 200_000;
/// A receiver has at most this many integrations.
const MIN_ENTRIES_PER_ALERT: usize = 40;
/// The alerts in notifications that are on their way. Each notification has its own copies.
const MAX_SENDING_BYTES: usize = 2 * MAX_ALERT_BYTES;
const MAX_RETRY_DELAY_MS: i64 = 60_000;
/// How long the log remembers an alert that did not fit into a saved state and has not been posted again.
const UNSAVED_ALERT_RETENTION_MS: i64 = 15 * 60_000;
/// How long a resolved alert waits for a receiver that fails, normally and when firing alerts need its room.
const RESOLVED_RETENTION_MS: i64 = 24 * 3_600_000;
const CROWDED_RESOLVED_RETENTION_MS: i64 = 10 * 60_000;
/// A receiver that hangs must leave connections for others.
const MAX_SENDS_PER_INTEGRATION: usize = 4;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct DispatchState {
    /// By fingerprint. Resolved alerts stay until their receivers know.
    alerts: BTreeMap<u64, Arc<TrackedAlert>>,
    /// By the hash of group, receiver and integration.
    log: BTreeMap<u64, NotificationLogEntry>,
    /// The time of the last plan or post.
    active_at: i64,
    /// Counts the changes that must be saved. Posting a firing alert again is none.
    #[serde(skip)]
    revision: u64,
    /// Until then, members without an alert are kept.
    #[serde(skip)]
    unsaved_until: i64,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct NotificationLogEntry {
    /// The next time to compare the group with what the receiver knows.
    due_at: i64,
    notified_at: i64,
    /// The alerts that were firing in the last notification.
    notified: BTreeSet<u64>,
    /// The alerts of the group that fire, or whose end is not handled yet.
    members: BTreeSet<u64>,
    /// Whether a notification became due and is not confirmed. The end of its alerts is then reported in its place.
    is_owed: bool,
    #[serde(skip)]
    failures: u32,
    /// The size of the alerts in the notification that is on its way.
    #[serde(skip)]
    sending_bytes: Option<usize>,
}

/// The alerts that the configuration assigns to a log entry.
struct RoutedGroup<'c> {
    route: &'c AlertRoute,
    integration: usize,
    alerts: AlertsByFingerprint,
}

impl RoutedGroup<'_> {
    fn size_bytes(&self) -> usize {
        self.alerts.values().map(|alert| alert.posted.size_bytes()).sum()
    }
}

impl DispatchState {
    pub fn revision(&self) -> u64 {
        self.revision
    }

    pub fn is_empty(&self) -> bool {
        self.alerts.is_empty() && self.log.is_empty()
    }

    pub fn firing_alerts(&self, now: i64) -> impl Iterator<Item = &Arc<TrackedAlert>> {
        self.alerts.values().filter(move |alert| alert.posted.is_firing(now))
    }

    /// Adds or updates alerts. Returns how many were refused for lack of room.
    pub fn post(
        &mut self,
        alerts: Vec<PostedAlert>,
        config: &NotificationConfig,
        max_alerts: usize,
        now: i64,
    ) -> usize {
        if self.alerts.len() + alerts.len() > max_alerts || self.alert_bytes() > MAX_ALERT_BYTES / 2 {
            self.forget_resolved(now - CROWDED_RESOLVED_RETENTION_MS);
        }
        let mut bytes = self.alert_bytes();
        let members: BTreeSet<u64> = self.log.values().flat_map(|entry| &entry.members).copied().collect();
        let mut refused = 0;
        for mut posted in alerts.into_iter().map(|alert| with_defaults(alert, config, now)) {
            let fingerprint = posted.fingerprint();
            let known = self.alerts.get(&fingerprint).map(|alert| &alert.posted);
            // Senders repeat resolved alerts for a while.
            if !posted.is_firing(now)
                && known.map_or(!members.contains(&fingerprint), |known| posted.ends_at < known.starts_at)
            {
                continue;
            }
            let grown = bytes + posted.size_bytes() - known.map_or(0, PostedAlert::size_bytes);
            match known {
                None if self.alerts.len() >= max_alerts || grown > MAX_ALERT_BYTES => {
                    refused += 1;
                    continue;
                }
                Some(known) if grown > MAX_ALERT_BYTES => {
                    posted = PostedAlert { ends_at: posted.ends_at, ..known.clone() }
                }
                _ => bytes = grown,
            }
            if let Some(known) = known.filter(|known| posted.starts_at < known.ends_at) {
                posted.starts_at = posted.starts_at.min(known.starts_at);
            }
            self.revision += u64::from(known.is_none_or(|known| known.is_firing(now) != posted.is_firing(now)));
            self.alerts.insert(fingerprint, Arc::new(TrackedAlert { posted, updated_at: now }));
        }
        self.active_at = now;
        refused
    }

    /// Returns up to `max_count` notifications that are due, the longest waiting first, and retries last. Drops alerts
    /// that a new configuration or silence has made too costly.
    pub fn plan(
        &mut self,
        config: &NotificationConfig,
        silences: &[Silence],
        max_count: usize,
        now: i64,
    ) -> Vec<PlannedNotification> {
        self.active_at = now;
        self.forget_resolved(now - RESOLVED_RETENTION_MS);
        let cost = MatchCost::new(config, silences, now);
        self.alerts.retain(|_, alert| cost.check(&alert.posted.labels).is_ok());
        let groups = self.route_alerts(config, now);
        let planned = self.plan_due(&groups, config, silences, max_count, now);
        self.remove_ended(&groups, now);
        planned
    }

    fn plan_due(
        &mut self,
        groups: &BTreeMap<u64, RoutedGroup<'_>>,
        config: &NotificationConfig,
        silences: &[Silence],
        max_count: usize,
        now: i64,
    ) -> Vec<PlannedNotification> {
        let muted = LazyCell::new(|| find_muted(&self.alerts, config, silences, now));
        let mut sending_bytes: usize = self.log.values().filter_map(|entry| entry.sending_bytes).sum();
        let mut due: Vec<_> = self.log.iter_mut().filter(|(_, entry)| entry.due_at <= now).collect();
        due.sort_by_key(|(_, entry)| (!entry.is_sending(), entry.failures > 0, entry.due_at));
        let mut planned = Vec::new();
        let mut sends = BTreeMap::<_, usize>::new();
        for (key, entry, group) in due.into_iter().filter_map(|(key, entry)| Some((*key, entry, groups.get(key)?))) {
            let sends = sends.entry((&group.route.receiver, group.integration)).or_default();
            if !entry.is_sending()
                && let Some(news) = entry.find_news(group, config, &muted, now)
                && planned.len() < max_count
                && *sends < MAX_SENDS_PER_INTEGRATION
                && let bytes = group.size_bytes()
                && (sending_bytes == 0 || sending_bytes + bytes <= MAX_SENDING_BYTES)
            {
                sending_bytes += bytes;
                entry.sending_bytes = Some(bytes);
                planned.push(entry.notification(key, group, config, news, now));
            }
            *sends += usize::from(entry.is_sending());
        }
        planned
    }

    /// The time at which `plan` has work if nothing is posted and no notification finishes.
    pub fn next_due(&self) -> Option<i64> {
        let entries = self.log.values().filter(|entry| !entry.is_sending()).map(|entry| entry.due_at);
        entries
            .chain(self.alerts.values().map(|alert| alert.posted.ends_at))
            .filter(|time| *time > self.active_at)
            .min()
    }

    pub fn finish(&mut self, notification: &PlannedNotification, is_delivered: bool, now: i64) {
        let Some(entry) = self.log.get_mut(&notification.entry) else { return };
        entry.sending_bytes = None;
        if !is_delivered {
            entry.due_at = now + (1000 << entry.failures.min(10)).min(MAX_RETRY_DELAY_MS);
            self.revision += u64::from(entry.failures == 0);
            entry.failures += 1;
            return;
        }
        (entry.notified_at, entry.due_at, entry.failures) = (notification.planned_at, notification.next_due_at, 0);
        entry.is_owed = false;
        entry.notified.retain(|fingerprint| !self.alerts.contains_key(fingerprint));
        entry.notified.extend(notification.firing.keys());
        entry.members.retain(|fingerprint| !notification.resolved.contains_key(fingerprint));
        self.revision += 1;
    }

    /// Call this after a time in which senders could not post. Alerts that were firing get their whole lifetime again,
    /// so that a failover resolves nothing.
    pub fn resume(&mut self, now: i64) {
        for alert in self.alerts.values_mut().filter(|alert| alert.posted.is_firing(self.active_at)).map(Arc::make_mut)
        {
            alert.posted.ends_at += (now - alert.updated_at).max(0);
            alert.updated_at = now;
        }
        self.active_at = now;
    }

    /// Encodes the state as compressed JSON. If that exceeds `max_bytes`, the alerts are left out: their senders post
    /// them again, and the log alone prevents repeated notifications.
    pub fn encode(&self, max_bytes: usize) -> String {
        let json = serde_json::to_vec(self).unwrap_or_default();
        let text = BASE64_STANDARD.encode(zstd::encode_all(&*json, 1).unwrap_or_default());
        if text.len() <= max_bytes {
            text
        } else {
            DispatchState { alerts: BTreeMap::new(), ..self.clone() }.encode(usize::MAX)
        }
    }

    pub fn decode(text: &str, now: i64) -> Option<DispatchState> {
        let json = zstd::decode_all(&*BASE64_STANDARD.decode(text).ok()?).ok()?;
        let mut state: DispatchState = serde_json::from_slice(&json).ok()?;
        state.unsaved_until = now + UNSAVED_ALERT_RETENTION_MS;
        state.resume(now);
        Some(state)
    }

    fn alert_bytes(&self) -> usize {
        self.alerts.values().map(|alert| alert.posted.size_bytes()).sum()
    }

    fn forget_resolved(&mut self, before: i64) {
        self.alerts.retain(|_, alert| alert.posted.ends_at >= before);
    }

    /// Makes firing alerts members of their groups, and returns the members of each log entry.
    fn route_alerts<'c>(&mut self, config: &'c NotificationConfig, now: i64) -> BTreeMap<u64, RoutedGroup<'c>> {
        let mut groups = BTreeMap::new();
        let mut keys = LogKeyFinder::new(config);
        let max_entries = (MAX_LOG_MEMBERS / self.alerts.len().max(1)).max(MIN_ENTRIES_PER_ALERT);
        for (fingerprint, alert) in &self.alerts {
            for (key, route, integration) in keys.find(&alert.posted.labels, max_entries) {
                if alert.posted.is_firing(now) && (self.log.len() < MAX_LOG_ENTRIES || self.log.contains_key(&key)) {
                    let has_waited = alert.posted.starts_at + route.group_wait_ms < now;
                    let due_at = if has_waited { now } else { now + route.group_wait_ms };
                    self.log
                        .entry(key)
                        .or_insert(NotificationLogEntry { due_at, ..Default::default() })
                        .members
                        .insert(*fingerprint);
                }
                if self.log.get(&key).is_some_and(|entry| entry.members.contains(fingerprint)) {
                    let group =
                        groups.entry(key).or_insert(RoutedGroup { route, integration, alerts: BTreeMap::new() });
                    group.alerts.insert(*fingerprint, alert.clone());
                }
            }
        }
        groups
    }

    /// Removes members that a new configuration routes elsewhere, entries without members, and alerts that are over.
    fn remove_ended(&mut self, groups: &BTreeMap<u64, RoutedGroup<'_>>, now: i64) {
        let count = self.log.len() + self.alerts.len();
        let awaits_alerts = now < self.unsaved_until;
        self.log.retain(|key, entry| {
            let is_routed = |member: &u64| groups.get(key).is_some_and(|group| group.alerts.contains_key(member));
            entry.members.retain(|member| is_routed(member) || (awaits_alerts && !self.alerts.contains_key(member)));
            entry.notified.retain(|fingerprint| entry.members.contains(fingerprint));
            !entry.members.is_empty()
        });
        let members: BTreeSet<&u64> = self.log.values().flat_map(|entry| &entry.members).collect();
        self.alerts.retain(|fingerprint, alert| alert.posted.is_firing(now) || members.contains(fingerprint));
        self.revision += u64::from(self.log.len() + self.alerts.len() != count);
    }
}

impl NotificationLogEntry {
    fn is_sending(&self) -> bool {
        self.sending_bytes.is_some()
    }

    /// Returns the firing and the resolved alerts if the receiver lacks news or a repetition is due. Otherwise waits for
    /// the next interval.
    fn find_news(
        &mut self,
        group: &RoutedGroup<'_>,
        config: &NotificationConfig,
        muted: &BTreeSet<u64>,
        now: i64,
    ) -> Option<[AlertsByFingerprint; 2]> {
        let route = group.route;
        let integration = &config.integrations(&route.receiver)[group.integration];
        let mut firing = BTreeMap::new();
        let mut resolved = BTreeMap::new();
        for (fingerprint, alert) in &group.alerts {
            match (alert.posted.is_firing(now), muted.contains(fingerprint)) {
                (true, false) => drop(firing.insert(*fingerprint, alert.clone())),
                (true, true) => {}
                (false, false) if integration.sends_resolved() => drop(resolved.insert(*fingerprint, alert.clone())),
                (false, _) => drop(self.members.remove(fingerprint)),
            }
        }
        let is_repeated = !firing.is_empty() && now - self.notified_at >= route.repeat_interval_ms;
        let has_new = firing.keys().any(|fingerprint| !self.notified.contains(fingerprint));
        let has_ended = !resolved.is_empty() && (!self.notified.is_empty() || self.is_owed);
        self.is_owed = is_repeated || has_new || has_ended;
        if !self.is_owed {
            self.members.retain(|fingerprint| !resolved.contains_key(fingerprint));
        }
        // Members that were not saved may still fire, and their incident must stay open.
        if !self.is_owed || (firing.is_empty() && self.members.iter().any(|member| !group.alerts.contains_key(member)))
        {
            self.due_at = now + route.group_interval_ms;
            return None;
        }
        Some([firing, resolved])
    }

    fn notification(
        &self,
        key: u64,
        group: &RoutedGroup<'_>,
        config: &NotificationConfig,
        [firing, resolved]: [AlertsByFingerprint; 2],
        now: i64,
    ) -> PlannedNotification {
        let route = group.route;
        let no_labels = LabelMap::new();
        let labels = group.alerts.values().next().map_or(&no_labels, |alert| &alert.posted.labels);
        let group_labels = route.group_labels(labels).into_iter().map(|(name, value)| (name.into(), value.into()));
        let starts = [&firing, &resolved]
            .map(|alerts| Vec::from_iter(alerts.iter().map(|(id, alert)| (id, alert.posted.starts_at))));
        PlannedNotification {
            receiver: route.receiver.clone(),
            kind: config.integrations(&route.receiver)[group.integration].kind(),
            integration: group.integration,
            id: xxh3_64(format!("{key} {} {starts:?}", self.notified_at).as_bytes()),
            group_key: route.group_key(labels),
            group_labels: group_labels.collect(),
            firing,
            resolved,
            entry: key,
            planned_at: now,
            next_due_at: now + route.group_interval_ms,
        }
    }
}

/// Returns the fingerprints of the alerts that are inhibited or silenced.
fn find_muted(
    alerts: &AlertsByFingerprint,
    config: &NotificationConfig,
    silences: &[Silence],
    now: i64,
) -> BTreeSet<u64> {
    let posted: Vec<_> = alerts.values().map(|alert| &alert.posted).collect();
    let is_silenced = |alert: &TrackedAlert| silences.iter().any(|silence| silence.mutes(&alert.posted.labels, now));
    let inhibited = alerts.iter().zip(config.find_inhibitors(&posted, now));
    let muted = inhibited.filter(|((_, alert), source)| source.is_some() || is_silenced(alert));
    muted.map(|((fingerprint, _), _)| *fingerprint).collect()
}

fn with_defaults(mut alert: PostedAlert, config: &NotificationConfig, now: i64) -> PostedAlert {
    alert.labels.retain(|_, value| !value.is_empty());
    if alert.ends_at == 0 {
        alert.ends_at = now + config.resolve_timeout_ms;
    }
    if alert.starts_at == 0 {
        alert.starts_at = now.min(alert.ends_at);
    }
    alert
}

#[cfg(test)]
mod tests;
