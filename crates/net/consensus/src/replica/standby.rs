//! Starts and stops feeding a machine of `KeepLog`, which a standby does before it leads.

use crate::group_slot::ApplyWork;
use crate::replica::RaftReplica;
use crate::shared::HostShared;
use crate::state_machine::FollowerMode;
use std::sync::atomic::Ordering::Relaxed;

/// Voters refuse candidates for `election_ticks` after they last heard the leader, and their ticks are not in step.
const CAMPAIGN_MARGIN_TICKS: usize = 2;

impl RaftReplica {
    /// Called between rounds. A standby gives up its state rather than delay a repair or keep a growing log, and
    /// starts again afterwards.
    pub(crate) fn update_standby(&mut self, shared: &HostShared) {
        if self.slot.follow == FollowerMode::Apply || self.announced_term.is_some() {
            return;
        }
        if self.slot.is_standby.load(Relaxed) && self.may_lead() && !self.truncations.is_overdue {
            self.start_feeding(shared);
        } else {
            self.stop_feeding(shared);
        }
    }

    pub(super) fn start_feeding(&mut self, shared: &HostShared) {
        if !std::mem::replace(&mut self.is_feeding, true) {
            shared.appliers.push(&self.slot, ApplyWork::Replay { last: self.slot.committed.load(Relaxed) });
        }
    }

    /// Makes the machine drop its state.
    pub(super) fn stop_feeding(&mut self, shared: &HostShared) {
        if std::mem::take(&mut self.is_feeding) {
            self.discard_queued(&self.leadership_lost_error());
            shared.appliers.push(&self.slot, ApplyWork::Leadership(None));
        }
    }

    /// Makes a standby the first candidate in most elections. Later attempts have random timeouts again.
    pub(super) fn shorten_standby_timeout(&mut self, election_ticks: usize) {
        if self.is_feeding && !self.is_leader() && self.leader().is_some() {
            let ticks = (election_ticks + CAMPAIGN_MARGIN_TICKS).min(2 * election_ticks - 1);
            self.node.raft.set_randomized_election_timeout(ticks);
        }
    }
}
