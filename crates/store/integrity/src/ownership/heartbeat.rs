//! The object `control/heartbeat`, which a running owner keeps changing. No clocks are compared: an observer waits for
//! a change on its own monotonic clock.
//!
//! It is apart from the marker, so that a late write of a former owner cannot undo a takeover.

use super::marker::OwnerMarker;
use bytes::Bytes;
use objects::{ObjectStorage, ObjectStorageError};
use std::time::Duration;
use tokio::time::Instant;

const HEARTBEAT_OBJECT: &str = "control/heartbeat";
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(4);
/// After this time without a heartbeat, the owner counts as lost.
pub const MAX_OWNER_SILENCE: Duration = HEARTBEAT_INTERVAL.saturating_mul(3);

pub async fn write_heartbeat(store: &ObjectStorage, random: u64) -> Result<(), ObjectStorageError> {
    store.put(HEARTBEAT_OBJECT, format!("{random:016x}\n").into()).await
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OwnerActivity {
    /// The bucket has no owner, or one that is silent.
    Absent,
    /// It is too early to tell.
    Unknown,
    Running,
}

/// Finds out whether the owner of a bucket runs. An owner that was seen running once counts as running from then on,
/// so that its next restart does not cost it the bucket.
#[derive(Debug, Default)]
pub struct HeartbeatWatch {
    first_seen: Option<SeenHeartbeat>,
    running_owner: Option<OwnerMarker>,
}

#[derive(Debug)]
struct SeenHeartbeat {
    marker: OwnerMarker,
    heartbeat: Bytes,
    at: Instant,
}

impl HeartbeatWatch {
    /// Reads the heartbeat once. Call it again as long as the activity is unknown.
    pub async fn poll(&mut self, store: &ObjectStorage) -> Result<(OwnerMarker, OwnerActivity), ObjectStorageError> {
        // An error starts the wait again: the owner may have been unable to reach the store too.
        let earlier = self.first_seen.take();
        let marker = OwnerMarker::read(store).await?;
        if matches!(marker, OwnerMarker::Missing | OwnerMarker::Vacant) {
            return Ok((marker, OwnerActivity::Absent));
        }
        if self.running_owner.as_ref() == Some(&marker) {
            return Ok((marker, OwnerActivity::Running));
        }
        let requested_at = Instant::now();
        let heartbeat = store.get_if_exists(HEARTBEAT_OBJECT).await?.unwrap_or_default();
        let first = earlier.filter(|seen| seen.marker == marker).unwrap_or_else(|| SeenHeartbeat {
            marker: marker.clone(),
            heartbeat: heartbeat.clone(),
            at: Instant::now(),
        });
        let activity = if first.heartbeat != heartbeat {
            self.running_owner = Some(marker.clone());
            OwnerActivity::Running
        } else if requested_at >= first.at + MAX_OWNER_SILENCE {
            OwnerActivity::Absent
        } else {
            OwnerActivity::Unknown
        };
        self.first_seen = Some(first);
        Ok((marker, activity))
    }
}
