//! The saved form of the state: JSON, compressed with zstd, in base64. Rulers of different releases continue from each
//! other's checkpoints, so fields can only be added.

use super::DispatchState;
use super::alert_store::StoredAlert;
use super::log_entry::NotificationLogEntry;
use super::segmented_map::compress;
use base64::prelude::{BASE64_STANDARD, Engine};
use serde::Deserialize;
use std::collections::BTreeMap;

/// How long the log remembers an alert that did not fit into a checkpoint and has not been posted again.
const UNSAVED_ALERT_RETENTION_MS: i64 = 15 * 60_000;

#[derive(Deserialize)]
struct DispatchCheckpoint {
    alerts: BTreeMap<u64, StoredAlert>,
    log: BTreeMap<u64, NotificationLogEntry>,
    active_at: i64,
}

impl DispatchState {
    /// If the text would exceed `max_bytes`, the alerts are left out: their senders post them again, and the log alone
    /// prevents repeated notifications.
    pub fn encode(&mut self, max_bytes: usize) -> String {
        let mut frames = compress(format!(r#"{{"active_at":{},"log":{{"#, self.active_at).as_bytes());
        frames.extend(self.log.entries.encode(usize::MAX).unwrap_or_default());
        frames.extend(compress(br#"},"alerts":{"#));
        let end = compress(b"}}");
        let room = (max_bytes / 4 * 3).saturating_sub(frames.len() + end.len());
        frames.extend(self.alerts.by_fingerprint.encode(room).unwrap_or_default());
        frames.extend(end);
        BASE64_STANDARD.encode(frames)
    }

    /// Alerts that were firing get their whole lifetime again; see [`DispatchState::resume`].
    pub fn decode(text: &str, now: i64) -> Option<DispatchState> {
        let json = zstd::decode_all(&*BASE64_STANDARD.decode(text).ok()?).ok()?;
        let DispatchCheckpoint { alerts, log, active_at } = serde_json::from_slice(&json).ok()?;
        let mut state = DispatchState { active_at, ..DispatchState::default() };
        for (fingerprint, StoredAlert { tracked, has_own_end, .. }) in alerts {
            state.alerts.insert(fingerprint, StoredAlert::new(tracked, has_own_end), active_at);
        }
        for (key, entry) in log.into_iter().filter(|(_, entry)| !entry.members.is_empty()) {
            state.log.insert(key, entry);
        }
        state.resume(now);
        state.unsaved_until = now + UNSAVED_ALERT_RETENTION_MS;
        Some(state)
    }
}
