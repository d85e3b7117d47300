//! Tracks the progress of running merges for the status API.

use crate::merge_planner::MergeJob;
use model::{TenantId, lock};
use serde::Serialize;
use std::sync::Mutex;
use tokio::time::Instant;

/// The running merges of one compactor: one job, and possibly the rebuild of damaged blocks.
#[derive(Debug, Default)]
pub struct MergeProgress(Mutex<Vec<RunningMerge>>);

#[derive(Debug)]
struct RunningMerge {
    /// The epoch of its lease.
    epoch: u64,
    merge: MergeStatus,
    since: Instant,
}

/// The progress of a merge.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MergeStatus {
    signal: &'static str,
    /// The level of the blocks that it writes.
    level: u8,
    /// The number of segments or blocks that it reads.
    inputs: usize,
    /// The size of the inputs before encoding.
    raw_bytes: u64,
    raw_bytes_done: u64,
    /// The tenant whose rows are being merged.
    tenant: Option<TenantId>,
    seconds: u64,
}

/// Marks a merge as running until it is dropped.
pub struct ProgressGuard<'p> {
    all: &'p Mutex<Vec<RunningMerge>>,
    epoch: u64,
}

impl MergeProgress {
    pub fn begin(&self, job: &MergeJob, epoch: u64) -> ProgressGuard<'_> {
        let segments = job.inputs.segments.iter().map(|segment| segment.raw_bytes);
        let blocks = job.inputs.blocks.iter().map(|block| block.raw_bytes);
        let merge = MergeStatus {
            signal: job.signal.name(),
            level: job.inputs.level(),
            inputs: job.inputs.segments.len() + job.inputs.blocks.len(),
            raw_bytes: segments.chain(blocks).sum(),
            raw_bytes_done: 0,
            tenant: None,
            seconds: 0,
        };
        lock(&self.0).push(RunningMerge { epoch, merge, since: Instant::now() });
        ProgressGuard { all: &self.0, epoch }
    }

    /// Returns the merge that has been running longest.
    pub fn oldest_merge(&self) -> Option<MergeStatus> {
        let all = lock(&self.0);
        let running = all.iter().min_by_key(|running| running.epoch)?;
        Some(MergeStatus { seconds: running.since.elapsed().as_secs(), ..running.merge.clone() })
    }
}

impl ProgressGuard<'_> {
    pub fn set_tenant(&self, tenant: &TenantId) {
        self.update(|merge| merge.tenant = Some(tenant.clone()));
    }

    /// Adds to the number of merged raw bytes.
    pub fn add_merged_bytes(&self, raw_bytes: u64) {
        self.update(|merge| merge.raw_bytes_done += raw_bytes);
    }

    fn update(&self, change: impl FnOnce(&mut MergeStatus)) {
        if let Some(running) = lock(self.all).iter_mut().find(|running| running.epoch == self.epoch) {
            change(&mut running.merge);
        }
    }
}

impl Drop for ProgressGuard<'_> {
    fn drop(&mut self) {
        lock(self.all).retain(|running| running.epoch != self.epoch);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_catalogs::segment_entry;
    use control::catalog::MergeInputs;
    use model::Signal;
    use std::sync::Arc;

    #[tokio::test(start_paused = true)]
    async fn a_running_merge_is_reported() {
        let segments =
            vec![Arc::new(segment_entry(Signal::Logs, 0, 0, 0)), Arc::new(segment_entry(Signal::Logs, 0, 1, 0))];
        let job = MergeJob {
            signal: Signal::Logs,
            inputs: MergeInputs { segments, blocks: Vec::new() },
            due: Arc::default(),
            sources: None,
            damaged: None,
        };
        let progress = MergeProgress::default();
        assert_eq!(progress.oldest_merge(), None);
        let begun = progress.begin(&job, 1);
        begun.set_tenant(&TenantId::anonymous());
        begun.add_merged_bytes(15);
        tokio::time::advance(std::time::Duration::from_secs(3)).await;
        let want = MergeStatus {
            signal: "logs",
            level: 1,
            inputs: 2,
            raw_bytes: 20,
            raw_bytes_done: 15,
            tenant: Some(TenantId::anonymous()),
            seconds: 3,
        };
        assert_eq!(progress.oldest_merge(), Some(want));
        drop(begun);
        assert_eq!(progress.oldest_merge(), None);
    }
}
