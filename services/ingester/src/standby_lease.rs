//! How long a follower keeps a head. The leader renews the lease while it needs the head, and never has to end it.

use consensus::RaftGroup;
use model::lock;
use std::sync::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// Outlasts an election, so that the next leader finds the standby.
pub const STANDBY_LEASE: Duration = Duration::from_secs(15);

#[derive(Default)]
pub struct StandbyLease(Mutex<LeaseState>);

#[derive(Default)]
struct LeaseState {
    renewed: Option<Instant>,
    renewed_as_successor: Option<Instant>,
    /// The log index up to which a successor has yet to encode head parts.
    awaited_parts: Option<u64>,
}

fn is_current(renewed: Option<Instant>) -> bool {
    renewed.is_some_and(|renewed| renewed.elapsed() < STANDBY_LEASE)
}

impl StandbyLease {
    pub fn renew(&self, group: &RaftGroup, is_successor: bool) {
        let mut state = lock(&self.0);
        if !group.is_standby() {
            *state = LeaseState::default();
        }
        state.renewed = Some(Instant::now());
        if is_successor {
            if !is_current(state.renewed_as_successor) {
                state.awaited_parts = Some(group.status().committed);
            }
            state.renewed_as_successor = state.renewed;
        }
        group.set_standby(true);
    }

    /// Drops the head if the lease is over. Without memory, only a successor keeps it.
    pub fn expire(&self, group: &RaftGroup, has_memory: bool) {
        let state = lock(&self.0);
        if !is_current(if has_memory { state.renewed } else { state.renewed_as_successor }) {
            group.set_standby(false);
        }
    }

    pub fn is_successor(&self) -> bool {
        is_current(lock(&self.0).renewed_as_successor)
    }

    pub fn awaited_parts(&self) -> Option<u64> {
        lock(&self.0).awaited_parts
    }

    pub fn finish_parts(&self) {
        lock(&self.0).awaited_parts = None;
    }
}
