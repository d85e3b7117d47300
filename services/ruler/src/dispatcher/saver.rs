//! Decides when the state of a tenant is saved, and saves it.

use crate::error::RulerError;
use crate::slot_lease::SlotLease;
use alerting::notifications::{DispatchState, StateRevision};
use model::TenantId;
use model::clock::unix_millis;
use node::run_blocking;

/// The checkpoints of groups have a semicolon in their names.
pub const DISPATCH_CHECKPOINT: &str = "notifications";
/// A part of `control::rule_leases::MAX_TENANT_BYTES`.
const MAX_CHECKPOINT_BYTES: usize = 256 << 10;
/// After a save of the largest size, deliveries are collected for this long; after a smaller one, proportionally less.
/// If the ruler dies, the next one repeats them.
const MAX_SAVE_DELAY_MS: i64 = 1000;

pub struct CheckpointSaver {
    /// `None` if it is unknown what is stored.
    saved: Option<StateRevision>,
    /// When the next save may begin for which no sender waits.
    earliest_at: i64,
    /// What is sent while the log cannot be saved may be sent again by the next ruler.
    pub is_failing: bool,
}

impl CheckpointSaver {
    pub fn new(saved: Option<StateRevision>) -> CheckpointSaver {
        CheckpointSaver { saved, earliest_at: 0, is_failing: false }
    }

    pub fn has_saved_posts(&self, revision: StateRevision) -> bool {
        self.saved.is_some_and(|saved| saved.posts == revision.posts)
    }

    /// `None` if everything is saved.
    pub fn due_at(&self, revision: StateRevision) -> Option<i64> {
        (self.saved != Some(revision)).then_some(self.earliest_at)
    }

    /// Ends the wait for the next save, which a clock that was set back would prolong.
    pub fn end_wait(&mut self) {
        self.earliest_at = 0;
    }

    /// A state for which the tenant has no room counts as saved, although that is an error.
    pub async fn save(
        &mut self,
        state: &mut DispatchState,
        tenant: &TenantId,
        lease: &SlotLease,
    ) -> Result<(), RulerError> {
        let mut written = write_checkpoint(state, tenant, lease, MAX_CHECKPOINT_BYTES).await;
        if matches!(written, Err(RulerError::CheckpointsFull { .. })) {
            written = write_checkpoint(state, tenant, lease, 0).await;
        }
        self.note_outcome(state.revision(), &written, unix_millis());
        written.map(drop)
    }

    fn note_outcome(&mut self, revision: StateRevision, written: &Result<usize, RulerError>, now: i64) {
        self.is_failing = !matches!(written, Ok(_) | Err(RulerError::CheckpointsFull { .. }));
        if !self.is_failing {
            self.saved = Some(revision);
        }
        let bytes = written.as_ref().map_or(MAX_CHECKPOINT_BYTES, |bytes| MAX_CHECKPOINT_BYTES.min(*bytes));
        self.earliest_at = now + MAX_SAVE_DELAY_MS * bytes as i64 / MAX_CHECKPOINT_BYTES as i64;
    }
}

/// Returns the size of the checkpoint.
async fn write_checkpoint(
    state: &mut DispatchState,
    tenant: &TenantId,
    lease: &SlotLease,
    max_bytes: usize,
) -> Result<usize, RulerError> {
    let text = (!state.is_empty()).then(|| run_blocking(|| state.encode(max_bytes)));
    let bytes = text.as_ref().map_or(0, String::len);
    lease.save_checkpoint((tenant.clone(), DISPATCH_CHECKPOINT.to_owned()), text.map(Into::into)).await?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A save at the time 0 is followed by a delivery.
    #[track_caller]
    fn check(written: Result<usize, RulerError>, want_due_at: i64, want_saved_posts: bool) {
        let mut saver = CheckpointSaver::new(Some(StateRevision::default()));
        saver.note_outcome(StateRevision { posts: 1, log: 0 }, &written, 0);
        let delivered = StateRevision { posts: 1, log: 1 };
        assert_eq!((saver.due_at(delivered), saver.has_saved_posts(delivered)), (Some(want_due_at), want_saved_posts));
    }

    #[test]
    fn larger_states_collect_deliveries_for_longer() {
        check(Ok(200), 0, true);
        check(Ok(MAX_CHECKPOINT_BYTES / 4), 250, true);
        check(Ok(MAX_CHECKPOINT_BYTES * 4), 1000, true);
        check(Err(RulerError::LeaseLost), 1000, false);
    }
}
