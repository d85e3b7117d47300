//! The targets of a job, merged from all its discoveries.

use agent_core::status::{SourceStatus, StatusBoard};
use model::{Labels, lock};
use std::sync::{Arc, Mutex};
use tokio::sync::watch;

/// The kind of all entries that this crate puts on the status board.
pub const STATUS_KIND: &str = "discovery";

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TargetSet {
    /// The labels before relabeling; sorted, without duplicates.
    pub targets: Arc<[Labels]>,
    /// Whether each discovery of the job has succeeded once. Until then, a missing target may still exist.
    pub is_synced: bool,
}

/// What a job does with its targets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TargetPurpose {
    /// Needs an address that belongs to the target now.
    Scraping,
    /// Also needs the containers that have not begun or have ended.
    Logs,
}

/// Gives each discovery of a job a part of one channel.
pub struct TargetMerger {
    parts: Mutex<Vec<TargetSet>>,
    sender: watch::Sender<TargetSet>,
    job: String,
    board: StatusBoard,
}

/// Where one discovery publishes its targets.
pub struct TargetPublisher {
    merger: Arc<TargetMerger>,
    index: usize,
}

impl TargetMerger {
    pub fn new(job: &str, board: &StatusBoard) -> (Arc<TargetMerger>, watch::Receiver<TargetSet>) {
        let (sender, receiver) = watch::channel(TargetSet::default());
        (Arc::new(TargetMerger { parts: Mutex::default(), sender, job: job.into(), board: board.clone() }), receiver)
    }

    /// All parts must be added before the first one publishes.
    pub fn add_part(self: &Arc<Self>) -> TargetPublisher {
        let mut parts = lock(&self.parts);
        parts.push(TargetSet::default());
        TargetPublisher { merger: Arc::clone(self), index: parts.len() - 1 }
    }

    /// Waits until the job has dropped all its receivers.
    pub async fn closed(&self) {
        self.sender.closed().await;
    }
}

impl TargetPublisher {
    /// Replaces the targets of this discovery. The job is only woken by a change.
    pub fn publish(&self, mut targets: Vec<Labels>, is_synced: bool) {
        targets.sort_unstable();
        let mut parts = lock(&self.merger.parts);
        let previous = &parts[self.index].targets;
        // An unchanged target keeps its buffer, which the job may hold too.
        for target in &mut targets {
            if let Ok(index) = previous.binary_search(target) {
                *target = previous[index].clone();
            }
        }
        parts[self.index] = TargetSet { targets: targets.into(), is_synced };
        let mut all: Vec<Labels> = parts.iter().flat_map(|part| part.targets.iter().cloned()).collect();
        all.sort();
        all.dedup();
        let merged = TargetSet { targets: all.into(), is_synced: parts.iter().all(|part| part.is_synced) };
        self.merger.sender.send_if_modified(|current| std::mem::replace(current, merged) != *current);
    }

    /// Lists a file, name or server of this discovery on the status board.
    pub fn register_status(&self, name: &str) -> SourceStatus {
        self.merger.board.register(STATUS_KIND, &self.merger.job, name, None)
    }
}
