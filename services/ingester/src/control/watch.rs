//! Finds what a member's copy of a part lacks.

use super::{AppliedState, CONFIRM_TIMEOUT, ControlReplica};
use crate::error::IngesterError;
use bytes::Bytes;
use control::catalog::Catalog;
use control::state::{AnyPart, ControlStateError};
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout_at};
use transport::v1::{LogPosition, WatchEnd, WatchRequest};
use xxhash_rust::xxh3::xxh3_64;

/// Bounds the waits that a request asks for.
const MAX_WAIT: Duration = Duration::from_secs(60);

pub(super) struct CopyUpdate {
    /// `None` if this replica is behind the copy.
    pub part: Option<AnyPart>,
    /// `None` if the whole part must be sent.
    pub pages: Option<Vec<Bytes>>,
    pub end: WatchEnd,
}

impl ControlReplica {
    pub(super) async fn find_update(&self, tag: u8, request: &WatchRequest) -> Result<CopyUpdate, IngesterError> {
        let bounded = |millis: u32| Duration::from_millis(millis.into()).min(MAX_WAIT);
        let deadline = Instant::now() + bounded(request.max_wait_ms);
        let _ = timeout_at(deadline, self.wait_for_version(tag, request.min_version)).await;
        // A member becomes ready with its first placement. An empty replica has none.
        if !self.is_new() {
            self.feature_version().check_floor()?;
        }
        let confirm_timeout = match request.confirm_timeout_ms {
            0 => match self.compare_with_copy(tag, request, false)? {
                Some(update) => return Ok(update),
                None => CONFIRM_TIMEOUT,
            },
            millis => bounded(millis),
        };
        let is_confirmed = match self.confirm(confirm_timeout).await {
            Err(error) if request.needs_confirmation => return Err(error),
            result => result.is_ok(),
        };
        if let Some(update) = self.compare_with_copy(tag, request, is_confirmed)? {
            return Ok(update);
        }
        // A caller that waits for news would ask again at once.
        if request.min_version > request.known_version {
            sleep_until(deadline).await;
        }
        Ok(CopyUpdate { part: None, pages: Some(Vec::new()), end: WatchEnd::default() })
    }

    /// Returns `None` if the copy may be newer. A replica that lags must not bring back revoked tokens, but the confirmed
    /// state of a rebuilt control group replaces every copy.
    fn compare_with_copy(
        &self,
        tag: u8,
        request: &WatchRequest,
        is_confirmed: bool,
    ) -> Result<Option<CopyUpdate>, IngesterError> {
        let applied_by_raft = self.group()?.applied();
        let kept = self.shared.lock();
        let part = kept.state.find_part(tag).ok_or(ControlStateError::UnknownCommand)?;
        // Raft's own entries do not reach the state machine.
        let own = LogPosition { lineage: lineage(&kept), index: kept.applied.max(applied_by_raft) };
        let is_earlier = |position: LogPosition| position.lineage == own.lineage && position.index <= own.index;
        let is_copy_older = request.position.is_none_or(is_earlier) && request.known_version <= part.version();
        if !is_copy_older && !is_confirmed {
            return Ok(None);
        }
        let copied_at = request.position.filter(|_| is_copy_older);
        Ok(Some(CopyUpdate {
            part: Some(part.clone()),
            pages: copied_at.and_then(|position| kept.changes.pages_after(tag, position.index)),
            end: WatchEnd { position: Some(own), is_confirmed },
        }))
    }
}

/// Each new control group draws its own id. One that has lost entries gives their indexes to others.
fn lineage(kept: &AppliedState) -> u64 {
    let catalog = kept.state.part::<Catalog>();
    let id = catalog.installation().map_or(0, |id| xxh3_64(id.to_string().as_bytes()));
    id.wrapping_add(catalog.fork_count())
}
