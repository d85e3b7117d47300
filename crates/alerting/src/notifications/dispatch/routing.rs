//! Makes alerts members of the log entries to which the configuration routes them.

use super::DispatchState;
use super::log_entry::NotificationLogEntry;
use super::log_keys::LogKeyFinder;
use crate::notifications::config::NotificationConfig;
use crate::notifications::match_cost::MatchCost;
use crate::notifications::silence::{Silence, SilenceState};
use std::hash::{DefaultHasher, Hash, Hasher};

/// Routes with `continue` and integrations multiply the entries that an alert needs.
const MAX_LOG_ENTRIES: usize = 20_000;
/// The members of all entries. Alerts share them equally, but each can be in `MIN_ENTRIES_PER_ALERT`.
pub const MAX_LOG_MEMBERS: usize = 200_000;
const MIN_ENTRIES_PER_ALERT: usize = 40;
/// How often alerts that lacked room in the log are tried again.
const REROUTE_INTERVAL_MS: i64 = 60_000;

impl DispatchState {
    /// Routes all alerts by a new configuration. Entries whose keys stay the same remember their notifications.
    pub(super) fn adopt_config(&mut self, config: &NotificationConfig, now: i64) {
        self.config_digest = Some(config.digest);
        self.silences_digest = None;
        self.drop_costly_alerts(&MatchCost::new(config, &[], now));
        self.alerts.reset_inhibition();
        self.log.clear_targets(now);
        self.reroute_all(config, now);
    }

    /// Drops the alerts that silences have made too costly by becoming active.
    pub(super) fn follow_silences(&mut self, config: &NotificationConfig, silences: &[Silence], now: i64) {
        let mut digest = DefaultHasher::new();
        for silence in silences.iter().filter(|silence| silence.state(now) == SilenceState::Active) {
            (&silence.id, silence.updated_at).hash(&mut digest);
        }
        if self.silences_digest.replace(digest.finish()) != Some(digest.finish()) {
            self.drop_costly_alerts(&MatchCost::new(config, silences, now));
        }
    }

    fn drop_costly_alerts(&mut self, cost: &MatchCost<'_>) {
        let costly = self.alerts.iter().filter(|(_, alert)| cost.check(&alert.posted.labels).is_err());
        for fingerprint in Vec::from_iter(costly.map(|(fingerprint, _)| fingerprint)) {
            self.forget(fingerprint);
        }
    }

    pub(super) fn reroute_all(&mut self, config: &NotificationConfig, now: i64) {
        let unsaved = Vec::from_iter(self.log.members().filter(|member| self.alerts.get(*member).is_none()));
        self.reroute_at = (!unsaved.is_empty() && now < self.unsaved_until).then_some(self.unsaved_until);
        if self.reroute_at.is_none() {
            unsaved.into_iter().for_each(|member| self.forget(member));
        }
        let mut keys = LogKeyFinder::new(config);
        for fingerprint in Vec::from_iter(self.alerts.iter().map(|(fingerprint, _)| fingerprint)) {
            self.route_alert(fingerprint, &mut keys, now);
        }
    }

    pub(super) fn route_alerts(&mut self, fingerprints: Vec<u64>, config: &NotificationConfig, now: i64) {
        let count_before = self.log.membership_count();
        let mut keys = LogKeyFinder::new(config);
        for fingerprint in fingerprints {
            self.route_alert(fingerprint, &mut keys, now);
        }
        // Earlier alerts had a larger share. The margin keeps this from happening at every post.
        let limit = MAX_LOG_MEMBERS.max(MIN_ENTRIES_PER_ALERT * self.alerts.len());
        if self.log.membership_count() > count_before.max(limit + limit / 4) {
            self.reroute_all(config, now);
        }
    }

    /// A firing alert joins its entries. A resolved one stays in those that have it, if it is still routed there.
    fn route_alert(&mut self, fingerprint: u64, keys: &mut LogKeyFinder<'_>, now: i64) {
        let Some(alert) = self.alerts.get(fingerprint).map(|alert| &alert.tracked.posted) else { return };
        let max_entries = (MAX_LOG_MEMBERS / self.alerts.len()).max(MIN_ENTRIES_PER_ALERT);
        let found = keys.find(&alert.labels, max_entries);
        let earlier_keys = self.log.keys_of(fingerprint);
        let mut lacks_room = found.len() == max_entries;
        for (key, route, position) in found.iter().copied() {
            if !alert.is_firing(now) && earlier_keys.binary_search(&key).is_err() {
                continue;
            }
            if self.log.entries.get(key).is_none() {
                if self.log.len() >= MAX_LOG_ENTRIES {
                    lacks_room = true;
                    continue;
                }
                let has_waited = alert.starts_at + route.group_wait_ms < now;
                let due_at = if has_waited { now } else { now + route.group_wait_ms };
                self.log.insert(key, NotificationLogEntry { due_at, ..NotificationLogEntry::default() });
                self.revision.log += 1;
            }
            self.log.join(key, fingerprint, route, position);
        }
        if lacks_room {
            self.reroute_at = self.reroute_at.into_iter().chain([now + REROUTE_INTERVAL_MS]).min();
        }
        if !keys.config.lacks_tenant_routes {
            for key in earlier_keys.into_iter().filter(|key| found.iter().all(|(routed, ..)| routed != key)) {
                self.release(key, fingerprint);
            }
        }
        self.remove_if_over(fingerprint);
    }
}
