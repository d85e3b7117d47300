//! The thread that takes commits. It lets their bodies be sent once they are on disk, or at once while the disk fails.
//! It does no I/O itself, so a disk that hangs cannot stop it.

use crate::outbox::body::{OutboxCommit, QueueKey};
use crate::outbox::delivery::DeliveryContext;
use crate::outbox::writer::SaveRequest;
use model::clock::unix_seconds;
use std::collections::HashSet;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// A round takes no further commit once it has this many bytes. With the largest commit, it still fits in a file.
const ROUND_BYTES: usize = 1 << 20;

pub enum IntakeMessage {
    /// The sender is told when the commit is queued.
    Commit(OutboxCommit, Option<oneshot::Sender<()>>),
    Close,
}

pub struct CommitIntake {
    pub delivery: Arc<DeliveryContext>,
    pub writer: SyncSender<SaveRequest>,
    /// A disk that takes longer for a write counts as failing.
    pub max_write_time: Duration,
}

/// The messages that one sync serves.
#[derive(Default)]
struct PendingRound {
    commit: OutboxCommit,
    bytes: usize,
    receipts: Vec<oneshot::Sender<()>>,
    is_last: bool,
}

impl PendingRound {
    fn add(&mut self, message: IntakeMessage) {
        match message {
            IntakeMessage::Commit(commit, receipt) => {
                self.bytes += commit.size_bytes();
                self.commit.bodies.extend(commit.bodies);
                self.commit.positions.extend(commit.positions);
                self.receipts.extend(receipt);
            }
            IntakeMessage::Close => self.is_last = true,
        }
    }
}

impl CommitIntake {
    /// Runs until it is closed.
    pub fn run(self, mut messages: mpsc::Receiver<IntakeMessage>) {
        while let Some(first) = messages.blocking_recv() {
            let mut round = PendingRound::default();
            round.add(first);
            while round.bytes < ROUND_BYTES
                && let Ok(next) = messages.try_recv()
            {
                round.add(next);
            }

            self.queue_commit(round.commit);
            for receipt in round.receipts {
                // The source may have stopped waiting.
                let _ = receipt.send(());
            }
            if round.is_last {
                break;
            }
        }
    }

    fn queue_commit(&self, commit: OutboxCommit) {
        let state = &self.delivery.state;
        let keys: HashSet<QueueKey> = commit.bodies.iter().map(|body| body.queue.clone()).collect();
        state.add_commit(commit, unix_seconds() as u32);
        if !state.lock().is_disk_failing() {
            self.wait_for_writer();
        }

        state.lock().queues.release_all();
        for key in keys {
            let rows = state.lock().queues.drop_overflow(&key);
            if rows > 0 {
                self.delivery.status.count_lost_rows(key.tenant.as_ref(), "queue_full", rows);
            }
        }
        self.delivery.start_idle_queues();
    }

    fn wait_for_writer(&self) {
        let (request, done) = sync_channel(0);
        let is_asked = self.writer.try_send(request).is_ok();
        if !is_asked || done.recv_timeout(self.max_write_time) == Err(RecvTimeoutError::Timeout) {
            self.delivery.record_disk_failure("the disk of --data does not answer");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outbox::body::{OverflowPolicy, RequestBody, RequestEncoding};
    use crate::outbox::queue_table::tests::queue_key;
    use crate::outbox::state::SharedState;
    use crate::status::StatusBoard;
    use model::ByteSize;

    #[tokio::test]
    async fn a_disk_that_hangs_holds_back_no_body() {
        let state = SharedState::new(ByteSize::mib(40));
        let delivery = Arc::new(DeliveryContext::new(state.clone(), StatusBoard::default()));
        let (writer, _unanswered) = sync_channel(1);
        let intake = CommitIntake { delivery, writer, max_write_time: Duration::ZERO };
        let key = queue_key("a", OverflowPolicy::PauseSource);
        let body = RequestBody { queue: key.clone(), encoding: RequestEncoding::Protobuf, rows: 1, bytes: vec![1] };
        intake.queue_commit(OutboxCommit { bodies: vec![body], positions: Vec::new() });
        assert_eq!(state.lock().queues.oldest_ids(&key, 0, 9).len(), 1);
        assert!(state.lock().disk_report().error.is_some());
    }
}
