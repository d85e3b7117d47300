//! Follows a clock that was set back. Otherwise, groups would wait until it reaches its earlier reading again.

use super::DispatchState;
use super::alert_store::StoredAlert;
use std::sync::Arc;

/// The clocks of two rulers may differ by this much. It delays a notification by no more than that.
const MAX_IGNORED_STEP_MS: i64 = 10_000;

impl DispatchState {
    /// Sets the current time. If it lies before the last one, all waits keep the length that they had then.
    pub(super) fn follow_clock(&mut self, now: i64) {
        let step_ms = std::mem::replace(&mut self.active_at, now) - now;
        if step_ms <= MAX_IGNORED_STEP_MS {
            return;
        }

        for key in Vec::from_iter(self.log.entries.iter().map(|(key, _)| key)) {
            self.log.reschedule(key, |entry| {
                entry.due_at = (entry.due_at - step_ms).max(now);
                entry.notified_at = entry.notified_at.min(now);
            });
        }

        let ahead = self.alerts.by_fingerprint.iter().filter(|(_, alert)| alert.tracked.updated_at > now);
        let ahead: Vec<(u64, StoredAlert)> = ahead.map(|(fingerprint, alert)| (fingerprint, alert.clone())).collect();
        for (fingerprint, mut alert) in ahead {
            let tracked = Arc::make_mut(&mut alert.tracked);
            tracked.updated_at = now;
            if tracked.posted.ends_at > now {
                tracked.posted.ends_at = (tracked.posted.ends_at - step_ms).max(now);
            }
            tracked.posted.starts_at = tracked.posted.starts_at.min(now);
            self.alerts.insert(fingerprint, alert, now);
        }

        self.unsaved_until -= step_ms;
        self.reroute_at = self.reroute_at.map(|_| now);
        self.revision.log += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notifications::alert::PostedAlert;
    use crate::notifications::config::NotificationConfig;

    const CONFIG: &str = "
route: {receiver: r, group_wait: 0s, group_interval: 10s}
receivers: [{name: r, webhook_configs: [{url: 'http://unused'}]}]";

    #[test]
    fn notifications_go_on_after_the_clock_was_a_year_ahead() {
        let config = NotificationConfig::of_tenant(CONFIG).expect("valid");
        let fire = |state: &mut DispatchState, labels, now: i64| {
            state.post(vec![PostedAlert { ends_at: now + 60_000, ..PostedAlert::with_labels(labels) }], &config, 9, now)
        };
        // Returns the numbers of firing and resolved alerts in each notification.
        let deliver = |state: &mut DispatchState, now| -> Vec<(usize, usize)> {
            let planned = state.plan(&config, &[], 9, now);
            for notification in &planned {
                state.finish(notification, &Ok(()), now);
            }
            planned.iter().map(|notification| (notification.firing.len(), notification.resolved.len())).collect()
        };

        for is_restarted in [false, true] {
            let now = 1_000_000;
            let ahead = now + 365 * 86_400_000;
            let mut state = DispatchState::default();
            fire(&mut state, "n=a", ahead);
            assert_eq!(deliver(&mut state, ahead), [(1, 0)]);

            if is_restarted {
                state = DispatchState::decode(&state.encode(usize::MAX), now).expect("a state");
            }
            fire(&mut state, "n=b", now);
            assert_eq!(deliver(&mut state, now + 10_000), [(2, 0)]);
            assert_eq!(deliver(&mut state, now + 70_000), [(0, 2)]);
        }
    }
}
