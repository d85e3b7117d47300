//! Tells a new installation whether the owner of a bucket runs.
//!
//! The new installation writes a challenge, an object under `control/challenges/`. A running owner lists `control/`
//! regularly, and writes an answer beside each challenge. An owner that nobody challenges therefore writes nothing. No
//! clocks are compared: the new installation waits on its own monotonic clock.
//!
//! Older releases do not answer. They keep rewriting `control/heartbeat`, so a change of that object counts as well.

use super::marker::{MARKER_OBJECT, OwnerMarker};
use bytes::Bytes;
use objects::{ListedObject, ObjectStorage, ObjectStorageError};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const CONTROL_FOLDER: &str = "control";
const CHALLENGE_PREFIX: &str = "control/challenges/";
const ANSWER_SUFFIX: &str = ".answer";
pub(super) const LEGACY_HEARTBEAT_OBJECT: &str = "control/heartbeat";

/// After a failed request, the owner gets at least this long, because it may have been unable to reach the store too.
/// It is three heartbeats of an older release.
pub(super) const MIN_SILENCE_AFTER_ERROR: Duration = Duration::from_secs(12);
/// A poll just before the end of the wait is delayed until then, so that a start need not wait for the next one.
const MAX_POLL_DELAY: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy)]
pub struct HeartbeatTiming {
    /// How often the owner looks for challenges.
    pub interval: Duration,
    /// After this time without an answer, the owner counts as lost. The margin covers an election, or a store that
    /// throttles only the owner. Later releases cannot make the interval longer than this, because this one would take
    /// their buckets.
    pub max_silence: Duration,
}

impl HeartbeatTiming {
    /// Its listings are most of the requests of an idle installation. Version 0.3.0 waits 20 s.
    pub(super) const BUCKET: HeartbeatTiming =
        HeartbeatTiming { interval: Duration::from_secs(14), max_silence: Duration::from_secs(26) };
    /// Listings of a folder cost nothing, so a takeover need not wait as long.
    const FOLDER: HeartbeatTiming =
        HeartbeatTiming { interval: Duration::from_secs(4), max_silence: Duration::from_secs(12) };

    pub fn of(store: &ObjectStorage) -> HeartbeatTiming {
        if store.is_local() { HeartbeatTiming::FOLDER } else { HeartbeatTiming::BUCKET }
    }
}

/// A listing of `control/`.
pub struct ControlListing(Vec<ListedObject>);

impl ControlListing {
    pub async fn take(store: &ObjectStorage) -> Result<ControlListing, ObjectStorageError> {
        store.list(CONTROL_FOLDER).await.map(ControlListing)
    }

    /// The size of the marker, which changes when it is lost, vacated or damaged.
    pub fn marker_bytes(&self) -> Option<u64> {
        self.0.iter().find(|object| object.name == MARKER_OBJECT).map(|object| object.bytes)
    }

    pub fn open_challenges(&self) -> Vec<OwnerChallenge> {
        let names = self.challenge_objects().filter(|name| !name.ends_with(ANSWER_SUFFIX));
        let challenges = names.map(|name| OwnerChallenge { name: name.to_owned() });
        challenges.filter(|challenge| !self.contains(&challenge.answer_name())).collect()
    }

    pub fn answered_challenges(&self) -> Vec<OwnerChallenge> {
        let names = self.challenge_objects().filter_map(|name| name.strip_suffix(ANSWER_SUFFIX));
        names.map(|name| OwnerChallenge { name: name.to_owned() }).collect()
    }

    fn challenge_objects(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|object| object.name.as_str()).filter(|name| name.starts_with(CHALLENGE_PREFIX))
    }

    fn contains(&self, name: &str) -> bool {
        self.0.iter().any(|object| object.name == name)
    }
}

/// The question whether the owner runs. It is the only object that an installation writes to the bucket of another.
#[derive(Debug)]
pub struct OwnerChallenge {
    name: String,
}

impl OwnerChallenge {
    async fn write(store: &ObjectStorage) -> Result<OwnerChallenge, ObjectStorageError> {
        let name = format!("{CHALLENGE_PREFIX}{:032x}", rand::random::<u128>());
        store.put(&name, Bytes::from_static(b"challenge\n")).await?;
        Ok(OwnerChallenge { name })
    }

