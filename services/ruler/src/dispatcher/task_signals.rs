//! What a tenant's task would otherwise need a timer to notice: changed documents, and times without a lease.

use super::shared::DispatchServices;
use model::{TenantId, lock};
use std::sync::Mutex;
use std::time::Duration;
use tokio::sync::Notify;

/// How soon a changed configuration takes effect.
pub const WATCH_INTERVAL: Duration = Duration::from_secs(2);
/// A longer time between two heartbeats is an outage.
const MAX_HEARTBEAT_GAP_MS: i64 = 10_000;

/// Wakes a task whose tenant has another configuration, or was deleted.
#[derive(Default)]
pub struct DocumentSignal {
    /// What the task has last worked with.
    seen: Mutex<Option<DocumentStamp>>,
    pub changed: Notify,
}

#[derive(Clone, Copy, PartialEq)]
struct DocumentStamp {
    generation: Option<u64>,
    config_digest: u64,
}

impl DocumentSignal {
    /// Returns whether they differ from those that were seen before.
    pub fn mark_seen(&self, generation: Option<u64>, config_digest: u64) -> bool {
        let current = DocumentStamp { generation, config_digest };
        lock(&self.seen).replace(current) != Some(current)
    }

    pub fn wake_if_changed(&self, services: &DispatchServices, tenant: &TenantId) {
        let Some(saved) = services.documents.last_parsed(tenant) else { return };
        let generation = services.documents.generation(tenant);
        let current = DocumentStamp { generation, config_digest: services.config(&saved).digest };
        if *lock(&self.seen) != Some(current) {
            self.changed.notify_one();
        }
    }
}

/// Finds the times in which a slot took no posts, because its lease had run out or the process was stopped. A jump
/// of the clock in either direction counts as one.
#[derive(Default)]
pub struct SlotHeartbeat(Mutex<HeartbeatTimes>);

#[derive(Default)]
struct HeartbeatTimes {
    beat_at: i64,
    resumed_at: i64,
}

impl SlotHeartbeat {
    /// Call this while the lease is valid. Returns the end of the last outage, or the time of the first call.
    pub fn beat(&self, now: i64) -> i64 {
        let mut times = lock(&self.0);
        if (now - std::mem::replace(&mut times.beat_at, now)).abs() > MAX_HEARTBEAT_GAP_MS {
            times.resumed_at = now;
        }
        times.resumed_at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_gap_is_an_outage() {
        let heartbeat = SlotHeartbeat::default();
        let resumed = [100, 102, 111, 130, 132, 131, 50].map(|second| heartbeat.beat(second * 1000) / 1000);
        assert_eq!(resumed, [100, 100, 100, 130, 130, 130, 50]);
    }
}
