//! What a tenant is told about integrations that fail or are paused.

use super::DispatchState;
use super::log_entry::SendLane;
use super::schedule::IntegrationQueue;
use crate::notifications::alert::format_time;
use crate::notifications::config::NotificationConfig;
use crate::notifications::error::NotificationError;
use crate::notifications::planned::IntegrationId;
use std::collections::BTreeMap;

/// A reason can quote the result of a template.
const MAX_REASON_CHARS: usize = 1000;
const MAX_PROBLEMS_PER_RECEIVER: usize = 3;
const FAILED: &str = "the delivery failed";
const THROTTLED: &str = "the service has asked for a pause";
const REFUSED: &str = "the delivery failed because the service has refused it";

/// Returns the text for a tenant. The reason of an integration of the operator can name hosts and files, or quote a
/// secret URL, so only its kind is told.
pub fn describe_failure(error: &NotificationError, is_from_operator: bool) -> String {
    let kind = match error {
        _ if !is_from_operator => return format!("{:.MAX_REASON_CHARS$}", error.to_string()),
        NotificationError::Undelivered(_) | NotificationError::Invalid(_) => FAILED,
        NotificationError::Throttled { .. } => THROTTLED,
        NotificationError::Refused(_) => REFUSED,
    };
    format!("{kind}; the operator finds the reason in the ruler's log")
}

impl DispatchState {
    /// Returns a text for each receiver that has a problem. Tenants may see it.
    pub fn problems(&self, config: &NotificationConfig, now: i64) -> BTreeMap<String, String> {
        let mut texts = Vec::new();
        for (integration, queue) in self.current_queues(config) {
            let Some(reason) = self.find_reason(config, integration, queue, now) else { continue };
            let text = match self.next_attempt_at(config, integration, queue).filter(|time| *time > now) {
                Some(time) => format!("{reason} (next attempt at {})", format_time((time + 999) / 1000 * 1000)),
                None => reason,
            };
            texts.push((&integration.receiver, text));
        }

        // The queues are sorted by receiver.
        let mut problems = BTreeMap::new();
        for of_receiver in texts.chunk_by(|a, b| a.0 == b.0) {
            let shown = of_receiver.iter().take(MAX_PROBLEMS_PER_RECEIVER).map(|(_, text)| text.as_str());
            problems.insert(of_receiver[0].0.clone(), Vec::from_iter(shown).join("; "));
        }
        problems
    }

    /// Returns those of the tenant's integrations that are paused, each with the end of its pause.
    pub fn pauses(&self, config: &NotificationConfig, now: i64) -> Vec<(IntegrationId, i64)> {
        let pause = |id: &IntegrationId| Some((id.clone(), self.gates.paused_until(config, id, now)?));
        self.current_queues(config).filter_map(|(integration, _)| pause(integration)).collect()
    }

    /// The queues of an earlier configuration remain until the next post or plan.
    fn current_queues(&self, config: &NotificationConfig) -> impl Iterator<Item = (&IntegrationId, &IntegrationQueue)> {
        let is_current = self.config_digest == Some(config.digest);
        self.log.schedule.queues.iter().filter(move |_| is_current)
    }

    fn find_reason(
        &self,
        config: &NotificationConfig,
        integration: &IntegrationId,
        queue: &IntegrationQueue,
        now: i64,
    ) -> Option<String> {
        if let Some(reason) = queue.shown_failure(now) {
            return Some(reason.to_string());
        }
        // A test or another tenant can have closed the gate.
        queue.heads().next()?;
        self.gates.probe_at(config, integration, SendLane::First)?;
        let is_paused = self.gates.paused_until(config, integration, now).is_some();
        let kind = config.integrations(&integration.receiver).get(integration.position)?.kind;
        Some(format!("{kind}: {}", if is_paused { THROTTLED } else { FAILED }))
    }

    fn next_attempt_at(
        &self,
        config: &NotificationConfig,
        integration: &IntegrationId,
        queue: &IntegrationQueue,
    ) -> Option<i64> {
        let queued = queue.heads().map(|(lane, (due_at, _))| (lane, due_at));
        let failing = queue.failing.keys().filter_map(|key| self.log.entries.get(*key));
        let first_retry = failing.map(|entry| entry.due_at).min().map(|due_at| (SendLane::Retry, due_at));
        let probe_at = |lane| self.gates.probe_at(config, integration, queue.effective_lane(lane)).unwrap_or(0);
        queued.chain(first_retry).map(|(lane, due_at)| due_at.max(probe_at(lane))).min()
    }
}
