//! A circuit breaker for each destination of each integration. A failure or a request to slow down closes its gate to
//! all groups. When the backoff or the pause is over, one request probes the service, and an answer opens the gate.

use super::log_entry::SendLane;
use crate::notifications::config::NotificationConfig;
use crate::notifications::error::NotificationError;
use crate::notifications::planned::{IntegrationId, PlannedNotification};
use model::lock;
use outbound::backoff::RetryBackoff;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

const MIN_RETRY_DELAY_MS: i64 = 1000;
const MAX_RETRY_DELAY_MS: i64 = 60_000;
/// A mistaken `Retry-After` must not stop pages for days.
const MAX_PAUSE: Duration = Duration::from_secs(15 * 60);
/// A pause whose length is not given starts at this step of the backoff.
const FIRST_PAUSE_STEP: u32 = 3;
/// How often to look whether the probe, which may be another tenant's, has opened the gate.
const PROBE_POLL_MS: i64 = 1000;
/// A gate without a failure for this long has nothing to send, or is no longer configured.
const GATE_RETENTION_MS: i64 = 3_600_000;

/// The integrations of the operator's file have no tenant, since tenants with the same destination share its limits.
type GateKey = (Option<Arc<str>>, IntegrationId);

/// The gates of a ruler, as one tenant sees them. Cheap to clone.
#[derive(Clone, Default)]
pub struct IntegrationGates {
    closed: Arc<Mutex<HashMap<GateKey, ClosedGate>>>,
    pub(super) tenant: Arc<str>,
}

#[derive(Default)]
struct ClosedGate {
    config_digest: u64,
    failed_at: i64,
    /// By lane.
    backoffs: [LaneBackoff; 2],
    /// The pauses in a row, and the end of the last.
    pauses: u32,
    paused_until: i64,
    /// Lives as long as the ticket of the probe.
    probe: Weak<()>,
}

#[derive(Default)]
struct LaneBackoff {
    failures: u32,
    retry_at: i64,
}

/// The permission for one attempt.
pub struct GateTicket {
    key: GateKey,
    pub lane: SendLane,
    pub config_digest: u64,
    /// That of the configuration which defines the receiver. Tenants with different subscribers share its gates.
    receiver_digest: u64,
    probe: Option<Arc<()>>,
}

impl GateTicket {
    pub fn integration(&self) -> &IntegrationId {
        &self.key.1
    }

    pub fn is_from_operator(&self) -> bool {
        self.key.0.is_none()
    }
}

impl IntegrationGates {
    pub fn for_tenant(&self, tenant: &str) -> IntegrationGates {
        IntegrationGates { closed: self.closed.clone(), tenant: tenant.into() }
    }

    /// Returns the end of the pause that the service has asked for.
    pub fn paused_until(&self, config: &NotificationConfig, integration: &IntegrationId, now: i64) -> Option<i64> {
        self.read(config, integration, |gate| gate.paused_until).filter(|until| *until > now)
    }

    /// Whether another attempt has failed while this notification was waiting for a connection.
    pub fn has_closed_since(&self, config: &NotificationConfig, planned: &PlannedNotification) -> bool {
        self.read(config, &planned.integration_id(), |gate| gate.failed_at >= planned.planned_at) == Some(true)
    }

    /// Pauses an integration if a request without a ticket, such as a test, was throttled.
    pub fn record_test(
        &self,
        config: &NotificationConfig,
        planned: &PlannedNotification,
        error: &NotificationError,
        now: i64,
    ) {
        if let NotificationError::Throttled { retry_after, .. } = error {
            let ticket = self.ticket(config, &planned.integration_id(), SendLane::First);
            let mut closed = lock(&self.closed);
            let gate = close_gate(&mut closed, &ticket, now);
            gate.follow_config(ticket.receiver_digest);
            gate.pause(*retry_after, false, now);
        }
    }

    /// Returns the time of the next probe if the gate is closed.
    pub(super) fn probe_at(
        &self,
        config: &NotificationConfig,
        integration: &IntegrationId,
        lane: SendLane,
    ) -> Option<i64> {
        self.read(config, integration, |gate| gate.probe_at(lane))
    }

    /// The error is the time at which to ask again.
    pub(super) fn enter(
        &self,
        config: &NotificationConfig,
        integration: &IntegrationId,
        lane: SendLane,
        now: i64,
    ) -> Result<GateTicket, i64> {
        let ticket = self.ticket(config, integration, lane);
        let mut closed = lock(&self.closed);
        let Some(gate) = closed.get_mut(&ticket.key) else { return Ok(ticket) };
        gate.follow_config(ticket.receiver_digest);
        gate.follow_clock(now);
        if gate.probe_at(lane) > now {
            return Err(gate.probe_at(lane));
        }
        if gate.probe.strong_count() > 0 {
            return Err(now + PROBE_POLL_MS);
        }
        let probe = Arc::new(());
        gate.probe = Arc::downgrade(&probe);
        Ok(GateTicket { probe: Some(probe), ..ticket })
    }