    /// The caller must have checked that it owns the bucket.
    pub async fn answer(&self, store: &ObjectStorage) -> Result<(), ObjectStorageError> {
        store.put(&self.answer_name(), Bytes::from_static(b"running\n")).await
    }

    /// Deletes the answer last, so that the challenge does not look open again.
    pub async fn remove(&self, store: &ObjectStorage) -> Result<(), ObjectStorageError> {
        store.delete(&self.name).await?;
        store.delete(&self.answer_name()).await
    }

    fn answer_name(&self) -> String {
        format!("{}{ANSWER_SUFFIX}", self.name)
    }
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
    pending: Option<PendingChallenge>,
    running_owner: Option<OwnerMarker>,
    /// Whether the last poll failed or was cancelled.
    has_failed: bool,
}

#[derive(Debug)]
struct PendingChallenge {
    challenge: OwnerChallenge,
    marker: OwnerMarker,
    legacy_heartbeat: Option<Bytes>,
    deadline: Instant,
    /// Added to the deadline: an answer takes the owner as many requests as a poll does.
    slowest_poll: Duration,
}

impl HeartbeatWatch {
    /// Looks for a sign of the owner once. Call it again as long as the activity is unknown, and after an error.
    pub async fn poll(&mut self, store: &ObjectStorage) -> Result<(OwnerMarker, OwnerActivity), ObjectStorageError> {
        if let Some(pending) = &self.pending
            && pending.lost_at() < Instant::now() + MAX_POLL_DELAY
        {
            sleep_until(pending.lost_at()).await;
        }
        let started_at = Instant::now();
        let follows_error = std::mem::replace(&mut self.has_failed, true);

        let marker = OwnerMarker::read(store).await?;
        let activity = if matches!(marker, OwnerMarker::Missing | OwnerMarker::Vacant) {
            OwnerActivity::Absent
        } else if self.running_owner.as_ref() == Some(&marker) {
            OwnerActivity::Running
        } else {
            self.follow_challenge(store, &marker, started_at, follows_error).await?
        };

        self.has_failed = false;
        Ok((marker, activity))
    }

    /// Removes the challenge after a takeover, so that the new owner does not answer its own. If that fails, it does, and
    /// removes it afterwards.
    pub async fn withdraw(&mut self, store: &ObjectStorage) {
        if let Some(pending) = self.pending.take() {
            let _ = store.delete(&pending.challenge.name).await;
        }
    }

    /// A challenge without an answer stays in the bucket, so that the watch can go on until the takeover.
    async fn follow_challenge(
        &mut self,
        store: &ObjectStorage,
        marker: &OwnerMarker,
        started_at: Instant,
        follows_error: bool,
    ) -> Result<OwnerActivity, ObjectStorageError> {
        let legacy_heartbeat = store.get_if_exists(LEGACY_HEARTBEAT_OBJECT).await?;
        // The same request as the owner's, so a store that refuses it to both cannot make the owner look silent.
        let listing = ControlListing::take(store).await?;

        if let Some(pending) = self.pending.as_mut().filter(|pending| pending.marker == *marker) {
            if listing.contains(&pending.challenge.answer_name()) || pending.legacy_heartbeat != legacy_heartbeat {
                self.running_owner = Some(marker.clone());
                // The owner removes it too, unless it is of an older release.
                let _ = pending.challenge.remove(store).await;
                return Ok(OwnerActivity::Running);
            }
            if listing.contains(&pending.challenge.name) {
                return Ok(pending.judge_silence(started_at, follows_error));
            }
        }

        self.pending = Some(PendingChallenge {
            challenge: OwnerChallenge::write(store).await?,
            marker: marker.clone(),
            legacy_heartbeat,
            deadline: Instant::now() + HeartbeatTiming::of(store).max_silence,
            slowest_poll: started_at.elapsed(),
        });
        Ok(OwnerActivity::Unknown)
    }
}

impl PendingChallenge {
    fn lost_at(&self) -> Instant {
        self.deadline + self.slowest_poll
    }

    /// Takes a poll that found no answer.
    fn judge_silence(&mut self, started_at: Instant, follows_error: bool) -> OwnerActivity {
        self.slowest_poll = self.slowest_poll.max(started_at.elapsed());
        if follows_error {
            self.deadline = self.deadline.max(Instant::now() + MIN_SILENCE_AFTER_ERROR);
        }
        if started_at >= self.lost_at() { OwnerActivity::Absent } else { OwnerActivity::Unknown }
    }
}
