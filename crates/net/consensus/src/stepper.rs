//! Runs a host's work one unit at a time on the caller's thread, for simulations in which a seed decides the order. The
//! units are those that the host's threads run.

use crate::apply::ApplyWorker;
use crate::error::ConsensusError;
use crate::fetch_worker::FetchWorker;
use crate::rounds::RoundRunner;
use crate::snapshot_worker::SnapshotWorker;
use std::time::Duration;

/// Dropping it writes nothing more, as in a crash.
pub struct HostStepper {
    pub(crate) rounds: RoundRunner,
    pub(crate) workers: Vec<ApplyWorker>,
    pub(crate) fetches: FetchWorker,
    pub(crate) jobs: SnapshotWorker,
}

impl HostStepper {
    /// Sets the time that is counted for each write. Virtual time cannot pass within a round, so the caller waits.
    pub fn set_write_time(&mut self, time: Duration) {
        self.rounds.simulated_write_time = time;
    }

    /// Runs one round with what is queued. An error ends the host.
    pub fn run_round(&mut self) -> Result<(), ConsensusError> {
        self.rounds.step().map(drop)
    }

    /// Runs one group's turn of apply thread `lane`. Returns false if no group was queued.
    pub fn run_apply_turn(&mut self, lane: usize) -> bool {
        let lanes = self.workers.len();
        self.workers.get_mut(lane % lanes.max(1)).is_some_and(ApplyWorker::step)
    }

    /// Reads entries for one follower. Returns false if none were requested.
    pub fn run_fetch(&mut self) -> bool {
        self.fetches.step()
    }

    /// Runs one snapshot job. Returns false if none was queued.
    pub fn run_snapshot_job(&mut self) -> bool {
        self.jobs.step()
    }
}
