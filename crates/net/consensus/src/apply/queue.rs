//! The queue of groups that wait for one apply thread.

use crate::group_slot::GroupSlot;
use model::lock;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

/// Holds each group at most once.
#[derive(Default)]
pub(crate) struct ApplyQueue {
    slots: Mutex<VecDeque<Arc<GroupSlot>>>,
    wakeup: Condvar,
    stopping: AtomicBool,
}

impl ApplyQueue {
    pub(crate) fn push(&self, slot: Arc<GroupSlot>) {
        self.lock_slots().push_back(slot);
        self.wakeup.notify_one();
    }

    /// Waits for the next group. Returns None once the queue is empty and stopped.
    pub(crate) fn next(&self) -> Option<Arc<GroupSlot>> {
        let mut slots = self.lock_slots();
        loop {
            match slots.pop_front() {
                None if self.is_stopping() => return None,
                None => slots = self.wakeup.wait(slots).unwrap_or_else(PoisonError::into_inner),
                slot => return slot,
            }
        }
    }

    /// The next group, without waiting.
    pub(crate) fn try_next(&self) -> Option<Arc<GroupSlot>> {
        self.lock_slots().pop_front()
    }

    pub(crate) fn stop(&self) {
        // Set under the lock: otherwise a thread that is about to wait would miss the notification.
        let slots = self.lock_slots();
        self.stopping.store(true, Relaxed);
        drop(slots);
        self.wakeup.notify_all();
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Relaxed)
    }

    fn lock_slots(&self) -> MutexGuard<'_, VecDeque<Arc<GroupSlot>>> {
        lock(&self.slots)
    }
}
