//! The leader of the control group answers the challenges of new installations, so that they leave the bucket alone.
//!
//! Its listings are the only frequent requests of an idle installation. They also reveal an outage of the store, and a
//! marker that has changed.

use super::guard::BucketGuard;
use crate::control::ControlReplica;
use integrity::ownership::{ControlListing, HeartbeatTiming};
use node::ProcessFault;
use objects::ObjectStorageError;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// How soon a new leader begins, and a failed heartbeat is repeated.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// A request that hangs must leave time for another before a challenge runs out.
const FIRST_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
/// Longer, because the store may just be slow.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);
/// Operators learn of failures before these can cost the bucket.
const MAX_UNREPORTED_FAILURE: Duration = Duration::from_secs(4);

pub(super) struct OwnerHeartbeat {
    guard: BucketGuard,
    timing: HeartbeatTiming,
    last_success: Option<FinishedHeartbeat>,
    failing_since: Option<Instant>,
}

struct FinishedHeartbeat {
    started_at: Instant,
    marker_bytes: Option<u64>,
}

impl OwnerHeartbeat {
    pub(super) fn new(guard: BucketGuard) -> OwnerHeartbeat {
        let timing = HeartbeatTiming::of(&guard.unguarded_store);
        OwnerHeartbeat { guard, timing, last_success: None, failing_since: None }
    }

    /// Never returns.
    pub(super) async fn run(mut self, control: ControlReplica) {
        loop {
            let started_at = Instant::now();
            if control.leading_term().is_none() || !self.guard.was_owner() {
                self.report(started_at, None);
            } else if !self.guard.health.has_fault(ProcessFault::ObjectStore) {
                // During an outage, the budget of retries is left to flushes and queries.
                let failure = self.beat().await.err();
                self.report(started_at, failure.as_ref());
                if failure.is_none() {
                    sleep_until(started_at + self.timing.interval).await;
                    continue;
                }
            }
            sleep(RETRY_DELAY).await;
        }
    }

    async fn beat(&mut self) -> Result<(), ObjectStorageError> {
        let store = &self.guard.unguarded_store;
        let started_at = Instant::now();
        let listing = self.limit_time("list", ControlListing::take(store)).await?;

        let open = listing.open_challenges();
        let answered = listing.answered_challenges();
        if !open.is_empty() || !answered.is_empty() || self.may_have_new_marker(&listing) {
            self.limit_time("check", self.guard.check()).await?;
        }
        for challenge in &open {
            self.limit_time("put", challenge.answer(store)).await?;
            tracing::warn!(store = store.describe(), "answered a new installation that asked for this bucket");
        }
        self.last_success = Some(FinishedHeartbeat { started_at, marker_bytes: listing.marker_bytes() });

        // Their writers have had an interval to read the answers.
        for challenge in &answered {
            if let Err(error) = self.limit_time("delete", challenge.remove(store)).await {
                tracing::warn!(%error, "cannot delete an answered challenge; retrying at the next heartbeat");
                break;
            }
        }
        Ok(())
    }

    /// After a long gap, a takeover may have come and gone unseen.
    fn may_have_new_marker(&self, listing: &ControlListing) -> bool {
        let Some(last) = &self.last_success else { return true };
        last.marker_bytes != listing.marker_bytes() || last.started_at.elapsed() >= self.timing.max_silence
    }

    async fn limit_time<T>(
        &self,
        operation: &'static str,
        request: impl Future<Output = Result<T, ObjectStorageError>>,
    ) -> Result<T, ObjectStorageError> {
        let limit = if self.failing_since.is_some() { RETRY_TIMEOUT } else { FIRST_ATTEMPT_TIMEOUT };
        let Ok(answer) = timeout(limit, request).await else {
            let why = format!("no answer within {limit:?}");
            return Err(ObjectStorageError::Failed { operation, name: "control/".to_owned(), why });
        };
        answer
    }

    fn report(&mut self, started_at: Instant, failure: Option<&ObjectStorageError>) {
        let Some(error) = failure else {
            self.failing_since = None;
            self.guard.health.report(ProcessFault::Heartbeat, None);
            return;
        };
        if self.failing_since.get_or_insert(started_at).elapsed() >= MAX_UNREPORTED_FAILURE {
            self.guard.health.report(ProcessFault::Heartbeat, Some(error.to_string()));
        }
    }
}
