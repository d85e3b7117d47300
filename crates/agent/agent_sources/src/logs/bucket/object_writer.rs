//! Commits the lines of one thread together with what the ledger says about their objects.

use super::ledger::{FinishedVersion, ObjectId, ObjectLedger, ObjectProgress};
use crate::logs::source_thread::SourceStopped;
use agent_core::context::LogWriter;
use model::lock;
use std::sync::Mutex;

/// Bounds a commit of objects whose lines are all dropped.
const MAX_FINISHED_OBJECTS: usize = 4096;

pub struct BucketObjectWriter<'l> {
    pub lines: LogWriter,
    ledger: &'l Mutex<ObjectLedger>,
    /// The objects that end in `lines`, with their periods. The ledger must not know them before the commit: another
    /// thread would save them as finished, and a crash would lose their last lines.
    finished: Vec<(ObjectId, i64, FinishedVersion)>,
}

impl<'l> BucketObjectWriter<'l> {
    pub fn new(lines: LogWriter, ledger: &'l Mutex<ObjectLedger>) -> BucketObjectWriter<'l> {
        BucketObjectWriter { lines, ledger, finished: Vec::new() }
    }

    pub fn set_progress(&mut self, object: ObjectId, progress: ObjectProgress) {
        lock(self.ledger).set_progress(object, progress, &mut self.lines);
    }

    pub fn finish(&mut self, object: ObjectId, period: i64, version: FinishedVersion) {
        self.finished.push((object, period, version));
    }

    pub fn commit_if_due(&mut self) -> Result<(), SourceStopped> {
        if self.lines.is_due() || self.finished.len() >= MAX_FINISHED_OBJECTS { self.commit() } else { Ok(()) }
    }

    pub fn commit(&mut self) -> Result<(), SourceStopped> {
        if self.finished.is_empty() {
            return Ok(self.lines.commit_blocking()?);
        }

        // Threads rewrite the same groups of objects. The lock keeps an older version from overtaking a newer one.
        let mut ledger = lock(self.ledger);
        for (object, period, version) in self.finished.drain(..) {
            ledger.finish(object, period, version, &mut self.lines);
        }
        Ok(self.lines.commit_blocking()?)
    }
}