    pub(super) fn record(&self, ticket: &GateTicket, outcome: &Result<(), NotificationError>, now: i64) {
        let mut closed = lock(&self.closed);
        let known = closed.get(&ticket.key);
        if known.is_some_and(|gate| gate.config_digest != ticket.receiver_digest) {
            return;
        }
        let is_paused = known.is_some_and(|gate| gate.paused_until > now);
        // Requests that were on their way together count as one failure.
        let is_probe = ticket.probe.is_some();
        match outcome {
            Ok(()) | Err(NotificationError::Refused(_)) if !is_paused => drop(closed.remove(&ticket.key)),
            Ok(()) | Err(NotificationError::Refused(_) | NotificationError::Invalid(_)) => {}
            Err(NotificationError::Throttled { retry_after, .. }) => {
                close_gate(&mut closed, ticket, now).pause(*retry_after, is_probe, now)
            }
            Err(NotificationError::Undelivered(_)) => {
                close_gate(&mut closed, ticket, now).back_off(ticket.lane, is_probe, now)
            }
        }
    }

    fn ticket(&self, config: &NotificationConfig, integration: &IntegrationId, lane: SendLane) -> GateTicket {
        let receiver_digest = config.defining(&integration.receiver).digest;
        GateTicket {
            key: self.key(config, integration),
            lane,
            config_digest: config.digest,
            receiver_digest,
            probe: None,
        }
    }

    fn key(&self, config: &NotificationConfig, integration: &IntegrationId) -> GateKey {
        ((!config.defining(&integration.receiver).is_from_operator).then(|| self.tenant.clone()), integration.clone())
    }

    fn read<T>(
        &self,
        config: &NotificationConfig,
        integration: &IntegrationId,
        read: impl FnOnce(&ClosedGate) -> T,
    ) -> Option<T> {
        lock(&self.closed)
            .get(&self.key(config, integration))
            .filter(|gate| gate.config_digest == config.defining(&integration.receiver).digest)
            .map(read)
    }
}

fn close_gate<'a>(closed: &'a mut HashMap<GateKey, ClosedGate>, ticket: &GateTicket, now: i64) -> &'a mut ClosedGate {
    if closed.len() == closed.capacity() {
        closed.retain(|_, gate| now - gate.failed_at < GATE_RETENTION_MS);
    }
    let new_gate = || ClosedGate { config_digest: ticket.receiver_digest, ..ClosedGate::default() };
    closed.entry(ticket.key.clone()).or_insert_with(new_gate)
}

impl ClosedGate {
    /// A new configuration may have another address or credential, so it is probed at once.
    fn follow_config(&mut self, config_digest: u64) {
        if self.config_digest != config_digest {
            *self = ClosedGate { config_digest, failed_at: self.failed_at, ..ClosedGate::default() };
        }
    }

    /// Ends all waits if the clock was set back, since they would last that much longer.
    fn follow_clock(&mut self, now: i64) {
        if self.failed_at > now + MAX_RETRY_DELAY_MS {
            *self = ClosedGate { config_digest: self.config_digest, ..ClosedGate::default() };
        }
    }

    fn probe_at(&self, lane: SendLane) -> i64 {
        self.paused_until.max(self.backoffs[lane as usize].retry_at)
    }

    fn pause(&mut self, retry_after: Option<Duration>, is_probe: bool, now: i64) {
        self.failed_at = now;
        self.pauses += u32::from(is_probe);
        let asked_ms = retry_after.map(|asked| asked.min(MAX_PAUSE).as_millis() as i64);
        let pause_ms = asked_ms.unwrap_or(retry_delay_ms(FIRST_PAUSE_STEP + self.pauses)).max(MIN_RETRY_DELAY_MS);
        self.paused_until = self.paused_until.max(now + pause_ms);
    }

    fn back_off(&mut self, lane: SendLane, is_probe: bool, now: i64) {
        self.failed_at = now;
        for backoff in &mut self.backoffs {
            backoff.failures = backoff.failures.max(1);
            backoff.retry_at = backoff.retry_at.max(now + MIN_RETRY_DELAY_MS);
        }
        let backoff = &mut self.backoffs[lane as usize];
        backoff.failures += u32::from(is_probe);
        backoff.retry_at = now + retry_delay_ms(backoff.failures);
    }
}

/// The delay after this many failures in a row.
pub fn retry_delay_ms(failures: u32) -> i64 {
    let millis = |millis: i64| Duration::from_millis(millis as u64);
    RetryBackoff::new(millis(MIN_RETRY_DELAY_MS), millis(MAX_RETRY_DELAY_MS)).pause_after(failures).as_millis() as i64
}
