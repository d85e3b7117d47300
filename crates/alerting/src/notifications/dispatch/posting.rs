//! Takes posted alerts, and merges them with the known ones as Alertmanager does.

use super::alert_store::StoredAlert;
use super::{DispatchState, MAX_ALERT_BYTES};
use crate::notifications::alert::{MAX_CLOCK_SKEW_MS, PostedAlert, TrackedAlert};
use crate::notifications::config::NotificationConfig;
use std::sync::Arc;

/// How long a resolved alert waits for a receiver that fails, normally and when firing alerts need its room.
pub const RESOLVED_RETENTION_MS: i64 = 24 * 3_600_000;
const CROWDED_RESOLVED_RETENTION_MS: i64 = 10 * 60_000;

#[derive(Default)]
struct PostOutcome {
    /// The alerts that are new, have ended, or fire again.
    changed: Vec<u64>,
    refused: usize,
}

impl DispatchState {
    /// Adds or updates alerts. Returns how many were refused for lack of room.
    pub fn post(
        &mut self,
        alerts: Vec<PostedAlert>,
        config: &NotificationConfig,
        max_alerts: usize,
        now: i64,
    ) -> usize {
        let PostOutcome { changed, refused } = self.store_alerts(alerts, config, max_alerts, now);
        if self.config_digest == Some(config.digest) {
            self.route_alerts(changed, config, now);
        } else {
            self.adopt_config(config, now);
        }
        refused
    }

    fn store_alerts(
        &mut self,
        alerts: Vec<PostedAlert>,
        config: &NotificationConfig,
        max_alerts: usize,
        now: i64,
    ) -> PostOutcome {
        let is_crowded =
            self.alerts.len() + alerts.len() > max_alerts || self.alerts.size_bytes() > MAX_ALERT_BYTES / 2;
        self.expire_alerts(if is_crowded { CROWDED_RESOLVED_RETENTION_MS } else { RESOLVED_RETENTION_MS }, now);
        let mut outcome = PostOutcome::default();
        for posted in alerts {
            // Without a start, Alertmanager lets the next post shorten an alert.
            let has_own_end = posted.starts_at != 0 && posted.ends_at != 0;
            let mut posted = with_defaults(posted, config, now);
            let fingerprint = posted.fingerprint();
            match self.alerts.get(fingerprint) {
                Some(known) => merge_times(&mut posted, known, now),
                // Senders repeat resolved alerts for a while.
                None if !posted.is_firing(now) && !self.log.has_member(fingerprint) => continue,
                None => {}
            }
            let alert = StoredAlert::new(Arc::new(TrackedAlert { posted, updated_at: now }), has_own_end);
            let Some(alert) = self.fit(fingerprint, alert, max_alerts) else {
                outcome.refused += 1;
                continue;
            };
            if self.alerts.insert(fingerprint, alert, now) {
                outcome.changed.push(fingerprint);
                self.revision.posts += 1;
            }
        }
        outcome
    }

    /// Returns what there is room for. A known alert can always change its times.
    fn fit(&self, fingerprint: u64, alert: StoredAlert, max_alerts: usize) -> Option<StoredAlert> {
        let known = self.alerts.get(fingerprint);
        let other_bytes = self.alerts.size_bytes() - known.map_or(0, |known| known.size_bytes);
        let has_room = other_bytes + alert.size_bytes <= MAX_ALERT_BYTES;
        match known {
            None => (has_room && self.alerts.len() < max_alerts).then_some(alert),
            Some(_) if has_room => Some(alert),
            Some(known) => {
                let PostedAlert { starts_at, ends_at, .. } = alert.tracked.posted;
                let posted = PostedAlert { starts_at, ends_at, ..known.tracked.posted.clone() };
                let tracked = TrackedAlert { posted, updated_at: alert.tracked.updated_at };
                Some(StoredAlert::new(Arc::new(tracked), alert.has_own_end))
            }
        }
    }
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

/// An alert replaces the known one, so any end in the past resolves it. If their times overlap, the earlier start is
/// kept. The later end is kept if both are resolved, or if both fire and that end was given by a sender.
fn merge_times(posted: &mut PostedAlert, known: &StoredAlert, now: i64) {
    let older = &known.tracked.posted;
    if posted.starts_at >= older.ends_at || posted.ends_at <= older.starts_at {
        return;
    }
    posted.starts_at = posted.starts_at.min(older.starts_at);
    if !older.is_firing(now) || (known.has_own_end && posted.is_firing(now + MAX_CLOCK_SKEW_MS)) {
        posted.ends_at = posted.ends_at.max(older.ends_at);
    }
}
