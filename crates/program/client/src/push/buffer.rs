//! Buffers lines of a running program while the server is unreachable, up to a limit.

use super::batch::PushBatch;
use model::{ByteSize, lock};
use std::collections::VecDeque;
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

/// Approximate memory of a batch in addition to its body, in bytes.
const BATCH_OVERHEAD: usize = 256;
/// A full buffer blocks the program only if the last batch was stored less than this time ago.
pub const MAX_BLOCK_TIME: Duration = Duration::from_secs(3);

/// Batches between the reading thread and the sending task.
pub struct LineBuffer {
    state: Mutex<BufferState>,
    filled: Notify,
    emptied: Condvar,
    limit: ByteSize,
    max_block_time: Duration,
}

#[derive(Default)]
struct BufferState {
    batches: VecDeque<PushBatch>,
    bytes: usize,
    dropped: u64,
    /// When the last batch was stored.
    last_stored: Option<Instant>,
    ended: bool,
}

impl LineBuffer {
    pub fn new(limit: ByteSize, max_block_time: Duration) -> LineBuffer {
        LineBuffer { state: Mutex::default(), filled: Notify::new(), emptied: Condvar::new(), limit, max_block_time }
    }

    /// Adds a batch. Returns false if it was dropped.
    ///
    /// Waits for space while batches are being stored. So a program that writes faster than the server stores is
    /// slowed down, but an unreachable server does not block it.
    pub fn offer(&self, batch: PushBatch) -> bool {
        let size = batch.body.len() + BATCH_OVERHEAD;
        let mut state = lock(&self.state);
        while state.bytes + size > self.limit.as_usize() && !state.batches.is_empty() {
            let left = state.last_stored.and_then(|stored| self.max_block_time.checked_sub(stored.elapsed()));
            let Some(left) = left.filter(|left| !left.is_zero()) else {
                state.dropped += batch.entries;
                return false;
            };
            state = self.emptied.wait_timeout(state, left).unwrap_or_else(PoisonError::into_inner).0;
        }
        state.bytes += size;
        state.batches.push_back(batch);
        self.filled.notify_one();
        true
    }

    /// Marks the end of the input.
    pub fn end(&self) {
        lock(&self.state).ended = true;
        self.filled.notify_one();
    }

    /// Returns the oldest batch without removing it; `None` after the last one.
    pub async fn next(&self) -> Option<PushBatch> {
        loop {
            {
                let state = lock(&self.state);
                if let Some(batch) = state.batches.front() {
                    return Some(batch.clone());
                }
                if state.ended {
                    return None;
                }
            }
            self.filled.notified().await;
        }
    }

    /// Removes the oldest batch after it was stored.
    pub fn remove_first(&self) {
        let mut state = lock(&self.state);
        if let Some(batch) = state.batches.pop_front() {
            state.bytes -= batch.body.len() + BATCH_OVERHEAD;
        }
        state.last_stored = Some(Instant::now());
        self.emptied.notify_one();
    }

    /// Returns the number of dropped entries.
    pub fn dropped(&self) -> u64 {
        lock(&self.state).dropped
    }

    /// Returns the number of buffered entries, and their size.
    pub fn kept(&self) -> (u64, ByteSize) {
        let state = lock(&self.state);
        (state.batches.iter().map(|batch| batch.entries).sum(), ByteSize(state.bytes as u64))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::push::batch::BatchSeed;
    use std::sync::Arc;

    fn batch(entries: u64) -> PushBatch {
        let lines = (1, entries);
        let times = (0, 0);
        let seed = BatchSeed::default();
        PushBatch { body: vec![0; 1000 - BATCH_OVERHEAD], entries, joined: 0, lines, end: 0, times, undated: 0, seed }
    }

    #[tokio::test]
    async fn batches_beyond_the_limit_are_dropped_and_counted() {
        let buffer = LineBuffer::new(ByteSize(2000), Duration::from_secs(3600));
        assert_eq!([1, 2, 3, 4].map(|entries| buffer.offer(batch(entries))), [true, true, false, false]);
        assert_eq!((buffer.dropped(), buffer.kept()), (7, (3, ByteSize(2000))));
        assert_eq!(buffer.next().await.map(|batch| batch.entries), Some(1));
        buffer.remove_first();
        assert!(buffer.offer(batch(5)));
        buffer.end();
        for entries in [2, 5] {
            assert_eq!(buffer.next().await.map(|batch| batch.entries), Some(entries));
            buffer.remove_first();
        }
        assert_eq!((buffer.next().await, buffer.kept().0), (None, 0));
    }

    #[tokio::test]
    async fn a_responsive_server_slows_the_program_down() {
        let buffer = Arc::new(LineBuffer::new(ByteSize(1000), Duration::from_secs(3600)));
        buffer.offer(batch(1));
        buffer.remove_first();
        let writer = Arc::clone(&buffer);
        let writer = std::thread::spawn(move || (1..50).all(|entries| writer.offer(batch(entries))));
        for entries in 1..50 {
            assert_eq!(buffer.next().await.map(|batch| batch.entries), Some(entries));
            buffer.remove_first();
        }
        assert!(writer.join().expect("ends"));
        assert_eq!(buffer.dropped(), 0);
    }
}
