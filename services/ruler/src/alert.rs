//! The state machine of alerts: pending, firing, resolved, as in Prometheus (`rules/alerting.go`). It has no clock. The
//! time is that of the evaluation, so repeating an evaluation on another ruler has the same result.

use crate::group::AlertingSpec;
use model::Labels;
use model::duration::saturating_millis;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

/// How long resolved alerts are kept and sent to Alertmanagers again, in milliseconds.
pub const RESOLVED_RETENTION_MS: i64 = 15 * 60 * 1000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AlertState {
    Pending,
    Firing,
    /// Resolved after it was firing.
    Inactive,
}

/// The state of an alert, which is saved for the next evaluation on any ruler. Times are those of evaluations, in Unix
/// milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertProgress {
    pub state: AlertState,
    pub active_at: i64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fired_at: Option<i64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolved_at: Option<i64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_since: Option<i64>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct RuleAlert {
    pub progress: AlertProgress,
    pub annotations: BTreeMap<String, String>,
    pub value: f64,
    /// When the alert was last sent to Alertmanagers by this ruler, in Unix milliseconds.
    pub sent_at: Option<i64>,
}

/// Alerts by their labels, including `alertname`.
pub type AlertsByLabels = HashMap<Labels, RuleAlert>;

/// A series that an alerting rule returned: labels, annotations and value.
pub type FoundAlert = (Labels, BTreeMap<String, String>, f64);

/// Updates the alerts of a rule with the result of an evaluation.
pub fn advance_alerts(alerts: &mut AlertsByLabels, rule: &AlertingSpec, found: Vec<FoundAlert>, now: i64) {
    let mut seen = std::collections::HashSet::with_capacity(found.len());
    for (labels, annotations, value) in found {
        seen.insert(labels.clone());
        match alerts.get_mut(&labels) {
            Some(alert) if alert.progress.state != AlertState::Inactive => {
                (alert.annotations, alert.value) = (annotations, value)
            }
            _ => {
                let progress = AlertProgress {
                    state: AlertState::Pending,
                    active_at: now,
                    fired_at: None,
                    resolved_at: None,
                    keep_since: None,
                };
                alerts.insert(labels, RuleAlert { progress, annotations, value, sent_at: None });
            }
        }
    }
    alerts.retain(|labels, alert| {
        alert.follow_clock(now);
        let course = &mut alert.progress;
        if seen.contains(labels) {
            course.keep_since = None;
        } else {
            if course.state == AlertState::Firing
                && now - *course.keep_since.get_or_insert(now) < saturating_millis(rule.keep_firing_for)
            {
                return true;
            }
            match course.state {
                AlertState::Pending => return false,
                AlertState::Inactive => return course.resolved_at.is_some_and(|at| now - at <= RESOLVED_RETENTION_MS),
                AlertState::Firing => {
                    (course.state, course.resolved_at, course.keep_since) = (AlertState::Inactive, Some(now), None);
                }
            }
        }
        if course.state == AlertState::Pending && now - course.active_at >= saturating_millis(rule.hold_duration) {
            (course.state, course.fired_at) = (AlertState::Firing, Some(now));
        }
        true
    });
}

pub fn sort_by_labels(alerts: &mut [(&Labels, &RuleAlert)]) {
    alerts.sort_unstable_by(|a, b| a.0.cmp(b.0));
}

/// Counts pending and firing alerts. Resolved alerts are kept for resends only and do not count against the limit.
pub fn count_active(alerts: &AlertsByLabels) -> usize {
    alerts.values().filter(|alert| alert.is_active()).count()
}

impl RuleAlert {
    /// Restores an alert, without annotations.
    pub fn from_progress(progress: AlertProgress) -> RuleAlert {
        RuleAlert { progress, annotations: BTreeMap::new(), value: 0.0, sent_at: None }
    }

    /// Moves times that lie ahead to `now`. After the clock was set back, the alert would otherwise wait for them.
    fn follow_clock(&mut self, now: i64) {
        let AlertProgress { active_at, fired_at, resolved_at, keep_since, .. } = &mut self.progress;
        for time in [fired_at, resolved_at, keep_since].into_iter().flatten().chain([active_at]) {
            *time = now.min(*time);
        }
        self.sent_at.take_if(|sent_at| *sent_at > now);
    }

    pub fn size_bytes(&self) -> usize {
        size_of::<RuleAlert>()
            + self
                .annotations
                .iter()
                .map(|(name, text)| name.len() + text.len() + 2 * size_of::<String>())
                .sum::<usize>()
    }

    pub fn is_active(&self) -> bool {
        self.progress.state != AlertState::Inactive
    }

    /// Whether the alert should be sent to Alertmanagers now.
    pub fn is_due(&self, now: i64, delay: Duration) -> bool {
        let AlertProgress { state, resolved_at, .. } = self.progress;
        let Some(sent) = self.sent_at else { return state != AlertState::Pending };
        state != AlertState::Pending
            && (resolved_at.is_some_and(|at| at > sent) || sent + (delay.as_millis() as i64) < now)
    }
}

#[cfg(test)]
mod tests;
