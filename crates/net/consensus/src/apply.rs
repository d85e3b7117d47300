//! The threads that apply committed entries. Each group is applied in log order by one thread; a thread serves many
//! groups.

mod queue;
mod worker;

pub(crate) use worker::ApplyWorker;

use crate::group_slot::{ApplyWork, GroupSlot};
use crate::snapshot::SnapshotDirectory;
use crate::state_machine::NodeId;
use journal::JournalReader;
use queue::ApplyQueue;
use std::sync::Arc;

pub(crate) struct ApplyScheduler {
    queues: Vec<Arc<ApplyQueue>>,
}

impl ApplyScheduler {
    /// Creates `lanes` queues, and one worker for each.
    pub(crate) fn new(
        lanes: usize,
        me: NodeId,
        reader: &JournalReader,
        files: &Arc<SnapshotDirectory>,
    ) -> (ApplyScheduler, Vec<ApplyWorker>) {
        let queues: Vec<Arc<ApplyQueue>> = (0..lanes).map(|_| Arc::default()).collect();
        let workers = queues.iter().map(|lane| ApplyWorker::new(lane, me, reader, files)).collect();
        (ApplyScheduler { queues }, workers)
    }

    /// Adds work to a group's queue and schedules the group if it is not scheduled yet.
    pub(crate) fn push(&self, slot: &Arc<GroupSlot>, work: ApplyWork) {
        let mut queue = slot.queue();
        queue.work.push_back(work);
        if !std::mem::replace(&mut queue.is_scheduled, true) {
            drop(queue);
            self.queue_of(slot).push(Arc::clone(slot));
        }
    }

    /// Schedules a group again whose work has stopped at a damaged entry.
    pub(crate) fn resume(&self, slot: &Arc<GroupSlot>) {
        let mut queue = slot.queue();
        if !queue.work.is_empty() && !std::mem::replace(&mut queue.is_scheduled, true) {
            drop(queue);
            self.queue_of(slot).push(Arc::clone(slot));
        }
    }

    /// Tells the threads to finish the work that is in memory and to end.
    pub(crate) fn stop(&self) {
        self.queues.iter().for_each(|lane| lane.stop());
    }

    fn queue_of(&self, slot: &GroupSlot) -> &ApplyQueue {
        // A shard id has its number in the low bits and its signal in the high bits.
        let mixed = slot.group.0 ^ (slot.group.0 >> 32);
        &self.queues[(mixed % self.queues.len() as u64) as usize]
    }
}
